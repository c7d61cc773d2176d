//! Tests `zabsim shrink` and `zabsim adopt`. `shrink` reduces a failing scenario to a minimal one.
//! `adopt` stores the minimal scenario as a regression test.
//!
//! Most tests use the scenario [`LOSS`], which fails because it wipes too many disks. Its random
//! faults and its workloads are irrelevant to the failure, so shrinking must remove them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use zabsim_format::format::Scenario;
use zabsim_runner::run::fingerprint::Fingerprint;
use zabsim_runner::run::run_scenario;
use zabsim_runner::shrink::{self, Request, SEEDS, Shrunk, State, Threads};
use zabsim_tests::{Ran, zabsim};

/// A scenario that loses data because it wipes too many disks.
const LOSS: &str = r#"
name = "loss"
servers = 5
observers = 1
clients = 3
duration = "6s"

[[workload]]
kind = "mixed"

[[workload]]
kind = "lock"
clients = [2]

[random]
profile = "standard"

[[fault]]
label = "first"
at = "3s"
do = { wipe = "random-2" }
for = "2s"

[[fault]]
after = "first"
delay = "100ms"
do = { wipe = ["s1", "s2", "s3", "s4"] }

[expect]
data_loss = true
"#;

fn path_str(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

/// A temporary directory that contains [`LOSS`] as `loss.toml`.
struct TestDir {
    temp: tempfile::TempDir,
}

impl TestDir {
    fn new() -> TestDir {
        let temp = tempfile::tempdir().expect("a temporary directory");
        fs::write(temp.path().join("loss.toml"), LOSS).expect("the directory is writable");
        TestDir { temp }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.temp.path().join(name)
    }

    /// Runs zabsim with the space-separated arguments in `command_line`.
    fn call(&self, command_line: &str) -> Ran {
        // An argument with a dot or a slash is a path in the test's directory.
        let resolve = |word: &str| match word.contains('.') || word.contains('/') {
            true => path_str(&self.file(word)).to_string(),
            false => word.to_string(),
        };
        zabsim(command_line.split(' ').map(resolve))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.file(name)).expect(name)
    }
}

/// Shrinks seed 1 of `scenario` on `threads` threads, using at most `budget` runs.
fn shrink_scenario(scenario: &Scenario, budget: u64, threads: usize) -> Shrunk {
    let request = Request {
        scenario,
        named: "loss",
        seed: 1,
        budget,
        runner: &Threads(threads, Default::default()),
    };
    shrink::shrink(&request, &mut |_| true).expect("the run fails")
}

/// Returns the fully shrunk scenario, computed once with two threads.
fn minimal() -> &'static Shrunk {
    static MINIMAL: OnceLock<Shrunk> = OnceLock::new();
    MINIMAL.get_or_init(|| shrink_scenario(&loss(), shrink::BUDGET, 2))
}

