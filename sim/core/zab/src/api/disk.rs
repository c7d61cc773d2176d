//! Disk operations that a peer requests from its driver, and their results. "The paper" is
//! Junqueira, Reed and Serafini, "Zab: High-performance broadcast for primary-backup systems" (DSN
//! 2011).

use super::{Payload, Ticket, Zxid};
use std::fmt;

/// A file in a server's data directory. A name is displayed in ZooKeeper's style, with the
/// generation added: `log.0.100000001`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum FileName {
    /// Stores the highest epoch that this server has promised to follow (`f.p` in the paper).
    AcceptedEpoch,
    /// Stores the epoch of the last leader whose history this server adopted (`f.a` in the paper).
    CurrentEpoch,
    /// Stores the latest configuration that this server knows to be committed. Absent until the
    /// first reconfiguration commits.
    Configuration,
    /// A marker file that allows the server to vote (ZOOKEEPER-2325). `format_files` creates it for
    /// a new ensemble. A server with a blank disk writes it after synchronizing with an established
    /// leader.
    Initialized,
    /// A segment of the transaction log.
    Log {
        /// The number of times that a snapshot from a leader (SNAP) has replaced the database.
        /// Files of older generations are obsolete.
        generation: u32,
        /// The lowest zxid that the segment may contain.
        first: Zxid,
    },
    /// A complete snapshot.
    Snapshot {
        /// The database generation, as in [`FileName::Log`].
        generation: u32,
        /// The last transaction applied when the snapshot began. The snapshot is fuzzy, so it may
        /// also contain effects of later transactions.
        zxid: Zxid,
    },
    /// A snapshot that is still being written. It becomes valid when it is renamed.
    SnapshotPart {
        /// The database generation, as in [`FileName::Log`].
        generation: u32,
        /// The last transaction applied when the snapshot began.
        zxid: Zxid,
    },
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileName::AcceptedEpoch => write!(f, "acceptedEpoch"),
            FileName::CurrentEpoch => write!(f, "currentEpoch"),
            FileName::Configuration => write!(f, "configuration"),
            FileName::Initialized => write!(f, "initialized"),
            FileName::Log { generation, first } => write!(f, "log.{generation}.{:x}", first.0),
            FileName::Snapshot { generation, zxid } => {
                write!(f, "snapshot.{generation}.{:x}", zxid.0)
            }
            FileName::SnapshotPart { generation, zxid } => {
                write!(f, "snapshot.{generation}.{:x}.part", zxid.0)
            }
        }
    }
}

/// A disk operation. The driver performs one peer's operations in order.
///
/// Reads complete with [`Input::ReadDone`](crate::Input::ReadDone). All other operations that have
/// a ticket complete with [`Input::DiskDone`](crate::Input::DiskDone).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum DiskOp {
    /// Appends to a file, creating it if needed. The bytes are volatile until a `Sync` of the file
    /// completes.
    Append {
        /// The file to append to.
        file: FileName,
        /// The data to append.
        bytes: Payload,
    },
    /// Makes all earlier appends to a file durable (fsync).
    Sync {
        /// The file to fsync.
        file: FileName,
        /// Identifies the completion.
        ticket: Ticket,
    },
    /// Replaces a small file atomically and durably: write a temporary file, fsync it, rename it,
    /// and fsync the directory.
    Replace {
        /// The file to create or replace.
        file: FileName,
        /// The file's new content.
        bytes: Payload,
        /// Identifies the completion.
        ticket: Ticket,
    },
    /// Renames a file atomically and durably.
    Rename {
        /// The current name.
        from: FileName,
        /// The new name. An existing file of this name is replaced.
        to: FileName,
        /// Identifies the completion.
        ticket: Ticket,
    },
    /// Truncates a file durably.
    Truncate {
        /// The file to truncate.
        file: FileName,
        /// The new length in bytes.
        len: u64,
        /// Identifies the completion.
        ticket: Ticket,
    },
    /// Deletes a file durably.
    Delete {
        /// The file to delete.
        file: FileName,
        /// Identifies the completion.
        ticket: Ticket,
    },
    /// Lists the data directory. The result is a sorted [`DiskData::Files`].
    List {
        /// Identifies the completion.
        ticket: Ticket,
    },
    /// Reads a whole file. The result is a [`DiskData::Bytes`].
    Read {
        /// The file to read.
        file: FileName,
        /// Identifies the completion.
        ticket: Ticket,
    },
}

/// The result of a [`DiskOp::List`] or [`DiskOp::Read`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum DiskData {
    /// The files in the data directory, sorted.
    Files(Vec<FileName>),
    /// The file's content, or `None` if the file does not exist.
    Bytes(Option<Payload>),
}

/// Why a disk operation failed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum DiskError {
    /// An I/O error. Unsynced data may be lost even if a later fsync succeeds, so the server must
    /// stop.
    Io,
    /// The disk has no space left.
    Full,
}
