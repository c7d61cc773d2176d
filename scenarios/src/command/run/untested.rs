//! Reports what the runs of `zabsim run` exercised and what they left untested.
//!
//! pytest and JUnit start several processes for a test. Each one appends its runs to a file with
//! `--account`, and a last process applies the rule for the whole set with `--conclude`.

use crate::command::Output;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{BufReader, Write};
use std::path::Path;
use zabsim_format::internal::format::Scenario;
use zabsim_runner::internal::run::Finished;
use zabsim_runner::internal::run::checklist::{self, Checklist};
use zabsim_simulator::internal::account::{Account, ReportedWarnings, Warning};

/// The account and warnings of one run. In a file, each entry is one line of JSON.
#[derive(Serialize, Deserialize)]
struct Entry {
    /// The seed, formatted for messages.
    seed: String,
    account: Account,
    warnings: Vec<Warning>,
}

impl Entry {
    fn of(checklist: &Checklist, finished: &Finished) -> Entry {
        Entry {
            seed: zabsim_reports::internal::seed(&finished.report.seed),
            account: checklist.account(finished),
            warnings: checklist::warnings(finished),
        }
    }
}

/// The runs of one scenario so far.
pub(super) struct RunSet {
    checklist: Checklist,
    account: Account,
    reported: ReportedWarnings,
}

impl RunSet {
    pub(super) fn new(scenario: &Scenario) -> RunSet {
        RunSet {
            checklist: Checklist::of(scenario),
            account: Account::default(),
            reported: ReportedWarnings::default(),
        }
    }

    /// Adds a run, and prints the warnings that no earlier run had.
    pub(super) fn add(&mut self, finished: &Finished, output: &mut Output<'_>) {
        self.add_entry(Entry::of(&self.checklist, finished), output);
    }

    fn add_entry(&mut self, entry: Entry, output: &mut Output<'_>) {
        for warning in entry.warnings {
            if self.reported.insert(&warning) {
                output.warning(&format!("seed {}: {}", entry.seed, warning.message));
            }
        }
        self.account.merge(entry.account);
    }

    /// Prints what the runs exercised, and the scripted faults that none of them triggered.
    pub(super) fn print_summary(&self, output: &mut Output<'_>) {
        output.print(&self.account.summary().unwrap_or_default());
        let subjects = self.checklist.subjects().iter().zip(self.checklist.gaps());
        let missed = subjects.filter(|(_, gap)| self.account.gaps().contains(gap));
        let labels: Vec<&str> = missed.filter_map(|(subject, _)| subject.fault()).collect();
        let problem = match self.account.runs() {
            1 => "never triggered, so not tested",
            _ => "not as expected, because no run triggered",
        };
        if !labels.is_empty() {
            output.print(&format!("{problem}: {}\n", labels.join(", ")));
        }
    }

    /// Prints what every run left untested. Returns the exit code, which is 1 for an error.
    /// If `has_text_report` is set, the warnings continue that report on stdout.
    pub(super) fn conclude(
        &self,
        has_all_seeds: bool,
        has_text_report: bool,
        output: &mut Output<'_>,
    ) -> u8 {
        let conclusion = self.account.conclude(self.checklist.rule(has_all_seeds));
        for warning in &conclusion.warnings {
            match has_text_report {
                true => _ = output.print(&report_line(warning)),
                false => output.warning(warning),
            }
        }
        for error in &conclusion.errors {
            output.error(error);
        }
        u8::from(!conclusion.errors.is_empty())
    }
}

/// Formats a warning as part of a text report.
pub(in crate::command) fn report_line(warning: &str) -> String {
    format!("Warning    {}\n", warning.replace('\n', "\n           "))
}

/// Appends the entry of a run to `file`.
pub(super) fn append(
    checklist: &Checklist,
    finished: &Finished,
    file: &Path,
) -> Result<(), String> {
    let entry = Entry::of(checklist, finished);
    let line = serde_json::to_string(&entry).map_err(|error| error.to_string())? + "\n";
    let opened = OpenOptions::new().create(true).append(true).open(file);
    let written = opened.and_then(|mut opened| opened.write_all(line.as_bytes()));
    written.map_err(|error| format!("cannot write {}: {error}", file.display()))
}

/// Reports on the runs in `file`, and returns the exit code.
pub(super) fn conclude_file(
    scenario: &Scenario,
    file: &Path,
    has_all_seeds: bool,
    output: &mut Output<'_>,
) -> Result<u8, String> {
    let unreadable = |error: String| format!("cannot read {}: {error}", file.display());
    let opened = File::open(file).map_err(|error| unreadable(error.to_string()))?;
    let mut set = RunSet::new(scenario);
    for entry in serde_json::Deserializer::from_reader(BufReader::new(opened)).into_iter() {
        set.add_entry(
            entry.map_err(|error| unreadable(error.to_string()))?,
            output,
        );
    }
    output.print(&set.account.summary().unwrap_or_default());
    Ok(set.conclude(has_all_seeds, false, output))
}
