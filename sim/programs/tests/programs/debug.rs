//! Tests of a debugger's access to a program between two steps. The test program `parked.c` has two
//! threads that wait for a minute.

use crate::harness::{compiled, run_until_idle, text};
use zabsim_programs::debug::{Demand, Inspector, stacks};
use zabsim_programs::{End, Launch, Program};

const SECOND_NS: u64 = 1_000_000_000;

/// Starts `command` in a new directory and runs it for one second.
fn started(command: &[&str]) -> (Program, tempfile::TempDir) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let launch = Launch::new(command.iter().copied(), directory.path());
    let mut program = Program::start(&launch).expect("the program starts");
    let step = program.step(0, SECOND_NS, &[]).expect("the step succeeds");
    assert_eq!(step.end, None, "{}", text(&step.outputs, 2));
    (program, directory)
}

/// Asserts that `text` contains all `parts`, in this order.
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("no {part} in:\n{text}"))
            .1;
    }
}

#[test]
fn native_stacks_unwind_through_the_shim() {
    let (mut program, _directory) = started(&[&compiled("parked")]);
    let text = stacks(&mut program).expect("the program is running");
    let first = ["Thread 1 \"parked\"", "   0: ", "wait_for_worker", "main"];
    assert_in_order(
        &text,
        &[&first[..], &["Thread 2", "   0: ", "worker_sleeps"]].concat(),
    );
}

#[test]
fn each_process_has_stacks_in_its_own_language() {
    let script = "import asyncio, threading, time\n\
                  def idle(): time.sleep(60)\n\
                  async def later(): await asyncio.sleep(60)\n\
                  threading.Thread(target=idle, name='helper').start()\n\
                  asyncio.run(later())";
    let (mut program, _directory) = started(&["sh", "-c", "python3 -c \"$0\" >log; exit", script]);
    let text = stacks(&mut program).expect("the program is running");
    let shell = [
        "--- process 1: ",
        "Thread 1 \"sh\"",
        "--- process 2: python3",
    ];
    let threads = [
        "MainThread",
        "line 5, in <module>",
        "helper",
        "line 2, in idle",
    ];
    assert_in_order(
        &text,
        &[&shell[..], &threads, &["Task", "line 3, in later"]].concat(),
    );
}

#[test]
fn a_command_runs_in_the_host_without_disturbing_a_wait() {
    let (mut program, directory) = started(&[&compiled("parked.static")]);
    std::fs::write(directory.path().join("file"), "kept\n").expect("the directory is writable");
    let script = "read line; echo $line $(cat file); uname -n >&2; exit 7";
    let spawned = Inspector(&mut program)
        .spawn(&["sh", "-c", script])
        .expect("it starts");
    program
        .step(SECOND_NS, 2 * SECOND_NS, &[])
        .expect("the step succeeds");
    let mut inspector = Inspector(&mut program);
    assert_eq!(inspector.demand(spawned.stdin).ok(), Some(Demand::Blocked));
    inspector
        .write(spawned.stdin, b"typed\n")
        .expect("the channel is open");
    program
        .step(2 * SECOND_NS, 3 * SECOND_NS, &[])
        .expect("the step succeeds");
    for (channel, expected) in [
        (spawned.stdout, "typed kept\n"),
        (spawned.stderr, "program\n"),
        (spawned.status, "7\n"),
    ] {
        let read = Inspector(&mut program).read(channel).ok();
        assert_eq!(read, Some((expected.into(), true)));
    }
    let step = run_until_idle(&mut program, 3 * SECOND_NS, &[]);
    assert_eq!((step.end, step.now / SECOND_NS), (Some(End::Exited(0)), 60));
}
