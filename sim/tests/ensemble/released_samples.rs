//! Reads the records and scripts that Cargo tests stored with commit e232a93b.
//!
//! `tests/regressions/test_cargo_project.py` also runs them through Cargo and the command.

#[path = "../../../tests/data/released-e232a93b/clients/mod.rs"]
mod clients;

use std::path::Path;
use zabsim_driver::cargo::{Record, Script};
use zabsim_types::run::RunReport;

fn sample(name: &str) -> String {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/released-e232a93b");
    std::fs::read_to_string(samples.join(name)).expect("the sample exists")
}

/// Returns the argument of a printed `.script(…)` call.
fn printed_script(run: &str) -> String {
    let call = sample(&format!("{run}.script.txt"));
    call.split('#').nth(1).unwrap().trim_matches('"').into()
}

/// Runs the test `lock` of the samples with the faults of `script`.
fn run_lock(script: &str) -> RunReport {
    let setup = zabsim::ensemble(3).faults("standard", clients::DURATION);
    setup.script(script).outcome(1, clients::two_clients).report
}

#[test]
fn a_record_is_read_without_loss() {
    let mut files = vec!["zabsim-regressions/bug.toml".to_string()];
    for run in ["cargo-test", "cargo-derived", "cargo-aimed"] {
        files.extend(["script", "minimal"].map(|name| format!("{run}/{name}.toml")));
    }
    for file in files {
        let stored = sample(&file);
        let written = Record::parse(&stored).expect(&file).to_string();
        for line in stored.lines().filter(|line| !line.starts_with('#')) {
            assert!(written.lines().any(|kept| kept == line), "{file}: {line}");
        }
    }
}

#[test]
fn a_printed_script_has_the_faults_of_its_shrunk_record() {
    for run in ["cargo-test", "cargo-aimed"] {
        let printed = Script::parse(&printed_script(run)).expect(run);
        let record = Record::parse(&sample(&format!("{run}/minimal.toml"))).expect(run);
        assert_eq!(printed.to_string(), record.script.to_string());
    }
}

#[test]
fn a_printed_script_still_fails() {
    let violation = run_lock(&printed_script("cargo-test")).violation;
    assert_eq!(violation.expect("the run fails").check, "one-holder");
}

#[test]
fn a_saved_script_reproduces_its_run() {
    let record = Record::parse(&sample("cargo-test/script.toml")).unwrap();
    let saved: RunReport = serde_json::from_str(&sample("cargo-test/run.json")).unwrap();
    let report = run_lock(&record.script.to_string());
    assert_eq!(report.trace_hash, saved.trace_hash);
}
