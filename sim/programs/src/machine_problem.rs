//! Remembers that the real machine has disturbed a run, which then must have no verdict.
//!
//! Such a problem can surface anywhere, including in code that has a fallback, such as a compiler
//! or a cache. The fallback would silently give a different run. Each run has its own thread, so
//! the thread keeps the first problem until the run ends.

use rustix::fs::{StatVfsMountFlags, statvfs};
use rustix::io::Errno;
use rustix::process::Signal;
use std::cell::RefCell;
use std::path::Path;
use std::{env, io};

/// A disk with less free space counts as full. Writes can fail before the last block is used.
pub const FREE_BYTES_MIN: u64 = 256 << 10;

thread_local! {
    static PROBLEM: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records `problem`, which names the cause and the fix, unless there is an earlier one.
pub fn report(problem: &str) {
    PROBLEM.with_borrow_mut(|first| _ = first.get_or_insert_with(|| problem.into()));
}

/// Whether this thread has a problem.
pub fn is_reported() -> bool {
    PROBLEM.with_borrow(Option::is_some)
}

/// Returns this thread's problem, and forgets it.
pub fn take() -> Option<String> {
    PROBLEM.take()
}

/// Reports `error` if the machine lacks a resource, and returns whether it does.
pub fn check_error(error: &io::Error) -> bool {
    match Errno::from_io_error(error) {
        Some(Errno::NOSPC | Errno::DQUOT) => report(&full_disk()),
        Some(Errno::AGAIN | Errno::MFILE | Errno::NFILE | Errno::NOMEM) => report(&format!(
            "{error}; raise the machine's limits, or use fewer jobs"
        )),
        _ => return false,
    }
    true
}

/// Reports a full disk if `directory` has no free inode, or less than `bytes_min` of free space.
pub fn check_space(directory: &Path, bytes_min: u64) {
    let Ok(disk) = statvfs(directory) else { return };
    let blocks = match rustix::process::geteuid().is_root() {
        true => disk.f_bfree,
        false => disk.f_bavail,
    };
    // A file system without a limit has a total of 0.
    if disk.f_blocks > 0 && blocks.saturating_mul(disk.f_frsize) < bytes_min
        || disk.f_files > 0 && disk.f_ffree == 0
    {
        report(&full_disk());
    }
}

/// Describes the end of a process by `signal`. Reports it unless a process can cause that signal
/// by crashing.
pub fn check_signal(signal: i32) -> String {
    let problem = format!(
        "signal {signal} killed a process outside the simulation; \
         check the machine's free memory and seccomp policy"
    );
    let crashes = [
        Signal::ABORT,
        Signal::BUS,
        Signal::FPE,
        Signal::ILL,
        Signal::SEGV,
        Signal::TRAP,
    ];
    if crashes.iter().all(|it| it.as_raw() != signal) {
        report(&problem);
    }
    problem
}

/// Describes a real disk without space.
pub(crate) fn full_disk() -> String {
    format!(
        "a real disk is full; free some space, or move TMPDIR ({}) to a larger disk",
        env::temp_dir().display()
    )
}

/// Describes a file that cannot be executed because of its mount.
pub(crate) fn noexec() -> String {
    let directories = [
        ("TMPDIR", env::temp_dir()),
        ("XDG_CACHE_HOME", crate::cache::directory()),
    ];
    let mut problem = "a program's code is on a file system that is mounted noexec".to_string();
    for (name, path) in directories {
        if statvfs(&path).is_ok_and(|it| it.f_flag.contains(NOEXEC)) {
            problem += &format!("; set {name} to a directory other than {}", path.display());
        }
    }
    problem
}

/// Linux's `ST_NOEXEC`, which rustix does not define for other systems.
const NOEXEC: StatVfsMountFlags = StatVfsMountFlags::from_bits_retain(8);