fn loss() -> Scenario {
    Scenario::parse("loss.toml", LOSS).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs `scenario`, and returns the fingerprint that identifies its failure, or `None` if it
/// passes.
fn fingerprint(scenario: &Scenario, seed: u64) -> Option<Fingerprint> {
    run_scenario(scenario, "shrunk", seed, false)
        .report
        .fingerprint()
}

#[test]
fn the_shrunk_scenario_has_only_what_the_failure_needs() {
    let shrunk = minimal();
    assert_eq!(shrunk.state, State::Minimal, "{} runs", shrunk.runs);
    let plan = &shrunk.scenario.plan;
    let servers = plan.ensemble.voters + plan.ensemble.observers;
    // One server must keep its data, because otherwise the servers form a new ensemble.
    assert_eq!(
        (servers, plan.clients, plan.faults.len(), plan.ops.len()),
        (3, 0, 1, 0)
    );
    assert!(shrunk.scenario.workloads.is_empty() && shrunk.scenario.random.is_none());
    assert_eq!(
        fingerprint(&shrunk.scenario, shrunk.seed),
        Some(shrunk.fingerprint.clone())
    );
    // The remaining fault is necessary for the failure.
    let mut without_fault = shrunk.scenario.clone();
    without_fault.plan.faults.clear();
    for seed in 1..=SEEDS {
        assert_eq!(fingerprint(&without_fault, seed), None);
    }
}

#[test]
fn the_result_depends_on_the_budget_and_not_on_the_threads() {
    let loss = loss();
    for budget in [1, 30, shrink::BUDGET] {
        let one = shrink_scenario(&loss, budget, 1);
        let many = match budget {
            shrink::BUDGET => minimal().clone(),
            _ => shrink_scenario(&loss, budget, 5),
        };
        assert_eq!(shrink::text(&one), shrink::text(&many), "{budget} runs");
        assert!(one.runs <= budget);
        let state = match budget {
            shrink::BUDGET => State::Minimal,
            _ => State::Spent,
        };
        assert_eq!(one.state, state, "{budget} runs");
        // The resulting scenario still fails, whatever the budget.
        assert_eq!(
            fingerprint(&one.scenario, one.seed),
            Some(one.fingerprint.clone())
        );
    }
}

#[test]
fn a_stopped_shrink_returns_its_best_result() {
    let loss = loss();
    let request = Request {
        scenario: &loss,
        named: "loss",
        seed: 1,
        budget: shrink::BUDGET,
        runner: &Threads(2, Default::default()),
    };
    let mut progress = Vec::new();
    let stopped = shrink::shrink(&request, &mut |best| {
        progress.push(shrink::text(best));
        progress.len() < 4
    });
    let stopped = stopped.expect("the run fails");
    assert_eq!(progress.len(), 4);
    assert_eq!(progress.last(), Some(&shrink::text(&stopped)));
    assert_eq!(stopped.state, State::UnderWay);
    assert!(fingerprint(&stopped.scenario, stopped.seed).is_some());
}

#[test]
fn a_saved_run_is_shrunk_in_place_and_adopted() {
    let test_dir = TestDir::new();
    let ran = test_dir.call("run loss.toml --seed 3 --out ./saved");
    assert_eq!(ran.code, 3, "{ran:?}");
    let ran = test_dir.call("adopt ./saved --into ./");
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("zabsim shrink"), "{}", ran.err);

    let ran = test_dir.call("shrink ./saved");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("1-minimal"), "{}", ran.out);
    let minimal = test_dir.read("saved/minimal.toml");
    assert!(
        minimal.starts_with("# Reproduces a violation of liveness"),
        "{minimal}"
    );
    // The file alone reproduces the failure every time.
    let failures: Vec<Ran> = (0..3)
        .map(|_| test_dir.call("run saved/minimal.toml --json"))
        .collect();
    assert!(failures.iter().all(|ran| ran.code == 3), "{failures:?}");

    // Overwriting the file requires `--force`.
    let ran = test_dir.call("shrink ./saved");
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("--force"), "{}", ran.err);

    fs::create_dir(test_dir.file("regressions")).expect("the directory is writable");
    for again in 0..2 {
        let ran = test_dir.call("adopt ./saved --name wiped --into ./regressions");
        assert_eq!(ran.code, 0, "{again}: {ran:?}");
    }
    let adopted = test_dir.read("regressions/wiped.toml");
    let scenario = Scenario::parse("wiped.toml", &adopted).expect("a scenario");
    assert_eq!(scenario.plan.name, "wiped");
    assert!(adopted.contains("# Fingerprint "), "{adopted}");
    assert_eq!(
        scenario.expect.verdict.word(),
        "pass",
        "a regression expects to pass once the bug is fixed"
    );
    assert!(fingerprint(&scenario, scenario.seed.expect("the regression has a seed")).is_some());

    // Adopting a different scenario under the same name does not replace the existing regression.
    let ran = test_dir.call("shrink loss.toml --seed 5 --budget 5 --out other.toml");
    assert_eq!(ran.code, 0, "{ran:?}");
    let ran = test_dir.call("adopt other.toml --name wiped --into ./regressions");
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("another regression"), "{}", ran.err);
    assert_eq!(test_dir.read("regressions/wiped.toml"), adopted);
}

