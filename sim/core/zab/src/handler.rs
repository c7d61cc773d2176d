//! The leader's state for one learner (a follower or an observer), and the stream of messages to
//! that learner. It corresponds to ZooKeeper's `LearnerHandler`.
//!
//! While a snapshot is being sent, later messages are queued in order behind its last chunk. If
//! NEWLEADER overtook the snapshot, the learner would keep a state that lacks transactions it
//! claims to have (ZOOKEEPER-3104).

use crate::bugs::BreakableRules;
use crate::sync_decision::Decision;
use crate::{
    Effect, Epoch, InjectedBugs, LinkId, Message, Payload, PeerId, SnapshotId, Time, Txn, Zxid,
};
use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A learner's progress through discovery and synchronization, as seen by the leader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum HandlerStage {
    /// The link is open, but the learner has not sent FOLLOWERINFO or OBSERVERINFO.
    AwaitInfo,
    /// The learner has sent its info, but the leader's epoch is not yet chosen or not yet durable.
    AwaitLeaderInfo,
    /// LEADERINFO has been sent, and the learner has not sent ACKEPOCH.
    AwaitEpochAck,
    /// The learner has sent ACKEPOCH and waits for the leader to finish discovery.
    AwaitSync,
    /// The on-disk log is being read for a DIFF.
    ReadingLog {
        /// Identifies the log read whose result this learner needs.
        token: u64,
    },
    /// The history has been sent. From now on the learner receives every proposal and commit.
    AwaitAck,
    /// The learner has acknowledged NEWLEADER.
    Acknowledged,
    /// UPTODATE has been sent, so the learner may serve clients.
    UpToDate,
}

/// A synchronization method that the leader has chosen but not yet sent.
#[derive(Clone, Copy, Hash)]
pub(crate) struct DelayedSync {
    pub(crate) decision: Decision,
    /// The leader's last committed zxid when it chose the method.
    pub(crate) committed: Zxid,
}

/// The leader's state for one connected learner.
#[derive(Clone)]
pub(crate) struct Handler {
    pub(crate) peer: PeerId,
    /// Whether the learner declared itself an observer, based on its own configurations.
    pub(crate) observer: bool,
    /// Whether the learner started with a blank disk and does not count toward quorums yet. See
    /// "Blank disks" in [`crate::leader`].
    pub(crate) blank: bool,
    /// Whether the learner started with a blank disk and has sent no ACK since. If so, its
    /// `initialized` marker, the file that allows it to vote, may not be durable yet.
    pub(crate) marker_pending: bool,
    pub(crate) stage: HandlerStage,
    /// When the current stage began.
    pub(crate) stage_began: Time,
    /// When the last message from the learner arrived.
    pub(crate) last_heard: Time,
    /// The last ping round that began before the learner's FOLLOWERINFO or OBSERVERINFO arrived.
    pub(crate) round_before_join: u64,
    /// The latest ping round that the learner answered.
    pub(crate) answered_round: u64,
    /// The learner's last zxid, from ACKEPOCH.
    pub(crate) last: Zxid,
    /// The lowest zxid to which the learner can truncate, from ACKEPOCH.
    pub(crate) floor: Zxid,
    /// The highest zxid that the learner has acknowledged on this link.
    pub(crate) acked: Zxid,
    /// When the leader started waiting for the next ACK. `None` if no proposal awaits one.
    pub(crate) unacknowledged_since: Option<Time>,
    /// The snapshot being sent, if any.
    pub(crate) snapshot: Option<SnapshotId>,
    /// Messages to send after the snapshot's last chunk.
    queued_messages: VecDeque<Message>,
    /// Always `None` unless an injected bug separates choosing the history from sending it.
    pub(crate) delayed_sync: Option<DelayedSync>,
    bugs: InjectedBugs,
}

/// The hash omits the contents of ACKEPOCH once the history has been sent, because they are not
/// read again.
impl Hash for Handler {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Handler {
            peer,
            observer,
            blank,
            marker_pending,
            stage,
            stage_began,
            last_heard,
            round_before_join,
            answered_round,
            last,
            floor,
            acked,
            unacknowledged_since,
            snapshot,
            queued_messages,
            delayed_sync,
            bugs,
        } = self;
        (peer, observer, blank, marker_pending, stage, stage_began).hash(state);
        (last_heard, round_before_join, answered_round, acked).hash(state);
        (unacknowledged_since, snapshot, queued_messages, bugs).hash(state);
        if *stage < HandlerStage::AwaitAck {
            (last, floor, delayed_sync).hash(state);
        }
    }
}

