//! Forks a frozen process, and turns the fork into a running process of a branch. The parent module
//! defines these terms, and `protocol/checkpoint.rs` lists the messages in order.
#![allow(unsafe_code, reason = "passes the kernel between threads")]

use super::send_status;
use crate::preload::prelude::*;
use crate::preload::sys::fs::OwnedFd;
use crate::preload::sys::lifeline::arm_lifeline;
use crate::preload::sys::{heap, kill_program, rights, stash};
use crate::preload::task::link;
use crate::preload::task::scheduler::Parking;
use crate::protocol::{LockCall, Restore};
use std::mem::take;

/// Forks for each request on `control`. Returns in each forked process after restoring it. `tid` is
/// the calling thread.
pub fn serve(task: &mut Task, control: OwnedFd, tid: Pid) {
    // Each request has the branch's native process group, and its *link*: the socket to the
    // simulator.
    let (group, link) = loop {
        let Ok((group, link)) = rights::receive(control.0, 0) else {
            kill_program()
        };
        match native!(clone, CLONE_PARENT | SIGCHLD as usize) {
            Ok(0) => break (group, link),
            Ok(_) => {}
            Err(Errno(error)) => send_status(link.0, -error),
        }
    };
    drop(control);
    // The heap is still the checkpoint's, so nothing may allocate until it has been replaced.
    let joined = native!(setpgid, 0, group).and_then(|_| native!(dup2, link.0, reserved::LINK));
    let native_id = joined.and_then(|_| native!(getpid));
    send_status(link.0, native_id.map_or_else(|it| -it.0, |id| id as i32));
    drop(link);
    let mapped = native_id.and_then(|_| replace_descriptor(reserved::HEAP, 0));
    if mapped.and_then(|_| heap::map()).is_err() {
        kill_program();
    }
    task.restore_process(tid);
}

/// Receives the next *handover*: a tag and an open file from the simulator.
fn receive_file() -> SysResult<(u64, OwnedFd)> {
    rights::receive(reserved::LINK, 0)
}

/// Makes `fd` refer to the file in the next handover. `flags` are those of `dup3`.
fn replace_descriptor(fd: i32, flags: usize) -> SysResult {
    let (_, file) = receive_file()?;
    native!(dup3, file.0, fd, flags)
}

/// Locks the file `fd` with the system call `call`, without blocking. `is_exclusive` selects a
/// write lock instead of a read lock.
fn take_lock(fd: i32, is_exclusive: bool, call: LockCall) -> SysResult {
    match call {
        LockCall::Flock {} => {
            let operation = if is_exclusive { LOCK_EX } else { LOCK_SH };
            native!(flock, fd, operation | LOCK_NB)
        }
        LockCall::Range {
            is_of_description,
            start,
            length,
        } => {
            let kind = if is_exclusive { F_WRLCK } else { F_RDLCK };
            // `struct flock`, whose `l_whence` and `l_pid` are zero.
            let lock = [kind as u64, start, length, 0];
            let command = if is_of_description {
                F_OFD_SETLK
            } else {
                F_SETLK
            };
            native!(fcntl, fd, command, lock.as_ptr())
        }
    }
}

impl Task {
    /// Applies the simulator's instructions to the process of thread `tid`, and reports the first
    /// error. If this is the last process to be restored, also lets the program wait for its next
    /// step.
    fn restore_process(&mut self, tid: Pid) {
        let mut result = Ok(0);
        let is_last = loop {
            let instruction: Restore = link::receive();
            let is_last = match instruction {
                Restore::Finish { is_last } => Some(is_last),
                _ => None,
            };
            result = result.and(self.restore(instruction, tid));
            if let Some(is_last) = is_last {
                break is_last;
            }
        };
        // The next process starts to use the heap as soon as the simulator has this status.
        send_status(reserved::LINK, result.map_or_else(|error| -error.0, |_| 0));
        if !is_last || result.is_err() {
            return;
        }
        self.hide_standbys();
        let next = match self.threads.get(&self.tid).map(Parking::of) {
            Some(coordinator) => {
                self.publish_running();
                coordinator
            }
            // The thread that froze the program had exited, and still had to schedule the next
            // thread. Do that in its place.
            None => {
                self.begin_step();
                self.schedule(None)
            }
        };
        // SAFETY: this thread returns from `save_thread` and parks.
        unsafe { next.unpark(self) };
    }

    /// Applies one instruction to the process of the calling thread `tid`.
    fn restore(&mut self, instruction: Restore, tid: Pid) -> SysResult {
        match instruction {
            Restore::Descriptor { fd, close_on_exec } => {
                replace_descriptor(fd, if close_on_exec { O_CLOEXEC } else { 0 })
            }
            Restore::Directory {} => receive_file().and_then(|(_, file)| native!(fchdir, file.0)),
            Restore::Mapping {
                start,
                length,
                protection,
                offset,
                is_shared,
            } => {
                let (_, file) = receive_file()?;
                let flags = MAP_FIXED | if is_shared { MAP_SHARED } else { MAP_PRIVATE };
                native!(mmap, start, length, protection, flags, file.0, offset)
            }
            Restore::Lock {
                fd,
                is_exclusive,
                call,
            } => take_lock(fd, is_exclusive, call),
            Restore::Stash {} => {
                let [sending, receiving] = reserved::STASH.map(|fd| replace_descriptor(fd, 0));
                sending.and(receiving)
            }
            Restore::Segment {} => {
                let (ticket, file) = receive_file()?;
                stash::put(ticket, file.0).and(Ok(0))
            }
            Restore::Inodes { moves } => {
                self.fs.adopt_copies(&moves);
                Ok(0)
            }
            Restore::Finish { .. } => {
                replace_descriptor(reserved::LIFELINE, 0)?;
                arm_lifeline()?;
                self.recreate_threads(tid)
            }
        }
    }

    /// Recreates the threads of the process other than the calling thread `caller`. They return to
    /// where they were parked.
    fn recreate_threads(&mut self, caller: Pid) -> SysResult {
        let (pid, native_id) = (self.threads[&caller].pid, native!(getpid)? as i32);
        let process = self.target(pid)?;
        process.native_id = native_id;
        for advice in take(&mut process.image.lifted_advice) {
            advice.apply()?;
        }
        for (&tid, thread) in self.threads.iter_mut().filter(|(_, it)| it.pid == pid) {
            thread.native_id = match tid == caller {
                true => native_id,
                // SAFETY: a new process restores each of its threads once.
                false => unsafe { thread.continuation.spawn() }? as i32,
            };
        }
        Ok(0)
    }
}
