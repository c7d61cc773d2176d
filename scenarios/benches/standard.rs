//! Benchmarks the `standard` scenario with all checks on, and how its cost grows with virtual time
//! and with the number of operations.
//!
//! `cargo bench` first prints events and runs per second, the speed relative to real time, the
//! share of time in checks, the cost per virtual second and per operation, the shrinker's
//! throughput and the peak memory. Criterion then times the same runs and compares them with its
//! last result.

use criterion::{BenchmarkId, Criterion, Throughput};
use std::hint::black_box;
use std::time::Duration;
use zabsim_format::format::Scenario;
use zabsim_format::library;
use zabsim_runner::run::run_scenario;
use zabsim_runner::shrink::{BUDGET, Request, Threads, shrink, sizes};
use zabsim_simulator::spec::{Action, Fault, Target, Trigger};
use zabsim_types::Time;
use zabsim_types::run::{RunReport, Verdict};

/// A fixed set of seeds. There are several because the cost of a run depends on its faults.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=20;
/// The run lengths to measure, in seconds of virtual time.
const LENGTHS: [u64; 3] = [10, 60, 600];
/// The client counts to measure, which determine the number of operations.
const CLIENTS: [u32; 3] = [2, 5, 20];

fn main() {
    // Under `cargo test --benches`, only verify that the runs work.
    if std::env::args().any(|argument| argument == "--bench") {
        print_throughput();
        print_growth("virtual time", LENGTHS.map(with_duration));
        print_growth("operations", CLIENTS.map(with_clients));
        print_shrinking();
        print_memory();
    }
    let mut criterion = Criterion::default()
        .sample_size(10)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(3))
        .configure_from_args();
    time_runs(&mut criterion);
    criterion.final_summary();
}

fn standard() -> Scenario {
    library::find("standard").expect("the library has the scenario `standard`")
}

/// Returns a label and `standard` with this duration.
fn with_duration(seconds: u64) -> (String, Scenario) {
    let mut scenario = standard();
    scenario.plan.safety_us = seconds * 1_000_000;
    (format!("{seconds} s"), scenario)
}

/// Returns a label and `standard` with this number of clients.
fn with_clients(clients: u32) -> (String, Scenario) {
    let mut scenario = standard();
    scenario.plan.clients = clients;
    (format!("{clients} clients"), scenario)
}

fn run_passing(scenario: &Scenario, seed: u64) -> RunReport {
    let report = run_scenario(scenario, "standard", seed, false).report;
    assert_eq!(report.verdict, Verdict::Pass, "seed {seed}");
    report
}

/// Registers one Criterion benchmark for each of the run lengths in [`LENGTHS`].
fn time_runs(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("standard");
    for seconds in LENGTHS {
        let (name, scenario) = with_duration(seconds);
        group.throughput(Throughput::Elements(run_passing(&scenario, 1).events));
        group.bench_with_input(
            BenchmarkId::from_parameter(name),
            &scenario,
            |b, scenario| {
                b.iter(|| black_box(run_passing(scenario, 1)));
            },
        );
    }
    group.finish();
}

/// The total cost of several runs.
#[derive(Default)]
struct Totals {
    runs: f64,
    wall_ms: f64,
    /// The part of `wall_ms` that was spent in checks.
    checks_ms: f64,
    /// The part of `wall_ms` that was spent in the checks of the client history.
    history_ms: f64,
    virtual_ms: f64,
    events: f64,
    /// The number of successful client operations.
    operations: f64,
}

impl Totals {
    fn of(scenario: &Scenario, seeds: impl IntoIterator<Item = u64>) -> Totals {
        let mut sum = Totals::default();
        for seed in seeds {
            let report = run_passing(scenario, seed);
            sum.runs += 1.0;
            sum.wall_ms += report.wall_ms;
            sum.checks_ms += report.wall_ms * report.checks_share;
            sum.history_ms += report.wall_ms * report.history_share;
            sum.virtual_ms += report.virtual_ms as f64;
            sum.events += report.events as f64;
            sum.operations += report.client_ops.ok as f64;
        }
        sum
    }
}

