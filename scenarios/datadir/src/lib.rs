//! Reads the snapshots and transaction logs that ZooKeeper 3.4 to 3.9 write.
//!
//! Files are only read, never modified. Invalid input causes an error with an offset, never a
//! panic. Memory use is proportional to the uncompressed size of one file plus the tree.
//!
//! - [`Directory`] finds one server's files.
//! - [`recover`] rebuilds the tree that the server would have after a restart.
//! - [`inspect`] compares several servers' files.
//! - [`snapshot`] and [`log`] parse single files.
//!
//! Source: ZooKeeper 3.9's `FileSnap`, `SnapStream`, `FileTxnLog`, `FileTxnSnapLog` and
//! `DataTree`.

mod compression;
mod database;
mod directory;
mod error;
pub mod inspect;
mod jute;
pub mod log;
mod recovery;
pub mod snapshot;
mod txn;

pub use directory::{Directory, is_server_data};
pub use error::{Damage, Error};
pub use recovery::{Recovered, recover};
pub use txn::{Change, Txn};

/// The maximum size of a snapshot or log, in bytes, before and after decompression.
pub const FILE_BYTES_MAX: u64 = 1 << 30;
