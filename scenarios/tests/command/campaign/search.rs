//! Tests `zabsim search`.

use super::*;
use serde_json::Value;

/// Runs a search with `--json`, asserts that it exits with `code`, and returns its summary without
/// the wall-clock time.
pub(crate) fn search(test_dir: &TestDir, code: i32, arguments: &str) -> Value {
    let output = test_dir.assert_exit(code, &format!("search --json {arguments}"));
    let mut summary: Value = serde_json::from_slice(&output.stdout).expect("a summary");
    summary["wall_ms"].take();
    summary
}

/// Returns the value of `key` for each strategy that had a run.
pub(crate) fn of_strategies<'a>(summary: &'a Value, key: &str) -> Vec<&'a Value> {
    let strategies = summary["strategies"].as_array().expect("a list");
    strategies.iter().map(|totals| &totals[key]).collect()
}

#[test]
fn a_search_with_one_worker_is_deterministic_and_each_strategy_finds_states() {
    let test_dir = TestDir::new();
    let summary = search(&test_dir, 0, "small.toml --runs 60 --jobs 1");
    assert_eq!(summary["runs"], 60);
    let names = ["generate", "branch", "interrupt", "crash"];
    assert_eq!(of_strategies(&summary, "strategy"), names);
    let new_states = of_strategies(&summary, "new_states");
    assert!(new_states.iter().all(|count| **count != 0), "{summary}");
    assert_eq!(
        summary,
        search(&test_dir, 0, "small.toml --runs 60 --jobs 1")
    );
    assert_ne!(
        summary,
        search(&test_dir, 0, "small.toml --runs 60 --jobs 1 --seed 100")
    );
    assert!(!test_dir.path("searches").exists(), "nothing failed");
}

/// The scenario is too short for a random fault, so a campaign passes. Only a run that the search
/// derives from an earlier one, by adding a fault, can fail.
#[test]
fn a_search_finds_a_bug_that_a_campaign_misses_and_its_files_reproduce_it() {
    let (test_dir, subject) = (TestDir::new(), "small.toml --bug ZOOKEEPER-2355");
    test_dir.assert_exit(0, &format!("campaign {subject} --seeds 1..100"));
    let options = "--runs 3000 --jobs 1 --fail-fast --out found";
    let summary = search(&test_dir, 1, &format!("{subject} {options}"));
    let failure = &summary["failures"][0];
    assert_ne!(failure["found_by"], "generate");
    assert_eq!(failure["found_after_runs"], summary["runs"]);
    let path = |key: &str| failure[key].as_str().expect("a path");
    let first_run = format!("found/failed-runs/{}-1.toml", path("fingerprint"));
    for file in [path("scenario"), path("minimal"), &first_run] {
        let output = test_dir.assert_exit(1, &format!("run {file} --json"));
        let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
        assert_eq!(report["violation"]["check"], failure["check"], "{file}");
    }
    test_dir.assert_exit(0, &format!("replay {}", path("saved")));
    test_dir.assert_rejected("search small.toml --out found", "is not empty");
}

/// The scripted create at 1 s expects success, so derived runs must not inject a fault that early.
#[test]
fn a_search_keeps_the_initial_fault_free_period_of_a_scripted_scenario() {
    let test_dir = TestDir::new();
    let op = "[[op]]\nclient = 1\nat = \"1s\"\ndo = { create = \"/a\" }\nexpect = \"ok\"\n";
    let text = SMALL.replace("\"2s\"", "\"5s\"") + op;
    fs::write(test_dir.path("setup.toml"), text).expect("the file is writable");
    let summary = search(&test_dir, 0, "setup.toml --runs 40 --jobs 1");
    assert!(of_strategies(&summary, "strategy").len() > 1, "{summary}");
}

#[test]
fn a_scenario_that_cannot_be_searched_is_rejected() {
    let test_dir = TestDir::new();
    test_dir.assert_rejected("search leader-crash", "has no random faults");
    let text = SMALL.replace("\"2s\"", "\"5h\"");
    fs::write(test_dir.path("long.toml"), text).expect("the file is writable");
    test_dir.assert_rejected("search long.toml", "is too long to search");
    assert!(!test_dir.path("searches").exists());
}

#[test]
fn the_report_of_a_shrunk_failure_shows_the_shrunk_run() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1..1 --bug fear#5 --no-shrink --out found";
    test_dir.assert_exit(1, campaign);
    let saved = test_dir.summary("found").failures.remove(0).saved;
    let saved = format!("found/{}", saved.expect("the run is saved"));
    let report = |source: &str| {
        test_dir.assert_exit(0, &format!("report {source}"));
        fs::read(test_dir.path(&saved).join("report.html")).expect("a report")
    };
    test_dir.assert_exit(0, &format!("shrink {saved} --budget 20"));
    assert!(report("found").len() < report(&saved).len());
}
