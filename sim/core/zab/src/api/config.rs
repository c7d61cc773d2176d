//! The settings of a peer, and the reasons why a peer can refuse a reconfiguration.

use super::PeerId;
use crate::api::quorum::QuorumConfig;
use zabsim_bugs::InjectedBugs;

/// The settings of a peer.
///
/// Each server has its own `id`, and should have its own `snap_count`. All servers of an ensemble
/// use the same values for the other settings.
///
/// A *learner* is a follower or an observer. A *DIFF* is the list of transactions that a leader
/// sends to a lagging learner. Names in parentheses are ZooKeeper's names for the settings.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Config {
    /// This server's ID, from 1 to 127.
    pub id: PeerId,
    /// The ensemble's initial voters, observers and quorum rule. A server that joins later must
    /// also be given this initial configuration, which does not list it. That server follows
    /// without a vote until a reconfiguration adds it.
    pub quorum: QuorumConfig,
    /// The length of a tick in microseconds (ZooKeeper's `tickTime`). Must be at least 2.
    pub tick_us: u64,
    /// The time limit for connecting and synchronizing, in ticks (`initLimit`). Must be positive.
    pub init_limit: u32,
    /// How long a learner may be silent or lag, in ticks (`syncLimit`). Must be positive.
    pub sync_limit: u32,
    /// How long an election waits for a better vote after reaching a quorum, in microseconds
    /// (`finalizeWait`). The default is 200 ms.
    pub finalize_wait_us: u64,
    /// The `(initial, maximum)` interval for resending election notifications, in microseconds. The
    /// interval doubles with each resend. The defaults are 200 ms and 60 s.
    pub notify_us: (u64, u64),
    /// The number of committed transactions that are kept in memory for DIFFs (`commitLogCount`).
    /// The default is 500.
    pub commit_log_count: usize,
    /// The maximum size of a DIFF read from the on-disk log, in bytes. Zero disables such DIFFs.
    /// ZooKeeper uses 0.33 times the snapshot size.
    pub disk_diff_bytes_max: u64,
    /// The number of logged transactions that triggers a snapshot. Must be positive.
    ///
    /// The peer uses exactly this number. Give each server a different value, so that the servers
    /// do not all take snapshots at the same time. ZooKeeper picks a random value between half of
    /// `snapCount` and `snapCount`.
    pub snap_count: u32,
    /// The maximum number of transactions in one epoch: 2³² − 1, except in rollover tests.
    pub counter_max: u32,
    /// The number of snapshots kept on disk, with the log segments that they need
    /// (`autopurge.snapRetainCount`). The default is 3.
    pub snap_retain: usize,
    /// The bugs injected into this peer. Empty except when testing the bug catalog.
    pub bugs: InjectedBugs,
}

impl Config {
    /// Returns ZooKeeper's defaults: a 2 s tick, `initLimit` 10, `syncLimit` 5 and `snapCount`
    /// 100,000. DIFFs from the on-disk log are disabled.
    pub fn new(id: PeerId, quorum: QuorumConfig) -> Config {
        Config {
            id,
            quorum,
            tick_us: 2_000_000,
            init_limit: 10,
            sync_limit: 5,
            finalize_wait_us: 200_000,
            notify_us: (200_000, 60_000_000),
            commit_log_count: 500,
            disk_diff_bytes_max: 0,
            snap_count: 100_000,
            counter_max: u32::MAX,
            snap_retain: 3,
            bugs: InjectedBugs::NONE,
        }
    }
}

/// Why a peer refuses to propose a reconfiguration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReconfigureRefusal {
    /// This peer is not an established leader, or is about to step down.
    NotLeading,
    /// An earlier reconfiguration is not committed yet.
    InProgress,
    /// The new configuration is invalid, or no quorum of it is synchronized with this leader.
    NoQuorum,
}
