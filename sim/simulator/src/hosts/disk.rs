//! The disk of a host: real files with an undo log.
//!
//! When its processes are killed, the changes that they made ahead of the simulator are rolled
//! back. When its machine crashes, unsynced changes may be lost too.
//!
//! An fsync makes its file durable along with all directory changes, as the ext4 and XFS journals
//! do. With `directory_sync`, a directory change is durable only once that directory is synced.
//! Renames and file creations become durable in order. Files outside the host's directory are
//! never rolled back.

use crate::plan::Unsynced;
use crate::plan::random::Stream;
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

/// A host's files and their unsynced changes.
pub(crate) struct Disk {
    directory: PathBuf,
    kept: PathBuf,
    /// The unsynced writes by inode, and the unsynced directory changes. Each has a sequence
    /// number.
    writes: Lookup<u64, Vec<(u64, Output)>>,
    names: Vec<(u64, Output)>,
    changes: u64,
    crash_stream: Stream,
    directory_sync: bool,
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
    /// Creates a disk for the files in `directory`. Removed files are preserved in `kept`.
    pub(crate) fn new(
        directory: PathBuf,
        kept: PathBuf,
        crash_stream: Stream,
        directory_sync: bool,
    ) -> Disk {
        Disk {
            directory,
            kept,
            writes: Lookup::new(),
            names: Vec::new(),
            changes: 0,
            crash_stream,
            directory_sync,
        }
    }

    /// Records a file change or sync at the current virtual time. Other outputs are ignored.
    pub(crate) fn record(&mut self, output: Output) {
        self.changes += 1;
        match output {
            // Inode 0 stands for `sync` and `syncfs`.
            Output::Synced { file: 0, .. } => self.flush(),
            Output::Synced { file, .. } => {
                self.writes.remove(&file);
                if !self.directory_sync {
                    self.names.clear();
                }
            }
            Output::Wrote { file, .. } => self
                .writes
                .entry(file)
                .or_default()
                .push((self.changes, output)),
            Output::Made { .. } | Output::Moved { .. } | Output::Removed { .. } => {
                self.names.push((self.changes, output))
            }
            _ => {}
        }
    }

    /// Makes the changes to a directory's entries durable. It compares only reported paths, because
    /// the real files may be ahead of virtual time.
    pub(crate) fn sync_directory(&mut self, path: &[u8]) {
        let mut directory = self.path(path);
        let mut earlier = std::mem::take(&mut self.names);
        while let Some((number, mut change)) = earlier.pop() {
            // A rename is atomic, so syncing either of its directories is enough.
            let paths: Vec<_> = paths_of(&mut change).map(|path| self.path(path)).collect();
            let is_synced = paths.iter().any(|path| path.parent() == Some(&*directory));
            if let [from, to] = &paths[..] {
                if is_synced {
                    Self::move_changes(&mut earlier, from, to);
                } else if let Ok(rest) = directory.strip_prefix(to) {
                    directory = from.join(rest);
                }
            }
            if !is_synced {
                self.names.push((number, change));
            }
        }
        self.names.reverse();
    }

    /// Updates the changes inside a directory whose rename has become durable.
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

    /// Treats all changes so far as durable.
    pub(crate) fn flush(&mut self) {
        self.writes.clear();
        self.names.clear();
    }

    /// Rolls back the changes that were made ahead of the simulator.
    pub(crate) fn roll_back(&mut self, ahead: Vec<Output>) -> io::Result<()> {
        let mut inodes = InodeIndex::default();
        for change in ahead.iter().rev() {
            self.undo(change, &mut inodes)?;
        }
        Ok(())
    }

