//! Tests `zabsim check` on znode histories from real servers and from simulated runs, both intact
//! and corrupted.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one, 2 for invalid input, and
//! 6 if its search reaches the effort limit.

use super::runs::first_runs;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use zabsim_format::library::{self, Entry, LIBRARY};
use zabsim_tests::{Ran, zabsim};
use zabsim_types::run::Verdict;

/// The names of the histories that were recorded from real ZooKeeper servers.
const RECORDED: [&str; 9] = [
    "r01-seq-1c-1n",
    "r02-calm-5c-1n",
    "r04-calm-10c-5n-pipelined",
    "r05-killleader-10c-3n",
    "r08-followers-10c-3n",
    "r10-expiry-10c-3n",
    "r11-writeheavy-6c-3n-pipelined",
    "r12-restart-5c-1n",
    "r13-v380-killleader-10c-3n",
];

fn recorded_path(name: &str) -> PathBuf {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("../model/tests/data/histories");
    data.join(format!("{name}.jsonl.gz"))
}

fn check(file: &Path, options: &[&str]) -> Ran {
    let file = file.to_str().expect("a UTF-8 path");
    zabsim([&["check", file], options].concat())
}

/// Saves a run of `scenario` in the subdirectory `run` of a temporary directory.
fn save_run(scenario: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let out = dir.path().join("run");
    let out = out.to_str().expect("a UTF-8 path");
    let ran = zabsim(["run", scenario, "--seed", "1", "--out", out]);
    assert_eq!(ran.code, 0, "{scenario}: {ran:?}");
    dir
}

fn history_of(dir: &tempfile::TempDir) -> PathBuf {
    dir.path().join("run/history.jsonl")
}

#[test]
fn histories_of_real_servers_are_legal() {
    for name in RECORDED {
        let ran = check(&recorded_path(name), &[]);
        assert_eq!(ran.code, 0, "{name}: {ran:?}");
        assert!(ran.out.contains("znodes, recorded from "), "{name}");
        assert!(ran.out.contains("  legal: all "), "{name}: {}", ran.out);
    }
    let ran = check(&recorded_path("r05-killleader-10c-3n"), &[]);
    for part in [
        "znodes, recorded from 3 servers of version 3.9.5\n",
        "8041 operations of 13 clients in 13 sessions over 53.",
        "8011 completed, 14 updates of unknown outcome",
        "43 connections opened, 30 lost",
        "3 × kill",
        "of 14 updates with unknown outcome, 1 must have taken effect",
    ] {
        assert!(ran.out.contains(part), "`{part}` is not in: {}", ran.out);
    }
}

/// The history of every library scenario is legal with and without its log, except for scenarios
/// that expect a violation.
#[test]
fn histories_of_simulated_runs_are_legal() {
    let mut legal = 0;
    for (Entry { name, .. }, run) in LIBRARY.iter().zip(first_runs()) {
        let scenario = library::find(name).expect("a library scenario");
        if scenario.expect.verdict == Verdict::Fail {
            continue;
        }
        assert_eq!(run.ran.code, 0, "{name}: {:?}", run.ran);
        for (checked, uses_saved_log) in [
            (&run.checked_with_log, true),
            (&run.checked_without_log, false),
        ] {
            assert_eq!(checked.code, 0, "{name}: {checked:?}");
            let value: Value = serde_json::from_str(&checked.out).expect("the text is valid JSON");
            let file = &value["files"][0];
            assert_eq!(file["verdict"], "pass", "{name}");
            assert_eq!(file["model"], "znode");
            assert_eq!(file["format"], "a run of zabsim");
            assert_eq!(file["log"]["saved"], uses_saved_log, "{name}");
            let checks = file["checks"].as_array().expect("a list");
            assert!(checks.iter().all(|check| check["verdict"] == "pass"));
            assert_eq!(file["longest_prefix"], file["operations"]["answered"]);
        }
        legal += 1;
    }
    assert!(legal > 36, "{legal}");
}

/// Whether `line` of a saved history is an entry of the transaction log.
fn is_txn(line: &str) -> bool {
    line.contains("\"type\":\"txn\"")
}

