//! The text and exit codes that the modes of `zabsim run` share.

use crate::command::Output;
use zabsim_driver::{RunResult, Skip};
use zabsim_runner::run::Finished;
use zabsim_simulator::account::Conclusion;
use zabsim_simulator::short_seed;
use zabsim_types::run::Verdict;
use zabsim_types::{Error, error};

/// Returns 0 if the run met the scenario's expectations, even an expected failure. Otherwise
/// returns the verdict's exit code, and at least 1.
pub(in crate::command) fn exit_code(finished: &Finished) -> u8 {
    match finished.report.as_expected() {
        true => 0,
        false => finished.report.verdict.exit_code().max(1),
    }
}

/// Serializes the run's report for `--json`.
pub(in crate::command) fn json(finished: &Finished) -> Result<String, Error> {
    serde_json::to_string(&finished.report)
        .map_err(|error| error!("cannot serialize the report: {error}"))
}

/// Formats a warning as part of a text report.
pub(in crate::command) fn report_line(warning: &str) -> String {
    format!("Warning    {}\n", warning.replace('\n', "\n           "))
}

/// Prints the warnings of one run of a set.
pub(super) fn report_warnings(result: &RunResult, output: &mut Output<'_>) {
    for warning in &result.warnings {
        output.warning(&format!(
            "seed {}: {}",
            short_seed(result.seed),
            warning.message
        ));
    }
}

/// Reports that every run was skipped, and returns the exit code.
pub(super) fn report_skipped(skip: &Skip, output: &mut Output<'_>) -> u8 {
    output.warning(&format!(
        "nothing was tested, because every run was skipped: {}",
        skip.reason
    ));
    Verdict::Undecided.exit_code()
}

/// Prints what every run left untested. Returns the exit code, which is that of an undecided
/// run if there is an error.
/// If `has_text_report` is set, the warnings continue that report on stdout.
pub(super) fn report_conclusion(
    conclusion: &Conclusion,
    has_text_report: bool,
    output: &mut Output<'_>,
) -> u8 {
    for warning in &conclusion.warnings {
        match has_text_report {
            true => output.print(&report_line(warning)),
            false => output.warning(warning),
        }
    }
    if has_text_report && !conclusion.errors.is_empty() {
        output.print("undecided: a part of the test was not checked\n");
    }
    for error in &conclusion.errors {
        output.error(&**error);
    }
    match conclusion.errors.is_empty() {
        true => 0,
        false => Verdict::Undecided.exit_code(),
    }
}
