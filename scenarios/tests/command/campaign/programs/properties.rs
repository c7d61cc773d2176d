//! Tests application properties in campaigns: coverage marks, JUnit XML and shrinking.

use crate::campaign::TestDir;
use std::fs;

/// Runs a campaign of a program that runs `script`, and asserts that the exit code is `code`.
/// `keys` is additional TOML for the program. The results go to the directory `out`. Returns the
/// JUnit XML.
fn campaign(test_dir: &TestDir, script: &str, keys: &str, code: i32) -> String {
    let scenario = format!(
        "name = 'app'\nservers = 0\nduration = '5s'\n[[program]]\nname = 'app'\n\
         run = ['sh', '-c', '''{script}''']\n{keys}"
    );
    fs::write(test_dir.path("app.toml"), scenario).expect("the directory is writable");
    test_dir.assert_exit(code, "campaign app.toml --seeds 1..2 --jobs 1 --out out");
    fs::read_to_string(test_dir.path("out/junit.xml")).expect("the campaign wrote junit.xml")
}

/// Returns a shell command that writes an evaluated assertion in the Antithesis SDK's format.
fn assertion(kind: &str, message: &str, condition: bool) -> String {
    let record = serde_json::json!({ "antithesis_assert": {
        "assert_type": kind, "message": message,
        "must_hit": true, "hit": true, "condition": condition,
    }});
    format!("echo '{record}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT;")
}

#[test]
fn a_campaign_lists_the_marks_that_no_run_hit() {
    let test_dir = TestDir::new();
    let script = assertion("sometimes", "retried", false) + &assertion("sometimes", "served", true);
    campaign(&test_dir, &script, "", 0);
    let summary = test_dir.summary("out");
    assert_eq!(summary.probes["sometimes \"served\""], 2);
    assert!(
        summary
            .never_reached
            .contains(&"sometimes \"retried\"".to_string())
    );
}

#[test]
fn a_failed_assertion_is_one_failure_and_shrinks() {
    let test_dir = TestDir::new();
    let junit = campaign(
        &test_dir,
        &assertion("always", "solvent", false),
        "copies = 3",
        1,
    );
    assert!(
        junit.contains("<failure") && junit.contains("solvent"),
        "{junit}"
    );
    let failures = test_dir.summary("out").failures;
    assert_eq!((failures.len(), failures[0].runs), (1, 2));
    let minimal = test_dir.path("out").join(
        failures[0]
            .minimal
            .as_ref()
            .expect("the failure was shrunk"),
    );
    assert!(
        !fs::read_to_string(minimal)
            .expect("the minimal scenario exists")
            .contains("copies = ")
    );
}

#[test]
fn a_property_that_no_run_exercises_leaves_the_campaign_undecided() {
    for keys in [
        "history = { model = 'set' }",
        "expect = { znode = '/a' }",
        "expect = { submitted = '(?<item>a)', processed = '(?<item>b)' }",
        "claims = { what = 'a', from = 'b', holders = 2 }",
    ] {
        let junit = campaign(&TestDir::new(), "true", keys, 6);
        assert!(junit.contains("examined nothing"), "{keys}: {junit}");
    }
}

#[test]
fn a_silent_program_satisfies_never_prints() {
    let junit = campaign(
        &TestDir::new(),
        "true",
        "expect = { never_prints = 'a' }",
        0,
    );
    assert!(!junit.contains("<failure"), "{junit}");
}

#[test]
fn the_summary_and_the_report_keep_the_warnings_after_a_resume_or_merge() {
    let test_dir = TestDir::new();
    let script = "test -e once || { touch once; exit 1; }";
    campaign(&test_dir, script, "kind = 'job'\nrestart = '1s'", 5);
    let scenario = fs::read_to_string(test_dir.path("app.toml")).expect("the file exists");
    test_dir.write_file("app.toml", &format!("strict = false\n{scenario}"));
    fs::remove_dir_all(test_dir.path("out")).expect("the campaign wrote it");
    test_dir.assert_exit(0, "campaign app.toml --seeds 1..2 --jobs 1 --out out");
    test_dir.assert_exit(0, "campaign --resume --out out");
    test_dir.assert_exit(0, "merge out --out merged");
    for dir in ["out", "merged"] {
        test_dir.assert_exit(0, &format!("report {dir}"));
        for file in ["summary.txt", "report.html"] {
            let text = fs::read_to_string(test_dir.path(dir).join(file)).expect("the file exists");
            for warning in ["in all 2 runs, no fault", "a restart hid a failure"] {
                assert!(text.contains(warning), "{dir}/{file} lacks {warning:?}");
            }
        }
    }
}
