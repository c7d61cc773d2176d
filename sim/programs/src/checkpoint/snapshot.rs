//! Copies a directory tree to memory, and restores it for each run that starts from a checkpoint.
//!
//! A snapshot keeps contents, file types, hard links, permissions, extended attributes and
//! timestamps. The timestamps matter because the shim encodes the metadata that programs see in
//! them. Restored files have new inode numbers.

use super::contents::Contents;
use super::unsupported;
use crate::directories::empty_directory;
use rustix::fs::{
    AtFlags, CWD, FileType, Mode, Timespec, Timestamps, XattrFlags, lgetxattr, llistxattr,
    lsetxattr, mknodat, utimensat,
};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::hash::{Hash, Hasher};
use std::io;
use std::mem::MaybeUninit;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use zabsim_shim::protocol::InodeKey;

/// The maximum size of the data in a snapshot, in MiB.
const MIB_MAX: usize = 512;

/// Linux's limit on the value of an extended attribute, and on the list of a file's attributes.
const ATTRIBUTE_BYTES_MAX: usize = 64 << 10;

/// A copy of a directory tree.
#[derive(Debug)]
pub struct Snapshot {
    root: PathBuf,
    /// The files below `root`. A directory precedes its entries.
    entries: Vec<Entry>,
    /// The index of the first entry with each inode number.
    by_inode: BTreeMap<u64, usize>,
    stored_bytes: usize,
}

/// One file or directory of a snapshot.
#[derive(Debug)]
struct Entry {
    path: PathBuf,
    metadata: Metadata,
    kind: Kind,
    /// The extended attributes that programs can set, as names and values.
    attributes: Vec<(Vec<u8>, Vec<u8>)>,
}

/// The type of an entry, with the data that is needed to create it again.
#[derive(Debug, PartialEq, Hash)]
enum Kind {
    Directory,
    File(Contents),
    /// Another name of the entry with this index.
    HardLink(usize),
    /// A symbolic link with this target.
    Symlink(PathBuf),
    /// A named pipe or a socket.
    Node,
}

/// The files that take the place of a snapshot's originals in a branch.
#[derive(Debug)]
pub struct Copies {
    /// The snapshot's directory.
    pub(super) root: PathBuf,
    /// The device and inode numbers of each original and of its copy.
    pub(super) moves: Vec<(InodeKey, InodeKey)>,
}

impl Copies {
    /// Iterates over the inode numbers of each original and of its copy.
    pub fn inodes(&self) -> impl Iterator<Item = (u64, u64)> {
        self.moves.iter().map(|(old, new)| (old.1, new.1))
    }
}

/// Returns the device and inode numbers of a file.
pub(super) fn key(metadata: &Metadata) -> InodeKey {
    (metadata.dev(), metadata.ino())
}

impl Snapshot {
    /// Copies everything below the directory `root`. No program may be using it during the call.
    ///
    /// # Errors
    /// Fails with [`io::ErrorKind::Unsupported`] if the files hold more than 512 MiB of data.
    pub fn take(root: &Path) -> io::Result<Self> {
        Self::take_part(root, |_| true)
    }

    /// Like [`Snapshot::take`], but skips each file or directory for which `is_included` is false.
    /// Such a snapshot is meant for [`Snapshot::copies_in`], because restoring it would delete the
    /// skipped files.
    pub fn take_part(root: &Path, is_included: impl Fn(&Path) -> bool) -> io::Result<Self> {
        let mut snapshot = Self {
            root: root.canonicalize()?,
            entries: Vec::new(),
            by_inode: BTreeMap::new(),
            stored_bytes: 0,
        };
        let (mut pending, mut stored_bytes) = (vec![snapshot.root.clone()], 0);
        while let Some(directory) = pending.pop() {
            let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
            let paths = paths.collect::<io::Result<BTreeSet<_>>>()?;
            for path in paths.into_iter().filter(|path| is_included(path)) {
                let entry = snapshot.add(path)?;
                match &entry.kind {
                    Kind::Directory => pending.push(entry.path.clone()),
                    Kind::File(contents) => stored_bytes += contents.stored_bytes(),
                    _ => {}
                }
                if stored_bytes > MIB_MAX << 20 {
                    let reason = format!("the files hold more than {MIB_MAX} MiB of data");
                    return Err(unsupported(reason));
                }
            }
        }
        Ok(Self {
            stored_bytes,
            ..snapshot
        })
    }

    /// Copies the file at `path` to a new entry, and returns the entry. Does not descend into a
    /// directory.
    fn add(&mut self, path: PathBuf) -> io::Result<&Entry> {
        let (metadata, index) = (path.symlink_metadata()?, self.entries.len());
        let kind = match *self.by_inode.entry(metadata.ino()).or_insert(index) {
            first if first != index => Kind::HardLink(first),
            _ if metadata.is_dir() => Kind::Directory,
            _ if metadata.is_symlink() => Kind::Symlink(path.read_link()?),
            _ if metadata.is_file() => Kind::File(Contents::read(&File::open(&path)?)?),
            _ => Kind::Node,
        };
        self.entries.push(Entry {
            attributes: user_attributes(&path)?,
            path,
            metadata,
            kind,
        });
        Ok(&self.entries[index])
    }

