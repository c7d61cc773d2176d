//! The calls that make data durable, and the shared mappings whose stores they cover. The real disk
//! is never synced: a sync only takes virtual time, and is reported when it starts and ends.

use super::path::{Storage, file_name};
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::kernel::memory::Backing;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, InodeKey};
use crate::protocol::{ALL_FILES, FileEvent, WHOLE_FILE};
use std::mem::take;

/// The flag of `sync_file_range` that starts writeback.
const SYNC_FILE_RANGE_WRITE: usize = 2;

/// The time that a thread takes to return from a completed sync, in nanoseconds.
const RETURN_NS: u64 = 2_000;

/// The files and range that a sync covers.
struct Scope {
    /// The file or directory, or `None` for all files.
    key: Option<InodeKey>,
    name: Vec<u8>,
    range: (u64, u64),
    is_data_only: bool,
    /// The native path of the directory, or `None` for a file.
    directory: Option<Vec<u8>>,
    /// Whether the file is on the host's own storage. A sync of another file system does not commit
    /// the journal of the host's disk.
    is_own: bool,
}

impl Task {
    /// Implements `fsync` and `fdatasync`, and the sync after a synchronous write of `range`.
    pub fn fsync(&mut self, fd: i32, range: (u64, u64), is_data_only: bool) -> SysResult {
        let file = self.native_file(fd, EINVAL)?;
        if let Some(inode) = self.fs.inodes.get_mut(&file.key) {
            inode.unsynced_from = None;
        }
        match file.file_type {
            S_IFREG | S_IFDIR if self.tracks_writes(&file) => {
                let path = fs::read_link(AT_FDCWD, &fs::descriptor_path(fd))?;
                let id = self.file_id(fd)?;
                let result = self.sync(Scope {
                    key: Some(file.key),
                    name: file_name(&file.path).to_vec(),
                    range,
                    is_data_only,
                    is_own: matches!(self.storage_of(&path), Storage::Disk | Storage::Temporary),
                    directory: (file.file_type == S_IFDIR).then_some(path),
                });
                let has_error = self.file(id).is_ok_and(|file| match &mut file.kind {
                    Kind::Native(native) => take(&mut native.has_sync_error),
                    _ => false,
                });
                if has_error { Err(EIO) } else { result }
            }
            S_IFREG | S_IFDIR => Ok(0),
            _ => Err(EINVAL),
        }
    }

    /// Implements `sync` and `syncfs`.
    pub fn sync_all(&mut self) -> SysResult {
        for inode in self.fs.inodes.values_mut() {
            inode.unsynced_from = None;
        }
        self.sync(Scope {
            key: None,
            name: Vec::new(),
            range: WHOLE_FILE,
            is_data_only: false,
            directory: None,
            is_own: true,
        })
    }

    /// With `MS_SYNC`, syncs the mapped range of each file like `fdatasync`.
    pub fn msync(&mut self, at: usize, length: usize, flags: usize) -> SysResult {
        native!(msync, at, length, flags & !MS_SYNC)?;
        if flags & MS_SYNC != 0 {
            for (key, range) in self.mapped_files(at, length) {
                let inode = self.fs.inodes.get_mut(&key);
                if let Some(from) = inode.and_then(|it| it.unsynced_from.as_mut())
                    && range.0 <= *from
                {
                    *from = range.1.max(*from);
                }
                let Some(mapped) = self.fs.disk.mapped.get(&key) else {
                    continue;
                };
                let result = self.sync(Scope {
                    key: Some(key),
                    name: file_name(&mapped.path).to_vec(),
                    range,
                    is_data_only: true,
                    directory: None,
                    is_own: true,
                });
                let mapped = self.fs.disk.mapped.get_mut(&key);
                if mapped.is_some_and(|it| take(&mut it.has_sync_error)) {
                    return Err(EIO);
                }
                result?;
            }
        }
        Ok(0)
    }

    /// Starts writeback, which guarantees nothing about durability.
    pub fn sync_file_range(&mut self, fd: i32, at: u64, length: u64, flags: usize) -> SysResult {
        let file = self.native_file(fd, ESPIPE)?;
        if flags & SYNC_FILE_RANGE_WRITE != 0 {
            let end = match length {
                0 => u64::MAX,
                _ => at.saturating_add(length),
            };
            self.start_writeback(&file, (at, end));
        }
        Ok(0)
    }

    /// Reports that the kernel sends a range of `file` to the disk now.
    pub(super) fn start_writeback(&mut self, file: &Identity, range: (u64, u64)) {
        if self.tracks_writes(file) {
            let file = self.native_inode(file.key);
            self.report(FileEvent::WritebackStarted { file, range });
        }
    }

