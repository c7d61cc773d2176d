//! Runs that several tests share. Every library scenario runs once with seed 1, is saved, and has
//! its saved history checked.

use std::fs;
use std::path::Path;
use std::sync::OnceLock;
use zabsim_scenarios::library::{Entry, LIBRARY};
use zabsim_scenarios::runner::run_scenario;
use zabsim_tests::{Ran, spread, zabsim};
use zabsim_types::run::RunReport;

/// The results of a library scenario with seed 1.
pub(crate) struct FirstRun {
    /// The result of `zabsim run`.
    pub(crate) ran: Ran,
    pub(crate) report: RunReport,
    /// The results of `zabsim check --json` on the history, with and without the saved log.
    pub(crate) checked: [Ran; 2],
}

/// Returns the runs in library order.
pub(crate) fn first_runs() -> &'static [FirstRun] {
    static RUNS: OnceLock<Vec<FirstRun>> = OnceLock::new();
    RUNS.get_or_init(|| spread(LIBRARY, 3, first_run))
}

fn first_run(entry: &Entry) -> FirstRun {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let out = dir.path().join("run");
    let text = |path: &Path| path.to_str().expect("a UTF-8 path").to_string();
    let ran = zabsim(["run", entry.name, "--seed", "1", "--out", &text(&out)]);
    let report = fs::read_to_string(out.join("run.json"));
    let report = report.unwrap_or_else(|error| panic!("{}: {error}: {ran:?}", entry.name));
    let history = text(&out.join("history.jsonl"));
    FirstRun {
        ran,
        report: serde_json::from_str(&report).expect("a report"),
        checked: [
            zabsim(["check", &history, "--json"]),
            zabsim(["check", &history, "--json", "--without-log"]),
        ],
    }
}

/// Runs a library scenario with `seed`, without saving the run.
pub(crate) fn run(entry: &Entry, seed: u64) -> RunReport {
    let scenario = entry.scenario().expect("library scenarios are valid");
    run_scenario(&scenario, entry.name, seed, false).report
}
