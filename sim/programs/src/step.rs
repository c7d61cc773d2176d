//! The result of running a program for one step.

use zabsim_shim::protocol::Output;

/// How a program ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The first process exited with this code.
    Exited(i32),
    /// The first process was killed by this signal.
    Killed(i32),
    /// The shim, which intercepts the program's system calls, could not continue. The text gives
    /// the reason. This is not a failure of the program.
    Unknown(String),
    /// A thread exceeded the CPU time limit without making a system call.
    Hung {
        /// The thread's name.
        thread: String,
        /// The thread's call stack, innermost function first. Empty if the stack cannot be read.
        stack: String,
    },
    /// The program ran for too long in virtual time without blocking.
    Busy {
        /// The name of the running thread.
        thread: String,
        /// The thread's call stack, innermost function first. Empty if the stack cannot be read.
        stack: String,
    },
    /// The program blocked in a system call that the shim passed to Linux. The text identifies the
    /// call.
    Blocked(String),
    /// The program exceeded the output limit.
    Flooded,
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The program's outputs, with their times in nanoseconds.
    pub outputs: Vec<(u64, Output)>,
    /// The time that the program has reached, in nanoseconds. It can be slightly after the step's
    /// `until`.
    pub now: u64,
    /// The program's next deadline, or `None` if it only waits for input.
    pub wake: Option<u64>,
    /// How the program ended, or `None` if it is still running.
    pub end: Option<End>,
}
