//! The disk of a host. A *host* is the simulated machine of a program or real server. Its disk
//! consists of real files and an undo log.
//!
//! The *shim* intercepts the system calls of the host's processes. It reports each file change as
//! an `Output`, with enough data to undo the change.
//!
//! A host's processes can run ahead of the simulator's virtual time. If they are killed, the
//! changes that they made after the simulator's current time are rolled back. If the machine
//! crashes, unsynced changes may be lost too.
//!
//! An fsync makes its file durable along with all directory changes, as the ext4 and XFS journals
//! do. With `directory_sync`, a directory change is durable only once that directory is synced.
//! Renames and file creations become durable in order. Files outside the host's directory are
//! never rolled back.

use crate::spec::Unsynced;
use crate::spec::random::Stream;
use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use zabsim_collections::{CompactSort, Lookup};
use zabsim_programs::Output;

/// The unit of atomic disk writes, in bytes.
const SECTOR: u64 = 512;

/// The inode number that the shim reports for `sync` and `syncfs`.
const ALL_FILES: u64 = 0;

/// A host's files and their unsynced changes.
pub(crate) struct Disk {
    /// The real directory that holds the disk's files.
    directory: PathBuf,
    /// The directory that preserves removed and replaced files, so that they can be restored.
    preserved_directory: PathBuf,
    /// The parent of the host's temporary directories, from which files can be renamed or linked
    /// onto the disk.
    scratch: PathBuf,
    /// The unsynced writes with their sequence numbers, by inode.
    writes: Lookup<u64, Vec<(u64, Output)>>,
    /// The unsynced creations, renames and removals, with their sequence numbers.
    directory_changes: Vec<(u64, Output)>,
    /// The sequence number of the latest change.
    last_sequence: u64,
    /// Decides which unsynced changes survive a crash.
    crash_stream: Stream,
    /// Whether a directory change is durable only after that directory is synced.
    directory_sync: bool,
}

impl Clone for Disk {
    fn clone(&self) -> Disk {
        Disk {
            directory: self.directory.clone(),
            preserved_directory: self.preserved_directory.clone(),
            scratch: self.scratch.clone(),
            writes: self.writes.clone(),
            directory_changes: self.directory_changes.clone(),
            crash_stream: self.crash_stream.duplicate(),
            ..*self
        }
    }
}

/// The effect of a machine crash on one unsynced write.
enum WriteOutcome {
    Lost,
    /// Only a prefix survives. A write that has no `torn_suffix` is kept whole.
    Torn,
    Kept,
}

/// The numbers of unsynced changes that a crash lost, tore and kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Loss {
    pub(crate) lost: usize,
    pub(crate) torn: usize,
    pub(crate) kept: usize,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = self.lost + self.torn + self.kept;
        match all {
            0 => write!(f, "nothing was unsynced"),
            _ => write!(
                f,
                "of {all} unsynced changes {} are lost, {} torn",
                self.lost, self.torn
            ),
        }
    }
}

impl Disk {
    /// Creates a disk for the files in `directory`. Removed files are preserved in
    /// `preserved_directory`.
    pub(crate) fn new(
        directory: PathBuf,
        preserved_directory: PathBuf,
        scratch: PathBuf,
        crash_stream: Stream,
        directory_sync: bool,
    ) -> Disk {
        Disk {
            directory,
            preserved_directory,
            scratch,
            writes: Lookup::new(),
            directory_changes: Vec::new(),
            last_sequence: 0,
            crash_stream,
            directory_sync,
        }
    }

    /// Records a file change or sync at the current virtual time. Other outputs are ignored.
    pub(crate) fn record(&mut self, output: Output) {
        self.last_sequence += 1;
        match output {
            Output::Synced {
                file: ALL_FILES, ..
            } => self.flush(),
            Output::Synced { file, .. } => {
                self.writes.remove(&file);
                if !self.directory_sync {
                    self.directory_changes.clear();
                }
            }
            Output::Wrote { file, .. } => self
                .writes
                .entry(file)
                .or_default()
                .push((self.last_sequence, output)),
            Output::Made { .. } | Output::Moved { .. } | Output::Removed { .. } => {
                self.directory_changes.push((self.last_sequence, output))
            }
            _ => {}
        }
    }