/// If a history includes its transaction log, the checker verifies that log. An error in the log is
/// reported even if another log would explain the history.
#[test]
fn a_saved_log_is_verified() {
    let dir = save_run("leader-crash");
    let file = history_of(&dir);
    let ran = check(&file, &[]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let printed = " follow from the saved log of ";
    assert!(ran.out.contains(printed), "{}", ran.out);
    let text = fs::read_to_string(&file).expect("the run was saved");
    let is_create_session = |line: &&str| is_txn(line) && line.contains("\"timeout_ms\":");
    let line = text
        .lines()
        .find(is_create_session)
        .expect("the log creates a session");
    let mut txn: Value = serde_json::from_str(line).expect("the text is valid JSON");
    txn["committed"]["what"]["timeout_ms"] = Value::from(7);
    fs::write(&file, text.replace(line, &txn.to_string())).expect("the file is writable");
    let ran = check(&file, &[]);
    assert_eq!(ran.code, 1, "{ran:?}");
    let printed = "NOT LEGAL (sessions): session 0x";
    assert!(ran.out.contains(printed), "{}", ran.out);
    assert!(ran.out.contains("with a timeout of 7 ms"), "{}", ran.out);
    let ran = check(&file, &["--without-log"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains(" follow from one log of "), "{}", ran.out);
}

/// Changes the history's first read of version 3 to return version 2. Returns the 1-based number of
/// the changed line.
fn corrupt_a_read(history: &Path) -> usize {
    let text = fs::read_to_string(history).expect("the run was saved");
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let reads_version_3 = |line: &String| {
        line.contains("\"type\":\"ok\"")
            && line.contains("\"data\":")
            && line.contains("\"version\":3,")
    };
    let at = lines
        .iter()
        .position(reads_version_3)
        .expect("the history has a read of version 3");
    lines[at] = lines[at].replace("\"version\":3,", "\"version\":2,");
    fs::write(history, lines.join("\n") + "\n").expect("the file is writable");
    at + 1
}

#[test]
fn a_wrong_response_is_shown_with_the_expected_one() {
    let dir = save_run("standard");
    let path = history_of(&dir);
    let line = corrupt_a_read(&path);
    let ran = check(&path, &[]);
    assert_eq!(ran.code, 1, "{ran:?}");
    for part in [
        &format!("  NOT LEGAL (snapshot-reads): the read on line {line} returned at zxid ⟨"),
        &format!(", {line}: client "),
        "{ get = \"/",
        "    version: 2; expected 3\n",
        " responses are consistent.",
    ] {
        assert!(ran.out.contains(part), "`{part}` is not in: {}", ran.out);
    }
    let ran = check(&path, &["--json", "--model", "znode"]);
    assert_eq!(ran.code, 1);
    let value: Value = serde_json::from_str(&ran.out).expect("the text is valid JSON");
    let file = &value["files"][0];
    assert_eq!(file["verdict"], "fail");
    assert_eq!(file["check"], "snapshot-reads");
    let checks = file["checks"].as_array().expect("a list");
    for check in checks {
        let expected = match check["name"].as_str().expect("a valid string") {
            "write-order" | "snapshot-reads" => "fail",
            _ => "undecided",
        };
        assert_eq!(check["verdict"], expected, "no log explains all: {check}");
    }
    assert_eq!(file["operation"]["answer_line"], line);
    assert!(file["operation"]["line"].as_u64() < Some(line as u64));
    let differs = &file["differences"][0];
    assert_eq!(
        (&differs["what"], &differs["answered"], &differs["expected"]),
        (&"version".into(), &"2".into(), &"3".into())
    );
    let parts = file["contradiction"].as_array().expect("a list");
    assert_eq!(parts.len(), 2, "the read and the write that it observed");
    assert!(
        parts[0]["asked"]
            .as_str()
            .expect("a valid string")
            .starts_with("{ set = ")
    );
    let prefix = file["longest_prefix"].as_u64().expect("a number");
    let answered = file["operations"]["answered"].as_u64().expect("a number");
    assert!(0 < prefix && prefix < answered);
}

#[test]
fn an_exhausted_search_reports_its_progress() {
    let dir = save_run("session-expiry-storm");
    let ran = check(&history_of(&dir), &["--effort", "0", "--without-log"]);
    assert_eq!(ran.code, 6, "{ran:?}");
    assert!(
        ran.out
            .contains("UNDECIDED: the search reached the --effort limit after "),
        "{}",
        ran.out
    );
    assert!(ran.out.contains("the log found up to ⟨1,"), "{}", ran.out);
    let ran = check(
        &history_of(&dir),
        &["--effort", "0", "--json", "--without-log"],
    );
    let value: Value = serde_json::from_str(&ran.out).expect("the text is valid JSON");
    let file = &value["files"][0];
    assert_eq!((ran.code, &file["verdict"]), (6, &"undecided".into()));
    for check in file["checks"].as_array().expect("a list") {
        assert_eq!(check["verdict"], "undecided", "nothing is proven: {check}");
    }
}

#[test]
fn a_model_that_does_not_match_the_history_is_rejected() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("register.edn");
    fs::write(&path, "{:process 0, :type :invoke, :f :read, :value nil}\n")
        .expect("the file is writable");
    let ran = check(&path, &["--model", "znode"]);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(
        ran.err.contains("register.edn:1: invalid history"),
        "{}",
        ran.err
    );
    let ran = check(&recorded_path(RECORDED[0]), &["--model", "register"]);
    assert_eq!(ran.code, 2, "{ran:?}");
}

/// A saved history has an end marker with counts, so truncation and missing lines are detected.
#[test]
fn a_truncated_saved_history_is_rejected() {
    let dir = save_run("leader-crash");
    let file = history_of(&dir);
    let ran = check(&file, &[]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let printed = "see run.json for the faults";
    assert!(ran.out.contains(printed), "{}", ran.out);
    let text = fs::read_to_string(&file).expect("the run was saved");
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let count = lines.len();
    for kept in [1, count / 2, count - 1] {
        fs::write(&file, lines[..kept].concat()).expect("the file is writable");
        let ran = check(&file, &[]);
        assert_eq!(ran.code, 2, "{ran:?}");
        let printed = format!(
            "history.jsonl:{}: the file is truncated: it has no end marker (type `end`",
            kept + 1
        );
        assert!(ran.err.contains(&printed), "{}", ran.err);
    }
    // Remove a line that no other line refers to.
    let is_unreferenced = |line: &&str| line.contains("\"type\":\"session\"");
    let unreferenced = lines
        .iter()
        .position(is_unreferenced)
        .expect("the history has a session event");
    let incomplete = [&lines[..unreferenced], &lines[unreferenced + 1..]]
        .concat()
        .concat();
    fs::write(&file, incomplete).expect("the file is writable");
    let ran = check(&file, &[]);
    assert_eq!(ran.code, 2, "{ran:?}");
    // The header, the last line and the log's lines are not events.
    let txn_count = lines.iter().filter(|line| is_txn(line)).count();
    let events = count - 2 - txn_count;
    let printed = format!(
        "the end marker counts {events} events, but the file has {}",
        events - 1
    );
    assert!(ran.err.contains(&printed), "{}", ran.err);
    let first_txn = lines.iter().position(|line| is_txn(line)).expect("a log");
    let incomplete = [&lines[..first_txn], &lines[first_txn + 1..]]
        .concat()
        .concat();
    fs::write(&file, incomplete).expect("the file is writable");
    let ran = check(&file, &["--without-log"]);
    assert_eq!(ran.code, 2, "{ran:?}");
    let printed = format!(
        "the end marker counts {txn_count} transactions, but the file has {}",
        txn_count - 1
    );
    assert!(ran.err.contains(&printed), "{}", ran.err);
}

/// The error for a truncated gzip file names the line at which reading stopped.
#[test]
fn a_truncated_gzip_history_is_rejected() {
    let whole = fs::read(recorded_path(RECORDED[0])).expect("the fixture exists");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("half.jsonl.gz");
    fs::write(&path, &whole[..whole.len() / 2]).expect("the file is writable");
    let ran = check(&path, &[]);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("half.jsonl.gz:"), "{}", ran.err);
    assert!(
        ran.err
            .contains(": cannot read further: the file is truncated"),
        "{}",
        ran.err
    );
}

/// A pipe, which cannot be read twice, gives the same result as a file.
#[cfg(unix)]
#[test]
fn a_pipe_gives_the_same_result_as_a_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let pipe = dir.path().join("pipe");
    let made = std::process::Command::new("mkfifo").arg(&pipe).status();
    assert!(made.expect("mkfifo starts").success());
    let from_file = check(&recorded_path(RECORDED[0]), &["--json"]);
    let from_pipe = std::thread::scope(|scope| {
        let writer = scope
            .spawn(|| fs::copy(recorded_path(RECORDED[0]), &pipe).expect("the pipe has a reader"));
        let ran = check(&pipe, &["--json"]);
        writer.join().expect("the writer does not panic");
        ran
    });
    let without_name_and_timing = |ran: &Ran| {
        assert_eq!(ran.code, 0, "{ran:?}");
        let mut value: Value = serde_json::from_str(&ran.out).expect("the text is valid JSON");
        let file = value["files"][0].as_object_mut().expect("a file");
        assert!(file.remove("file").is_some() && file.remove("wall_ms").is_some());
        value
    };
    assert_eq!(
        without_name_and_timing(&from_file),
        without_name_and_timing(&from_pipe)
    );
}

