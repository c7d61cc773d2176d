//! Changes the real files of a host's disk: undoes operations, and flips bits. It never changes a
//! file that is outside the disk or has a hard link outside it, because that file is the user's.

use std::ffi::OsStr;
use std::fs::{self, File, FileTimes, OpenOptions, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use zabsim_collections::{CompactSort, Lookup};
use zabsim_programs::files::FileEvent;
use zabsim_random::Stream;

/// The real directories of a disk.
#[derive(Clone)]
pub struct Files {
    /// The directory that holds the disk's files.
    pub directory: PathBuf,
    /// The directory that holds the host's copies of the machine's files, which are on the same
    /// disk. It does not exist until the host has any.
    pub changes: PathBuf,
    /// The directory that preserves removed and replaced files, so that they can be restored.
    pub preserved: PathBuf,
    /// The parent of the host's temporary directories, from which files can be renamed or linked
    /// onto the disk.
    pub scratch: PathBuf,
}

/// Converts a path that the shim has reported.
pub(super) fn path_of(path: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(path))
}

impl Files {
    /// Whether a path without symbolic links is on this disk.
    pub(super) fn contains(&self, path: &Path) -> bool {
        path.starts_with(&self.directory) || path.starts_with(&self.changes)
    }

    /// Iterates over the directories that hold the files with a name on this disk.
    fn trees(&self) -> impl Iterator<Item = &PathBuf> {
        std::iter::once(&self.directory).chain(Some(&self.changes).filter(|it| it.exists()))
    }

    /// Returns the name of a file for messages: relative to the host's directory, or the path of
    /// the machine's file of which it is a copy.
    pub(super) fn name_of(&self, path: &Path) -> String {
        let own = path.strip_prefix(&self.directory).unwrap_or(path);
        // The directory of a host with an image has only its root and its volumes.
        let has_image = || {
            let mut entries = self.directory.read_dir().into_iter().flatten().flatten();
            entries.all(|it| it.file_name() == "root" || it.file_name() == "volumes")
        };
        let copy = match path.strip_prefix(&self.changes) {
            Ok(copy) => copy,
            Err(_) if own.parent() != Some(Path::new("")) && has_image() => {
                own.strip_prefix("volumes").unwrap_or(own)
            }
            Err(_) => return own.display().to_string(),
        };
        match copy.strip_prefix("root") {
            Ok(original) => format!("/{}", original.display()),
            // The name of a mount has `%` for each slash of its path.
            Err(_) => copy.display().to_string().replace('%', "/"),
        }
    }

