//! Runs that several tests share. Every library scenario runs once with seed 1, is saved, and has
//! its saved history checked.

use std::fs;
use std::path::Path;
use std::sync::OnceLock;
use zabsim_format::library::{Entry, LIBRARY};
use zabsim_runner::run::run_scenario;
use zabsim_tests::{Ran, spread, zabsim};
use zabsim_types::run::RunReport;

/// The results of a library scenario with seed 1.
pub(crate) struct FirstRun {
    /// The result of `zabsim run`.
    pub(crate) ran: Ran,
    pub(crate) report: RunReport,
    /// The result of `zabsim check --json` on the history and its saved transaction log.
    pub(crate) checked_with_log: Ran,
    /// The result of the same command with `--without-log`.
    pub(crate) checked_without_log: Ran,
}

/// Returns the runs in library order.
pub(crate) fn first_runs() -> &'static [FirstRun] {
    static RUNS: OnceLock<Vec<FirstRun>> = OnceLock::new();
    RUNS.get_or_init(|| spread(LIBRARY, 3, first_run))
}

fn first_run(entry: &Entry) -> FirstRun {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let out = dir.path().join("run");
    let path_string = |path: &Path| path.to_str().expect("a UTF-8 path").to_string();
    let ran = zabsim([
        "run",
        entry.name,
        "--seed",
        "1",
        "--out",
        &path_string(&out),
    ]);
    let report = fs::read_to_string(out.join("run.json"));
    let report = report.unwrap_or_else(|error| panic!("{}: {error}: {ran:?}", entry.name));
    let history = path_string(&out.join("history.jsonl"));
    FirstRun {
        ran,
        report: serde_json::from_str(&report).expect("a report"),
        checked_with_log: zabsim(["check", &history, "--json"]),
        checked_without_log: zabsim(["check", &history, "--json", "--without-log"]),
    }
}

/// Runs a library scenario with `seed`, without saving the run.
pub(crate) fn run(entry: &Entry, seed: u64) -> RunReport {
    let scenario = zabsim_format::library::parse(entry).expect("library scenarios are valid");
    run_scenario(&scenario, entry.name, seed, false).report
}
