//! Runs the selected seeds of a test, and translates the driver's events.

use super::events::{FailedRun, Message, Problem, Status, TestResult, Text};
use crate::command::scenario_test::ScenarioTest;
use std::ops::ControlFlow::Continue;
use std::path::{Path, PathBuf};
use zabsim_driver::{
    Event, Job, Options, Outcome, Purpose, RunResult, Selection, SetOutcome, Summary, in_order,
    outputs, run_set,
};
use zabsim_reports::typed;
use zabsim_runner::run::{Finished, shell_word};
use zabsim_runner::saving::save;
use zabsim_simulator::short_seed;

/// Runs the seeds up to the first failure, which is saved below `out`. Then repeats them with
/// `coverage`, if there is one.
pub(super) fn run(
    test: &ScenarioTest,
    coverage: Option<&ScenarioTest>,
    selection: &Selection,
    out: &Path,
    send: &dyn Fn(Message),
) -> Result<TestResult, Problem> {
    let options = Options {
        keeps_going: false,
        saves_failures: true,
        ..test.options()
    };
    let summary = run_set(test, selection, options, &mut |event| {
        match event {
            Event::Run(result, finished) => report_run(result, finished, send),
            Event::Failure(result, mut finished) => {
                let seed = short_seed(result.seed);
                let saved = replace(&mut finished, out.join(format!("seed-{seed}")), send);
                let failure = result.failure().expect("the run failed");
                send(Message::Failure(FailedRun {
                    seed: Some(seed),
                    ..FailedRun::new(failure, &finished.report, saved)
                }));
            }
        }
        Continue(())
    })?;
    if let Some(coverage) = coverage {
        let seeds = selection.seeds.iter().take(summary.runs as usize);
        let may_warn = summary.outcome != SetOutcome::Failed;
        measure_coverage(coverage, seeds, may_warn.then_some(out), send);
    }
    Ok(conclude(summary, send))
}

fn report_run(result: &RunResult, finished: &Finished, send: &dyn Fn(Message)) {
    let seed = short_seed(result.seed);
    for warning in &result.warnings {
        send(Message::warning(format!(
            "seed {seed}: {}",
            warning.message
        )));
    }
    let outcome = match result.outcome {
        Outcome::Passed => Status::Passed,
        Outcome::Skipped(_) => Status::Skipped,
        Outcome::Failed(_) | Outcome::Disturbed(_) => Status::Failed,
    };
    send(Message::Run {
        seed,
        outcome,
        used_checkpoint: result.has_used_checkpoint,
    });
    if let Some(failure) = result.failure() {
        let command = typed(&finished.report.reproduce);
        send(Message::found(&failure.summary, &command));
    }
}

/// Replaces the saved run in `dir`. Returns `None`, after a warning, if that fails.
fn replace(finished: &mut Finished, dir: PathBuf, send: &dyn Fn(Message)) -> Option<PathBuf> {
    // Saving reports any problem with the directory.
    outputs::remove_tree(&dir);
    let (warnings, saved) = match save(finished, &dir) {
        Ok(kept) => (kept.warnings, Some(dir)),
        Err(problem) => (vec![format!("cannot save the run: {problem}")], None),
    };
    warnings.iter().for_each(|it| send(Message::warning(it)));
    saved
}

/// Runs the instrumented variant of a test. Instrumentation changes the timing, so a failure would
/// not reproduce without it. The first one is only a warning, and is ignored if `out` is `None`.
fn measure_coverage(
    test: &ScenarioTest,
    seeds: impl Iterator<Item = u64>,
    mut out: Option<&Path>,
    send: &dyn Fn(Message),
) {
    let mut jobs = seeds.map(|seed| -> Job<'_, _> {
        Box::new(move |_| (seed, test.run_cold(seed, Purpose::Report)))
    });
    in_order(test.threads, &mut jobs, &mut |(seed, mut finished)| {
        let result = test
            .checklist
            .result(seed, &finished, test.hosts_report_progress);
        if let Some(failure) = result.failure()
            && let Some(out) = out.take()
        {
            let seed = short_seed(seed);
            let mut text = format!(
                "seed {seed} failed only while measuring coverage: {}",
                failure.summary
            );
            if let Some(saved) = replace(&mut finished, out.join(format!("coverage-{seed}")), send)
            {
                text += &format!("\nexplain with: zabsim explain {}", shell_word(saved));
            }
            send(Message::warning(
                text + "\nhint: search more seeds with ZABSIM_FOR=10m",
            ));
        }
        Continue(())
    });
}

fn conclude(summary: Summary, send: &dyn Fn(Message)) -> TestResult {
    for warning in &summary.conclusion.warnings {
        send(Message::warning(warning));
    }
    for error in &summary.conclusion.errors {
        send(Message::Error(Problem::Untested(error.into())));
    }
    let (outcome, reason) = match summary.outcome {
        SetOutcome::Passed => (Status::Passed, None),
        SetOutcome::Failed | SetOutcome::Untested => (Status::Failed, None),
        SetOutcome::Skipped(it) if it.is_expected_failure => {
            (Status::ExpectedFailure, Some(it.reason))
        }
        SetOutcome::Skipped(it) => (Status::Skipped, Some(it.reason)),
    };
    let mut text = summary.account.summary().unwrap_or_default();
    // This is not a warning, because a project may treat warnings as errors.
    if let Some(reason) = summary.checkpoint_refusal {
        text += &format!("Note       each run started its own processes: {reason}\n");
    }
    TestResult {
        outcome,
        runs: summary.runs,
        reason: reason.map(Text::from),
        summary: text.into(),
    }
}