    /// Reverts changes in the given order, which must be newest first.
    pub(super) fn undo_all<'a>(
        &self,
        changes: impl Iterator<Item = &'a FileEvent>,
    ) -> io::Result<()> {
        let mut index = None;
        for change in changes {
            let (FileEvent::Wrote { file, .. } | FileEvent::Resized { file, .. }) = change else {
                if self.undo_name_or_mode(change)? {
                    index = None;
                }
                continue;
            };
            let index = match &mut index {
                Some(index) => index,
                none => none.insert(self.index()?),
            };
            if let Some(path) = index.get(file) {
                undo_contents(&open_for_writing(path)?, change)?;
            }
        }
        Ok(())
    }

    /// Whether all paths in `change` are on this disk, after following links. The source of a
    /// rename may also be a temporary file.
    pub(super) fn has_paths_of(&self, change: &FileEvent) -> bool {
        let is_on_disk = |path: &[u8]| {
            let mut parents = path_of(path).ancestors().skip(1);
            let parent = parents.find_map(|part| part.canonicalize().ok());
            parent.is_some_and(|parent| self.contains(&parent))
        };
        match change {
            FileEvent::Linked { path, .. }
            | FileEvent::Unlinked { path, .. }
            | FileEvent::ModeChanged { path, .. } => is_on_disk(path),
            FileEvent::Renamed { from, to, .. } => {
                (is_on_disk(from) || path_of(from).starts_with(&self.scratch)) && is_on_disk(to)
            }
            _ => true,
        }
    }

    /// Reverts a change to a directory's entries or to permissions. Returns whether a file may now
    /// have another path.
    pub(super) fn undo_name_or_mode(&self, change: &FileEvent) -> io::Result<bool> {
        // Under POSIX, a later change that survives may have given the path to another file.
        let is_at = |file: &u64, path: &[u8]| {
            fs::symlink_metadata(path_of(path)).is_ok_and(|it| it.ino() == *file)
        };
        let undone = match change {
            _ if !self.has_paths_of(change) => return Ok(false),
            FileEvent::ModeChanged { path, old, .. } => {
                let found = fs::symlink_metadata(path_of(path));
                match found.is_ok_and(|it| !it.is_symlink()) {
                    true => fs::set_permissions(path_of(path), Permissions::from_mode(*old)),
                    false => Ok(()),
                }
            }
            // A directory that was removed and restored has a new inode number.
            FileEvent::Linked {
                path,
                is_directory: true,
                ..
            } if fs::symlink_metadata(path_of(path)).is_ok_and(|it| it.is_dir()) => {
                zabsim_programs::empty_directory(path_of(path))
                    .and_then(|()| fs::remove_dir(path_of(path)))
            }
            FileEvent::Linked { file, path, .. } if is_at(file, path) => {
                fs::remove_file(path_of(path))
            }
            FileEvent::Unlinked {
                path,
                directory_mode: Some(mode),
                ..
            } => create_for_host(path_of(path))
                .and_then(|()| fs::set_permissions(path_of(path), Permissions::from_mode(*mode))),
            FileEvent::Unlinked { path, kept, .. } => self.restore(*kept, path_of(path)),
            FileEvent::Renamed {
                from,
                to,
                replaces,
                kept,
                ..
            } => {
                let (from, to) = (path_of(from), path_of(to));
                let renamed = create_parents(from).and_then(|()| fs::rename(to, from));
                ignore_conflict(renamed)?;
                match *replaces && from.is_dir() && *kept == 0 {
                    true => create_for_host(to),
                    false => self.restore(*kept, to),
                }
            }
            _ => return Ok(false),
        };
        ignore_conflict(undone).and(Ok(true))
    }

    /// Moves the preserved file with the number `kept` back to `path`, unless that exists. Zero
    /// means that no file was preserved.
    fn restore(&self, kept: u32, path: &Path) -> io::Result<()> {
        if kept == 0 {
            return Ok(());
        }
        let preserved = self.preserved.join(kept.to_string());
        create_parents(path)?;
        fs::hard_link(&preserved, path)?;
        fs::remove_file(preserved)
    }

    /// Removes all preserved and temporary files. The temporary directories remain, because
    /// symbolic links may point to them.
    pub(super) fn remove_temporary_files(&self) -> io::Result<()> {
        zabsim_programs::empty_directory(&self.preserved)?;
        self.empty_temporary_directories()
    }

    pub(super) fn empty_temporary_directories(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.scratch)? {
            let temporary = entry?;
            if temporary.file_type()?.is_dir() {
                fs::set_permissions(temporary.path(), Permissions::from_mode(0o1777))?;
                zabsim_programs::empty_directory(&temporary.path())?;
            }
        }
        Ok(())
    }

    /// Maps the inode of each of the disk's own files to one of its paths. The path is in
    /// `preserved` only if the file has no name on the disk.
    pub(super) fn index(&self) -> io::Result<Lookup<u64, PathBuf>> {
        let mut found: Lookup<u64, (PathBuf, u64)> = Lookup::new();
        for directory in self.trees().chain([&self.preserved]) {
            visit_files(directory, &mut |path, metadata| {
                let entry = found.entry(metadata.ino());
                let (_, outside_links) = entry.or_insert((path, metadata.nlink()));
                *outside_links = outside_links.saturating_sub(1);
            })?;
        }
        if found.in_any_order().any(|(_, (_, outside))| *outside > 0) {
            // Links in the temporary directories do not belong to the user.
            visit_files(&self.scratch, &mut |_, metadata| {
                if let Some((_, outside_links)) = found.get_mut(&metadata.ino()) {
                    *outside_links = outside_links.saturating_sub(1);
                }
            })?;
        }
        let mut index = Lookup::new();
        for (inode, (path, outside_links)) in found.into_any_order() {
            if outside_links == 0 {
                index.insert(inode, path);
            }
        }
        Ok(index)
    }

    /// Opens the file with this inode for reading. `path` is where it was last found, and is
    /// updated if the file has moved.
    pub(super) fn open_inode(&self, inode: u64, path: &mut Option<PathBuf>) -> Option<File> {
        if !fs::symlink_metadata(path.as_ref()?).is_ok_and(|it| it.ino() == inode) {
            *path = self.index().ok()?.remove(&inode);
        }
        File::open(path.as_ref()?).ok()
    }

    /// Implements [`super::Disk::flip_bit`].
    pub(super) fn flip_bit(
        &self,
        prefix: &str,
        stream: &mut Stream,
    ) -> io::Result<Option<(String, u64)>> {
        let (own, mut candidates) = (self.index()?, Vec::new());
        for tree in self.trees() {
            visit_files(tree, &mut |path, metadata| {
                let name = path.file_name().unwrap_or_default().as_bytes();
                if name.starts_with(prefix.as_bytes()) && own.contains_key(&metadata.ino()) {
                    candidates.push(path);
                }
            })?;
        }
        candidates.compact_sort();
        stream.shuffle(&mut candidates);
        for path in candidates {
            let (before, file) = (fs::metadata(&path)?, open_for_writing(&path)?);
            // Trailing zeros are usually preallocated space, which the program never reads.
            let used = length_without_trailing_zeros(&file, before.len())?;
            if used == 0 {
                continue;
            }
            let (offset, mut byte) = (stream.below(used), [0]);
            file.read_exact_at(&mut byte, offset)?;
            file.write_all_at(&[byte[0] ^ 1 << stream.below(8)], offset)?;
            let times = FileTimes::new().set_accessed(before.accessed()?);
            file.set_times(times.set_modified(before.modified()?))?;
            return Ok(Some((self.name_of(&path), offset)));
        }
        Ok(None)
    }
}