/// After a lost response, the client creates a second lock node and waits for its own first node.
/// Replacing the fault with two explicit creates would also block the client, but that is a
/// different failure, so shrinking must keep the fault.
#[test]
fn shrinking_preserves_a_lost_response() {
    let test_dir = TestDir::new();
    let ran = test_dir.call("shrink lock-waits-for-itself --out least.toml");
    assert_eq!(ran.code, 0, "{ran:?}");
    let minimal_scenario =
        Scenario::parse("least.toml", &test_dir.read("least.toml")).expect("a scenario");
    assert_eq!(minimal_scenario.plan.faults.len(), 1, "{}", ran.out);
    assert!(ran.out.contains("lost the response"), "{}", ran.out);
}

#[test]
fn unshrinkable_input_is_rejected_with_the_reason() {
    let test_dir = TestDir::new();
    let ran = test_dir.call("run loss.toml --seed 3 --out ./saved");
    assert_eq!(ran.code, 3, "{ran:?}");
    let run = test_dir.read("saved/run.json");
    let write_edited = |name: &str, from: &str, to: &str| {
        assert!(run.contains(from), "{from}");
        fs::write(test_dir.file(name), run.replacen(from, to, 1))
            .expect("the directory is writable");
    };
    let report: serde_json::Value = serde_json::from_str(&run).expect("the text is valid JSON");
    let field = |key: &str| report[key].as_str().expect(key).to_string();
    write_edited("hash.json", &field("trace_hash"), "0123456789abcdef");
    fs::write(test_dir.file("cut.json"), &run[..run.len() / 2]).expect("the directory is writable");
    for (command_line, reason) in [
        ("shrink leader-crash --seed 1", "the run passes"),
        ("shrink no-such-scenario", "no such scenario or file"),
        ("shrink none.json", "cannot read it"),
        ("shrink cut.json", "truncated"),
        ("shrink hash.json", "saved 0123456789abcdef"),
        ("shrink ./saved --seed 4", "which has its own seed"),
        ("shrink loss.toml --seed x", "x"),
        ("shrink loss.toml --budget 0", "budget"),
        ("shrink loss.toml --out none/x.toml", "cannot write"),
        ("shrink loss.toml --out loss.toml", "already"),
        ("adopt none.toml", "cannot read it"),
        ("adopt loss.toml", "has no seed"),
        ("adopt loss.toml --seed 3 --into cut.json/", "cannot create"),
        (
            "adopt loss.toml --seed 3 --into ./ --name a;b",
            "invalid regression name",
        ),
    ] {
        let ran = test_dir.call(command_line);
        assert_eq!(
            (ran.code, ran.out.as_str()),
            (2, ""),
            "{command_line}: {ran:?}"
        );
        assert!(ran.err.contains(reason), "{command_line}: {}", ran.err);
    }
    assert_eq!(test_dir.read("loss.toml"), LOSS);
}

#[test]
fn a_scenario_that_does_not_match_its_comments_is_not_adopted() {
    let test_dir = TestDir::new();
    let minimal = shrink::text(minimal());
    let fingerprint = minimal
        .lines()
        .find_map(|line| line.strip_prefix("# Fingerprint "));
    let other = minimal.replacen(
        fingerprint.expect("the scenario has a fingerprint comment"),
        "0123456789abcdef.",
        1,
    );
    fs::write(test_dir.file("other.toml"), other).expect("the directory is writable");
    let fixed = minimal.replacen("{ wipe", "{ crash", 1);
    fs::write(test_dir.file("fixed.toml"), fixed).expect("the directory is writable");
    for (file, reason) in [
        ("other.toml", "is labeled with fingerprint"),
        ("fixed.toml", "passes"),
    ] {
        let ran = test_dir.call(&format!("adopt {file} --into ./"));
        assert_eq!(ran.code, 2, "{file}: {ran:?}");
        assert!(ran.err.contains(reason), "{file}: {}", ran.err);
    }
}
