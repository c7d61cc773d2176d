//! Tests `.ci/steps.sh`, the step runner of CI, with steps that only print and exit.

use std::process::Command;

/// A pipeline whose first argument names the step that fails.
const PIPELINE: &str = r#"
    set -euo pipefail
    CARGO_TARGET_DIR=$(mktemp -d) failing=$1
    trap 'rm -r "$CARGO_TARGET_DIR"' EXIT
    source .ci/steps.sh
    cargo() { install -D /dev/null "$target/debug/examples/xtask"; }
    for step in build one two last; do
        eval "step_$step() { echo $step starts; [[ $step != $failing ]]; echo $step ends; }"
    done
    step_optional() { skip "no device"; echo optional ends; }
    STAGES=(build "one two optional" last) PREREQUISITES=(build)
    run_steps
"#;

/// Runs the pipeline, and returns its exit code and stdout.
fn run(failing: &str) -> (Option<i32>, String) {
    let mut bash = Command::new("bash");
    bash.current_dir(super::root());
    let output = bash
        .args(["-c", PIPELINE, "pipeline", failing])
        .output()
        .unwrap();
    (
        output.status.code(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

#[test]
fn a_pipeline_passes_if_all_steps_do() {
    let (code, text) = run("none");
    assert_eq!(
        (code, text.matches(" ends\n").count()),
        (Some(0), 4),
        "{text}"
    );
}

#[test]
fn a_skipped_step_is_not_shown_as_passed() {
    let (_, text) = run("none");
    let row = text.lines().rfind(|row| row.starts_with("optional"));
    assert!(row.unwrap().ends_with("CPU  SKIPPED: no device"), "{text}");
}

#[test]
fn a_failed_step_is_reported_and_only_a_prerequisite_stops_the_others() {
    for (failing, completed) in [("one", 3), ("last", 3), ("build", 0)] {
        let (code, text) = run(failing);
        assert_eq!(
            (code, text.matches(" ends\n").count()),
            (Some(1), completed),
            "{text}"
        );
        assert!(text.contains(&format!("{failing} starts")), "{text}");
        let (_, summary) = text.rsplit_once("\n\n").expect("the summary is printed");
        let row = summary.lines().find(|row| row.starts_with(failing));
        assert!(row.unwrap().ends_with("FAILED with exit code 1"), "{text}");
    }
}
