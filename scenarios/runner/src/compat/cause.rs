//! Finds when a failure became likely, by running branches of the failed run.

pub use crate::engine::cause::{
    BUDGET_MAX, BUDGET_MIN, Counts, Curve, Moment, NotAnalyzed, Rise, Trend,
};

use super::run::Finished;
use super::shrink::runner::{Adapter, Runner};
use crate::engine::cause as engine;
use zabsim_format::format::Scenario;
use zabsim_types::Time;
use zabsim_types::internal::released::{Released, expect_exactly};
use zabsim_types::run::{TimelineEntry, Violation};

/// Returns the default maximum number of runs. It is lower if each run takes seconds.
pub fn default_budget(scenario: &Scenario) -> u64 {
    engine::default_budget(&scenario.to_engine())
}

/// A failed run, and the resources for the search.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The scenario, before its random parts were generated.
    pub scenario: &'a Scenario,
    /// The seed with which the scenario failed.
    pub seed: u64,
    /// The run of `scenario` with `seed`.
    pub run: &'a Finished,
    /// The maximum number of runs. It is clamped to between [`BUDGET_MIN`] and [`BUDGET_MAX`].
    pub budget: u64,
    /// Executes the runs. Its parallelism does not affect the result.
    pub runner: &'a dyn Runner,
}

/// One branch that the user can run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Example {
    /// The scenario, which includes the branch point and the branch's seed.
    pub scenario: Scenario,
    /// The time of the branch point, in milliseconds since the faults began.
    pub at_ms: u64,
    /// Whether the branch has the original failure.
    pub fails: bool,
}

/// How the likelihood of a failure developed during its run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Analysis {
    /// The run's violation.
    pub violation: Violation,
    /// The outcomes of the branches, and the conclusions from them.
    pub curve: Curve,
    /// A branch at the end of the largest confirmed rise. Without such a rise, it is the earliest
    /// branch with the failure, or else one at the last moment.
    pub example: Example,
    /// Whether branches have their own random faults. Otherwise all have the run's faults.
    pub has_random_faults: bool,
    engine: engine::Analysis,
}

impl Analysis {
    /// Converts `at_ms`, in milliseconds since the faults began, to the virtual time that the
    /// timeline uses.
    pub fn time(&self, at_ms: u64) -> Time {
        self.engine.time(at_ms)
    }

    /// Whether the virtual `time` is after the start of `rise`, and not after its end.
    pub fn is_within(&self, rise: &Rise, time: Time) -> bool {
        self.engine.is_within(rise, time)
    }

    /// Returns the timeline entries of the random faults that were scheduled within `rise` but
    /// fired after it. The branches at the end of the rise have these faults in their plan.
    pub fn later_faults(&self, rise: &Rise) -> Vec<TimelineEntry> {
        Released::from_engine(&self.engine.later_faults(rise))
    }
}

/// Finds when the failure of a run became likely. Calls `on_progress` with the number of runs so
/// far after each group of branches.
pub fn analyze(
    request: &Request<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<Analysis, NotAnalyzed> {
    let request = engine::Request {
        scenario: &request.scenario.to_engine(),
        seed: request.seed,
        run: &request.run.into(),
        budget: request.budget,
        runner: &Adapter(request.runner),
    };
    let engine = engine::analyze(&request, on_progress)?;
    let example = &engine.example;
    Ok(Analysis {
        violation: engine.violation.clone().into(),
        curve: engine.curve.clone(),
        example: Example {
            scenario: expect_exactly(&example.scenario),
            at_ms: example.at_ms,
            fails: example.fails,
        },
        has_random_faults: engine.has_random_faults,
        engine,
    })
}
