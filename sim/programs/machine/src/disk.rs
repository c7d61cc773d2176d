//! The disk of a *host*, the simulated machine of a program or real server.
//!
//! The host's real files are its page cache, so they always show the latest data. This module keeps
//! the records that take them back to a state that the disk could hold: the earlier versions of
//! dirty pages (`cache.rs`) and the uncommitted changes to metadata (`journal.rs`). Syncs and the
//! passing of time discard those records, and a power loss undoes some of the rest (`crash.rs`).
//!
//! A host's processes can run ahead of the simulator's virtual time. If they are killed, their
//! changes after the simulator's current time are rolled back. Files outside the host's directory
//! and its copies of the machine's files are never changed.
//!
//! Each change has a *sequence number*, which orders it among all changes to the disk.

mod cache;
mod crash;
mod files;
mod journal;
mod mappings;

pub use crash::Loss;
pub use files::{Files, create_for_host};

use crate::writeback::{WRITEBACK_US, commit_us};
use cache::CachedFile;
use journal::{Entry, Journal};
use mappings::{Mappings, Store};
use std::collections::VecDeque;
use std::io;
use zabsim_collections::Lookup;
use zabsim_programs::files::{ALL_FILES, FileEvent, WHOLE_FILE};
use zabsim_random::{Stream, duplicate_stream};
use zabsim_types::Time;
use zabsim_types::machine::FileSystem;

/// The time after which the disk has received the pages whose writeback has started, in
/// microseconds.
const TRANSFER_US: u64 = 50_000;
/// The interval at which old records are discarded to save memory, in microseconds.
const SWEEP_US: u64 = 5_000_000;

/// A host's files and their unsynced changes.
#[derive(Clone)]
pub struct Disk {
    files: Files,
    file_system: FileSystem,
    /// The files that have dirty pages or holes, by inode.
    cache: Lookup<u64, CachedFile>,
    journal: Journal,
    mappings: Mappings,
    /// The syncs in progress, by thread.
    syncs: Lookup<i32, Sync>,
    /// The writebacks that the processes have started and no commit has followed, oldest first.
    writebacks: VecDeque<Scope>,
    /// The sequence number of the next change.
    sequence: u64,
    next_sweep: Time,
    /// Decides which unsynced changes survive a crash, and which bit a fault flips.
    stream: DiskStream,
}

/// A random stream whose clone, in a checkpoint, has the same future numbers.
struct DiskStream(Stream);

impl Clone for DiskStream {
    fn clone(&self) -> DiskStream {
        DiskStream(duplicate_stream(&self.0))
    }
}

/// The writes that a sync or a writeback covers.
#[derive(Clone, Copy)]
struct Scope {
    /// The file's inode, or [`ALL_FILES`].
    file: u64,
    range: (u64, u64),
    /// It covers the changes whose sequence numbers are below this one.
    before: u64,
    started_at: Time,
}

/// A sync in progress. See [`FileEvent::SyncStarted`] for the fields without a comment.
#[derive(Clone)]
struct Sync {
    scope: Scope,
    is_data_only: bool,
    directory: Option<Vec<u8>>,
}

impl Disk {
    /// Removes the host's temporary files.
    pub fn empty_temporary_directories(&self) -> io::Result<()> {
        self.files.empty_temporary_directories()
    }

    /// Creates a disk whose files are all durable. `stream` decides what each crash loses.
    pub fn new(files: Files, file_system: FileSystem, stream: Stream) -> Disk {
        Disk {
            files,
            file_system,
            cache: Lookup::new(),
            journal: Journal::default(),
            mappings: Mappings::default(),
            syncs: Lookup::new(),
            writebacks: VecDeque::new(),
            sequence: 0,
            next_sweep: Time::ZERO,
            stream: DiskStream(stream),
        }
    }

    /// Records a file operation that occurs at `now`.
    pub fn record(&mut self, now: Time, event: FileEvent) {
        if now >= self.next_sweep {
            self.write_back(now);
        }
        match event {
            FileEvent::Created { file } => {
                self.cache.remove(&file);
                self.journal.forget(file);
                self.mappings.remove(file);
            }
            FileEvent::Wrote {
                file,
                at,
                length,
                size,
                old,
                ..
            } => {
                let range = (at, at + length);
                let mapped = self.mappings.write(&self.files, file, range, size);
                let (range, old) = mapped.unwrap_or((range, old));
                self.write(now, file, range, size, &old);
            }
            FileEvent::Resized {
                file,
                from,
                to,
                ref old,
                is_last,
                ..
            } => {
                if to < from {
                    let stores = self.mappings.truncate(&self.files, file, (to, from), old);
                    self.write_stores(stores);
                }
                let cached = self.cache.entry(file).or_default();
                cached.add_hole(from, to);
                // XFS writes the last page before it extends a file.
                cached.is_in_writeback = to >= from && self.file_system == FileSystem::Xfs;
                self.add_to_journal(now, event);
                self.sequence += u64::from(is_last);
            }
            FileEvent::Linked { .. }
            | FileEvent::Unlinked { .. }
            | FileEvent::Renamed { .. }
            | FileEvent::ModeChanged { .. } => {
                self.add_to_journal(now, event);
                self.sequence += 1;
            }
            FileEvent::WritebackStarted { file, range } => {
                self.collect_stores(file, range);
                if self.file_system != FileSystem::Posix {
                    self.writebacks.push_back(self.scope(now, file, range));
                }
                let due = self.committed_by(now);
                let file = self.cache.entry(file).or_default();
                file.start_writeback(range, due);
            }
            FileEvent::SyncStarted {
                thread,
                file,
                range,
                is_data_only,
                directory,
            } => {
                self.collect_stores(file, range);
                let sync = Sync {
                    scope: self.scope(now, file, range),
                    is_data_only,
                    directory,
                };
                self.syncs.insert(thread, sync);
            }
            FileEvent::SyncEnded {
                thread, has_failed, ..
            } => match self.syncs.remove(&thread) {
                Some(sync) if has_failed => self.fail_sync(sync.scope),
                Some(sync) => self.finish_sync(&sync),
                None => {}
            },
            FileEvent::Mapped { file, path } => self.mappings.add(&self.files, now, file, &path),
            FileEvent::Misread { .. } => {}
        }
    }