    /// Makes the changes to a directory's entries durable. This compares only the reported paths
    /// and does not inspect the real files, because those may be ahead of virtual time.
    pub(crate) fn sync_directory(&mut self, path: &[u8]) {
        let mut directory = self.path(path);
        let mut earlier = std::mem::take(&mut self.directory_changes);
        while let Some((number, mut change)) = earlier.pop() {
            // A rename is atomic, so syncing either of its directories is enough.
            let paths: Vec<_> = paths_of(&mut change).map(|path| self.path(path)).collect();
            let is_synced = paths.iter().any(|path| path.parent() == Some(&*directory));
            if let [from, to] = &paths[..] {
                if is_synced {
                    Self::move_changes(&mut earlier, from, to);
                } else if let Ok(rest) = directory.strip_prefix(to) {
                    // This rename is still unsynced, so earlier changes refer to the directory by
                    // its old path.
                    directory = from.join(rest);
                }
            }
            if !is_synced {
                self.directory_changes.push((number, change));
            }
        }
        self.directory_changes.reverse();
    }

    /// Rewrites the paths in `changes` that are inside the directory `from`, whose rename to `to`
    /// has become durable.
    fn move_changes(changes: &mut [(u64, Output)], from: &Path, to: &Path) {
        let [from, to] = [from, to].map(|path| [path.as_os_str().as_bytes(), b"/"].concat());
        for path in changes.iter_mut().flat_map(|(_, change)| paths_of(change)) {
            if let Some(rest) = path.strip_prefix(&from[..]) {
                *path = [&to[..], rest].concat();
            }
        }
    }

    /// Returns the end offset of a file's last unsynced write, or `None` if it has none.
    pub(crate) fn end_of_unsynced(&self, inode: u64) -> Option<u64> {
        match self.writes.get(&inode)?.last()? {
            (_, Output::Wrote { at, length, .. }) => Some(at + length),
            _ => None,
        }
    }

    /// Makes the unsynced writes refer to the file copies that restoring a checkpoint has created.
    /// `copies` maps each original inode number to that of its copy.
    pub(super) fn renumber_inodes(&mut self, copies: &Lookup<u64, u64>) {
        for (inode, mut writes) in std::mem::take(&mut self.writes).into_any_order() {
            (writes.iter_mut()).for_each(|(_, write)| renumber(write, copies));
            self.writes.insert(copy_of(inode, copies), writes);
        }
    }

    /// Treats all changes so far as durable.
    pub(crate) fn flush(&mut self) {
        self.writes.clear();
        self.directory_changes.clear();
    }

    /// Rolls back the changes that the processes made after the simulator's current time. `ahead`
    /// lists them oldest first.
    pub(crate) fn roll_back(&mut self, ahead: Vec<Output>) -> io::Result<()> {
        let mut inodes = InodeIndex::default();
        for change in ahead.iter().rev() {
            self.undo(change, &mut inodes)?;
        }
        Ok(())
    }

    /// Applies a crash by rolling back the unsynced changes that do not survive. A machine crash
    /// also removes all temporary files.
    pub(crate) fn crash(&mut self, unsynced: Unsynced) -> io::Result<Loss> {
        let mut loss = Loss::default();
        if unsynced == Unsynced::Kept {
            // Only the process crashed. The changes stay unsynced, so a later machine crash can
            // lose them.
            let writes = self.writes.in_any_order().map(|(_, writes)| writes.len());
            loss.kept = self.directory_changes.len() + writes.sum::<usize>();
            return Ok(loss);
        }
        let changes = self.take_changes()?;
        let is_directory_change = |change: &Output| !matches!(change, Output::Wrote { .. });
        let directory_changes = changes
            .iter()
            .filter(|change| is_directory_change(change))
            .count();
        // A prefix of the directory changes survives, and any subset of the writes.
        let surviving_prefix = match unsynced {
            Unsynced::Lost => 0,
            Unsynced::Torn | Unsynced::Kept => directory_changes,
            Unsynced::Drawn => self.crash_stream.below(directory_changes as u64 + 1) as usize,
        };
        let last_write = changes
            .iter()
            .rposition(|change| !is_directory_change(change));
        let (mut inodes, mut position) = (InodeIndex::default(), directory_changes);
        for (at, change) in changes.iter().enumerate().rev() {
            if is_directory_change(change) {
                position -= 1;
                match position >= surviving_prefix {
                    true => self.undo(change, &mut inodes)?,
                    false => {
                        loss.kept += 1;
                        continue;
                    }
                }
                loss.lost += 1;
                continue;
            }
            let outcome = match unsynced {
                Unsynced::Lost => WriteOutcome::Lost,
                Unsynced::Torn if Some(at) == last_write => WriteOutcome::Torn,
                Unsynced::Torn | Unsynced::Kept => WriteOutcome::Kept,
                Unsynced::Drawn => match self.crash_stream.below(3) {
                    0 => WriteOutcome::Lost,
                    1 => WriteOutcome::Torn,
                    _ => WriteOutcome::Kept,
                },
            };
            match (outcome, torn_suffix(change)) {
                (WriteOutcome::Lost, _) => {
                    self.undo(change, &mut inodes)?;
                    loss.lost += 1;
                }
                (WriteOutcome::Torn, Some(rest)) => {
                    self.undo(&rest, &mut inodes)?;
                    loss.torn += 1;
                }
                _ => loss.kept += 1,
            }
        }
        // The temporary directories themselves remain, because symbolic links may point to them.
        for entry in fs::read_dir(&self.scratch)? {
            let temporary = entry?;
            if temporary.file_type()?.is_dir() {
                fs::set_permissions(temporary.path(), fs::Permissions::from_mode(0o1777))?;
                zabsim_programs::empty_directory(&temporary.path())?;
            }
        }
        Ok(loss)
    }

