//! The state of the thread scheduler, which is in `task/scheduler.rs`.

use super::ids::{FileId, Pid};
use super::process::{Thread, Wait, Woken};

/// The scheduler's state, apart from what it stores in each thread.
#[derive(Default)]
pub struct Scheduler {
    /// The virtual time at which to fire timers and reschedule.
    pub next_tick: u64,
    /// CPU time that has not been added to the running thread and process yet, in nanoseconds.
    pub slice_cpu: u64,
    /// A copy of the running thread's [`Thread::preemption_point`]. The vDSO functions need this
    /// value and must not access the heap, where the thread table is stored.
    pub preemption_point: (u64, u64),
    /// Whether a timer on a CPU clock is armed. If so, timers are checked after every call.
    pub has_cpu_timers: bool,
    /// The `timerfd` files, possibly including closed ones.
    pub timer_files: Vec<FileId>,
    /// Stops time and scheduling while the shim unwinds a stack for its final report, or runs a
    /// debugger's request on a parked thread.
    pub frozen: bool,
    /// The number of times that the CPU time limit has forced a preemption.
    pub forced_preemptions: u32,
    /// The virtual time for which busy waits in Python have been suspended, in nanoseconds.
    pub busy_wait_ns: u64,
    /// The number of system calls since all threads were last blocked.
    pub busy_calls: u32,
    /// The virtual time since all threads were last blocked, in nanoseconds.
    pub busy_time_ns: u64,
    /// The thread that spins on a failing call. The program ends when that call returns.
    pub spinner: Option<Pid>,
}

impl Scheduler {
    /// Forgets for how long the program has run without blocking.
    pub fn restart_busy_period(&mut self) {
        (self.busy_calls, self.busy_time_ns) = (0, 0);
    }
}

impl Thread {
    /// Returns for how long the thread has waited without a timeout at `now`, in nanoseconds.
    pub fn untimed_ns(&self, now: u64) -> u64 {
        (self.untimed_since_ns).map_or(0, |since| now.saturating_sub(since))
    }

    /// Ends the wait of this thread, which becomes runnable.
    pub fn wake(&mut self, reason: Woken) {
        (self.wait, self.deadline, self.woken) = (Wait::Runnable, None, reason);
    }
}
