//! `--account` and `--conclude`, for the adapters up to 0.1.1, which schedule their own seeds.
//!
//! Such an adapter starts several processes for a test. Each one appends its runs to a file with
//! `--account`, and a last process decides the result of the whole set with `--conclude`.

use super::results::{exit_code, json, report_conclusion, report_warnings};
use crate::command::Output;
use crate::command::scenario_test::ScenarioTest;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{BufReader, Write};
use std::ops::ControlFlow::{Break, Continue};
use std::path::Path;
use zabsim_driver::internal::outputs::{self, Kind};
use zabsim_driver::internal::{Event, RunResult, Selection, Tally, run_set};
use zabsim_format::internal::format::Scenario;
use zabsim_runner::internal::run::Finished;
use zabsim_runner::internal::run::checklist::Checklist;
use zabsim_simulator::internal::account::{Account, Warning};
use zabsim_simulator::internal::{parse_seed, short_seed};

/// The account and warnings of one run, as one line of JSON.
#[derive(Serialize, Deserialize)]
struct Entry {
    seed: String,
    account: Account,
    warnings: Vec<Warning>,
}

/// Appends the entry of a run to `file`.
pub(super) fn append(result: &RunResult, file: &Path) -> Result<(), String> {
    let entry = Entry {
        seed: short_seed(result.seed),
        account: result.account.clone(),
        warnings: result.warnings.clone(),
    };
    let line = serde_json::to_string(&entry).map_err(|error| error.to_string())? + "\n";
    // An adapter may create the file before the first run.
    if !file.metadata().is_ok_and(|metadata| metadata.len() == 0) {
        outputs::require_replaceable(file, Kind::Account)?;
    }
    let opened = OpenOptions::new().create(true).append(true).open(file);
    let written = opened.and_then(|mut opened| opened.write_all(line.as_bytes()));
    written.map_err(|error| format!("cannot write {}: {error}", file.display()))
}

/// Prints each run and appends it to `file`. Stops with the exit code of the first unexpected
/// result, which is not appended.
pub(super) fn run_range(
    test: &ScenarioTest,
    selection: &Selection,
    file: &Path,
    output: &mut Output<'_>,
) -> Result<u8, String> {
    let mut add = |result: &RunResult, finished: &Finished| {
        if finished.report.as_expected() {
            append(result, file)?;
        }
        output.print_json(&json(finished)?);
        Ok((!finished.report.as_expected()).then(|| exit_code(finished)))
    };
    let mut end = None;
    let summary = run_set(test, selection, test.options(), &mut |event| {
        if let Event::Run(result, finished) = event {
            end = add(result, finished).transpose();
        }
        end.as_ref().map_or(Continue(()), |_| Break(()))
    });
    summary.map_err(|error| error.to_string())?;
    end.unwrap_or(Ok(0))
}

/// Reports on the runs in `file`, and returns the exit code.
pub(super) fn conclude(
    scenario: &Scenario,
    file: &Path,
    has_all_seeds: bool,
    output: &mut Output<'_>,
) -> Result<u8, String> {
    let unreadable = |error: String| format!("cannot read {}: {error}", file.display());
    let opened = File::open(file).map_err(|error| unreadable(error.to_string()))?;
    let mut tally = Tally::default();
    for entry in serde_json::Deserializer::from_reader(BufReader::new(opened)).into_iter() {
        let entry: Entry = entry.map_err(|error| unreadable(error.to_string()))?;
        let mut result = RunResult {
            seed: parse_seed(&entry.seed).map_err(unreadable)?,
            account: entry.account,
            warnings: entry.warnings,
            ..RunResult::default()
        };
        tally.add(&mut result);
        report_warnings(&result, output);
    }
    let summary = tally.conclude(Checklist::of(scenario).rule(has_all_seeds));
    output.print(&summary.account.summary().unwrap_or_default());
    Ok(report_conclusion(&summary.conclusion, false, output))
}
