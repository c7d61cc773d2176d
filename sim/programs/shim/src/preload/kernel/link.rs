//! The state of the current step, which `task/link.rs` defines.

use crate::protocol::Report;
use std::collections::BTreeSet;

/// The state of the current step and its unsent report.
#[derive(Default)]
pub struct Link {
    /// The earliest virtual time at which an input can arrive.
    pub horizon_ns: u64,
    /// A virtual time that the simulator is known to have reached.
    pub reached_ns: u64,
    /// Whether the simulator may start the next step before it has reached the step's time, which
    /// it does if a thread is still running.
    pub may_resume_early: bool,
    /// The line or request at which a debugger stops a thread, if any.
    pub hold: Option<Box<Hold>>,
    /// Whether the first step has begun.
    pub started: bool,
    /// The system call that the running thread is executing, if any.
    pub call: Option<u32>,
    /// Lower bound on the network's round-trip time, in nanoseconds. After the program sends data,
    /// it can run for this long before a response could arrive.
    pub round_trip: u64,
    /// The outputs and events that have not been sent yet.
    pub report: Report,
    /// The approximate size of `report`, in bytes.
    pub report_bytes: usize,
    /// The numbers of threads and descriptors in the latest `Event::Resources`.
    pub resources: (u32, u32),
    /// The size of the text in all reports of this step, in bytes.
    pub text_bytes: usize,
    /// The encoded events that `queue_event_once` has already reported.
    pub reported: BTreeSet<Vec<u8>>,
}

/// The kind of step at which a thread stops.
#[derive(PartialEq, Eq)]
pub enum HeldStep {
    Line,
    Request,
    /// A change of a file whose name starts with these bytes.
    File(Vec<u8>),
}

/// The progress toward the step that `Control::Hold` or `Control::HoldAtFile` names.
pub struct Hold {
    pub step: HeldStep,
    /// The time from which such steps count.
    pub from_ns: u64,
    /// The number of those that have yet to pass.
    pub skipped: u32,
    /// The thread that was stopped, or `None` until then.
    pub thread: Option<i32>,
    /// Whether that thread has yet to stop, at the end of its system call.
    pub is_due: bool,
}

impl Hold {
    /// The time for which the thread stops, in nanoseconds: one hour.
    pub const NS: u64 = 3_600 * 1_000_000_000;
}