    /// Removes and returns the unsynced changes to this disk's own files, oldest first.
    fn take_changes(&mut self) -> io::Result<Vec<Output>> {
        let (mut changes, mut inodes) = (
            std::mem::take(&mut self.directory_changes),
            InodeIndex::default(),
        );
        changes.retain(|(_, change)| self.has_paths_of(change));
        for (inode, writes) in std::mem::take(&mut self.writes).into_any_order() {
            if inodes.path_of(inode, self)?.is_some() {
                changes.extend(writes);
            }
        }
        changes.compact_sort_by_key(|(number, _)| *number);
        Ok(changes.into_iter().map(|(_, change)| change).collect())
    }

    /// Whether all paths in `change` are on this disk, after following links. The source of a
    /// rename may also be a temporary file.
    fn has_paths_of(&self, change: &Output) -> bool {
        let is_on_disk = |path: &[u8]| {
            let path = self.path(path);
            let parent = path
                .ancestors()
                .skip(1)
                .find_map(|part| part.canonicalize().ok());
            parent.is_some_and(|parent| parent.starts_with(&self.directory))
        };
        match change {
            Output::Made { path } | Output::Removed { path, .. } => is_on_disk(path),
            Output::Moved { from, to, .. } => {
                (is_on_disk(from) || self.path(from).starts_with(&self.scratch)) && is_on_disk(to)
            }
            _ => true,
        }
    }

    /// Reverts one change in the real files. Changes outside this disk are left alone.
    fn undo(&self, change: &Output, inodes: &mut InodeIndex) -> io::Result<()> {
        match change {
            _ if !self.has_paths_of(change) => Ok(()),
            Output::Wrote {
                file,
                at,
                length,
                size,
                old,
            } => {
                let Some(path) = inodes.path_of(*file, self)? else {
                    return Ok(());
                };
                // The program may have made the file read-only after the write.
                let permissions = fs::metadata(&path)?.permissions();
                fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
                let open = OpenOptions::new().write(true).open(path)?;
                open.set_permissions(permissions)?;
                undo_write(&open, *at, *length, *size, old)
            }
            Output::Made { path } => {
                inodes.invalidate();
                ignore_expected_rollback_error(fs::remove_file(self.path(path)))
            }
            Output::Moved { from, to, kept } => {
                inodes.invalidate();
                self.recreate_parents(from)?;
                ignore_expected_rollback_error(fs::rename(self.path(to), self.path(from)))?;
                self.restore(*kept, to)
            }
            Output::Removed { path, kept } => {
                inodes.invalidate();
                self.restore(*kept, path)
            }
            _ => Ok(()),
        }
    }

    /// Recreates the missing parent directories of `path`, because the shim does not report the
    /// removal of a directory.
    fn recreate_parents(&self, path: &[u8]) -> io::Result<()> {
        ignore_expected_rollback_error(
            self.path(path)
                .parent()
                .map_or(Ok(()), super::directory::create_for_host),
        )
    }

    /// Links the preserved file with the number `kept` back to `path`. Zero means that no file was
    /// preserved.
    fn restore(&self, kept: u32, path: &[u8]) -> io::Result<()> {
        self.recreate_parents(path)?;
        match kept {
            0 => Ok(()),
            kept => ignore_expected_rollback_error(fs::hard_link(
                self.preserved_directory.join(kept.to_string()),
                self.path(path),
            )),
        }
    }

    /// Resolves a path that the shim reported against the host's directory.
    fn path(&self, path: &[u8]) -> PathBuf {
        self.directory
            .join(Path::new(std::ffi::OsStr::from_bytes(path)))
    }
}

/// Returns the inode number of the copy of a file. A file that no longer exists has no copy, and
/// gets a number that no real file has.
fn copy_of(inode: u64, copies: &Lookup<u64, u64>) -> u64 {
    copies.get(&inode).copied().unwrap_or(inode | 1 << 63)
}

