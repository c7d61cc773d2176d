//! The file system of a simulated host.
//!
//! Linux stores the contents of files. The shim translates paths, replaces the metadata that would
//! differ between runs, generates the files that describe the host, and reports changes to the
//! simulator.

mod aliases;
mod bytecode;
mod cross_device;
mod directory;
mod disk;
mod entries;
mod inodes;
pub mod inotify;
mod links;
mod machine;
pub mod metadata;
pub mod open;
pub mod path;
mod procfs;
mod relocation;
mod root;
mod sync;

use crate::preload::kernel::file::FileId;
use crate::preload::sys::fs::InodeKey;
use std::collections::BTreeMap;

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
    inodes: BTreeMap<InodeKey, inodes::Inode>,
    aliases: aliases::Aliases,
    root: root::RootState,
    python: bytecode::Modules,
    /// The number of files created so far. It makes the inode numbers of new files distinct.
    files_created: u64,
    /// Whether the temporary directories have been created.
    has_temporary_directories: std::cell::Cell<bool>,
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
