//! Implements the calls that read clocks and sleep. All clocks show virtual time.

mod timers;

use crate::preload::kernel::clock::TICK;
use crate::preload::prelude::*;
use crate::preload::task::scheduler::CALL_COST;
use Format::{Timespec, Timeval};

/// The format of a time in the program's memory. The value is its resolution in nanoseconds.
#[derive(Clone, Copy)]
pub enum Format {
    Timespec = 1,
    Timeval = 1000,
}

impl Format {
    /// Reads the time at address `at`, in nanoseconds.
    pub fn read(self, at: usize) -> SysResult<u64> {
        let [seconds, fraction]: [u64; 2] = user::read(at)?;
        if (seconds as i64) < 0 || fraction >= SECOND / self as u64 {
            return Err(EINVAL);
        }
        Ok(seconds
            .saturating_mul(SECOND)
            .saturating_add(fraction * self as u64))
    }

    /// Splits `time`, in nanoseconds, into this format's seconds and fraction.
    pub fn encode(self, time: u64) -> [i64; 2] {
        [(time / SECOND) as i64, (time % SECOND / self as u64) as i64]
    }
}

/// Returns a `struct rusage` whose user time is `cpu` nanoseconds and whose other fields are zero.
pub fn resource_usage(cpu: u64) -> [[i64; 2]; 9] {
    let mut usage = [[0; 2]; 9];
    usage[0] = Timeval.encode(cpu);
    usage
}

impl Task {
    /// Returns the clock that a `clockid_t` refers to.
    fn clock(&self, id: usize) -> SysResult<Clock> {
        /// The bit that marks a CPU clock's ID as belonging to a thread rather than a process.
        const PER_THREAD: usize = 4;
        Ok(match id as u32 as usize {
            CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_REALTIME_ALARM | CLOCK_TAI => {
                Clock::Wall
            }
            CLOCK_MONOTONIC
            | CLOCK_MONOTONIC_RAW
            | CLOCK_MONOTONIC_COARSE
            | CLOCK_BOOTTIME
            | CLOCK_BOOTTIME_ALARM => Clock::Monotonic,
            CLOCK_PROCESS_CPUTIME_ID => Clock::ProcessCpu(self.pid),
            CLOCK_THREAD_CPUTIME_ID => Clock::ThreadCpu(self.tid),
            // A negative ID encodes the CPU clock of a specific process or thread. The bits above
            // the lowest three are the complement of its PID or TID, where 0 means the caller.
            _ => match (!(id as i32 >> 3), id & PER_THREAD != 0) {
                (0, true) => Clock::ThreadCpu(self.tid),
                (0, false) => Clock::ProcessCpu(self.pid),
                (tid, true) if self.threads.contains_key(&tid) => Clock::ThreadCpu(tid),
                (pid, false) if self.processes.contains_key(&pid) => Clock::ProcessCpu(pid),
                _ => return Err(EINVAL),
            },
        })
    }

    /// Reads the relative `timespec` at address `at`, and converts it to a deadline. A null address
    /// means no timeout.
    pub fn timeout(&self, at: usize) -> SysResult<Option<Deadline>> {
        Ok(if at == 0 {
            None
        } else {
            Some(self.after(Timespec.read(at)?))
        })
    }

    /// Converts a relative timeout to a deadline. A negative value means no timeout.
    pub fn timeout_ms(&self, milliseconds: i32) -> Option<Deadline> {
        (milliseconds >= 0).then(|| self.after(milliseconds as u64 * MILLISECOND))
    }

    /// Runs `wait` with the timeout at address `at`, and stores the remaining time there.
    pub fn with_timeout(
        &mut self,
        format: Format,
        at: usize,
        wait: impl FnOnce(&mut Self, Option<Deadline>) -> SysResult,
    ) -> SysResult {
        if at == 0 {
            return wait(self, None);
        }
        let deadline = self.after(format.read(at)?);
        let result = wait(self, Some(deadline));
        // Ignore a failed write, because Linux tolerates a timeout in read-only memory.
        let _ = user::write(at, format.encode(self.remaining(deadline)));
        result
    }

    pub fn clock_gettime(&self, clock: usize, to: usize) -> SysResult {
        user::write(to, Timespec.encode(self.read_clock(self.clock(clock)?)))
    }

    pub fn clock_getres(&self, clock: usize, to: usize) -> SysResult {
        self.clock(clock)?;
        user::write_optional(to, Timespec.encode(1))
    }

    pub fn gettimeofday(&self, to: usize, zone: usize) -> SysResult {
        user::write_optional(to, Timeval.encode(self.read_clock(Clock::Wall)))?;
        user::write_optional(zone, [0i32; 2])
    }

    pub fn time(&self, to: usize) -> SysResult {
        let seconds = self.read_clock(Clock::Wall) / SECOND;
        user::write_optional(to, seconds)?;
        Ok(seconds as usize)
    }

    /// Reads the time stamp counter, which runs at 1 GHz.
    pub fn rdtsc(&mut self) -> u64 {
        self.publish_progress();
        self.charge(1, CALL_COST);
        self.read_clock(Clock::Monotonic)
    }

    pub fn clock_nanosleep(
        &mut self,
        clock: usize,
        flags: usize,
        time: usize,
        remaining: usize,
    ) -> SysResult {
        let absolute = flags & TIMER_ABSTIME != 0;
        let deadline = self.deadline(self.clock(clock)?, Timespec.read(time)?, absolute);
        if self.block(Wait::Sleep, Some(deadline)) != Woken::Signal {
            return Ok(0);
        }
        if !absolute {
            user::write_optional(remaining, Timespec.encode(self.remaining(deadline)))?;
        }
        Err(EINTR)
    }

    pub fn times(&mut self, to: usize) -> SysResult {
        let own = self.read_clock(Clock::ProcessCpu(self.pid));
        user::write_optional(to, [own / TICK, 0, self.process().children_cpu / TICK, 0])?;
        Ok((self.read_clock(Clock::Monotonic) / TICK) as usize)
    }

    pub fn getrusage(&mut self, who: i32, to: usize) -> SysResult {
        let cpu = match who {
            RUSAGE_SELF => self.read_clock(Clock::ProcessCpu(self.pid)),
            RUSAGE_THREAD => self.read_clock(Clock::ThreadCpu(self.tid)),
            RUSAGE_CHILDREN => self.process().children_cpu,
            _ => return Err(EINVAL),
        };
        user::write(to, resource_usage(cpu))
    }
}
