//! Forks a process whose threads are all parked, within a running program.
//!
//! As for a checkpoint, each thread saves its registers, and the first one forks and recreates the
//! others. Here the original threads stay alive, and both processes share the shim's heap. Their
//! stacks must therefore own nothing in that heap, and each copy parks on a word of its own.
#![allow(unsafe_code, reason = "passes the kernel between threads")]

use crate::preload::kernel::freezer::Freezer;
use crate::preload::kernel::process::Thread;
use crate::preload::prelude::*;
use crate::preload::sys::abort_with_flag;
use crate::preload::sys::continuation::Continuation;
use crate::preload::task::scheduler::Parking;
use crate::protocol::NO_PROCESSES;
use std::mem::take;

impl Task {
    /// Forks the native process of `threads`, and returns the parked copies. The first one has the
    /// ID of the new process.
    ///
    /// # Safety
    /// `threads` must be all threads of a process, parked without a value that owns heap memory.
    pub unsafe fn copy_threads(&mut self, threads: &[(Pid, Thread)]) -> Vec<(Pid, Thread)> {
        self.freezer.copies = threads.iter().map(|it| (it.0, it.1.copy())).collect();
        for (tid, thread) in threads.iter().rev() {
            self.freezer.current = *tid;
            let saved = Parking::at(&self.freezer.saved);
            // SAFETY: this thread parks next.
            unsafe { Parking::of(thread).request_copy(self) };
            // SAFETY: the word is never freed.
            unsafe { saved.park(self) };
        }
        take(&mut self.freezer.copies)
    }

    /// Saves the calling thread, which was parked on `own`. Returns in both processes, with the word
    /// on which to park again.
    #[cold]
    pub fn copy_thread(&mut self, own: Parking) -> Parking {
        let Freezer {
            current, copies, ..
        } = &self.freezer;
        let index = copies.partition_point(|it| it.0 < *current);
        let (copy, original) = (Parking::of(&copies[index].1), native!(getpid));
        Continuation::save(|continuation| {
            self.freezer.copies[index].1.continuation = continuation;
            if index == 0 && !self.fork_copies() {
                return;
            }
            // SAFETY: this thread accesses the kernel again only after its next command.
            unsafe { Parking::at(&self.freezer.saved).unpark(self) };
            if index > 0 {
                // The saved part of the stack must not change before the fork.
                // SAFETY: the caller is parked on this word.
                unsafe { own.await_command() };
            }
        });
        if native!(getpid) == original {
            own
        } else {
            copy
        }
    }

    /// Forks, and recreates the saved threads. Returns whether this is the new process.
    fn fork_copies(&mut self) -> bool {
        let or_abort = |it: SysResult| it.unwrap_or_else(|_| abort_with_flag(NO_PROCESSES)) as i32;
        if or_abort(native!(clone, CLONE_PARENT | SIGCHLD as usize)) != 0 {
            return false;
        }
        for (index, (_, thread)) in self.freezer.copies.iter_mut().enumerate() {
            thread.native_id = or_abort(match index {
                0 => native!(getpid),
                // SAFETY: a fork does not inherit the interception of system calls.
                _ => unsafe { thread.continuation.spawn() },
            });
        }
        true
    }
}
