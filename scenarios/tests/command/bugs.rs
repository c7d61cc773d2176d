//! End-to-end tests of `zabsim bugs`, with real worker processes. A *hunt* injects a cataloged bug
//! and measures how many seeds the checks need to detect it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

const PROGRAM: &str = env!("CARGO_BIN_EXE_zabsim");

/// Runs `zabsim bugs` with these arguments in `dir`.
fn run_bugs(dir: &Path, arguments: &str) -> Output {
    let mut command = Command::new(PROGRAM);
    command
        .current_dir(dir)
        .arg("bugs")
        .args(arguments.split_whitespace())
        .stdin(Stdio::null());
    command.output().expect("the program starts")
}

/// Runs the command, asserts its exit code and returns its stdout.
fn assert_exit(dir: &Path, code: i32, arguments: &str) -> String {
    let output = run_bugs(dir, arguments);
    assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
    String::from_utf8(output.stdout).expect("a valid string")
}

/// Asserts that the command exits with 2 and that its error contains `reason`.
fn assert_rejected(dir: &Path, arguments: &str, reason: &str) {
    let output = run_bugs(dir, arguments);
    assert_eq!(output.status.code(), Some(2), "{arguments}: {output:?}");
    let printed_text = String::from_utf8_lossy(&output.stderr);
    assert!(printed_text.contains(reason), "{arguments}: {printed_text}");
}

/// Returns a guard that deletes a new temporary directory when dropped, and the directory's path.
fn temp_dir() -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().to_path_buf();
    (dir, path)
}

fn read_results(file: &Path) -> Vec<serde_json::Value> {
    let text = fs::read_to_string(file).expect("the results file is readable");
    serde_json::from_str(&text).expect("a list")
}

/// A bug that most runs expose is detected within a few seeds. The same seeds detect it for any
/// number of workers.
#[test]
fn a_hunt_is_independent_of_the_number_of_workers() {
    let (_guard, dir) = temp_dir();
    fs::write(dir.join("one.json"), "[]").expect("the file is writable");
    fs::write(dir.join("three.json"), "[]").expect("the file is writable");
    let hunt = "hunt ack-before-fsync fear#20 --seeds 45";
    let printed_text = assert_exit(&dir, 0, &format!("{hunt} --jobs 1 --out one.json"));
    assert!(
        printed_text.contains("fear#18 (ack-before-fsync): 1 seeds, durability-before-ack"),
        "{printed_text}"
    );
    assert!(
        printed_text.contains("2 of 2 detected; written to one.json"),
        "{printed_text}"
    );
    assert_exit(&dir, 0, &format!("{hunt} --jobs 3 --out three.json"));
    let (one, three) = (
        read_results(&dir.join("one.json")),
        read_results(&dir.join("three.json")),
    );
    assert_eq!(one, three);
    assert_eq!(one[0]["id"], "fear#18");
    assert_eq!(
        (&one[0]["caught"], &one[0]["seeds"]),
        (&true.into(), &45.into())
    );
    let catches = one[0]["catches"].as_array().expect("`catches` is an array");
    assert_eq!(catches.len(), 5);
    assert_eq!(catches[4]["after"], one[0]["seeds_median"]);
    // `--resume` skips measured bugs, and a new hunt keeps the other entries.
    let printed_text = assert_exit(&dir, 0, &format!("{hunt} --resume --out one.json"));
    assert!(printed_text.contains("0 of 0 detected"), "{printed_text}");
    assert_exit(&dir, 0, "hunt fear#19 --seeds 9 --out one.json");
    let again = read_results(&dir.join("one.json"));
    assert_eq!(again.len(), 3);
    assert!(one.iter().all(|found| again.contains(found)));
    let shown = assert_exit(&dir, 0, "--results one.json");
    assert!(
        shown.contains("fear#18  ack-before-fsync: a follower acknowledges"),
        "{shown}"
    );
}

/// If the results file lists a bug as detected and the hunt no longer detects it, the hunt fails.
#[test]
fn a_bug_that_is_no_longer_detected_is_an_error() {
    let (_guard, dir) = temp_dir();
    fs::write(dir.join("found.json"), "[]").expect("the file is writable");
    assert_exit(&dir, 0, "hunt fear#18 --seeds 9 --out found.json");
    let text = fs::read_to_string(dir.join("found.json")).expect("the results file is readable");
    // Relabel the entry as a bug that nine seeds do not detect.
    let text = text
        .replace("fear#18", "kazoo#730")
        .replace("ack-before-fsync", "sort-by-string");

    let text = text.replace("\"feared\"", "\"documented\"");
    fs::write(dir.join("found.json"), text).expect("the file is writable");
    let printed_text = assert_exit(&dir, 1, "hunt --max-median 1 --seeds 9 --out found.json");
    assert!(
        printed_text.contains("NO LONGER DETECTED: kazoo#730"),
        "{printed_text}"
    );
    assert!(
        printed_text.contains("0 of 1 detected"),
        "--max-median selects one bug: {printed_text}"
    );
}

#[test]
fn invalid_options_are_rejected_with_the_allowed_values() {
    let (_guard, dir) = temp_dir();
    assert_rejected(&dir, "hunt ZOOKEEPER-464", "did you mean ZOOKEEPER-4643");
    assert_rejected(&dir, "hunt --seeds 8", "--seeds");
    assert_rejected(
        &dir,
        "adopt fear#1",
        "does not exist\nhint: run this command in the project's root",
    );
    assert_rejected(&dir, "--results none.json", "none.json: no such file");
    assert_rejected(&dir, "--into none.md", "none.md");
    fs::write(dir.join("page.md"), "nothing\n").expect("the file is writable");
    assert_rejected(
        &dir,
        "--into page.md",
        "page.md: missing marker line `<!-- From here",
    );
    fs::write(dir.join("bad.json"), "[{}]").expect("the file is writable");
    assert_rejected(
        &dir,
        "hunt fear#1 --seeds 9 --out bad.json",
        "bad.json: invalid results file",
    );
    assert_rejected(&dir, "check fear#1 --seeds 3..1", "is empty");
}
