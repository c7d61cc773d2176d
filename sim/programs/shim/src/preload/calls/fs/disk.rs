//! Reads and writes of files, with the simulated disk's latency and faults.
//!
//! Every change is reported to the simulator with the data that it replaces, so the simulator can
//! undo unsynced changes after a crash. Each change also takes virtual time, so a crash can fall
//! between any two of them.

use super::directory::files_below;
use super::path::{Path, file_name};
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, InodeKey};
use crate::preload::sys::user::Buffers;
use crate::protocol::{FileEvent, PAGE_BYTES, Ranges, SECTOR_BYTES, WHOLE_FILE};
use std::collections::BTreeMap;

/// The maximum number of removed bytes in one report of a truncation.
const TRUNCATION_CHUNK_BYTES: usize = 4 << 20;

/// The range of the duration of a write to the page cache, in nanoseconds.
const WRITE_NS: (u64, u64) = (2_000, 10_000);
/// The range of the duration of a change that the journal records, in nanoseconds.
const METADATA_NS: (u64, u64) = (20_000, 200_000);

/// Returns the range of the blocks that hold `length` bytes at the offset `at`.
fn blocks(at: usize, length: usize) -> (u64, u64) {
    let (start, end) = (at as u64, (at + length) as u64);
    (start - start % PAGE_BYTES, end.next_multiple_of(PAGE_BYTES))
}