    /// Returns the scope of a sync or writeback that starts at `now`.
    fn scope(&self, now: Time, file: u64, range: (u64, u64)) -> Scope {
        Scope {
            file,
            range,
            before: self.sequence,
            started_at: now,
        }
    }

    /// Returns the time by which the journal has committed a change that is made at `at`.
    fn committed_by(&self, at: Time) -> Time {
        commit_us(self.file_system).map_or(Time(u64::MAX), |us| at.plus(us))
    }

    fn add_to_journal(&mut self, now: Time, change: FileEvent) {
        self.journal.push(Entry {
            sequence: self.sequence,
            due: self.committed_by(now),
            change,
        });
    }

    /// Records a write to a file that had `size` bytes, of which `old` were in `range`.
    fn write(&mut self, at: Time, file: u64, range: (u64, u64), size: u64, old: &[u8]) {
        let write = cache::Write {
            sequence: self.sequence,
            at,
            due: self.committed_by(at.plus(WRITEBACK_US)),
        };
        self.sequence += 1;
        let file = self.cache.entry(file).or_default();
        file.write(write, range, size, old);
    }

    /// Records the stores through mappings to a range of `file`, or to [`ALL_FILES`], as writes.
    fn collect_stores(&mut self, file: u64, range: (u64, u64)) {
        let stores = self.mappings.collect(&self.files, file, range);
        self.write_stores(stores);
    }

    fn write_stores(&mut self, stores: Vec<Store>) {
        let at = self.mappings.collected_at();
        for store in stores {
            self.write(at, store.file, store.range, store.range.1, &store.old);
        }
    }

    /// Prepares for a step of the host's processes, which starts at `now`. Stores through mappings
    /// are collected periodically, because their age decides whether a crash can lose them.
    pub fn begin_step(&mut self, now: Time) {
        if now >= self.mappings.collected_at().plus(SWEEP_US) {
            self.collect_stores(ALL_FILES, WHOLE_FILE);
            self.mappings.set_collected_at(now);
        }
    }

    /// Makes durable what the kernel must have written in the background by `now`.
    fn write_back(&mut self, now: Time) {
        self.next_sweep = now.plus(SWEEP_US);
        if self.file_system != FileSystem::Posix {
            self.commit(self.journal.due_before(now));
            for file in self.cache.values_in_any_order() {
                file.make_durable(WHOLE_FILE, |write| write.due <= now);
            }
        }
        self.cache.retain(|_, file| !file.is_empty());
        let is_due = |it: &Scope| self.committed_by(it.started_at) <= now;
        let due = self.writebacks.partition_point(is_due);
        self.writebacks.drain(..due);
    }

    fn finish_sync(&mut self, sync: &Sync) {
        let scope = sync.scope;
        let is_posix = self.file_system == FileSystem::Posix;
        let committed = match (&sync.directory, self.file_system) {
            _ if scope.file == ALL_FILES => scope.before,
            (Some(_), FileSystem::Ext4) => scope.before,
            (Some(path), FileSystem::Xfs) => (self.journal.after_entries_of(path, scope.before))
                .max(self.journal.after_changes_to(scope.file, false)),
            _ if is_posix => {
                let directory = sync.directory.as_deref();
                for entry in self.journal.take_own(scope.file, directory, scope.before) {
                    self.apply_committed(entry);
                }
                0
            }
            // The journal commits only if the file's own metadata has changed.
            _ => {
                let data = self.cache.get(&scope.file);
                let data = data.map(|it| it.needs_commit(scope.range, sync.is_data_only));
                // XFS's `fdatasync` skips only timestamps.
                let skips_names = sync.is_data_only && self.file_system == FileSystem::Ext4;
                let metadata = self.journal.after_changes_to(scope.file, skips_names);
                data.unwrap_or(0).max(metadata)
            }
        };
        let is_commit = committed > self.journal.committed();
        let committed = committed.min(scope.before);
        self.commit(committed);
        // A commit also records the blocks and sizes of the writebacks that have completed.
        let has_completed = |it: &Scope| {
            it.before <= committed && it.started_at.plus(TRANSFER_US) <= scope.started_at
        };
        while let Some(&writeback) =
            (self.writebacks.front()).filter(|it| is_commit && has_completed(it))
        {
            self.writebacks.pop_front();
            self.make_durable(writeback);
        }
        self.make_durable(scope);
    }

