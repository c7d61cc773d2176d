//! The settings of a peer, and the reasons why a peer can refuse a reconfiguration.

use super::PeerId;
use crate::api::quorum::QuorumConfig;
use zabsim_bugs::InjectedBugs;

/// The settings of a peer. All servers of an ensemble use the same settings, except for `id`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// This server's ID, from 1 to 127.
    pub id: PeerId,
    /// The ensemble's initial voters, observers and quorum rule. A server that joins later uses the
    /// same value, although it is not listed there. Such a server follows without a vote until a
    /// reconfiguration adds it.
    pub quorum: QuorumConfig,
    /// The length of a tick in microseconds (ZooKeeper's `tickTime`). Must be at least 2.
    pub tick_us: u64,
    /// The time limit for connecting and synchronizing, in ticks (`initLimit`). Must be positive.
    pub init_limit: u32,
    /// How long a learner (a follower or an observer) may be silent or lag, in ticks (`syncLimit`).
    /// Must be positive.
    pub sync_limit: u32,
    /// How long an election waits for a better vote after reaching a quorum, in microseconds
    /// (`finalizeWait`). The default is 200 ms.
    pub finalize_wait_us: u64,
    /// The initial and the maximum interval for resending election notifications, in microseconds.
    /// The defaults are 200 ms and 60 s.
    pub notify_us: (u64, u64),
    /// The number of committed transactions kept in memory (`commitLogCount`). From these, a leader
    /// sends a lagging learner the transactions that the learner lacks (a DIFF). The default is
    /// 500.
    pub commit_log_count: usize,
    /// The maximum size of a DIFF read from the on-disk log, in bytes. Zero disables such DIFFs.
    /// ZooKeeper uses 0.33 times the snapshot size.
    pub disk_diff_bytes_max: u64,
    /// The number of logged transactions that triggers a snapshot. Must be positive. For a
    /// `snapCount` of n, the driver samples each server's value from (n/2, n].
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
