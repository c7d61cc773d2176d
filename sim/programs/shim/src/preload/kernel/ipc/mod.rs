//! The state of System V shared memory, semaphores and message queues.

pub mod table;

use super::ids::Pid;
use std::collections::BTreeMap;
use table::Table;

/// All System V objects of a host.
#[derive(Default)]
pub struct Ipc {
    pub segments: Table<Segment>,
    pub semaphores: Table<Vec<Semaphore>>,
    pub queues: Table<Queue>,
}

/// A System V shared memory segment.
#[derive(Clone, Copy, Default)]
pub struct Segment {
    /// Identifies the backing file in the `stash`.
    pub ticket: u64,
    pub size: usize,
    pub creator: Pid,
    /// Whether `IPC_RMID` was called. The segment is then destroyed when the last process detaches.
    pub removed: bool,
}

/// One semaphore of a set.
#[derive(Clone, Default)]
pub struct Semaphore {
    pub value: i32,
    /// The process that last operated on the semaphore.
    pub last_pid: Pid,
    /// For each process, the amount to add to `value` when that process exits (`SEM_UNDO`).
    pub undo: BTreeMap<Pid, i32>,
}

/// A System V message queue.
#[derive(Default)]
pub struct Queue {
    /// The queued messages as (type, text), oldest first.
    pub messages: Vec<(i64, Vec<u8>)>,
    /// The total size of the queued texts.
    pub bytes: usize,
}