/// Runs `check -` in a child process with the history as its stdin.
#[test]
fn the_standard_input_is_read() {
    let this = std::env::current_exe().expect("the test executable has a path");
    let history = fs::File::open(recorded_path(RECORDED[0])).expect("the fixture exists");
    let output = std::process::Command::new(this)
        .args([
            "--exact",
            "check_znodes::check_standard_input",
            "--ignored",
            "--nocapture",
        ])
        .stdin(history)
        .output()
        .expect("the test executable starts");
    let out = String::from_utf8_lossy(&output.stdout);
    assert!(out.contains("exit code 0"), "{out}");
    assert!(
        out.contains("standard input: znodes, recorded from one server "),
        "{out}"
    );
}

#[test]
#[ignore = "is called with a history as its standard input"]
fn check_standard_input() {
    let ran = zabsim(["check", "-"]);
    println!("{}{}exit code {}", ran.out, ran.err, ran.code);
}

/// Virtual time never goes backward, so a simulated history with decreasing times is invalid input.
#[test]
fn decreasing_times_in_a_simulated_history_are_invalid() {
    let dir = save_run("leader-crash");
    let file = history_of(&dir);
    let text = fs::read_to_string(&file).expect("the run was saved");
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let last = lines.iter().position(|line| is_txn(line)).expect("a log") - 1;
    let mut event: Value = serde_json::from_str(&lines[last]).expect("the text is valid JSON");
    event["time_us"] = Value::from(5);
    lines[last] = event.to_string();
    fs::write(&file, lines.join("\n")).expect("the file is writable");
    let ran = check(&file, &[]);
    assert_eq!(ran.code, 2, "{ran:?}");
    let line = format!("history.jsonl:{}: the clock goes back by ", last + 1);
    assert!(ran.err.contains(&line), "{}", ran.err);
    assert!(
        ran.err.contains("virtual time must not decrease"),
        "{}",
        ran.err
    );
}

