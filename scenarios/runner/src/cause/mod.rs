//! Finds when a run's failure became likely.
//!
//! A *branch* equals the run up to some time, called a *moment*, and then continues with a new
//! seed. The share of a moment's branches that fail with the run's [`Fingerprint`] estimates how
//! likely the failure was at that moment. A *rise* is an interval between two moments in which that
//! share increases. Something in that interval made the failure more likely.
//!
//! The result depends only on the run and the *budget*, the maximum number of runs. It does not
//! depend on the runner's parallelism. A rise is confirmed only if a separate set of branches
//! passes Fisher's exact test at the 1% level.

mod branches;
mod fault_times;
mod search;
mod statistics;
#[cfg(test)]
mod tests;

pub use branches::Example;
pub use search::{Curve, Rise, Trend};
pub use statistics::{Counts, Moment};

use crate::run::Finished;
use crate::run::fingerprint::Fingerprint;
use crate::shrink::{Attempt, Runner};
use branches::Branches;
use fault_times::{FiredFault, fired_faults};
use search::Period;
use zabsim_format::format::Scenario;
use zabsim_simulator::faults_begin;
use zabsim_types::Time;
use zabsim_types::run::{CheckKind, TimelineEntry, Violation};

/// The smallest budget that suffices to sample evenly spaced moments and to test one rise.
pub const BUDGET_MIN: u64 = 40;

/// The largest budget that a search uses.
pub const BUDGET_MAX: u64 = 100_000;

/// Returns the default maximum number of runs. It is lower if each run takes seconds.
pub fn default_budget(scenario: &Scenario) -> u64 {
    match scenario.has_processes() {
        true => 160,
        false => 400,
    }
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
    /// The virtual time at which the faults began.
    origin: Time,
    /// The faults that fired in the run.
    faults: Vec<FiredFault>,
}

impl Analysis {
    /// Converts `at_ms`, in milliseconds since the faults began, to the virtual time that the
    /// timeline uses.
    pub fn time(&self, at_ms: u64) -> Time {
        self.origin.plus(at_ms * 1_000)
    }

    /// Whether the virtual `time` is after the start of `rise`, and not after its end.
    pub fn is_within(&self, rise: &Rise, time: Time) -> bool {
        self.time(rise.from.at_ms) < time && time <= self.time(rise.to.at_ms)
    }

    /// Returns the timeline entries of the random faults that were scheduled within `rise` but
    /// fired after it. The branches at the end of the rise have these faults in their plan.
    pub fn later_faults(&self, rise: &Rise) -> Vec<TimelineEntry> {
        let later = self.faults.iter().filter(|fault| {
            fault.scheduled.is_some_and(|at| self.is_within(rise, at))
                && !self.is_within(rise, fault.entry.at)
        });
        later.map(|fault| fault.entry.clone()).collect()
    }
}

/// Why a run cannot be analyzed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotAnalyzed {
    /// No check failed.
    #[error(
        "the run violates no check, so there is no cause to find\n\
         hint: find a seed that violates a check with `zabsim run --seeds` or `zabsim campaign`"
    )]
    Passes,
    /// The run failed only because an expected event or failure did not occur.
    #[error(
        "the run fails only because something did not happen\n\
         hint: omit --cause to see which expectation it missed"
    )]
    Absence,
    /// The violation precedes the earliest possible branch point.
    #[error(
        "the run fails during startup or the warm-up, before it can branch\n\
         hint: omit --cause to see the events that led up to the failure"
    )]
    BeforeFaults,
    /// The runner did not reproduce the failure, so its branches would not share the run's past.
    #[error(
        "the failure does not reproduce: the run now {0}\n\
         hint: use the directory and the executables of the original run; `zabsim replay` shows \
         what differs"
    )]
    NotReproduced(String),
    /// The search ended before it had a result.
    #[error("the first branches could not be executed or were interrupted")]
    NoRun,
}

