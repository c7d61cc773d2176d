//! The state of an open native file or directory.

use super::inodes::Identity;
use crate::abi::*;
use crate::preload::kernel::ids::Pid;
use crate::preload::sys::fs::Stat;

/// An entry of a directory.
pub struct Entry {
    pub name: Vec<u8>,
    pub inode: u64,
    /// The file type, as in `d_type` of `struct linux_dirent64`.
    pub kind: u8,
}

impl Entry {
    /// Some file systems leave the type open.
    pub fn may_be_link(&self) -> bool {
        matches!(u32::from(self.kind) << 12, 0 | S_IFLNK)
    }
}

/// The state of reading an open directory.
#[derive(Default)]
pub struct Listing {
    /// A snapshot of the entries, taken when reading starts.
    pub entries: Vec<Entry>,
    /// The index of the next entry to return.
    pub position: usize,
}

/// An open file that Linux implements.
pub struct NativeFile {
    pub identity: Identity,
    /// The read position, if the file is a directory.
    pub listing: Listing,
    /// The metadata to report for a generated file, because the metadata of its native backing file
    /// is unrelated. `None` for other files.
    pub generated_stat: Option<Box<Stat>>,
    /// The thread that a write renames, if this is a `comm` file in `/proc`.
    pub named_thread: Option<Pid>,
    /// Whether a sync through another description has failed since this one's last sync.
    pub has_sync_error: bool,
    /// Whether this is a regular file that is open for writing, but is not on the host's disk.
    pub is_off_disk: bool,
    /// The mode of its emulated `flock` in a copy-on-write root, or 0.
    pub lock: usize,
}
