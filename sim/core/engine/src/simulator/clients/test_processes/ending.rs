//! Ends a test that has processes. After its body has returned, they keep running through these
//! phases:
//!
//! 1. The planned faults fire and end.
//! 2. The run heals all faults, and waits until abandoned sessions have expired.
//! 3. Each claimed resource must get a holder again, and the processes must stop returning errors
//!    and must not be deadlocked.

use crate::environment::client_process::ClientProcess;
use crate::record::holders::{Holders, Resource};
use crate::record::test_record::TestCheck;
use crate::record::waits::Wait;
use crate::simulator::clients::Clients;
use crate::simulator::faults::Faults;
use crate::simulator::recorder::Recorder;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::{Plan, Signal};
use std::collections::BTreeMap;
use zabsim_guarantees::TxnKind;
use zabsim_types::cause::Diagnosis;
use zabsim_types::facts::ClaimName;
use zabsim_types::phrases::CLAUSE_SEPARATOR;
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::text::quoted;
use zabsim_types::{Time, diagnosis};

/// The time between two looks at the progress of a phase, in microseconds.
const STEP_US: u64 = 1_000_000;

/// How long a run waits for a scripted fault whose trigger has not occurred, in microseconds.
const PATIENCE_US: u64 = 60_000_000;

/// The number of session timeouts that phase 2 lasts.
const SETTLING_TIMEOUTS: u64 = 2;

/// The time for a new holder in phase 3, as microseconds plus a number of session timeouts.
const RECOVERY: (u64, u64) = (30_000_000, 6);

/// The number of errors in phase 3 that shows that a process does not recover. Fewer can be late
/// effects of a fault.
const ERRORS_MIN: usize = 3;

/// The maximum number of waiting processes that a message describes.
const WAITS_MAX: usize = 3;

/// Executes the test without faults until this time, and returns the claims of that run, or `None`
/// if it fails.
pub(crate) type ControlRun<'a> = &'a dyn Fn(Time) -> Option<Holders>;

impl Faults {
    /// Whether the period of faults is over, and so is each fault that has a duration.
    pub(super) fn have_faults_ended(&self, now: Time, plan: &Plan) -> bool {
        let end = Time(plan.safety_us);
        let is_waiting = || now < end.plus(PATIENCE_US) && !self.untriggered(plan).is_empty();
        now >= end.max(self.last_end()) && (self.are_healed() || !is_waiting())
    }
}

impl Clients {
    fn unfinished(&self) -> impl Iterator<Item = usize> {
        let all = self.test_processes.all.iter().enumerate();
        all.filter_map(|(index, process)| (!process.has_finished).then_some(index))
    }

    fn holders(&self, recorder: &Recorder, since: Time) -> Holders {
        let names = self
            .unfinished()
            .map(|index| self.programs()[index].name().to_string());
        let mut holders = Holders::of(recorder.history(), names.collect(), since);
        holders.has_waiter = holders.has_abandoned()
            && self
                .unfinished()
                .any(|index| self.process_wait(recorder, index).is_some());
        holders
    }

    pub(super) fn process_wait(&self, recorder: &Recorder, index: usize) -> Option<Wait> {
        let own = &self[*self.test_processes.all[index].clients.first()?];
        let is_raw = |client: &&ClientProcess| {
            client.test_process == Some(index)
                && client.external.is_some()
                && client.attached_to().is_some()
        };
        self.wait_of(recorder, self.iter().rfind(is_raw).unwrap_or(own).id)
    }

    /// Iterates over the unfinished processes that have returned an error in the last `quiet_us`.
    fn failing(&self, now: Time, quiet_us: u64) -> impl Iterator<Item = usize> {
        self.unfinished().filter(move |index| {
            let last = self.test_processes.all[*index].errors.last();
            last.is_some_and(|(at, _)| now < at.plus(quiet_us))
        })
    }
}

