//! Injects, reports and undoes faults. The submodules implement the actions.
//!
//! An *injection* is one firing of a fault, and has its own number. Lasting effects are tagged with
//! that number or counted, so overlapping faults can end in any order and each undoes only its own
//! part. The *heal* ends all faults, and `assert_healed` checks that no effect
//! remains.

mod clients;
mod clock;
mod cloud;
mod disk;
mod hosts;
mod network;
mod operator;
mod orders;
mod overload;
mod periods;
mod pods;
mod preemptions;
mod process;
mod programs;
mod replacement;
mod state;
mod targets;
#[cfg(test)]
mod tests;
mod triggers;
mod upgrade;

pub use pods::TURN_US_MAX;

use super::Injector;
use super::clients::{ClientOrder, ProgramChange};
use super::servers::ServerOrder;
use crate::environment::disk::DiskFault;
use crate::environment::event_queue::Event;
use crate::environment::external::Injected;
use crate::environment::host_event::CloudFault;
use crate::environment::host_event::NetworkOrder;
use crate::environment::network::Arrival;
use crate::environment::network::Node;
use crate::environment::program::Program;
use crate::faults::Ends;
use crate::record::trace::{Actor, Entry, FaultStage};
use crate::simulator::Inspector;
use crate::spec::Unsynced;
use crate::spec::{Action, Fault, Plan, TEST_US_MAX, Trigger};
use clients::Disruption;
use network::Flap;
use periods::Period;
pub(super) use state::Faults;
use zabsim_types::Time;
use zabsim_types::cause::Diagnosis;
use zabsim_types::recording::Lane;
use zabsim_types::run::{FaultRecord, RefusalRecord, TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;

/// How long a test's processes meet a fault that would outlast the test, in microseconds.
const ENDLESS_FAULT_US: u64 = 60_000_000;

/// A change that a fault needs. Each `usize` is a zero-based index.
#[expect(
    private_interfaces,
    reason = "only this directory creates and performs orders"
)]
pub(super) enum Order {
    Server(usize, ServerOrder),
    Client(usize, ClientOrder),
    Program(usize, ProgramChange),
    /// Applies the start or the end of a partition to the paths between a test's processes.
    Nodes(NetworkOrder<'static>),
    /// Crashes a server for the plan's `fault`, after it has performed `after_effects` more effects.
    Crash {
        fault: usize,
        server: usize,
        after_effects: u32,
        unsynced: Unsynced,
    },
    /// Gives a server a new address, and notifies the programs.
    Move(usize),
    /// Passes a frame to a server that was overloaded, and then starts to handle the next one.
    Serve(Arrival),
    /// Stops all servers, and gives them new disks.
    ReplaceEnsemble(replacement::Replacement),
    /// Continues the rollout or eviction with this injection number.
    StopNextServers(usize, pods::Disruption),
    /// Makes the servers whose pods exist the members, if a rollout has removed any.
    AdoptPods,
    FailDeployment(Box<Diagnosis>),
    StartOperator(Program),
    /// Lets the checks of claims expect that sessions expire without a warning.
    ExpectEarlyExpiries,
    CloseDuplicate(u32),
    Schedule(Time, Event),
    /// Schedules the plan's scripted operation with this index.
    ScheduleOp(Time, usize),
    /// Fires the plan's fault with this index.
    Fire(usize, Ends),
    /// Ends the injection with this number.
    End(usize),
    /// Reverts one effect of the injection with this number.
    Revert(u32, Undo),
    /// Restores the hosts and starts the servers, after a `heal` fault has ended all others.
    Recover,
}

/// One injection of a fault.
#[derive(Debug)]
pub(crate) struct Injection {
    /// The fault's index in the plan.
    fault: usize,
    /// The steps that revert the injection's lasting effects.
    undo: Vec<Undo>,
    /// The state of the flapping links, or `None` if this injection has none.
    flap: Option<Flap>,
    /// The clients whose paths this injection affects.
    disrupted: Vec<usize>,
    /// The processes that the fault's handlers have targeted so far. `apply_fault` moves them to
    /// `FaultOutcome::targets` when the handlers have returned.
    targets: Vec<Lane>,
    is_undone: bool,
    /// A description of what the fault did, for the timeline entry of its end.
    action: String,
}

/// The work that remains of a fault.
enum NextStep {
    Upgrade(upgrade::ServerUpgrade),
    /// A rollout or an eviction of servers.
    Disruption(pods::Disruption),
    /// A new ensemble, which waits for the end of a server's step.
    Replacement(replacement::Replacement),
    /// The program of an operator that is about to connect.
    Operator(Program),
    /// The next change of the flapping links.
    Flap,
    /// The turn of the server with this index in a rolling restart.
    Restart(usize),
}

/// An action that undoes one effect of an injection.
#[derive(Debug)]
enum Undo {
    /// Removes one block from the path between these nodes.
    Unblock(Node, Node),
    /// Removes one stall from the path between these nodes.
    Unstall(Node, Node),
    /// Removes the delays, bandwidth limits and message loss tagged with the injection.
    ClearDelays,
    /// Gives this order for the server at this index.
    Server(usize, ServerOrder),
    /// Gives this order for the client at this index.
    Client(usize, ClientOrder),
    /// Makes this change to the program at this index.
    Program(usize, ProgramChange),
    /// Stops applying the fault to new external clients.
    StopDisruptingNewClients,
    /// Restores DNS, the paths between hosts, and those between programs and servers.
    RestoreHostPaths,
    /// Closes the duplicate connection with this link number.
    CloseDuplicate(u32),
    /// Ends the service time that the injection gave to this server.
    EndOverload(usize),
    /// Starts a new ensemble from the injection's backup.
    RestoreBackup,
    /// Lets the injection's operator add the servers again.
    EndReconfiguration,
}

/// Identifies the injection that a fault handler is performing.
#[derive(Clone, Copy, Debug)]
struct FaultContext {
    /// The fault's index in the plan.
    fault: usize,
    /// The injection's number, which is its index in `Faults::injections`.
    injection: usize,
    /// The sender and receiver of the event that triggered the fault.
    ends: Ends,
}

/// Descriptions of the results of an injection.
#[derive(Debug, Default)]
struct FaultOutcome {
    /// The effects that were applied.
    applied: Vec<String>,
    /// The disk damage that is deferred until a server crashes.
    deferred: Vec<String>,
    /// The reasons why effects were refused.
    refused: Vec<String>,
    /// The processes that the applied effects target, possibly with duplicates.
    targets: Vec<Lane>,
}

impl FaultOutcome {
    fn applied(what: String) -> FaultOutcome {
        FaultOutcome {
            applied: vec![what],
            ..FaultOutcome::default()
        }
    }

