//! The reports from which the simulator models a host's page cache and journal. Each change comes
//! with the data that undoes it.
//!
//! A `file` is an inode number on the machine. A `path` is an absolute path on the machine, and a
//! `name` is the last component of a path. A `range` is the offset of its first byte and of the
//! byte after its last.

use super::codec::{Field, encode_enum};

/// The size of a page of the cache, and of a block of the file system, in bytes.
pub const PAGE_BYTES: u64 = 4096;
/// The size of a sector, which a disk writes atomically, in bytes.
pub const SECTOR_BYTES: u64 = 512;
/// The `file` of `sync` and `syncfs`.
pub const ALL_FILES: u64 = 0;
/// The range that covers a file of any size.
pub const WHOLE_FILE: (u64, u64) = (0, u64::MAX);

/// A file operation of a program.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "the module's header defines the common fields")]
pub enum FileEvent {
    /// The inode number now belongs to a new file or directory.
    Created { file: u64 },
    /// A file or directory got a name.
    Linked {
        file: u64,
        path: Vec<u8>,
        is_directory: bool,
    },
    /// A name was removed.
    Unlinked {
        file: u64,
        path: Vec<u8>,
        /// The number of the file in the `kept` directory of `DiskSetup`, or 0 if it is not there.
        kept: u32,
        /// The permissions of the removed directory, or `None` for any other file.
        directory_mode: Option<u32>,
    },
    /// A file or directory was renamed.
    Renamed {
        file: u64,
        from: Vec<u8>,
        to: Vec<u8>,
        /// Whether `to` existed.
        replaces: bool,
        /// The number of the replaced file in the `kept` directory, or 0 if it is not there.
        kept: u32,
    },
    /// The permissions of a file or directory changed from `old`.
    ModeChanged { file: u64, path: Vec<u8>, old: u32 },
    /// `length` bytes were written at the offset `at`.
    Wrote {
        file: u64,
        name: Vec<u8>,
        at: u64,
        length: u64,
        /// The previous size of the file.
        size: u64,
        /// The previous contents of the range, without trailing zeros.
        old: Vec<u8>,
    },
    /// The size of a file changed without a write.
    Resized {
        file: u64,
        name: Vec<u8>,
        from: u64,
        to: u64,
        /// The removed contents, without trailing zeros.
        old: Vec<u8>,
        /// Whether this is the last report of the call. A large truncation takes several.
        is_last: bool,
    },
    /// The kernel started to write a range to the disk, without making it durable.
    WritebackStarted { file: u64, range: (u64, u64) },
    /// A thread started to sync a range of a file, a directory, or [`ALL_FILES`].
    SyncStarted {
        thread: i32,
        file: u64,
        range: (u64, u64),
        /// Whether the sync skips metadata that is not needed to read the data, like `fdatasync`.
        is_data_only: bool,
        /// The path of the directory, or `None` if `file` is not one.
        directory: Option<Vec<u8>>,
    },
    /// A thread's sync returned. A sync of another file system is reported only if it fails.
    SyncEnded {
        thread: i32,
        file: u64,
        name: Vec<u8>,
        /// The path of the directory, or `None` if `file` is not one.
        directory: Option<Vec<u8>>,
        has_failed: bool,
    },
    /// A process can now change the file through a shared mapping, which the shim cannot observe.
    /// The step ends before the first store.
    Mapped { file: u64, path: Vec<u8> },
    /// A read returned wrong data, as `Control::BadRead` had requested.
    Misread { name: Vec<u8> },
}

impl FileEvent {
    /// Returns the last component of the path whose change or sync the event completes, if any.
    pub fn changed_file(&self) -> Option<&[u8]> {
        match self {
            FileEvent::Wrote { name: path, .. }
            | FileEvent::Resized {
                name: path,
                is_last: true,
                ..
            }
            | FileEvent::SyncEnded {
                name: path,
                has_failed: false,
                ..
            }
            | FileEvent::Renamed { to: path, .. }
            | FileEvent::Unlinked { path, .. }
            | FileEvent::Linked { path, .. }
            | FileEvent::ModeChanged { path, .. } => path.rsplit(|byte| *byte == b'/').next(),
            _ => None,
        }
    }
}

encode_enum!(FileEvent {
    0 Created { file }
    1 Linked { file path is_directory }
    2 Unlinked { file path kept directory_mode }
    3 Renamed { file from to replaces kept }
    4 ModeChanged { file path old }
    5 Wrote { file name at length size old }
    6 Resized { file name from to old is_last }
    7 WritebackStarted { file range }
    8 SyncStarted { thread file range is_data_only directory }
    9 SyncEnded { thread file name directory has_failed }
    10 Mapped { file path }
    11 Misread { name }
});

impl FileEvent {
    /// Returns the inode number, or `None` if the event has none.
    pub fn file_mut(&mut self) -> Option<&mut u64> {
        match self {
            Self::Created { file }
            | Self::Linked { file, .. }
            | Self::Unlinked { file, .. }
            | Self::Renamed { file, .. }
            | Self::ModeChanged { file, .. }
            | Self::Wrote { file, .. }
            | Self::Resized { file, .. }
            | Self::WritebackStarted { file, .. }
            | Self::SyncStarted { file, .. }
            | Self::SyncEnded { file, .. }
            | Self::Mapped { file, .. } => Some(file).filter(|file| **file != ALL_FILES),
            Self::Misread { .. } => None,
        }
    }
}
