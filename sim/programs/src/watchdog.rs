//! Detects a program that has stopped making system calls.
//!
//! The watchdog reads a call counter from memory that it shares with the shim inside the program.
//! It measures a stall in CPU time rather than elapsed time, so load on the machine cannot trigger
//! it. A thread that is blocked in Linux uses no CPU time, so the watchdog instead counts the
//! consecutive checks that find the thread blocked.

use crate::machine_problem;
use crate::step::End;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::time::Duration;
use zabsim_shim::protocol::watch::{
    CALLS, FILE, HEAP_FULL, HEAP_UNMAPPED, HUNG, LOST, PROCESS, STALLED_AT, STALLED_MS, THREAD,
};
use zabsim_shim::protocol::{DISK_FULL, HEAP_BYTES, NO_PROCESSES, NOEXEC};

/// The time between checks while the program sends nothing.
pub const INTERVAL: Duration = Duration::from_millis(20);
/// The number of consecutive checks for which a thread may be blocked in Linux before the program
/// is ended. This is about 30 seconds.
const MAX_BLOCKED_CHECKS: u32 = 1500;

/// Monitors the progress of one program.
#[derive(Debug)]
pub struct Watchdog {
    /// The native ID of the program's first process.
    first_pid: i32,
    /// The shim's shared memory, or `None` if it is not open.
    memory: Option<File>,
    /// The call counter at the previous check, or `None` if there has been no check since `reset`.
    calls: Option<i32>,
    /// The current stall, or `None` if none has been detected.
    stall: Option<Stall>,
}

/// A period without progress.
#[derive(Debug)]
struct Stall {
    /// The call counter and the native ID of the running thread. The stall ends when either
    /// changes.
    position: [i32; 2],
    /// The thread's CPU time at the start of the period.
    start: Duration,
    /// The CPU time since `start` at which to interrupt the thread next.
    next_interrupt: Duration,
    /// The number of consecutive checks that found the thread blocked in Linux.
    blocked_checks: u32,
}

fn signal(process: i32, signal: Signal) {
    let _ = Pid::from_raw(process).map(|process| kill_process(process, signal));
}

impl Watchdog {
    pub fn new(first_pid: i32) -> Self {
        Self {
            first_pid,
            memory: None,
            calls: None,
            stall: None,
        }
    }

    /// Opens the shared memory, which exists once the shim has sent its first status.
    pub fn attach(&mut self) {
        let path = format!("/proc/{}/fd/{FILE}", self.first_pid);
        self.memory = File::options().read(true).write(true).open(path).ok();
    }

    /// Uses `memory` as the shared memory.
    #[cfg(target_os = "linux")]
    pub fn attach_to(&mut self, memory: File) {
        self.memory = Some(memory);
    }

    /// Forgets earlier checks. Call this before waiting for each message.
    pub fn reset(&mut self) {
        (self.calls, self.stall) = (None, None);
    }

    /// Reads a word of the shared memory. Returns `None` if the memory is unavailable.
    fn read(&self, offset: usize) -> Option<i32> {
        let mut bytes = [0; 4];
        self.memory
            .as_ref()?
            .read_exact_at(&mut bytes, offset as u64)
            .ok()?;
        Some(i32::from_le_bytes(bytes))
    }

    fn write(&self, offset: usize, value: i32) -> Option<()> {
        self.memory
            .as_ref()?
            .write_all_at(&value.to_le_bytes(), offset as u64)
            .ok()
    }

    /// Explains why a native signal killed a process. The program's own signals and crashes are
    /// emulated, so the cause is the shim or the machine. Reports a problem of the machine.
    pub fn explain_native_kill(&self, signal: i32) -> End {
        let reported = |problem: String| {
            machine_problem::report(&problem);
            problem
        };
        let heap = format!("the shim's {} MiB heap", HEAP_BYTES >> 20);
        End::Unknown(if self.read(HEAP_FULL) == Some(1) {
            format!("{heap}, which holds unread pipe and socket data, is full")
        } else if self.read(HEAP_UNMAPPED) == Some(1) {
            format!("a process cannot map {heap}; raise its `ulimit -v`")
        } else if self.read(DISK_FULL) == Some(1) {
            reported(machine_problem::full_disk())
        } else if self.read(NOEXEC) == Some(1) {
            reported(machine_problem::noexec())
        } else if self.read(NO_PROCESSES) == Some(1) {
            reported("the machine allows no more processes or threads; use fewer jobs".into())
        } else {
            machine_problem::check_signal(signal)
        })
    }

    /// Handles the end of a native process other than the first. If that process had the running
    /// thread, all remaining threads are waiting to be scheduled and cannot notice its end. The
    /// watchdog then asks the first process to clean up.
    pub fn process_ended(&self, process: i32, status: i32) {
        if self.read(PROCESS) == Some(process) && self.write(LOST, status + 1).is_some() {
            signal(self.first_pid, Signal::WINCH);
        }
    }

    /// Checks whether the running thread makes progress. `limit` is the CPU time that the thread
    /// may use between two system calls. Returns how the program ends if the thread is stuck and
    /// the shim cannot report that itself.
    pub fn check(&mut self, limit: Duration) -> Option<End> {
        // Most checks find progress, and then need not read `/proc`.
        let calls = self.read(CALLS)?;
        if self.calls.replace(calls) != Some(calls) {
            return None;
        }
        let (process, thread) = (self.read(PROCESS)?, self.read(THREAD)?);
        let file = |name| fs::read_to_string(format!("/proc/{process}/task/{thread}/{name}")).ok();
        // Ignore stalls while a debugger is attached. The debugger slows the thread down, and would
        // intercept the traps with which the shim single-steps it.
        if !file("status")?.contains("\nTracerPid:\t0\n") {
            self.stall = None;
            return None;
        }
        let used = Duration::from_nanos(file("schedstat")?.split(' ').next()?.parse().ok()?);
        let position = [calls, thread];
        let Some(stall) = self
            .stall
            .as_mut()
            .filter(|stall| stall.position == position)
        else {
            self.stall = Some(Stall {
                position,
                start: used,
                next_interrupt: INTERVAL / 2,
                blocked_checks: 0,
            });
            return None;
        };
        // The thread is blocked if its state is sleeping (S), waiting for disk (D) or zombie (Z).
        if file("stat")?
            .rsplit(") ")
            .next()?
            .starts_with(['S', 'D', 'Z'])
        {
            stall.blocked_checks += 1;
            return (stall.blocked_checks > MAX_BLOCKED_CHECKS).then(|| {
                let call = file("syscall").unwrap_or_else(|| "unknown".into());
                End::Blocked(format!(
                    "system call {}",
                    call.split(' ').next().unwrap_or_default()
                ))
            });
        }
        stall.blocked_checks = 0;
        let stalled = used.saturating_sub(stall.start);
        // The shim normally reports a hang itself once the stall exceeds `limit`. Report the hang
        // here only after a further `limit` of CPU time, or one second if that is longer.
        if stalled > limit.saturating_add(limit.max(Duration::from_secs(1))) {
            return Some(End::Hung {
                thread: file("comm")?.trim_end().to_owned(),
                stack: String::new(),
            });
        }
        if stalled > stall.next_interrupt.min(limit) {
            stall.next_interrupt = stalled * 5 / 4;
            // Interrupt the thread. The shim then looks for a spin loop, or reports a hang with the
            // thread's stack if `limit` is exceeded.
            self.write(HUNG, i32::from(stalled > limit))?;
            self.write(STALLED_MS, stalled.as_millis() as i32)?;
            self.write(STALLED_AT, calls)?;
            signal(process, Signal::URG);
        }
        None
    }
}