    fn refused(reason: String) -> FaultOutcome {
        FaultOutcome {
            refused: vec![reason],
            ..FaultOutcome::default()
        }
    }

    fn join(mut self, more: FaultOutcome) -> FaultOutcome {
        self.applied.extend(more.applied);
        self.deferred.extend(more.deferred);
        self.refused.extend(more.refused);
        self.targets.extend(more.targets);
        self
    }

    /// Returns the numbers of applied, deferred and refused effects, for the trace.
    fn stage(&self) -> FaultStage {
        FaultStage::Applied {
            now: self.applied.len() as u32,
            later: self.deferred.len() as u32,
            refused: self.refused.len() as u32,
        }
    }

    /// Describes the outcome for the test or control command that requested the fault.
    fn to_injected(&self) -> Injected {
        match self.applied.is_empty() && self.deferred.is_empty() && !self.refused.is_empty() {
            true => Injected::Refused(self.describe()),
            false => Injected::Applied(self.describe()),
        }
    }

    fn describe(&self) -> String {
        let refused = self
            .refused
            .iter()
            .map(|reason| format!("skipped: {reason}"));
        let all: Vec<String> = self.applied.iter().chain(&self.deferred).cloned().collect();
        all.into_iter()
            .chain(refused)
            .collect::<Vec<_>>()
            .join("; ")
    }
}

impl Faults {
    /// Registers a step to perform when the injection ends.
    fn undo_later(&mut self, context: FaultContext, undo: Undo) {
        self.injections[context.injection].undo.push(undo);
    }

    /// Returns the labels of the scripted faults that were never injected.
    pub(crate) fn untriggered(&self, plan: &Plan) -> Vec<String> {
        let mut labels = self.nemesis.untriggered();
        for (_, fault) in self.damage_budget.deferred_damage() {
            let Fault {
                label, generated, ..
            } = &plan.faults[fault];
            let known = self.applied.contains(&fault) || labels.contains(label);
            if !known && !generated {
                labels.push(label.clone());
            }
        }
        labels
    }
}

impl Injector<'_> {
    /// Adds an injection of the fault at this index in the plan.
    fn begin_injection(&mut self, fault: usize, ends: Ends) -> FaultContext {
        self.retarget_to_test_clients(fault);
        let injection = self.faults.injections.len();
        self.faults.injections.push(Injection {
            fault,
            undo: Vec::new(),
            flap: None,
            disrupted: Vec::new(),
            targets: Vec::new(),
            is_undone: false,
            action: String::new(),
        });
        FaultContext {
            fault,
            injection,
            ends,
        }
    }

