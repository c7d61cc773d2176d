//! The inputs and effects of [`Peer::step`](crate::Peer::step).
//!
//! The *driver* is the caller that provides a peer's network, disk and timers. The *application* is
//! the state machine that ZAB replicates. A *learner* is a follower or an observer, and a *link* is
//! the FIFO connection between a learner and its leader.

use super::{
    DiskData, DiskError, DiskOp, Epoch, FatalReason, FileName, LinkId, Message, Note, Notification,
    Payload, PeerId, PeerState, Phase, SnapshotId, SyncId, Ticket, Time, Txn, Zxid,
};
use crate::api::quorum::QuorumConfig;
use std::sync::Arc;

/// A peer's timers. Setting a timer replaces its previous deadline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Timer {
    /// Ends an election's finalize wait, or triggers resending the notifications.
    Election,
    /// Fires every half tick. A leader pings its learners each time. Once per full tick, the leader
    /// also checks its quorum and drops lagging learners. A learner uses this timer to retry
    /// connecting.
    Tick,
    /// A learner's timeout for a silent leader (`syncLimit`) or a stalled phase (`initLimit`).
    Deadline,
}

/// Whether a delivered transaction is known to be committed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Delivery {
    /// A quorum has committed the transaction.
    Committed,
    /// The transaction is in this server's log, but may still be truncated. Such deliveries happen
    /// at boot, during synchronization and when a role ends.
    Replayed,
}

/// An event that the driver passes to [`Peer::step`](crate::Peer::step).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Input {
    /// Starts the peer. Must be the first input, and must not be repeated.
    Boot,
    /// A write operation on the disk completed.
    DiskDone {
        /// The ticket of the completed operation.
        ticket: Ticket,
    },
    /// A disk operation failed.
    DiskFailed {
        /// The affected file, or `None` for an operation on the directory.
        file: Option<FileName>,
        /// The cause of the failure.
        error: DiskError,
    },
    /// A [`DiskOp::Read`] or [`DiskOp::List`] completed.
    ReadDone {
        /// The ticket of the completed operation.
        ticket: Ticket,
        /// The data that was read.
        data: DiskData,
    },
    /// A timer fired. The peer ignores a timer that was replaced or whose phase has ended.
    Timer(Timer),
    /// An election notification arrived.
    Notification {
        /// The sending peer.
        from: PeerId,
        /// The sender's vote and state.
        notification: Notification,
    },
    /// A link was opened, either at this peer's request or by a learner connecting to it.
    LinkOpened {
        /// The new link's ID.
        link: LinkId,
        /// The peer at the other end.
        peer: PeerId,
        /// Whether this peer requested the link with [`Effect::Connect`].
        outgoing: bool,
    },
    /// An [`Effect::Connect`] failed.
    ConnectFailed {
        /// The peer that could not be reached.
        peer: PeerId,
    },
    /// A link broke, or the other end closed it.
    LinkBroken {
        /// The broken link.
        link: LinkId,
    },
    /// A message arrived on a link.
    Message {
        /// The link that carried the message.
        link: LinkId,
        /// The received message.
        message: Message,
    },
    /// The application proposes a transaction. Valid only on a leader in the broadcast phase.
    Propose {
        /// The transaction's ID. Must be the [`next`](Zxid::next) after the last one proposed. The
        /// first transaction of an epoch has counter 1.
        zxid: Zxid,
        /// The transaction's content.
        payload: Payload,
    },
    /// The application proposes a reconfiguration. The rules of `Propose` apply, and
    /// [`Peer::may_reconfigure`](crate::Peer::may_reconfigure) must allow it.
    Reconfigure {
        /// The transaction's ID, which also becomes the configuration's version.
        zxid: Zxid,
        /// The new members and quorum rule.
        quorum: QuorumConfig,
        /// The transaction's content for the application.
        payload: Payload,
    },
    /// A learner's application forwards a write request to the leader's application.
    Request {
        /// The encoded request.
        payload: Payload,
    },
    /// A learner's application sends data to the leader's application.
    ToLeader {
        /// The data, which arrives as [`Effect::FromLearner`].
        payload: Payload,
    },
    /// The leader's application sends data to a learner's application.
    ToLearner {
        /// The receiving learner.
        peer: PeerId,
        /// The data, which arrives as [`Effect::FromLeader`].
        payload: Payload,
    },
    /// The application requests a sync barrier (ZooKeeper's `sync`). The peer emits
    /// [`Effect::SyncDone`] after it has delivered every transaction that the leader had proposed
    /// when the request reached the leader.
    Sync {
        /// Identifies the request in the response.
        id: SyncId,
        /// Whether the leader must first confirm its leadership by pinging a quorum.
        quorum: bool,
    },
    /// The application has applied every delivered transaction up to `zxid`.
    Applied {
        /// The last applied transaction.
        zxid: Zxid,
    },
    /// The application supplies a chunk of the snapshot requested by [`Effect::BeginSnapshot`].
    SnapshotChunk {
        /// The snapshot that the chunk belongs to.
        snapshot: SnapshotId,
        /// The chunk's data.
        bytes: Payload,
        /// Whether this chunk completes the snapshot.
        last: bool,
    },
    /// The application could not decode the snapshot in an [`Effect::Restore`].
    RestoreFailed,
}

