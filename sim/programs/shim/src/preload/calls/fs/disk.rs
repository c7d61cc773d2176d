//! Writes to files, with the simulated disk's latency and faults.
//!
//! Every change is reported to the simulator with the data that it replaces, so the simulator can
//! undo unsynced changes after a crash. The shim cannot observe writes through a shared mapping.

use super::inodes::Identity;
use super::path::{Area, Path, Storage, file_name};
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::preload::sys::user::Buffers;

/// The maximum number of removed bytes in one report of a truncation.
const TRUNCATION_CHUNK_BYTES: usize = 4 << 20;

/// The state of the simulated disk, including the faults that the simulator has injected.
#[derive(Default)]
pub struct Disk {
    /// The minimum and maximum additional latency of an fsync, in nanoseconds.
    pub sync_delay: (u64, u64),
    /// The minimum and maximum additional latency of a write, in nanoseconds.
    pub write_delay: (u64, u64),
    pub next_sync_fails: bool,
    pub is_full: bool,
    /// The serial number of the most recently preserved file. A removed or replaced file is
    /// preserved under its serial number, so that the simulator can restore it after a crash.
    last_preserved: u32,
}

/// Reads the range of a file that a change is about to replace. Omits trailing zeros.
fn old_contents(fd: i32, at: usize, length: usize) -> Vec<u8> {
    if length == 0 {
        return Vec::new();
    }
    // If the read fails, reopen the file for reading, because `fd` may be write-only.
    let reopened = |_| fs::read_at(fs::open(&fs::descriptor_path(fd), O_RDONLY)?.0, at, length);
    let mut bytes = fs::read_at(fd, at, length)
        .or_else(reopened)
        .unwrap_or_default();
    for zeros in [&[0; 512][..], &[0; 16], &[0]] {
        while bytes.ends_with(zeros) {
            bytes.truncate(bytes.len() - zeros.len());
        }
    }
    bytes.shrink_to_fit();
    bytes
}

impl Task {
    /// Whether the host has a simulated disk, and `file` is neither a temporary nor a system file.
    pub(super) fn is_on_disk(self, file: &Identity) -> bool {
        self.setup.disk.is_some() && !matches!(file.area, Area::Temporary | Area::System)
    }

    /// Whether writes to `file` are reported, and are subject to the disk's latency and faults.
    fn tracks_writes(self, file: &Identity) -> bool {
        self.is_on_disk(file)
            || self
                .fs
                .inodes
                .get(&file.key)
                .is_some_and(|inode| inode.is_tracked)
    }

    /// Returns the inode number by which reports refer to `file`, or 0 for `None`.
    fn native_inode(self, file: Option<&Identity>) -> u64 {
        file.map_or(0, |file| self.fs.aliases.native(file.key).1)
    }

    /// Reports a change of `length` bytes at offset `at`. `size` is the previous size of the file,
    /// and `old` is the previous contents of the range.
    fn report_write(self, file: &Identity, at: usize, length: usize, size: usize, old: Vec<u8>) {
        let [at, length, size] = [at as u64, length as u64, size as u64];
        self.queue_output(Output::Wrote {
            file: self.native_inode(Some(file)),
            at,
            length,
            size,
            old,
        });
    }

    /// Returns the output stream number of `file`, or `None` if the file is not tapped. Writes to a
    /// tapped file are also reported as text, like writes to stdout.
    fn tapped_stream(self, file: &Identity) -> Option<u32> {
        let mut streams = (3..).zip(&self.setup.tapped_files);
        let (stream, _) = streams.find(|(_, path)| path.as_bytes() == file.path)?;
        Some(stream)
    }

    /// Reports the `length` bytes that were written if `file` is tapped, and returns `length`.
    fn report_text(self, file: &Identity, buffers: &Buffers, length: usize) -> SysResult {
        const CHUNK_BYTES: usize = 4 << 20;
        if let Some(stream) = self.tapped_stream(file) {
            for done in (0..length).step_by(CHUNK_BYTES) {
                let bytes = buffers.gather(done, CHUNK_BYTES.min(length - done))?;
                self.queue_output(Output::Text { stream, bytes });
                self.hand_over_text();
            }
        }
        Ok(length)
    }

