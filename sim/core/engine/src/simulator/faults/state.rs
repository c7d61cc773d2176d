//! The state of fault injection, and the operations that other subsystems can perform on it.

use super::clients::Disruption;
use super::hosts::PathFault;
use super::periods::{FaultPeriods, Period};
use super::{Injection, NextStep};
use crate::environment::event_queue::{Event, Queue};
use crate::environment::membership::non_members;
use crate::environment::starting_tree::StartingTree;
use crate::faults::Nemesis;
use crate::faults::damage_budget::DamageBudget;
use crate::simulator::servers::Servers;
use crate::spec::{Plan, quorum_config};
use zabsim_collections::{LookupSet, SortedMap};
use zabsim_types::{ProgramId, ServerId, Time};

/// The pending, active and past faults of a run.
pub struct Faults {
    /// Decides when each fault fires, and resolves its targets.
    pub(super) nemesis: Nemesis,
    /// Decides whether the ensemble can survive a fault that destroys durable data.
    pub(super) damage_budget: DamageBudget,
    /// Every injection so far, including those that have ended. An injection is one firing of a
    /// fault, and its number is its index here.
    pub(super) injections: Vec<Injection>,
    /// The plan indexes of the faults that are waiting for a target, with the time at which each
    /// was due.
    pub(super) awaiting_target_since: SortedMap<usize, Time>,
    /// The plan indexes of the faults that have taken effect.
    pub(super) applied: LookupSet<usize>,
    /// The active faults that also apply to clients that connect later, as (injection number,
    /// effect).
    pub(super) new_client_faults: Vec<(usize, Disruption)>,
    /// The faults on the paths between a program and the servers, by the program's index. They also
    /// apply to its future clients.
    pub(super) program_paths: SortedMap<usize, Vec<PathFault>>,
    pub(super) periods: FaultPeriods,
    /// The indexes of the hosts that get a new address when they next start.
    pub(super) replaced_pods: LookupSet<usize>,
    /// The next step of each fault that has several, by injection.
    pub(super) next_steps: SortedMap<usize, NextStep>,
    /// The flags that make an operator add the removed servers again, by injection.
    pub(super) reconfigurations: SortedMap<usize, crate::environment::program::Stopping>,
    /// The backups that wait for the end of their fault, by injection.
    pub(super) backups: SortedMap<usize, StartingTree>,
    /// The queue of each overloaded server, by its index.
    pub(super) overloads: SortedMap<usize, super::overload::Overload>,
    /// The periods in which an overload was the only active fault, up to its end.
    pub(crate) pure_overloads: Vec<(Time, Time)>,
    /// Whether a fault's trigger has fired it.
    pub(super) has_planned_fired: bool,
    /// The latest time at which a fault's duration ends. An endless one counts as a minute.
    pub(super) last_end: Time,
    /// The time at which faults stopped firing, or `None` during the safety phase.
    healed_at: Option<Time>,
}

fn new_damage_budget(plan: &Plan) -> DamageBudget {
    let quorum = quorum_config(plan);
    let joiners = non_members(&quorum, plan.ensemble.servers() as u8);
    DamageBudget::new(quorum.clone(), joiners, plan.data_loss_allowed)
}

impl Faults {
    pub(in crate::simulator) fn new(plan: &Plan, seed: u64) -> Faults {
        Faults {
            nemesis: Nemesis::new(plan, seed),
            damage_budget: new_damage_budget(plan),
            injections: Vec::new(),
            awaiting_target_since: SortedMap::new(),
            applied: LookupSet::new(),
            new_client_faults: Vec::new(),
            program_paths: SortedMap::new(),
            periods: FaultPeriods::default(),
            replaced_pods: LookupSet::new(),
            next_steps: SortedMap::new(),
            reconfigurations: SortedMap::new(),
            backups: SortedMap::new(),
            overloads: SortedMap::new(),
            pure_overloads: Vec::new(),
            has_planned_fired: false,
            last_end: Time::ZERO,
            healed_at: None,
        }
    }

    /// Schedules the faults that have a fixed time.
    pub(in crate::simulator) fn schedule(&mut self, queue: &mut Queue) {
        for (at, fault) in self.nemesis.timed_faults() {
            let fault = fault as u32;
            queue.push(at, Event::FireFault { fault });
        }
    }

    /// Keeps all faults from firing until [`Self::begin`].
    pub(in crate::simulator) fn postpone(&mut self, queue: &mut Queue) {
        self.nemesis.suspend_triggers();
        queue.retain(|event| !matches!(event, Event::FireFault { .. }));
    }

    /// Schedules the postponed faults, whose times count from `now`.
    pub(in crate::simulator) fn begin(&mut self, queue: &mut Queue, now: Time) {
        self.nemesis.resume_triggers(now);
        self.schedule(queue);
    }

    /// Keeps the plan's generated faults from firing. Returns false, and changes nothing, if one of
    /// them has fired.
    pub(in crate::simulator) fn cancel_generated(&mut self, queue: &mut Queue) -> bool {
        let Some(cancelled) = self.nemesis.cancel_generated() else {
            return false;
        };
        self.awaiting_target_since
            .retain(|fault, _| !cancelled.contains(fault));
        queue.retain(|event| match event {
            Event::FireFault { fault } => !cancelled.contains(&(*fault as usize)),
            _ => true,
        });
        true
    }

