//! Tests warm-ups, branch points and checkpoints. A checkpoint must never change a run. A *cold*
//! run is one that uses no checkpoint. `docs/concepts/checkpoints.md` defines the other terms.

use super::*;
use zabsim_format::format::Scenario;
use zabsim_runner::run::{Finished, InputSource, RunSettings, run_as, run_scenario};
use zabsim_simulator::{Checkpoints, RunContext};
use zabsim_types::run::Verdict;

/// Two copies of a program that keeps unsynced data in an open file, and prints random bytes and a
/// checksum of the data that survived a restart.
const STORE: &str = r#"
name = "store"
duration = "3s"

[[program]]
name = "store"
copies = 2
ready = { line = "^ready$" }
restart = "200ms"
run = ["sh", "-c", """
    touch log; cksum log; exec 3>>log; echo first >&3; sleep 1; echo ready
    for round in 1 2 3 4 5; do od -An -N4 -tx4 /dev/urandom | tee -a log; sleep 1; done; exec sleep 900
"""]

[[fault]]
at = "1500ms"
do = { crash = "store-1" }
for = "100ms"

[[fault]]
at = "2500ms"
do = { crash = "store" }
for = "100ms"
"#;

/// A program that replaces its data in two steps, and has no data if it crashes between them. Its
/// faults are not aimed, so only a derived run finds that moment.
const SWAP: &str = r#"
name = "swap"
servers = 0
duration = "3s"

[[program]]
name = "swap"
ready = { line = "^ready$" }
restart = "200ms"
expect = [{ never_prints = "^lost$" }]
run = ["sh", "-c", """
    if [ -e old ] && [ ! -e data ]; then echo lost; fi
    touch data new; sync; echo ready; sleep 1; mv data old; sync old; mv new data; sync; exec sleep 900
"""]

[random]
profile = "swarm"
"#;

/// A warm-up that all seeds share.
const WARM_UP: &str = "\n[warm_up]\nseed = 7\n";
/// A branch point between the two crashes of `STORE`.
const BRANCH: &str = "\n[[branch]]\nat = \"2s\"\nparent_seed = 7\n";

/// Parses the concatenation of `parts`.
fn scenario(parts: &[&str]) -> Scenario {
    Scenario::parse("test", &parts.concat()).expect("the scenario is valid")
}

/// Runs `scenario` without a checkpoint, and asserts that it passes.
fn run(scenario: &Scenario, seed: u64) -> Finished {
    let finished = run_scenario(scenario, "test", seed, false);
    assert_eq!(
        finished.report.verdict,
        Verdict::Pass,
        "{:?}",
        finished.report.violation
    );
    finished
}

/// Returns the trace hash of a passing run without a checkpoint.
fn hash(scenario: &Scenario, seed: u64) -> String {
    run(scenario, seed).report.trace_hash
}

fn run_with(checkpoints: &Checkpoints, scenario: &Scenario, seed: u64) -> Finished {
    RunContext::with_checkpoints(Some(checkpoints), |context| {
        let settings = RunSettings {
            context,
            ..RunSettings::default()
        };
        run_as(scenario, "test", seed, settings)
    })
}

#[test]
fn a_run_from_a_checkpoint_equals_a_cold_run_and_its_replay() {
    for branching in [WARM_UP, BRANCH, &format!("{WARM_UP}{BRANCH}")] {
        let (scenario, checkpoints) = (scenario(&[STORE, branching]), Checkpoints::new(1));
        let mut hashes = BTreeSet::new();
        for seed in 1..=3 {
            let branched = run_with(&checkpoints, &scenario, seed);
            assert_eq!(
                branched.report.trace_hash,
                hash(&scenario, seed),
                "{branching}"
            );
            let recorded = RunSettings {
                input: branched.inputs.map(InputSource::Recorded),
                ..RunSettings::default()
            };
            let replayed = run_as(&scenario, "test", seed, recorded).report;
            assert_eq!(
                branched.report.trace_hash, replayed.trace_hash,
                "{branching}"
            );
            hashes.insert(replayed.trace_hash);
        }
        assert_eq!((checkpoints.hits(), checkpoints.take_refusal()), (2, None));
        assert_eq!(hashes.len(), 3, "each seed has its own run");
    }
}

