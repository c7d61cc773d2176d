//! The poll events and wakeup counters that all kinds of file have in common.

use crate::abi::*;

/// The poll events that mean that a read will not block.
pub const READABLE: u32 = EPOLLIN | EPOLLRDNORM;

/// The poll events that mean that a write will not block.
pub const WRITABLE: u32 = EPOLLOUT | EPOLLWRNORM;

/// Returns `events` if `condition` holds, or else 0.
pub fn events_if(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}

/// Counts the wakeups of readers and writers, for edge-triggered `epoll`.
#[derive(Clone, Copy, Default)]
pub struct Edges {
    pub read: u64,
    pub write: u64,
}

impl Edges {
    pub fn wake_both(&mut self) {
        self.read += 1;
        self.write += 1;
    }
}
