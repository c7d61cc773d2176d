//! Shrinks a failing run to a minimal scenario that fails in the same way.
//!
//! The shrinker turns the run's faults and preemptions into a list, and its workloads into explicit
//! operations. It then removes the time, faults, clients, operations and servers that the failure
//! does not need, and shortens and simplifies the rest. Each changed scenario that it tries is a
//! *candidate*. A candidate fails in the same way if one of 16 seeds produces the same
//! [`Fingerprint`], which identifies a failure independently of the seed.
//!
//! If the budget suffices, the result is **1-minimal**: after removing any one fault, client,
//! server or explicit operation, or halving any duration or gap between events, none of the 16
//! seeds produces the fingerprint.
//!
//! The driver's `shrink` module has the search. This module adds the passes for scenario files.
//!
//! - A [`Runner`] executes the runs, in threads if every run is known to terminate, and otherwise
//!   in worker processes. A run that hangs or aborts counts only if that is the failure being
//!   shrunk. Such a run reports no failure time and no history. Its workloads therefore cannot be
//!   converted to explicit operations, and can only be removed entirely.
//! - If the runner has checkpoints, a scenario with real processes first gets a warm-up or a branch
//!   point, so that its runs share a beginning (see `branching.rs`). The seeds then differ only
//!   after that beginning, and 1-minimality holds only for such runs. The last candidate tries to
//!   remove the warm-up or branch point again.
//! - User programs stay because they are under test, but their number of copies is reduced.
//! - Permission to lose data (`data_loss`) is removed first, because with that permission a few
//!   wiped disks can imitate any bug. A setting only moves toward its default or decreases. The
//!   tick is never shortened, because the checks' time limits are expressed in ticks, and even a
//!   correct ensemble fails with a tiny tick.
//! - Every change makes the scenario smaller, earlier or simpler in a well-founded order, so the
//!   search terminates.
//! - A fault that waited for a removed fault inherits the removed fault's trigger. A fault that
//!   waits for the 200th reply needs 200 operations, so the count in its trigger is reduced as
//!   operations are removed.
//! - Explicit operations come from the history of the last run. They do not capture everything that
//!   a recipe does, so if a recipe check fails, the workload may stay and be reduced instead.

mod branching;
mod comments;
mod expectations;
mod explicit;
pub(crate) mod output_file;
mod passes;
mod runner;
mod simplify;
#[cfg(test)]
mod tests;

pub use comments::{comment, header_fingerprint, name, sizes, text};
pub use output_file::{Kept, is_final, is_minimal, is_partly_shrunk};
pub use runner::{Attempt, Runner, Threads, attempt};
pub use zabsim_driver::shrink::{FailingRun, Goal};
pub use zabsim_store::header::{BEHAVIOR_REMARK, CAUSE_REMARK, SITUATION_REMARK, remark, remarks};

use crate::run::fingerprint::Fingerprint;
use crate::verify::Situation;
use passes::Scenarios;
use zabsim_driver::shrink::{Found, Search, Shrinker};
use zabsim_format::format::Scenario;
use zabsim_types::run::Violation;
use zabsim_types::{Error, error};

/// The maximum number of seeds to try for one candidate. The search rejects a candidate if none of
/// these seeds reproduces the failure.
pub const SEEDS: u64 = zabsim_driver::shrink::SEEDS;

/// The default maximum number of runs. A failure of the standard scenario needs a few hundred.
pub const BUDGET: u64 = 5_000;

/// The failing run to shrink, and the resources for the search.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The scenario that failed.
    pub scenario: &'a Scenario,
    /// The scenario's name or path as the user gave it.
    pub named: &'a str,
    /// The seed with which the scenario failed.
    pub seed: u64,
    /// The maximum number of runs.
    pub budget: u64,
    /// Executes the runs. Its parallelism does not affect the result.
    pub runner: &'a dyn Runner,
}

/// The smallest failing scenario found so far.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The shrunk scenario. It includes its seed, so it reproduces the failure by itself.
    pub scenario: Scenario,
    /// The seed with which the shrunk scenario fails.
    pub seed: u64,
    /// The fingerprint shared by the original failure and the shrunk one.
    pub fingerprint: Fingerprint,
    /// The text of the behavior that they share, if it identifies the bug.
    pub bug: Option<String>,
    /// The violation in the shrunk scenario's run.
    pub violation: Violation,
    /// The conditions under which that run failed.
    pub situation: Situation,
    /// The run that shrinking started from.
    pub origin: Origin,
    /// The number of runs used so far.
    pub runs: u64,
    /// Whether the search has finished, and why.
    pub state: State,
}

impl Shrunk {
    /// Verifies that the scenario also fails without a checkpoint, as `zabsim run` executes it.
    pub fn verify_without_checkpoint(&self, runner: &dyn Runner) -> Result<(), Error> {
        let is_cold = !runner.has_checkpoints() || self.scenario.plan.branching.is_empty();
        if is_cold || !self.scenario.has_processes() || runner.is_over() {
            return Ok(());
        }
        match runner.attempt_without_checkpoint(&self.scenario, self.seed, &self.fingerprint) {
            Attempt::Shows(_) | Attempt::NoRun => Ok(()),
            Attempt::Otherwise(_) => {
                Err(error!("the shrunk scenario fails only from a checkpoint")
                    .hint("shrink it again with --cold --force, and report this bug in zabsim"))
            }
        }
    }

