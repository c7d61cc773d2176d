//! Executes the seeds of a test, and confirms each distinct failure.

use crate::SetError;
use crate::pool::{Job, Worker, in_order};
use crate::result::{Outcome, Reason, RunResult};
use crate::seeds::Selection;
use crate::tally::{SetOutcome, Summary, Tally};
use std::ops::ControlFlow::{self, Break, Continue};
use zabsim_engine::account::Rule;

/// Something that runs with a seed: a scenario, or the code of a Cargo test.
pub trait Test {
    /// The data of a run that the front end prints or saves.
    type Run: Send;

    /// Prepares the run of `seed`, on the thread that called [`run_set`].
    fn prepare(&self, seed: u64, purpose: Purpose) -> Job<'_, (RunResult, Self::Run)>;
}

/// The reason for executing a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// Only the result matters.
    Search,
    /// The run may be saved, so it must record everything that a report needs.
    Report,
}

/// The choices in which front ends differ.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The maximum number of concurrent runs.
    pub threads: usize,
    /// Whether the set continues after a failure.
    pub keeps_going: bool,
    /// Whether each distinct failure needs a run for [`Purpose::Report`].
    pub saves_failures: bool,
    /// The `strict` setting of the test.
    pub is_strict: bool,
}

/// A step of a set. Events arrive in the order of the seeds.
pub enum Event<'a, R> {
    /// A run has finished. Its result has only the warnings that no earlier run had.
    Run(&'a RunResult, &'a R),
    /// The first run with a distinct failure, after its confirmation.
    Failure(&'a RunResult, R),
}

/// Runs `test` with the selected seeds. The set ends early if `report` breaks.
pub fn run_set<R: Send>(
    test: &dyn Test<Run = R>,
    selection: &Selection,
    options: Options,
    report: &mut dyn FnMut(Event<'_, R>) -> ControlFlow<()>,
) -> Result<Summary, SetError> {
    // The number of seeds, as far as it matters.
    let count = selection.seeds.iter().take(options.threads.max(2)).count();
    let purpose = match count {
        0 => return Err(SetError::NoSeeds),
        1 if options.saves_failures => Purpose::Report,
        _ => Purpose::Search,
    };
    let seeds = (0..).zip(selection.seeds.iter());
    let seeds = seeds.take_while(|(started, _)| selection.deadline.admits(*started));
    let mut jobs = seeds.map(|(_, seed)| job(test, seed, purpose));
    let confirmed = |first: (RunResult, R)| match purpose == Purpose::Search
        && (options.saves_failures || first.0.has_used_checkpoint)
    {
        true => confirm(test, first),
        false => first,
    };
    let (mut tally, mut problem, mut last_failure) = (Tally::default(), None, None);
    in_order(
        options.threads.min(count),
        &mut jobs,
        &mut |mut executed| {
            let (result, run) = &mut executed;
            if let Outcome::Disturbed(text) = &result.outcome {
                problem = Some(SetError::Machine(text.clone()));
                return Break(());
            }
            let is_new_failure = tally.add(result);
            report(Event::Run(result, run))?;
            if !is_new_failure {
                return Continue(());
            }
            if !options.keeps_going {
                last_failure = Some(executed);
                return Break(());
            }
            let (result, run) = confirmed(executed);
            report(Event::Failure(&result, run))
        },
    );
    // No other run is in flight now, so files outside the hosts end up as this run leaves them.
    if let Some((result, run)) = last_failure.map(confirmed) {
        let _ = report(Event::Failure(&result, run));
    }
    let rule = Rule {
        is_strict: options.is_strict,
        has_all_seeds: selection.is_declared,
    };
    let mut summary = tally.conclude(rule);
    match problem {
        // The failures so far are still real.
        Some(it) if summary.outcome == SetOutcome::Failed => {
            summary.conclusion.warnings.push(it.to_string())
        }
        Some(it) => return Err(it),
        None => {}
    }
    Ok(summary)
}

fn job<'a, R: Send + 'a>(
    test: &'a dyn Test<Run = R>,
    seed: u64,
    purpose: Purpose,
) -> Job<'a, (RunResult, R)> {
    let execute = test.prepare(seed, purpose);
    Box::new(move |shared| {
        let worker = match purpose {
            Purpose::Search => shared,
            Purpose::Report => &Worker::default(),
        };
        let (mut result, run) = execute(worker);
        result.has_used_checkpoint = worker.has_used_checkpoint();
        result.checkpoint_refusal = worker.take_refusal();
        (result, run)
    })
}

/// Executes a failed run again without a checkpoint, as the user will. Returns the second run if it
/// fails in the same way, and otherwise the first.
fn confirm<R: Send>(test: &dyn Test<Run = R>, mut first: (RunResult, R)) -> (RunResult, R) {
    let second = test.prepare(first.0.seed, Purpose::Report)(&Worker::default());
    let Outcome::Failed(failure) = &mut first.0.outcome else {
        return first;
    };
    let other = match &second.0.outcome {
        Outcome::Failed(it) if it.fingerprint == failure.fingerprint => return second,
        Outcome::Disturbed(_) => return first,
        Outcome::Failed(it) => &it.summary,
        Outcome::Passed => "pass",
        Outcome::Skipped(_) => "skipped",
    };
    failure.reason = Reason::NotReproduced;
    failure.summary += &format!(
        "\nerror: the seed had another result when it ran again: {other}\n\
         hint: keep no state outside the simulation, or report a bug in zabsim"
    );
    first
}

#[cfg(test)]
mod tests;