    /// Records the outcome of an injection, and schedules its end and whatever waits for it.
    fn finish_injection(
        &mut self,
        context: FaultContext,
        mut outcome: FaultOutcome,
        insert_at: usize,
    ) -> Injected {
        let FaultContext {
            fault, injection, ..
        } = context;
        outcome.targets.extend(std::mem::take(
            &mut self.faults.injections[injection].targets,
        ));
        if !matches!(self.plan.faults[fault].action, Action::Mark | Action::Heal) {
            let Injection { undo, flap, .. } = &self.faults.injections[injection];
            let lasts = !undo.is_empty() || flap.is_some();
            self.faults
                .periods
                .record_start(Period::Injection(injection), self.now, lasts);
            self.checks.record_disturbance(self.now);
        }
        self.report_outcome(fault, &outcome, insert_at);
        self.faults.injections[injection].action = outcome.applied.join("; ");
        self.record_lasting(injection);
        if let Some(lasts) = self.plan.faults[fault].lasts_us {
            let (injection, end) = (injection as u32, self.now.plus(lasts));
            self.queue.push(end, Event::EndFault { injection });
            let awaited_us = if lasts < TEST_US_MAX {
                lasts
            } else {
                ENDLESS_FAULT_US
            };
            self.faults.last_end = self.faults.last_end.max(self.now.plus(awaited_us));
        }
        for (at, op) in self.faults.nemesis.ops_after(fault, self.now) {
            self.orders.push(Order::ScheduleOp(at, op));
        }
        for (at, fault) in self.faults.nemesis.mark_fired(fault, self.now) {
            let fault = fault as u32;
            self.orders
                .push(Order::Schedule(at, Event::FireFault { fault }));
        }
        outcome.to_injected()
    }

    /// Adds a fault that is due now to the plan, and returns its index.
    fn add_unplanned(&mut self, label: String, action: Action, lasts_us: Option<u64>) -> usize {
        let fault = Fault {
            label,
            trigger: Trigger::At(self.now),
            action,
            lasts_us,
            generated: false,
            aim: None,
        };
        let index = self.faults.nemesis.add(fault.clone(), self.seed);
        self.plan.faults.push(fault);
        index
    }

    /// If an injection has lasting effects, marks it as active in the run's diagram.
    fn record_lasting(&mut self, injection: usize) {
        let Injection {
            fault, undo, flap, ..
        } = &self.faults.injections[injection];
        if let Some(diagram) = self.recorder.diagram()
            && (!undo.is_empty() || flap.is_some())
        {
            diagram.mark_fault_active(&self.plan.faults[*fault].label);
        }
    }

    /// Records the outcome of a fault. The outcome's entries go into the timeline at `insert_at`,
    /// so that they precede the entries for the fault's consequences.
    fn report_outcome(&mut self, fault: usize, outcome: &FaultOutcome, insert_at: usize) {
        let kind = self.plan.faults[fault].kind();
        let label = self.plan.faults[fault].label.clone();
        let (now, due_us) = (self.now, self.faults.awaiting_target_since.remove(&fault));
        let injected = |topic, action: &str| {
            let event = TimelineEvent::FaultInjected {
                label: label.clone(),
                action: action.to_string(),
                due_us,
            };
            TimelineEntry::new(now, String::new(), topic, &event)
        };
        let mut lines = Vec::new();
        if !outcome.applied.is_empty() {
            let what = outcome.applied.join("; ");
            // A mark is a named step of the script and does not count as a fault.
            let is_mark = matches!(self.plan.faults[fault].action, Action::Mark);
            let topic = if is_mark { Topic::Mark } else { Topic::Fault };
            let site = self.plan.faults[fault].trigger.describe_site();
            let what = what + &site.filter(|_| due_us.is_none()).unwrap_or_default();
            lines.push(injected(topic, &what));
            self.faults.applied.insert(fault);
            if !is_mark {
                if let Some(diagram) = self.recorder.diagram() {
                    diagram.fault_injected(self.now, &label, kind, &what, outcome.targets.clone());
                }
                self.recorder.add_fault(FaultRecord {
                    at_ms: self.now.as_ms(),
                    kind: kind.to_string(),
                    what,
                });
            }
        }
        for what in &outcome.deferred {
            lines.push(injected(Topic::Fault, what));
        }
        for reason in &outcome.refused {
            let text = self.refuse(fault, reason);
            lines.push(TimelineEntry::note(
                now,
                String::new(),
                Topic::Refused,
                text,
            ));
        }
        let entry = Entry::Fault {
            label: &label,
            action: &self.plan.faults[fault].action,
            stage: outcome.stage(),
            text: &outcome.describe(),
        };
        self.recorder.trace_only(self.now, Actor::Simulator, &entry);
        self.recorder.insert_in_timeline(insert_at, lines);
    }

