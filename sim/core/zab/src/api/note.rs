//! Events that a peer reports to the simulator, for invariant checks, coverage marks and timelines.

use super::{Epoch, IllegalMessage, PeerId, Phase, StepDownReason, Txn, Zxid};
use crate::api::membership::Configuration;
use std::sync::Arc;

/// How a leader brings a learner (a follower or an observer) up to date.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum SyncKind {
    /// The learner already has the leader's history.
    EmptyDiff,
    /// The leader sends the transactions that the learner lacks.
    Diff,
    /// The learner truncates transactions that the leader does not have.
    Trunc,
    /// The learner truncates its log, then receives the transactions that it lacks.
    TruncDiff,
    /// The leader sends a full snapshot.
    Snap,
}

/// Where the leader read the transactions of a DIFF.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum SyncSource {
    /// The in-memory log of recently committed transactions.
    CommittedLog,
    /// The on-disk log, followed by the in-memory log.
    DiskLog,
}

/// An event that a peer reports to the simulator. The peer emits the note in the same step in which
/// the event happens.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Note {
    /// The peer has loaded its state from disk.
    Recovered {
        /// The last zxid in the recovered history.
        last: Zxid,
        /// The recovered acceptedEpoch.
        accepted: Epoch,
        /// The recovered currentEpoch.
        current: Epoch,
        /// The number of bytes truncated from a torn log tail.
        torn_bytes: u64,
        /// Whether the disk was blank.
        blank: bool,
    },
    /// The peer started a new election round or adopted another peer's round.
    ElectionRound {
        /// The new round number.
        round: u64,
    },
    /// This value of acceptedEpoch is now durable.
    AcceptedEpoch(Epoch),
    /// This value of currentEpoch is now durable.
    CurrentEpoch(Epoch),
    /// The leader chose how to synchronize a learner.
    SyncChosen {
        /// The learner being synchronized.
        learner: PeerId,
        /// The last zxid that the learner reported.
        last: Zxid,
        /// The chosen method.
        kind: SyncKind,
        /// Where the leader read the transactions of a DIFF.
        source: SyncSource,
    },
    /// The leader sent UPTODATE to a learner.
    LearnerUpToDate {
        /// The learner, which now counts as synchronized.
        learner: PeerId,
    },
    /// A quorum acknowledged NEWLEADER, so the leader's epoch is established.
    Established {
        /// The established epoch.
        epoch: Epoch,
        /// The last zxid of the leader's initial history.
        history: Zxid,
    },
    /// The leader proposed a transaction.
    Proposed {
        /// The proposed transaction.
        txn: Arc<Txn>,
    },
    /// An fsync of the log completed.
    Logged {
        /// The last durable transaction.
        zxid: Zxid,
    },
    /// The commit point advanced: the leader decided it, or a learner was informed of it.
    Committed {
        /// The last committed transaction.
        zxid: Zxid,
    },
    /// A reconfiguration was logged. Quorums of both configurations are now required.
    ConfigurationPending(Arc<Configuration>),
    /// The peer learned that a configuration is committed. It replaces the previous one.
    ConfigurationActive(Arc<Configuration>),
    /// The log was durably truncated.
    Truncated {
        /// The last transaction that was kept.
        to: Zxid,
    },
    /// A snapshot from the leader is durable and has replaced this server's database.
    SnapshotInstalled {
        /// The snapshot's zxid.
        zxid: Zxid,
    },
    /// A snapshot of this server's own state is durable.
    SnapshotTaken {
        /// The snapshot's zxid.
        zxid: Zxid,
    },
    /// The peer stopped leading, following or observing.
    SteppedDown {
        /// Why the role ended.
        reason: StepDownReason,
    },
    /// The peer received a message that is illegal in its phase, and closed the link. A check
    /// reports this as a failure. Messages that ZooKeeper ignores are not reported.
    IllegalMessage {
        /// The message's packet type, from [`Message::name`](crate::Message::name).
        message: &'static str,
        /// The receiver's phase.
        phase: Phase,
        /// Why the message is illegal.
        why: IllegalMessage,
    },
    /// The peer reached the coverage mark of this name. A coverage mark identifies a rare code
    /// path, and [`MARKS`](crate::MARKS) lists them all.
    Mark(&'static str),
}
