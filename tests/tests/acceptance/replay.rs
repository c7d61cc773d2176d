//! Tests that a saved run can be read and replayed, and that its generated scenario runs by itself.

use std::fs;
use std::path::Path;
use std::time::Duration;
use zabsim_tests::{Ran, zabsim};
use zabsim_types::CreateMode;

/// A short scenario with random faults and locks.
const SCENARIO: &str = "bit-rot";

fn path_str(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

fn save_run(dir: &Path, with_trace: bool) -> Ran {
    let mut arguments = vec!["run", SCENARIO, "--seed", "7", "--out", path_str(dir)];
    if with_trace {
        arguments.push("--trace");
    }
    let ran = zabsim(arguments);
    assert_eq!(ran.code, 0, "{ran:?}");
    ran
}

fn file_names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("a directory");
    let name = |entry: std::io::Result<fs::DirEntry>| entry.expect("an entry").file_name();
    let mut names: Vec<String> = entries
        .map(|entry| name(entry).into_string().expect("a valid string"))
        .collect();
    names.sort();
    names
}

#[test]
fn a_saved_run_reproduces_exactly() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let dir = temp.path().join("deep/er");
    save_run(&dir, true);
    assert_eq!(
        file_names(&dir),
        [
            ".zabsim-files",
            "history.jsonl",
            "run.json",
            "scenario.toml",
            "trace.txt"
        ]
    );
    // The directory and its `run.json` are interchangeable.
    for path in [dir.clone(), dir.join("run.json")] {
        let ran = zabsim(["replay", path_str(&path)]);
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
        assert!(ran.out.starts_with("same: "), "{}", ran.out);
    }
}

#[test]
fn saved_files_are_human_readable() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    save_run(temp.path(), false);
    assert_eq!(
        file_names(temp.path()),
        [
            ".zabsim-files",
            "history.jsonl",
            "run.json",
            "scenario.toml"
        ]
    );
    let run = fs::read_to_string(temp.path().join("run.json")).expect("run.json was saved");
    assert!(run.lines().count() > 50, "run.json is on one line");
    let history =
        fs::read_to_string(temp.path().join("history.jsonl")).expect("the history was saved");
    for line in history.lines().take(500) {
        let event: serde_json::Value = serde_json::from_str(line).expect("the text is valid JSON");
        assert!(event["time_us"].is_u64() && event["type"].is_string());
    }
    let generated =
        fs::read_to_string(temp.path().join("scenario.toml")).expect("the scenario was saved");
    assert!(generated.contains("[[fault]]"), "{generated}");
    assert!(
        !generated.contains("[random]"),
        "random faults are saved as explicit ones"
    );
}

#[test]
fn the_generated_scenario_gives_the_same_run() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    for scenario in ["bit-rot", "standard"] {
        let dir = temp.path().join(scenario);
        let out = path_str(&dir);
        let first = zabsim(["run", scenario, "--seed", "9", "--out", out, "--json"]);
        let generated = dir.join("scenario.toml");
        let second = zabsim(["run", path_str(&generated), "--seed", "9", "--json"]);
        let field = |ran: &Ran, key: &str| {
            let value: serde_json::Value =
                serde_json::from_str(&ran.out).expect("the text is valid JSON");
            value[key].clone()
        };
        for key in ["verdict", "client_ops", "elections", "trace_hash"] {
            assert_eq!(field(&first, key), field(&second, key), "{scenario}: {key}");
        }
        assert_eq!((first.code, second.code), (0, 0));
    }
}

/// Makes the saved run in `dir` look as if it did not reproduce.
fn change_trace_hash(dir: &Path) {
    let file = dir.join("run.json");
    let run = fs::read_to_string(&file).expect("run.json was saved");
    let mut value: serde_json::Value = serde_json::from_str(&run).expect("the text is valid JSON");
    value["trace_hash"] = "00000000deadbeef".into();
    fs::write(&file, value.to_string()).expect("the file is writable");
}