#[test]
fn a_checkpoint_of_a_different_beginning_is_not_used() {
    let checkpoints = Checkpoints::new(2);
    let original = scenario(&[STORE, BRANCH]);
    let other_command = scenario(&[&STORE.replace("echo first", "echo other"), BRANCH]);
    let with_file = |text: &str| {
        let files = format!("files = {{ log = \"{text}\" }}\ncopies");
        scenario(&[&STORE.replace("copies", &files), BRANCH])
    };
    let other_fault = scenario(&[&STORE.replace("1500ms", "1400ms"), BRANCH]);
    let other_end = scenario(&[&STORE.replace("2500ms", "2600ms"), BRANCH]);
    // `hits` is the total number of reused checkpoints. Only `other_end` equals an earlier scenario
    // up to the branch point.
    for (scenario, hits) in [
        (&other_command, 0),
        (&with_file("one"), 0),
        (&with_file("two"), 0),
        (&original, 0),
        (&other_fault, 0),
        (&other_end, 1),
    ] {
        let branched = run_with(&checkpoints, scenario, 1);
        assert_eq!(branched.report.trace_hash, hash(scenario, 1));
        assert_eq!(checkpoints.hits(), hits);
    }
}

/// Runs a variant of `STORE` with `checkpoints`, compares it with a cold run, and returns the time
/// at which it resumed, in milliseconds.
fn resume(checkpoints: &Checkpoints, parts: &[&str], seed: u64) -> u64 {
    let scenario = scenario(&[&parts.concat(), WARM_UP]);
    let resumed = run_with(checkpoints, &scenario, seed);
    assert_eq!(
        resumed.report.trace_hash,
        hash(&scenario, seed),
        "{parts:?}"
    );
    checkpoints.resumed_at_us() / 1_000
}

#[test]
fn a_run_resumes_from_the_last_checkpoint_before_it_differs() {
    let tree = Checkpoints::with_budget(1, 1 << 30, 0);
    assert_eq!(resume(&tree, &[STORE, BRANCH], 1), 0);
    assert_eq!(resume(&tree, &[STORE, BRANCH], 2), 2_000);
    assert_eq!(
        resume(&tree, &[STORE, &BRANCH.replace("2s", "1200ms")], 3),
        1_000
    );
    assert_eq!(resume(&tree, &[STORE], 8), 0, "it has another seed");
    // As in shrinking, the seed stays the same and the faults change.
    assert_eq!(resume(&tree, &[STORE], 7), 2_000);
    let earlier = STORE.replace("1500ms", "700ms");
    assert_eq!(resume(&tree, &[&earlier], 7), 500);
    assert_eq!(
        resume(&tree, &[&earlier.replace("2500ms", "2400ms")], 7),
        2_000
    );
    assert_eq!(
        resume(&tree, &[&STORE.replace("2500ms", "2400ms")], 7),
        2_000
    );
}

#[test]
fn different_branch_points_share_a_cache_for_warm_ups() {
    let cache = Checkpoints::for_warm_ups(1);
    for at in ["2s", "1s", "2s"] {
        assert_eq!(resume(&cache, &[STORE, &BRANCH.replace("2s", at)], 1), 0);
    }
    assert_eq!(cache.hits(), 2);
}

#[test]
fn a_full_budget_keeps_only_the_warm_up() {
    let tree = Checkpoints::with_budget(1, 1, 0);
    assert_eq!(
        [1, 2, 3].map(|seed| resume(&tree, &[STORE, BRANCH], seed)),
        [0; 3]
    );
    assert_eq!(tree.hits(), 2);
}

#[test]
fn checkpoints_throughout_runs_with_random_faults_change_nothing() {
    resume_throughout(1..=1);
}

