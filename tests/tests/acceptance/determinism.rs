//! Tests that a run is a pure function of the source, the scenario and the seed.
//!
//! A *trace hash* is a hash of all events of a run. It must be the same in sequential runs, in
//! concurrent runs, in another process and on the madsim runtime. A release build recorded
//! `tests/data/trace-hashes.txt`, so these tests also compare build profiles.
//!
//! `ZABSIM_TEST_PAIRS=200` compares 200 pairs of scenario and seed in each of these ways, including
//! pairs without a recorded hash. The nightly tests use it.

use super::runs::{first_runs, run};
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::{LazyLock, OnceLock};
use zabsim_format::library::{Entry, LIBRARY};
use zabsim_runner::run::{programs_of, run_scenario};
use zabsim_simulator::{RunOptions, Runtime};
use zabsim_tests::spread;

/// A library scenario and a seed.
type Pair = (&'static Entry, u64);

/// The minimum number of pairs to test, from `ZABSIM_TEST_PAIRS`.
static MIN_PAIRS: LazyLock<Option<usize>> = LazyLock::new(min_pairs_from_env);

#[expect(
    clippy::disallowed_methods,
    reason = "the environment selects the runs and does not affect them"
)]
fn min_pairs_from_env() -> Option<usize> {
    let wanted = std::env::var("ZABSIM_TEST_PAIRS").ok()?;
    Some(wanted.parse().expect("a number of pairs"))
}

/// Returns every scenario with seed 1, and with more seeds if needed to reach [`MIN_PAIRS`].
fn pairs() -> Vec<Pair> {
    let seeds = MIN_PAIRS.map_or(1, |wanted| wanted.div_ceil(LIBRARY.len()) as u64);
    (1..=seeds)
        .flat_map(|seed| LIBRARY.iter().map(move |entry| (entry, seed)))
        .collect()
}

/// Runs a pair and returns the line `SCENARIO SEED HASH`.
fn run_to_hash_line((entry, seed): &Pair) -> String {
    format_hash_line(entry, *seed, &run(entry, *seed).trace_hash)
}

fn format_hash_line(entry: &Entry, seed: u64, hash: &str) -> String {
    format!("{} {seed} {hash}", entry.name)
}

/// Returns the hashes of all pairs, computed concurrently.
fn concurrent_hashes() -> &'static [String] {
    static HASHES: OnceLock<Vec<String>> = OnceLock::new();
    HASHES.get_or_init(|| {
        let pairs = pairs();
        let (with_seed_1, with_later_seeds) = pairs.split_at(LIBRARY.len());
        let known = with_seed_1.iter().zip(first_runs());
        let known = known
            .map(|((entry, seed), run)| format_hash_line(entry, *seed, &run.report.trace_hash));
        known
            .chain(spread(with_later_seeds, 3, run_to_hash_line))
            .collect()
    })
}

#[test]
fn there_are_enough_pairs_and_all_hashes_differ() {
    let lines = concurrent_hashes();
    assert!(lines.len() >= 40, "{}", lines.len());
    let hashes = lines.iter().filter_map(|line| line.split(' ').next_back());
    let distinct: BTreeSet<&str> = hashes.collect();
    assert_eq!(distinct.len(), lines.len(), "two runs have the same hash");
}

/// Returns every `step`th item, or all items if `ZABSIM_TEST_PAIRS` is set.
fn sample<T>(step: usize, all: &[T]) -> impl Iterator<Item = &T> {
    all.iter().step_by(MIN_PAIRS.map_or(step, |_| 1))
}

#[test]
fn sequential_runs_reproduce() {
    let again: Vec<String> = sample(4, &pairs()).map(run_to_hash_line).collect();
    assert!(again.iter().eq(sample(4, concurrent_hashes())), "{again:?}");
}

#[test]
fn runs_have_their_recorded_hashes() {
    let recorded: BTreeMap<&str, &str> = include_str!("../../data/trace-hashes.txt")
        .lines()
        .filter_map(|line| line.rsplit_once(' '))
        .filter_map(|(run, _events)| run.rsplit_once(' '))
        .collect();
    for ((_, seed), line) in pairs().iter().zip(concurrent_hashes()) {
        let (run, hash) = line.rsplit_once(' ').expect("a line has a hash");
        match recorded.get(run) {
            Some(expected) => assert_eq!(
                hash, *expected,
                "the trace hash of {run} changed. If that is intended, run: cargo xtask trace-hashes"
            ),
            // Only some scenarios have recorded hashes for later seeds.
            None => assert_ne!(*seed, 1, "{run} has no recorded trace hash"),
        }
    }
}

#[test]
fn runs_reproduce_in_another_process() {
    let this = std::env::current_exe().expect("the test executable has a path");
    let output = Command::new(this)
        .args([
            "--exact",
            "determinism::print_hashes",
            "--ignored",
            "--nocapture",
        ])
        .output()
        .expect("the test executable starts");
    let out = String::from_utf8(output.stdout).expect("valid UTF-8");
    let child_hashes: Vec<&str> = out
        .lines()
        .filter_map(|l| l.strip_prefix(HASH_PREFIX))
        .collect();
    let parent_hashes: Vec<&str> = sample(4, concurrent_hashes()).map(String::as_str).collect();
    assert_eq!(child_hashes, parent_hashes, "{out}");
}

/// The prefix that distinguishes the child process's hashes from the test harness's output.
const HASH_PREFIX: &str = "hash: ";

#[test]
#[ignore = "runs as the child of `runs_reproduce_in_another_process`"]
fn print_hashes() {
    println!();
    for pair in sample(4, &pairs()) {
        println!("{HASH_PREFIX}{}", run_to_hash_line(pair));
    }
}

#[test]
fn runs_reproduce_on_madsim() {
    let on_madsim = |(entry, seed): &Pair| {
        let scenario = zabsim_format::library::parse(entry).expect("library scenarios are valid");
        let generated = scenario.generate(*seed);
        let plan = zabsim_workloads::allowed(&generated.workloads, generated.plan.clone());
        let (programs, _held) = programs_of(&generated, &plan);
        let options = RunOptions {
            runtime: Runtime::Madsim,
            ..RunOptions::default()
        };
        let report = zabsim_simulator::run(&plan, *seed, programs, options).report;
        format_hash_line(entry, *seed, &report.trace_hash)
    };
    let pairs = pairs();
    let sampled: Vec<&Pair> = sample(2, &pairs).collect();
    let again = spread(&sampled, 2, |pair| on_madsim(pair));
    assert!(again.iter().eq(sample(2, concurrent_hashes())), "{again:?}");
}

/// A repeated run has the same report, history and trace, apart from wall-clock times.
#[test]
fn reports_histories_and_traces_reproduce() {
    for entry in LIBRARY.iter().step_by(MIN_PAIRS.map_or(40, |_| 10)) {
        let scenario = zabsim_format::library::parse(entry).expect("library scenarios are valid");
        let run_once = || {
            let mut finished = run_scenario(&scenario, entry.name, 5, true);
            finished.report.wall_ms = 0.0;
            finished.report.checks_share = 0.0;
            finished.report.history_share = 0.0;
            (finished.report, finished.history, finished.trace)
        };
        let (report, history, trace) = run_once();
        let (second_report, second_history, second_trace) = run_once();
        assert_eq!(report, second_report, "{}", entry.name);
        assert!(
            history == second_history,
            "{}: histories differ",
            entry.name
        );
        assert!(trace == second_trace, "{}: traces differ", entry.name);
    }
}