    fn make_durable(&mut self, scope: Scope) {
        self.for_files_of(scope, |file| {
            file.make_durable(scope.range, |write| write.sequence < scope.before);
        });
    }

    /// Drops the dirty data of a failed sync, as Linux does. It stays readable until a crash.
    fn fail_sync(&mut self, scope: Scope) {
        self.for_files_of(scope, |file| file.fail(scope.range, scope.before));
    }

    fn for_files_of(&mut self, scope: Scope, change: impl FnMut(&mut CachedFile)) {
        match scope.file {
            ALL_FILES => self.cache.values_in_any_order().for_each(change),
            file => self.cache.get_mut(&file).into_iter().for_each(change),
        }
    }

    /// Commits the journal's entries whose sequence numbers are below `before`.
    fn commit(&mut self, before: u64) {
        while let Some(entry) = self.journal.pop_before(before) {
            self.apply_committed(entry);
        }
    }

    /// Updates the cache for a change to metadata that has become durable.
    fn apply_committed(&mut self, mut entry: Entry) {
        let file = entry.change.file_mut().copied();
        let Some(file) = file.and_then(|file| self.cache.get_mut(&file)) else {
            return;
        };
        let is_earlier = |write: &cache::Write| write.sequence < entry.sequence;
        match (&entry.change, self.file_system) {
            // With `auto_da_alloc`, ext4 writes a file's new blocks before the file replaces
            // another.
            (FileEvent::Renamed { replaces: true, .. }, FileSystem::Ext4) => {
                file.allocate_blocks(entry.sequence);
            }
            (&FileEvent::Resized { to, .. }, file_system) => {
                // XFS writes appended data before it logs a size that includes it.
                if file_system == FileSystem::Xfs
                    && let Some(size) = file.durable_size(entry.sequence).filter(|it| *it < to)
                {
                    file.make_durable((size, to), is_earlier);
                }
                file.commit_size(entry.sequence, to);
            }
            _ => {}
        }
    }

    /// Returns the end offset of the last write that the thread's sync makes durable, or `None` if
    /// there is no such write.
    pub fn end_of_sync(&self, thread: i32) -> Option<u64> {
        let scope = self.syncs.get(&thread)?.scope;
        self.cache.get(&scope.file)?.end_of_last_write(scope.before)
    }

    /// Treats all changes so far as durable.
    pub fn flush(&mut self) {
        self.cache.clear();
        self.journal = Journal::default();
    }

    /// Rolls back the changes that the processes made after the simulator's current time. `ahead`
    /// lists them oldest first.
    pub fn roll_back(&mut self, ahead: &[FileEvent]) -> io::Result<()> {
        self.files.undo_all(ahead.iter().rev())
    }

    /// Flips one bit in a file whose name starts with `prefix`. Returns the file's relative path
    /// and the offset, or `None` if no such file has data.
    pub fn flip_bit(&mut self, prefix: &str) -> io::Result<Option<(String, u64)>> {
        self.files.flip_bit(prefix, &mut self.stream.0)
    }

    /// Samples how many reads succeed before a bad one. Most runs choose one of the first.
    pub fn reads_before_bad(&mut self) -> u32 {
        self.stream.0.next_u64().trailing_zeros()
    }

    /// Makes all records refer to the file copies that restoring a checkpoint has created. `copies`
    /// maps each original inode number to that of its copy.
    pub fn renumber_inodes(&mut self, copies: &Lookup<u64, u64>) {
        renumber_keys(&mut self.cache, copies);
        self.journal.renumber_inodes(copies);
        self.mappings.renumber_inodes(copies);
        let syncs = self.syncs.values_in_any_order().map(|sync| &mut sync.scope);
        for scope in syncs.chain(&mut self.writebacks) {
            if scope.file != ALL_FILES {
                scope.file = copy_of(scope.file, copies);
            }
        }
    }
}

/// Returns the inode number of the copy of a file. A file that no longer exists has no copy, and
/// gets a number that no real file has.
fn copy_of(inode: u64, copies: &Lookup<u64, u64>) -> u64 {
    copies.get(&inode).copied().unwrap_or(inode | 1 << 63)
}

/// Makes a map by inode refer to the copies of its files.
fn renumber_keys<T>(map: &mut Lookup<u64, T>, copies: &Lookup<u64, u64>) {
    for (inode, value) in std::mem::take(map).into_any_order() {
        map.insert(copy_of(inode, copies), value);
    }
}

/// Makes an event refer to the copy of its file. `copies` maps each original inode number to that
/// of its copy.
pub fn renumber(event: &mut FileEvent, copies: &Lookup<u64, u64>) {
    if let Some(file) = event.file_mut() {
        *file = copy_of(*file, copies);
    }
}

#[cfg(test)]
mod tests;
