//! Tests `zabsim verify`.

use crate::campaign::TestDir;

const SCENARIO: &str = r#"
name = "app"
servers = 0
duration = "10s"

[[program]]
name = "app"
run = ["sh", "{here}/app.sh"]

[[fault]]
when = { site = "write lease" }
do = { pause = "app" }
for = "4s"
"#;

/// Fails if it loses more than its timeout while it holds a lease.
const FLAWED: &str = "sleep 1; began=$(date +%s); echo >lease; sleep 1
    [ $(($(date +%s) - began)) -le 3 ] || { echo ERROR: expired lease; exit 1; }; sleep 99";

/// Returns a directory with the failure `saved`.
fn with_failure() -> TestDir {
    let test_dir = TestDir::new();
    test_dir.write_file("app.toml", SCENARIO);
    test_dir.write_file("app.sh", FLAWED);
    test_dir.assert_exit(5, "run app.toml --out saved");
    test_dir
}

#[test]
fn a_longer_timeout_passes_the_old_run_but_is_no_fix() {
    let test_dir = with_failure();
    test_dir.write_file("app.sh", &FLAWED.replace("-le 3", "-le 6"));
    test_dir.assert_exit(0, "run saved/scenario.toml");
    let text = test_dir.printed(1, "verify saved --out again.toml");
    assert!(
        text.contains("NOT FIXED") && text.contains("expired lease"),
        "{text}"
    );
    test_dir.assert_exit(5, "run again.toml");
    test_dir.assert_exit(0, "verify saved --no-stretch --runs 8");
    let [one, three] =
        [1, 3].map(|jobs| test_dir.printed(1, &format!("verify saved --json --jobs {jobs}")));
    assert_eq!(one, three);
}

#[test]
fn an_adopted_failure_passes_only_if_its_situation_recurs_without_a_failure() {
    let test_dir = with_failure();
    test_dir.assert_exit(0, "shrink saved --budget 5");
    test_dir.assert_exit(0, "adopt saved");
    for ((old, new), code, expected) in [
        (("", ""), 1, "NOT FIXED"),
        (("exit 1", ":"), 0, "fixed: 6 of "),
        (
            (">lease", ""),
            6,
            "Never met  the fault pause fires at \"write lease\"",
        ),
        (("expired lease", "no renewal"), 6, "failed in another way"),
    ] {
        test_dir.write_file("app.sh", &FLAWED.replace(old, new));
        let text = test_dir.printed(code, "verify scenarios/regressions --runs 6");
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn the_attempts_end_at_three_times_the_runs() {
    let test_dir = with_failure();
    test_dir.write_file("app.sh", "sleep 99");
    let text = test_dir.printed(6, "verify saved --runs 9");
    assert!(text.contains("0 of 27 variations"), "{text}");
}

#[test]
fn a_fixed_file_must_have_something_to_replace() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(1, "run standard --bug fear#34 --out saved");
    test_dir.assert_rejected("verify saved --with small.toml", "no programs");
}

#[test]
fn only_failures_can_be_verified() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(0, "run small.toml --out passed");
    test_dir.assert_exit(0, "campaign small.toml --seeds 1..1 --out clean");
    test_dir.assert_rejected("verify passed", "nothing to verify");
    test_dir.assert_rejected("verify clean", "contains no failure");
    test_dir.assert_rejected("verify small.toml", "is not a failure");
    test_dir.assert_exit(
        1,
        "campaign small.toml --seeds 1..1 --bug fear#5 --no-shrink --out failed",
    );
    test_dir.assert_exit(1, "verify failed");
    std::fs::remove_dir_all(test_dir.path("failed/failures")).expect("the directory exists");
    test_dir.assert_rejected("verify failed", "has no saved run");
}

#[test]
fn verify_fails_until_a_regression_is_fixed() {
    let test_dir = TestDir::new();
    let head = "name = 'bug'\nseed = 1\nduration = '1s'\n";
    test_dir.write_file("bug.toml", &format!("{head}bugs = ['fear#5']"));
    test_dir.assert_exit(1, "verify bug.toml");
    test_dir.write_file("bug.toml", head);
    test_dir.assert_exit(0, "verify bug.toml");
}

