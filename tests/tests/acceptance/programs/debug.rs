//! Tests `zabsim debug` and the stack traces that are saved with a failed run. The examples of
//! docs/guides/debugger.md test the interactive debuggers.

use super::{path_str, run};
use std::fs;
use std::path::Path;
use zabsim_tests::{Ran, zabsim};

/// `counter` writes a number each second and fails after the fifth. `idle` is down from 2 s to 4 s.
const PROGRAMS: &str = r#"
    [[program]]
    name = "counter"
    run = ["sh", "-c", "for n in 1 2 3 4 5; do echo $n >count; sleep 1; done; exit 1"]

    [[program]]
    name = "idle"
    run = ["sleep", "100"]

    [[fault]]
    at = "2s"
    do = { client_crash = "idle" }
    for = "2s"
"#;

/// Saves a run of `programs` without servers in `dir`, and returns a function that runs `zabsim
/// debug` on it with further arguments.
fn saved(dir: &Path, programs: &str) -> impl Fn(&[&str]) -> Ran + use<> {
    let out = dir.join("saved");
    run(
        dir,
        &format!("servers = 0\n{programs}"),
        &["--out", path_str(&out)],
    );
    move |arguments| zabsim([&["debug", path_str(&out)], arguments].concat())
}

#[test]
fn a_command_sees_the_host_at_the_chosen_time() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let debug = saved(temp.path(), PROGRAMS);
    let script = "cat - count; sleep 2; cat count; uname -n >&2; exit 9";
    let ran = debug(&[
        "--at", "1.5s", "--host", "counter", "--", "sh", "-c", script,
    ]);
    assert_eq!((ran.code, ran.out.as_str()), (9, "2\n4\n"), "{ran:?}");
    assert!(
        ran.err.contains("identical to the saved one\ncounter\n"),
        "{ran:?}"
    );
    // The output is larger than a pipe's buffer.
    let ran = debug(&["--host", "idle", "--", "seq", "100000"]);
    assert_eq!(
        (ran.code, ran.out.lines().count()),
        (0, 100_000),
        "{}",
        ran.err
    );
    assert_eq!(
        debug(&["--host", "idle", "--", "no-such-command"]).code,
        127
    );
}

#[test]
fn stacks_are_from_just_before_the_violation() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let debug = saved(temp.path(), PROGRAMS);
    let kept = fs::read_to_string(temp.path().join("saved/hosts/_stacks.txt")).expect("stacks");
    let ran = debug(&[]);
    for text in [&kept, &ran.out] {
        let idle = text.split_once("=== idle at ").expect(text).1;
        assert!(
            idle.contains("sleep 100") && idle.contains("nanosleep"),
            "{text}"
        );
    }
    // Without `--at`, the debugger stops before the step in which the program fails.
    assert!(ran.out.contains("for n in 1 2 3 4 5"), "{ran:?}");
    let explained = zabsim(["explain", path_str(&temp.path().join("saved"))]);
    assert!(explained.out.contains("zabsim debug "), "{explained:?}");
}

#[test]
fn impossible_requests_are_explained() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let debug = saved(temp.path(), PROGRAMS);
    for (arguments, expected) in [
        (
            "--host s1",
            "named \"s1\"\nhint: pass --host with one of counter, idle",
        ),
        ("-- ls", "several hosts\nhint: pass --host"),
        (
            "--at 1h",
            "after the end of the run\nhint: choose a time up to",
        ),
        (
            "--at 3s --host idle -- ls",
            "idle is not running at 3.000s\nhint: ",
        ),
        ("--host idle --pdb", "\nhint: its processes are 1 (sleep)"),
        ("--host idle --jdwp 0", "idle has no Java process"),
    ] {
        let ran = debug(&arguments.split(' ').collect::<Vec<_>>());
        assert!(
            ran.code == 2 && ran.err.contains(expected),
            "{arguments}: {ran:?}"
        );
    }
    let built_in = temp.path().join("built-in");
    zabsim(["run", "leader-crash", "--out", path_str(&built_in)]);
    let ran = zabsim(["debug", path_str(&built_in)]);
    assert!(
        ran.code == 2 && ran.err.contains("no processes to debug"),
        "{ran:?}"
    );
}

#[test]
fn a_run_that_diverges_is_not_debugged() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let input = temp.path().join("input");
    fs::write(&input, "before\n").expect("the directory is writable");
    let command = format!("[\"sh\", \"-c\", \"sleep 2; cat {}\"]", path_str(&input));
    let debug = saved(
        temp.path(),
        &format!("[[program]]\nname = \"app\"\nrun = {command}"),
    );
    assert_eq!(debug(&["--at", "1s"]).code, 0);
    fs::write(&input, "after\n").expect("the directory is writable");
    let ran = debug(&["--at", "1s"]);
    assert!(
        ran.code == 4 && ran.err.contains("hint: `zabsim replay"),
        "{ran:?}"
    );
}
