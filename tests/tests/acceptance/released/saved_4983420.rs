//! Tests that every command can still read the files that commit 4983420 wrote. The files are in
//! `tests/data/released-4983420`, whose README lists the command that produced each directory.

use super::saved::{SampleCopy, report_of};
use serde_json::Value;
use std::fs;

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/released-4983420");

/// A run that commit 4983420 saved.
struct SavedRun {
    /// The run's directory, relative to `SAMPLES`.
    dir: &'static str,
    /// `None` if the run passed.
    violated_check: Option<&'static str>,
}

/// A run of a scripted scenario on the built-in servers.
const SCRIPTED: SavedRun = SavedRun {
    dir: "built-in",
    violated_check: None,
};
/// A run of a scenario that was generated from the seed and from the directory `corpus`.
const GENERATED: SavedRun = SavedRun {
    dir: "drawn",
    violated_check: None,
};
/// A run of `zabsim serve` with one external client.
const SERVED: SavedRun = SavedRun {
    dir: "served",
    violated_check: None,
};
/// A run that a campaign saved because an injected bug made it fail.
const CAMPAIGN_FAILURE: SavedRun = SavedRun {
    dir: "campaign/failures/ec0a13a85ddc5905-0x000000000000002a-ae323f1e",
    violated_check: Some("no-illegal-event"),
};
/// A run in which a program exits with code 1.
const PROGRAM_CRASH: SavedRun = SavedRun {
    dir: "crash",
    violated_check: Some("program"),
};
/// A run in which two programs claim the same resource concurrently.
const TWO_HOLDERS: SavedRun = SavedRun {
    dir: "two",
    violated_check: Some("one-holder"),
};
/// A run on real ZooKeeper servers.
const REAL_SERVERS: SavedRun = SavedRun {
    dir: "real-servers",
    violated_check: Some("linearizable-writes"),
};

const RUNS_WITHOUT_PROGRAMS: [SavedRun; 4] = [SCRIPTED, GENERATED, SERVED, CAMPAIGN_FAILURE];
const RUNS_WITH_PROGRAMS: [SavedRun; 2] = [PROGRAM_CRASH, TWO_HOLDERS];

/// Returns every saved run except `REAL_SERVERS`.
fn runs_on_built_in_servers() -> impl Iterator<Item = SavedRun> {
    RUNS_WITHOUT_PROGRAMS.into_iter().chain(RUNS_WITH_PROGRAMS)
}

fn read_json(copy: &SampleCopy, file: &str) -> Value {
    let text = fs::read_to_string(copy.path(file)).expect("the file exists");
    serde_json::from_str(&text).expect("valid JSON")
}