fn print_throughput() {
    let sum = Totals::of(&standard(), SEEDS);
    println!("standard, {} seeds, all checks on:", sum.runs);
    println!("  {:>10.0} events/s", sum.events / sum.wall_ms * 1_000.0);
    println!("  {:>10.1} runs/s", sum.runs / sum.wall_ms * 1_000.0);
    println!("  {:>10.1} ms per run", sum.wall_ms / sum.runs);
    println!("  {:>10.0} times real time", sum.virtual_ms / sum.wall_ms);
    println!(
        "  {:>10.1} % of the time in checks",
        sum.checks_ms / sum.wall_ms * 100.0
    );
    println!(
        "  {:>10.1} % of the time in history checks, {:.2} µs per operation",
        sum.history_ms / sum.wall_ms * 100.0,
        sum.history_ms / sum.operations * 1_000.0
    );
    println!(
        "  {:>10.0} successful operations per run, {:.0} events per run\n",
        sum.operations / sum.runs,
        sum.events / sum.runs
    );
}

/// Prints the cost of each labeled scenario. `of` names the quantity in which they differ.
fn print_growth(of: &str, scenarios: [(String, Scenario); 3]) {
    println!("growth with {of} (the mean of 4 seeds):");
    for (name, scenario) in scenarios {
        let sum = Totals::of(&scenario, 1..=4);
        println!(
            "  {name:>10}: {:>7.1} ms, {:.3} ms per virtual second, {:>6.0} operations, {:.1} µs \
             per operation, {:.1} % in checks",
            sum.wall_ms / sum.runs,
            sum.wall_ms / sum.virtual_ms * 1_000.0,
            sum.operations / sum.runs,
            sum.wall_ms / sum.operations * 1_000.0,
            sum.checks_ms / sum.wall_ms * 100.0
        );
    }
    println!();
}

/// Returns a scenario to shrink. Among random faults, it wipes a majority of the disks of a busy
/// ensemble, which no protocol can survive.
fn failing_scenario() -> Scenario {
    let mut scenario = standard();
    scenario.plan.data_loss_allowed = true;
    scenario.plan.faults.push(Fault {
        label: "loss".into(),
        generated: false,
        trigger: Trigger::At(Time(20_000_000)),
        action: Action::Wipe {
            target: Target::Random(3),
        },
        lasts_us: None,
        aim: None,
    });
    scenario
}

fn print_shrinking() {
    let scenario = failing_scenario();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    println!("shrinking, {threads} threads:");
    for seed in 1..=3 {
        let request = Request {
            scenario: &scenario,
            named: "standard, wiped",
            seed,
            budget: BUDGET,
            runner: &Threads(threads, Default::default()),
        };
        let started = wall_now();
        let shrunk = shrink(&request, &mut |_| true).expect("the run fails");
        let seconds = started.elapsed().as_secs_f64();
        println!(
            "  {:>10.0} runs/s: {} runs in {seconds:.1} s, {} to {}",
            shrunk.runs as f64 / seconds,
            shrunk.runs,
            shrunk.origin.size,
            sizes(&shrunk.scenario)
        );
    }
    println!();
}

#[expect(clippy::disallowed_methods, reason = "a bench measures wall time")]
fn wall_now() -> std::time::Instant {
    std::time::Instant::now()
}

fn print_memory() {
    match peak_kib() {
        Some(kib) => println!("at most {:.1} MB of memory\n", kib as f64 * 1_024.0 / 1e6),
        None => println!("memory: unknown on this system\n"),
    }
}

/// Returns the peak resident memory of this process, or `None` on systems without `/proc`.
fn peak_kib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    line.trim().strip_suffix("kB")?.trim().parse().ok()
}
