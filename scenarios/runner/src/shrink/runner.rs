//! Executes the shrinker's runs. Threads suffice if every run is known to terminate. Otherwise a
//! campaign's worker processes isolate runs that hang or abort.

use crate::run::fingerprint::Fingerprint;
use crate::run::{RunSettings, run_as};
use crate::verify::observed;
use serde::{Deserialize, Serialize};
use zabsim_driver::shrink::FailingRun;
use zabsim_format::format::Scenario;
use zabsim_simulator::{ExtraRuns, RunContext};
use zabsim_types::run::{CheckKind, Verdict};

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

    /// Lets later runs skip the continuation that would confirm `bug`. `None` ends that.
    fn presume(&self, _bug: Option<&str>) {}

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
    let failure = FailingRun::of(&observed(&finished), finished.inputs.as_ref());
    let failure = failure.filter(|it| {
        it.violation.check.kind != CheckKind::Expectation
            || candidate.expect.verdict == Verdict::Pass
    });
    let Some(failure) = failure else {
        let unmet = (!report.unmet.is_empty()).then(|| report.unmet.join("; "));
        return Attempt::Otherwise(unmet);
    };
    if target.is_some_and(|target| !failure.matches(target)) {
        return Attempt::Otherwise(None);
    }
    let mut history = match finished.generated.workloads.is_empty() {
        true => Vec::new(),
        false => finished.history,
    };
    let start_us = finished.generated.clients_start_us();
    history.retain(|event| event.time.0 >= start_us);
    history
        .iter_mut()
        .for_each(|event| event.time.0 -= start_us);
    Attempt::Shows(Box::new(FailingRun { history, ..failure }))
}

/// A [`Runner`] with the given number of threads in the current process.
pub struct Threads(pub usize, pub ExtraRuns);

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
        let mut context = RunContext::default();
        context.extra_runs = self.1.clone();
        attempt(candidate, seed, target, context)
    }
}
