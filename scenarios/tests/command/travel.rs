//! Tests that a saved run replays in another checkout with that checkout's code, and with ASLR.

use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

/// Prints what depends on the checkout and on ASLR, and fails.
const APP: &str = r#"
import os, sys, library
print(os.path.realpath(__file__, strict=True), os.stat(__file__).st_mtime_ns, sys.argv)
print(open("settings").read(), os.listdir(sys.path[0]), [object() for _ in range(3000)][-1])
sys.exit(library.REASON)
"#;

/// `OLD` stands for the absolute path of the first checkout.
const SCENARIO: &str = r#"
name = "travel"
servers = 0
duration = "1s"
[[program]]
name = "app"
run = ["{here}/start", "{here}/src/app.py"]
environment = { PATH = "/usr/bin:/bin", PYTHONPATH = "OLD/lib" }
files = { settings = { template = "{here}/settings" } }
"#;

/// A Git work tree `ci/old` with a run in `app/saved`, and a copy `new` without caches.
struct Checkouts(TempDir);

impl Checkouts {
    fn new() -> Checkouts {
        let checkouts = Checkouts(tempfile::tempdir().expect("a temporary directory"));
        let old = checkouts.0.path().join("ci/old");
        checkouts.shell("mkdir -p ci/old/.git ci/old/app/src ci/old/lib");
        for (name, text) in [
            ("app/src/app.py", APP),
            ("app/start", "#!/bin/sh\necho $0; exec python3 -S $1"),
            ("app/settings", "{here}"),
            (
                "app/test.toml",
                &SCENARIO.replace("OLD", &old.to_string_lossy()),
            ),
            ("lib/library.py", "REASON = 'first'"),
        ] {
            fs::write(old.join(name), text).expect("the directory is writable");
        }
        checkouts.assert_prints(
            "cd ci/old/app; chmod +x start; touch -d 2020-01-01 src/* ../lib/*
             /usr/bin/python3 -m compileall ..; $ZABSIM run test.toml --out saved",
            "stderr: first",
        );
        checkouts.shell("cp -r ci/old new; rm -r new/lib/__pycache__ new/app/src/__pycache__");
        checkouts
    }

    /// Runs a script, and returns its stdout and stderr.
    fn shell(&self, script: &str) -> String {
        let output = Command::new("sh")
            .args(["-ec", &format!("exec 2>&1; {script}")])
            .env("ZABSIM", env!("CARGO_BIN_EXE_zabsim"))
            .current_dir(&self.0)
            .output();
        String::from_utf8_lossy(&output.expect("sh starts").stdout).into_owned()
    }

    fn assert_prints(&self, script: &str, expected: &str) -> String {
        let out = self.shell(script);
        assert!(out.contains(expected), "{script}: {out}");
        out
    }
}

const REPLAY: &str = "cd new/app; $ZABSIM replay saved";
const EDIT: &str = "sed -i s/first/other/ new/lib/library.py";

#[test]
fn a_run_replays_from_any_directory_of_any_checkout() {
    let checkouts = Checkouts::new();
    for script in [
        "cd ci/old/app; $ZABSIM replay saved",
        "$ZABSIM replay ci/old/app/saved",
        "cp -r new ci/old/nested; cd ci/old/nested/app; $ZABSIM replay saved",
        "echo broken >ci/old/lib/library.py; cd new/app; $ZABSIM replay ../../ci/old/app/saved",
        "rm -r ci; cd new/lib; $ZABSIM replay ../app/saved",
        REPLAY,
    ] {
        checkouts.assert_prints(script, "same: ");
    }
}

#[test]
fn a_replay_runs_the_current_code() {
    let checkouts = Checkouts::new();
    checkouts.shell(EDIT);
    let out = checkouts.assert_prints(REPLAY, "DIVERGED");
    let is_named = |it: &str| it.starts_with("changed file") && it.contains("new/lib/library.py");
    assert!(out.lines().any(is_named), "{out}");
    assert!(!out.contains("modification time"), "{out}");
    checkouts.shell("ln -sf $PWD/ci/old/lib/library.py new/lib/");
    checkouts.assert_prints(REPLAY, "in the checkout that saved the run");
}

#[test]
fn a_shrunk_scenario_runs_the_current_code() {
    let checkouts = Checkouts::new();
    checkouts.assert_prints("cd new/app; $ZABSIM shrink saved", "minimal.toml");
    checkouts.shell(EDIT);
    checkouts.assert_prints(
        "cd new/app; $ZABSIM run saved/minimal.toml",
        "stderr: other",
    );
}

#[test]
fn verification_runs_the_current_code() {
    let checkouts = Checkouts::new();
    let verify = "cd new/app; $ZABSIM verify saved --runs 2";
    checkouts.assert_prints(verify, "Verdict    NOT FIXED");
    checkouts.shell("echo 'REASON = 0' >new/lib/library.py");
    checkouts.assert_prints(verify, "Verdict    fixed");
}

#[test]
fn a_run_replays_with_aslr_and_a_divergence_names_the_machine_first() {
    let checkouts = Checkouts::new();
    let filter =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../sim/programs/tests/calls/restrict.c");
    checkouts.shell(&format!("cc '{}' -o restrict", filter.display()));
    let replay = "cd new/app; ../../restrict $ZABSIM replay saved";
    checkouts.assert_prints(replay, "same: ");
    checkouts.shell(EDIT);
    checkouts.shell(r#"sed -i 's/"cpu_features": "/&avx99 /' new/app/saved/origin.json"#);
    checkouts.assert_prints(replay, "events)\nASLR moves code");
    checkouts.assert_prints(REPLAY, "events)\nchanged CPU features: missing [\"avx99\"]");
}
