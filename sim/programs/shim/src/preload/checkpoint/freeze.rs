//! Freezes a program between two steps. The parent module explains freezing.
//!
//! The thread that received the request is the *coordinator*. All other threads are *parked*: they
//! wait on a futex until they are scheduled. The coordinator makes each of them save its registers,
//! one at a time, and saves its own last.
#![allow(unsafe_code, reason = "passes the kernel between threads")]

use super::{report_frozen, thaw};
use crate::preload::prelude::*;
use crate::preload::sys::advice::Advice;
use crate::preload::sys::continuation::Continuation;
use crate::preload::sys::fs::OwnedFd;
use crate::preload::sys::{kill_program, rights, stash};
use crate::preload::task::link;
use crate::preload::task::scheduler::Parking;
use crate::protocol::{Freezing, FrozenProcess};

impl Task {
    /// Turns the program into a checkpoint. Returns in each branch, or immediately if the program
    /// cannot be frozen.
    ///
    /// The calling thread may have already exited as far as the program can see. In that case it
    /// does not exist in a branch, and `restore_process` schedules the next thread in its place.
    #[cold]
    pub fn freeze(&mut self) {
        if let Some(reason) = self.obstacle_to_freezing() {
            let reason = reason.into();
            return link::send(&Freezing::Refused { reason });
        }
        self.reveal_standbys();
        link::send(&Freezing::Started {
            processes: self.frozen_processes(),
            segments: self.segment_tickets().len() as u32,
        });
        // Hand the file of each System V shared memory segment to the simulator.
        for ticket in self.segment_tickets() {
            let file = stash::take(ticket);
            let sent = file.and_then(|file| rights::send(reserved::LINK, ticket, file.0, 0));
            sent.unwrap_or_else(|_| kill_program());
        }
        for tid in self.threads.keys().copied().collect::<Vec<_>>() {
            if tid != self.tid {
                self.freezer.current = tid;
                let saved = Parking::at(&self.freezer.saved);
                // SAFETY: this thread parks next.
                unsafe { Parking::of(&self.threads[&tid]).request_save(self) };
                // SAFETY: the word is never freed.
                unsafe { saved.park(self) };
            }
        }
        let Some(parking) = self.threads.get(&self.tid).map(Parking::of) else {
            report_frozen();
            exit_thread();
        };
        self.freezer.current = self.tid;
        self.save_thread();
        // Wait until all processes of the branch are restored.
        // SAFETY: a thread's entry outlives its native thread.
        unsafe { parking.park(self) };
    }

    /// Describes why the program cannot be frozen now, or returns `None` if it can.
    fn obstacle_to_freezing(&self) -> Option<&'static str> {
        let caller = native!(gettid).unwrap_or(0) as i32;
        let mut threads = self.threads.iter();
        if !self.link.started {
            Some("the program has not started")
        } else if self.threads.values().any(|it| it.wait == Wait::Vfork) {
            Some("a process is between vfork and execve")
        } else if threads.any(|(tid, it)| it.native_id == caller && *tid != self.tid) {
            Some("a process has just ended outside the simulation")
        } else if stash::count() != Ok(self.segment_tickets().len()) {
            Some("an open file is in transit over a Unix socket")
        } else {
            None
        }
    }

    /// Describes each process that has a live thread, for the simulator.
    fn frozen_processes(&self) -> Vec<FrozenProcess> {
        let is_native = |file: &FileId| matches!(self.files[file].kind, Kind::Native(_));
        let mut frozen = Vec::new();
        for (&pid, process) in &self.processes {
            if let Some((_, thread)) = self.threads_of(pid).next() {
                let descriptors = process.descriptors.iter().map(|(fd, file)| (*fd, *file));
                frozen.push(FrozenProcess {
                    pid,
                    native_thread: thread.native_id,
                    descriptors: descriptors.filter(|(_, file)| is_native(file)).collect(),
                });
            }
        }
        frozen
    }

    /// Saves the calling thread after the coordinator has selected it. Returns in each branch.
    #[cold]
    pub fn save_thread(&mut self) {
        Continuation::save(|continuation| suspend(self, continuation));
    }
}

/// Runs in a thread that has saved itself. The first thread of a process serves requests to fork,
/// and returns in each fork. Any other thread exits.
fn suspend(task: &mut Task, continuation: Continuation) {
    let tid = task.freezer.current;
    let Some(thread) = task.threads.get_mut(&tid) else {
        kill_program()
    };
    thread.continuation = continuation;
    let pid = thread.pid;
    let is_first = task.threads_of(pid).next().map(|(first, _)| first) == Some(tid);
    let control = is_first.then(|| {
        let prepared = Advice::lift_all().and_then(|lifted| {
            task.target(pid)?.image.lifted_advice = lifted;
            open_control_socket(pid)
        });
        prepared.unwrap_or_else(|_| kill_program())
    });
    // The coordinator is saved last and reports to the simulator. Any other thread wakes the
    // coordinator.
    if tid == task.tid {
        report_frozen();
    } else {
        // SAFETY: this thread accesses the kernel again only in a fork, which has its own.
        unsafe { Parking::at(&task.freezer.saved).unpark(task) };
    }
    match control {
        Some(control) => thaw::serve(task, control, tid),
        None => exit_thread(),
    }
}

/// Creates the socket on which the process `pid` receives requests to fork, and hands its other end
/// to the simulator.
fn open_control_socket(pid: Pid) -> SysResult<OwnedFd> {
    let mut pair = [0i32; 2];
    native!(socketpair, AF_UNIX, SOCK_STREAM, 0, &raw mut pair)?;
    let [own, other] = pair.map(OwnedFd);
    rights::send(reserved::LINK, pid as u64, other.0, 0)?;
    Ok(own)
}

/// Ends the native thread, and leaves its stack in memory.
fn exit_thread() -> ! {
    loop {
        let _ = native!(exit);
    }
}