    /// Records a refused fault and returns the text for the timeline.
    fn refuse(&mut self, fault: usize, reason: &str) -> String {
        let fault = &self.plan.faults[fault];
        self.recorder.add_refusal(RefusalRecord {
            at_ms: self.now.as_ms(),
            fault: fault.label.clone(),
            kind: fault.kind().to_string(),
            reason: reason.to_string(),
            generated: fault.generated,
        });
        format!("{} is skipped: {reason}", fault.label)
    }

    /// Records a refused fault and adds it to the timeline.
    pub(super) fn log_refusal(&mut self, fault: usize, reason: &str) {
        let reported = self.refuse(fault, reason);
        self.recorder
            .log_text(self.now, Topic::Refused, "", reported);
    }

    /// Calls the handler for `action`. Returns `None` if it had no target.
    fn dispatch_action(&mut self, context: FaultContext, action: &Action) -> Option<FaultOutcome> {
        let description = match action {
            Action::Crash {
                target,
                after_effects,
                unsynced,
            } => self.crash(context, target, *after_effects, *unsynced),
            Action::NewAddress { target } => self.give_new_address(context, target),
            Action::Restart { target } => self.restart(context, target),
            Action::Upgrade { target } => self.upgrade(context, target, "upgrades"),
            Action::Rollback { target } => self.upgrade(context, target, "rolls back"),
            Action::Rollout { target } => self.disrupt(context, target, false),
            Action::Evict { target } => self.disrupt(context, target, true),
            Action::Pause { target } => self.pause(context, target),
            Action::Preempt { target, site, .. } => {
                return self.preempt(context, target, site.as_deref());
            }
            Action::RollingRestart { gap_us, .. } => {
                self.restart_next(context.injection, 0);
                Some(format!("restarts all servers, {} ms apart", gap_us / 1_000))
            }
            Action::Partition { groups } => self.partition(context, groups),
            Action::OneWay { from, to } => self.cut_one_way(context, from, to),
            Action::Flap {
                between,
                and,
                down_us,
                up_us,
            } => self.flap(context, (between, and), (*down_us, *up_us)),
            Action::Reset {
                between,
                and,
                half_open,
            } => self.reset(context, between, and, *half_open),
            Action::Delay {
                between,
                and,
                extra_us,
            } => self.delay(context, between, and, *extra_us),
            Action::Stall { between, and } => self.stall(context, between, and),
            Action::Bandwidth {
                between,
                and,
                bytes_per_s,
            } => self.limit_bandwidth(context, between, and, *bytes_per_s),
            Action::ElectionLoss {
                lost_per_mille,
                repeated_per_mille,
            } => self.drop_election_messages(context, *lost_per_mille, *repeated_per_mille),
            Action::Dns {
                target,
                mode,
                extra_us,
            } => {
                return self.disturb_dns(context, target, mode, *extra_us);
            }
            Action::DnsMissing { target } => {
                return self.inject_cloud_fault(context, target, CloudFault::DnsMissing);
            }
            &Action::DropIdle {
                ref target,
                idle_us,
                resets,
            } => {
                let fault = CloudFault::DropIdle { idle_us, resets };
                return self.inject_cloud_fault(context, target, fault);
            }
            Action::SlowDisk { target, extra_us } => self.slow_disk(context, target, *extra_us),
            Action::FsyncError { target } => self.fail_disk(context, target, DiskFault::Persistent),
            Action::DiskErrorOnce { target } => self.fail_disk(context, target, DiskFault::Once),
            Action::DiskFull { target } => self.fill_disk(context, target),
            Action::Wipe { .. }
            | Action::BitRot { .. }
            | Action::BadRead { .. }
            | Action::Program { .. } => {
                unreachable!("`apply_fault` handles {action:?}")
            }
            Action::ClockJump { target, by_us } => self.clock_jump(context, target, *by_us),
            Action::ClockDrift { target, ppm } => self.clock_drift(context, target, *ppm),
            Action::SlowStage {
                target,
                stage,
                extra_us,
            } => self.slow_stage(context, target, stage, *extra_us),
            Action::ClientCrash { .. } => self.kill_clients(context),
            Action::ClientPause { .. } => self.pause_clients(context),
            Action::ClientMove { to, .. } => self.move_clients(context, to.as_ref()),
            Action::ClientCut { .. } => self.disrupt_clients(context, Disruption::Cut),
            Action::ClientDelay { extra_us, .. } => {
                self.disrupt_clients(context, Disruption::Delayed(*extra_us))
            }
            Action::ClientStall { .. } => self.disrupt_clients(context, Disruption::Stalled),
            Action::ClientDuplicate { .. } => self.duplicate_clients(context),
            Action::ClientExpire { .. } => self.expire_clients(context),
            Action::Reject {
                from,
                to,
                unreachable,
            } => self.reject(context, (from, to), *unreachable),
            Action::FailSend { target } => self.fail_send(context, target),
            Action::ExpireCertificate { target } => self.expire_certificate(context, target),
            Action::Overload {
                target,
                request_us,
                bytes_per_s,
            } => self.overload(context, target, (*request_us, *bytes_per_s)),
            Action::Reconfig { target } => return self.reconfigure(context, target),
            Action::DeleteNode { path } => self.delete_node(context, path.clone()?),
            Action::Rebuild => self.rebuild(context),
            Action::Restore => self.take_backup(context),
            Action::End { label } => return Some(self.end_fault(label.as_deref()?)),
            Action::Mark => Some("is reached".to_string()),
            Action::Heal => {
                self.undo_all();
                self.orders.push(Order::Recover);
                Some("ends all active faults".to_string())
            }
        };
        description.map(FaultOutcome::applied)
    }

