//! Emulates System V IPC: shared memory, semaphores and message queues. The objects are private to
//! one simulated host, and are destroyed when that host exits or crashes.

mod queues;
mod segments;
mod semaphores;
mod table;

use table::Table;

/// All System V objects of a host.
#[derive(Default)]
pub struct Ipc {
    segments: Table<segments::Segment>,
    semaphores: Table<Vec<semaphores::Semaphore>>,
    queues: Table<queues::Queue>,
}
