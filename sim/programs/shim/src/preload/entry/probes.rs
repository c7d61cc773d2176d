//! Runs the host's [`Probe`]s. Each has a fork of the first process, which runs this code instead
//! of the program, so the host needs no shell. The fork has no parent, as with `docker exec`.
//!
//! Calls that block or fork are intercepted like the program's own.

use super::calls::call;
use super::standbys::Repetition;
use crate::preload::prelude::*;
use crate::protocol::{END_OF_FAILED_CHECK, END_OF_PROBE, Probe};
use std::mem::{ManuallyDrop, take};

/// The name of a probe's process.
const NAME: &[u8] = b"zabsim-probe";
/// Output beyond this size is dropped.
const OUTPUT_BYTES_MAX: usize = 1 << 20;

pub(super) fn exit(task: &mut Task, code: usize) -> ! {
    loop {
        let _ = call(task, nr::exit_group, [code, 0, 0]);
    }
}

/// Starts the probes, unless an earlier executable has started them.
pub fn start(task: &mut Task) {
    // The heap is shared with the forks.
    for probe in ManuallyDrop::new(take(&mut task.setup.probes)).iter() {
        match call(task, nr::fork, [0; 3]) {
            Ok(0) => repeat(task, probe),
            Ok(pid) => detach(task, pid as Pid),
            Err(_) => task.fail("the shim cannot start a probe"),
        }
    }
}

/// Keeps the program and its tools from mistaking the process `pid` for one of the program's.
pub(super) fn detach(task: &mut Task, pid: Pid) {
    if let Ok(process) = task.target(pid) {
        (
            process.parent,
            process.attributes.group,
            process.attributes.session,
        ) = (0, pid, pid);
        (process.image.executable, process.image.arguments) = (NAME.to_vec(), NAME.to_vec());
        process.image.instrumentation = Default::default();
        task.set_thread_name(pid, NAME);
    }
}

fn repeat(task: &mut Task, probe: &Probe) -> ! {
    let is_health_check = probe.timeout_ns.is_some();
    let (mut pause_ns, mut repetition) = (probe.every_ns, Repetition::default());
    loop {
        let mut bytes = Vec::new();
        let mut check = |task: &mut Task| match execute(task, probe, &mut bytes) {
            Ok(0) => Ok(()),
            _ => Err(()),
        };
        let has_succeeded = match task.setup.health_interval_ns {
            Some(_) => repetition.run(task, check).is_ok(),
            None => check(task).is_ok(),
        };
        if has_succeeded == is_health_check {
            bytes.clear();
        }
        while bytes.pop_if(|byte| *byte == b'\n').is_some() {}
        bytes.push(b'\n');
        let end = match is_health_check && !has_succeeded {
            true => END_OF_FAILED_CHECK,
            false => END_OF_PROBE,
        };
        bytes.extend(end.bytes().chain(*b"\n"));
        task.queue_output(Output::Text {
            stream: probe.stream,
            bytes,
        });
        if has_succeeded && is_health_check {
            match task.setup.health_interval_ns {
                Some(interval_ns) => pause_ns = interval_ns,
                None => exit(task, 0),
            }
        }
        sleep(task, pause_ns);
    }
}

pub(super) fn sleep(task: &mut Task, duration_ns: u64) {
    let duration = [duration_ns / SECOND, duration_ns % SECOND];
    let _ = call(task, nr::nanosleep, [duration.as_ptr() as usize, 0, 0]);
}

/// Executes the probe's command once, and returns its wait status.
pub(super) fn execute(task: &mut Task, probe: &Probe, output: &mut Vec<u8>) -> SysResult<i32> {
    let mut pipe = [0u32; 2];
    call(task, nr::pipe2, [&raw mut pipe as usize, O_CLOEXEC, 0])?;
    let [reader, writer] = pipe.map(|fd| fd as usize);
    let child = call(task, nr::fork, [0; 3]);
    if child == Ok(0) {
        let _ = become_command(task, probe, writer);
        exit(task, 127);
    }
    call(task, nr::close, [writer, 0, 0])?;
    let mut deadline = probe.timeout_ns.map(|ns| task.now + ns);
    let mut buffer = [0u8; 4096];
    while let Ok(child) = child {
        let timeout_ms = deadline.map_or(u64::MAX, |at| at.saturating_sub(task.now) / MILLISECOND);
        let mut entry = [pipe[0], READABLE];
        if call(
            task,
            nr::poll,
            [&raw mut entry as usize, 1, timeout_ms as usize],
        )? == 0
            || timeout_ms == 0
        {
            time_out(task, child, output);
            deadline = None;
            break;
        }
        match call(
            task,
            nr::read,
            [reader, &raw mut buffer as usize, buffer.len()],
        )? {
            0 => break,
            length if output.len() < OUTPUT_BYTES_MAX => output.extend(&buffer[..length]),
            _ => {}
        }
    }
    call(task, nr::close, [reader, 0, 0])?;
    // Saved runs whose checks end at the first success depend on a single blocking wait.
    let deadline = deadline.filter(|_| task.setup.health_interval_ns.is_some());
    await_exit(task, child?, deadline, output)
}

/// Returns the wait status of `child`, and kills it at `deadline`. A command that redirects its
/// output can outlast its pipe.
fn await_exit(
    task: &mut Task,
    child: usize,
    deadline: Option<u64>,
    output: &mut Vec<u8>,
) -> SysResult<i32> {
    let (mut status, mut pause_ns) = (0, MILLISECOND);
    while let Some(deadline) = deadline {
        if call(task, nr::wait4, [child, &raw mut status as usize, WNOHANG])? != 0 {
            return Ok(status);
        }
        if task.now >= deadline {
            time_out(task, child, output);
            break;
        }
        sleep(task, pause_ns.min(deadline - task.now));
        pause_ns = SECOND.min(2 * pause_ns);
    }
    call(task, nr::wait4, [child, &raw mut status as usize, 0])?;
    Ok(status)
}

/// Kills the process group of `child`, and notes the reason in its `output`.
fn time_out(task: &mut Task, child: usize, output: &mut Vec<u8>) {
    output.extend(b"\ntimed out");
    let _ = call(task, nr::kill, [child.wrapping_neg(), SIGKILL as usize, 0]);
}

/// Executes the probe's command with `pipe` as its output. Returns only on failure.
fn become_command(task: &mut Task, probe: &Probe, pipe: usize) -> SysResult {
    call(task, nr::setpgid, [0; 3])?;
    let errors = match probe.timeout_ns {
        Some(_) => pipe,
        None => call(
            task,
            nr::open,
            [c"/dev/null".as_ptr() as usize, O_WRONLY | O_CLOEXEC, 0],
        )?,
    };
    call(task, nr::dup2, [pipe, 1, 0])?;
    call(task, nr::dup2, [errors, 2, 0])?;
    if task.execute_command(probe.command.clone()) == ENOEXEC {
        task.execute_command([&[b"/bin/sh".to_vec()], &probe.command[..]].concat());
    }
    let message = b"the command is not found or not executable";
    call(
        task,
        nr::write,
        [2, message.as_ptr() as usize, message.len()],
    )
}