const FORMAT_REFERENCE: &str = include_str!("../../../docs/reference/history-format.md");

fn check_lines(lines: &[&str]) -> Ran {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("history.jsonl");
    fs::write(&file, lines.join("\n")).expect("the file is writable");
    check(&file, &[])
}

/// The manual's example is a legal history, and becomes illegal when it is corrupted.
#[test]
fn the_documented_example_is_a_history() {
    let (_, rest) = FORMAT_REFERENCE
        .split_once("```jsonl\n")
        .expect("an example");
    let (example, _) = rest.split_once("```").expect("the code block is closed");
    let lines: Vec<&str> = example.lines().collect();
    let ran = check_lines(&lines);
    assert_eq!(ran.code, 0, "{ran:?}");
    for part in [
        "znodes, recorded from one server of version 3.9.5",
        "6 operations of 2 clients in 2 sessions",
        "5 completed, 1 updates of unknown outcome",
        "1 notifications; 2 connections opened, 1 lost; faults: 1 × kill",
    ] {
        assert!(ran.out.contains(part), "`{part}` is not in: {}", ran.out);
    }
    let stale = example.replace("\"data\":\"x\",\"stat\"", "\"data\":\"y\",\"stat\"");
    let stale: Vec<&str> = stale.lines().collect();
    let ran = check_lines(&stale);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(ran.out.contains("NOT LEGAL (snapshot-reads)"), "{ran:?}");
    let without_end = check_lines(&lines[..lines.len() - 1]);
    assert_eq!(without_end.code, 2, "{without_end:?}");
}

/// The manual documents every operation and line type that a recording may contain.
#[test]
fn the_format_reference_is_complete() {
    // Checks an invalid `line`, and returns the valid names that the error lists after
    // `error_prefix`.
    let valid_names = |line: &str, error_prefix: &str| {
        let ran = check_lines(&[r#"{"type":"meta","time_ns":1}"#, line]);
        assert_eq!(ran.code, 2, "{ran:?}");
        let (_, words) = ran
            .err
            .split_once(error_prefix)
            .expect("the error lists the valid names");
        let words: Vec<String> = (words.lines().take(1).flat_map(|line| line.split(", ")))
            .map(str::to_owned)
            .collect();
        words
    };
    let operations = valid_names(
        r#"{"type":"invoke","process":0,"id":1,"op":"flutter","time_ns":2}"#,
        "unknown operation `flutter`; expected one of ",
    );
    assert_eq!(operations.len(), 26, "{operations:?}");
    let types = valid_names(
        r#"{"type":"flutter","process":0,"time_ns":2}"#,
        "unknown line type `flutter`; expected one of ",
    );
    let (_, table) =
        (FORMAT_REFERENCE.split_once("## Operations")).expect("a section of operations");
    let first_cells: String = (table.lines())
        .filter_map(|line| line.strip_prefix("| ")?.split(" | ").next())
        .collect();
    for operation in operations {
        assert!(
            first_cells.contains(&format!("`{operation}`")),
            "{operation} is in no row of: {first_cells}"
        );
    }
    for line_type in types {
        assert!(
            FORMAT_REFERENCE.contains(&format!("`{line_type}`")),
            "{line_type}"
        );
    }
    let help = zabsim(["check", "--help"]);
    assert!(
        help.out.contains("docs/reference/history-format.md"),
        "{}",
        help.out
    );
}
