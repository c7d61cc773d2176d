//! The simulated disk's faults, and its records of files.

use crate::preload::sys::fs::InodeKey;
use crate::protocol::Ranges;
use std::collections::BTreeMap;

/// A file on the host's disk that a process has mapped with `MAP_SHARED`.
#[derive(Default)]
pub struct MappedFile {
    /// The native path when the file was last mapped.
    pub path: Vec<u8>,
    /// Whether a mapping has been writable.
    pub is_written: bool,
    /// Whether a sync of the file has failed since the last `msync`.
    pub has_sync_error: bool,
}

/// The state of the tapped files that are the program's logs.
#[derive(Default)]
pub struct Logs {
    /// For each stream, the bytes that were reported although the full disk rejected them.
    pub unwritten: BTreeMap<u32, Vec<u8>>,
    /// The stream of each log that has been opened, by its visible path without links.
    pub streams: BTreeMap<Vec<u8>, u32>,
}

/// The state of the simulated disk, including the faults that the simulator has injected.
#[derive(Default)]
pub struct Disk {
    /// The minimum and maximum additional latency of an fsync, in nanoseconds.
    pub sync_delay: (u64, u64),
    /// The minimum and maximum additional latency of a write, in nanoseconds.
    pub write_delay: (u64, u64),
    pub next_sync_fails: bool,
    pub is_full: bool,
    pub logs: Box<Logs>,
    /// The number of reads that succeed before one returns wrong data, or `None` if all succeed.
    pub reads_before_bad: Option<u32>,
    /// The duration of the current call's changes, in nanoseconds. It passes when the call returns.
    pub unpaid_ns: u64,
    pub mapped: BTreeMap<InodeKey, MappedFile>,
    /// The ranges that have blocks, for each file that the program has changed.
    pub allocated: BTreeMap<InodeKey, Ranges>,
    /// The serial number of the most recently preserved file. A removed or replaced file is
    /// preserved under its serial number, so that the simulator can restore it after a crash.
    pub last_preserved: u32,
    /// The number of links of each file among the preserved files, or `None` until it is needed.
    pub preserved_links: Option<BTreeMap<InodeKey, u64>>,
}
