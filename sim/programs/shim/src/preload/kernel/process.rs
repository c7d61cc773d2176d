//! The emulated state of a host's threads and processes.
//!
//! Each simulated thread or process is backed by a native one. All native processes are children of
//! the simulator and share one process group, so the program's own hierarchy exists only here.

use super::clock::Deadline;
use super::credentials::Credentials;
use super::failures::Failures;
use super::ids::{FileId, Pid};
use super::memory::{Layout, Location, SharedMapping};
use super::preemption::instrumentation::Instrumentation;
use super::signal::SignalInfo;
use crate::preload::sys::advice::Advice;
use crate::preload::sys::context::{Action, Stack};
use crate::preload::sys::continuation::Continuation;
use crate::protocol::Invocation;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU32;

/// The event that a blocked thread waits for.
#[derive(Clone, Default, PartialEq)]
pub enum Wait {
    #[default]
    Runnable,
    /// A futex, and the bit set that a wake call must match.
    Futex(Location, u32),
    /// Any of these files, each with a mask of poll events.
    Files(Vec<(FileId, u32)>),
    /// A sleep, which ends at the thread's deadline or when a signal arrives.
    Sleep,
    /// Disk latency, which ends at the thread's deadline. Signals do not interrupt it.
    Disk,
    /// A preemption, which ends at the thread's deadline. Signals do not interrupt it.
    Preempted,
    /// The next task of the JVM agent's thread.
    Agent,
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
    /// The condition that the thread was waiting for may have changed.
    #[default]
    Event,
    Timeout,
    Signal,
}

/// The emulated state of a thread.
#[derive(Default)]
pub struct Thread {
    /// The process that the thread belongs to.
    pub pid: Pid,
    /// The thread's ID in Linux.
    pub native_id: i32,
    pub name: Vec<u8>,
    /// Whether the program has set the name. Otherwise the thread has inherited it.
    pub is_named: bool,
    /// Whether the thread belongs to a JVM.
    pub is_in_jvm: bool,
    /// Whether the process's first thread created this one. In a JVM, it runs `main`.
    pub is_second: bool,
    /// The virtual time at which the thread started, in nanoseconds.
    pub started_ns: u64,
    pub wait: Wait,
    /// The virtual time at which the current wait began, or `None` if it has a timeout.
    pub untimed_since_ns: Option<u64>,
    /// The longest wait without a timeout that has ended, in nanoseconds.
    pub longest_untimed_ns: u64,
    /// Whether the thread lets the next thread that it wakes run first. A preempted thread does
    /// that, because the other thread may have waited for its lock in the meantime.
    pub yields_on_wake: bool,
    /// The number of times that the thread has passed a site in a spin loop since it last blocked.
    pub spin_passes: u64,
    pub failures: Failures,
    /// Whether the thread's current wait has been reported as part of a deadlock.
    pub is_deadlocked: bool,
    /// The text that an agent is assembling, or the class file that it is about to take.
    pub agent_buffer: Vec<u8>,
    /// When the current wait times out, or `None` if it has no timeout.
    pub deadline: Option<Deadline>,
    /// Why the last wait ended.
    pub woken: Woken,
    /// Orders futex waiters by arrival.
    pub wait_serial: u64,
    /// The native futex on which the thread waits while it is not scheduled. It is boxed to keep
    /// its address stable.
    pub parking: Box<AtomicU32>,
    /// Files that the current call keeps open, even if another thread closes their descriptors.
    pub held_files: Vec<FileId>,
    /// The last point at which the scheduler could have preempted the thread, as a virtual time in
    /// nanoseconds and an index among the points at that time.
    pub preemption_point: (u64, u64),
    /// The modeled CPU time, in nanoseconds.
    pub cpu: u64,
    /// The set of blocked signals.
    pub mask: u64,
    /// The mask to restore after a call such as `ppoll`, once signals have been delivered.
    pub saved_mask: Option<u64>,
    /// The undelivered signals that were sent to this thread.
    pub pending: Vec<SignalInfo>,
    /// The stack set by `sigaltstack`.
    pub alternate_stack: Stack,
    /// The address set by `set_tid_address`.
    pub clear_tid: usize,
    /// The address set by `set_robust_list`.
    pub robust_list: usize,
    /// The owner of the priority-inheritance futex for which the thread is waiting, if any.
    pub pi_owner: Option<Pid>,
    /// Where the thread continues in a branch. It is valid only while the program is frozen.
    pub continuation: Continuation,
}

