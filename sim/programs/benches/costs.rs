//! Measures the overhead of the shim, the library that intercepts a simulated program's system
//! calls. Each operation is timed both under the shim and natively.
//!
//! Run it with `cargo bench -p zabsim-programs`.
#![allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it measures real time"
)]

use std::hint::black_box;
use std::os::unix::process::parent_id;
use std::process::Command;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};
use zabsim_programs::{Launch, Program};

/// The number of repetitions of each operation.
const REPETITIONS: u32 = 100_000;
/// The number of program starts over which the startup time is averaged.
const STARTS: u32 = 50;

fn main() {
    let mode = std::env::args().nth(1).unwrap_or_default();
    // `cargo test --benches` passes no `--bench`, so it skips the measurements and only checks that
    // this executable runs.
    if mode == "--bench" {
        measure();
    } else {
        run_workload(&mode);
    }
}

/// Repeats the operation that `mode` names. `measure` runs this executable as a child process with
/// each mode. An unknown mode does nothing, which measures the startup time.
fn run_workload(mode: &str) {
    match mode {
        "calls" => {
            for _ in 0..REPETITIONS {
                black_box(parent_id());
            }
        }
        "clock" => {
            for _ in 0..REPETITIONS {
                black_box(Instant::now());
            }
        }
        "switches" => {
            let (request, requests) = mpsc::sync_channel(0);
            let (response, responses) = mpsc::sync_channel(0);
            thread::spawn(
                move || {
                    while requests.recv().is_ok() && response.send(()).is_ok() {}
                },
            );
            for _ in 0..REPETITIONS / 2 {
                let _ = request.send(());
                let _ = responses.recv();
            }
        }
        "steps" => (0..REPETITIONS).for_each(|_| thread::sleep(Duration::from_millis(1))),
        _ => {}
    }
}

/// Times each workload under the shim and natively, and prints a table of the results.
fn measure() {
    let this = std::env::current_exe().expect("this program has a path");
    let this = this.to_str().expect("the path is UTF-8");
    let native = |mode: &str| {
        let started = Instant::now();
        let ended = Command::new(this).arg(mode).status();
        assert!(ended.expect("the program starts").success(), "{mode}");
        started.elapsed()
    };
    let simulated = |mode: &str| {
        let started = Instant::now();
        let mut program =
            Program::start(&Launch::new([this, mode], "/")).expect("the program starts");
        let (mut now, mut steps) = (0, 0);
        loop {
            // Limit each step to 1 ns of virtual time, so that every sleep ends a step.
            let step = program.step(now, now + 1, &[]).expect("the step succeeds");
            steps += 1;
            match step.wake {
                Some(wake) => now = wake,
                None => break,
            }
        }
        drop(program);
        (started.elapsed(), steps)
    };
    let start = |run: &dyn Fn() -> Duration| (0..STARTS).map(|_| run()).sum::<Duration>() / STARTS;
    let starts = [start(&|| simulated("").0), start(&|| native(""))];
    println!("{:32}{:>12}{:>12}", "", "in zabsim", "native");
    println!(
        "{:32}{:>12.1?}{:>12.1?}",
        "a program starts and ends", starts[0], starts[1]
    );
    for (mode, what) in [
        ("calls", "a system call"),
        ("clock", "a clock read"),
        ("switches", "a thread switch"),
    ] {
        let costs = [simulated(mode).0, native(mode)];
        let costs = [0, 1].map(|side| costs[side].saturating_sub(starts[side]) / REPETITIONS);
        println!("{what:32}{:>12.1?}{:>12.1?}", costs[0], costs[1]);
    }
    let (took, steps) = simulated("steps");
    println!(
        "{:32}{:>12.1?}",
        "a step",
        took.saturating_sub(starts[0]) / steps
    );
}
