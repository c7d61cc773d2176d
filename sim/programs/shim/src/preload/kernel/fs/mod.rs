//! The state of the file system that Linux does not store.

pub mod aliases;
pub mod disk;
pub mod inodes;
pub mod inotify;
pub mod open;
pub mod root;

use super::ids::FileId;
use crate::preload::sys::fs::InodeKey;
use std::collections::{BTreeMap, BTreeSet};

/// The file system state that all processes of a host share.
#[derive(Default)]
pub struct FileSystem {
    pub disk: disk::Disk,
    /// The user and group of the simulator.
    pub native_owner: [u32; 2],
    /// The initial working directory.
    pub home: Vec<u8>,
    /// The open `inotify` instances.
    pub inotify: Vec<FileId>,
    /// The virtual metadata of every file that the program has examined or changed.
    pub inodes: BTreeMap<InodeKey, inodes::Inode>,
    pub aliases: aliases::Aliases,
    pub root: root::RootState,
    pub python: Modules,
    /// The number of files created so far. It makes the inode numbers of new files distinct.
    pub files_created: u64,
    /// Whether the temporary directories have been created.
    pub has_temporary_directories: std::cell::Cell<bool>,
}

impl FileSystem {
    /// Drops the cached metadata, because files may be replaced while the program is paused.
    /// The program must not have changed any.
    pub fn forget_metadata(&mut self) {
        self.inodes.clear();
        self.root = Default::default();
        self.has_temporary_directories.set(false);
    }
}

/// The state of the search for import hooks in the program's Python modules.
#[derive(Default)]
pub struct Modules {
    /// The source files that have not been passed to `compiles_modules_itself`.
    pub unexamined: BTreeSet<Vec<u8>>,
    pub has_import_hook: bool,
    /// Whether the program has imported `py_compile`, and so needs the bytecode that it writes.
    pub compiles_explicitly: bool,
}
