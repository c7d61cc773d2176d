//! Classifies the result of each system call for `kernel/failures.rs`, and describes the call that
//! a spinning thread repeats.
#![allow(non_upper_case_globals, reason = "system calls keep their Linux names")]

use super::path_calls::{PathArgument, first_path};
use crate::abi::nr::*;
use crate::preload::kernel::failures::{Failure, Moment, Reason};
use crate::preload::prelude::*;
use crate::protocol::hash_name;

/// Whether a successful call can belong to any loop, and so shows no progress.
fn is_bookkeeping(call: usize) -> bool {
    let polls = [poll, ppoll, select, pselect6];
    let epolls = [epoll_wait, epoll_pwait, epoll_pwait2, epoll_ctl];
    let sockets = [socket, close, getsockopt, setsockopt, fcntl, ioctl];
    let addresses = [getsockname, getpeername];
    let threads = [futex, sched_yield, rt_sigprocmask, getpid, gettid];
    let clocks = [clock_gettime, gettimeofday, time];
    let memory = [mmap, munmap, mprotect, madvise, brk];
    let groups: [&[usize]; 7] = [
        &polls, &epolls, &sockets, &addresses, &threads, &clocks, &memory,
    ];
    groups.iter().any(|group| group.contains(&call))
}

/// Returns the [`Failure::subject`] of a call with the arguments `a`.
fn subject(call: usize, a: [usize; 6], reason: Reason) -> u64 {
    let (directory, path) = match first_path(call, &a) {
        Some(PathArgument::Name { directory, at, .. }) => (directory, at),
        _ if matches!(call, newfstatat | statx) => (a[0] as i32, a[1]),
        // The first argument of a poll may be a new address each time.
        _ if reason == Reason::HangUp => return 0,
        _ => return a[0] as u64,
    };
    hash_name(&user::string(path).unwrap_or_default()) ^ directory as u64
}

fn describe(failure: Failure) -> String {
    let call = call_name(failure.call).unwrap_or("a system call");
    match failure.reason {
        Reason::EndOfStream => format!("{call} on a closed socket or pipe"),
        Reason::HangUp => format!("{call}, which reports a closed socket or pipe"),
        Reason::Error(error) | Reason::Broken(error) => {
            let name = error_name(error).map_or(format!("error {}", error.0), String::from);
            format!("{call}, which fails with {name}")
        }
    }
}

impl Task {
    /// Notes that a poll reports a file with this `readiness`.
    pub(super) fn observe_ready_file(&mut self, readiness: u32) {
        if readiness & (EPOLLRDHUP | EPOLLHUP | EPOLLERR | POLLNVAL) != 0 {
            self.thread().failures.has_polled_hang_up = true;
        }
    }

    /// Records the result of a call that has slept for `slept_ns`. If the thread spins, reports the
    /// call and sets `Scheduler::spinner`.
    pub(super) fn detect_spinning(
        &mut self,
        (call, a): (usize, [usize; 6]),
        result: SysResult,
        slept_ns: u64,
    ) {
        let Some(limit_ns) = self.setup.spin_limit_ns else {
            return;
        };
        let reason = self.failure_reason(call, a, result);
        if self.thread().failures.has_streak() && (reason.is_none() || slept_ns > 0) {
            let is_print = matches!(call, write | writev) && self.is_console(a[0] as i32);
            let is_work = result.is_ok() && !is_print && !is_bookkeeping(call);
            self.thread().failures.record_success(is_work, slept_ns);
        }
        let Some(reason) = reason else { return };
        let failure = Failure {
            call,
            subject: subject(call, a, reason),
            reason,
        };
        let now = Moment {
            virtual_ns: self.now,
            cpu_ns: self.read_clock(Clock::ThreadCpu(self.tid)),
        };
        if !self.thread().failures.has_streak() {
            let pid = self.pid;
            let mut siblings = self.threads.values_mut().filter(|thread| thread.pid == pid);
            let inherited = siblings.find_map(|thread| thread.failures.hand_over(failure, now));
            self.thread().failures = inherited.unwrap_or_default();
        }
        let failures = &mut self.thread().failures;
        // The loop may be waiting for a preempted thread, which is not the program's fault.
        if failures.record_failure(failure, now, limit_ns) && self.preempted_until() == 0 {
            self.scheduler.spinner = Some(self.tid);
            let call = describe(failure);
            self.queue_event(Event::Spins { call });
        }
    }

    /// Returns why a call has failed, or `None` if it has succeeded or only found nothing ready.
    fn failure_reason(&mut self, call: usize, a: [usize; 6], result: SysResult) -> Option<Reason> {
        let has_polled_hang_up = std::mem::take(&mut self.thread().failures.has_polled_hang_up);
        match result {
            Err(EAGAIN | EINTR | ETIMEDOUT | EINPROGRESS | EALREADY | ENOMSG) => None,
            // A long computation may poll for a file between its steps.
            Err(ENOENT) => None,
            Err(RESTART | ALWAYS_RESTART) => None,
            Err(_) if call == futex => None,
            Err(error @ (EPIPE | EBADF | ENOTCONN | ENOTSOCK)) => Some(Reason::Broken(error)),
            Err(error) => Some(Reason::Error(error)),
            Ok(0) if matches!(call, read | readv | recvfrom | recvmsg) => {
                let file = self.file_id(a[0] as i32).ok()?;
                let is_closed = self.readiness(file, self.tid) & (EPOLLRDHUP | EPOLLHUP) != 0;
                is_closed.then_some(Reason::EndOfStream)
            }
            Ok(_) => has_polled_hang_up.then_some(Reason::HangUp),
        }
    }
}