    /// Applies a crash by rolling back the unsynced changes that do not survive.
    pub(crate) fn crash(&mut self, unsynced: Unsynced) -> io::Result<Loss> {
        let mut loss = Loss::default();
        if unsynced == Unsynced::Kept {
            // Only the process crashed. The changes stay unsynced, so a later machine crash can
            // lose them.
            let writes = self.writes.in_any_order().map(|(_, writes)| writes.len());
            loss.kept = self.names.len() + writes.sum::<usize>();
            return Ok(loss);
        }
        let changes = self.take_changes()?;
        let is_name = |change: &Output| !matches!(change, Output::Wrote { .. });
        let names = changes.iter().filter(|change| is_name(change)).count();
        // A prefix of the directory changes survives, and any subset of the writes.
        let names_kept = match unsynced {
            Unsynced::Lost => 0,
            Unsynced::Torn | Unsynced::Kept => names,
            Unsynced::Drawn => self.crash_stream.below(names as u64 + 1) as usize,
        };
        let last = changes.iter().rposition(|change| !is_name(change));
        let (mut inodes, mut name) = (InodeIndex::default(), names);
        for (at, change) in changes.iter().enumerate().rev() {
            if is_name(change) {
                name -= 1;
                match name >= names_kept {
                    true => self.undo(change, &mut inodes)?,
                    false => {
                        loss.kept += 1;
                        continue;
                    }
                }
                loss.lost += 1;
                continue;
            }
            let survival = match unsynced {
                Unsynced::Lost => 0,
                Unsynced::Torn => u64::from(Some(at) != last) + 1,
                Unsynced::Kept => 2,
                Unsynced::Drawn => self.crash_stream.below(3),
            };
            match (survival, torn(change)) {
                (0, _) => {
                    self.undo(change, &mut inodes)?;
                    loss.lost += 1;
                }
                (1, Some(rest)) => {
                    self.undo(&rest, &mut inodes)?;
                    loss.torn += 1;
                }
                _ => loss.kept += 1,
            }
        }
        Ok(loss)
    }

    /// Takes the unsynced changes of this disk's own files, in order.
    fn take_changes(&mut self) -> io::Result<Vec<Output>> {
        let (mut changes, mut inodes) = (std::mem::take(&mut self.names), InodeIndex::default());
        changes.retain(|(_, change)| self.has_paths_of(change));
        for (inode, writes) in std::mem::take(&mut self.writes).into_any_order() {
            if inodes.of(inode, &self.directory, &self.kept)?.is_some() {
                changes.extend(writes);
            }
        }
        changes.compact_sort_by_key(|(number, _)| *number);
        Ok(changes.into_iter().map(|(_, change)| change).collect())
    }