/// The size limit for scenario files must not apply to `run.json`, which is much larger for a long
/// run.
#[test]
fn a_large_saved_run_is_replayed() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    save_run(temp.path(), false);
    let file = temp.path().join("run.json");
    let run = fs::read_to_string(&file).expect("run.json was saved");
    let mut value: serde_json::Value = serde_json::from_str(&run).expect("the text is valid JSON");
    let timeline = value["timeline"].as_array_mut().expect("a list");
    let original_entries = timeline.clone();
    while timeline.len() < 60_000 {
        timeline.extend_from_slice(&original_entries);
    }
    let large_json = value.to_string();
    assert!(large_json.len() > 4 << 20, "{} bytes", large_json.len());
    fs::write(&file, large_json).expect("the file is writable");
    let ran = zabsim(["replay", path_str(temp.path())]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
}

#[test]
fn a_different_trace_hash_exits_with_4() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    save_run(temp.path(), false);
    change_trace_hash(temp.path());
    let ran = zabsim(["replay", path_str(temp.path())]);
    assert_eq!(ran.code, 4, "{ran:?}");
    assert!(ran.out.contains("DIVERGED"), "{}", ran.out);
    assert!(ran.out.contains("00000000deadbeef"), "{}", ran.out);
    assert!(ran.out.contains("--trace"), "{}", ran.out);
}

#[test]
fn a_saved_trace_locates_the_first_divergence() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    save_run(temp.path(), true);
    change_trace_hash(temp.path());
    let file = temp.path().join("trace.txt");
    let trace = fs::read_to_string(&file).expect("a trace");
    let mut lines: Vec<&str> = trace.lines().collect();
    let (at, tampered) = (1_000, "   0.000000 s1  something else");
    let original = lines[at];
    lines[at] = tampered;
    fs::write(&file, lines.join("\n")).expect("the file is writable");

    let ran = zabsim(["replay", path_str(temp.path())]);
    assert_eq!(ran.code, 4, "{ran:?}");
    let reported = format!(
        "event {}:\n  saved  {tampered}\n  now    {original}\n",
        at + 1
    );
    assert!(ran.out.contains(&reported), "{}", ran.out);
}

/// Runs a failing `zabsim::check` test and returns the directory of its saved run.
pub(crate) fn run_of_a_failed_test() -> String {
    let failed = std::panic::catch_unwind(|| {
        zabsim::check([1], |sim| async move {
            let (one, two) = (sim.connect().await, sim.connect().await);
            let made = one.create("/a", "", CreateMode::Persistent).await;
            made.expect("the node is created");
            let _held = (one.claim("office"), two.claim("office"));
            sim.sleep(Duration::from_secs(1)).await;
        });
    });
    let reported = failed.expect_err("two clients hold the claim");
    let reported = reported.downcast_ref::<String>().expect("a message");
    let mut saved = reported
        .lines()
        .filter_map(|line| line.strip_prefix("explain with: zabsim explain "));
    saved.next().expect("the run was saved").to_string()
}

/// A run that a test saved can be explained, but only that test can reproduce it.
#[test]
fn a_run_of_a_test_is_shown_from_its_files() {
    let saved = run_of_a_failed_test();
    let ran = zabsim(["explain", &saved]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("both hold \"office\""), "{}", ran.out);
    assert!(ran.out.contains("c2: holds \"office\""), "{}", ran.out);
    // Earlier releases saved no script.
    fs::remove_file(format!("{saved}/script.toml")).expect("the run has a script");
    for command in ["replay", "shrink"] {
        let ran = zabsim([command, &saved]);
        assert_eq!(ran.code, 2, "{ran:?}");
        let expected_hint = "reproduce it by running the test: ZABSIM_SEED=1 cargo test";
        assert!(ran.err.contains(expected_hint), "{}", ran.err);
    }
}
