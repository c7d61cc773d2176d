//! Emulates `inotify`. Watchers see only the changes that processes of the same simulated host
//! make.

use super::path::{Path, file_name};
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::Identity;
use crate::preload::kernel::fs::inotify::Inotify;
use crate::preload::prelude::*;
use crate::preload::sys::fs::InodeKey;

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
    pub fn inotify_init(&mut self, flags: usize) -> SysResult {
        let fd = self.open_anonymous(Kind::Inotify(Inotify::default()), flags)?;
        let id = self.file_id(fd as i32)?;
        self.fs.inotify.push(id);
        Ok(fd)
    }

    pub fn inotify_add_watch(&mut self, fd: i32, path: &Path, mask: u32) -> SysResult {
        let id = self.file_id(fd)?;
        self.inotify(id)?;
        let stat = path.stat(if mask & IN_DONT_FOLLOW != 0 {
            AT_SYMLINK_NOFOLLOW
        } else {
            0
        })?;
        let key = self.fs.key(&stat);
        let inotify = self.inotify(id)?;
        let (watch, mask) = match inotify.watches.get(&key) {
            _ if mask == 0 => return Err(EINVAL),
            _ if mask & IN_ONLYDIR != 0 && !stat.is(S_IFDIR) => return Err(ENOTDIR),
            Some(_) if mask & IN_MASK_CREATE != 0 => return Err(EEXIST),
            Some((watch, old)) if mask & IN_MASK_ADD != 0 => (*watch, old | mask),
            Some((watch, _)) => (*watch, mask),
            None => (inotify.last_watch + 1, mask),
        };
        inotify.last_watch = inotify.last_watch.max(watch);
        inotify.watches.insert(key, (watch, mask));
        Ok(watch as usize)
    }

    pub fn inotify_rm_watch(&mut self, fd: i32, watch: u32) -> SysResult {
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
    pub(super) fn notify_inode(&mut self, key: InodeKey, event: u32, cookie: u32, name: &[u8]) {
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
        &mut self,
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
    pub fn notify(&mut self, file: &Identity, event: u32) {
        if self.fs.inotify.is_empty() {
            return;
        }
        if let Ok(directory) = self.parent_of(&file.path) {
            self.notify_directory(&directory, file, event, 0);
        }
        self.notify_inode(file.key, with_type(event, file), 0, b"");
    }

    /// Reports a removal to the file's watchers. `links` is its link count before the removal.
    pub(super) fn notify_unlinked(&mut self, file: &Identity, links: u64) {
        if file.file_type != S_IFDIR {
            self.notify_inode(file.key, IN_ATTRIB, 0, b"");
        }
        if links <= 1 {
            self.notify_inode(file.key, IN_DELETE_SELF, 0, b"");
        }
    }
}