/// Asserts that `new` contains every value of `old`. An object in `new` may have additional keys.
/// The failure message includes `json_path`.
fn assert_no_value_lost(old: &Value, new: &Value, json_path: &str) {
    match (old, new) {
        (Value::Object(old), Value::Object(_)) => {
            for (key, value) in old {
                assert_no_value_lost(value, &new[key], &format!("{json_path}.{key}"));
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (old, new) in old.iter().zip(new) {
                assert_no_value_lost(old, new, json_path);
            }
        }
        _ => assert_eq!(old, new, "{json_path}"),
    }
}

#[test]
fn reports_are_read_without_loss() {
    for run in runs_on_built_in_servers().chain([REAL_SERVERS]) {
        let dir = run.dir;
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        let file = format!("{dir}/run.json");
        let report = report_of(&copy.path(&file));
        let violated = report.violation.as_ref().map(|found| found.check.as_str());
        assert_eq!(violated, run.violated_check, "{dir}");
        let written = serde_json::to_value(&report).expect("the report serializes");
        assert_no_value_lost(&read_json(&copy, &file), &written, dir);
    }
}

#[test]
fn saved_runs_are_reported_and_explained() {
    for SavedRun { dir, .. } in runs_on_built_in_servers() {
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        for format in ["html", "sqlite", "chrome", "shiviz"] {
            copy.assert_succeeds(&format!("report /{dir} --format {format}"));
        }
        let explanation = copy.assert_succeeds(&format!("explain /{dir}"));
        // The explanation quotes the program's error message, or names the claimed resource.
        if dir == PROGRAM_CRASH.dir {
            assert!(explanation.contains("KeyError: owner"), "{explanation}");
        } else if dir == TWO_HOLDERS.dir {
            assert!(explanation.contains("cache"), "{explanation}");
        }
    }
}

/// Runs with programs are excluded, because a replay starts the programs again and its result then
/// depends on the machine.
#[test]
fn runs_without_programs_reproduce() {
    for SavedRun { dir, .. } in RUNS_WITHOUT_PROGRAMS {
        SampleCopy::from_samples(SAMPLES, &[dir]).assert_succeeds(&format!("replay /{dir}"));
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn scenarios_with_programs_keep_their_verdicts() {
    for SavedRun { dir, .. } in RUNS_WITH_PROGRAMS {
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        copy.call(&format!("run /{dir}/scenario.toml --out /new"));
        let old = read_json(&copy, &format!("{dir}/run.json"));
        let new = read_json(&copy, "new/run.json");
        assert_eq!(old["verdict"], new["verdict"]);
        assert_eq!(old["violation"]["check"], new["violation"]["check"]);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn a_diverging_replay_names_the_version_that_saved_the_run() {
    let copy = SampleCopy::from_samples(SAMPLES, &[TWO_HOLDERS.dir]);
    // Commit 4983420 started all copies of a program simultaneously, whereas this build staggers
    // them. The replay therefore diverges.
    let replayed = copy.call(&format!("replay /{}", TWO_HOLDERS.dir)).out;
    for text in ["DIVERGED", "saved by zabsim 0.1.0+unknown.e18fd21ebfba107b"] {
        assert!(replayed.contains(text), "{replayed}");
    }
}

#[test]
fn a_run_of_real_servers_opens_without_the_servers() {
    let copy = SampleCopy::from_samples(SAMPLES, &[REAL_SERVERS.dir]);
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

/// Returns the list of distinct failures in a campaign's `summary.json`.
fn failures_of(summary: &Value) -> &[Value] {
    summary["failures"].as_array().expect("a list")
}

fn count_failed_runs(summary: &Value) -> u64 {
    let failures = failures_of(summary).iter();
    failures
        .filter_map(|failure| failure["runs"].as_u64())
        .sum()
}

#[test]
fn campaigns_are_reported_and_merged() {
    // `merge` exits with 1 if the campaign has a failure.
    for (campaign, exit_code) in [("campaign", 1), ("programs", 1), ("night", 0)] {
        let copy = SampleCopy::from_samples(SAMPLES, &[campaign]);
        for format in ["html", "sqlite"] {
            copy.assert_succeeds(&format!("report /{campaign} --format {format}"));
        }
        let ran = copy.call(&format!("merge /{campaign} --out /merged"));
        assert_eq!((ran.code, ran.err.as_str()), (exit_code, ""), "{campaign}");
        let old = read_json(&copy, &format!("{campaign}/summary.json"));
        let new = read_json(&copy, "merged/summary.json");
        for key in ["runs", "verdicts", "events", "virtual_ms", "probes", "ops"] {
            assert_no_value_lost(&old[key], &new[key], key);
        }
        // A later build may split one failure into several, but it loses no run and no saved file.
        assert_eq!(
            count_failed_runs(&old),
            count_failed_runs(&new),
            "{campaign}"
        );
        for old_failure in failures_of(&old) {
            let is_same = |other: &&Value| {
                other["message"] == old_failure["message"] && other["saved"].is_string()
            };
            let new_failure = failures_of(&new).iter().find(is_same);
            let new_failure = new_failure.expect("the failure is kept");
            assert_eq!(new_failure["check"], old_failure["check"]);
            for file in ["run.json", "minimal.toml"] {
                let read = |campaign_dir: &str, failure: &Value| {
                    let run_dir = failure["saved"].as_str().expect("the run was saved");
                    fs::read(copy.path(campaign_dir).join(run_dir).join(file))
                        .expect("the file exists")
                };
                assert_eq!(
                    read("merged", new_failure),
                    read(campaign, old_failure),
                    "{file}"
                );
            }
        }
    }
}

/// A corpus is a directory of scenarios from which `swarm` derives new ones.
#[test]
fn a_corpus_generates_the_same_run() {
    let copy = SampleCopy::from_samples(SAMPLES, &["corpus", GENERATED.dir]);
    copy.assert_succeeds("run swarm --seed 11 --corpus /corpus --out /again");
    let hash = |run: &str| report_of(&copy.path(run).join("run.json")).trace_hash;
    assert_eq!(hash("again"), hash(GENERATED.dir));
}
