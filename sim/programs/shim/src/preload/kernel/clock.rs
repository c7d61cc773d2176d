//! Derives the clocks that a program sees from virtual time, and converts timeouts to deadlines.
//! All values are in nanoseconds.

use super::Kernel;
use super::ids::Pid;

pub const MILLISECOND: u64 = 1_000_000;
pub const SECOND: u64 = 1_000_000_000;
/// The unit of `clock_t`.
pub const TICK: u64 = 10 * MILLISECOND;

/// A clock that the program can read or wait on.
#[derive(Clone, Copy, PartialEq)]
pub enum Clock {
    Monotonic,
    Wall,
    /// The CPU time of a process. CPU time is the modeled cost of system calls, so it is the same
    /// in every run.
    ProcessCpu(Pid),
    /// The CPU time of a thread.
    ThreadCpu(Pid),
}

/// A point in time on a specific clock. A deadline on the wall clock comes sooner or later if that
/// clock jumps.
#[derive(Clone, Copy)]
pub struct Deadline {
    pub clock: Clock,
    pub at: u64,
}

impl Kernel {
    pub fn read_clock(&self, clock: Clock) -> u64 {
        let running = |is_running: bool| {
            if is_running {
                self.scheduler.slice_cpu
            } else {
                0
            }
        };
        match clock {
            Clock::Monotonic => {
                let boot = &self.epoch.boot;
                (self.now.saturating_sub(boot.at_ns)).saturating_add(boot.uptime_ns)
            }
            Clock::Wall => self.now.saturating_add(self.epoch.wall_ns),
            Clock::ProcessCpu(id) => {
                self.processes.get(&id).map_or(0, |process| process.cpu) + running(id == self.pid)
            }
            Clock::ThreadCpu(id) => {
                self.threads.get(&id).map_or(0, |thread| thread.cpu) + running(id == self.tid)
            }
        }
    }

    /// Returns the deadline that is `duration` from now on the monotonic clock.
    pub fn after(&self, duration: u64) -> Deadline {
        self.deadline(Clock::Monotonic, duration, false)
    }

    /// Converts a timeout to a deadline. `time` is a clock reading if `absolute`, or else a
    /// duration.
    pub fn deadline(&self, clock: Clock, time: u64, absolute: bool) -> Deadline {
        match clock {
            _ if absolute => Deadline { clock, at: time },
            // Jumps of the wall clock do not affect relative waits.
            Clock::Wall => self.after(time),
            _ => Deadline {
                clock,
                at: self.read_clock(clock).saturating_add(time),
            },
        }
    }

    pub fn remaining(&self, deadline: Deadline) -> u64 {
        deadline.at.saturating_sub(self.read_clock(deadline.clock))
    }

    /// Whether the deadline has been reached. `None` means no deadline.
    pub fn has_passed(&self, deadline: Option<Deadline>) -> bool {
        matches!(deadline, Some(deadline) if deadline.at <= self.read_clock(deadline.clock))
    }

    /// Returns the virtual time of a deadline. Returns `u64::MAX` if there is no deadline, or if it
    /// is on a CPU clock, which does not advance while threads are blocked.
    pub fn virtual_time_of(&self, deadline: Option<Deadline>) -> u64 {
        match deadline {
            Some(Deadline { at: u64::MAX, .. }) => u64::MAX,
            Some(Deadline {
                clock: Clock::Monotonic,
                at,
            }) => {
                let boot = &self.epoch.boot;
                at.saturating_sub(boot.uptime_ns).saturating_add(boot.at_ns)
            }
            Some(Deadline {
                clock: Clock::Wall,
                at,
            }) => at.saturating_sub(self.epoch.wall_ns),
            _ => u64::MAX,
        }
    }
}
