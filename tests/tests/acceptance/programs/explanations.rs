//! Tests that `zabsim explain` lists the events that led up to a failure.

use super::{path_str, run};
use zabsim_tests::zabsim;

/// Runs `programs`, which must exit with `code`, and returns the explanation of the saved run.
fn explain(programs: &str, code: u8) -> String {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let saved = temp.path().join("saved");
    let ran = run(temp.path(), programs, &["--out", path_str(&saved)]);
    assert_eq!(ran.code, code, "{ran:?}");
    zabsim(["explain", path_str(&saved)]).out
}

#[test]
fn a_split_brain_is_explained_with_the_first_holders_fault_and_error() {
    let programs = r#"
        [[program]]
        name = "first"
        run = ["sh", "-c", "echo I lead; sleep 1; echo 'error: no lease' >&2; sleep 8"]
        claims = { what = "office", from = 'I lead$' }

        [[program]]
        name = "second"
        run = ["sh", "-c", "sleep 4; echo I lead; sleep 1"]
        claims = { what = "office", from = 'I lead$' }

        [[fault]]
        at = "2s"
        do = { partition = [["first"], ["second"]] }
        for = "5s"
        "#;
    let text = explain(programs, 1);
    let mut rest = text.as_str();
    for event in [
        "first claims \"office\"",
        "first stderr: error: no lease",
        "fault: cuts first | second, still active at the violation",
        "second claims \"office\"",
    ] {
        let (_, later) = rest
            .split_once(event)
            .unwrap_or_else(|| panic!("{event}: {text}"));
        rest = later;
    }
}

#[test]
fn a_crash_is_explained_with_an_error_that_precedes_the_last_output() {
    let programs = r#"
        [[program]]
        name = "worker"
        run = ["sh", "-c", "echo fatal: no disk; for n in $(seq 30); do echo stop $n; done; exit 3"]
        "#;
    let text = explain(programs, 5);
    assert!(text.contains("prints: fatal: no disk\n"), "{text}");
    assert!(!text.contains("prints: stop 1\n"), "{text}");
}