#[test]
#[ignore = "slow: the nightly step `sweeps` runs it"]
fn sweep_of_checkpoints_throughout_runs() {
    resume_throughout(1..=4);
}

fn resume_throughout(parents: std::ops::RangeInclusive<u64>) {
    let (tree, random) = (
        Checkpoints::with_budget(1, 1 << 30, 0),
        "[random]\nprofile = 'standard'\n",
    );
    let busy = STORE.replace("exec sleep 900", "while sleep 0.4; do date >>log; done");
    let busy = busy.replace("\"3s\"", "\"8s\"");
    for parent in parents {
        let branch = |at| format!("[[branch]]\nat = '{at}s'\nparent_seed = {parent}\n");
        resume(&tree, &[&busy, random, &branch(7)], 10);
        assert_eq!(resume(&tree, &[&busy, random, &branch(5)], 11), 5_000);
    }
}

#[test]
fn a_branch_follows_its_parent_until_the_branch_point() {
    for base in [STORE, &SMALL.replace("\"2s\"", "\"20s\"")] {
        let branched = scenario(&[base, BRANCH]);
        assert_eq!(hash(&branched, 7), hash(&scenario(&[base]), 7));
    }
    let base = SMALL.replace("\"2s\"", "\"20s\"");
    let parent = run(&scenario(&[&base]), 7).history;
    let child = run(&scenario(&[&base, &BRANCH.replace("2s", "9s")]), 8).history;
    let mut pairs = parent.iter().zip(&child);
    let (first_difference, _) = pairs
        .find(|(old, new)| old != new)
        .expect("the runs differ");
    assert!(
        first_difference.time.as_ms() >= 9_000,
        "{first_difference:?}"
    );
}

#[test]
fn a_warm_up_delays_the_clients_and_their_script() {
    let script = r#"
        name = "script"
        duration = "3s"
        [warm_up]
        seed = 1
        duration = "20s"
        [[op]]
        client = 1
        at = "1s"
        do = { create = "/a" }
        expect = "ok"
        [[hold]]
        client = 2
        at = "500ms"
        lock = "/lock"
        for = "3s"
        [[fault]]
        at = "2s"
        do = { client_pause = [3] }
        for = "100ms"
        [expect]
        held = [{ what = "/lock", within = "1s" }]
    "#;
    let scenario = scenario(&[script]);
    assert_eq!(
        Scenario::parse("written", &scenario.to_toml()).as_ref(),
        Ok(&scenario)
    );
    let finished = run(&scenario, 2);
    assert!(finished.history[0].time.as_ms() >= 20_000);
    assert_eq!(finished.report.faults[0].at_ms, 22_000);
    assert!(finished.report.virtual_ms >= 23_000);
}

#[test]
fn a_warm_up_ends_even_if_every_program_is_a_check() {
    let check = "name = 'check'\nduration = '1s'\n\
                 [[program]]\nname = 'audit'\nkind = 'check'\nrun = ['true']";
    run(&scenario(&[check, WARM_UP]), 1);
}

/// A branch differs from a cold run in one documented way: once a process has written to a private
/// file mapping, a branch no longer sees later changes to the file through that mapping. This
/// program relies on seeing them, so it fails only in a branch.
#[test]
fn a_failure_that_needs_its_checkpoint_is_reported_as_a_divergence() {
    let program = r#"
        name = "mapping"
        duration = "2s"
        [[program]]
        name = "mapper"
        ready = { line = "ready" }
        run = ["python3", "-c", """
import mmap, os, time
file = os.open('file', os.O_CREAT | os.O_RDWR)
os.write(file, bytes(8192))
view = mmap.mmap(file, 8192, access=mmap.ACCESS_COPY)
view[0] = 1
print('ready')
time.sleep(1)
os.pwrite(file, b'x', 4096)
assert view[4096] == ord('x')
"""]
    "#;
    let test_dir = TestDir::new();
    fs::write(test_dir.path("mapping.toml"), program).expect("the file is writable");
    test_dir.assert_exit(4, "campaign mapping.toml --seeds 3..3 --out warm");
    let failures = test_dir.summary("warm").failures;
    assert!(failures[0].message.contains("--cold"), "{failures:?}");
    test_dir.assert_exit(0, "campaign mapping.toml --seeds 3..3 --cold");
}

