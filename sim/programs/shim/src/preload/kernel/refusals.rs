//! The record of refused calls. `calls/unsupported.rs` defines when one is *suspected*.

use super::ids::Pid;
use crate::preload::sys::Errno;
use std::collections::BTreeMap;

/// One thread's use of an unsupported call.
pub struct Refusal {
    pub call: String,
    pub error: Errno,
    pub thread: Pid,
    /// The virtual time at which the suspicion ends at the latest, in nanoseconds.
    pub until_ns: u64,
    pub is_suspected: bool,
}

/// The unsupported calls that a program has made.
#[derive(Default)]
pub struct Refusals {
    /// The virtual time of each call's first use, in nanoseconds.
    pub first_use_ns: BTreeMap<String, u64>,
    /// The uses that can still be suspected.
    pub recent: Vec<Refusal>,
    /// The call in the latest `Event::Suspected`, if any.
    pub reported: Option<String>,
}
