//! What it costs to run a program in the simulation, part by part, and outside: `cargo bench --profile night -p zabsim-programs`.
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

/// How often the program does each thing.
const TIMES: u32 = 100_000;
const STARTS: u32 = 50;

fn main() {
    let word = std::env::args().nth(1).unwrap_or_default();
    // `cargo test --benches` only wants to know that it works.
    if word == "--bench" {
        measure();
    } else {
        act(&word);
    }
}

/// This is the program, too.
fn act(word: &str) {
    match word {
        "calls" => {
            for _ in 0..TIMES {
                black_box(parent_id());
            }
        }
        "looks" => {
            for _ in 0..TIMES {
                black_box(Instant::now());
            }
        }
        "turns" => {
            let (ask, asked) = mpsc::sync_channel(0);
            let (answer, answered) = mpsc::sync_channel(0);
            thread::spawn(
                move || {
                    while asked.recv().is_ok() && answer.send(()).is_ok() {}
                },
            );
            for _ in 0..TIMES / 2 {
                let _ = ask.send(());
                let _ = answered.recv();
            }
        }
        "steps" => (0..TIMES).for_each(|_| thread::sleep(Duration::from_millis(1))),
        _ => {}
    }
}

fn measure() {
    let this = std::env::current_exe().expect("this program has a path");
    let this = this.to_str().expect("its path is text");
    let outside = |word: &str| {
        let begun = Instant::now();
        let ended = Command::new(this).arg(word).status();
        assert!(ended.expect("it starts").success(), "{word}");
        begun.elapsed()
    };
    let inside = |word: &str| {
        let begun = Instant::now();
        let mut program = Program::start(&Launch::new([this, word], "/")).expect("it starts");
        let (mut now, mut steps) = (0, 0);
        loop {
            // Something might come at any time: the program has to ask.
            let step = program.step(now, now + 1, &[]).expect("it runs");
            steps += 1;
            match step.wake {
                Some(wake) => now = wake,
                None => break,
            }
        }
        drop(program);
        (begun.elapsed(), steps)
    };
    let start = |run: &dyn Fn() -> Duration| (0..STARTS).map(|_| run()).sum::<Duration>() / STARTS;
    let starts = [start(&|| inside("").0), start(&|| outside(""))];
    println!("{:32}{:>12}{:>12}", "", "in zabsim", "outside");
    println!(
        "{:32}{:>12.1?}{:>12.1?}",
        "a program starts and ends", starts[0], starts[1]
    );
    for (word, what) in [
        ("calls", "a system call"),
        ("looks", "a look at the clock"),
        ("turns", "another thread's turn"),
    ] {
        let costs = [inside(word).0, outside(word)];
        let costs = [0, 1].map(|side| costs[side].saturating_sub(starts[side]) / TIMES);
        println!("{what:32}{:>12.1?}{:>12.1?}", costs[0], costs[1]);
    }
    let (took, steps) = inside("steps");
    println!(
        "{:32}{:>12.1?}",
        "a step",
        took.saturating_sub(starts[0]) / steps
    );
}
