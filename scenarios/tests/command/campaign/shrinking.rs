//! Tests shrinking, which reduces a failing scenario to a minimal one, both at the end of a
//! campaign and with `zabsim shrink`.

use super::*;

/// One run of each failure is shrunk at the end of a campaign. A resumed campaign does the
/// shrinking that was skipped.
#[test]
fn failures_are_shrunk_at_the_end() {
    let test_dir = TestDir::new();
    let campaign = "campaign loss.toml --seeds 1..6 --jobs 2";
    test_dir.assert_exit(3, &format!("{campaign} --out none --no-shrink"));
    let minimal = |dir: &str| {
        let summary = test_dir.summary(dir);
        let failure = &summary.failures[0];
        let file = failure
            .minimal
            .as_ref()
            .map(|file| test_dir.path(dir).join(file));
        file.map(|file| fs::read_to_string(file).expect("the file exists"))
    };
    assert_eq!(minimal("none"), None);
    test_dir.assert_exit(3, "campaign --resume --out none");
    test_dir.assert_exit(3, &format!("{campaign} --out all"));
    let shrunk = minimal("all").expect("the failure was shrunk");
    assert!(shrunk.contains("# 1-minimal: "), "{shrunk}");
    assert_eq!(minimal("none"), Some(shrunk));
    let text = fs::read_to_string(test_dir.path("all/summary.txt")).expect("the file is readable");
    assert!(
        text.contains("Shrunk ") && !text.contains("may not be minimal"),
        "{text}"
    );
    assert!(test_dir.summary("all").failures[0].is_minimal);
    // The minimal scenario reproduces the failure by itself.
    let file = test_dir.summary("all").failures[0].minimal.clone();
    test_dir.assert_exit(
        3,
        &format!("run all/{}", file.expect("the failure was shrunk")),
    );
}

/// A campaign that is stopped while shrinking keeps its best result, and finishes shrinking when
/// resumed.
#[cfg(unix)]
#[test]
fn a_stopped_campaign_keeps_its_partial_shrink() {
    use rustix::process::{Pid, Signal, kill_process};
    let test_dir = TestDir::new();
    let child = test_dir.start("campaign loss.toml --seeds 1..2 --jobs 1 --out cut");
    let failures = test_dir.path("cut/failures");
    let found = || {
        let dirs = fs::read_dir(&failures).into_iter().flatten().flatten();
        let mut files = dirs.map(|dir| dir.path().join("minimal.toml"));
        files.find(|file| file.exists())
    };
    wait_until(|| found().is_some());
    kill_process(Pid::from_child(&child), Signal::TERM).expect("the child process exists");
    let output = child.wait_with_output().expect("the process exits");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let file = found().expect("the file exists");
    let best = fs::read_to_string(&file).expect("the file is readable");
    assert!(
        best.contains("# Not minimal: the search is in progress"),
        "{best}"
    );
    assert!(test_dir.summary("cut").failures[0].minimal.is_some());
    test_dir.assert_exit(3, "campaign --resume --out cut");
    let shrunk = fs::read_to_string(&file).expect("the file is readable");
    assert!(shrunk.contains("# 1-minimal: "), "{shrunk}");
}

/// An interrupted `shrink` reports its best result, and an existing file is replaced only by a
/// smaller scenario.
#[cfg(unix)]
#[test]
fn an_interrupted_shrink_reports_its_best_and_keeps_a_smaller_file() {
    use rustix::process::{Pid, Signal, kill_process};
    let test_dir = TestDir::new();
    let file = test_dir.path("min.toml");
    let child = test_dir.start("shrink loss.toml --seed 1 --out min.toml");
    wait_until(|| file.exists());
    kill_process(Pid::from_child(&child), Signal::INT).expect("the child process exists");
    let output = child.wait_with_output().expect("the process exits");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let printed_text = String::from_utf8_lossy(&output.stdout).to_string();
    assert!(
        printed_text.contains("interrupted; best result so far"),
        "{printed_text}"
    );
    test_dir.assert_exit(0, "shrink loss.toml --seed 1 --out min.toml --force");
    let minimal = fs::read_to_string(&file).expect("the file is readable");
    assert!(minimal.contains("# 1-minimal: "), "{minimal}");
    let output = test_dir.assert_exit(
        0,
        "shrink loss.toml --seed 1 --out min.toml --force --budget 1",
    );
    let printed_text = String::from_utf8_lossy(&output.stdout).to_string();
    assert!(
        printed_text.contains("the existing file is smaller"),
        "{printed_text}"
    );
    assert_eq!(
        fs::read_to_string(&file).expect("the file is readable"),
        minimal
    );
}

