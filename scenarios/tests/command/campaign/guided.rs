//! Tests campaigns that derive runs from earlier ones.

use super::*;
use zabsim_campaign::{Entry, RunRecord, read_journal};

fn runs(test_dir: &TestDir, dir: &str) -> Vec<RunRecord> {
    let mut runs = Vec::new();
    // The journal may not exist yet.
    let _ = read_journal(&test_dir.path(dir).join("campaign.jsonl"), |line| {
        if let Entry::Run(run) = line {
            runs.push(*run);
        }
        Ok(())
    });
    runs
}

fn failed(runs: &[RunRecord]) -> u64 {
    runs.iter().filter(|run| run.failure.is_some()).count() as u64
}

/// Only derived runs expose this bug, because the scenario is too short for a random fault.
#[test]
fn killed_resumed_and_merged_shards_keep_each_failure_and_its_command() {
    let test_dir = TestDir::new();
    let mut journaled = Vec::new();
    for shard in ["1", "2"] {
        let campaign = format!(
            "campaign small.toml --bug ZOOKEEPER-2845 --shard {shard}/2 --out {shard} --jobs 1 \
             --for 1h --resume --no-shrink"
        );
        let kill_when = |is_due: &dyn Fn() -> bool| {
            let mut child = test_dir.start(&campaign);
            wait_until(is_due);
            child.kill().expect("the child process exists");
            child.wait().expect("the process exits");
        };
        kill_when(&|| {
            test_dir.path(shard).join("derived").exists() && failed(&runs(&test_dir, shard)) > 0
        });
        let before = runs(&test_dir, shard);
        kill_when(&|| lines(&test_dir.path(shard).join("campaign.jsonl")) > before.len() + 10);
        test_dir.assert_exit(1, &format!("{campaign} --fail-fast"));
        let after = runs(&test_dir, shard);
        assert!(after.starts_with(&before));
        journaled.extend(after);
    }
    test_dir.assert_exit(1, "merge 1 2 --out both");
    test_dir.assert_exit(1, "merge both 2 --out all");
    for dir in ["1", "2", "both"] {
        fs::remove_dir_all(test_dir.path(dir)).expect("the directory exists");
    }
    let summary = test_dir.summary("all");
    assert_eq!(summary.runs, journaled.len() as u64);
    assert_eq!(
        summary.failures.iter().map(|it| it.runs).sum::<u64>(),
        failed(&journaled)
    );
    for failure in &summary.failures {
        let saved = failure.saved.as_ref().expect("a saved run");
        test_dir.assert_exit(0, &format!("replay all/{saved}"));
        for run in &failure.seeds {
            let (_, command) = run.reproduce.split_once(" -- ").expect("a command");
            let output = test_dir.assert_exit(1, &format!("{command} --json"));
            let line = journaled.iter().find(|it| seed_text(it.seed) == run.seed);
            assert!(String::from_utf8_lossy(&output.stdout).contains(&line.expect("a run").hash));
        }
    }
}

/// A derived run has the number of a seed, but it is another run.
#[test]
fn a_derived_run_does_not_conflict_with_the_plain_run_of_its_seed() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(0, "campaign small.toml --seeds 1..20 --out plain");
    test_dir.assert_exit(0, "search small.toml --runs 3 --out guided");
    let summary = search::search(&test_dir, 0, "small.toml --runs 20 --jobs 1 --out guided");
    let plain = summary["strategies"][0]["runs"].as_u64().expect("a count");
    test_dir.assert_exit(0, "merge plain guided --out all");
    assert!(plain < 20);
    assert_eq!(test_dir.summary("all").runs, 40 - plain);
    test_dir.assert_exit(0, "report all");
    for file in ["all/summary.txt", "all/report.html"] {
        let text = fs::read_to_string(test_dir.path(file)).expect("the file exists");
        assert!(
            text.contains("in the last quarter")
                && text.contains(" interrupt")
                && text.contains("pairs of a disk step and a fault"),
            "{text}"
        );
    }
    test_dir.assert_rejected("search small.toml --out plain", "is not empty");
}

/// The worker and the supervisor each generate such a scenario, and must agree.
#[test]
fn a_generated_run_of_a_strategy_reproduces_from_its_file() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        1,
        "search swarm --bug ack-before-fsync --runs 12 --jobs 1 --no-shrink --out found",
    );
    let hashes = Vec::from_iter(runs(&test_dir, "found").into_iter().map(|it| it.hash));
    let files = Vec::from_iter(
        fs::read_dir(test_dir.path("found/derived"))
            .expect("derived runs")
            .flatten(),
    );
    assert!(files.len() >= 2);
    for file in files {
        let output = test_dir.assert_exit(1, &format!("run {} --json", file.path().display()));
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(hashes.iter().any(|hash| text.contains(hash)), "{text}");
    }
}
