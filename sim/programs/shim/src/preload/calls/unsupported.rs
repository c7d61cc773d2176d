//! Refuses the calls that the shim does not implement, and decides whether one of them would
//! explain a failure of the program.
//!
//! A refused call is *suspected* for a second after its first use. Runtimes also *probe* for
//! optional calls, as libuv does for io_uring, so the suspicion ends when the calling thread shows
//! that it continues without the call. It returns if the program then prints the call's name or
//! error. In doubt a call stays suspected, because a wrong failure is worse than an undecided run.
#![allow(non_upper_case_globals, reason = "system calls keep their Linux names")]

use crate::abi::nr::*;
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::refusals::{Refusal, Refusals};
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::preload::sys::user::Buffers;

/// The time after its first use for which a call can be suspected, in nanoseconds.
const SUSPICION_NS: u64 = SECOND;
/// The number of bytes of each write that are searched for a mention of a call.
const SEARCHED_BYTES: usize = 16 << 10;

/// The name under which a raw socket is refused.
pub const RAW_SOCKETS: &str = "raw sockets";
/// The TCP port that Java's `isReachable` tries if it cannot send a ping.
const ECHO_PORT: u16 = 7;

/// Parts of the names of the calls that a program makes for their effect. If it ignores the error,
/// it can still fail because the effect is missing.
const ESSENTIAL: [&str; 13] = [
    "multicast",
    "out-of-band",
    RAW_SOCKETS,
    "network interface",
    "mq_",
    "execve",
    "mknod",
    "mount",
    "root",
    "settime",
    "sethostname",
    "setns",
    "ctl command",
];

/// The start of the name of a refused call, and the calls that specifically replace it.
const SUBSTITUTES: [(&str, &[usize]); 6] = [
    ("io_", &[poll, ppoll, select, pselect6]),
    ("fallocate", &[pwrite64, ftruncate, fallocate]),
    ("renameat2", &[rename, renameat, renameat2]),
    ("socket family", &[socket]),
    ("netlink", &[setuid, setresuid, wait4]),
    ("clone", &[clone, fork]),
];

/// The endings of the files that a runtime reads to print a stack trace.
const CODE_FILES: [&str; 8] = [".py", ".pyc", ".class", ".jar", ".js", ".map", ".rb", ".so"];

impl Refusal {
    /// Whether the lowercase `text` names the call or its error.
    fn is_mentioned_in(&self, text: &str) -> bool {
        let descriptions: &[&str] = match self.error {
            ENOSYS => &["enosys", "function not implemented"],
            EPERM => &["eperm", "operation not permitted"],
            EINVAL => &["einval", "invalid argument"],
            _ => &["notsup", "nosupport", "not supported"],
        };
        let names: &[&str] = match self.call.starts_with("io_uring") {
            true => &["io_uring", "io-uring", "iouring"],
            false => &[&self.call],
        };
        descriptions.iter().chain(names).any(|it| text.contains(it))
    }

    fn is_replaced_by(&self, call: usize) -> bool {
        (SUBSTITUTES.iter())
            .any(|(name, calls)| self.call.starts_with(name) && calls.contains(&call))
    }
}

impl Task {
    /// Reports that the shim does not implement `call`, and fails with `error`. Pass the error that
    /// Linux returns when the feature is unavailable.
    pub fn unsupported<T>(&mut self, call: &str, error: Errno) -> SysResult<T> {
        self.queue_event_once(Event::Unsupported { call: call.into() });
        if self.setup.has_simulator {
            let (now, thread) = (self.now, self.tid);
            let Refusals {
                first_use_ns,
                recent,
                ..
            } = &mut *self.refusals;
            recent.retain(|it| it.thread != thread || it.call != call);
            recent.push(Refusal {
                call: call.into(),
                error,
                thread,
                until_ns: *first_use_ns.entry(call.into()).or_insert(now) + SUSPICION_NS,
                is_suspected: true,
            });
            self.report_suspect();
        }
        Err(error)
    }

    /// Updates the suspicions after `call`, with the arguments `a`, has succeeded with `result`.
    pub(super) fn observe_fallback(&mut self, call: usize, a: [usize; 6], result: usize) {
        if self.refusals.recent.is_empty() {
            return;
        }
        let written = match call {
            write => Ok(Buffers::single(a[1], a[2])),
            writev => Buffers::vector(a[1], a[2]),
            _ => Err(EINVAL),
        };
        let bytes = written.and_then(|it| it.gather(0, result.min(SEARCHED_BYTES)));
        let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).to_ascii_lowercase();
        let (thread, continues) = (self.tid, self.starts_other_work(call, a, result));
        for refusal in &mut self.refusals.recent {
            if refusal.thread == thread && (continues || refusal.is_replaced_by(call)) {
                refusal.is_suspected = ESSENTIAL.iter().any(|it| refusal.call.contains(it));
            } else if !text.is_empty() {
                refusal.is_suspected |= refusal.is_mentioned_in(&text);
            }
        }
        self.report_suspect();
    }

    /// Ends the suspicion of a raw socket if the running thread connects to `port` instead.
    pub fn observe_connection(&mut self, port: u16) {
        if port == ECHO_PORT {
            let thread = self.tid;
            (self.refusals.recent).retain(|it| it.thread != thread || it.call != RAW_SOCKETS);
            self.report_suspect();
        }
    }

    /// Whether a thread that is only reporting an error and exiting would not make this call.
    fn starts_other_work(&self, call: usize, a: [usize; 6], result: usize) -> bool {
        match call {
            epoll_create | epoll_create1 | eventfd | eventfd2 | listen | accept | accept4
            | connect | execve | exit_group => true,
            epoll_ctl => a[1] == EPOLL_CTL_ADD,
            open => self.reads_data(result as i32, a[1]),
            openat => self.reads_data(result as i32, a[2]),
            _ => false,
        }
    }

    /// Whether `fd`, which was opened with `flags`, reads the program's data or configuration.
    fn reads_data(&self, fd: i32, flags: usize) -> bool {
        flags & O_ACCMODE != O_WRONLY
            && flags & (O_APPEND | O_TRUNC) == 0
            && fs::fstat(fd).is_ok_and(|it| it.is(S_IFREG) && it.mode & 0o111 == 0)
            && self.native_file(fd, EBADF).is_ok_and(|file| {
                !matches!(file.area, Area::Machine | Area::System)
                    && !CODE_FILES
                        .iter()
                        .any(|it| file.path.ends_with(it.as_bytes()))
            })
    }

    /// Reports the most recent call that is suspected, if it has changed.
    fn report_suspect(&mut self) {
        let now = self.now;
        let Refusals {
            recent, reported, ..
        } = &mut *self.refusals;
        recent.retain(|it| it.until_ns > now);
        let suspect = recent
            .iter()
            .filter(|it| it.is_suspected)
            .max_by_key(|it| it.until_ns);
        if suspect.map(|it| &it.call) != reported.as_ref() {
            *reported = suspect.map(|it| it.call.clone());
            let call = suspect.map(|it| (it.call.clone(), it.until_ns - now));
            self.queue_event(Event::Suspected { call });
        }
    }
}