impl Handler {
    pub(crate) fn new(peer: PeerId, now: Time, bugs: InjectedBugs) -> Handler {
        Handler {
            peer,
            observer: false,
            blank: false,
            marker_pending: false,
            stage: HandlerStage::AwaitInfo,
            stage_began: now,
            last_heard: now,
            round_before_join: 0,
            answered_round: 0,
            last: Zxid::ZERO,
            floor: Zxid::ZERO,
            acked: Zxid::ZERO,
            unacknowledged_since: None,
            snapshot: None,
            queued_messages: VecDeque::new(),
            delayed_sync: None,
            bugs,
        }
    }

    /// Moves the learner to `stage`, and restarts the stage's timeout.
    pub(crate) fn enter(&mut self, stage: HandlerStage, now: Time) {
        self.stage = stage;
        self.stage_began = now;
    }

    /// Whether the learner's responses count toward a quorum, provided that it is a voter.
    pub(crate) fn counts_toward_quorum(&self) -> bool {
        !self.observer && (!self.blank || !self.bugs.ignores_blank_learners())
    }

    /// Whether the leader forwards new proposals and commits to this learner.
    pub(crate) fn is_forwarding(&self) -> bool {
        let forwards_late = !self.bugs.forwards_from_sync_point();
        self.stage
            >= if forwards_late {
                HandlerStage::Acknowledged
            } else {
                HandlerStage::AwaitAck
            }
    }

    /// Sends `message`, or queues it if a snapshot is being sent.
    pub(crate) fn send(&mut self, link: LinkId, message: Message, out: &mut Vec<Effect>) {
        if self.snapshot.is_some() {
            self.queued_messages.push_back(message);
        } else {
            out.push(Effect::Send { link, message });
        }
    }

    /// Sends LEADERINFO with the new epoch.
    pub(crate) fn propose_epoch(
        &mut self,
        link: LinkId,
        epoch: Epoch,
        now: Time,
        out: &mut Vec<Effect>,
    ) {
        self.enter(HandlerStage::AwaitEpochAck, now);
        self.send(link, Message::LeaderInfo { epoch }, out);
    }

    /// Sends a PROPOSAL, and starts the ACK timeout unless it is already running.
    pub(crate) fn propose(
        &mut self,
        link: LinkId,
        txn: &Arc<Txn>,
        now: Time,
        out: &mut Vec<Effect>,
    ) {
        self.unacknowledged_since.get_or_insert(now);
        self.send(link, Message::Proposal(txn.clone()), out);
    }

    /// Sends the commit of `txn`. For a reconfiguration, `leader` is the next leader.
    pub(crate) fn commit(
        &mut self,
        link: LinkId,
        txn: &Arc<Txn>,
        leader: PeerId,
        out: &mut Vec<Effect>,
    ) {
        let (zxid, txn) = (txn.zxid, txn.clone());
        let message = match (self.observer, txn.is_reconfiguration()) {
            (true, false) => Message::Inform(txn),
            (true, true) => Message::InformAndActivate { txn, leader },
            (false, false) => Message::Commit { zxid },
            (false, true) => Message::CommitAndActivate { zxid, leader },
        };
        self.send(link, message, out);
    }

    /// Records an ACK of `zxid`. `proposed` is the leader's last proposal. If `zxid` is below
    /// `proposed`, the ACK timeout restarts for the remaining proposals. ZooKeeper also runs this
    /// timeout for only one proposal at a time.
    pub(crate) fn acknowledge(&mut self, zxid: Zxid, proposed: Zxid, now: Time) {
        self.acked = zxid;
        self.unacknowledged_since = (zxid < proposed).then_some(now);
    }

    /// Starts queuing messages until the snapshot's last chunk is sent.
    pub(crate) fn begin_snapshot(&mut self, snapshot: SnapshotId) {
        assert!(self.queued_messages.is_empty());
        self.snapshot = Some(snapshot);
    }

    /// Sends one chunk of the snapshot. After the last chunk, sends the queued messages.
    pub(crate) fn send_snapshot_chunk(
        &mut self,
        link: LinkId,
        bytes: Payload,
        last: bool,
        out: &mut Vec<Effect>,
    ) {
        let message = Message::SnapChunk { bytes, last };
        out.push(Effect::Send { link, message });
        if last {
            self.snapshot = None;
            for message in std::mem::take(&mut self.queued_messages) {
                out.push(Effect::Send { link, message });
            }
        }
    }

    /// Asks the application to stop serializing this learner's snapshot, if there is one.
    pub(crate) fn abandon_snapshot(&self, out: &mut Vec<Effect>) {
        if let Some(snapshot) = self.snapshot {
            out.push(Effect::AbandonSnapshot { snapshot });
        }
    }

    /// Closes the link, and cancels any snapshot that is being sent on it.
    pub(crate) fn close(&self, link: LinkId, out: &mut Vec<Effect>) {
        self.abandon_snapshot(out);
        out.push(Effect::CloseLink { link });
    }
}
