//! Runs the part of a start that is the same every time, and then *pauses*. The simulator keeps a
//! checkpoint of that pause as a *start image*, and forks it for later starts.
//!
//! Before the pause, the host has a fixed seed, clock and address. No code of the program may
//! observe them, change anything, or read a file of the host:
//!
//! - A JVM loads classes without initializing them (`standby.rs`).
//! - Python executes the program, and pauses before its first such system call (`python.rs`).
//!
//! The shim reports each path that was looked up, so that the simulator can discard a stale image.

mod mersenne_twister;
mod paths;
mod python;
mod standby;

use super::prelude::*;

impl Task {
    /// Pauses, and returns in each start with its own seed, clocks and files.
    pub fn pause_for_image(&mut self) {
        let position = self.entropy_position();
        self.fs.forget_metadata();
        self.queue_event(Event::Paused {});
        self.end_step(self.now);
        self.entropy = self.entropy_at(position);
        self.link.reached_ns = self.now;
        self.process().started = self.read_clock(Clock::Monotonic);
    }

    /// Whether the host has yet to pause, and is running a program's executable.
    pub fn awaits_image(&self) -> bool {
        self.startup.python.is_some() || self.is_standby()
    }

    /// Keeps a system call from making the image invalid. Returns its result if it must not
    /// execute.
    pub fn guard_image(&mut self, call: usize, a: [usize; 6]) -> Option<SysResult> {
        if self.is_standby() {
            return self.guard_standby_call(call, a);
        }
        self.guard_python_call(call, a);
        None
    }
}
