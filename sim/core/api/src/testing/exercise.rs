//! Detects a closure whose runs pass without having tested what it appears to test.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_driver::Derivable;
use zabsim_driver::cargo::Case;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{Fault, HostTarget};
use zabsim_types::cause::without_copy_number;
use zabsim_types::text::quoted;
use zabsim_types::{Error, HistoryKind, Op, ProcessId, Time, error};

/// The faults and checks that the runs of a test have exercised so far.
#[derive(Default)]
pub(super) struct Exercise {
    runs: u64,
    /// Whether a run had a request, a claim, a message between processes or a finished process.
    has_work: bool,
    /// Whether the test's body has waited for anything, after which it may have asserted.
    has_body_waited: bool,
    /// Whether some run has reached each situation that `Sim::sometimes` has named.
    marks: BTreeMap<String, bool>,
    has_random_faults: bool,
    has_script: bool,
    has_fired: bool,
    /// Whether each scripted fault has fired, by its label.
    scripted: BTreeMap<String, bool>,
    /// The names that the script uses for processes.
    named: BTreeSet<String>,
    /// The names of the processes and of their programs.
    processes: BTreeSet<String>,
    /// A resource that a client claimed outside any process.
    unreachable_claim: Option<String>,
    /// A resource without a holder, which was not checked because its control run failed.
    unchecked_vacancy: Option<String>,
    /// The source locations of the partitions that separated nothing.
    idle_partitions: BTreeSet<String>,
    /// Whether each check of the test's own code has examined anything, by its name.
    checks: BTreeMap<String, bool>,
}

/// A part of a test that no run has exercised.
pub(super) struct Gap {
    /// The problem and its remedy.
    pub(super) text: String,
    /// Whether there was a single run, and another seed may close the gap. A loop may be calling the
    /// test with one seed at a time.
    pub(super) depends_on_seed: bool,
}

impl Exercise {
    /// Adds a run that has passed.
    pub(super) fn add(&mut self, case: &Case, outcome: &RunOutcome) {
        let record = &outcome.test;
        self.runs += 1;
        self.has_body_waited |= record.body_end > Time::ZERO;
        self.has_work = self.has_work
            || record.has_finished_process
            || record.has_peer_traffic
            || outcome.history.iter().any(|event| match &event.kind {
                HistoryKind::Invoke { request, .. } => *request != Op::CloseSession,
                kind => matches!(kind, HistoryKind::Claim(_)),
            });
        for (name, is_reached) in &record.marks {
            *self.marks.entry(name.clone()).or_default() |= is_reached;
        }
        self.has_random_faults |= case.profile().is_some();
        self.has_fired |= record.has_planned_faults;
        for fault in case.plan.faults.iter().filter(|_| case.profile().is_none()) {
            self.has_script = true;
            let has_fired = !outcome.report.untriggered.contains(&fault.label);
            *self.scripted.entry(fault.label.clone()).or_default() |= has_fired;
            self.named.extend(named_processes(fault));
        }
        for name in &record.processes {
            self.processes
                .extend([name.clone(), without_copy_number(name).into()]);
        }
        if self.unreachable_claim.is_none() && case.profile().is_some() {
            let mut of_clients = outcome
                .history
                .iter()
                .filter(|event| event.process != ProcessId(0));
            self.unreachable_claim = of_clients.find_map(|event| match &event.kind {
                HistoryKind::Claim(claim) => Some(claim.what.to_string()),
                _ => None,
            });
        }
        if self.unchecked_vacancy.is_none() {
            self.unchecked_vacancy.clone_from(&record.unchecked_vacancy);
        }
        self.idle_partitions
            .extend(record.idle_partitions.iter().cloned());
        for (check, _) in &record.checks {
            *self.checks.entry(check.name.to_string()).or_default() |= check.examined > 0;
        }
    }