/// Fails unless a transfer at the offset `at` is aligned to sectors, as `O_DIRECT` requires.
fn check_alignment(buffers: &Buffers, at: usize) -> SysResult<()> {
    let mut numbers = buffers.parts.as_flattened().iter().chain([&at]);
    match numbers.all(|number| number.is_multiple_of(SECTOR_BYTES as usize)) {
        true => Ok(()),
        false => Err(EINVAL),
    }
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
    pub(super) fn is_on_disk(&self, file: &Identity) -> bool {
        self.setup.disk.is_some() && !matches!(file.area, Area::Temporary | Area::System)
    }

    /// Whether writes to `file` are reported, and are subject to the disk's latency and faults.
    pub(super) fn tracks_writes(&self, file: &Identity) -> bool {
        self.is_on_disk(file)
            || self
                .fs
                .inodes
                .get(&file.key)
                .is_some_and(|inode| inode.is_tracked)
    }

    /// Whether writes to `fd` change a file that is neither on the host's disk nor tapped.
    pub fn writes_off_disk(&self, fd: i32) -> bool {
        let file = self.file_id(fd).ok().and_then(|id| self.files.get(&id));
        file.is_some_and(|file| match &file.kind {
            Kind::Native(native) => {
                native.is_off_disk && self.tapped_stream(&native.identity).is_none()
            }
            _ => false,
        })
    }

    /// Returns the inode number by which reports refer to the file with this key.
    pub(super) fn native_inode(&self, key: InodeKey) -> u64 {
        self.fs.aliases.native(key).1
    }

    /// Reports that an inode number belongs to a new file, and forgets its previous owner.
    pub(super) fn report_created(&mut self, key: InodeKey) {
        self.fs.disk.allocated.remove(&key);
        self.fs.disk.mapped.remove(&key);
        let file = self.native_inode(key);
        self.report(FileEvent::Created { file });
    }

    /// Makes the current call take the time of a change to metadata.
    pub(super) fn take_metadata_time(&mut self) {
        self.fs.disk.unpaid_ns += self.disk_latency.between(METADATA_NS);
    }

    /// Applies `access` to the ranges of `file` that have blocks. When the program first changes a
    /// file, all of its `size` bytes are assumed to have blocks.
    fn with_blocks<T>(
        &mut self,
        file: &Identity,
        size: usize,
        access: impl FnOnce(&mut Ranges) -> T,
    ) -> T {
        access(self.fs.disk.allocated.entry(file.key).or_insert_with(|| {
            let mut ranges = Ranges::default();
            ranges.insert(blocks(0, size));
            ranges
        }))
    }

    /// Writes to a native file at `offset`, or at the file position if `offset` is `None`. `flags`
    /// are the flags of `pwritev2`.
    pub fn write_native(
        &mut self,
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
        let write = |buffers: &Buffers| {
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
        if file.file_type != S_IFREG || buffers.length == 0 || mode & O_ACCMODE == O_RDONLY {
            return write(buffers);
        }
        let is_synchronous = mode & O_DSYNC != 0 || flags & (RWF_SYNC | RWF_DSYNC) != 0;
        let is_data_only = mode & O_SYNC != O_SYNC && flags & RWF_SYNC == 0;
        if !self.tracks_writes(&file) {
            self.mark_unsynced(fd, &file, u64::MAX)?;
            let length = write(buffers)?;
            if is_synchronous {
                self.fsync(fd, WHOLE_FILE, is_data_only)?;
            }
            self.contents_changed(fd, &file);
            self.report_text(&file, buffers, (length, length))?;
            return Ok(length);
        }
        if let delay @ (_, 1..) = self.fs.disk.write_delay {
            let delay = self.disk_latency.between(delay);
            self.block(Wait::Disk, Some(self.after(delay)));
            if self.file_id(fd)? != id {
                return Err(EBADF);
            }
        }
        let size = fs::fstat(fd)?.size as usize;
        let at = match offset {
            _ if mode & O_APPEND != 0 || flags & RWF_APPEND != 0 => size,
            Some(offset) => offset,
            None => native!(lseek, fd, 0, SEEK_CUR)?,
        };
        if mode & O_DIRECT != 0 {
            check_alignment(buffers, at)?;
        }
        let old_within = |length: usize| old_contents(fd, at, length.min(size.saturating_sub(at)));
        let room = self.with_blocks(&file, size, |it| it.length_from(at as u64)) as usize;
        let tap = self.tapped_stream(&file);
        let is_full = self.fs.disk.is_full && tap.is_none_or(|stream| self.is_log(stream));
        let (old, length) = match room {
            _ if !is_full || room >= buffers.length => {
                (old_within(buffers.length), write(buffers)?)
            }
            0 => {
                self.report_text(&file, buffers, (0, buffers.length))?;
                return Err(ENOSPC);
            }
            _ => {
                let fitting = buffers.gather(0, room)?;
                let fitting_buffer = Buffers::single(fitting.as_ptr() as usize, room);
                (old_within(room), write(&fitting_buffer)?)
            }
        };
        self.with_blocks(&file, size, |it| it.insert(blocks(at, length)));
        let range = (at as u64, (at + length) as u64);
        self.report(FileEvent::Wrote {
            file: self.native_inode(file.key),
            name: file_name(&file.path).to_vec(),
            at: range.0,
            length: length as u64,
            size: size as u64,
            old,
        });
        let attempted = if is_full { buffers.length } else { length };
        self.report_text(&file, buffers, (length, attempted))?;
        self.contents_changed(fd, &file);
        // Output takes no time.
        if tap.is_none() {
            self.fs.disk.unpaid_ns += self.disk_latency.between(WRITE_NS);
        }
        if mode & O_DIRECT != 0 {
            self.start_writeback(&file, range);
        }
        if is_synchronous {
            self.fsync(fd, range, is_data_only)?;
        }
        Ok(length)
    }

    /// Reads from a native file at `offset`, or at the file position if `offset` is `None`.
    pub fn read_native(&mut self, fd: i32, buffers: &Buffers, offset: Option<usize>) -> SysResult {
        let position = || offset.map_or_else(|| native!(lseek, fd, 0, SEEK_CUR), Ok);
        if self.descriptor(fd)?.flags & O_DIRECT != 0
            && let file = self.native_file(fd, EBADF)?
            && file.file_type == S_IFREG
            && self.is_on_disk(&file)
            && position()? < fs::fstat(fd)?.size as usize
        {
            check_alignment(buffers, position()?)?;
        }
        let (parts, count) = (buffers.parts.as_ptr(), buffers.parts.len());
        let mut length = match offset {
            Some(offset) => native!(preadv, fd, parts, count, offset)?,
            None => native!(readv, fd, parts, count)?,
        };
        if length > 0 && self.is_bad_read(fd)? {
            let at = position()? - if offset.is_some() { 0 } else { length };
            if length > 1 && self.disk_latency.next().is_multiple_of(2) {
                length /= 2;
                if offset.is_none() {
                    native!(lseek, fd, at + length, SEEK_SET)?;
                }
            } else {
                let mut misdirected = fs::read_at(fd, at + PAGE_BYTES as usize, length)?;
                misdirected.resize(length, 0);
                buffers.scatter(0, &misdirected)?;
            }
        }
        if length > 0 && !self.fs.inotify.is_empty() {
            self.notify(&self.native_file(fd, EBADF)?, IN_ACCESS);
        }
        Ok(length)
    }

    /// Counts a read of `fd`, and returns whether it must return wrong data. Only the files that
    /// the host has written count, because the others hold its code and configuration.
    fn is_bad_read(&mut self, fd: i32) -> SysResult<bool> {
        let Some(remaining) = self.fs.disk.reads_before_bad else {
            return Ok(false);
        };
        let file = self.native_file(fd, EBADF)?;
        if file.file_type != S_IFREG || file.area != Area::Private {
            return Ok(false);
        }
        // This loads the modification time from before the restart.
        self.virtualize(fs::fstat(fd)?, &file.path, file.area);
        if !self.was_modified(file.key) {
            return Ok(false);
        }
        self.fs.disk.reads_before_bad = remaining.checked_sub(1);
        if remaining == 0 {
            let name = file_name(&file.path).to_vec();
            self.report(FileEvent::Misread { name });
        }
        Ok(remaining == 0)
    }

    /// Handles the last close of a file that was open for writing. If the file was truncated to
    /// zero, ext4 and XFS start its writeback.
    pub fn close_written(&mut self, file: &Identity) {
        self.notify(file, IN_CLOSE_WRITE);
        let inode = self.fs.inodes.get_mut(&file.key);
        if inode.is_some_and(|inode| std::mem::take(&mut inode.was_emptied)) {
            self.start_writeback(file, WHOLE_FILE);
        }
    }

    /// Updates the modification time of `file`, and notifies its `inotify` watchers.
    fn contents_changed(&mut self, fd: i32, file: &Identity) {
        self.mark_modified(file, Some(fd));
        self.notify(file, IN_MODIFY);
    }

    /// Sets the size of a file, and reports the data that this removes.
    pub(super) fn resize(&mut self, fd: i32, file: &Identity, new_size: usize) -> SysResult {
        let is_tracked = self.tracks_writes(file);
        let mut size = if is_tracked {
            fs::fstat(fd)?.size as usize
        } else {
            self.mark_unsynced(fd, file, new_size as u64)?;
            new_size
        };
        // Setting a file to its current size still logs that size, which appends alone may not.
        let is_logged = is_tracked && size.max(new_size) > 0;
        if is_logged {
            self.take_metadata_time();
        }
        loop {
            let next = new_size.max(size.saturating_sub(TRUNCATION_CHUNK_BYTES));
            let old = old_contents(fd, next, size.saturating_sub(next));
            let truncate = || native!(ftruncate, fd, next);
            // zabsim's limit protects the real disk. The size of a memfd, such as ZGC's heap, only
            // reserves addresses.
            match file.is_memfd() && self.has_default_size_limit() {
                true => fs::without_size_limit(truncate)?,
                false => truncate()?,
            };
            if is_logged {
                let freed_from = if next < size {
                    blocks(0, next).1
                } else {
                    u64::MAX
                };
                self.with_blocks(file, size, |it| it.remove((freed_from, u64::MAX)));
                self.inode(file.key, &file.path).was_emptied |= next == 0;
                self.report(FileEvent::Resized {
                    file: self.native_inode(file.key),
                    name: file_name(&file.path).to_vec(),
                    from: size as u64,
                    to: next as u64,
                    old,
                    is_last: next == new_size,
                });
            }
            if next == new_size {
                self.contents_changed(fd, file);
                return Ok(0);
            }
            size = next;
        }
    }

    pub fn ftruncate(&mut self, fd: i32, size: usize) -> SysResult {
        self.resize(fd, &self.native_file(fd, EINVAL)?, size)
    }

    pub fn truncate(&mut self, path: Path, size: usize) -> SysResult {
        let fd = self.modify(&path, |_| path.open(O_WRONLY | O_NONBLOCK, 0))?;
        self.resize(fd.0, &self.identify(&path, &fs::fstat(fd.0)?), size)
    }

    /// Reserves space on the simulated disk, but not on the real one.
    pub fn fallocate(&mut self, fd: i32, mode: usize, offset: usize, length: usize) -> SysResult {
        let file = self.native_file(fd, ESPIPE)?;
        if (offset as isize) < 0 || length as isize <= 0 {
            return Err(EINVAL);
        }
        if self.descriptor(fd)?.flags & O_ACCMODE == O_RDONLY {
            return Err(EBADF);
        }
        if file.is_memfd() {
            // ZGC returns unused memory by punching holes, and commits memory by allocating it.
            if mode == FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE {
                return native!(fallocate, fd, mode, offset, length);
            }
            if (offset + length) as u64 > self.setup.memory_bytes {
                self.report_memory_limit();
                return Err(ENOSPC);
            }
        }
        if mode & !FALLOC_FL_KEEP_SIZE != 0 {
            return self.unsupported(&format!("fallocate mode {mode}"), EOPNOTSUPP);
        }
        let (size, is_tracked) = (fs::fstat(fd)?.size as usize, self.tracks_writes(&file));
        if is_tracked
            && self.fs.disk.is_full
            && self.with_blocks(&file, size, |it| it.length_from(offset as u64)) < length as u64
        {
            return Err(ENOSPC);
        }
        if mode == 0 && offset + length > size {
            self.resize(fd, &file, offset + length)?;
        }
        if is_tracked {
            self.with_blocks(&file, size, |it| it.insert(blocks(offset, length)));
        }
        Ok(0)
    }

    /// Preserves the file under a second name, so that the simulator can restore it after a crash,
    /// and then runs `remove`. Returns the number that serves as the second name, or 0 if the file
    /// is not preserved.
    pub(super) fn remove_preserving(
        &mut self,
        path: &Path,
        file: &Identity,
        remove: impl FnOnce(&mut Self) -> SysResult,
    ) -> SysResult<u32> {
        if self.is_on_disk(file)
            && let Some((number, name)) = self.preserve(path.directory, path.native(), file.key)
        {
            remove(self).inspect_err(|_| {
                _ = native!(unlink, name.as_ptr());
                self.count_preserved(file.key, -1);
            })?;
            return Ok(number);
        }
        remove(self).and(Ok(0))
    }

    /// Returns how many of a file's links only preserve it. The program must not see those.
    pub(super) fn preserved_links(&mut self, key: InodeKey) -> u64 {
        if let (None, Some(disk)) = (&self.fs.disk.preserved_links, &self.setup.disk) {
            let mut links = BTreeMap::new();
            for (_, stat) in files_below(disk.kept.as_bytes()) {
                *links.entry(self.fs.key(&stat)).or_default() += 1;
            }
            self.fs.disk.preserved_links = Some(links);
        }
        let links = self.fs.disk.preserved_links.as_ref();
        links.and_then(|links| links.get(&key)).map_or(0, |it| *it)
    }

    /// Adds `change` to the number of links that preserve the file with this key.
    fn count_preserved(&mut self, key: InodeKey, change: i64) {
        if let Some(links) = &mut self.fs.disk.preserved_links {
            let count = links.entry(key).or_default();
            *count = count.saturating_add_signed(change);
        }
    }

    /// Links a file into the directory of preserved files. Returns its number and its path there as
    /// a C string, or `None` if it cannot be linked.
    pub(super) fn preserve(
        &mut self,
        directory: i32,
        native: &[u8],
        key: InodeKey,
    ) -> Option<(u32, String)> {
        let source = fs::nul_terminated(native);
        loop {
            self.fs.disk.last_preserved += 1;
            let number = self.fs.disk.last_preserved;
            let name = format!("{}/{number}\0", self.setup.disk.as_ref()?.kept);
            match native!(linkat, directory, source.as_ptr(), AT_FDCWD, name.as_ptr()) {
                Ok(_) => {
                    self.count_preserved(key, 1);
                    return Some((number, name));
                }
                // This number was used before the host restarted, so try the next one.
                Err(EEXIST) => {}
                Err(_) => return None,
            }
        }
    }
}