#[test]
fn shrinking_from_a_checkpoint_gives_a_scenario_that_fails_without_one() {
    let test_dir = TestDir::new();
    // The program fails if it starts for the third time.
    let text = STORE.replace(
        "touch log;",
        "touch log; echo >>starts; sync; [ $(wc -l <starts) != 3 ] || exit 9;",
    );
    let text = text
        .replace("restart = ", "restart_on = \"success\"\nrestart = ")
        .replace("1500ms", "100ms");
    fs::write(test_dir.path("store.toml"), text).expect("the file is writable");
    let failed = test_dir.run("run store.toml --seed 1").status.code();
    assert_ne!(failed, Some(0));
    test_dir.assert_exit(
        0,
        "shrink store.toml --seed 1 --budget 30 --jobs 1 --out shrunk.toml",
    );
    let small = fs::read_to_string(test_dir.path("shrunk.toml")).expect("the file exists");
    assert!(
        small.contains("[[branch]]"),
        "the budget ends before it is removed: {small}"
    );
    assert_eq!(test_dir.run("run shrunk.toml").status.code(), failed);
}

/// Returns a test directory with `store.toml`, and the command that runs `zabsim` there with its
/// own temporary directory.
fn store_campaign(arguments: &str) -> (TestDir, Command) {
    let test_dir = TestDir::new();
    fs::write(test_dir.path("store.toml"), STORE).expect("the file is writable");
    fs::create_dir(test_dir.path("tmp")).expect("the directory is writable");
    let mut command = Command::new(PROGRAM);
    command
        .current_dir(test_dir.path(""))
        .env("TMPDIR", test_dir.path("tmp"));
    command.args(["campaign", "store.toml", "--out", "out"]);
    command
        .args(arguments.split_whitespace())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    (test_dir, command)
}

/// Whether all run directories are gone, and no process has its working directory in the test's
/// directory.
fn is_clean(test_dir: &TestDir) -> bool {
    let processes = fs::read_dir("/proc").expect("/proc is readable").flatten();
    let mut directories = processes.filter_map(|it| fs::read_link(it.path().join("cwd")).ok());
    let mut files = fs::read_dir(test_dir.path("tmp")).expect("the directory exists");
    files.next().is_none() && !directories.any(|it| it.starts_with(test_dir.path("")))
}

#[test]
fn a_campaign_warms_up_by_default_and_its_runs_reproduce_without_checkpoints() {
    let (test_dir, mut command) = store_campaign("--seeds 1..6 --jobs 1 --recheck 100%");
    assert!(command.status().expect("the program starts").success());
    assert_eq!(test_dir.summary("out").rechecked, 6);
    assert!(is_clean(&test_dir));
    let journal = fs::read_to_string(test_dir.path("out/campaign.jsonl")).expect("a journal");
    let is_journaled = |arguments: &str| {
        let output = test_dir.assert_exit(0, &format!("run store.toml --json {arguments}"));
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("a report");
        journal.contains(report["trace_hash"].as_str().expect("a hash"))
    };
    assert!(is_journaled("--seed 4 --warm-up"));
    assert!(!is_journaled("--seed 4"));
    assert!(is_journaled("--seed 2"), "seed 2 has no warm-up");
}

