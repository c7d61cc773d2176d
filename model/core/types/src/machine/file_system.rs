//! The file systems that a host's disk can model.

use serde::{Deserialize, Serialize};

/// The rules that decide what a power loss leaves on a host's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum FileSystem {
    /// ext4 with its default options, which include `data=ordered`.
    Ext4,
    /// XFS with its default options.
    Xfs,
    /// Only what POSIX guarantees: nothing is durable until it is synced.
    Posix,
}

impl FileSystem {
    /// The names that a scenario uses.
    pub const NAMES: [(&'static str, FileSystem); 3] = [
        ("ext4", FileSystem::Ext4),
        ("xfs", FileSystem::Xfs),
        ("posix", FileSystem::Posix),
    ];

    /// Returns the name that a scenario uses.
    pub fn name(self) -> &'static str {
        let named = FileSystem::NAMES.iter().find(|(_, it)| *it == self);
        named.map_or("", |(name, _)| name)
    }
}
