//! The state of threads and processes.
//!
//! Each is backed by a native thread or process. All native processes are children of the
//! simulator and share one process group, so the program's own hierarchy exists only here.

use super::clock::Deadline;
use super::file::FileId;
use crate::preload::calls::memory::{Location, SharedMapping};
use crate::preload::calls::process::credentials::Credentials;
use crate::preload::calls::signal::SignalInfo;
use crate::preload::sys::context::{Action, Stack};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU32;

/// A simulated process or thread ID.
pub type Pid = i32;

/// The ID of the first process, as in a container.
pub const INIT: Pid = 1;

/// What a thread is blocked on.
#[derive(Default, PartialEq)]
pub enum Wait {
    #[default]
    Runnable,
    /// A futex and a bit set.
    Futex(Location, u32),
    /// Any of these files, each with a mask of poll events.
    Files(Vec<(FileId, u32)>),
    /// A sleep, which ends at the thread's deadline or when a signal arrives.
    Sleep,
    /// Disk latency, which ends at the thread's deadline. Signals do not interrupt it.
    Disk,
    /// A state change of a child process.
    Child,
    /// A change of a System V object, or the other end of a named pipe.
    Ipc,
    /// The `execve` or exit of its `vfork` child.
    Vfork,
    /// A signal from this set.
    Signal(u64),
}

/// Why a blocked thread resumed.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Woken {
    #[default]
    Event,
    Timeout,
    Signal,
}

#[derive(Default)]
pub struct Thread {
    pub pid: Pid,
    pub native_id: i32,
    pub name: Vec<u8>,
    pub wait: Wait,
    /// When the current wait times out, or `None` if it has no timeout.
    pub deadline: Option<Deadline>,
    pub woken: Woken,
    /// Orders futex waiters by arrival.
    pub wait_serial: u64,
    /// The native futex on which the thread is parked. It is boxed to keep its address stable.
    pub parking: Box<AtomicU32>,
    /// Files that the current call keeps open, even if another thread closes their descriptors.
    pub held_files: Vec<FileId>,
    /// The virtual time of the last preemption point, and its index among those at that time.
    pub preemption_point: (u64, u64),
    /// The modeled CPU time, in nanoseconds.
    pub cpu: u64,
    /// The set of blocked signals.
    pub mask: u64,
    /// The mask to restore after a call such as `ppoll`, once signals have been delivered.
    pub saved_mask: Option<u64>,
    pub pending: Vec<SignalInfo>,
    /// The stack set by `sigaltstack`.
    pub alternate_stack: Stack,
    /// The address set by `set_tid_address`.
    pub clear_tid: usize,
    /// The address set by `set_robust_list`.
    pub robust_list: usize,
    /// The owner of the priority-inheritance futex for which the thread is waiting, if any.
    pub pi_owner: Option<Pid>,
}

/// The executable and address space of a process. `fork` copies it and `execve` replaces it.
#[derive(Clone, Default)]
pub struct Image {
    pub executable: Vec<u8>,
    /// The arguments and environment, as consecutive C strings.
    pub arguments: Vec<u8>,
    pub environment: Vec<u8>,
    /// The load bias if the shim mapped the executable, or `None` if the shim was preloaded.
    pub load_bias: Option<usize>,
    /// The addresses of the dynamic linker that preloaded the shim.
    pub linker: std::ops::Range<usize>,
    pub stack_start: usize,
    pub shared_mappings: Vec<SharedMapping>,
    /// Shim stacks of threads that have exited.
    pub free_stacks: Vec<Stack>,
}

/// The attributes that a child inherits.
#[derive(Clone, Default)]
pub struct Attributes {
    pub group: Pid,
    pub session: Pid,
    /// The visible path of the working directory.
    pub directory: Vec<u8>,
    pub credentials: Credentials,
    /// Soft and hard limits, indexed by resource.
    pub limits: [[u64; 2]; 16],
    pub nice: i32,
    /// The scheduling policy and priority. Like `nice` and `affinity`, they have no effect.
    pub policy: (usize, i32),
    pub affinity: u64,
}

#[derive(Default)]
pub struct Process {
    pub native_id: i32,
    /// The parent's process ID. It is 0 for the first process and for orphans, which are reaped
    /// automatically.
    pub parent: Pid,
    /// The process that owns the address space. After `vfork`, a child uses its parent's address
    /// space.
    pub address_space: Pid,
    pub attributes: Attributes,
    pub image: Image,
    pub descriptors: BTreeMap<i32, FileId>,
    /// Signal actions, indexed by signal number.
    pub actions: Vec<Action>,
    pub pending: Vec<SignalInfo>,
    /// The thread that is suspended in `vfork` for this process.
    pub vfork_parent: Option<Pid>,
    /// The signal that terminates the process as soon as one of its threads is scheduled.
    pub killed_by: Option<i32>,
    pub stopped: bool,
    pub zombie: bool,
    /// A wait status that the parent has not collected yet.
    pub status: Option<i32>,
    /// The signal that the parent receives when this process exits.
    pub exit_signal: i32,
    pub parent_death_signal: i32,
    pub is_subreaper: bool,
    /// The monotonic clock at `fork`.
    pub started: u64,
    /// The modeled CPU time, in nanoseconds.
    pub cpu: u64,
    /// The CPU time of the children that were waited for, in nanoseconds.
    pub children_cpu: u64,
}