    /// Writes to a native file at `offset`, or at the file position if `offset` is `None`. `flags`
    /// are the flags of `pwritev2`.
    pub fn write_native(
        mut self,
        fd: i32,
        buffers: &Buffers,
        offset: Option<usize>,
        flags: usize,
    ) -> SysResult {
        let (id, file) = (self.file_id(fd)?, self.native_file(fd, EBADF)?);
        if let Kind::Native(open) = &self.file(id)?.kind
            && let Some(tid) = open.named_thread
        {
            return self.write_comm(fd, tid, buffers);
        }
        let mode = self.file(id)?.flags;
        if offset.is_some_and(|offset| (offset as isize) < 0) {
            return Err(EINVAL);
        }
        let write = || {
            native!(
                pwritev2,
                fd,
                buffers.parts.as_ptr(),
                buffers.parts.len(),
                offset.unwrap_or(usize::MAX),
                0,
                flags & RWF_APPEND
            )
        };
        if file.file_type != S_IFREG || buffers.length == 0 {
            return write();
        }
        let is_synchronous = mode & O_DSYNC != 0 || flags & (RWF_SYNC | RWF_DSYNC) != 0;
        if !self.tracks_writes(&file) {
            self.mark_unsynced(fd, &file, u64::MAX)?;
            let length = write()?;
            if is_synchronous {
                self.fsync(fd)?;
            }
            self.contents_changed(fd, &file);
            return self.report_text(&file, buffers, length);
        }
        if let delay @ (_, 1..) = self.fs.disk.write_delay {
            let delay = self.disk_latency.between(delay);
            self.block(Wait::Disk, Some(self.after(delay)));
            if self.file_id(fd)? != id {
                return Err(EBADF);
            }
        }
        // Tapped files are exempt from a full disk. The simulator's checks read them, so a failed
        // write could hide a violation.
        if self.fs.disk.is_full && self.tapped_stream(&file).is_none() {
            return Err(ENOSPC);
        }
        let size = fs::fstat(fd)?.size as usize;
        let at = match offset {
            _ if mode & O_APPEND != 0 || flags & RWF_APPEND != 0 => size,
            Some(offset) => offset,
            None => native!(lseek, fd, 0, SEEK_CUR)?,
        };
        let old = old_contents(fd, at, buffers.length.min(size.saturating_sub(at)));
        let length = write()?;
        self.report_write(&file, at, length, size, old);
        self.report_text(&file, buffers, length)?;
        self.contents_changed(fd, &file);
        if is_synchronous {
            self.fsync(fd)?;
        }
        Ok(length)
    }

    /// Updates the modification time of `file`, and notifies its `inotify` watchers.
    fn contents_changed(self, fd: i32, file: &Identity) {
        self.mark_modified(file, Some(fd));
        self.notify(file, IN_MODIFY);
    }

    /// Sets the size of a file, and reports the data that this removes.
    pub(super) fn resize(self, fd: i32, file: &Identity, new_size: usize) -> SysResult {
        let mut size = if self.tracks_writes(file) {
            fs::fstat(fd)?.size as usize
        } else {
            self.mark_unsynced(fd, file, new_size as u64)?;
            new_size
        };
        loop {
            let next = new_size.max(size.saturating_sub(TRUNCATION_CHUNK_BYTES));
            let old = old_contents(fd, next, size.saturating_sub(next));
            native!(ftruncate, fd, next)?;
            if next != size {
                self.report_write(file, next.min(size), next.abs_diff(size), size, old);
            }
            if next == new_size {
                self.contents_changed(fd, file);
                return Ok(0);
            }
            size = next;
        }
    }

    pub fn ftruncate(self, fd: i32, size: usize) -> SysResult {
        self.resize(fd, &self.native_file(fd, EINVAL)?, size)
    }

    pub fn truncate(self, path: Path, size: usize) -> SysResult {
        let fd = self.modify(&path, || path.open(O_WRONLY | O_NONBLOCK, 0))?;
        self.resize(fd.0, &Identity::new(&path, &fs::fstat(fd.0)?), size)
    }

