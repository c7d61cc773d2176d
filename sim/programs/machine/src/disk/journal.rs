//! The changes to a disk's metadata that are not durable: names, sizes and permissions. ext4 and
//! XFS commit them in order. Under POSIX, each sync covers only its own file or directory.

use super::files::path_of;
use super::{renumber, renumber_keys};
use std::collections::VecDeque;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use zabsim_collections::Lookup;
use zabsim_programs::files::FileEvent;
use zabsim_types::Time;

/// A change to metadata. The entries of one large truncation share a sequence number.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) sequence: u64,
    /// The time by which a periodic commit has made the change durable.
    pub(super) due: Time,
    pub(super) change: FileEvent,
}

/// The sequence numbers that follow a file's latest changes.
#[derive(Clone, Copy, Default)]
struct Latest {
    /// Follows the latest change of any kind.
    any: u64,
    /// Follows the file's creation or latest change of size, which reading its data needs.
    data: u64,
}

#[derive(Clone, Default)]
pub(super) struct Journal {
    /// The uncommitted entries, oldest first.
    entries: VecDeque<Entry>,
    /// The latest changes of the files in `entries`, by inode.
    latest: Lookup<u64, Latest>,
    /// The files that have been created, but have not had an entry yet.
    unnamed: Lookup<u64, ()>,
    /// The sequence number before which the latest commit has covered all changes.
    committed: u64,
}

impl Entry {
    /// Returns the paths of the directory entries that the change adds or removes.
    pub(super) fn names(&self) -> impl Iterator<Item = &Path> {
        let paths = match &self.change {
            FileEvent::Linked { path, .. } | FileEvent::Unlinked { path, .. } => [Some(path), None],
            FileEvent::Renamed { from, to, .. } => [Some(from), Some(to)],
            _ => [None, None],
        };
        paths.into_iter().flatten().map(|path| path_of(path))
    }

    /// Returns the file whose size or permissions the entry changes, if it does.
    pub(super) fn changed_inode(&self) -> Option<u64> {
        match self.change {
            FileEvent::Resized { file, .. } | FileEvent::ModeChanged { file, .. } => Some(file),
            _ => None,
        }
    }

    /// Rewrites the paths inside the directory `from`, whose rename to `to` has become durable.
    fn move_paths(&mut self, from: &Path, to: &Path) {
        let paths = match &mut self.change {
            FileEvent::Linked { path, .. }
            | FileEvent::Unlinked { path, .. }
            | FileEvent::ModeChanged { path, .. } => [Some(path), None],
            FileEvent::Renamed { from, to, .. } => [Some(from), Some(to)],
            _ => [None, None],
        };
        let [from, to] = [from, to].map(|path| [path.as_os_str().as_bytes(), b"/"].concat());
        for path in paths.into_iter().flatten() {
            if let Some(rest) = path.strip_prefix(&from[..]) {
                *path = [&to[..], rest].concat();
            }
        }
    }
}

impl Journal {
    pub(super) fn entries(&self) -> &VecDeque<Entry> {
        &self.entries
    }

    /// Returns the sequence number before which the latest commit has covered all changes.
    pub(super) fn committed(&self) -> u64 {
        self.committed
    }

    pub(super) fn push(&mut self, mut entry: Entry) {
        if let Some(&mut file) = entry.change.file_mut() {
            let latest = self.latest.entry(file).or_default();
            latest.any = entry.sequence + 1;
            if self.unnamed.remove(&file).is_some()
                || matches!(entry.change, FileEvent::Resized { .. })
            {
                latest.data = latest.any;
            }
        }
        self.entries.push_back(entry);
    }

    /// Records that the inode number `file` now belongs to a new file.
    pub(super) fn forget(&mut self, file: u64) {
        self.latest.remove(&file);
        self.unnamed.insert(file, ());
    }

    /// Removes the oldest entry, if its sequence number is below `before`.
    pub(super) fn pop_before(&mut self, before: u64) -> Option<Entry> {
        self.committed = self.committed.max(before);
        self.entries.front().filter(|it| it.sequence < before)?;
        if self.entries.len() == 1 {
            self.latest = Lookup::new();
        }
        self.entries.pop_front()
    }

    /// Returns the sequence number that follows the entries that are due at `now`.
    pub(super) fn due_before(&self, now: Time) -> u64 {
        let due = self.entries.iter().take_while(|entry| entry.due <= now);
        due.last().map_or(0, |entry| entry.sequence + 1)
    }

    /// Returns the sequence number that follows the latest change to `file` that a sync covers.
    pub(super) fn after_changes_to(&self, file: u64, is_data_only: bool) -> u64 {
        match self.latest.get(&file) {
            Some(latest) if is_data_only => latest.data,
            Some(latest) => latest.any,
            None => 0,
        }
    }

    /// Returns the sequence number that follows the latest change to the entries of `directory`,
    /// among the changes before `before`.
    pub(super) fn after_entries_of(&self, directory: &[u8], before: u64) -> u64 {
        let last = self.positions_in(directory, before).pop();
        last.map_or(0, |index| self.entries[index].sequence + 1)
    }

    /// Returns the positions of the changes before `before` to the entries of `directory`, in
    /// order. This compares only paths, because the real files may be ahead of virtual time.
    fn positions_in(&self, directory: &[u8], before: u64) -> Vec<usize> {
        let (mut directory, mut found) = (PathBuf::from(path_of(directory)), Vec::new());
        let entries = self.entries.iter().enumerate().rev();
        for (index, entry) in entries.filter(|(_, entry)| entry.sequence < before) {
            // A rename is atomic, so syncing either of its directories is enough.
            if entry.names().any(|path| path.parent() == Some(&directory)) {
                found.push(index);
            } else if let FileEvent::Renamed { from, to, .. } = &entry.change
                && let Ok(rest) = directory.strip_prefix(path_of(to))
            {
                // Earlier changes refer to the directory by its old path.
                directory = path_of(from).join(rest);
            }
        }
        found.reverse();
        found
    }

    /// Removes the changes before `before` that POSIX requires a sync of `file` to make durable.
    /// `directory` is the file's path if it is a directory.
    pub(super) fn take_own(
        &mut self,
        file: u64,
        directory: Option<&[u8]>,
        before: u64,
    ) -> Vec<Entry> {
        if directory.is_none() && !self.latest.contains_key(&file) {
            return Vec::new();
        }
        if self.after_changes_to(file, false) <= before {
            self.latest.remove(&file);
        }
        let named = directory.map_or(Vec::new(), |path| self.positions_in(path, before));
        let mut taken = Vec::new();
        for (index, entry) in std::mem::take(&mut self.entries).into_iter().enumerate() {
            let is_own = entry.sequence < before && entry.changed_inode() == Some(file);
            if !is_own && named.binary_search(&index).is_err() {
                self.entries.push_back(entry);
                continue;
            }
            if let FileEvent::Renamed { from, to, .. } = &entry.change {
                let earlier = self.entries.iter_mut();
                earlier.for_each(|it| it.move_paths(path_of(from), path_of(to)));
            }
            taken.push(entry);
        }
        taken
    }

    /// Makes the entries refer to the copies of their files. See [`super::renumber`].
    pub(super) fn renumber_inodes(&mut self, copies: &Lookup<u64, u64>) {
        (self.entries.iter_mut()).for_each(|entry| renumber(&mut entry.change, copies));
        renumber_keys(&mut self.latest, copies);
        renumber_keys(&mut self.unnamed, copies);
    }
}
