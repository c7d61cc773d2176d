//! Tests that a faulty program ends in bounded time and memory, and leaves no process behind.

use crate::harness::{compiled, text};
use std::process::Command;
use std::time::Duration;
use zabsim_programs::{End, Error, Event, Launch, Limits, Output, Program, Step};

/// Runs `faulty.c` in `mode` for one step of at most 20 ms of virtual time.
fn run(mode: &str) -> (Step, Program) {
    run_until(mode, 20_000_000)
}

/// Runs `faulty.c` in `mode` with low limits, for one step that ends at `until` nanoseconds.
fn run_until(mode: &str, until: u64) -> (Step, Program) {
    let directory = env!("CARGO_TARGET_TMPDIR");
    let limits = Limits {
        processes: 8,
        threads: 32,
        memory_bytes: 512 << 20,
        file_bytes: 1 << 30,
        output_bytes: 1 << 20,
        silence: Duration::from_millis(200),
        busy: Duration::from_millis(100),
    };
    let launch = Launch {
        limits,
        ..Launch::new([compiled("faulty"), mode.to_owned()], directory)
    };
    let mut program = Program::start(&launch).expect("the program starts");
    let step = program.step(0, until, &[]).expect("the step succeeds");
    (step, program)
}

#[test]
fn a_hung_thread_is_reported_with_its_stack() {
    let (step, _) = run("spin");
    let Some(End::Hung { thread, stack }) = step.end else {
        panic!("expected a hang: {step:?}")
    };
    assert_eq!(thread, "spinner");
    assert!(stack.contains("spins_forever"), "{stack}");
}

#[test]
fn a_static_program_also_reports_its_stack() {
    let mut launch = Launch::new([&compiled("faulty.static"), "spin"], "/");
    launch.limits.silence = Duration::from_millis(200);
    let step = Program::start(&launch).and_then(|mut program| program.step(0, u64::MAX, &[]));
    let end = step.expect("the step succeeds").end;
    assert!(
        matches!(&end, Some(End::Hung { stack, .. }) if stack.contains("spins_forever")),
        "{end:?}"
    );
}

#[test]
fn a_stack_unwinds_from_any_instruction() {
    let (step, _) = run("push");
    let Some(End::Hung { stack, .. }) = step.end else {
        panic!("expected a hang: {step:?}")
    };
    for function in ["pushes_forever", "main"] {
        assert!(stack.contains(function), "{stack}");
    }
}

#[test]
fn an_unreadable_stack_does_not_change_the_verdict() {
    let (thread, stack) = ("faulty".to_owned(), String::new());
    let hung = End::Hung {
        thread: thread.clone(),
        stack: stack.clone(),
    };
    assert_eq!(run("spin-bad-frame").0.end, Some(hung));
    let busy = End::Busy { thread, stack };
    assert_eq!(run_until("call-bad-frame", u64::MAX).0.end, Some(busy));
}

#[test]
fn polling_the_clock_reaches_the_end_of_the_step() {
    let (step, _) = run("watch");
    assert_eq!((step.end, step.wake), (None, Some(step.now)));
    assert!(step.now >= 20_000_000);
}

#[test]
fn endless_calls_reach_the_end_of_the_step() {
    let (step, _) = run("call");
    assert_eq!((step.end, step.wake), (None, Some(step.now)));
}

#[test]
fn a_busy_thread_is_reported_with_its_stack() {
    for (mode, function) in [("call", "getppid"), ("watch", "main"), ("yield", "yield")] {
        let (step, _) = run_until(mode, u64::MAX);
        let Some(End::Busy { thread, stack }) = step.end else {
            panic!("expected {mode} to be busy: {step:?}")
        };
        assert_eq!(thread, "faulty");
        assert!(stack.contains(function), "{mode}: {stack}");
        assert!(
            (100_000_000..120_000_000).contains(&step.now),
            "{mode}: {}",
            step.now
        );
    }
    // Many short sleeps do not count as being busy.
    let (step, _) = run_until("nap", 2_000_000_000);
    assert_eq!(step.end, None);
}

#[test]
fn a_call_that_exceeds_a_resource_limit_fails() {
    for (mode, expected) in [
        ("fork", "7 children, then EAGAIN\n"),
        ("thread", "31 threads, then EAGAIN\n"),
    ] {
        let (step, _) = run(mode);
        assert_eq!(
            (text(&step.outputs, 1).as_str(), step.end),
            (expected, Some(End::Exited(0)))
        );
    }
    let (step, _) = run("open");
    assert!(
        text(&step.outputs, 1).ends_with(" files, then EMFILE\n"),
        "{step:?}"
    );
    let (step, _) = run("memory");
    assert!(
        text(&step.outputs, 1).ends_with(" MiB, then ENOMEM\n"),
        "{step:?}"
    );
}

#[test]
fn endless_output_ends_the_program() {
    let (step, _) = run("print");
    assert_eq!(step.end, Some(End::Flooded));
    assert!(text(&step.outputs, 1).len() < 4 << 20);
}

#[test]
fn a_crash_reports_its_signal() {
    // The signals are SIGSEGV (11), SIGABRT (6), SIGTRAP (5) and SIGXFSZ (25). The mode `long`
    // writes past the file size limit.
    for (mode, signal) in [
        ("crash", 11),
        ("overflow", 11),
        ("abort", 6),
        ("trap", 5),
        ("long", 25),
    ] {
        assert_eq!(run(mode).0.end, Some(End::Killed(signal)), "{mode}");
    }
    // The first process survives the crash of a child.
    let (step, _) = run("child");
    assert_eq!(
        (text(&step.outputs, 1).as_str(), step.end),
        ("killed by 11\n", Some(End::Exited(0)))
    );
}