/// Opens a file for reading and writing, even if the program has made it read-only.
pub(super) fn open_for_writing(path: &Path) -> io::Result<File> {
    let permissions = fs::metadata(path)?.permissions();
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    file.set_permissions(permissions)?;
    Ok(file)
}

/// Reverts a file's latest write or change of size.
pub(super) fn undo_contents(file: &File, change: &FileEvent) -> io::Result<()> {
    match change {
        FileEvent::Wrote {
            at,
            length,
            size,
            old,
            ..
        } => {
            file.set_len(*size)?;
            restore_bytes(file, (*at, (at + length).min(*size)), old)
        }
        FileEvent::Resized { from, to, old, .. } => {
            file.set_len(*from.min(to))?;
            file.set_len(*from)?;
            file.write_all_at(old, *to)
        }
        _ => Ok(()),
    }
}

/// Fills `range` with `old`, followed by zeros.
pub(super) fn restore_bytes(file: &File, (start, end): (u64, u64), old: &[u8]) -> io::Result<()> {
    let mut bytes = old.to_vec();
    bytes.resize(end.saturating_sub(start) as usize, 0);
    file.write_all_at(&bytes, start)
}

fn length_without_trailing_zeros(file: &File, mut length: u64) -> io::Result<u64> {
    while length > 0 {
        let mut chunk = vec![0; length.min(1 << 20) as usize];
        length -= chunk.len() as u64;
        file.read_exact_at(&mut chunk, length)?;
        if let Some(last) = chunk.iter().rposition(|byte| *byte != 0) {
            return Ok(length + last as u64 + 1);
        }
    }
    Ok(0)
}

/// Creates the missing parents of `path`, whose removal can be durable under POSIX.
fn create_parents(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), create_for_host)
}

/// Ignores the errors of an undo that conflicts with a later, durable change.
fn ignore_conflict(result: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{AlreadyExists, DirectoryNotEmpty, IsADirectory, NotADirectory, NotFound};
    match result.as_ref().map_err(io::Error::kind) {
        Err(NotFound | AlreadyExists | DirectoryNotEmpty | IsADirectory | NotADirectory) => Ok(()),
        _ => result,
    }
}

/// Calls `visit` for each regular file in a tree.
fn visit_files(directory: &Path, visit: &mut dyn FnMut(PathBuf, fs::Metadata)) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()? {
            kind if kind.is_dir() => visit_files(&entry.path(), visit)?,
            kind if kind.is_file() => visit(entry.path(), entry.metadata()?),
            _ => {}
        }
    }
    Ok(())
}

/// Creates a directory and its missing parents, with a mode that does not depend on the umask.
pub fn create_for_host(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), create_for_host)?;
    fs::create_dir(path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755))
}