#[test]
fn an_unfinished_shrink_of_a_saved_run_continues_and_adopt_warns_about_it() {
    let test_dir = TestDir::new();
    let adopt_warns = |into: &str| {
        let output = test_dir.assert_exit(0, &format!("adopt saved --into new/{into}"));
        String::from_utf8_lossy(&output.stderr).contains("is not minimal")
    };
    test_dir.assert_exit(3, "run loss.toml --seed 1 --out saved");
    test_dir.assert_exit(0, "shrink saved --budget 3");
    assert!(adopt_warns("early"));
    test_dir.assert_exit(0, "shrink saved");
    assert!(!adopt_warns("late"));
    test_dir.assert_rejected("shrink saved", "already exists");
}

/// `shrink` looks up programs in the current `PATH`, so its run can fail in a different way than
/// the saved run did. `shrink` must then report an error.
#[cfg(target_os = "linux")]
#[test]
fn a_different_failure_is_not_shrunk_in_place_of_the_saved_one() {
    use std::os::unix::fs::PermissionsExt;
    let test_dir = TestDir::new();
    let scenario = "name = 'app'\nduration = '2s'\n[[program]]\nname = 'app'\nrun = ['app']\n\
                    copies = 2\nclaims = { what = 'leadership', from = '^leads$', until = '^led$' }";
    fs::write(test_dir.path("app.toml"), scenario).expect("the file is writable");
    let run_with = |script: &str, directory: &str, arguments: &str| {
        let directory = test_dir.path(directory);
        fs::create_dir(&directory).expect("the directory is new");
        let app = directory.join("app");
        fs::write(&app, format!("#!/bin/sh\n{script}\n")).expect("the file is writable");
        fs::set_permissions(&app, fs::Permissions::from_mode(0o755)).expect("the file exists");
        Command::new(PROGRAM)
            .current_dir(test_dir.path(""))
            .env("PATH", format!("{}:/usr/bin:/bin", directory.display()))
            .args(arguments.split_whitespace())
            .output()
            .expect("the program starts")
    };
    let split_brain = "echo leads; sleep 1; echo led";
    let saved = run_with(split_brain, "old", "run app.toml --seed 1 --out saved");
    assert_eq!(saved.status.code(), Some(1), "{saved:?}");

    let shrunk = run_with("exit 7", "new", "shrink saved --budget 5");
    assert_eq!(shrunk.status.code(), Some(2), "{shrunk:?}");
    let error = String::from_utf8_lossy(&shrunk.stderr);
    assert!(error.contains("instead of one-holder"), "{error}");
    assert!(!test_dir.path("saved/minimal.toml").exists());
}

/// A run that aborts its process is shrunk like any other failure.
#[test]
fn a_run_that_aborts_its_process_is_shrunk() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        5,
        "campaign small.toml --seeds 1..4 --out night --plant abort@3",
    );
    let summary = test_dir.summary("night");
    let [failure] = &summary.failures[..] else {
        panic!("expected only the injected failure: {:?}", summary.failures);
    };
    assert!(failure.is_minimal);
    let file = format!(
        "night/{}",
        failure.minimal.as_ref().expect("the failure was shrunk")
    );
    let minimal = fs::read_to_string(test_dir.path(&file)).expect("the file is readable");
    assert!(
        minimal.contains(
            "# Reproduces a run that ended without a report (process): the worker crashed"
        ),
        "{minimal}"
    );
    // The injected abort depends only on the seed, so everything can be removed.
    assert!(
        minimal.contains("to 1 server, 0 clients, 0 operations, 0 faults"),
        "{minimal}"
    );
    // Without the injected abort the run passes, so there is nothing to adopt or shrink.
    let saved = failure.saved.as_ref().expect("the run was saved");
    test_dir.assert_rejected(&format!("adopt night/{saved}"), "passes with its seed");
    test_dir.assert_rejected(
        &format!("shrink night/{saved} --force"),
        "there is nothing to shrink",
    );
}