#[test]
fn a_search_crashes_a_program_between_two_disk_steps() {
    let test_dir = TestDir::new();
    fs::write(test_dir.path("swap.toml"), SWAP).expect("the file is writable");
    let options = "swap.toml --runs 200 --jobs 1 --fail-fast --no-shrink";
    let summary = crate::campaign::search::search(&test_dir, 1, options);
    let failure = &summary["failures"][0];
    assert_eq!(failure["verdict"], "fail", "{summary}");
    assert_ne!(failure["found_by"], "generate");
    let file = failure["scenario"].as_str().expect("a path");
    let text = fs::read_to_string(test_dir.path(file)).expect("the file exists");
    assert!(
        text.contains("[warm_up]") && text.contains("[[branch]]"),
        "{text}"
    );
    test_dir.assert_exit(1, &format!("run {file}"));
}

#[test]
fn a_killed_campaign_or_worker_leaves_no_frozen_process_or_file() {
    let (test_dir, mut command) = store_campaign("--for 10m --jobs 1");
    let mut campaign = command.spawn().expect("the program starts");
    let journal = test_dir.path("out/campaign.jsonl");
    wait_until(|| lines(&journal) > 3);
    for worker in children(&campaign) {
        let killed = rustix::process::kill_process(worker, rustix::process::Signal::KILL);
        killed.expect("the worker exists");
    }
    let before = lines(&journal);
    wait_until(|| lines(&journal) > before + 3);
    assert!(!is_clean(&test_dir));
    campaign.kill().expect("the campaign is running");
    campaign.wait().expect("the campaign ends");
    wait_until(|| is_clean(&test_dir));
}

/// A library that writes to the supervisor just before a worker's `exec`, as its run might.
const LATE_OUTPUT: &str = r#"
#define _GNU_SOURCE
#include <string.h>
#include <unistd.h>
int execvp(const char *file, char *const arguments[]) {
    if (!strcmp(file, "/proc/self/exe")) {
        write(1, "\n", 1);
        write(2, "\n", 1);
    }
    return execvpe(file, arguments, environ);
}
"#;

#[test]
fn a_run_that_ends_while_its_worker_abandons_it_leaves_no_file() {
    let (test_dir, mut command) = store_campaign("--for 10m --jobs 1");
    let (source, library) = (test_dir.path("late.c"), test_dir.path("late.so"));
    fs::write(&source, LATE_OUTPUT).expect("the file is writable");
    let mut cc = Command::new("cc");
    cc.args(["-shared", "-fPIC", "-o"])
        .args([&library, &source]);
    assert!(cc.status().expect("cc starts").success());
    command.env("LD_PRELOAD", library);
    let mut campaign = command.spawn().expect("the program starts");
    wait_until(|| lines(&test_dir.path("out/campaign.jsonl")) > 3);
    campaign.kill().expect("the campaign is running");
    campaign.wait().expect("the campaign ends");
    wait_until(|| is_clean(&test_dir));
}

#[test]
fn a_worker_removes_the_files_of_an_abandoned_run_before_it_exits() {
    let test_dir = TestDir::new();
    let user = rustix::process::geteuid().as_raw();
    let abandoned = test_dir.path(&format!("tmp/zabsim-{user}/001/store-1"));
    let mut directories = fs::DirBuilder::new();
    std::os::unix::fs::DirBuilderExt::mode(directories.recursive(true), 0o700);
    directories.create(abandoned).expect("a new directory");
    let mut worker = Command::new(PROGRAM);
    worker.arg("worker").env("TMPDIR", test_dir.path("tmp"));
    let status = worker.stdin(Stdio::null()).status();
    assert!(status.expect("the program starts").success());
    assert!(is_clean(&test_dir));
}

#[test]
fn a_program_that_writes_to_the_real_machine_runs_without_a_checkpoint() {
    let test_dir = TestDir::new();
    let text = STORE
        .replace("touch log;", "touch log {here}/{name};")
        .replace("copies = 2\n", "copies = 2\ncopy_on_write = false\n");
    fs::write(test_dir.path("store.toml"), text + WARM_UP).expect("the file is writable");
    let output = test_dir.assert_exit(0, "campaign store.toml --seeds 1..2 --recheck 100%");
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(
        warnings.contains("cannot take a checkpoint: on store-1, a process wrote to"),
        "{warnings}"
    );
}
