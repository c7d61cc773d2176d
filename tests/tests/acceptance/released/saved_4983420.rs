//! Tests that data stored by commit 4983420 opens in every command that reads it.

use super::saved::{SampleCopy, report_of};
use serde_json::Value;
use std::fs;

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/released-4983420");

/// The saved runs that need no real servers, each with the check that it violates, if any.
const RUNS: &[(&str, Option<&str>)] = &[
    ("built-in", None),
    ("drawn", None),
    ("served", None),
    ("crash", Some("program")),
    ("two", Some("one-holder")),
    (
        "campaign/failures/ec0a13a85ddc5905-0x000000000000002a-ae323f1e",
        Some("no-illegal-event"),
    ),
];

fn json(copy: &SampleCopy, file: &str) -> Value {
    let text = fs::read_to_string(copy.path(file)).expect("the file exists");
    serde_json::from_str(&text).expect("valid JSON")
}

/// Asserts that `new` contains every value of `old`. Objects may gain keys. `at` is the values'
/// location, for the failure message.
fn assert_keeps(old: &Value, new: &Value, at: &str) {
    match (old, new) {
        (Value::Object(old), Value::Object(_)) => {
            for (key, value) in old {
                assert_keeps(value, &new[key], &format!("{at}.{key}"));
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (old, new) in old.iter().zip(new) {
                assert_keeps(old, new, at);
            }
        }
        _ => assert_eq!(old, new, "{at}"),
    }
}

#[test]
fn reports_are_read_without_loss() {
    for (run, check) in RUNS
        .iter()
        .chain(&[("real-servers", Some("linearizable-writes"))])
    {
        let copy = SampleCopy::from_samples(SAMPLES, &[run]);
        let file = format!("{run}/run.json");
        let report = report_of(&copy.path(&file));
        let violated = report.violation.as_ref().map(|found| found.check.as_str());
        assert_eq!(violated, *check, "{run}");
        let written = serde_json::to_value(&report).expect("the report serializes");
        assert_keeps(&json(&copy, &file), &written, run);
    }
}

#[test]
fn saved_runs_are_reported_and_explained() {
    for (run, _) in RUNS {
        let copy = SampleCopy::from_samples(SAMPLES, &[run]);
        for format in ["html", "sqlite", "chrome", "shiviz"] {
            copy.assert_succeeds(&format!("report /{run} --format {format}"));
        }
        let explanation = copy.assert_succeeds(&format!("explain /{run}"));
        let quoted = match *run {
            "crash" => "KeyError: owner",
            "two" => "cache",
            _ => "",
        };
        assert!(explanation.contains(quoted), "{run}: {explanation}");
    }
}

/// Skips the runs with programs. `replay` starts the programs again, so the result for those runs
/// would depend on the machine.
#[test]
fn built_in_and_served_runs_reproduce() {
    for (run, _) in RUNS
        .iter()
        .filter(|(run, _)| !["crash", "two"].contains(run))
    {
        SampleCopy::from_samples(SAMPLES, &[run]).assert_succeeds(&format!("replay /{run}"));
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn scenarios_with_programs_run_and_a_diverging_replay_names_the_version() {
    let copy = SampleCopy::from_samples(SAMPLES, &["crash", "two"]);
    for run in ["crash", "two"] {
        copy.call(&format!("run /{run}/scenario.toml --out /new-{run}"));
        let [old, new] = ["", "new-"].map(|age| json(&copy, &format!("{age}{run}/run.json")));
        assert_eq!(old["verdict"], new["verdict"]);
        assert_eq!(old["violation"]["check"], new["violation"]["check"]);
    }
    // Commit 4983420 started all copies of a program simultaneously, whereas this build staggers
    // them. The replay therefore diverges.
    let replayed = copy.call("replay /two").out;
    for text in ["DIVERGED", "saved by zabsim 0.1.0+unknown.e18fd21ebfba107b"] {
        assert!(replayed.contains(text), "{replayed}");
    }
}

#[test]
fn a_run_of_real_servers_opens_without_the_servers() {
    let copy = SampleCopy::from_samples(SAMPLES, &["real-servers"]);
    let file = copy.path("real-servers/run.json");
    let text = fs::read_to_string(&file).expect("a report");
    fs::write(&file, text.replace("/usr/share/java", "/not/installed"))
        .expect("the file is writable");
    let ran = copy.call("explain /real-servers");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("linearizable-writes"), "{ran:?}");
    for format in ["html", "sqlite"] {
        let ran = copy.call(&format!("report /real-servers --format {format}"));
        assert_eq!(ran.code, 0, "{ran:?}");
    }
    let ran = copy.call("check /real-servers/history.jsonl");
    assert_eq!(ran.code, 1, "{ran:?}");
}

#[test]
fn campaigns_are_reported_and_merged() {
    for (campaign, code) in [("campaign", 1), ("programs", 1), ("night", 0)] {
        let copy = SampleCopy::from_samples(SAMPLES, &[campaign]);
        for format in ["html", "sqlite"] {
            copy.assert_succeeds(&format!("report /{campaign} --format {format}"));
        }
        let ran = copy.call(&format!("merge /{campaign} --out /merged"));
        assert_eq!((ran.code, ran.err.as_str()), (code, ""), "{campaign}");
        let old = json(&copy, &format!("{campaign}/summary.json"));
        let new = json(&copy, "merged/summary.json");
        for key in ["runs", "verdicts", "events", "virtual_ms", "probes", "ops"] {
            assert_keeps(&old[key], &new[key], key);
        }
        // A later build may split one failure into several, but it loses no run and no saved file.
        let failures = |summary: &Value| summary["failures"].as_array().expect("a list").clone();
        let (old, new) = (failures(&old), failures(&new));
        let runs = |all: &[Value]| {
            all.iter()
                .filter_map(|one| one["runs"].as_u64())
                .sum::<u64>()
        };
        assert_eq!(runs(&old), runs(&new), "{campaign}");
        for failure in &old {
            let is_same = |other: &&Value| {
                other["message"] == failure["message"] && other["saved"].is_string()
            };
            let kept = new.iter().find(is_same).expect("the failure is kept");
            assert_eq!(kept["check"], failure["check"]);
            for file in ["run.json", "minimal.toml"] {
                let read = |home: &str, failure: &Value| {
                    let dir = failure["saved"].as_str().expect("the run was saved");
                    fs::read(copy.path(home).join(dir).join(file)).expect("the file exists")
                };
                assert_eq!(read("merged", kept), read(campaign, failure), "{file}");
            }
        }
    }
}

#[test]
fn a_corpus_generates_the_same_run() {
    let copy = SampleCopy::from_samples(SAMPLES, &["corpus", "drawn"]);
    copy.assert_succeeds("run swarm --seed 11 --corpus /corpus --out /again");
    let hash = |run: &str| report_of(&copy.path(run).join("run.json")).trace_hash;
    assert_eq!(hash("again"), hash("drawn"));
}
