//! The watches and the event queue of an `inotify` instance.

use crate::abi::{errno::*, *};
use crate::preload::sys::SysResult;
use crate::preload::sys::fs::InodeKey;
use std::collections::{BTreeMap, VecDeque};

/// Linux's default for `max_queued_events`.
const MAX_QUEUED_EVENTS: usize = 16384;

/// An `inotify` instance: its watches and its unread events.
#[derive(Default)]
pub struct Inotify {
    /// The watch descriptor and event mask of each watched inode.
    pub watches: BTreeMap<InodeKey, (u32, u32)>,
    /// The most recently assigned watch descriptor.
    pub last_watch: u32,
    /// Encoded `struct inotify_event` records.
    queue: VecDeque<Vec<u8>>,
    /// The total size of the records in `queue`.
    bytes: usize,
    /// The number of events ever queued. Edge-triggered `epoll` uses it to detect new events.
    pub event_count: u64,
}

impl Inotify {
    /// Returns the size of the queued events, in bytes.
    pub fn available(&self) -> usize {
        self.bytes
    }

    /// Dequeues as many whole events as fit in `capacity` bytes.
    pub fn read(&mut self, capacity: usize) -> SysResult<Vec<u8>> {
        if self.queue.front().ok_or(EAGAIN)?.len() > capacity {
            return Err(EINVAL);
        }
        let mut bytes = Vec::new();
        while self
            .queue
            .front()
            .is_some_and(|event| bytes.len() + event.len() <= capacity)
        {
            bytes.extend(self.queue.pop_front().unwrap_or_default());
        }
        self.bytes -= bytes.len();
        Ok(bytes)
    }

    /// Queues an event, or `IN_Q_OVERFLOW` if the queue is full.
    pub fn push(&mut self, watch: u32, mask: u32, cookie: u32, name: &[u8]) {
        if self.queue.len() >= MAX_QUEUED_EVENTS && mask != IN_Q_OVERFLOW {
            return self.push(u32::MAX, IN_Q_OVERFLOW, 0, b"");
        }
        let length = if name.is_empty() {
            0
        } else {
            (name.len() + 1).next_multiple_of(16)
        };
        let mut event = [watch, mask, cookie, length as u32]
            .map(u32::to_ne_bytes)
            .concat();
        event.extend(name);
        event.resize(16 + length, 0);
        // Linux merges identical consecutive events.
        if self.queue.back() != Some(&event) {
            self.bytes += event.len();
            self.event_count += 1;
            self.queue.push_back(event);
        }
    }

    /// Removes the watch on a file, and queues `IN_IGNORED` for that watch.
    pub fn remove(&mut self, key: InodeKey) {
        if let Some((watch, _)) = self.watches.remove(&key) {
            self.push(watch, IN_IGNORED, 0, b"");
        }
    }
}