    /// Performs the next step of a multi-step fault.
    pub(super) fn continue_injection(&mut self, injection: usize) {
        let next = self.faults.next_steps.remove(&injection);
        match next.expect("an event continues only a fault with a next step") {
            NextStep::Upgrade(upgrade) => self.continue_upgrade(injection, upgrade),
            NextStep::Disruption(disruption) => self.continue_disruption(injection, disruption),
            NextStep::Replacement(replacement) => self.replace_ensemble(injection, replacement),
            NextStep::Operator(program) => self.orders.push(Order::StartOperator(program)),
            _ if self.faults.injections[injection].is_undone => {}
            NextStep::Flap => self.flap_once(injection),
            NextStep::Restart(server) => self.restart_next(injection, server),
        }
    }

    /// Schedules the `next` step of an injection after `delay_us`.
    fn continue_after(&mut self, injection: usize, next: NextStep, delay_us: u64) {
        self.faults.next_steps.insert(injection, next);
        let (injection, at) = (injection as u32, self.now.plus(delay_us));
        self.orders
            .push(Order::Schedule(at, Event::ContinueFault { injection }));
    }

    // Ending faults.

    /// Undoes the fault with this label. The outcome is empty if that fault is not active.
    fn end_fault(&mut self, label: &str) -> FaultOutcome {
        let mut injections = self.faults.injections.iter();
        let active = injections.position(|it| {
            let lasts = !it.undo.is_empty() || it.flap.is_some();
            lasts && self.plan.faults[it.fault].label == label
        });
        active.map_or_else(FaultOutcome::default, |injection| {
            self.undo(injection);
            FaultOutcome::applied(format!("ends {label}"))
        })
    }

    /// Undoes an injection. Repeated calls have no effect.
    pub(crate) fn undo(&mut self, injection: usize) {
        if std::mem::replace(&mut self.faults.injections[injection].is_undone, true) {
            return;
        }
        self.faults
            .periods
            .record_end(Period::Injection(injection), self.now);
        self.checks.record_disturbance(self.now);
        let undo = std::mem::take(&mut self.faults.injections[injection].undo);
        let flap = self.faults.injections[injection].flap.take();
        let lasts = |undo: &Undo| !matches!(undo, Undo::CloseDuplicate(_));
        if undo.iter().any(lasts) || flap.is_some() {
            let fault = self.plan.faults[self.faults.injections[injection].fault].clone();
            let label = fault.label;
            let entry = Entry::Fault {
                label: &label,
                action: &fault.action,
                stage: FaultStage::Over,
                text: "ended",
            };
            self.observer().record(Actor::Simulator, &entry);
            if let Some(diagram) = self.recorder.diagram() {
                diagram.fault_ended(self.now, &label);
            }
            let action = Some(std::mem::take(
                &mut self.faults.injections[injection].action,
            ));
            self.recorder.log_event(
                self.now,
                Topic::FaultOver,
                "",
                &TimelineEvent::FaultEnded { label, action },
            );
        }
        if let Some(flap) = flap {
            self.end_flap(injection as u32, &flap);
        }
        let reverts = undo
            .into_iter()
            .map(|undo| Order::Revert(injection as u32, undo));
        self.orders.extend(reverts);
    }