    /// The time by which the faults that have fired with a duration will all have ended.
    pub(in crate::simulator) fn last_end(&self) -> Time {
        self.last_end
    }

    /// The time from which the faults' times count, or `None` while they are postponed.
    pub fn origin(&self) -> Option<Time> {
        self.nemesis.origin()
    }

    /// Returns the time and the plan index of each scripted operation that waits for no fault.
    pub(in crate::simulator) fn timed_ops(&self) -> Vec<(Time, usize)> {
        self.nemesis.timed_ops()
    }

    /// Ends the safety phase. The caller must also undo the active faults.
    pub(in crate::simulator) fn stop_firing(&mut self, now: Time) {
        self.healed_at = Some(now);
        self.periods.record_end(Period::NoQuorum, now);
    }

    /// Whether the safety phase is over, so that no more faults fire.
    pub fn are_healed(&self) -> bool {
        self.healed_at.is_some()
    }

    /// Whether any fault has taken effect so far.
    pub fn has_any_fired(&self) -> bool {
        !self.injections.is_empty() || !self.applied.is_empty()
    }

    /// Whether a fault of the plan has fired. Those of tests and control commands do not count.
    pub(in crate::simulator) fn has_planned_fired(&self) -> bool {
        self.has_planned_fired
    }

    /// The end of the safety phase, or zero if it has not ended.
    pub fn healed_at(&self) -> Time {
        self.healed_at.unwrap_or(Time::ZERO)
    }

    /// Whether the fault with this label has fired.
    pub fn has_fired(&self, label: &str) -> bool {
        self.nemesis.has_fired(label)
    }

    /// Whether any fault has an active effect.
    pub fn any_active(&self) -> bool {
        let mut injections = self.injections.iter();
        injections.any(|injection| {
            !injection.is_undone && (!injection.undo.is_empty() || injection.flap.is_some())
        })
    }

    /// Whether a network fault is active on this client index. Such a fault would affect a new
    /// client that reused the index.
    pub(in crate::simulator) fn is_disrupted(&self, client: usize) -> bool {
        let mut injections = self
            .injections
            .iter()
            .filter(|injection| !injection.is_undone);
        injections.any(|injection| injection.disrupted.contains(&client))
    }

    /// Returns the start and end of each injection. Those that are still active end at `now`.
    pub fn periods(&self, now: Time) -> Vec<(Time, Time)> {
        self.periods.spans(now)
    }

    /// Starts the period in which too few servers run for a quorum.
    pub(super) fn begin_outage(&mut self, now: Time) {
        self.periods.record_start(Period::NoQuorum, now, true);
    }

    /// Starts the period in which a program stops gracefully, which is not fault-free.
    pub(in crate::simulator) fn begin_shutdown(&mut self, program: ProgramId, now: Time) {
        (self.periods).record_start(Period::Shutdown(program), now, true);
    }

    pub(in crate::simulator) fn end_shutdown(&mut self, program: ProgramId, now: Time) {
        self.periods.record_end(Period::Shutdown(program), now);
    }

    /// Returns the plan index of the fault of the injection with this number.
    pub fn fault_of(&self, injection: u32) -> usize {
        self.injections[injection as usize].fault
    }

    /// Makes a new external client a possible target.
    pub(in crate::simulator) fn add_client(&mut self) {
        self.nemesis.add_client();
    }

    /// Makes a test's client with this one-based number a possible target.
    pub(in crate::simulator) fn add_test_client(&mut self, number: u32) {
        self.nemesis.add_test_client(number);
    }
}

/// The account of *damage*, which is the loss of a server's durable data.
impl Faults {
    pub(in crate::simulator) fn observe_note(&mut self, server: ServerId, note: &zab::Note) {
        self.damage_budget.observe(server, note);
    }

    pub(in crate::simulator) fn observe_fatal_error(&mut self, server: ServerId) {
        self.damage_budget.fatal(server);
    }

    pub(in crate::simulator) fn observe_wipe(&mut self) {
        self.damage_budget.has_wiped = true;
    }

    /// Whether a fault has wiped the disk of a built-in server.
    pub(in crate::simulator) fn has_wiped(&self) -> bool {
        self.damage_budget.has_wiped
    }

    /// Forgets the damage of the servers that have recovered from it.
    pub(in crate::simulator) fn clear_recovered(&mut self, servers: &Servers) {
        self.damage_budget
            .clear_recovered(&|id| servers.has_corrupt_disk(id));
    }

    pub(in crate::simulator) fn is_damaged(&self, server: ServerId) -> bool {
        self.damage_budget.is_damaged(server)
    }

    /// Forgets all damage, because the servers form a new ensemble.
    pub(in crate::simulator) fn reset_damage(&mut self, plan: &Plan) {
        self.damage_budget = new_damage_budget(plan);
    }
}