impl Thread {
    /// Returns the same state for another native thread. The thread must hold no files.
    pub fn copy(&self) -> Thread {
        Thread {
            name: self.name.clone(),
            wait: self.wait.clone(),
            agent_buffer: self.agent_buffer.clone(),
            parking: Box::default(),
            held_files: Vec::new(),
            pending: self.pending.clone(),
            ..*self
        }
    }
}

/// The executable and address space of a process. `fork` copies it and `execve` replaces it.
#[derive(Clone, Default)]
pub struct Image {
    /// The path of the executable, as the program sees it.
    pub executable: Vec<u8>,
    /// The arguments, as consecutive C strings.
    pub arguments: Vec<u8>,
    /// The environment, as consecutive C strings.
    pub environment: Vec<u8>,
    /// The load bias if the shim mapped the executable, or `None` if the shim was preloaded.
    pub load_bias: Option<usize>,
    /// Whether the executable has the runtime of a sanitizer, such as AddressSanitizer.
    pub is_sanitized: bool,
    /// The address range of the dynamic linker that preloaded the shim.
    pub linker: std::ops::Range<usize>,
    /// The initial stack pointer.
    pub stack_start: usize,
    pub layout: Layout,
    pub shared_mappings: Vec<SharedMapping>,
    /// Shim stacks left by exited threads. New threads reuse them.
    pub free_stacks: Vec<Stack>,
    /// The `madvise` settings to apply again in a branch. Empty unless the program is frozen.
    pub lifted_advice: Vec<Advice>,
    pub instrumentation: Instrumentation,
    /// The command, if it starts a JVM that a standby could replace.
    pub invocation: Option<Invocation>,
}

/// The attributes that a child inherits.
#[derive(Clone, Default)]
pub struct Attributes {
    /// The process group.
    pub group: Pid,
    /// The POSIX session.
    pub session: Pid,
    /// The path of the working directory, as the program sees it.
    pub directory: Vec<u8>,
    pub credentials: Credentials,
    /// Soft and hard limits, indexed by resource.
    pub limits: [[u64; 2]; 16],
    pub nice: i32,
    /// The scheduling policy and priority. Like `nice` and `affinity`, they have no effect.
    pub policy: (usize, i32),
    /// The CPU affinity mask, one bit per CPU.
    pub affinity: u64,
}

/// The emulated state of a process.
#[derive(Default)]
pub struct Process {
    /// The process's ID in Linux.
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
    /// The undelivered signals that were sent to the whole process.
    pub pending: Vec<SignalInfo>,
    /// The thread that is suspended in `vfork` for this process.
    pub vfork_parent: Option<Pid>,
    /// The signal that terminates the process as soon as one of its threads is scheduled.
    pub killed_by: Option<i32>,
    /// Whether a stop signal has suspended the process.
    pub stopped: bool,
    /// Whether the process has exited and its parent has not waited for it yet.
    pub zombie: bool,
    /// A wait status that the parent has not collected yet.
    pub status: Option<i32>,
    /// The signal that the parent receives when this process exits.
    pub exit_signal: i32,
    /// The signal that this process receives when its parent exits, or 0 for none.
    pub parent_death_signal: i32,
    /// Whether the process adopts its orphaned descendants (`PR_SET_CHILD_SUBREAPER`).
    pub is_subreaper: bool,
    /// The monotonic clock when the process was created, in nanoseconds.
    pub started: u64,
    /// The modeled CPU time, in nanoseconds.
    pub cpu: u64,
    /// The CPU time of the children that were waited for, in nanoseconds.
    pub children_cpu: u64,
}
