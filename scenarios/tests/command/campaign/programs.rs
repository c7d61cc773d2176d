//! Tests campaigns of scenarios with unmodified programs.

mod behaviors;
mod checkpoints;
mod fingerprints;
mod properties;
mod reasons;
mod unattended;
mod verification;

use super::*;

impl TestDir {
    fn write_file(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).expect("the file is writable");
    }

    /// Runs the command, asserts its exit code, and returns its stdout.
    fn printed(&self, code: i32, arguments: &str) -> String {
        String::from_utf8_lossy(&self.assert_exit(code, arguments).stdout).into_owned()
    }
}

/// A scenario in which the copies of a program lead one after another. Their terms overlap only if
/// a fault delays the first copy.
const MASTERS: &str = r#"
name = "masters"
duration = "30s"

[random]
profile = "standard"

[[program]]
name = "master"
run = ["sh", "-c", "case {name} in *-1) sleep 5;; *-2) sleep 14;; *) sleep 60;; esac; echo leads; sleep 5; echo led"]
copies = 3
claims = { what = "office", from = "^leads$", until = "^led$" }
"#;

/// A killed and resumed campaign gives the same result, and its failure is shrunk and reported for
/// CI.
#[test]
fn program_campaigns_support_resume_recheck_and_shrinking() {
    let test_dir = TestDir::new();
    fs::write(test_dir.path("masters.toml"), MASTERS).expect("the file is writable");
    let campaign = "campaign masters.toml --seeds 1..24 --recheck 20% --jobs 2 --no-shrink";
    test_dir.assert_exit(1, &format!("{campaign} --out whole"));
    let mut child = test_dir.start(&format!("{campaign} --out killed"));
    let journal = test_dir.path("killed").join("campaign.jsonl");
    wait_until(|| {
        lines(&journal) >= 6
            || child
                .try_wait()
                .expect("the child process exists")
                .is_some()
    });
    child.kill().expect("the child process exists");
    let output = child.wait_with_output().expect("the process exits");
    assert_eq!(output.status.code(), None, "it was killed: {output:?}");
    test_dir.assert_exit(1, "campaign --resume --out killed --no-shrink");
    let (killed, whole) = (test_dir.summary("killed"), test_dir.summary("whole"));
    assert_eq!((whole.runs, whole.failures.len()), (24, 1), "{whole:?}");
    assert!(whole.rechecked > 0);
    assert_eq!(without_times(killed.clone()), without_times(whole));
    let junit = fs::read_to_string(test_dir.path("killed/junit.xml")).expect("a JUnit report");
    for part in ["both hold", "master-1 since", "master-2 since"] {
        assert!(junit.contains(part), "{junit}");
    }

    let found = &killed.failures[0].seeds[0].seed;
    test_dir.assert_exit(
        0,
        &format!("shrink masters.toml --seed {found} --budget 250 --out fewer.toml"),
    );
    let small = fs::read_to_string(test_dir.path("fewer.toml")).expect("the file exists");
    assert!(
        small.contains("copies = 2\n") && small.contains("do = "),
        "{small}"
    );
    test_dir.assert_exit(1, "run fewer.toml");
}

/// The worker's memory limit must not apply to its programs, because a JVM reserves gigabytes.
#[test]
fn the_worker_memory_limit_does_not_apply_to_programs() {
    let test_dir = TestDir::new();
    let run = r#"["dd", "if=/dev/zero", "of=/dev/null", "bs=600M", "count=1"]"#;
    let scenario =
        format!("name = \"big\"\nduration = \"5s\"\n[[program]]\nname = \"big\"\nrun = {run}\n");
    fs::write(test_dir.path("big.toml"), scenario).expect("the file is writable");
    test_dir.assert_exit(0, "campaign big.toml --seeds 1..1 --memory 512 --out big");
}

#[test]
fn a_campaign_prints_each_warning_once() {
    let dir = TestDir::new();
    let scenario = "name = 'app'\nservers = 0\nduration = '2s'\n\
                    [[program]]\nname = 'app'\nrun = ['sleep', '99']\nlogs = ['app.log']";
    fs::write(dir.path("app.toml"), scenario).expect("the file is writable");
    let output = dir.assert_exit(0, "campaign app.toml --seeds 1..3");
    let errors = String::from_utf8_lossy(&output.stderr);
    let warnings = errors.matches("wrote nothing to its log file app.log");
    assert_eq!(warnings.count(), 1, "{errors}");
}