#[test]
fn a_bug_that_moves_in_time_is_not_fixed() {
    let test_dir = TestDir::new();
    let timed = SCENARIO.replace("when = { site = \"write lease\" }", "at = '1500ms'");
    test_dir.write_file("app.toml", &format!("seed = 1{timed}"));
    for script in [
        &FLAWED.replacen("sleep 1", "sleep 0", 1),
        "sleep 95; exit 1",
    ] {
        test_dir.write_file("app.sh", script);
        test_dir.assert_exit(0, "run app.toml");
        test_dir.assert_exit(1, "verify app.toml --no-stretch");
    }
}

#[test]
fn a_stored_situation_and_an_older_cause_apply_after_a_blank_line() {
    let test_dir = TestDir::new();
    let header = "\n# Cause [exited error=\"lost #, #\"].\n# Situation [{\"expiry\":\"app\"}].\n";
    test_dir.write_file("app.toml", &format!("{header}seed = 1{SCENARIO}"));
    for (script, code) in [("echo lost 1, 2; exit 1", 1), ("echo >lease; sleep 9", 6)] {
        test_dir.write_file("app.sh", script);
        test_dir.assert_exit(code, "verify app.toml --runs 2");
    }
}

/// Fails in one run of eight, after a pause of any length.
const RARE: &str = "sleep 1; echo >lease; sleep 5
    [ $(od -An -N1 -tu1 /dev/urandom) -ge 32 ] || { echo ERROR: reused cursor; exit 1; }; sleep 99";

#[test]
fn a_rare_bug_needs_the_runs_of_its_rate() {
    let test_dir = TestDir::new();
    test_dir.write_file("app.toml", SCENARIO);
    test_dir.write_file("app.sh", RARE);
    test_dir.assert_exit(5, "campaign app.toml --seeds 1..24 --no-shrink --out found");
    // This edit only changes the random number that each seed gets.
    test_dir.write_file("app.sh", &format!("head -c 9 /dev/urandom >id; {RARE}"));
    test_dir.assert_exit(1, "verify found --runs 1");

    test_dir.write_file("app.sh", &RARE.replace("exit 1", ":"));
    let text = test_dir.printed(0, "verify found --runs 1");
    assert!(text.contains(" of 24 runs, so it would survive "), "{text}");

    let mut summary = test_dir.summary("found");
    summary.runs = 100_000;
    let json = serde_json::to_string(&summary).expect("a summary serializes");
    test_dir.write_file("found/summary.json", &json);
    let text = test_dir.printed(6, "verify found --runs 1");
    assert!(
        text.contains("by luck") && text.contains("pass --runs "),
        "{text}"
    );
}

#[test]
fn an_edited_workload_is_reported_and_used_on_request() {
    let test_dir = TestDir::new();
    let write = |kind: &str, pause: &str| {
        let text = format!(
            "name = 'lock'\nclients = 5\nduration = '20s'\nsession_timeout = '3s'\n\
             [[workload]]\nkind = '{kind}'\nkeys = 1\nhold = ['1s', '2s']\n\
             [[fault]]\nat = '4s'\ndo = {{ client_pause = [1, 2, 3, 4] }}\nfor = '{pause}'"
        );
        test_dir.write_file("lock.toml", &text);
    };
    let flawed = "article-lock-deleted-by-path";
    write(flawed, "6s");
    test_dir.assert_exit(1, "run lock.toml --seed 3 --out saved");
    let warnings = || {
        let output = test_dir.assert_exit(1, "verify saved --runs 1");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    assert_eq!(warnings(), "");
    write(flawed, "1s");
    assert!(warnings().contains("`zabsim campaign lock.toml`"));
    write("lock", "6s");
    assert!(warnings().contains("pass --with lock.toml"));
    test_dir.assert_exit(0, "verify saved --runs 4 --with lock.toml");
}