/// Makes a write or an fsync refer to the copy of its file. `copies` maps each original inode
/// number to that of its copy.
pub(super) fn renumber(change: &mut Output, copies: &Lookup<u64, u64>) {
    if let Output::Wrote { file, .. } | Output::Synced { file, .. } = change
        && *file != ALL_FILES
    {
        *file = copy_of(*file, copies);
    }
}

/// Iterates over the path of a directory change, or the old and new paths of a rename.
fn paths_of(change: &mut Output) -> impl Iterator<Item = &mut Vec<u8>> {
    let paths = match change {
        Output::Made { path } | Output::Removed { path, .. } => [Some(path), None],
        Output::Moved { from, to, .. } => [Some(from), Some(to)],
        _ => [None, None],
    };
    paths.into_iter().flatten()
}

/// Undoes a write of `length` bytes at the offset `at` by restoring the `old` bytes and the
/// previous `size`.
fn undo_write(file: &File, at: u64, length: u64, size: u64, old: &[u8]) -> io::Result<()> {
    let current_size = file.metadata()?.len();
    // Keep the length if a later write beyond this one survives.
    if current_size <= at.saturating_add(length) || current_size < size {
        file.set_len(size)?;
    }
    file.write_all_at(old, at)?;
    // `old` omits trailing zeros, so restore them up to the previous size.
    let end = size.min(at.saturating_add(length)).min(current_size);
    let mut at = at + old.len() as u64;
    while at < end {
        let zeros = vec![0; (end - at).min(1 << 20) as usize];
        file.write_all_at(&zeros, at)?;
        at += zeros.len() as u64;
    }
    Ok(())
}

/// Returns the part of a write that is lost if the write tears: everything from the first sector
/// boundary in its second half. Returns `None` if there is no such boundary.
fn torn_suffix(change: &Output) -> Option<Output> {
    let Output::Wrote {
        file,
        at,
        length,
        size,
        old,
    } = change
    else {
        return None;
    };
    let from = (at + length / 2).next_multiple_of(SECTOR);
    let surviving_len = from - at;
    (surviving_len < *length).then(|| Output::Wrote {
        file: *file,
        at: from,
        length: length - surviving_len,
        size: (*size).max(from),
        old: old
            .get(surviving_len as usize..)
            .unwrap_or_default()
            .to_vec(),
    })
}

/// Ignores two kinds of rollback error: the change is already undone, or an untracked `mkdir` or
/// `rmdir` has made it permanent.
fn ignore_expected_rollback_error(result: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{AlreadyExists, DirectoryNotEmpty, IsADirectory, NotADirectory, NotFound};
    match result.as_ref().map_err(io::Error::kind) {
        Err(NotFound | AlreadyExists | DirectoryNotEmpty | IsADirectory | NotADirectory) => Ok(()),
        _ => result,
    }
}

/// A lazily built map from each inode to one of its paths and to its number of hard links outside
/// the disk. A file that has such links belongs to the user, and is never rolled back.
#[derive(Default)]
struct InodeIndex(Option<Lookup<u64, (PathBuf, u64)>>);

impl InodeIndex {
    /// Returns a path to `inode`, or `None` if it is not on the disk or has a hard link outside it.
    fn path_of(&mut self, inode: u64, disk: &Disk) -> io::Result<Option<PathBuf>> {
        if self.0.is_none() {
            let mut found: Lookup<u64, (PathBuf, u64)> = Lookup::new();
            for directory in [&disk.preserved_directory, &disk.directory] {
                visit_files(directory, &mut |path, metadata| {
                    let (_, outside_links) = found
                        .entry(metadata.ino())
                        .or_insert((path, metadata.nlink()));
                    *outside_links = outside_links.saturating_sub(1);
                })?;
            }
            if found
                .in_any_order()
                .any(|(_, (_, outside_links))| *outside_links > 0)
            {
                // Links in the temporary directories do not belong to the user.
                visit_files(&disk.scratch, &mut |_, metadata| {
                    if let Some((_, outside_links)) = found.get_mut(&metadata.ino()) {
                        *outside_links = outside_links.saturating_sub(1);
                    }
                })?;
            }
            self.0 = Some(found);
        }
        Ok(self
            .0
            .as_ref()
            .and_then(|found| found.get(&inode))
            .filter(|(_, outside_links)| *outside_links == 0)
            .map(|(path, _)| path.clone()))
    }

    /// Discards the map after a directory change, so that the next lookup rebuilds it.
    fn invalidate(&mut self) {
        self.0 = None;
    }
}

/// Calls `visit` for each file in a tree, except symbolic links.
fn visit_files(directory: &Path, visit: &mut dyn FnMut(PathBuf, fs::Metadata)) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => visit_files(&entry.path(), visit)?,
            false if entry.file_type()?.is_symlink() => {}
            false => visit(entry.path(), entry.metadata()?),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
