//! Messages between peers: election notifications, and packets between a leader and its *learners*,
//! which are its followers and observers.

use super::{Epoch, Payload, PeerId, SyncId, Txn, Zxid};
use crate::api::membership::Membership;
use std::sync::Arc;

/// A peer's state as reported in elections (`QuorumPeer.ServerState`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs, reason = "the names are ZooKeeper's own")]
pub enum PeerState {
    Looking,
    Following,
    Leading,
    Observing,
}

/// A peer's protocol phase (`QuorumPeer.ZabState`), extended with startup and shutdown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Phase {
    /// Loading its state from disk.
    Recovery,
    /// Waiting for its disk queue and apply queue to drain before the next election.
    Draining,
    /// Looking for a leader.
    Election,
    /// Agreeing on the new epoch.
    Discovery,
    /// Transferring the leader's history to the learners.
    Synchronization,
    /// Serving clients and replicating transactions.
    Broadcast,
    /// Stopped permanently after emitting [`Effect::Fatal`](crate::Effect::Fatal).
    Stopped,
}

/// A vote for a candidate. Votes are ranked by epoch, then zxid, then server ID
/// (`FastLeaderElection.totalOrderPredicate`).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Vote {
    /// The candidate's ID.
    pub leader: PeerId,
    /// The last zxid in the candidate's durable log.
    pub zxid: Zxid,
    /// The candidate's currentEpoch.
    pub peer_epoch: Epoch,
}

/// An election message (`FastLeaderElection.Notification`).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Notification {
    /// The sender's vote.
    pub vote: Vote,
    /// The election round that the vote was cast in.
    pub round: u64,
    /// The sender's state.
    pub state: PeerState,
    /// The sender's configurations. Notifications spread newer configurations to other peers.
    pub membership: Arc<Membership>,
}

