//! Errors in data directories and their files.

use std::io;
use std::path::PathBuf;
use zabsim_model::InvalidTree;

/// The place at which a file stops being readable.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{reason} at offset {offset}{}", if *is_decompressed { " of the decompressed data" } else { "" })]
#[non_exhaustive]
pub struct Damage {
    /// The number of bytes before the damaged record or field.
    pub offset: u64,
    /// Whether `offset` refers to the decompressed contents instead of the file.
    pub is_decompressed: bool,
    /// A description of the damage.
    pub reason: String,
}

impl Damage {
    pub(crate) fn new(offset: usize, reason: impl Into<String>) -> Damage {
        Damage {
            offset: offset as u64,
            is_decompressed: false,
            reason: reason.into(),
        }
    }
}

/// The reason why a data directory cannot be read. Each message ends with a hint.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The operating system reported an error.
    #[error("cannot read {}: {error}\nhint: check the path and its permissions", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        error: io::Error,
    },
    /// The path holds neither a snapshot nor a transaction log.
    #[error(
        "{}: no ZooKeeper snapshot or transaction log found\nhint: pass a server's dataDir, which \
         contains version-2/snapshot.*",
        .0.display()
    )]
    NoData(PathBuf),
    /// The directory holds the files of more than one server.
    #[error(
        "{} and {} belong to different servers\nhint: pass each server's directory separately; a \
         server refuses to start if its dataDir and dataLogDir both have logs or both have snapshots",
        .0.display(),
        .1.display()
    )]
    SeveralServers(PathBuf, PathBuf),
    /// A transaction log was compressed, which servers never do.
    #[error(
        "{}: the transaction log is compressed\nhint: decompress it in a copy of the directory",
        .0.display()
    )]
    CompressedLog(PathBuf),
    /// A file is larger than [`FILE_BYTES_MAX`](crate::FILE_BYTES_MAX).
    #[error(
        "{}: larger than 1 GiB, the limit for a snapshot or log\nhint: use a copy of the \
         directory without this file",
        .0.display()
    )]
    TooLarge(PathBuf),
    /// The snapshot that a server would load is damaged.
    #[error(
        "{}: {damage}\nhint: to load an older snapshot, use a copy of the directory without this \
         file",
        file.display()
    )]
    Snapshot {
        /// The snapshot.
        file: PathBuf,
        /// The offset and description of the damage.
        damage: Damage,
    },
    /// A log that a server would replay is damaged. If the damage is in the log's 16-byte header,
    /// the hint suggests removing the file instead of truncating it.
    #[error(
        "{}: {damage}\nhint: to load the transactions before it, use a copy of the directory with \
         this file {}",
        file.display(),
        if damage.offset < 16 { "removed".to_owned() } else { format!("truncated to {} bytes", damage.offset) }
    )]
    Log {
        /// The transaction log.
        file: PathBuf,
        /// The offset and description of the damage.
        damage: Damage,
    },
    /// There is no snapshot, and the logs do not start with the first transaction. The fields are
    /// the directory and the first logged zxid.
    #[error(
        "{}: the logs start at zxid {:#x}, and there is no snapshot\nhint: if dataLogDir differs \
         from dataDir, pass a directory that contains both",
        .0.display(),
        .1
    )]
    NoSnapshot(PathBuf, u64),
    /// A node refers to an ACL that neither the snapshot nor the logs contain.
    #[error(
        "{}: the ACL of {path:?} is in neither the snapshot nor the logs\nhint: include the logs \
         that follow the snapshot",
        directory.display()
    )]
    MissingAcl {
        /// The data directory.
        directory: PathBuf,
        /// The node.
        path: String,
    },
    /// The nodes do not form a tree that zabsim can load.
    #[error("{}: {}\nhint: `zabsim inspect` can still read the files", .0.display(), .1)]
    Tree(PathBuf, InvalidTree),
}
