//! The times in which Linux makes changes durable without a sync.

use zabsim_types::machine::FileSystem;

/// The time after which background writeback has written a dirty page, in microseconds. It is the
/// sum of Linux's defaults for `vm.dirty_expire_centisecs` and `vm.dirty_writeback_centisecs`.
pub(crate) const WRITEBACK_US: u64 = 35_000_000;
/// The interval between two commits of ext4's journal (`commit=5`), in microseconds.
pub(crate) const EXT4_COMMIT_US: u64 = 5_000_000;
/// The interval between two writes of XFS's log (`fs.xfs.xfssyncd_centisecs`), in microseconds.
const XFS_COMMIT_US: u64 = 30_000_000;
/// The time that a periodic commit can be late, in microseconds.
const COMMIT_SLACK_US: u64 = 1_000_000;

/// Returns the time in which the journal commits a change, in microseconds. POSIX promises no
/// periodic commit.
pub(crate) fn commit_us(file_system: FileSystem) -> Option<u64> {
    match file_system {
        FileSystem::Ext4 => Some(EXT4_COMMIT_US + COMMIT_SLACK_US),
        FileSystem::Xfs => Some(XFS_COMMIT_US + COMMIT_SLACK_US),
        _ => None,
    }
}

/// Returns the time after which data is durable without a sync, in microseconds, or `None` if it never
/// is.
pub fn unsynced_us_max(file_system: FileSystem) -> Option<u64> {
    Some(WRITEBACK_US + commit_us(file_system)?)
}