impl ClientContext<'_> {
    /// Fails the test if a process has kept returning errors from `since` until now.
    fn require_recovery(&mut self, since: Time, quiet_us: u64) {
        let message = self.clients.failing(self.now, quiet_us).find_map(|index| {
            let errors = &self.clients.test_processes.all[index].errors;
            let late = errors.iter().filter(|(at, _)| *at >= since);
            let (_, error) = errors.last().filter(|_| late.count() >= ERRORS_MIN)?;
            let name = self.clients.programs()[index].name();
            Some(format!(
                "{name} keeps returning an error after the faults have ended: {error}"
            ))
        });
        if let Some(message) = message.filter(|_| !self.control.is_halted()) {
            self.fail_test(&message);
        }
    }

    /// Reports the first resource that has stayed vacant for `waited_us` because of the faults.
    fn check_holders(
        &mut self,
        holders: &Holders,
        waited_us: u64,
        control_run: Option<ControlRun<'_>>,
    ) -> TestCheck {
        let since = Time(self.now.0.saturating_sub(waited_us / 2));
        let unobtainable = holders.vacant().find(|(_, resource)| {
            let is_contender =
                |index: &usize| resource.is_wanted_by(self.clients.programs()[*index].name());
            let contenders = Vec::from_iter(self.clients.unfinished().filter(is_contender));
            !holders.has_other_claims(resource)
                && self
                    .clients
                    .are_all_blocked(self.recorder, &contenders, since)
        });
        let mut vacant = Vec::from_iter(holders.vacant().filter(|_| self.faults.has_any_fired()));
        if let Some(resource) = unobtainable {
            vacant = vec![resource];
        } else if let (Some((what, _)), Some(control_run)) = (vacant.first(), control_run) {
            let control = control_run(self.faults.healed_at());
            self.clients.test_driver().record.unchecked_vacancy =
                control.is_none().then(|| what.to_string());
            vacant.retain(|resource| {
                (control.as_ref())
                    .is_some_and(|control| holders.differs_from(control, *resource, waited_us))
            });
        } else {
            vacant.retain(|(_, resource)| holders.is_wanted(resource));
        }
        let last = vacant
            .into_iter()
            .max_by_key(|(_, resource)| resource.vacant_since());
        let (name, examined) = (Signal::Holder.name(), holders.count() as u64);
        let found = last.map(|(what, resource)| self.diagnose_vacancy(what, resource));
        let finding = found.map(|found| Finding::new(name, Class::Safety, self.now, found));
        (
            CheckReport::of(name, examined, "claimed resources", finding.as_ref()),
            finding,
        )
    }

    fn diagnose_vacancy(&self, what: &str, resource: &Resource) -> Diagnosis {
        let (who, since) = (&resource.last_holder, resource.vacant_since());
        let mut clauses = vec![format!(
            "no process holds {} from {since} to {}, although all faults ended at {}; {who} held it \
             last, from {}",
            quoted(what),
            self.now,
            self.faults.healed_at(),
            resource.claimed_at
        )];
        let mut waiters = Vec::from_iter(self.clients.unfinished());
        let name_of = |index: usize| self.clients.programs()[index].name();
        waiters.sort_by_key(|index| !resource.is_wanted_by(name_of(*index)));
        let waits = (waiters.into_iter()).filter_map(|index| {
            Some(
                self.clients
                    .process_wait(self.recorder, index)?
                    .describe(name_of(index)),
            )
        });
        clauses.extend(waits.take(WAITS_MAX));
        diagnosis!(Vacant, "{}", clauses.join(CLAUSE_SEPARATOR))
            .about(ClaimName(what))
            .about_host(who)
            .with("claim", what)
            .with_progress(since)
            .with_presentation(|shown| {
                shown.condensed = Some(
                    [clauses, self.describe_old_nodes(what)]
                        .concat()
                        .join("\n  "),
                )
            })
    }

    /// Describes the oldest ephemeral nodes, because one of them may have leaked. A node at the path `what` comes first.
    fn describe_old_nodes(&self, what: &str) -> Vec<String> {
        let mut nodes = BTreeMap::new();
        let mut pending = Vec::from_iter(
            self.servers
                .log()
                .committed_so_far()
                .txns
                .iter()
                .rev()
                .map(|txn| (txn, &txn.what)),
        );
        while let Some((txn, kind)) = pending.pop() {
            match kind {
                TxnKind::Create {
                    path,
                    ephemeral: true,
                    ..
                } => _ = nodes.insert(&**path, txn),
                TxnKind::Delete { path } => _ = nodes.remove(&**path),
                TxnKind::Multi { parts } => {
                    pending.extend(parts.iter().rev().map(|part| (txn, part)))
                }
                _ => {}
            }
        }
        let mut nodes = Vec::from_iter(
            nodes
                .into_iter()
                .filter(|(_, txn)| self.servers.is_session_open(txn.session)),
        );
        nodes.sort_by_key(|(path, txn)| (*path != what, txn.zxid));
        let described = nodes.into_iter().filter_map(|(path, txn)| {
            let owner = self
                .clients
                .iter()
                .find(|client| client.session_id() == txn.session)?;
            let name = self.clients.client_name(owner.id);
            Some(format!(
                "{path} still exists, and belongs to the session {} of {name}",
                txn.session
            ))
        });
        described.take(WAITS_MAX).collect()
    }
}

