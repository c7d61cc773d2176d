//! Emulates `inotify`. Watchers see only the changes that processes of the same simulated host
//! make.

use super::inodes::Identity;
use super::path::{Path, file_name};
use crate::preload::kernel::Kernel;
use crate::preload::prelude::*;
use crate::preload::sys::fs::InodeKey;
use std::collections::{BTreeMap, VecDeque};

/// Linux's default for `max_queued_events`.
const MAX_QUEUED_EVENTS: usize = 16384;

/// An `inotify` instance: its watches and its unread events.
#[derive(Default)]
pub struct Inotify {
    /// The watch descriptor and event mask of each watched inode.
    watches: BTreeMap<InodeKey, (u32, u32)>,
    /// The most recently assigned watch descriptor.
    last_watch: u32,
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
    fn push(&mut self, watch: u32, mask: u32, cookie: u32, name: &[u8]) {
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
    fn remove(&mut self, key: InodeKey) {
        if let Some((watch, _)) = self.watches.remove(&key) {
            self.push(watch, IN_IGNORED, 0, b"");
        }
    }
}

/// Adds `IN_ISDIR` to an event about a directory.
fn with_type(event: u32, file: &Identity) -> u32 {
    if file.file_type == S_IFDIR {
        event | IN_ISDIR
    } else {
        event
    }
}

impl Kernel {
    fn inotify(&mut self, id: FileId) -> SysResult<&mut Inotify> {
        match &mut self.file(id)?.kind {
            Kind::Inotify(inotify) => Ok(inotify),
            _ => Err(EINVAL),
        }
    }
}

impl Task {
    pub fn inotify_init(mut self, flags: usize) -> SysResult {
        let fd = self.open_anonymous(Kind::Inotify(Inotify::default()), flags)?;
        let id = self.file_id(fd as i32)?;
        self.fs.inotify.push(id);
        Ok(fd)
    }

    pub fn inotify_add_watch(mut self, fd: i32, path: &Path, mask: u32) -> SysResult {
        let id = self.file_id(fd)?;
        let inotify = self.inotify(id)?;
        let stat = path.stat(if mask & IN_DONT_FOLLOW != 0 {
            AT_SYMLINK_NOFOLLOW
        } else {
            0
        })?;
        let (watch, mask) = match inotify.watches.get(&stat.key()) {
            _ if mask == 0 => return Err(EINVAL),
            _ if mask & IN_ONLYDIR != 0 && !stat.is(S_IFDIR) => return Err(ENOTDIR),
            Some(_) if mask & IN_MASK_CREATE != 0 => return Err(EEXIST),
            Some((watch, old)) if mask & IN_MASK_ADD != 0 => (*watch, old | mask),
            Some((watch, _)) => (*watch, mask),
            None => (inotify.last_watch + 1, mask),
        };
        inotify.last_watch = inotify.last_watch.max(watch);
        inotify.watches.insert(stat.key(), (watch, mask));
        Ok(watch as usize)
    }

    pub fn inotify_rm_watch(mut self, fd: i32, watch: u32) -> SysResult {
        let id = self.file_id(fd)?;
        let inotify = self.inotify(id)?;
        let (key, _) = inotify
            .watches
            .iter()
            .find(|(_, (other, _))| *other == watch)
            .ok_or(EINVAL)?;
        inotify.remove(*key);
        Ok(0)
    }

    /// Queues `event` in every `inotify` instance that watches the file `key` for that event.
    pub(super) fn notify_inode(mut self, key: InodeKey, event: u32, cookie: u32, name: &[u8]) {
        for id in self.fs.inotify.clone() {
            let Ok(inotify) = self.inotify(id) else {
                continue;
            };
            let Some(&(watch, mask)) = inotify.watches.get(&key) else {
                continue;
            };
            let is_wanted = mask & event & IN_ALL_EVENTS != 0;
            if is_wanted {
                inotify.push(watch, event, cookie, name);
            }
            if event == IN_DELETE_SELF || (is_wanted && mask & IN_ONESHOT != 0) {
                inotify.remove(key);
            }
        }
    }

    /// Reports an event about `entry` to the watchers of its `directory`.
    pub(super) fn notify_directory(
        self,
        directory: &Identity,
        entry: &Identity,
        event: u32,
        cookie: u32,
    ) {
        self.notify_inode(
            directory.key,
            with_type(event, entry),
            cookie,
            file_name(&entry.path),
        );
    }

    /// Reports an event to the watchers of a file and of its directory.
    pub fn notify(self, file: &Identity, event: u32) {
        if self.fs.inotify.is_empty() {
            return;
        }
        if let Ok(directory) = self.parent_of(&file.path) {
            self.notify_directory(&directory, file, event, 0);
        }
        self.notify_inode(file.key, with_type(event, file), 0, b"");
    }

    /// Reports a removal to the file's watchers. `links` is its link count before the removal.
    pub(super) fn notify_unlinked(self, file: &Identity, links: u64) {
        if file.file_type != S_IFDIR {
            self.notify_inode(file.key, IN_ATTRIB, 0, b"");
        }
        if links <= 1 {
            self.notify_inode(file.key, IN_DELETE_SELF, 0, b"");
        }
    }
}