/// An action that a peer asks its driver to perform. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send an election notification as a datagram.
    Notify {
        /// The receiving peer.
        to: PeerId,
        /// This peer's vote and state.
        notification: Notification,
    },
    /// Open a link to a leader, then report [`Input::LinkOpened`] or [`Input::ConnectFailed`].
    Connect {
        /// The leader to connect to.
        peer: PeerId,
    },
    /// Send a message on a link.
    Send {
        /// The link to send on.
        link: LinkId,
        /// The message to send.
        message: Message,
    },
    /// Close a link. Messages in flight may be lost. The driver must not pass [`Input::LinkBroken`]
    /// for this link to the peer that closed it.
    CloseLink {
        /// The link to close.
        link: LinkId,
    },
    /// Perform a disk operation.
    Disk(DiskOp),
    /// Set a timer, replacing its previous deadline.
    SetTimer {
        /// The timer to set.
        timer: Timer,
        /// The deadline, on this peer's clock.
        at: Time,
    },
    /// Add a transaction to the application's apply queue.
    Deliver {
        /// The transaction to apply.
        txn: Arc<Txn>,
        /// Whether the transaction is known to be committed.
        delivery: Delivery,
    },
    /// A sync barrier completed. Add the response to the apply queue, after the earlier deliveries.
    SyncDone {
        /// The ID from [`Input::Sync`].
        id: SyncId,
    },
    /// A sync barrier will never complete, because the peer is not serving or its role ended.
    SyncLost {
        /// The ID from [`Input::Sync`].
        id: SyncId,
    },
    /// Discard the application's state and apply queue and load this snapshot, before performing
    /// the next effect.
    Restore {
        /// The last transaction that the snapshot fully contains.
        zxid: Zxid,
        /// The snapshot's chunks, in order. An empty list means the initial, empty state.
        chunks: Vec<Payload>,
    },
    /// Start serializing the application's state. The application supplies
    /// [`Input::SnapshotChunk`]s at its own pace and may apply transactions in between. The
    /// snapshot is therefore *fuzzy*: it may include effects of transactions after `zxid`.
    BeginSnapshot {
        /// Identifies the snapshot in its chunks.
        snapshot: SnapshotId,
        /// The last transaction reported by [`Input::Applied`].
        zxid: Zxid,
    },
    /// Stop serializing a snapshot that is no longer needed.
    AbandonSnapshot {
        /// The snapshot to cancel.
        snapshot: SnapshotId,
    },
    /// On the leader: pass a forwarded write request to the application.
    RequestReceived {
        /// The learner that forwarded the request.
        from: PeerId,
        /// The encoded request.
        payload: Payload,
    },
    /// On the leader: pass data from a learner's application to the local application.
    FromLearner {
        /// The sending learner.
        from: PeerId,
        /// The data from [`Input::ToLeader`].
        payload: Payload,
    },
    /// On a learner: pass data from the leader's application to the local application.
    FromLeader {
        /// The data from [`Input::ToLearner`].
        payload: Payload,
    },
    /// The role or phase changed. The application serves clients only in [`Phase::Broadcast`].
    RoleChanged(Role),
    /// The peer has stopped permanently. End the process and leave its disk unchanged.
    Fatal {
        /// The error that stopped the peer.
        reason: FatalReason,
    },
    /// Report an event for invariant checks, coverage marks and timelines. The protocol requires no
    /// action.
    Note(Note),
}

/// A peer's current role and its progress in that role.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Role {
    /// Whether the peer is looking, following, leading or observing.
    pub state: PeerState,
    /// The current protocol phase.
    pub phase: Phase,
    /// The leader's epoch once discovery has determined it. Until then, the currentEpoch on disk.
    pub epoch: Epoch,
    /// The elected leader, or `None` while the peer is looking.
    pub leader: Option<PeerId>,
}
