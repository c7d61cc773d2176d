//! The protocol between the simulator and the shim. Both sides are compiled from this module.
//!
//! Messages are length-prefixed frames on a Unix socket. The shim sends a status once its heap
//! exists, and another in response to the simulator's [`Setup`]. A status is an error number, which
//! is 0 on success, and a description that may be empty. After that, each step is one [`Request`]
//! followed by one or more [`Report`]s.
//! `checkpoint.rs` describes the messages of checkpoints.

mod checkpoint;
mod codec;
mod container;
pub mod dns;
mod files;
mod frames;
mod host;
pub mod inspection;
mod messages;
mod pod;
mod preemption;
#[cfg(not(preloaded))]
mod public_events;
mod ranges;
mod relocation;
mod standby;
mod threads;

pub use checkpoint::{Freezing, FrozenProcess, InodeKey, LockCall, Restore};
pub use codec::{Field, frame};
pub use container::{END_OF_FAILED_CHECK, END_OF_PROBE, Probe, Root, STUB_PREFIX};
pub use files::{ALL_FILES, FileEvent, PAGE_BYTES, SECTOR_BYTES, WHOLE_FILE};
pub use frames::{DiskSetup, Mount};
pub use host::{Boot, Epoch, IpFamily, ipv6_address};
pub use messages::{Control, Event, Input, Output, RECEIVE_WINDOW, TIME_WAIT_NS};
pub use preemption::{
    CodeSite, CodeSites, Preemption, Query, ScriptedPreemption, SiteName, hash_name,
    source_location,
};
pub use ranges::Ranges;
pub use relocation::Relocation;

pub use container::Container;
pub use frames::{Report, Request, Resume, Setup};
pub use pod::{Kubelet, LIVENESS, PodProbe, READINESS, STARTUP};
pub use preemption::Analysis;
pub use standby::{AGENT_CLASS, Invocation, Standby};
pub use threads::ThreadState;

/// A [`watch`] word that the shim sets to 1 if a real disk is full.
pub const DISK_FULL: usize = 52;
/// Like [`DISK_FULL`], if a `noexec` mount keeps code from running.
pub const NOEXEC: usize = 56;
/// Like [`DISK_FULL`], if Linux refuses another process or thread.
pub const NO_PROCESSES: usize = 60;

/// Maximum number of bytes on a connection that are sent but not yet read.
pub const WINDOW: usize = 256 << 10;

/// The `limit` of an [`Event::LimitReached`] that reports a failed allocation.
pub const MEMORY_LIMIT: &str = "zabsim's limit on memory (`memory_mib`)";

/// The address at which every process maps the shim's heap. It is just below the executable, where
/// the sanitizers expect application memory.
pub const HEAP_ADDRESS: usize = 0x5500_0000_0000;

/// The size of the file that backs the shim's heap. Untouched pages cost nothing, and most programs
/// use less than a megabyte.
pub const HEAP_BYTES: usize = 512 << 20;

/// The number of descriptors of each process, including those that the shim reserves.
pub const DESCRIPTORS: u64 = 4096;

/// The initial wall clock, January 1, 2026, in nanoseconds since 1970.
pub const EPOCH_NS: u64 = 1_767_225_600_000_000_000;

/// glibc's dynamic linker, which can run the shim as an executable.
pub const LINKER: &str = "/lib64/ld-linux-x86-64.so.2";

/// Byte offsets of the 32-bit words that the shim shares with the simulator's watchdog, which
/// detects a program that has stopped making system calls.
pub mod watch {
    /// A counter that changes with every system call.
    pub const CALLS: usize = 0;
    /// Set by the watchdog to the value of [`CALLS`] at which it saw no progress.
    pub const STALLED_AT: usize = 4;
    /// The native ID of the running process.
    pub const PROCESS: usize = 8;
    /// The native ID of the running thread.
    pub const THREAD: usize = 12;
    /// Set by the watchdog to 1 plus the wait status if the running process has disappeared.
    pub const LOST: usize = 16;
    /// Set by the watchdog to 1 if the stalled thread has exceeded the CPU time limit.
    pub const HUNG: usize = 20;
    /// Set by the watchdog to the CPU time of the stall, in milliseconds.
    pub const STALLED_MS: usize = 24;
    /// Set by the shim to 1 if its heap is full, because it then cannot allocate a report.
    pub const HEAP_FULL: usize = 28;
    /// Set by the shim to 1 if a process cannot map the heap.
    pub const HEAP_UNMAPPED: usize = 32;
    /// The descriptor of the shared memory in every process.
    pub const FILE: i32 = 4093;
}