    /// Extends the file without reserving space on the real disk.
    pub fn fallocate(mut self, fd: i32, mode: usize, offset: usize, length: usize) -> SysResult {
        let file = self.native_file(fd, ESPIPE)?;
        match mode {
            _ if (offset as isize) < 0 || length as isize <= 0 => Err(EINVAL),
            _ if self.descriptor(fd)?.flags & O_ACCMODE == O_RDONLY => Err(EBADF),
            0 | FALLOC_FL_KEEP_SIZE if self.fs.disk.is_full && self.is_on_disk(&file) => {
                Err(ENOSPC)
            }
            0 if offset + length > fs::fstat(fd)?.size as usize => {
                self.resize(fd, &file, offset + length)
            }
            0 | FALLOC_FL_KEEP_SIZE => Ok(0),
            _ => self.unsupported(&format!("fallocate mode {mode}"), EOPNOTSUPP),
        }
    }

    pub fn fsync(mut self, fd: i32) -> SysResult {
        let file = self.native_file(fd, EINVAL)?;
        if let Some(inode) = self.fs.inodes.get_mut(&file.key) {
            inode.unsynced_from = None;
        }
        match file.file_type {
            S_IFREG | S_IFDIR if self.tracks_writes(&file) => {
                let path = fs::read_link(AT_FDCWD, &fs::descriptor_path(fd))?;
                self.wait_for_sync(Some(&file))?;
                // Report the fsync only for the host's own storage. Syncing a file on another file
                // system does not commit the journal of the host's disk.
                if matches!(self.storage_of(&path), Storage::Disk | Storage::Temporary) {
                    self.report_sync(Some(&file));
                    if file.file_type == S_IFDIR {
                        self.queue_event(Event::DirectorySynced { path });
                    }
                }
                Ok(0)
            }
            S_IFREG | S_IFDIR => Ok(0),
            _ => Err(EINVAL),
        }
    }

    /// Implements `sync` and `syncfs`.
    pub fn sync_all(mut self) -> SysResult {
        if self.setup.disk.is_some() {
            self.wait_for_sync(None)?;
            self.report_sync(None);
            for inode in self.fs.inodes.values_mut() {
                inode.unsynced_from = None;
            }
        }
        Ok(0)
    }

    /// Blocks for the duration of an fsync, then fails if an error was injected. `file` is `None`
    /// for all files.
    fn wait_for_sync(mut self, file: Option<&Identity>) -> SysResult {
        let Some(setup) = &self.setup.disk else {
            return Ok(0);
        };
        let (base, extra) = (setup.sync, self.fs.disk.sync_delay);
        let delay = self
            .disk_latency
            .between(base)
            .saturating_add(self.disk_latency.between(extra));
        self.block(Wait::Disk, Some(self.after(delay)));
        if std::mem::take(&mut self.fs.disk.next_sync_fails) {
            let file = self.native_inode(file);
            self.queue_event(Event::SyncFailed { file });
            return Err(EIO);
        }
        Ok(0)
    }

    /// Reports that a file is durable. `file` is `None` for all files.
    fn report_sync(self, file: Option<&Identity>) {
        let name = file.map_or(&[][..], |file| file_name(&file.path));
        self.queue_output(Output::Synced {
            file: self.native_inode(file),
            name: String::from_utf8_lossy(name).into_owned(),
        });
    }

    /// Preserves the file under a second name, so that the simulator can restore it after a crash,
    /// and then runs `remove`. Returns the number that serves as the second name, or 0 if the file
    /// is not preserved.
    pub(super) fn remove_preserving(
        self,
        path: &Path,
        file: &Identity,
        remove: impl FnOnce() -> SysResult,
    ) -> SysResult<u32> {
        if self.is_on_disk(file)
            && let Some((number, name)) = self.preserve(path.directory, path.native())
        {
            remove().inspect_err(|_| _ = native!(unlink, name.as_ptr()))?;
            return Ok(number);
        }
        remove().and(Ok(0))
    }

    /// Links a file into the directory of preserved files. Returns its number and its path there as
    /// a C string, or `None` if it cannot be linked.
    pub(super) fn preserve(mut self, directory: i32, native: &[u8]) -> Option<(u32, String)> {
        let source = fs::nul_terminated(native);
        loop {
            self.fs.disk.last_preserved += 1;
            let number = self.fs.disk.last_preserved;
            let name = format!("{}/{number}\0", self.setup.disk.as_ref()?.kept);
            match native!(linkat, directory, source.as_ptr(), AT_FDCWD, name.as_ptr()) {
                Ok(_) => return Some((number, name)),
                // This number was used before the host restarted, so try the next one.
                Err(EEXIST) => {}
                Err(_) => return None,
            }
        }
    }
}