#[test]
fn shards_merge_to_the_coverage_of_the_whole_campaign() {
    let test_dir = TestDir::new();
    let scenario = "name = 'log'\n[random]\nprofile = 'standard'\n[[program]]\nname = 'app'\n\
        kind = 'service'\nrun = ['sh', '-c', 'while sleep 3; do echo >>\"<b>.1\"; done']";
    fs::write(test_dir.path("log.toml"), scenario).expect("the file is writable");
    for part in [
        "--out whole",
        "--shard 1/2 --out one",
        "--shard 2/2 --out two",
    ] {
        test_dir.assert_exit(0, &format!("campaign log.toml --seeds 1..6 {part}"));
    }
    test_dir.assert_exit(0, "merge one two --out merged");
    test_dir.assert_exit(0, "report merged");
    let read = |file| fs::read_to_string(test_dir.path(file)).expect("the file exists");
    assert_eq!(read("merged/coverage.json"), read("whole/coverage.json"));
    assert_ne!(read("one/coverage.json"), read("whole/coverage.json"));
    let summary = read("merged/summary.txt");
    assert!(
        summary.contains("of 8 pairs") && !summary.contains("Marks"),
        "{summary}"
    );
    assert!(read("merged/report.html").contains("write &lt;b&gt;.*"));
}

/// A program whose startup has 26 steps, and which records a restart in another file.
const STEPS: &str = r#"
name = "steps"
servers = 0
duration = "2s"

[[program]]
name = "app"
kind = "service"
run = ["bash", "-c", "[ -e a ] && echo >>again; for f in {a..z}; do echo >>$f; done; exec sleep 999"]

[random]
profile = "standard"
kinds = ["kill", "power-loss"]
"#;

#[test]
fn a_guided_campaign_tries_the_pairs_that_as_many_seeds_leave_out() {
    let test_dir = TestDir::new();
    fs::write(test_dir.path("steps.toml"), STEPS).expect("the file is writable");
    let tries_all = |command| {
        let output = test_dir.assert_exit(0, command);
        String::from_utf8_lossy(&output.stdout).contains("tried 56 of 56 pairs")
    };
    assert!(!tries_all("campaign steps.toml --seeds 1..110"));
    assert!(tries_all("search steps.toml --runs 110 --jobs 1"));
}

#[test]
fn a_goal_fires_at_its_site_unless_its_kind_is_excluded() {
    let test_dir = TestDir::new();
    let write = |site, kind| {
        let goal = format!("{{ after = '0s', target = 'app', site = '{site}', kind = '{kind}' }}");
        fs::write(
            test_dir.path("goal.toml"),
            format!("{STEPS}goals = [{goal}]"),
        )
        .expect("the file is writable");
    };
    for (site, kind, fires) in [("write a", "kill", true), ("any time", "pause", false)] {
        write(site, kind);
        let output = test_dir.assert_exit(0, "run goal.toml --seeds 1..4 --json");
        let label = format!("random-{kind}-{}", if fires { "1\"" } else { "" });
        for report in String::from_utf8_lossy(&output.stdout).lines() {
            assert_eq!(report.contains(&label), fires, "{report}");
        }
    }
    write("writes a", "kill");
    test_dir.assert_rejected("run goal.toml", "unknown site");
}

#[test]
fn a_summary_shows_the_downtime_of_each_claim() {
    let test_dir = TestDir::new();
    let scenario = MASTERS
        .replace("standard", "none")
        .replace("copies = 3", "copies = 2");
    fs::write(
        test_dir.path("masters.toml"),
        scenario.replace("14", "14.05"),
    )
    .expect("the file is writable");
    let output = test_dir.assert_exit(0, "campaign masters.toml --seeds 1..1 -v");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        text.contains("\"office\" had no holder for up to 10 s") && text.contains("until the end"),
        "{text}"
    );
}
