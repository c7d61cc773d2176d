//! Copies of released data, and the assertions that apply to several releases.

use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use zabsim_tests::{Ran, zabsim};
use zabsim_types::run::RunReport;

/// A temporary copy of the released data.
pub(super) struct SampleCopy(TempDir);

impl SampleCopy {
    /// Copies the files and directories `parts` of the directory `samples`.
    pub(super) fn from_samples(samples: &str, parts: &[&str]) -> SampleCopy {
        let copy = SampleCopy(tempfile::tempdir().expect("a temporary directory"));
        for part in parts {
            copy_all(&Path::new(samples).join(part), &copy.path(part));
        }
        copy
    }

    pub(super) fn path(&self, part: &str) -> PathBuf {
        self.0.path().join(part)
    }

    /// Runs a command. Arguments that start with `/` are paths in the copy.
    pub(super) fn call(&self, command_line: &str) -> Ran {
        let word = |word: &str| match word.strip_prefix('/') {
            Some(part) => self.path(part),
            None => word.into(),
        };
        zabsim(command_line.split(' ').map(word))
    }

    /// Runs a command and returns its stdout. Asserts success and no errors, apart from remarks
    /// about the scenario.
    pub(super) fn assert_succeeds(&self, command_line: &str) -> String {
        let ran = self.call(command_line);
        let errors = ran
            .err
            .lines()
            .filter(|line| !line.starts_with("warning: an earlier release saved this run"))
            .filter(|line| !line.starts_with("note: ") && !line.starts_with("hint: "));
        assert_eq!(errors.collect::<Vec<_>>(), [""; 0], "{command_line}");
        assert_eq!(ran.code, 0, "{command_line}: {}", ran.out);
        ran.out
    }
}

fn copy_all(from: &Path, to: &Path) {
    if from.is_file() {
        let dir = to.parent().expect("the path has a parent");
        fs::create_dir_all(dir).expect("the directory is created");
        fs::copy(from, to).expect("the file is copied");
        return;
    }
    for entry in fs::read_dir(from).expect("the released data exists") {
        let name = entry.expect("the directory is readable").file_name();
        copy_all(&from.join(&name), &to.join(&name));
    }
}

pub(super) fn report_of(file: &Path) -> RunReport {
    let text = fs::read_to_string(file).expect("a report");
    serde_json::from_str(&text).expect("a report")
}

pub(super) fn read_json(copy: &SampleCopy, file: &str) -> Value {
    let text = fs::read_to_string(copy.path(file)).expect("the file exists");
    serde_json::from_str(&text).expect("valid JSON")
}

/// Asserts that `new` contains every value of `old`. An object in `new` may have additional keys.
/// The failure message includes `json_path`.
pub(super) fn assert_no_value_lost(old: &Value, new: &Value, json_path: &str) {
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

/// Asserts that the run `real-servers` opens on a machine without its ZooKeeper release.
pub(super) fn assert_real_run_opens(samples: &str) {
    let copy = SampleCopy::from_samples(samples, &["real-servers"]);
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
    // The stored violation was false: its transaction belongs to a `check` outside a multi.
    let ran = copy.call("check /real-servers/history.jsonl");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("all 37 responses follow"), "{ran:?}");
}

/// Asserts that `campaign`, `programs` and `night` can be reported, and merged without a loss.
/// `programs_exit_code` is the exit code of the campaign `programs`.
pub(super) fn assert_campaigns_merge(samples: &str, programs_exit_code: u8) {
    for (campaign, exit_code) in [
        ("campaign", 1),
        ("programs", programs_exit_code),
        ("night", 0),
    ] {
        let copy = SampleCopy::from_samples(samples, &[campaign]);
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

/// Asserts that the scenarios in `corpus` still generate the run that is saved in `drawn`.
pub(super) fn assert_corpus_generates_its_run(samples: &str) {
    let copy = SampleCopy::from_samples(samples, &["corpus", "drawn"]);
    copy.assert_succeeds("run swarm --seed 11 --corpus /corpus --out /again");
    let hash = |run: &str| report_of(&copy.path(run).join("run.json")).trace_hash;
    assert_eq!(hash("again"), hash("drawn"));
}
