//! Tests TCP connections between a program and other hosts, and the program's view of virtual time.

use crate::harness::{Client, Responses, Server, compiled, run, run_until_idle, text};
use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_programs::{End, Input, Launch, Output, Program, WINDOW};

/// Echoes data on ports 7 and 9.
struct Echo;

impl Server for Echo {
    fn accepts(&mut self, port: u16) -> bool {
        port == 7 || port == 9
    }
    fn receive(&mut self, from: Client, bytes: &[u8]) -> Option<Responses> {
        Some(vec![(from, bytes.to_vec())])
    }
}

/// Returns settings for `program` in which the host name `server` resolves.
fn launch(program: &str, arguments: &[&str]) -> Launch {
    let command = std::iter::once(program).chain(arguments.iter().copied());
    let names = vec![("server".to_owned(), Ipv4Addr::new(10, 0, 0, 1))];
    Launch {
        names,
        ..Launch::new(command, env!("CARGO_TARGET_TMPDIR"))
    }
}

#[test]
fn a_server_is_reachable_by_name() {
    let run = run(
        &[launch(&compiled("client"), &["echo"])],
        &mut Echo,
        u64::MAX,
    );
    assert_eq!(
        run.text(0),
        "connected after 2 ms\nhello after 4 ms\nrefused\nunknown host\n8388608 bytes came back\n"
    );
    assert_eq!(run.ends, [Some(End::Exited(0))]);
}

#[test]
fn writes_block_when_the_window_is_full() {
    let mut program =
        Program::start(&launch(&compiled("client"), &["flood"])).expect("the program starts");
    let step = run_until_idle(&mut program, 0, &[]);
    let connection = match step.outputs.last() {
        Some((_, Output::Connect { connection, .. })) => *connection,
        other => panic!("expected a connection, got {other:?}"),
    };
    let step = run_until_idle(&mut program, 1_000_000, &[Input::Accepted { connection }]);
    let sent: usize = step
        .outputs
        .iter()
        .map(|(_, o)| {
            if let Output::Send { bytes, .. } = o {
                bytes.len()
            } else {
                0
            }
        })
        .sum();
    assert_eq!((sent, step.wake, step.end), (WINDOW, None, None));
    let taken = Input::Taken {
        connection,
        bytes: WINDOW as u32,
    };
    let step = run_until_idle(&mut program, 2_000_000, &[taken]);
    assert!(
        step.outputs
            .iter()
            .any(|(_, output)| matches!(output, Output::Send { .. })),
        "the window has reopened"
    );
    let step = run_until_idle(&mut program, 3_000_000, &[Input::Reset { connection }]);
    assert_eq!(
        (text(&step.outputs, 1).as_str(), step.end),
        ("ECONNRESET\n", Some(End::Exited(0)))
    );
}

#[test]
fn data_can_arrive_before_accept() {
    let mut program =
        Program::start(&launch(&compiled("client"), &["listen"])).expect("the program starts");
    let step = program.step(0, 5_000_000, &[]).expect("the step succeeds");
    assert!(
        step.outputs
            .iter()
            .any(|(_, output)| *output == Output::Listen { port: 9100 })
    );
    // The numbers of incoming connections start at 2^31.
    let (connection, from) = (1 << 31, SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, 7), 5555));
    let inputs = [
        Input::Incoming {
            connection,
            port: 9100,
            from,
        },
        Input::Received {
            connection,
            bytes: b"metrics?".to_vec(),
        },
        Input::Ended { connection },
    ];
    let step = run_until_idle(&mut program, 5_000_000, &inputs);
    assert_eq!(text(&step.outputs, 1), "10.0.0.7 says metrics?\n");
    let reported = step
        .outputs
        .iter()
        .map(|(_, output)| output)
        .filter(|output| !matches!(output, Output::Text { .. }));
    let expected = [
        Output::Send {
            connection,
            bytes: b"none".to_vec(),
        },
        Output::Close { connection },
        Output::Unlisten { port: 9100 },
        Output::Exited { code: 0 },
    ];
    assert!(reported.eq(&expected), "{:?}", step.outputs);
}

#[test]
fn a_sleeper_wakes_while_another_thread_is_busy() {
    let run = run(
        &[launch(&compiled("client"), &["busy"])],
        &mut Echo,
        u64::MAX,
    );
    assert_eq!(run.text(0), "slept 10 ms\nbusy for 50 ms\n");
}

#[test]
fn a_pause_only_advances_the_clock() {
    let mut program =
        Program::start(&launch(&compiled("client"), &["sleep"])).expect("the program starts");
    let step = program.step(0, 1_000_000, &[]).expect("the step succeeds");
    assert!(
        step.wake
            .is_some_and(|wake| (10_000_000..11_000_000).contains(&wake)),
        "{step:?}"
    );
    let step = program
        .step(7_000_000_000, u64::MAX, &[])
        .expect("the step succeeds");
    assert_eq!(
        (text(&step.outputs, 1).as_str(), step.end),
        ("slept 7000 ms\n", Some(End::Exited(0)))
    );
}

#[test]
fn scripts_and_their_children_are_simulated() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let script = "#!/usr/bin/env sh\necho $(uname -n) at $(date +%s)\nexec sh -c 'sleep 5; date +%s; printf end'\n";
    // Write the script in a child process. Otherwise a concurrent test could inherit the open file,
    // and executing it would fail with `ETXTBSY`.
    let written = std::process::Command::new("sh")
        .args([
            "-c",
            "printf %s \"$1\" >start && chmod +x start",
            "sh",
            script,
        ])
        .current_dir(directory.path())
        .status();
    assert!(written.expect("sh starts").success());
    let mut program =
        Program::start(&Launch::new(["./start"], directory.path())).expect("the program starts");
    let step = program.step(0, u64::MAX, &[]).expect("the step succeeds");
    assert_eq!(
        text(&step.outputs, 1),
        "program at 1767225600\n1767225605\nend"
    );
    assert_eq!(step.end, Some(End::Exited(0)));
}