impl Simulator {
    /// Heals all faults, unless none has been injected since the last heal.
    pub(crate) fn heal_test(&mut self) {
        let needs_heal = std::mem::take(&mut self.clients.test_driver().needs_heal);
        if needs_heal || !self.faults.are_healed() {
            self.heal();
            self.run_programs();
        }
    }

    /// Runs until `is_done` holds, all processes have finished or the run halts.
    fn run_phase(&mut self, is_done: impl Fn(&Simulator) -> bool) {
        let is_over = |simulator: &Simulator| simulator.clients.unfinished().next().is_none();
        while !self.control.is_halted() && !is_over(self) && !is_done(self) {
            let end = self.now.plus(STEP_US);
            if !self.run_test_until(end, is_over) {
                self.now = end;
            }
        }
    }

    /// Runs the phases and stops the processes. Returns their claims. Without a `control_run`,
    /// every vacancy counts.
    pub(crate) fn finish_processes(&mut self, control_run: Option<ControlRun<'_>>) -> Holders {
        self.run_phase(|simulator| {
            (simulator.faults).have_faults_ended(simulator.now, &simulator.plan)
        });
        if self.control.is_halted() {
            return Holders::default();
        }
        self.heal_test();
        let timeout_ms = self
            .plan
            .ensemble
            .granted_timeout_ms(self.plan.session_timeout_ms);
        let (timeout_us, healed_at) = (u64::from(timeout_ms) * 1_000, self.faults.healed_at());
        let settled_at = healed_at.plus(SETTLING_TIMEOUTS * timeout_us);
        self.run_phase(|simulator| simulator.now >= settled_at);
        let (since, limit_us) = (self.now, RECOVERY.0 + RECOVERY.1 * timeout_us);
        let quiet_us = SETTLING_TIMEOUTS * timeout_us;
        self.run_phase(|simulator| {
            simulator.now >= since.plus(limit_us)
                || (simulator
                    .clients
                    .failing(simulator.now, quiet_us)
                    .next()
                    .is_none()
                    && simulator
                        .clients
                        .holders(&simulator.recorder, since)
                        .vacant()
                        .next()
                        .is_none()
                    && simulator.clients.deadlock(simulator.now).is_none())
        });
        self.client_context().require_recovery(since, quiet_us);
        if let Some(deadlock) = self
            .clients
            .deadlock(since.plus(limit_us / 2))
            .filter(|_| !self.control.is_halted())
        {
            self.control.halt_at_livelock(deadlock);
        }
        let holders = self.clients.holders(&self.recorder, since);
        if !self.control.is_halted() {
            let check @ (CheckReport { examined, .. }, _) =
                self.client_context()
                    .check_holders(&holders, limit_us, control_run);
            if examined > 0 {
                self.clients.test_driver().checks.push(Box::new(|| check));
            }
            self.clients.keep_places();
            self.clients.test_driver().record.end = self.now;
            for index in Vec::from_iter(self.clients.unfinished()) {
                self.finish_process(index);
            }
            self.run_programs();
        }
        holders
    }
}