    /// Reverts one effect of an injection.
    fn undo_part(&mut self, injection: u32, undo: Undo) {
        match undo {
            Undo::Unblock(from, to) => self.net.unblock(self.queue, self.now, from, to),
            Undo::Unstall(from, to) => self.net.unstall(self.queue, self.now, from, to),
            Undo::ClearDelays => self.net.clear_delays(injection),
            Undo::Server(server, order) => self.orders.push(Order::Server(server, order)),
            Undo::Client(client, order) => self.orders.push(Order::Client(client, order)),
            Undo::Program(index, change) => self.orders.push(Order::Program(index, change)),
            Undo::StopDisruptingNewClients => {
                self.faults.stop_disrupting_new_clients(injection as usize)
            }
            Undo::RestoreHostPaths => self.restore_hosts(injection),
            Undo::CloseDuplicate(link) => self.orders.push(Order::CloseDuplicate(link)),
            Undo::EndOverload(server) => self.end_overload(injection, server),
            Undo::EndReconfiguration => self.faults.reconfigurations[&(injection as usize)].set(),
            Undo::RestoreBackup => self.restore_backup(injection as usize),
        }
    }

    /// Undoes all active faults.
    pub(crate) fn undo_all(&mut self) {
        let injections = 0..self.faults.injections.len();
        self.orders.extend(injections.map(Order::End));
    }

    // Faults that never fired.

    /// Adds timeline entries for faults that never had a target and for damage that is still
    /// deferred.
    pub(crate) fn log_missed_faults(&mut self) {
        for (fault, since) in std::mem::take(&mut self.faults.awaiting_target_since) {
            let label = &self.plan.faults[fault].label;
            let what = format!("{label} never found a target (due at {since})");
            self.recorder.log_text(self.now, Topic::Fault, "", what);
        }
        for (server, fault) in self.faults.damage_budget.deferred_damage() {
            let label = &self.plan.faults[fault].label;
            let what = format!("{label} was not injected because {server} never went down");
            self.recorder.log_text(self.now, Topic::Fault, "", what);
        }
    }
}

impl Inspector<'_> {
    /// Describes the remaining effects of faults. The result must be empty after the heal.
    pub(crate) fn remaining_fault_effects(&self) -> Vec<String> {
        let mut remaining = self.net.remaining_fault_effects();
        for server in self.servers.iter().filter(|server| !server.stays_broken) {
            let id = server.id;
            if server.pause_count > 0 {
                remaining.push(format!("{id} is paused"));
            }
            if server.crash.is_some() {
                remaining.push(format!("{id} is about to crash"));
            }
            if server.stages.iter().any(|stage| !stage.delays.is_empty()) {
                remaining.push(format!("a stage of {id} is slow"));
            }
            if server.clock.drifts() {
                remaining.push(format!("the clock of {id} drifts"));
            }
            if let Some(what) = server.disk.remaining_fault_effects() {
                remaining.push(format!("the disk of {id} {what}"));
            }
        }
        for client in self.clients.iter().filter(|client| client.pause_count > 0) {
            remaining.push(format!("c{} is paused", client.id.0));
        }
        let overloaded = self.faults.overloaded_servers();
        remaining.extend(overloaded.map(|it| format!("{} is overloaded", self.servers[it].id)));
        remaining.extend(self.faults.remaining_program_effects(self.clients));
        remaining.extend(self.faults.remaining_client_effects(self.clients));
        remaining
    }

    /// Asserts that no fault survived the heal. A remaining fault could keep the ensemble from
    /// recovering, which would look like a bug in the ensemble.
    pub(crate) fn assert_healed(&self) {
        let remaining = self.remaining_fault_effects();
        assert!(
            remaining.is_empty(),
            "all faults ended, but {}",
            remaining.join(", ")
        );
    }
}