    /// Fails if the script names a process that no run has started.
    pub(super) fn require_names(&self) -> Result<(), Error> {
        let Some(name) = self.named.difference(&self.processes).next() else {
            return Ok(());
        };
        let known = Vec::from_iter(self.processes.iter().map(|name| format!(", {name}"))).concat();
        Err(error!("invalid script: unknown target {}", quoted(name))
            .hint(format!("use a target such as leader, follower, s1{known}")))
    }

    /// Returns the parts of the test that no run has exercised. `has_assertion` tells whether the
    /// test's source file has one.
    pub(super) fn gaps(&self, has_assertion: &dyn Fn() -> bool) -> Vec<Gap> {
        let (mut certain, mut by_chance) = (Vec::new(), Vec::new());
        let unfired = self.scripted.iter().filter(|(_, has_fired)| !**has_fired);
        certain.extend(unfired.map(|(label, _)| {
            format!(
                "the scripted fault {} never fired\nhint: check its trigger and its target, and \
                 call `sim.after_faults().await` before the test returns",
                quoted(label)
            )
        }));
        if certain.is_empty() && !self.has_fired && (self.has_random_faults || self.has_script) {
            let kind = if self.has_script {
                "scripted"
            } else {
                "random"
            };
            let list = if self.has_script {
                &mut certain
            } else {
                &mut by_chance
            };
            list.push(format!(
                "no {kind} fault fired, because the test ended first\n\
                 hint: run the code in a loop, in `sim.process`"
            ));
        }
        certain.extend(self.unreachable_claim.iter().map(|what| {
            format!(
                "random faults cannot reach the client that claims {}\n\
                 hint: run its code in `sim.process`",
                quoted(what)
            )
        }));
        certain.extend(self.unchecked_vacancy.iter().map(|what| {
            format!(
                "{} has no holder at the end, and the test fails without its faults, so zabsim \
                 cannot tell whether that is wrong\nhint: set a deadline with `held`",
                quoted(what)
            )
        }));
        certain.extend(self.idle_partitions.iter().map(|place| {
            format!(
                "the partition in {place} separates nothing\n\
                 hint: a server that is in two groups reaches both"
            )
        }));
        let empty = self
            .checks
            .iter()
            .filter(|(_, has_examined)| !**has_examined);
        certain.extend(empty.map(|(name, _)| {
            format!("{name} has no completed call\nhint: wrap each operation in `History::call`")
        }));
        let has_checks = !self.checks.is_empty() || !self.marks.is_empty();
        if !(self.processes.is_empty()
            || self.has_work
            || has_checks
            || self.has_body_waited && has_assertion())
        {
            certain.push(
                "no process made a request or a claim\n\
                 hint: look for a wait on a real socket or thread, which the simulation never ends"
                    .into(),
            );
        }
        let unreached = self.marks.iter().filter(|(_, is_reached)| !**is_reached);
        by_chance.extend(unreached.map(|(name, _)| {
            format!(
                "no seed reached {}\nhint: run more seeds, or script the faults that lead there",
                quoted(name)
            )
        }));
        let gap = |depends_on_seed| {
            move |text| Gap {
                text,
                depends_on_seed,
            }
        };
        let is_single = self.runs == 1 && self.has_random_faults;
        (certain.into_iter().map(gap(false)))
            .chain(by_chance.into_iter().map(gap(is_single)))
            .collect()
    }
}

/// Returns the names of the processes that the trigger and the action of `fault` select.
fn named_processes(fault: &Fault) -> Vec<String> {
    let mut targets = fault.action.named_hosts();
    if let Some(filter) = fault.trigger.clone().program_filter_mut() {
        targets.extend(
            filter
                .members()
                .into_iter()
                .filter_map(|target| target.as_hosts().cloned()),
        );
    }
    Vec::from_iter(targets.into_iter().filter_map(|target| match target {
        HostTarget::Program(name) | HostTarget::AnyCopy(name) => Some(name),
        _ => None,
    }))
}