/// Finds when the failure of a run became likely. Calls `on_progress` with the number of runs so
/// far after each group of branches.
pub fn analyze(
    request: &Request<'_>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<Analysis, NotAnalyzed> {
    let Request {
        scenario,
        seed,
        run,
        budget,
        runner,
    } = *request;
    let (report, plan) = (&run.report, &run.generated.plan);
    let failure = report.fingerprint().zip(report.violation.clone());
    let (fingerprint, violation) = failure.ok_or(NotAnalyzed::Passes)?;
    let inputs = run.inputs.as_ref().map(|it| it.inputs.as_slice());
    let origin = faults_begin(plan, seed, inputs.unwrap_or_default())
        .filter(|origin| origin.as_ms() <= violation.at_ms)
        .ok_or(NotAnalyzed::BeforeFaults)?;
    verify_reproduction(request, &fingerprint, &violation)?;

    let has_random_faults = scenario.random.is_some();
    let aims = run.inputs.iter().flat_map(|inputs| inputs.aims());
    let faults = fired_faults(plan, aims, &report.timeline, origin, has_random_faults);
    let period = period(origin, violation.at_ms, report.virtual_ms, &faults);
    let mut branches = Branches::new(scenario, seed, &fingerprint, runner);
    // The run that verified the reproduction counts against the budget.
    let mut used: u64 = 1;
    let budget = budget.clamp(BUDGET_MIN, BUDGET_MAX) - used;
    let mut sample = |times_ms: &[u64], runs: u64| -> Option<Vec<Counts>> {
        let counts = branches.sample(times_ms, runs)?;
        used += times_ms.len() as u64 * runs;
        on_progress(used);
        Some(counts)
    };
    let curve = search::search(&period, budget, &mut sample).ok_or(NotAnalyzed::NoRun)?;
    let largest = curve.rises.iter().find(|rise| rise.is_confirmed());
    let example = branches.example(largest.map(|rise| rise.to.at_ms));
    Ok(Analysis {
        violation,
        curve,
        example: example.ok_or(NotAnalyzed::NoRun)?,
        has_random_faults,
        origin,
        faults,
    })
}

/// Executes the run with the runner, and verifies that it fails in the same way at the same time.
fn verify_reproduction(
    request: &Request<'_>,
    fingerprint: &Fingerprint,
    violation: &Violation,
) -> Result<(), NotAnalyzed> {
    let may_be_absence = matches!(
        violation.check.kind,
        CheckKind::NotExercised | CheckKind::Expectation
    );
    match (request.runner).attempt(0, request.scenario, request.seed, None) {
        Attempt::Shows(run)
            if run.fingerprint == *fingerprint && run.violation.at_ms == violation.at_ms =>
        {
            Ok(())
        }
        Attempt::Shows(run) => Err(NotAnalyzed::NotReproduced(format!(
            "fails {} at {}: {}",
            run.violation.check,
            Time::from_ms(run.violation.at_ms),
            zabsim_reports::in_words(&run.violation)
        ))),
        Attempt::Otherwise(Some(_)) if may_be_absence => Err(NotAnalyzed::Absence),
        Attempt::Otherwise(_) => Err(NotAnalyzed::NotReproduced("violates no check".into())),
        Attempt::NoRun => Err(NotAnalyzed::NoRun),
    }
}

/// Returns the period to search. `origin` is when the faults began, and `violation_ms` and `end_ms`
/// are the virtual times of the violation and of the run's end.
fn period(origin: Time, violation_ms: u64, end_ms: u64, faults: &[FiredFault]) -> Period {
    // A branch inherits the events at exactly its branch point, so the last moment must precede the
    // violation's millisecond.
    let last_ms = Time::from_ms(violation_ms).since(origin.plus(1)) / 1_000;
    let times = faults
        .iter()
        .flat_map(|fault| fault.scheduled.into_iter().chain([fault.entry.at]));
    Period {
        last_ms,
        end_ms: (end_ms > violation_ms)
            .then(|| Time::from_ms(end_ms).since(origin).div_ceil(1_000)),
        faults_ms: times.map(|at| at.since(origin).div_ceil(1_000)).collect(),
    }
}
