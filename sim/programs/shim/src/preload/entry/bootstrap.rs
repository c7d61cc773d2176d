//! Starts the first process of a simulated host.
//!
//! The simulator runs the shim itself as the first executable. The shim discards the limits and
//! descriptors that it inherited, creates the host's emulated kernel, and starts the command
//! through the regular `execve` handler.
#![allow(unsafe_code, reason = "creates the first handle")]

use crate::preload::kernel::credentials::Credentials;
use crate::preload::kernel::process::{Attributes, Process, Thread};
use crate::preload::prelude::*;
use crate::preload::sys::context::Action;
use crate::preload::sys::lifeline::arm_lifeline;
use crate::preload::sys::{fs, heap};
use crate::preload::task::link;

/// Boots the kernel, reports whether the command can start, and executes it. A host with standbys
/// first calls `intercept`, which must start the interception of this process.
///
/// # Safety
/// No handle may exist yet.
pub unsafe fn run(intercept: impl FnOnce(&mut Task)) -> ! {
    if let Err(error) = reserve_descriptors() {
        // The heap may not exist, so build the message without allocating: its length, the error
        // number, and the length of an empty description.
        let frame = [8, error.0, 0];
        let _ = native!(write, 1, frame.as_ptr(), size_of_val(&frame));
        exit();
    }
    link::send(&(0i32, String::new()));
    // SAFETY: the heap is now mapped.
    let task = &mut unsafe { Task::boot(link::receive()) };
    let undescribed = |error| (error, String::new());
    let prepared = create_first_process(task)
        .map_err(undescribed)
        .and_then(|()| {
            task.enter_root()?;
            task.startup.python = task.setup.pauses_python.then(Default::default);
            let command = task.setup.command.clone();
            let environment = task.setup.environment.clone();
            let exists = task.image().is_some() && task.find_command(&command[0], &environment).and_then(|it| task.resolve(AT_FDCWD, &it)?.stat(0)).is_ok();
            task.prepare_command(command, environment).map_err(|error| match error {
                ENOENT if exists => (error, "the image lacks its interpreter or dynamic linker, or its #! line ends with CRLF".into()),
                _ => undescribed(error),
            })
        });
    let (Errno(error), description) = prepared.err().unwrap_or(undescribed(Errno(0)));
    link::send(&(error, description));
    if error == 0 {
        let Errno(error) = match task.setup.standbys.is_empty() {
            true => task.commit_exec(),
            false => {
                task.cancel_exec();
                intercept(task);
                super::launcher::run(task)
            }
        };
        task.fail(&format!("the native execve failed (errno {error})"));
    }
    exit()
}

/// Exits before the program's code can run without interception.
fn exit() -> ! {
    const CANNOT_RUN: usize = 125;
    loop {
        let _ = native!(exit_group, CANNOT_RUN);
    }
}

/// Discards inherited soft limits and descriptors, opens the [`reserved`] descriptors, and maps the
/// heap.
fn reserve_descriptors() -> SysResult {
    let mut descriptor_limit = 0;
    for resource in [
        RLIMIT_AS,
        RLIMIT_FSIZE,
        RLIMIT_NPROC,
        RLIMIT_CPU,
        RLIMIT_NOFILE,
    ] {
        let mut limit = [0u64; 2];
        native!(getrlimit, resource, &raw mut limit)?;
        descriptor_limit = limit[0];
        limit[0] = limit[1];
        let _ = native!(setrlimit, resource, &raw const limit);
    }
    if native!(close_range, 3, u32::MAX).is_err() {
        for fd in 3..descriptor_limit.clamp(reserved::END, 1 << 16) {
            let _ = native!(close, fd);
        }
    }
    let limit = [reserved::END; 2];
    native!(setrlimit, RLIMIT_NOFILE, &raw const limit).or(Err(EMFILE))?;
    // The simulator passes these three as stdin, stdout and stderr.
    for (from, to) in [reserved::LIBRARY, reserved::LINK, reserved::LIFELINE]
        .into_iter()
        .enumerate()
    {
        native!(dup2, from, to)?;
    }
    heap::create()?;
    heap::map()?;
    let mut pair = [0i32; 2];
    native!(socketpair, AF_UNIX, SOCK_DGRAM, 0, &raw mut pair)?;
    for (from, to) in pair.map(fs::OwnedFd).into_iter().zip(reserved::STASH) {
        native!(dup2, from.0, to)?;
    }
    let empty = fs::memory_file(&[])?;
    let placeholder = fs::open(&fs::descriptor_path(empty.0), O_PATH)?;
    native!(dup2, placeholder.0, reserved::PLACEHOLDER)?;
    arm_lifeline()
}

/// Creates the state of process 1, with stdin at `/dev/null`, and with stdout and stderr going to
/// the simulator. Also disables ASLR.
fn create_first_process(task: &mut Task) -> SysResult<()> {
    let native_owner = [native!(geteuid)? as u32, native!(getegid)? as u32];
    task.fs.native_owner = native_owner;
    let attributes = Attributes {
        group: INIT,
        session: INIT,
        credentials: Credentials::new(task.initial_owner()),
        affinity: task.all_cpus(),
        ..Attributes::default()
    };
    let process = Process {
        attributes,
        actions: vec![Action::default(); 65],
        ..Process::default()
    };
    task.processes.insert(INIT, process);
    task.threads.insert(
        INIT,
        Thread {
            pid: INIT,
            ..Thread::default()
        },
    );
    task.record_native_ids();
    task.initialize_limits();
    task.update_directory()?;
    task.fs.home = task.process().attributes.directory.clone();
    native!(umask, 0o022)?;
    for fd in 0..3 {
        native!(close, fd)?;
    }
    let null = task.resolve(AT_FDCWD, b"/dev/null")?;
    task.open_path(null, O_RDONLY, 0)?;
    task.open_emulated(Kind::Console(1), O_WRONLY)?;
    task.open_emulated(Kind::Console(2), O_WRONLY)?;

    const ADDR_NO_RANDOMIZE: usize = 0x4_0000;
    // A warning would change the simulator's trace hash, so a saved run records ASLR instead.
    if native!(personality, ADDR_NO_RANDOMIZE).is_err() && !task.setup.has_simulator {
        let message = "personality(2) is blocked, so ASLR stays enabled; a program that depends \
                       on the addresses of its code or stack may not reproduce";
        task.queue_event(Event::Warning {
            message: message.into(),
        });
    }
    Ok(())
}