    /// Whether all paths in `change` are on this disk, after following links.
    fn has_paths_of(&self, change: &Output) -> bool {
        let has = |path: &[u8]| {
            let path = self.path(path);
            let parent = path
                .ancestors()
                .skip(1)
                .find_map(|part| part.canonicalize().ok());
            parent.is_some_and(|parent| parent.starts_with(&self.directory))
        };
        match change {
            Output::Made { path } | Output::Removed { path, .. } => has(path),
            Output::Moved { from, to, .. } => has(from) && has(to),
            _ => true,
        }
    }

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
                let Some(path) = inodes.of(*file, &self.directory, &self.kept)? else {
                    return Ok(());
                };
                // The program may have made the file read-only since.
                let permissions = fs::metadata(&path)?.permissions();
                fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
                let open = OpenOptions::new().write(true).open(path)?;
                open.set_permissions(permissions)?;
                write_back(&open, (*at, *length), *size, old)
            }
            Output::Made { path } => {
                inodes.forget();
                ignore_settled(fs::remove_file(self.path(path)))
            }
            Output::Moved { from, to, kept } => {
                inodes.forget();
                self.recreate_parents(from)?;
                ignore_settled(fs::rename(self.path(to), self.path(from)))?;
                self.restore(*kept, to)
            }
            Output::Removed { path, kept } => {
                inodes.forget();
                self.restore(*kept, path)
            }
            _ => Ok(()),
        }
    }

    /// Undoes the removal of the directories above `path`, which is not reported as a change.
    fn recreate_parents(&self, path: &[u8]) -> io::Result<()> {
        ignore_settled(self.path(path).parent().map_or(Ok(()), fs::create_dir_all))
    }

    fn restore(&self, kept: u32, path: &[u8]) -> io::Result<()> {
        self.recreate_parents(path)?;
        match kept {
            0 => Ok(()),
            kept => ignore_settled(fs::hard_link(
                self.kept.join(kept.to_string()),
                self.path(path),
            )),
        }
    }

    fn path(&self, path: &[u8]) -> PathBuf {
        self.directory
            .join(Path::new(std::ffi::OsStr::from_bytes(path)))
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

/// Undoes a write by restoring the `old` bytes and the previous `size`.
fn write_back(file: &File, (at, length): (u64, u64), size: u64, old: &[u8]) -> io::Result<()> {
    let now = file.metadata()?.len();
    // Keep the length if a later write beyond this one survives.
    if now <= at.saturating_add(length) || now < size {
        file.set_len(size)?;
    }
    file.write_all_at(old, at)?;
    // `old` omits trailing zeros, so restore them up to the previous size.
    let end = size.min(at.saturating_add(length)).min(now);
    let mut at = at + old.len() as u64;
    while at < end {
        let zeros = vec![0; (end - at).min(1 << 20) as usize];
        file.write_all_at(&zeros, at)?;
        at += zeros.len() as u64;
    }
    Ok(())
}

/// Returns the part of a write that tearing loses, from a sector boundary onward. Returns `None` if
/// the write has no boundary in its second half.
fn torn(change: &Output) -> Option<Output> {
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
    let whole = from - at;
    (whole < *length).then(|| Output::Wrote {
        file: *file,
        at: from,
        length: length - whole,
        size: (*size).max(from),
        old: old.get(whole as usize..).unwrap_or_default().to_vec(),
    })
}

/// Ignores the errors that mean that a change needs no rollback, or that an untracked `mkdir` or
/// `rmdir` has made it permanent.
fn ignore_settled(result: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{AlreadyExists, DirectoryNotEmpty, IsADirectory, NotADirectory, NotFound};
    match result.as_ref().map_err(io::Error::kind) {
        Err(NotFound | AlreadyExists | DirectoryNotEmpty | IsADirectory | NotADirectory) => Ok(()),
        _ => result,
    }
}

/// A lazily built map from inodes to a path and the number of hard links outside the disk. A file
/// that has such links belongs to the user, and is never rolled back.
#[derive(Default)]
struct InodeIndex(Option<Lookup<u64, (PathBuf, u64)>>);

impl InodeIndex {
    fn of(&mut self, inode: u64, directory: &Path, kept: &Path) -> io::Result<Option<PathBuf>> {
        if self.0.is_none() {
            let mut found = Lookup::new();
            for directory in [kept, directory] {
                index_files(directory, &mut found)?;
            }
            self.0 = Some(found);
        }
        Ok(self
            .0
            .as_ref()
            .and_then(|found| found.get(&inode))
            .filter(|(_, elsewhere)| *elsewhere == 0)
            .map(|(path, _)| path.clone()))
    }

    fn forget(&mut self) {
        self.0 = None;
    }
}

fn index_files(directory: &Path, found: &mut Lookup<u64, (PathBuf, u64)>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => index_files(&entry.path(), found)?,
            false if entry.file_type()?.is_symlink() => {}
            false => {
                let metadata = entry.metadata()?;
                let (_, elsewhere) = found
                    .entry(metadata.ino())
                    .or_insert((entry.path(), metadata.nlink()));
                *elsewhere = elsewhere.saturating_sub(1);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::directory::RunDirectory;

    struct Bench {
        directory: RunDirectory,
        disk: Disk,
    }

    impl Bench {
        fn new() -> Bench {
            let directory = RunDirectory::take().unwrap();
            let [data, kept] = ["s1", "kept"].map(|name| directory.path().join(name));
            fs::create_dir_all(data.join("data")).unwrap();
            fs::create_dir(&kept).unwrap();
            let disk = Disk::new(data, kept, Stream::new(1, "test", 0), false);
            Bench { directory, disk }
        }

        fn path(&self, name: &str) -> PathBuf {
            self.directory.path().join("s1/data").join(name)
        }

        fn inode(&self, name: &str) -> u64 {
            fs::metadata(self.path(name)).unwrap().ino()
        }

        /// Appends to a file and reports the change as the shim would.
        fn append(&mut self, name: &str, text: &str) {
            let old = fs::read(self.path(name)).unwrap_or_default();
            if !self.path(name).exists() {
                let path = format!("data/{name}").into_bytes();
                self.disk.record(Output::Made { path });
            }
            fs::write(self.path(name), [&old, text.as_bytes()].concat()).unwrap();
            self.disk.record(Output::Wrote {
                file: self.inode(name),
                at: old.len() as u64,
                length: text.len() as u64,
                size: old.len() as u64,
                old: Vec::new(),
            });
        }

        fn sync(&mut self, name: &str) {
            let path = self.path(name).canonicalize().unwrap();
            if path.is_dir() {
                self.disk.sync_directory(path.as_os_str().as_bytes());
            }
            let (file, name) = (self.inode(name), name.to_string());
            self.disk.record(Output::Synced { file, name });
        }

        fn read(&self, name: &str) -> Option<String> {
            fs::read_to_string(self.path(name)).ok()
        }
    }

    #[test]
    fn a_crash_leaves_files_outside_the_disk_alone() {
        let mut bench = Bench::new();
        std::os::unix::fs::symlink(bench.directory.path(), bench.path("link")).unwrap();
        for name in ["../../outside", "link/linked"] {
            bench.append(name, "one");
            assert_eq!(bench.disk.crash(Unsynced::Lost).unwrap(), Loss::default());
            assert_eq!(bench.read(name).as_deref(), Some("one"));
        }
    }

    #[test]
    fn a_crash_leaves_a_file_with_a_hard_link_outside_the_disk_alone() {
        let mut bench = Bench::new();
        bench.append("log", "one ");
        bench.sync("log");
        fs::hard_link(bench.path("log"), bench.path("../../outside")).unwrap();
        bench.append("log", "two");
        bench.disk.crash(Unsynced::Lost).unwrap();
        assert_eq!(bench.read("../../outside").as_deref(), Some("one two"));
    }

    #[test]
    fn a_power_loss_drops_unsynced_writes() {
        let mut bench = Bench::new();
        bench.append("log", "one ");
        bench.sync("log");
        bench.append("log", "two ");
        bench.append("log", "three");
        bench.append("new", "x");
        let loss = bench.disk.crash(Unsynced::Lost).unwrap();
        assert_eq!((loss.lost, loss.kept), (4, 0));
        assert_eq!(bench.read("log").as_deref(), Some("one "));
        assert_eq!(bench.read("new"), None);
        bench.append("log", "two");
        assert_eq!(bench.disk.crash(Unsynced::Kept).unwrap().kept, 1);
        assert_eq!(bench.read("log").as_deref(), Some("one two"));
        bench.disk.crash(Unsynced::Lost).unwrap();
        assert_eq!(bench.read("log").as_deref(), Some("one "));
    }

    #[test]
    fn a_lost_rename_restores_the_replaced_file() {
        let mut bench = Bench::new();
        bench.append("epoch", "1");
        bench.sync("epoch");
        bench.append("epoch.tmp", "2");
        bench.sync("epoch.tmp");
        fs::hard_link(bench.path("epoch"), bench.directory.path().join("kept/1")).unwrap();
        fs::rename(bench.path("epoch.tmp"), bench.path("epoch")).unwrap();
        let moved = Output::Moved {
            from: b"data/epoch.tmp".to_vec(),
            to: b"data/epoch".to_vec(),
            kept: 1,
        };
        bench.disk.record(moved);
        bench.disk.crash(Unsynced::Lost).unwrap();
        assert_eq!(bench.read("epoch").as_deref(), Some("1"));
        assert_eq!(bench.read("epoch.tmp").as_deref(), Some("2"));
    }

    #[test]
    fn writes_ahead_of_the_simulator_are_rolled_back() {
        let mut bench = Bench::new();
        bench.append("log", "one ");
        let size = 4;
        fs::write(bench.path("log"), "one two").unwrap();
        let ahead = Output::Wrote {
            file: bench.inode("log"),
            at: size,
            length: 3,
            size,
            old: Vec::new(),
        };
        bench.disk.roll_back(vec![ahead]).unwrap();
        assert_eq!(bench.read("log").as_deref(), Some("one "));
    }

    #[test]
    fn a_new_file_may_need_the_sync_of_its_own_directory() {
        for (directory_sync, synced, is_there) in [
            (false, "log", true),
            (true, "log", false),
            (true, "..", false),
            (true, ".", true),
        ] {
            let mut bench = Bench::new();
            bench.disk.directory_sync = directory_sync;
            bench.append("log", "one");
            bench.sync("log");
            bench.sync(synced);
            bench.disk.crash(Unsynced::Lost).unwrap();
            let expected = is_there.then_some("one");
            assert_eq!(bench.read("log").as_deref(), expected, "{synced}");
        }
    }

    #[test]
    fn a_renamed_log_does_not_overwrite_its_synced_successor() {
        let mut bench = Bench::new();
        bench.disk.directory_sync = true;
        bench.append("log", "old");
        bench.disk.flush();
        fs::rename(bench.path("log"), bench.path("../aside")).unwrap();
        bench.disk.record(Output::Moved {
            from: b"data/log".to_vec(),
            to: b"aside".to_vec(),
            kept: 0,
        });
        bench.append("log", "new");
        bench.sync("log");
        bench.sync(".");
        bench.disk.crash(Unsynced::Lost).unwrap();
        assert_eq!(bench.read("log").as_deref(), Some("new"));
    }
}
