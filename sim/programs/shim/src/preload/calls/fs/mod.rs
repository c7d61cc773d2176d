//! The file system.
//!
//! File contents are native. The shim translates paths, replaces the metadata that would differ
//! between runs, generates the files that describe the machine, and reports changes.

mod crossing;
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

use crate::preload::kernel::file::FileId;
use crate::preload::sys::fs::InodeKey;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct FileSystem {
    pub disk: disk::Disk,
    /// The user and group of the simulator.
    pub native_owner: [u32; 2],
    /// The initial working directory.
    pub home: Vec<u8>,
    /// The open `inotify` instances.
    pub inotify: Vec<FileId>,
    inodes: BTreeMap<InodeKey, inodes::Inode>,
    files_created: u64,
    /// Whether the temporary directories have been created.
    has_temporary_directories: std::cell::Cell<bool>,
}
