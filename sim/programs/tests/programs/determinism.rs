//! Tests that the same seed reproduces a run, and that different seeds give different runs.

use crate::harness::compiled;
use std::collections::BTreeSet;
use std::time::Duration;
use zabsim_programs::{End, Event, Launch, Program, Step};

/// Runs `program` for one unbounded step, with `switches` preemptions per 1,000 system calls.
fn run(program: &str, seed: u64, switches: u32) -> Step {
    let launch = Launch {
        seed,
        switches,
        ..Launch::new([program, "quiet"], "/")
    };
    Program::start(&launch)
        .expect("the program starts")
        .step(0, u64::MAX, &[])
        .expect("the step succeeds")
}

#[test]
fn the_seed_determines_the_schedule() {
    let program = compiled("races");
    let runs: Vec<Step> = (0..20).map(|seed| run(&program, seed, 100)).collect();
    for (seed, first) in runs.iter().enumerate() {
        assert_eq!(*first, run(&program, seed as u64, 100), "seed {seed}");
    }
    let distinct: BTreeSet<String> = runs
        .iter()
        .map(|run| format!("{:?}", run.outputs))
        .collect();
    assert!(
        distinct.len() > 15,
        "{} of 20 seeds are different",
        distinct.len()
    );
}

#[test]
fn preemption_exposes_a_race() {
    let program = compiled("races");
    let count_lost_updates = |switches| {
        let runs = (0..20).map(|seed| run(&program, seed, switches));
        runs.filter(|run| crate::harness::text(&run.outputs, 1).contains("an update was lost"))
            .count()
    };
    assert_eq!(count_lost_updates(0), 0);
    assert!(count_lost_updates(200) > 5);
}

#[test]
fn spinning_on_a_preempted_thread_does_not_hang() {
    let program = compiled("spinlock");
    let step = run(&program, 1, 1000);
    assert_eq!(step.end, Some(End::Exited(0)));
    assert_eq!(step, run(&program, 1, 1000));
}

#[test]
fn a_counting_loop_that_ends_by_itself_is_not_preempted() {
    let mut launch = Launch::new([&compiled("counting"), "compute"], "/");
    launch.limits.silence = Duration::from_secs(60);
    let step = Program::start(&launch).and_then(|mut program| program.step(0, u64::MAX, &[]));
    assert_eq!(step.expect("the step succeeds").end, Some(End::Exited(0)));
}

#[test]
fn a_counting_loop_that_waits_is_preempted_with_a_warning() {
    let mut launch = Launch::new([&compiled("counting"), "wait"], "/");
    launch.limits.silence = Duration::from_secs(1);
    let mut program = Program::start(&launch).expect("the program starts");
    let step = program.step(0, u64::MAX, &[]).expect("the step succeeds");
    assert_eq!(step.end, Some(End::Exited(0)));
    assert!(program.take_events().iter().any(
        |(_, event)| matches!(event, Event::Warning { message } if message.contains("watchdog"))
    ));
}

#[test]
fn single_stepping_is_invisible_in_the_cpu_flags() {
    for mode in ["save", "restore"] {
        let launch = Launch::new([&compiled("flags"), mode], "/");
        let mut program = Program::start(&launch).expect("the program starts");
        let step = program.step(0, u64::MAX, &[]).expect("the step succeeds");
        assert_eq!(step.end, Some(End::Exited(0)), "{mode}");
    }
}

#[test]
fn uninitialized_stack_memory_is_reproducible() {
    for program in ["residue", "residue.static"].map(compiled) {
        // Compare runs in two working directories. The length of the directory's path changes the
        // layout of the shim's heap, which must not show on the program's stack.
        let [first, second] = ["/", env!("CARGO_TARGET_TMPDIR")].map(|directory| {
            let launch = Launch {
                switches: 20,
                environment: Vec::new(),
                ..Launch::new([&program], directory)
            };
            let mut program = Program::start(&launch).expect("the program starts");
            program.step(0, u64::MAX, &[]).expect("the step succeeds")
        });
        assert_eq!(first.end, Some(End::Exited(0)));
        let [first, second] = [first, second].map(|step| crate::harness::text(&step.outputs, 1));
        assert_eq!(
            first.lines().zip(second.lines()).find(|(a, b)| a != b),
            None,
            "{program}"
        );
    }
}

#[test]
fn hardware_randomness_is_hidden_as_far_as_the_cpu_allows() {
    let program = compiled("entropy");
    let [first, again, other] =
        [1, 1, 2].map(|seed| crate::harness::text(&run(&program, seed, 0).outputs, 1));
    assert_eq!(first, again);
    assert_ne!(first, other);
    let features = std::fs::read_to_string("/proc/cpuinfo").expect("/proc is mounted");
    if features.contains("cpuid_fault") {
        assert!(first.ends_with("sse2 1, rdrand 0, rdseed 0\n"), "{first}");
    }
}

#[test]
fn programs_see_the_baseline_cpu_as_far_as_the_machine_allows() {
    let output = crate::harness::text(&run(&compiled("baseline"), 1, 0).outputs, 1);
    assert!(output.starts_with("glibc 0\n"), "{output}");
    let features = std::fs::read_to_string("/proc/cpuinfo").expect("/proc is mounted");
    if features.contains("cpuid_fault") {
        assert!(output.ends_with("cpuid 0\n"), "{output}");
    }
}
