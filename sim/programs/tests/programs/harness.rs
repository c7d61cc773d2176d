//! A minimal simulator for tests: programs, one server and a fixed latency.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use zabsim_programs::{End, Input, Launch, Output, Program, Step};

/// The one-way latency between hosts.
pub const LATENCY_NS: u64 = 1_000_000;

/// Compiles a program in `tests/calls` and returns its path. The suffix `.static` or `.static-pie`
/// selects static linking, and `.musl` or `.musl-static` selects musl.
pub fn compiled(name: &str) -> String {
    // Concurrent tests share one build.
    static COMPILED: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    let mut executables = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(program) = executables.get(name) {
        return program.clone();
    }
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/calls");
    let source = sources.join(name).with_extension("c");
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    // Do not rebuild a current executable, because another test process may be running it.
    let written = |file: &Path| file.metadata().and_then(|file| file.modified()).ok();
    if written(&program) < written(&source).max(written(&sources.join("show.h"))) {
        let (compiler, flags): (_, &[&str]) = match name.split_once('.').unwrap_or_default().1 {
            "static" => ("cc", &["-static"]),
            "static-pie" => ("cc", &["-static-pie"]),
            "musl" => ("musl-gcc", &[]),
            "musl-static" => ("musl-gcc", &["-static"]),
            _ => ("cc", &[]),
        };
        let status = Command::new(compiler)
            .args(["-O1", "-pthread", "-w", "-o"])
            .arg(&program)
            .arg(&source)
            .args(flags)
            // musl comes without Linux's headers.
            .args([
                "-idirafter/usr/include",
                "-idirafter/usr/include/x86_64-linux-gnu",
            ])
            .status();
        assert!(
            status.expect("the compiler is installed").success(),
            "{} does not compile",
            source.display()
        );
    }
    let program = program.to_string_lossy().into_owned();
    executables.insert(name.to_owned(), program.clone());
    program
}

/// Steps a program until it waits for input or ends, and merges the steps.
pub fn run_until_idle(program: &mut Program, now: u64, inputs: &[Input]) -> Step {
    let mut all = program
        .step(now, u64::MAX, inputs)
        .expect("the step succeeds");
    while let (Some(wake), None) = (all.wake, &all.end) {
        let step = program
            .step(wake, u64::MAX, &[])
            .expect("the step succeeds");
        all = Step {
            outputs: all.outputs.into_iter().chain(step.outputs).collect(),
            ..step
        };
    }
    all
}

/// Returns everything that was printed to a stream.
pub fn text(outputs: &[(u64, Output)], stream: u32) -> String {
    let bytes: Vec<u8> = outputs
        .iter()
        .filter_map(|(_, output)| match output {
            Output::Text {
                stream: written,
                bytes,
            } if *written == stream => Some(bytes.as_slice()),
            _ => None,
        })
        .flatten()
        .copied()
        .collect();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Identifies a connection by its program's index and its connection ID.
pub type Client = (usize, u32);
/// The data that a server sends, each part with the connection that receives it.
pub type Responses = Vec<(Client, Vec<u8>)>;

/// A server on another host.
pub trait Server {
    /// Returns whether the server accepts connections to this port.
    fn accepts(&mut self, port: u16) -> bool;
    /// Handles data and returns the responses, or `None` if the server does not read the data.
    fn receive(&mut self, from: Client, bytes: &[u8]) -> Option<Responses>;
}

/// The result of a run.
#[derive(Debug, Default, PartialEq)]
pub struct Run {
    /// Every output, with its program and time.
    pub outputs: Vec<(usize, u64, Output)>,
    /// How each program ended, or `None` if it is still running.
    pub ends: Vec<Option<End>>,
    /// The total number of steps of all programs.
    pub steps: usize,
}

impl Run {
    /// Returns a program's stdout.
    pub fn text(&self, program: usize) -> String {
        let own: Vec<_> = self
            .outputs
            .iter()
            .filter(|(p, ..)| *p == program)
            .map(|(_, time, output)| (*time, output.clone()))
            .collect();
        text(&own, 1)
    }
}

/// Runs programs against a server until all have ended or `end_ns` is reached.
pub fn run(launches: &[Launch], server: &mut dyn Server, end_ns: u64) -> Run {
    let mut programs: Vec<Program> = launches
        .iter()
        .map(|launch| Program::start(launch).expect("the program starts"))
        .collect();
    let mut run = Run {
        ends: vec![None; programs.len()],
        ..Run::default()
    };
    // An entry is a time, a sequence number, a program and an input. A wakeup has no input.
    let mut queue = BinaryHeap::new();
    let mut sequence = 0;
    // Each program's current wakeup time. A queued wakeup with another time is outdated.
    let mut wakes = BTreeMap::new();
    for program in 0..programs.len() {
        queue.push(Reverse((
            program as u64 * 1000,
            sequence,
            program,
            None::<UnorderedInput>,
        )));
        wakes.insert(program, program as u64 * 1000);
        sequence += 1;
    }
    while let Some(Reverse((now, _, program, input))) = queue.pop() {
        if now > end_ns {
            break;
        }
        if run.ends[program].is_some() || (input.is_none() && wakes.get(&program) != Some(&now)) {
            continue;
        }
        let inputs: Vec<Input> = input.map(|input| input.0).into_iter().collect();
        // This program can run until its own next queued entry. Another program's entry needs a
        // round trip to affect this one.
        let until = queue.iter().map(|Reverse((time, _, to, _))| {
            time + if *to == program { 0 } else { 2 * LATENCY_NS }
        });
        let until = until.min().unwrap_or(end_ns).max(now);
        let step = programs[program]
            .step(now, until, &inputs)
            .expect("the operation succeeds");
        run.steps += 1;
        let mut send = |time: u64, to: usize, input: Input| {
            queue.push(Reverse((
                time.max(now) + 2 * LATENCY_NS,
                sequence,
                to,
                Some(UnorderedInput(input)),
            )));
            sequence += 1;
        };
        for (time, output) in step.outputs {
            match &output {
                Output::Connect { connection, to, .. } => {
                    let connection = *connection;
                    let accepted = server.accepts(to.port());
                    let response = if accepted {
                        Input::Accepted { connection }
                    } else {
                        Input::Refused { connection }
                    };
                    send(time, program, response);
                }
                Output::Send { connection, bytes } => {
                    if let Some(responses) = server.receive((program, *connection), bytes) {
                        send(
                            time,
                            program,
                            Input::Taken {
                                connection: *connection,
                                bytes: bytes.len() as u32,
                            },
                        );
                        for ((to, connection), bytes) in responses {
                            send(time, to, Input::Received { connection, bytes });
                        }
                    }
                }
                Output::End { connection } => send(
                    time,
                    program,
                    Input::Ended {
                        connection: *connection,
                    },
                ),
                _ => {}
            }
            run.outputs.push((program, time, output));
        }
        run.ends[program] = step.end;
        if let Some(wake) = step.wake {
            wakes.insert(program, wake.max(now));
            queue.push(Reverse((wake.max(now), sequence, program, None)));
            sequence += 1;
        }
    }
    run
}

/// Wraps an input so that all inputs compare equal. The queue orders by time and sequence number.
#[derive(Debug, PartialEq, Eq)]
struct UnorderedInput(Input);

impl PartialOrd for UnorderedInput {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for UnorderedInput {
    fn cmp(&self, _: &Self) -> std::cmp::Ordering {
        std::cmp::Ordering::Equal
    }
}