    /// Blocks for the duration of a sync, then fails if an error was injected.
    fn sync(&mut self, scope: Scope) -> SysResult {
        let Some(base) = self.setup.disk.as_ref().map(|disk| disk.sync) else {
            return Ok(0);
        };
        // A checkpoint can change the inode number while the thread is blocked.
        let file = |task: &Self| scope.key.map_or(ALL_FILES, |key| task.native_inode(key));
        let thread = self.tid;
        if scope.is_own {
            self.report(FileEvent::SyncStarted {
                thread,
                file: file(self),
                range: scope.range,
                is_data_only: scope.is_data_only,
                directory: scope.directory.clone(),
            });
        }
        let extra = self.fs.disk.sync_delay;
        let delay =
            (self.disk_latency.between(base)).saturating_add(self.disk_latency.between(extra));
        let delay = delay.saturating_add(take(&mut self.fs.disk.unpaid_ns));
        self.block(Wait::Disk, Some(self.after(delay)));
        // `sync` cannot return an error, so it leaves an injected one to the next `fsync`.
        let failed = scope
            .key
            .filter(|_| take(&mut self.fs.disk.next_sync_fails));
        let has_failed = failed.is_some();
        if let Some(key) = failed {
            self.record_sync_error(key);
        }
        // A fault that this sync triggers then takes effect before the next call.
        self.fs.disk.unpaid_ns += RETURN_NS;
        if scope.is_own || has_failed {
            self.report(FileEvent::SyncEnded {
                thread,
                file: file(self),
                name: scope.name,
                directory: scope.directory,
                has_failed,
            });
        }
        if has_failed { Err(EIO) } else { Ok(0) }
    }

    /// Makes the next sync through each description or mapping of a file fail. Linux drops the data
    /// of all of them, and reports the error once to each.
    fn record_sync_error(&mut self, key: InodeKey) {
        for file in self.files.values_mut() {
            if let Kind::Native(native) = &mut file.kind {
                native.has_sync_error |= native.identity.key == key;
            }
        }
        if let Some(mapped) = self.fs.disk.mapped.get_mut(&key) {
            mapped.has_sync_error = true;
        }
    }

    /// Notes that the file open as `fd` now has a shared mapping.
    pub fn note_mapping(&mut self, fd: i32) -> SysResult<()> {
        let file = self.native_file(fd, ENODEV)?;
        if file.file_type != S_IFREG {
            return Ok(());
        }
        if self.tracks_writes(&file) {
            let path = fs::read_link(AT_FDCWD, &fs::descriptor_path(fd))?;
            if self.storage_of(&path) == Storage::Disk {
                self.add_mapped_file(file.key, path);
            }
        } else if file.area == Area::Temporary && self.descriptor(fd)?.flags & O_ACCMODE == O_RDWR {
            self.inode(file.key, &file.path).is_mapped = true;
        }
        Ok(())
    }

    /// Notes that the file on the disk at the native `path` has a shared mapping.
    pub(super) fn add_mapped_file(&mut self, key: InodeKey, path: Vec<u8>) {
        self.fs.disk.mapped.entry(key).or_default().path = path;
    }

    /// Reports the files on the disk that are mapped in a range of addresses, which has become
    /// writable.
    pub fn report_writable_mappings(&mut self, at: usize, length: usize) {
        if !self.fs.disk.mapped.is_empty() {
            for (key, _) in self.mapped_files(at, length) {
                self.report_writable_mapping(key);
            }
        }
    }

    /// Reports that a file on the disk can receive stores, unless that is already known. The step
    /// then ends with this call, so that the simulator can copy the file.
    pub(super) fn report_writable_mapping(&mut self, key: InodeKey) {
        if let Some(mapped) = self.fs.disk.mapped.get_mut(&key)
            && !std::mem::replace(&mut mapped.is_written, true)
        {
            let (path, file) = (mapped.path.clone(), self.native_inode(key));
            self.report(FileEvent::Mapped { file, path });
            self.take_metadata_time();
            self.link.horizon_ns = self.now;
        }
    }

    /// Returns the files, and their ranges, that have shared mappings in a range of addresses.
    fn mapped_files(&mut self, at: usize, length: usize) -> Vec<(InodeKey, (u64, u64))> {
        let mut files = Vec::new();
        for mapping in self.process().image.shared_mappings.clone() {
            let (start, end) = (mapping.start.max(at), mapping.end.min(at + length));
            if let Backing::File(key) = mapping.backing
                && start < end
            {
                let offset = |address: usize| (mapping.offset + address - mapping.start) as u64;
                files.push((key, (offset(start), offset(end))));
            }
        }
        files
    }
}