    /// Replaces everything below the snapshot's directory with the snapshot's files. No program may
    /// be using the directory.
    pub fn restore(&self) -> io::Result<Copies> {
        empty_directory(&self.root)?;
        for Entry {
            path,
            metadata,
            kind,
            ..
        } in &self.entries
        {
            match kind {
                Kind::Directory => fs::create_dir(path)?,
                Kind::File(contents) => contents.write_to(&File::create_new(path)?)?,
                Kind::HardLink(first) => fs::hard_link(&self.entries[*first].path, path)?,
                Kind::Symlink(target) => symlink(target, path)?,
                Kind::Node => {
                    let kind = FileType::from_raw_mode(metadata.mode());
                    mknodat(CWD, path, kind, Mode::empty(), 0)?
                }
            }
        }
        // Set the metadata in reverse order, so that a directory becomes read-only only after its
        // entries are finished.
        let entries = self.entries.iter().rev();
        let moves = entries.filter(|entry| !matches!(entry.kind, Kind::HardLink(_)));
        Ok(Copies {
            root: self.root.clone(),
            moves: moves.map(Entry::finish).collect::<io::Result<_>>()?,
        })
    }

    /// Pairs each file of this snapshot with the same file in the later snapshot `current`. A
    /// branch can then use the existing files, so nothing needs to be restored. Returns `None` if
    /// any name, contents or permissions differ.
    pub fn copies_in(&self, current: &Snapshot) -> Option<Copies> {
        let pair = |(old, new): (&Entry, &Entry)| {
            let has_same_mode = old.metadata.mode() == new.metadata.mode();
            let is_copy = old.path == new.path && old.kind == new.kind && has_same_mode;
            is_copy.then(|| (key(&old.metadata), key(&new.metadata)))
        };
        let moves = self.entries.iter().zip(&current.entries).map(pair);
        let copies = Copies {
            root: self.root.clone(),
            moves: moves.collect::<Option<_>>()?,
        };
        (self.entries.len() == current.entries.len()).then_some(copies)
    }

    /// Returns the memory that the files' contents take.
    #[doc(hidden)]
    pub fn memory_bytes(&self) -> u64 {
        self.stored_bytes as u64
    }

    /// Whether `path` is below the snapshot's directory.
    pub(super) fn covers(&self, path: &Path) -> bool {
        path.starts_with(&self.root)
    }

    /// Returns a name of the file with this inode number, or `None` if it has none in the snapshot.
    pub(super) fn path_of(&self, inode: u64) -> Option<&Path> {
        Some(&self.entries[*self.by_inode.get(&inode)?].path)
    }
}

/// Hashes the names, permissions and contents, which are the same for two copies of a tree.
impl Hash for Snapshot {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for entry in &self.entries {
            (&entry.path, entry.metadata.mode(), &entry.kind).hash(state);
        }
    }
}

/// Reads the extended attributes in the `user` namespace. A file system without them has none.
fn user_attributes(path: &Path) -> io::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut names = [MaybeUninit::<u8>::uninit(); ATTRIBUTE_BYTES_MAX];
    let mut value = [MaybeUninit::<u8>::uninit(); ATTRIBUTE_BYTES_MAX];
    let Ok((names, _)) = llistxattr(path, &mut names[..]) else {
        return Ok(Vec::new());
    };
    let read = |name: &[u8]| {
        let (bytes, _) = lgetxattr(path, name, &mut value[..])?;
        Ok((name.to_vec(), bytes.to_vec()))
    };
    let names = names.split(|byte| *byte == 0);
    let names = names.filter(|name| name.starts_with(b"user."));
    names.map(read).collect()
}

impl Entry {
    /// Gives the copy the original's metadata. Returns the device and inode numbers of both.
    fn finish(&self) -> io::Result<(InodeKey, InodeKey)> {
        let Self { path, metadata, .. } = self;
        for (name, value) in &self.attributes {
            lsetxattr(path, &name[..], value, XattrFlags::empty())?;
        }
        let copy = path.symlink_metadata()?;
        if !metadata.is_symlink() && copy.mode() != metadata.mode() {
            fs::set_permissions(path, metadata.permissions())?;
        }
        utimensat(CWD, path, &timestamps(metadata), AtFlags::SYMLINK_NOFOLLOW)?;
        Ok((key(metadata), key(&copy)))
    }
}

/// Returns the access and modification times of a file.
pub(super) fn timestamps(metadata: &Metadata) -> Timestamps {
    let time = |tv_sec, tv_nsec| Timespec { tv_sec, tv_nsec };
    Timestamps {
        last_access: time(metadata.atime(), metadata.atime_nsec()),
        last_modification: time(metadata.mtime(), metadata.mtime_nsec()),
    }
}