/// A message between a learner and its leader. Each variant's description starts with ZooKeeper's
/// packet type. The name in the Zab paper (DSN 2011) follows in parentheses.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// FOLLOWERINFO or OBSERVERINFO (CEPOCH): the learner's first message on a link.
    LearnerInfo {
        /// The learner's acceptedEpoch.
        accepted: Epoch,
        /// Whether the learner is an observer.
        observer: bool,
        /// Whether the learner started with a blank disk. Differs from ZooKeeper: such a learner
        /// counts toward no quorum until an established leader has synchronized it.
        blank: bool,
        /// The version of the latest configuration that the learner knows to be committed.
        config: Zxid,
    },
    /// LEADERINFO (NEWEPOCH): the leader proposes a new epoch.
    LeaderInfo {
        /// The proposed epoch.
        epoch: Epoch,
    },
    /// ACKEPOCH (ACK-E): the learner promises to follow no leader of an earlier epoch.
    AckEpoch {
        /// The last zxid in the learner's durable log. The leader uses it to choose DIFF, TRUNC or
        /// SNAP.
        last: Zxid,
        /// The learner's currentEpoch. `None` (−1 in ZooKeeper) if the learner had already accepted
        /// the proposed epoch, in which case this message counts toward no quorum.
        current: Option<Epoch>,
        /// The zxid of the learner's oldest snapshot, below which it cannot truncate. Differs from
        /// ZooKeeper: the leader sends SNAP instead of a TRUNC below this point.
        floor: Zxid,
    },
    /// DIFF: the next messages carry the transactions that the learner lacks.
    Diff {
        /// The leader's last committed zxid at the time that it chose to send the DIFF.
        to: Zxid,
    },
    /// TRUNC: the learner must truncate its log.
    Trunc {
        /// The last transaction to keep.
        to: Zxid,
    },
    /// SNAP: a full snapshot follows as `SnapChunk` messages.
    Snap {
        /// The snapshot contains every transaction up to this zxid.
        zxid: Zxid,
        /// The configurations as of `zxid`.
        membership: Arc<Membership>,
    },
    /// One chunk of the snapshot announced by `Snap`.
    SnapChunk {
        /// The chunk's data.
        bytes: Payload,
        /// Whether this chunk completes the snapshot.
        last: bool,
    },
    /// PROPOSAL (PROPOSE): the follower must log this transaction.
    Proposal(Arc<Txn>),
    /// COMMIT: the oldest outstanding proposal is committed.
    Commit {
        /// The committed transaction.
        zxid: Zxid,
    },
    /// INFORM: a proposal and its commit in one message, for observers.
    Inform(Arc<Txn>),
    /// COMMITANDACTIVATE: a reconfiguration is committed, and its configuration is now active.
    CommitAndActivate {
        /// The committed reconfiguration.
        zxid: Zxid,
        /// The leader from now on: the sender, unless it is not a voter in the new configuration.
        leader: PeerId,
    },
    /// INFORMANDACTIVATE: a reconfiguration and its activation in one message, for observers.
    InformAndActivate {
        /// The committed reconfiguration.
        txn: Arc<Txn>,
        /// The leader from now on, as in [`Message::CommitAndActivate`].
        leader: PeerId,
    },
    /// NEWLEADER (NEWLEADER): the leader has sent its whole history.
    NewLeader {
        /// The leader's epoch.
        epoch: Epoch,
    },
    /// ACK of NEWLEADER (ACK-LD): the leader's history and epoch are durable on the learner.
    AckNewLeader {
        /// The leader's epoch.
        epoch: Epoch,
    },
    /// UPTODATE (COMMIT-LD): the leader is established, and the learner may serve clients.
    UpToDate,
    /// ACK of proposals. Acknowledgments are cumulative.
    Ack {
        /// The sender's log is durable up to this transaction.
        zxid: Zxid,
    },
    /// PING from the leader. A response to a recent round proves that the learner still follows
    /// this leader.
    Ping {
        /// The ping round, which increases with each ping of this leader.
        round: u64,
    },
    /// The learner's response to a PING.
    Pong {
        /// The round of the PING being answered.
        round: u64,
    },
    /// REQUEST: a learner forwards a client's write to the leader.
    Request(Payload),
    /// SYNC request from a learner to the leader.
    Sync {
        /// The learner's ID for this request.
        id: SyncId,
        /// Whether the leader must first confirm its leadership by pinging a quorum.
        quorum: bool,
    },
    /// SYNC response. The leader sends this message after the commits that the request waited for,
    /// on the same link.
    Synced {
        /// The ID of the `Sync` request.
        id: SyncId,
    },
    /// Data that the applications at the two ends exchange, such as session revalidations and
    /// keepalives. ZooKeeper sends that data in REVALIDATE and PING packets.
    App(Payload),
}

impl Message {
    /// Returns the name of the packet type, as used by triggers in scenarios.
    pub const fn name(&self) -> &'static str {
        match self {
            Message::LearnerInfo {
                observer: false, ..
            } => "FOLLOWERINFO",
            Message::LearnerInfo { observer: true, .. } => "OBSERVERINFO",
            Message::LeaderInfo { .. } => "LEADERINFO",
            Message::AckEpoch { .. } => "ACKEPOCH",
            Message::Diff { .. } => "DIFF",
            Message::Trunc { .. } => "TRUNC",
            Message::Snap { .. } => "SNAP",
            Message::SnapChunk { .. } => "SNAPCHUNK",
            Message::Proposal(_) => "PROPOSAL",
            Message::Commit { .. } => "COMMIT",
            Message::Inform(_) => "INFORM",
            Message::CommitAndActivate { .. } => "COMMITANDACTIVATE",
            Message::InformAndActivate { .. } => "INFORMANDACTIVATE",
            Message::NewLeader { .. } => "NEWLEADER",
            Message::AckNewLeader { .. } => "ACKNEWLEADER",
            Message::UpToDate => "UPTODATE",
            Message::Ack { .. } => "ACK",
            Message::Ping { .. } => "PING",
            Message::Pong { .. } => "PONG",
            Message::Request(_) => "REQUEST",
            Message::Sync { .. } => "SYNC",
            Message::Synced { .. } => "SYNCED",
            Message::App(_) => "APP",
        }
    }
}