#[test]
fn an_unsupported_call_fails_and_is_reported_once() {
    let (step, mut program) = run("unsupported");
    assert_eq!(text(&step.outputs, 1).matches("ENOSYS").count(), 2);
    assert_eq!(step.end, Some(End::Exited(0)));
    let call = "io_setup".to_owned();
    let events = program.take_events().into_iter().map(|(_, event)| event);
    let events = events.filter(|event| !matches!(event, Event::Warning { .. }));
    assert_eq!(events.collect::<Vec<_>>(), [Event::Unsupported { call }]);
}

#[test]
fn a_missing_command_is_an_error() {
    let missing = Program::start(&Launch::new(["no-such-program"], "/"))
        .expect_err("the command does not exist");
    assert!(matches!(missing, Error::Missing(..)), "{missing}");
}

#[test]
fn a_kill_by_the_machine_is_not_a_crash_of_the_program() {
    use rustix::process::{Pid, Signal, kill_process};
    let (step, mut program) = run("nap");
    let process = Pid::from_raw(program.group()).expect("the ID is positive");
    kill_process(process, Signal::KILL).expect("the program is running");
    let end = program
        .step(step.now, u64::MAX, &[])
        .expect("the step succeeds")
        .end;
    assert!(
        matches!(&end, Some(End::Unknown(problem)) if problem.contains("signal 9")),
        "{end:?}"
    );
}

/// Counts the live processes in a native process group.
fn count_live_processes(group: i32) -> usize {
    let all = std::fs::read_dir("/proc")
        .expect("/proc is mounted")
        .flatten();
    all.filter_map(|entry| std::fs::read_to_string(entry.path().join("stat")).ok())
        .filter(|stat| {
            let mut fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
            let (state, _, process_group) = (fields.next(), fields.next(), fields.next());
            state != Some("Z") && process_group.and_then(|id| id.parse().ok()) == Some(group)
        })
        .count()
}

/// In the mode `stubborn`, three processes ignore all signals that can be ignored, and two of them
/// try to leave the process group.
#[test]
fn dropping_a_program_kills_its_daemons() {
    let (step, program) = run("stubborn");
    let group = program.group();
    assert_eq!(step.end, None);
    assert_eq!(count_live_processes(group), 3);
    drop(program);
    assert_eq!(count_live_processes(group), 0);
}

/// Acts as the simulator process that `killing_the_simulator_kills_the_program` kills.
#[test]
#[ignore = "runs as a child process of the next test"]
fn simulator() {
    let (_, program) = run("stubborn");
    println!("\ngroup {}", program.group());
    loop {
        std::thread::park();
    }
}

#[test]
fn killing_the_simulator_kills_the_program() {
    use std::io::{BufRead, BufReader};
    compiled("faulty");
    let this = std::env::current_exe().expect("this program has a path");
    let mut simulator = Command::new(this)
        .args(["--exact", "limits::simulator", "--ignored", "--nocapture"])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .expect("the program starts");
    let lines = BufReader::new(simulator.stdout.take().expect("stdout is piped")).lines();
    let group = lines
        .map_while(Result::ok)
        .find_map(|line| line.strip_prefix("group ")?.parse().ok());
    let group = group.expect("the child prints its process group");
    assert_eq!(count_live_processes(group), 3);
    simulator.kill().expect("the child is running");
    simulator.wait().expect("the child exits");
    // The signals have been sent, but each process exits only when Linux schedules it.
    while count_live_processes(group) > 0 {
        std::thread::yield_now();
    }
}

#[test]
fn files_persist_across_restarts() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let launch = Launch::new(
        [
            "sh",
            "-c",
            "cat state 2>/dev/null; echo was here >> state; sleep 100",
        ],
        directory.path(),
    );
    for expected in ["", "was here\n"] {
        let mut program = Program::start(&launch).expect("the program starts");
        let step = program
            .step(0, 50_000_000_000, &[])
            .expect("the step succeeds");
        assert_eq!(text(&step.outputs, 1), expected);
        program.kill();
        assert!(matches!(program.step(0, 1, &[]), Err(Error::Over)));
    }
}

#[test]
fn logging_changes_neither_timing_nor_scheduling() {
    let program = compiled("races");
    // Returns the timed output of `races.c` without its log lines, which start with `more`.
    // `logging` selects what the program logs, and `switches` is the number of preemptions per
    // 1,000 system calls.
    let times = |logging: &str, switches: u32| {
        let launch = Launch {
            seed: 5,
            switches,
            ..Launch::new([program.as_str(), logging], "/")
        };
        let step = Program::start(&launch)
            .expect("the program starts")
            .step(0, u64::MAX, &[])
            .expect("the step succeeds");
        let lines = step.outputs.into_iter().filter(|(_, output)| {
            !matches!(output, Output::Text { bytes, .. } if bytes.starts_with(b"more"))
        });
        lines.collect::<Vec<_>>()
    };
    assert_eq!(times("quiet", 100), times("much.", 100));
    // The mode `logs.` also reads the clock and a file for each line, as a real logger does.
    assert_eq!(times("quiet", 0), times("logs.", 0));
}