    /// Verifies that the scenario violates `check`, which the original run violated.
    ///
    /// [`shrink`] reduces whichever failure its first run shows. That failure can differ from the
    /// original one, for example if the run exceeds a time limit or starts other executables.
    pub fn verify_check(&self, check: &str) -> Result<(), Error> {
        if self.fingerprint.check == check {
            return Ok(());
        }
        Err(error!(
            "the run now violates {} instead of {check}: {}",
            self.fingerprint.check,
            zabsim_reports::in_words(&self.violation)
        )
        .hint("shrink it in the directory and with the PATH of the original run"))
    }
}

/// The progress of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    /// The search is in progress or was interrupted.
    UnderWay,
    /// The search has ended before the scenario was 1-minimal, for example at its budget of runs.
    Spent,
    /// The scenario is 1-minimal.
    Minimal,
}

/// The failing run that a shrunk scenario was derived from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Origin {
    /// The original scenario's name or path as the user gave it.
    pub named: String,
    /// The original seed.
    pub seed: u64,
    /// The original size, as described by [`sizes`].
    pub size: String,
}

/// Why a run cannot be shrunk.
#[derive(Clone, Debug, thiserror::Error)]
pub enum NotShrunk {
    /// No check failed. The text, if any, names the expectations that the run did not exercise.
    #[error("{}, so there is nothing to shrink\n\
        hint: find a seed that violates a check with `zabsim run --seeds` or `zabsim campaign`", describe_pass(.0.as_deref()))]
    Passes(Option<String>),
    /// The initial run could not be executed or was interrupted.
    #[error("the initial run could not be executed or was interrupted")]
    NoRun,
    /// The scenario no longer fails once its random faults are listed explicitly. This indicates a
    /// bug in zabsim.
    #[error(
        "the run no longer fails when its random faults are listed explicitly\n\
         hint: this is a bug in zabsim; please report it"
    )]
    NotAsDrawn,
}

/// Describes a run without a violation. `unmet` names the expectations that it did not exercise, if
/// there are any.
fn describe_pass(unmet: Option<&str>) -> String {
    match unmet {
        None => "the run passes".to_string(),
        Some(unmet) => format!("the run fails only because something did not happen ({unmet})"),
    }
}

/// Shrinks a failing run. Calls `on_improved` with the initial scenario and with each improvement,
/// and stops early if that callback returns false.
pub fn shrink(
    request: &Request<'_>,
    on_improved: &mut dyn FnMut(&Shrunk) -> bool,
) -> Result<Shrunk, NotShrunk> {
    shrink_to(Goal::Minimal, request, on_improved)
}

/// Like [`shrink`], but ends at `goal`.
pub fn shrink_to(
    goal: Goal,
    request: &Request<'_>,
    on_improved: &mut dyn FnMut(&Shrunk) -> bool,
) -> Result<Shrunk, NotShrunk> {
    let (runner, seed) = (request.runner, request.seed);
    let original = match runner.attempt(0, request.scenario, seed, None) {
        Attempt::Shows(failure) => failure,
        Attempt::Otherwise(unmet) => return Err(NotShrunk::Passes(unmet)),
        Attempt::NoRun => return Err(NotShrunk::NoRun),
    };
    let fingerprint = original.fingerprint.clone();
    let passes = &Scenarios(runner);
    let mut search = Search::new(passes, fingerprint.clone(), seed, request.budget.max(1));
    search.keep_bug(&original);
    let generated = expectations::keep_relevant(&request.scenario.generate(seed), &fingerprint);
    // A run that hung reports no aimed faults, so the last candidate leaves them to the seed.
    let aims = original.aims.iter().map(|(_, aim)| aim);
    let listed = (generated.aims_faults()).then(|| generated.with_listed_aims(aims));
    let candidates = Vec::from_iter(listed.into_iter().chain([generated]));
    let found = search.first_failing(&candidates, seed, 1);
    let best = found.ok_or(NotShrunk::NotAsDrawn)?;
    let origin = Origin {
        named: request.named.into(),
        seed,
        size: sizes(&best.scenario),
    };
    let describe = |best: &Found<Scenario>| Shrunk {
        scenario: Scenario {
            seed: Some(best.seed),
            ..best.scenario.clone()
        },
        seed: best.seed,
        fingerprint: fingerprint.clone(),
        bug: best.failure.bug.clone(),
        violation: best.failure.violation.clone(),
        situation: best.failure.situation.clone(),
        origin: origin.clone(),
        runs: best.runs,
        state: State::UnderWay,
    };
    let on_improved = &mut |best: &Found<Scenario>| on_improved(&describe(best));
    let mut work = Shrinker {
        search,
        passes,
        best,
        on_improved,
    };
    work.shrink(&original, goal);
    let state = match (work.search.is_stopped, work.search.is_budget_exhausted()) {
        (true, _) => State::UnderWay,
        (false, false) if goal == Goal::Minimal => State::Minimal,
        (false, _) => State::Spent,
    };
    Ok(Shrunk {
        state,
        runs: work.search.runs,
        ..describe(&work.best)
    })
}

/// Returns the first candidate that fails with `seed` and the fingerprint `target`.
pub fn first_failing<'a>(
    candidates: &'a [Scenario],
    seed: u64,
    target: &Fingerprint,
    runner: &dyn Runner,
) -> Option<&'a Scenario> {
    let runs = candidates.len() as u64;
    let passes = &Scenarios(runner);
    let mut search = Search::new(passes, target.clone(), seed, runs);
    let found = search.first_failing(candidates, seed, 1)?;
    Some(&candidates[found.index])
}
