//! Tests the controls that the simulator sends to a program, the events that the program reports,
//! and clock jumps and drift.

use crate::harness::{compiled, run_until_idle, text};
use std::net::Ipv4Addr;
use zabsim_programs::{Control, DiskSetup, End, Event, Input, Launch, Output, Program};

const SECOND: u64 = 1_000_000_000;

fn start(command: &[&str]) -> Program {
    Program::start(&Launch::new(command.iter().copied(), "/")).expect("the program starts")
}

/// Starts `tests/calls/host.c` with `mode` as its argument.
fn start_host_program(mode: &str) -> Program {
    start(&[&compiled("host"), mode])
}

/// Runs one step and returns its events, except warnings about the machine.
fn step_events(program: &mut Program, inputs: &[Input]) -> Vec<Event> {
    program
        .step(0, u64::MAX, inputs)
        .expect("the step succeeds");
    let events = program.take_events().into_iter().map(|(_, event)| event);
    events
        .filter(|event| !matches!(event, Event::Warning { .. }))
        .collect()
}

#[test]
fn datagrams_use_the_current_address_and_report_closed_ports() {
    let (mut program, address) = (start_host_program("udp"), Ipv4Addr::new(10, 0, 9, 9));
    program.control(Control::Address { address });
    let sent = step_events(&mut program, &[]);
    let [
        Event::Datagram {
            from,
            to,
            ref bytes,
        },
    ] = sent[..]
    else {
        panic!("{sent:?}")
    };
    assert_eq!(
        (*from.ip(), to.port(), &bytes[..]),
        (address, 7, &b"ping"[..])
    );
    for (sender, bytes) in [(from, "wrong sender"), (to, "pong")] {
        program.control(Control::Datagram {
            from: sender,
            to: from,
            bytes: bytes.into(),
        });
    }
    assert_eq!(
        text(&run_until_idle(&mut program, 1, &[]).outputs, 1),
        "pong\n"
    );
    program.control(Control::PortUnreachable { from, to });
    assert_eq!(
        text(&run_until_idle(&mut program, 2, &[]).outputs, 1),
        "ECONNREFUSED\n"
    );
}

#[test]
fn tcp_timeouts_and_aborts_reach_the_simulator() {
    let connection = 1;
    let timeouts = Event::TcpTimeouts {
        connection,
        connect_ns: 127 * SECOND,
        user_ns: 0,
        keepalive_idle_ns: 5 * SECOND,
        keepalive_interval_ns: 75 * SECOND,
        keepalive_probes: 9,
    };
    let mut program = start_host_program("tcp");
    assert_eq!(step_events(&mut program, &[]), [timeouts]);
    assert_eq!(
        step_events(&mut program, &[Input::Accepted { connection }]),
        [Event::Aborted { connection }]
    );

    let mut program = start_host_program("tcp");
    step_events(&mut program, &[]);
    program.control(Control::TimedOut { connection });
    assert_eq!(
        text(&run_until_idle(&mut program, 1, &[]).outputs, 1),
        "ETIMEDOUT\n"
    );
}

#[test]
fn a_bulk_transfer_needs_one_step_per_window() {
    let mut programs = [start_host_program("send"), start_host_program("receive")];
    let mut inputs = Vec::new();
    for program in &mut programs {
        step_events(program, &[]);
    }
    step_events(&mut programs[1], &[Input::Accepted { connection: 1 }]);
    inputs.push(Input::Accepted { connection: 1 });
    for round in 0..2 * (100 << 20) / zabsim_programs::WINDOW {
        let step = run_until_idle(&mut programs[round % 2], 0, &inputs);
        inputs = step
            .outputs
            .into_iter()
            .filter_map(|(_, output)| match output {
                Output::Send { connection, bytes } => Some(Input::Received { connection, bytes }),
                Output::Taken { connection, bytes } => Some(Input::Taken { connection, bytes }),
                _ => None,
            })
            .collect();
    }
    let step = run_until_idle(&mut programs[1], 0, &[Input::Ended { connection: 1 }]);
    assert_eq!(text(&step.outputs, 1), "100 MiB\n");
}

#[test]
fn a_signal_runs_its_handler_or_kills_the_program() {
    for (script, end) in [
        ("trap 'exit 3' TERM; sleep 9 & wait", End::Exited(3)),
        ("sleep 9", End::Killed(15)),
    ] {
        let mut program = start(&["sh", "-c", script]);
        program.step(0, SECOND, &[]).expect("the step succeeds");
        program.control(Control::Signal { signal: 15 });
        let step = run_until_idle(&mut program, SECOND, &[]);
        assert_eq!((step.end, step.now / SECOND), (Some(end), 1));
    }
}

/// Both programs wait for 10 s, and the wall clock jumps ahead by an hour after 2 s. Only the wait
/// for an absolute time ends early.
#[test]
fn only_absolute_waits_follow_a_clock_jump() {
    for (mut program, seconds) in [
        (start_host_program("absolute"), 2),
        (start(&["sleep", "10"]), 10),
    ] {
        program.set_wall_clock(0);
        program.step(0, SECOND, &[]).expect("the step succeeds");
        program.set_wall_clock(3600 * SECOND);
        assert_eq!(
            run_until_idle(&mut program, 2 * SECOND, &[]).now / SECOND,
            seconds
        );
    }
}

/// The drift starts halfway through a sleep of 100 s. The remaining 50 s then take 40 s on the fast
/// clock, and 100 s on the slow one.
#[test]
fn drift_changes_the_rest_of_a_sleep() {
    for (ppm, seconds) in [(250_000, 90), (-500_000, 150)] {
        let mut program = start(&["sleep", "100"]);
        program.step(0, SECOND, &[]).expect("the step succeeds");
        program.set_drift(ppm);
        assert_eq!(
            run_until_idle(&mut program, 50 * SECOND, &[]).now / SECOND,
            seconds
        );
    }
}

/// The script takes 12 s: two writes of 1 s each, and 10 s to sync the second.
#[test]
fn writes_can_be_slow_or_synchronous() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let mut launch = Launch::new(
        ["sh", "-c", "echo >a; dd if=a of=b oflag=dsync"],
        directory.path(),
    );
    launch.disk = Some(DiskSetup {
        kept: directory.path().display().to_string(),
        sync: (10 * SECOND, 10 * SECOND),
    });
    let mut program = Program::start(&launch).expect("the program starts");
    program.control(Control::WriteDelay {
        min_ns: SECOND,
        max_ns: SECOND,
    });
    assert_eq!(run_until_idle(&mut program, 0, &[]).now / SECOND, 12);
}

#[test]
fn the_last_path_variable_locates_the_executable() {
    let mut launch = Launch::new(["true"], "/");
    assert!(Program::start(&launch).is_ok());
    launch.environment.push(("PATH".into(), "/missing".into()));
    assert!(Program::start(&launch).is_err());
}

#[test]
fn a_spin_loop_ends_at_a_reproducible_time() {
    let [first, second] = [0; 2].map(|_| run_until_idle(&mut start_host_program("spin"), 0, &[]));
    assert_eq!(first.end, Some(End::Exited(0)));
    assert_eq!(first, second);
}

#[test]
fn thread_stacks_do_not_count_as_memory() {
    assert_eq!(
        run_until_idle(&mut start_host_program("threads"), 0, &[]).end,
        Some(End::Exited(0))
    );
}
