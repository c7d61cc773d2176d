//! `zabsim run --seeds`: prints the driver's events for a terminal.

use super::results::{exit_code, json, report_conclusion, report_skipped, report_warnings};
use crate::command::Output;
use crate::command::scenario_test::ScenarioTest;
use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};
use zabsim_driver::{Event, Outcome, Reason, RunResult, Selection, SetOutcome, run_set};
use zabsim_reports::{reason, typed};
use zabsim_runner::run::Finished;
use zabsim_runner::run::checklist::Checklist;
use zabsim_simulator::account::{Account, Warning};
use zabsim_simulator::short_seed;
use zabsim_support::clock;
use zabsim_types::Error;
use zabsim_types::run::Verdict;

/// Prints the unexpected results of a range of seeds, a command for each distinct failure, and a
/// summary. Returns the exit code of the first unexpected result, or else that of the set.
pub(super) fn run(
    test: &ScenarioTest,
    selection: &Selection,
    is_json: bool,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let (started, mut counts, mut printed) = (clock::now(), Counts::default(), Ok(()));
    let summary = run_set(test, selection, test.options(), &mut |event| {
        match event {
            Event::Run(result, finished) => {
                report_warnings(result, output);
                let line = counts.add(result, finished);
                if is_json {
                    printed = json(finished).map(|report| output.print_json(&report));
                } else if let Some(line) = line {
                    output.print(&line);
                }
            }
            Event::Failure(result, finished) => {
                // A JSON report has this command too.
                if !is_json {
                    output.print(&format!(
                        "  reproduce: {}\n",
                        typed(&finished.report.reproduce)
                    ));
                }
                if let Some(it) = result
                    .failure()
                    .filter(|it| it.reason == Reason::NotReproduced)
                {
                    output.warning(&format!("seed {}: {}", short_seed(result.seed), it.summary));
                }
            }
        }
        match printed.is_ok() && output.write_error.is_none() {
            true => Continue(()),
            false => Break(()),
        }
    });
    let summary = summary.map_err(|error| error.to_string())?;
    let failure_code = counts.first_failure.as_ref().map(|it| it.0);
    printed?;
    if !is_json {
        let seconds = started.elapsed().as_secs_f64().max(1e-6);
        output.print(&format!(
            "{}: {}",
            test.name,
            counts.render(summary.runs, seconds)
        ));
        output.print(&summary.account.summary().unwrap_or_default());
        output.print(&untriggered_faults(&test.checklist, &summary.account));
    }
    let code = match &summary.outcome {
        SetOutcome::Skipped(skip) => report_skipped(skip, output),
        _ => report_conclusion(&summary.conclusion, !is_json, output),
    };
    if let Some(reason) = &summary.checkpoint_refusal {
        output.warning(&Warning::of_refused_checkpoint(reason).message);
    }
    Ok(failure_code.unwrap_or(code))
}

/// The figures of the summary line.
#[derive(Default)]
struct Counts {
    verdicts: BTreeMap<&'static str, u64>,
    events: u64,
    unexpected: u64,
    /// The exit code of the first unexpected result, and the command that reproduces it.
    first_failure: Option<(u8, String)>,
}

impl Counts {
    /// Counts a run, and returns its line if its result is unexpected.
    fn add(&mut self, result: &RunResult, finished: &Finished) -> Option<String> {
        let report = &finished.report;
        let (word, cause) = match &result.outcome {
            Outcome::Skipped(_) => ("skipped", None),
            Outcome::Failed(it) if it.reason != Reason::Violation => {
                (Verdict::Fail.word(), Some(it.summary.clone()))
            }
            _ => (
                report.verdict.word(),
                result.failure().map(|_| reason(report)),
            ),
        };
        self.events += report.events;
        *self.verdicts.entry(word).or_default() += 1;
        let cause = cause?;
        self.unexpected += 1;
        self.first_failure
            .get_or_insert_with(|| (exit_code(finished).max(1), typed(&report.reproduce)));
        Some(format!(
            "seed {}  {word}  {cause}\n",
            short_seed(result.seed)
        ))
    }

    fn render(&self, runs: u64, seconds: f64) -> String {
        let unexpected = Some((&"unexpected", &self.unexpected)).filter(|it| *it.1 > 0);
        let counts = self.verdicts.iter().chain(unexpected);
        let mut text = format!(
            "{runs} run{}: {}; {:.0} events/s, {:.1} runs/s\n",
            if runs == 1 { "" } else { "s" },
            Vec::from_iter(counts.map(|(word, count)| format!("{count} {word}"))).join(", "),
            self.events as f64 / seconds,
            runs as f64 / seconds
        );
        if let Some((_, command)) = &self.first_failure {
            text += &format!("Next  {command} --out saved\n      zabsim explain saved\n");
        }
        text
    }
}

/// Returns a line with the scripted faults that no run triggered, or else an empty string.
fn untriggered_faults(checklist: &Checklist, account: &Account) -> String {
    let subjects = checklist.subjects().iter().zip(checklist.gaps());
    let missed = subjects.filter(|(_, gap)| account.gaps().contains(gap));
    let labels = Vec::from_iter(missed.filter_map(|(subject, _)| subject.fault())).join(", ");
    match account.runs() {
        _ if labels.is_empty() => labels,
        1 => format!("never triggered, so not tested: {labels}\n"),
        _ => format!("never triggered in any run, so not tested: {labels}\n"),
    }
}
