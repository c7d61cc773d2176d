//! Dumps the stacks of all threads of a program, in each process's own language.
//!
//! The shim unwinds native stacks. The JVM and Go print theirs on `SIGQUIT`, and CPython runs a
//! script. These runtimes must execute to print their stacks. Meanwhile they get no input and
//! almost no virtual time, and the other processes are stopped.

use super::{Inspector, Language, Process};
use crate::program::Program;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::io;
use zabsim_shim::protocol::Output;
use zabsim_shim::protocol::inspection::Request;

/// The length of one step while a runtime prints its stacks, in nanoseconds.
const STEP_NS: u64 = 1_000_000;
/// The number of steps after which zabsim stops waiting for a runtime's stacks.
const STEPS_MAX: usize = 100;
/// The number of characters of a command line that the heading of a process shows.
const COMMAND_LINE_MAX: usize = 200;

/// The last line of the stack of each thread that has one, by the thread's ID. The JVM and Go print
/// such states themselves.
type Remarks = BTreeMap<i32, &'static str>;

fn remarks(inspector: &mut Inspector<'_>) -> io::Result<Remarks> {
    let threads = inspector.threads()?.into_iter();
    let remarks = threads.filter_map(|thread| match (thread.is_held, thread.wait_ns) {
        (true, _) => Some((thread.id, "(writes output)")),
        (_, 1..) => Some((thread.id, "(waits without a timeout)")),
        _ => None,
    });
    Ok(remarks.collect())
}

/// Returns a heading and the stacks for each process, and kills the program.
///
/// # Errors
/// Fails if the program has already ended.
pub fn stacks(program: &mut Program) -> io::Result<String> {
    let mut inspector = Inspector(program);
    let (mut sections, remarks) = (Vec::new(), remarks(&mut inspector)?);
    // Visit the first process last. A Go process exits after printing, and the exit of the first
    // process ends all others.
    for process in inspector.processes()?.iter().rev() {
        let stacks = match runtime_stacks(&mut inspector, process, &remarks) {
            Ok(stacks) if !stacks.trim().is_empty() => Ok(stacks),
            _ => native_stacks(&mut inspector, process, &remarks),
        };
        let stacks = stacks.unwrap_or_else(|error| format!("(cannot read the stacks: {error})"));
        let mut command: String = process.command_line.replace('\n', " ");
        if let Some((end, _)) = command.char_indices().nth(COMMAND_LINE_MAX) {
            command.replace_range(end.., "…");
        }
        sections.push(format!(
            "--- process {}: {command}\n{}\n",
            process.pid,
            stacks.trim()
        ));
    }
    program.kill();
    sections.reverse();
    Ok(sections.join("\n"))
}

/// Returns the stacks that the process's runtime prints. The text is empty if there is no such
/// runtime, or if it does not respond.
fn runtime_stacks(
    inspector: &mut Inspector<'_>,
    process: &Process,
    remarks: &Remarks,
) -> io::Result<String> {
    let pid = process.pid;
    // Python writes its stacks to a channel. The JVM and Go print theirs as ordinary output, so
    // `channel` is `None` for them.
    let channel = match process.language {
        Language::Native => return Ok(String::new()),
        Language::Python => {
            let script = include_str!("stacks.py");
            let code = format!("{script}\nwrite_sections({remarks:?})\n");
            Some(inspector.run_python(pid, &code)?[1])
        }
        Language::Java | Language::Go => inspector.request(Request::Quit { pid }).map(|_| None)?,
    };
    inspector.request(Request::Isolate { pid })?;
    // The JVM prints its stacks to stdout, and Go to stderr.
    let dump_stream = 1 + u32::from(process.language == Language::Go);
    let (mut text, mut until) = (Vec::new(), 0);
    for _ in 0..STEPS_MAX {
        // The first iteration passes time 0. The program's clock never goes backward, so that step
        // runs at the program's current time.
        let step = inspector.0.step(until, until.saturating_add(1), &[]);
        let step = step.map_err(io::Error::other)?;
        let is_idle = step.wake.is_none_or(|wake| wake > step.now + STEP_NS);
        until = step.now + STEP_NS;
        let is_complete = match channel {
            Some(channel) => {
                let (bytes, is_last) = inspector.read(channel)?;
                text.extend(bytes);
                is_last
            }
            None => {
                for (_, output) in step.outputs {
                    if let Output::Text { stream, bytes } = output
                        && stream == dump_stream
                    {
                        text.extend(bytes);
                    }
                }
                is_idle && !text.is_empty()
            }
        };
        if is_complete || step.end.is_some() {
            break;
        }
    }
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// Returns the native stacks of a process, with the frames of each thread numbered from 0.
fn native_stacks(
    inspector: &mut Inspector<'_>,
    process: &Process,
    remarks: &Remarks,
) -> io::Result<String> {
    let (bytes, _) = inspector.data(Request::Backtraces { pid: process.pid })?;
    let (mut text, mut next, mut remark) = (String::new(), 0, None);
    // The shim omits its own frames, but they still count in its numbering, so renumber the frames.
    for line in String::from_utf8_lossy(&bytes).lines() {
        match line.trim_start().split_once(": ") {
            Some((number, name)) if number.parse::<u32>().is_ok() => {
                let _ = writeln!(text, "{next:4}: {name}");
                next += 1;
            }
            _ => {
                if let Some(title) = line.strip_prefix("Thread ") {
                    let id = title.split(' ').next().and_then(|id| id.parse().ok());
                    remark = id.and_then(|id| remarks.get(&id));
                } else if let Some(remark) = remark.take_if(|_| line.is_empty()) {
                    let _ = writeln!(text, "  {remark}");
                }
                let _ = writeln!(text, "{line}");
                // An empty line ends a thread, so the numbering restarts.
                next *= u32::from(!line.is_empty());
            }
        }
    }
    Ok(text)
}
