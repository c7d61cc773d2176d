//! Executes the shrinker's runs. Threads suffice if every run is known to terminate. Otherwise a
//! campaign's worker processes isolate runs that hang or abort.

use crate::engine::run::expectations::EXPECTATION;
use crate::engine::run::fingerprint::Fingerprint;
use crate::engine::run::{RunSettings, run_as};
use crate::engine::verify::{Situation, situation_of_failure};
use serde::{Deserialize, Serialize};
use zabsim_format::internal::format::Scenario;
use zabsim_simulator::internal::spec::Aim;
use zabsim_simulator::internal::{NOT_EXERCISED, RecordedInputs, RunContext};
use zabsim_types::internal::run::{Verdict, Violation};
use zabsim_types::internal::symptom::has_same_first_failure;
use zabsim_types::timeline::Preemption;
use zabsim_types::{HistoryEvent, Time};

/// Executes candidate scenarios in parallel.
pub trait Runner: Sync {
    /// The maximum number of concurrent runs.
    fn count(&self) -> usize;

    /// Runs `candidate` with `seed` in slot `worker`, which is less than [`Runner::count`]. Only a
    /// failure with the fingerprint `target` counts, or any failure if that is `None`.
    fn attempt(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt;

    /// Whether runs continue from checkpoints. The shrinker then makes them share their beginning.
    fn has_checkpoints(&self) -> bool {
        false
    }

    /// Like [`Runner::attempt`], but the run starts its processes even if there is a checkpoint.
    fn attempt_without_checkpoint(
        &self,
        candidate: &Scenario,
        seed: u64,
        target: &Fingerprint,
    ) -> Attempt {
        self.attempt(0, candidate, seed, Some(target))
    }

    /// Whether the search must stop, for example after a signal or a deadline.
    fn is_over(&self) -> bool {
        false
    }
}

/// The outcome of one attempt to make a smaller scenario fail in the same way.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Attempt {
    /// The run failed with the wanted fingerprint.
    Shows(Box<FailingRun>),
    /// The run passed, or failed with another fingerprint. The text, if any, lists expectations
    /// that it did not exercise.
    Otherwise(Option<String>),
    /// The run was not executed or was interrupted.
    NoRun,
}

/// The details of a failed run that the shrinker needs.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct FailingRun {
    /// The identity of the failure.
    pub fingerprint: Fingerprint,
    /// The violated check, with its time and message.
    pub violation: Violation,
    /// The client history. Its times count from `Scenario::clients_start_us`, like the times of
    /// explicit operations. Empty if the scenario has no workload to convert to operations, or if
    /// the run hung or aborted its process.
    pub history: Vec<HistoryEvent>,
    /// The random preemptions up to the violation, each with the name of its host.
    pub preemptions: Vec<(String, Preemption)>,
    /// The aimed faults, each with the time at which the run chose it.
    pub aims: Vec<(Time, Aim)>,
    /// The conditions under which the run failed.
    pub situation: Situation,
}

/// Runs `candidate` with `seed` in the current process. See [`Runner::attempt`].
pub fn attempt(
    candidate: &Scenario,
    seed: u64,
    target: Option<&Fingerprint>,
    context: RunContext,
) -> Attempt {
    let settings = RunSettings {
        context,
        ..RunSettings::default()
    };
    let finished = run_as(candidate, &candidate.plan.name, seed, settings);
    let report = &finished.report;
    // Do not shrink a run that failed only because something did not happen, such as a coverage
    // mark or an expected violation. Even an empty scenario would fail in the same way, so the
    // result would show nothing.
    let is_absence = |check: &str| {
        check == NOT_EXERCISED
            || (check == EXPECTATION && candidate.expect.verdict != Verdict::Pass)
    };
    let fingerprint = report
        .fingerprint()
        .filter(|found| !is_absence(&found.check));
    let Some((fingerprint, violation)) = fingerprint.zip(report.violation.clone()) else {
        let unmet = (!report.unmet.is_empty()).then(|| report.unmet.join("; "));
        return Attempt::Otherwise(unmet);
    };
    if target.is_some_and(|target| !has_same_first_failure(target, &fingerprint)) {
        return Attempt::Otherwise(None);
    }
    let entries = (report.timeline.iter()).filter(|it| it.at.as_ms() <= violation.at_ms);
    let preemptions =
        entries.filter_map(|entry| Some((entry.who.clone(), entry.preemption()?.clone())));
    let preemptions = preemptions.filter(|(_, it)| it.random.is_some()).collect();
    let situation = situation_of_failure(&finished);
    let mut history = match finished.generated.workloads.is_empty() {
        true => Vec::new(),
        false => finished.history,
    };
    let start_us = finished.generated.clients_start_us();
    history.retain(|event| event.time.0 >= start_us);
    history
        .iter_mut()
        .for_each(|event| event.time.0 -= start_us);
    let aims = finished.inputs.iter().flat_map(RecordedInputs::aims);
    Attempt::Shows(Box::new(FailingRun {
        aims: aims.map(|(at, aim)| (at, aim.clone())).collect(),
        fingerprint,
        violation,
        history,
        preemptions,
        situation,
    }))
}

/// A [`Runner`] with the given number of threads in the current process.
#[derive(Clone, Copy, Debug)]
pub struct Threads(pub usize);

impl Runner for Threads {
    fn count(&self) -> usize {
        self.0.max(1)
    }

    fn attempt(
        &self,
        _worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt {
        attempt(candidate, seed, target, RunContext::default())
    }
}
