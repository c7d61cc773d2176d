//! Injects, reports and undoes faults. The submodules implement the actions.
//!
//! An *injection* is one firing of a fault, and has its own number. Lasting effects are tagged with
//! that number or counted, so overlapping faults can end in any order and each undoes only its own
//! part. The *heal* ends all faults, and [`Simulator::assert_healed`] checks that no effect
//! remains.

mod clients;
mod clock;
mod cloud;
mod disk;
mod hosts;
mod network;
mod operator;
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

use super::Simulator;
use crate::environment::disk::DiskFault;
use crate::environment::event_queue::Event;
use crate::environment::host_event::{CloudFault, HostOrder};
use crate::environment::network::Node;
use crate::faults::damage_budget::Damage;
use crate::faults::{Ends, RETRY_US};
use crate::record::trace::{Actor, Entry, FaultStage};
use crate::spec::{Action, Fault, TEST_US_MAX, Trigger};
use clients::Disruption;
use network::Flap;
use periods::Period;
pub(super) use state::Faults;
use zabsim_types::recording::Lane;
use zabsim_types::run::{FaultRecord, RefusalRecord, TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;

/// How long a test's processes meet a fault that would outlast the test, in microseconds.
const ENDLESS_FAULT_US: u64 = 60_000_000;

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
    Operator(crate::environment::program::Program),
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
    /// Ends one pause of the server at this index.
    ResumeServer(usize),
    /// Ends one pause of the client at this index.
    ResumeClient(usize),
    /// Resumes responses to this external client.
    UnstallClient(usize),
    /// Stops applying the fault to new external clients.
    StopDisruptingNewClients,
    /// Ends the fault's effect on the program at this index.
    EndProgramFault(usize, programs::ProgramUndo),
    /// Restores DNS, the paths between hosts, and those between programs and servers.
    RestoreHostPaths,
    /// Closes the duplicate connection with this link number.
    CloseDuplicate(u32),
    /// Ends this server's slow disk.
    RestoreDiskSpeed(usize),
    /// Ends this server's full disk.
    RestoreDiskSpace(usize),
    /// Ends this server's clock drift.
    ClearDrift(usize),
    /// Removes the delays from this server's pipeline stages.
    ClearStageDelays(usize),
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

    /// Describes the outcome for the test or control command that requested the fault. The result
    /// is an error if every effect was refused.
    fn to_result(&self) -> Result<String, String> {
        match self.applied.is_empty() && self.deferred.is_empty() && !self.refused.is_empty() {
            true => Err(self.describe()),
            false => Ok(self.describe()),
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

impl Simulator {
    /// Fires the fault at this index in the plan, or schedules a retry if it has no target. `ends`
    /// has the sender and receiver of the triggering event.
    pub(crate) fn fire_fault(&mut self, fault: usize, ends: Ends) {
        if self.faults.are_healed() {
            return;
        }
        if self.apply_fault(fault, ends).is_some() {
            self.faults.has_planned_fired = true;
        } else {
            self.faults
                .awaiting_target_since
                .entry(fault)
                .or_insert(self.now);
            let fault = fault as u32;
            self.queue
                .push(self.now.plus(RETRY_US), Event::FireFault { fault });
        }
    }

    /// Injects a fault. Returns a description of its effect or the reason why it was refused, or
    /// `None` if it had no target.
    pub(crate) fn apply_fault(
        &mut self,
        fault: usize,
        ends: Ends,
    ) -> Option<Result<String, String>> {
        self.retarget_to_test_clients(fault);
        let Fault {
            action, lasts_us, ..
        } = self.plan.faults[fault].clone();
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
        let context = FaultContext {
            fault,
            injection,
            ends,
        };
        let insert_at = self.recorder.records().timeline.len();
        let Some(mut outcome) = self.apply_action(context, &action) else {
            self.faults.injections.pop();
            return None;
        };
        outcome.targets.extend(std::mem::take(
            &mut self.faults.injections[injection].targets,
        ));
        if !matches!(action, Action::Mark | Action::Heal) {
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
        if let Some(lasts) = lasts_us {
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
            self.schedule_op(at, op);
        }
        for (at, fault) in self.faults.nemesis.mark_fired(fault, self.now) {
            let fault = fault as u32;
            self.queue.push(at, Event::FireFault { fault });
        }
        Some(outcome.to_result())
    }

    /// Injects a fault that is not in the plan. Returns a description of its effect or the reason
    /// why it was refused, or `None` if it had no target.
    pub(super) fn inject_unplanned(
        &mut self,
        label: String,
        action: Action,
        lasts_us: Option<u64>,
    ) -> Option<Result<String, String>> {
        let fault = Fault {
            label,
            trigger: Trigger::At(self.now),
            action,
            lasts_us,
            generated: false,
        };
        let index = self.faults.nemesis.add(fault.clone(), self.seed);
        self.plan.faults.push(fault);
        let injected = self.apply_fault(index, Ends::default());
        if injected.is_none() {
            self.faults.nemesis.give_up(index, self.now);
            self.log_refusal(index, "no target matches");
        }
        injected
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
        self.log_text(Topic::Refused, "", reported);
    }

    /// Performs a fault's action on programs, servers and clients. Returns `None` if it had no
    /// target.
    fn apply_action(&mut self, context: FaultContext, action: &Action) -> Option<FaultOutcome> {
        let host_outcome = self
            .inject_into_hosts(context, action)
            .map(FaultOutcome::applied);
        let others = self.dispatch_action(context, action);
        others
            .into_iter()
            .chain(host_outcome)
            .reduce(FaultOutcome::join)
    }

    /// Calls the handler for `action`. Returns `None` if it had no target.
    fn dispatch_action(&mut self, context: FaultContext, action: &Action) -> Option<FaultOutcome> {
        if let Some(reason) = self.servers.backend().refuse_action(self, action) {
            return Some(FaultOutcome {
                refused: vec![reason.to_string()],
                ..FaultOutcome::default()
            });
        }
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
            Action::Wipe { target } => return self.damage_disks(context, target, Damage::Wipe),
            Action::BitRot { target, .. } => {
                return self.damage_disks(context, target, Damage::Rot);
            }
            Action::BadRead { target } => {
                return self.damage_disks(context, target, Damage::BadRead);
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
            Action::Program { programs, fault } => {
                self.inject_into_programs(context, programs, fault)
            }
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
                self.heal_nodes();
                if let Some(hosts) = &mut self.hosts {
                    hosts.end_preemptions(&mut self.queue, self.now, &self.plan);
                }
                self.update_random_preemptions();
                for server in 0..self.servers.len() {
                    if !self.servers[server].is_up() {
                        self.start_server_at(server, 0);
                    }
                }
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
            NextStep::Operator(program) => {
                let client = self.new_client();
                self.faults.add_client();
                self.start_program(client, program);
            }
            _ if self.faults.injections[injection].is_undone => {}
            NextStep::Flap => self.flap_once(injection),
            NextStep::Restart(server) => self.restart_next(injection, server),
        }
    }

    /// Schedules the `next` step of an injection after `delay_us`.
    fn continue_after(&mut self, injection: usize, next: NextStep, delay_us: u64) {
        self.faults.next_steps.insert(injection, next);
        let (injection, at) = (injection as u32, self.now.plus(delay_us));
        self.queue.push(at, Event::ContinueFault { injection });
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

    /// Registers a step to perform when the injection ends.
    fn undo_later(&mut self, context: FaultContext, undo: Undo) {
        self.faults.injections[context.injection].undo.push(undo);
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
            self.record(Actor::Simulator, &entry);
            if let Some(diagram) = self.recorder.diagram() {
                diagram.fault_ended(self.now, &label);
            }
            let action = Some(std::mem::take(
                &mut self.faults.injections[injection].action,
            ));
            self.log_event(
                Topic::FaultOver,
                "",
                &TimelineEvent::FaultEnded { label, action },
            );
        }
        if let Some(flap) = flap {
            self.end_flap(injection as u32, &flap);
        }
        for undo in undo {
            self.undo_part(injection as u32, undo);
        }
    }

    /// Reverts one effect of an injection.
    fn undo_part(&mut self, injection: u32, undo: Undo) {
        match undo {
            Undo::Unblock(from, to) => self.net.unblock(&mut self.queue, self.now, from, to),
            Undo::Unstall(from, to) => self.net.unstall(&mut self.queue, self.now, from, to),
            Undo::ClearDelays => self.net.clear_delays(injection),
            Undo::ResumeServer(server) => self.resume_server(server),
            Undo::ResumeClient(client) => self.resume_client(client),
            Undo::UnstallClient(client) => self.unstall_client(client),
            Undo::StopDisruptingNewClients => self.stop_disrupting_new_clients(injection as usize),
            Undo::EndProgramFault(program, undo) => {
                self.end_program_fault(injection as usize, program, undo)
            }
            Undo::RestoreHostPaths => self.restore_hosts(injection),
            Undo::CloseDuplicate(link) => self.close_duplicate(link),
            Undo::RestoreDiskSpeed(server) => {
                self.servers.disk(server).clear_slowdown(injection);
                self.order_host(server, HostOrder::Restore { injection });
            }
            Undo::RestoreDiskSpace(server) => {
                self.servers.disk(server).clear_full(injection);
                self.order_host(server, HostOrder::Restore { injection });
            }
            Undo::ClearDrift(server) => {
                self.servers.clock(server).clear_drift(self.now, injection);
                self.adjust_timers(server);
                self.order_host(server, HostOrder::Restore { injection });
            }
            Undo::ClearStageDelays(server) => self.servers.clear_stage_delays(server, injection),
            Undo::EndOverload(server) => self.end_overload(injection, server),
            Undo::EndReconfiguration => self.faults.reconfigurations[&(injection as usize)].set(),
            Undo::RestoreBackup => self.restore_backup(injection as usize),
        }
    }

    /// Undoes all active faults.
    pub(crate) fn undo_all(&mut self) {
        for injection in 0..self.faults.injections.len() {
            self.undo(injection);
        }
    }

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
        let overloaded = self.overloaded_servers();
        remaining.extend(overloaded.map(|it| format!("{} is overloaded", self.servers[it].id)));
        remaining.extend(self.remaining_program_effects());
        remaining.extend(self.remaining_client_effects());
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

    // Faults that never fired.

    /// Adds timeline entries for faults that never had a target and for damage that is still
    /// deferred.
    pub(crate) fn log_missed_faults(&mut self) {
        for (fault, since) in std::mem::take(&mut self.faults.awaiting_target_since) {
            let label = &self.plan.faults[fault].label;
            let what = format!("{label} never found a target (due at {since})");
            self.log_text(Topic::Fault, "", what);
        }
        for (server, fault) in self.faults.damage_budget.deferred_damage() {
            let label = &self.plan.faults[fault].label;
            let what = format!("{label} was not injected because {server} never went down");
            self.log_text(Topic::Fault, "", what);
        }
    }

    /// Returns the labels of the scripted faults that were never injected.
    pub(crate) fn untriggered(&self) -> Vec<String> {
        let mut labels = self.faults.nemesis.untriggered();
        for (_, fault) in self.faults.damage_budget.deferred_damage() {
            let Fault {
                label, generated, ..
            } = &self.plan.faults[fault];
            let known = self.faults.applied.contains(&fault) || labels.contains(label);
            if !known && !generated {
                labels.push(label.clone());
            }
        }
        labels
    }
}
