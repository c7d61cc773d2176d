//! The leader role: discovery, synchronization and broadcast (ZooKeeper's `Leader`).
//!
//! ```text
//! Choosing ─► WritingAcceptedEpoch ─► AwaitEpochAcks ─► WritingCurrentEpoch
//!          ─► AwaitNewLeaderAcks ─► Established
//! ```
//!
//! # Guarantees
//!
//! - LEADERINFO(e), which proposes epoch e, is sent only after acceptedEpoch = e is durable. The
//!   epoch e is higher than the acceptedEpoch of every server in a quorum.
//! - A learner that had already accepted e does not count toward the ACKEPOCH quorum.
//! - NEWLEADER is sent only after a quorum has promised e.
//! - The leader serves and commits only after a quorum, including itself, has its history and
//!   currentEpoch = e on disk.
//! - Transactions commit in order, once a quorum has acknowledged them *on its current links*.
//!
//! Differs from ZooKeeper, which tracks acknowledgments by server: here they are discarded with
//! their link. A follower that reconnects while a proposal is outstanding is truncated to the
//! commit point and receives the proposal again, so its old acknowledgment would refer to a record
//! that no longer exists.
//!
//! # Reconfiguration
//!
//! Each quorum is evaluated against the configurations in effect at that moment. While a
//! configuration is pending, both it and the active one are in effect. A pending configuration in
//! the leader's initial history commits with that history, when the epoch is established. A leader
//! that activates a configuration in which it is not a voter commits nothing more. It designates
//! the voter with the longest acknowledged history as its successor, and steps down at the next
//! tick or when its last learner disconnects.
//!
//! # Blank disks
//!
//! A server whose disk was wiped may have promised a higher epoch, or stored transactions that no
//! other reachable server has. Suppose that s3 leads epoch 5 and is partitioned from s1 and s2,
//! which establish epoch 6 and commit in it. Then s1 loses its disk, restarts, and can reach only
//! s3. If s3 counted s1, it would have a quorum for epoch 5 and would commit transactions that
//! conflict with epoch 6.
//!
//! Differs from ZooKeeper: a blank server counts toward no quorum until the leader has proven its
//! leadership. The leader must be *established*, and a quorum *without* the blank server must
//! answer a ping that began after that server's FOLLOWERINFO arrived. Quorums intersect, so a later
//! epoch could have been established before the wipe only with one of the responders. The
//! responders all still follow this leader, so there is no such epoch. Only after this proof does
//! the blank server receive UPTODATE, write its `initialized` marker and count toward quorums.
//!
//! Before the wipe, the server may also have promised a higher epoch to another leader. A leader
//! that is not yet established therefore drops every learner whose history is ahead of its own (the
//! coverage mark `ahead-of-leader`). ZooKeeper stops checking this once it has a quorum of
//! promises.

mod broadcast;
mod synchronization;

use crate::InjectedBugs;
use crate::api::{FatalReason, IllegalMessage, StepDownReason};
use crate::bugs::BreakableRules;
use crate::core::{Core, Flow, RoleExit};
use crate::handler::{Handler, HandlerStage};
use crate::marks::mark;
use crate::sync_decision::{Committed, Decision, decide};
use crate::{
    Delivery, Effect, Epoch, LinkId, Message, Payload, PeerId, PeerSet, Phase, SyncId, Time, Timer,
    Zxid,
};
use std::collections::VecDeque;
use zabsim_collections::SortedMap;

/// The state of one leadership term.
#[derive(Clone, Hash)]
pub(crate) struct Leader {
    me: PeerId,
    stage: Stage,
    /// When the current stage began. Each stage before `Established` may last up to `initLimit`.
    stage_began: Time,
    /// The epoch of this term. Until the leader has chosen it, this is the server's currentEpoch.
    epoch: Epoch,
    /// This server's currentEpoch when it was elected.
    elected_epoch: Epoch,
    /// This server's last zxid when it was elected.
    elected_zxid: Zxid,
    /// The highest acceptedEpoch of this server and of all learners that have sent FOLLOWERINFO or
    /// OBSERVERINFO.
    highest_accepted: Epoch,
    /// The peers counted toward the FOLLOWERINFO quorum.
    sent_info: PeerSet,
    /// The peers counted toward the ACKEPOCH quorum.
    promised: PeerSet,
    /// The peers counted toward the quorum that acknowledges NEWLEADER.
    acknowledged: PeerSet,
    /// The state of each connected learner, by its link.
    handlers: SortedMap<LinkId, Handler>,
    /// The last zxid proposed in this epoch. Its counter is 0 before the first proposal.
    proposed: Zxid,
    /// The number of times that the tick timer has fired in this term.
    half_ticks: u64,
    /// The number of the latest ping round, or 0 before the first.
    ping_round: u64,
    /// The `sync` requests that have not completed, in order of arrival.
    barriers: VecDeque<Barrier>,
    /// Whether this leader has activated a configuration in which it is not a voter.
    retired: bool,
}

/// The leader's progress toward establishing its epoch, in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Stage {
    /// Waiting for FOLLOWERINFO from a quorum, in order to choose the epoch.
    Choosing,
    WritingAcceptedEpoch,
    AwaitEpochAcks,
    WritingCurrentEpoch,
    AwaitNewLeaderAcks,
    /// A quorum has acknowledged NEWLEADER, so the leader may propose and commit.
    Established,
}

/// A pending `sync` request.
#[derive(Clone, Hash)]
struct Barrier {
    /// The requesting learner's link, or `None` for the leader's own application.
    link: Option<LinkId>,
    id: SyncId,
    /// The transaction that must commit before the barrier completes.
    zxid: Zxid,
    /// The ping round that a quorum must answer to prove that this server was the leader when the
    /// request arrived. `None` if no proof is required.
    round: Option<u64>,
}

/// The fields of a learner's FOLLOWERINFO or OBSERVERINFO.
struct Info {
    accepted: Epoch,
    observer: bool,
    blank: bool,
    /// The version of the latest configuration that the learner knows to be committed.
    config: Zxid,
}

/// Ends the role of a leader that a reconfiguration has removed from the voters.
const RETIRED: Flow = Err(RoleExit::StepDown(StepDownReason::NoVoter));

impl Leader {
    pub(crate) fn new(core: &Core) -> Leader {
        let me = core.config.id;
        let mut sent_info = PeerSet::new();
        sent_info.insert(me);
        Leader {
            me,
            stage: Stage::Choosing,
            stage_began: core.now,
            epoch: core.storage.current(),
            elected_epoch: core.storage.current(),
            elected_zxid: core.storage.durable(),
            highest_accepted: core.storage.accepted(),
            sent_info,
            promised: PeerSet::new(),
            acknowledged: PeerSet::new(),
            handlers: SortedMap::new(),
            proposed: Zxid::ZERO,
            half_ticks: 0,
            ping_round: 0,
            barriers: VecDeque::new(),
            retired: false,
        }
    }

    /// Starts the term. If this server alone is a quorum, chooses the epoch immediately.
    pub(crate) fn begin(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        self.set_tick(core, out);
        if !core.config.bugs.snapshots_only_while_serving() && core.snapshot.is_none() {
            core.take_snapshot(out);
        }
        self.choose_epoch(core, out)
    }

    /// Closes all learner links and fails the local application's pending barriers.
    pub(crate) fn close(&mut self, out: &mut Vec<Effect>) {
        for (link, handler) in std::mem::take(&mut self.handlers) {
            handler.close(link, out);
        }
        for barrier in self.barriers.drain(..) {
            if barrier.link.is_none() {
                out.push(Effect::SyncLost { id: barrier.id });
            }
        }
    }

    /// Returns how transactions that are marked as committed are delivered. A leader decides
    /// commits itself, so they are always final.
    pub(crate) fn delivery(&self) -> Delivery {
        Delivery::Committed
    }

    fn enter(&mut self, core: &Core, stage: Stage) {
        self.stage = stage;
        self.stage_began = core.now;
    }

    fn is_established(&self) -> bool {
        self.stage == Stage::Established
    }
}

/// Discovery.
impl Leader {
    pub(crate) fn on_link_opened(
        &mut self,
        core: &mut Core,
        link: LinkId,
        peer: PeerId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        // Non-members are accepted too. They follow without a vote until a reconfiguration adds
        // them.
        if peer == self.me {
            out.push(Effect::CloseLink { link });
            return Ok(());
        }
        let old: Vec<LinkId> = self
            .handlers
            .iter()
            .filter(|(_, handler)| handler.peer == peer)
            .map(|(link, _)| *link)
            .collect();
        if !old.is_empty() && !core.config.bugs.replaces_old_link() {
            out.push(Effect::CloseLink { link });
            return Ok(());
        }
        for old in old {
            // A learner has only one link, so the old link must have broken without the leader
            // noticing.
            mark("link-replaced", out);
            self.drop_learner(old, out);
        }
        let handler = Handler::new(peer, core.now, core.config.bugs);
        self.handlers.insert(link, handler);
        Ok(())
    }

    pub(crate) fn on_link_broken(
        &mut self,
        _core: &mut Core,
        link: LinkId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if let Some(handler) = self.handlers.remove(&link) {
            handler.abandon_snapshot(out);
            self.barriers.retain(|barrier| barrier.link != Some(link));
        }
        if self.retired && self.handlers.is_empty() {
            return RETIRED;
        }
        Ok(())
    }

    /// Closes a learner's link. The learner is expected to reconnect.
    fn drop_learner(&mut self, link: LinkId, out: &mut Vec<Effect>) {
        if let Some(handler) = self.handlers.remove(&link) {
            handler.close(link, out);
            self.barriers.retain(|barrier| barrier.link != Some(link));
        }
    }

    /// Handles FOLLOWERINFO or OBSERVERINFO, a learner's first message.
    fn on_learner_info(
        &mut self,
        core: &mut Core,
        link: LinkId,
        info: Info,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let Info {
            accepted,
            observer,
            blank,
            config,
        } = info;
        if config > core.membership.active().version() {
            let pending = core.membership.pending().cloned();
            match pending.filter(|pending| pending.version() == config) {
                Some(pending) => {
                    mark("config-proven", out);
                    core.activate(&pending, out);
                }
                // The learner has committed history that this leader lacks, so this leader cannot
                // become established or has been superseded.
                None => {
                    mark("config-outdone", out);
                    self.drop_learner(link, out);
                    return Ok(());
                }
            }
        }
        if self.stage > Stage::Choosing && accepted > self.epoch {
            // The learner accepted a higher epoch from a leader that got no further than
            // LEADERINFO, so the learner would reject this epoch forever. Step down in order to
            // choose a higher epoch. Differs from ZooKeeper, which excludes the learner until the
            // next election.
            mark("epoch-outdone", out);
            return Err(RoleExit::StepDown(StepDownReason::HigherEpochAccepted));
        }
        let handler = &mut self.handlers[&link];
        handler.enter(HandlerStage::AwaitLeaderInfo, core.now);
        handler.observer = observer;
        handler.blank = blank;
        handler.marker_pending = blank;
        handler.round_before_join = self.ping_round;
        if handler.counts_toward_quorum() {
            self.sent_info.insert(handler.peer);
        }
        self.highest_accepted = self.highest_accepted.max(accepted);
        if self.stage >= Stage::AwaitEpochAcks {
            handler.propose_epoch(link, self.epoch, core.now, out);
            Ok(())
        } else {
            self.choose_epoch(core, out)
        }
    }

    /// Once a quorum has sent FOLLOWERINFO, chooses the new epoch and writes it to acceptedEpoch.
    fn choose_epoch(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        if self.stage != Stage::Choosing || !core.membership.is_quorum(self.sent_info) {
            return Ok(());
        }
        let Some(epoch) = self.highest_accepted.0.checked_add(1) else {
            return Err(RoleExit::Stop(FatalReason::NoEpochLeft(format!(
                "epoch {} is accepted already: there is none left to lead",
                self.highest_accepted
            ))));
        };
        let raised = core.config.bugs.raises_epoch() || epoch == 1;
        self.epoch = Epoch(epoch - u32::from(!raised));
        self.enter(core, Stage::WritingAcceptedEpoch);
        core.storage.set_accepted_epoch(self.epoch, out);
        if !core.config.bugs.proposes_durable_epoch() {
            self.on_accepted_epoch_durable(core, out);
        }
        Ok(())
    }

    /// Proposes the new epoch to the waiting learners, and counts this server's own promise.
    fn on_accepted_epoch_durable(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        self.enter(core, Stage::AwaitEpochAcks);
        core.enter_phase(Phase::Discovery, self.epoch, out);
        for (link, handler) in &mut self.handlers {
            if handler.stage == HandlerStage::AwaitLeaderInfo {
                handler.propose_epoch(*link, self.epoch, core.now, out);
            }
        }
        self.promised.insert(self.me);
        self.count_promises(core, out);
    }

    /// Handles ACKEPOCH. Counts the learner's promise, and synchronizes the learner if discovery
    /// has ended.
    fn on_ack_epoch(
        &mut self,
        core: &mut Core,
        link: LinkId,
        message: &Message,
        out: &mut Vec<Effect>,
    ) {
        let &Message::AckEpoch {
            last,
            current,
            floor,
        } = message
        else {
            unreachable!("the caller matches the message type");
        };
        let own_history = (self.elected_epoch, self.elected_zxid);
        let ahead = current.is_some_and(|current| (current, last) > own_history);
        let keeps_learner = !core.config.bugs.drops_learner_ahead();
        if ahead && !self.is_established() && !keeps_learner {
            mark("ahead-of-leader", out);
            self.drop_learner(link, out);
            return;
        }
        let handler = &mut self.handlers[&link];
        handler.last = last;
        handler.floor = floor;
        handler.enter(HandlerStage::AwaitSync, core.now);
        let counted = current.is_some() || !core.config.bugs.counts_only_new_promises();
        if handler.counts_toward_quorum() && counted {
            self.promised.insert(handler.peer);
        }
        if self.stage >= Stage::AwaitNewLeaderAcks {
            self.synchronize(core, link, out);
        } else {
            self.count_promises(core, out);
        }
    }

    /// Once a quorum has sent ACKEPOCH, ends discovery and writes currentEpoch.
    fn count_promises(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        if self.stage == Stage::AwaitEpochAcks
            && is_quorum(core, self.promised, InjectedBugs::needs_quorum_of_promises)
        {
            self.enter(core, Stage::WritingCurrentEpoch);
            core.enter_phase(Phase::Synchronization, self.epoch, out);
            core.storage.set_current_epoch(self.epoch, out);
        }
    }

    /// Starts synchronizing the waiting learners, and counts this server's own ACK of NEWLEADER.
    fn on_current_epoch_durable(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        self.enter(core, Stage::AwaitNewLeaderAcks);
        // The leader counts itself now, because its history was already durable before the
        // election.
        self.acknowledged.insert(self.me);
        let waiting: Vec<LinkId> = self
            .handlers
            .iter()
            .filter(|(_, handler)| handler.stage == HandlerStage::AwaitSync)
            .map(|(link, _)| *link)
            .collect();
        for link in waiting {
            self.synchronize(core, link, out);
        }
        self.count_newleader_acks(core, out)
    }

    /// Advances the protocol after a disk operation has completed.
    pub(crate) fn on_disk_progress(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        match self.stage {
            Stage::WritingAcceptedEpoch if core.storage.accepted() == self.epoch => {
                self.on_accepted_epoch_durable(core, out);
                Ok(())
            }
            Stage::WritingCurrentEpoch if core.storage.current() == self.epoch => {
                self.on_current_epoch_durable(core, out)
            }
            Stage::Established => {
                self.commit(core, out)?;
                core.deliver(self.delivery(), out);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// Message handling.
impl Leader {
    /// Handles a learner's message. Drops the learner if the message is illegal at its stage.
    pub(crate) fn on_message(
        &mut self,
        core: &mut Core,
        link: LinkId,
        message: Message,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let Some(handler) = self.handlers.get_mut(&link) else {
            return Ok(());
        };
        let is_pong = matches!(message, Message::Pong { .. });
        if !is_pong || core.config.bugs.counts_pongs_as_activity() {
            handler.last_heard = core.now;
        }
        let from = handler.peer;
        match (message, handler.stage) {
            (
                Message::LearnerInfo {
                    accepted,
                    observer,
                    blank,
                    config,
                },
                HandlerStage::AwaitInfo,
            ) => {
                let info = Info {
                    accepted,
                    observer,
                    blank,
                    config,
                };
                return self.on_learner_info(core, link, info, out);
            }
            (message @ Message::AckEpoch { .. }, HandlerStage::AwaitEpochAck) => {
                self.on_ack_epoch(core, link, &message, out);
            }
            (Message::AckNewLeader { epoch }, HandlerStage::AwaitAck) if epoch == self.epoch => {
                return self.on_ack_new_leader(core, link, out);
            }
            (Message::Ack { zxid }, stage)
                if stage >= HandlerStage::Acknowledged && !handler.observer =>
            {
                return self.on_ack(core, link, zxid, out);
            }
            (Message::Pong { round }, stage)
                if stage > HandlerStage::AwaitEpochAck && round <= self.ping_round =>
            {
                handler.answered_round = handler.answered_round.max(round);
                self.on_pong(core, out);
            }
            (Message::Request(payload), HandlerStage::UpToDate) => {
                out.push(Effect::RequestReceived { from, payload });
            }
            (Message::App(payload), HandlerStage::UpToDate) => {
                out.push(Effect::FromLearner { from, payload });
            }
            (Message::Sync { id, quorum }, HandlerStage::UpToDate) => {
                return self.sync(core, Some(link), id, quorum, out);
            }
            (message, _) => {
                core.report_illegal(&message, IllegalMessage::UnexpectedFromLearner, out);
                self.drop_learner(link, out);
            }
        }
        Ok(())
    }

    /// Sends application data to `peer`. Drops the data unless `peer` is an up-to-date learner.
    pub(crate) fn send_to_learner(
        &mut self,
        peer: PeerId,
        payload: Payload,
        out: &mut Vec<Effect>,
    ) {
        let receiver = self
            .handlers
            .iter_mut()
            .find(|(_, handler)| handler.peer == peer && handler.stage == HandlerStage::UpToDate);
        if let Some((link, handler)) = receiver {
            handler.send(*link, Message::App(payload), out);
        }
    }
}

/// Timeouts.
impl Leader {
    /// Sets the tick timer to fire in half a tick.
    fn set_tick(&self, core: &Core, out: &mut Vec<Effect>) {
        out.push(Effect::SetTimer {
            timer: Timer::Tick,
            at: Time(core.now.0 + core.config.tick_us / 2),
        });
    }

    /// Pings the learners and enforces the timeouts. Steps down if the epoch is not established in
    /// time, or if the leader has lost its quorum.
    pub(crate) fn on_tick(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        self.set_tick(core, out);
        self.half_ticks += 1;
        if self.retired {
            return RETIRED;
        }
        let is_full_tick = self.half_ticks.is_multiple_of(2);
        if !self.is_established() {
            if core.has_elapsed(self.stage_began, core.config.init_limit) {
                mark("leader-never-established", out);
                return Err(RoleExit::StepDown(StepDownReason::NoQuorumInTime));
            }
        } else {
            let ignores_quorum = !core.config.bugs.steps_down_without_quorum();
            if is_full_tick
                && !core.membership.is_quorum(self.active_followers(core, true))
                && !ignores_quorum
            {
                mark("leader-lost-quorum", out);
                return Err(RoleExit::StepDown(StepDownReason::QuorumLost));
            }
            self.ping(out);
        }
        if is_full_tick {
            self.drop_lagging_learners(core, out);
        }
        // With this injected bug, a commit may have waited for a follower that is now gone.
        if self.is_established() && !core.config.bugs.commits_without_slow_followers() {
            return self.commit(core, out);
        }
        Ok(())
    }

    /// Returns this server and the synchronized followers that were active within `syncLimit`. If
    /// `include_marker_pending` is false, omits the followers whose `initialized` marker may not be
    /// durable yet.
    fn active_followers(&self, core: &Core, include_marker_pending: bool) -> PeerSet {
        let mut active = PeerSet::new();
        active.insert(self.me);
        for handler in self.handlers.values() {
            let counts = handler.counts_toward_quorum()
                && (include_marker_pending || !handler.marker_pending)
                && handler.stage >= HandlerStage::Acknowledged;
            if counts && !core.has_elapsed(handler.last_heard, core.config.sync_limit) {
                active.insert(handler.peer);
            }
        }
        active
    }

    /// Drops the learners that are silent, are too slow to synchronize, or have not acknowledged a
    /// proposal within `syncLimit`.
    fn drop_lagging_learners(&mut self, core: &Core, out: &mut Vec<Effect>) {
        let config = &core.config;
        let lagging: Vec<(LinkId, &'static str)> = self
            .handlers
            .iter()
            .filter_map(|(link, handler)| {
                let timed_out = if handler.stage == HandlerStage::UpToDate {
                    core.has_elapsed(handler.last_heard, config.sync_limit)
                } else {
                    core.has_elapsed(handler.stage_began, config.init_limit + config.sync_limit)
                };
                let is_ack_overdue = handler
                    .unacknowledged_since
                    .is_some_and(|since| core.has_elapsed(since, config.sync_limit));
                if timed_out {
                    Some((*link, "learner-silent"))
                } else if is_ack_overdue && handler.stage == HandlerStage::UpToDate {
                    Some((*link, "learner-behind"))
                } else {
                    None
                }
            })
            .collect();
        for (link, mark_name) in lagging {
            mark(mark_name, out);
            self.drop_learner(link, out);
        }
    }

    /// Describes what the leader is waiting for, for the report of a stuck run.
    pub(crate) fn waiting_for(&self, core: &Core) -> String {
        let quorum_of = |what: &str, responded: PeerSet| {
            let voters = core.membership.voters().into_iter();
            let names = |peers: Vec<PeerId>| {
                let names: Vec<String> = peers.iter().map(PeerId::to_string).collect();
                names.join(" ")
            };
            format!(
                "{what} from a quorum: received from {}, missing from {}",
                names(responded.iter().collect()),
                names(voters.filter(|id| !responded.contains(*id)).collect())
            )
        };
        match self.stage {
            Stage::Choosing => quorum_of("FOLLOWERINFO", self.sent_info),
            Stage::WritingAcceptedEpoch => format!("acceptedEpoch {} on disk", self.epoch),
            Stage::AwaitEpochAcks => quorum_of("ACKEPOCH", self.promised),
            Stage::WritingCurrentEpoch => format!("currentEpoch {} on disk", self.epoch),
            Stage::AwaitNewLeaderAcks => quorum_of("ACK(NEWLEADER)", self.acknowledged),
            Stage::Established => match core.history.next_outstanding() {
                None => "nothing: it serves".into(),
                Some(zxid) => {
                    let mut responded = PeerSet::new();
                    if core.storage.durable() >= zxid {
                        responded.insert(self.me);
                    }
                    for handler in self.handlers.values() {
                        if handler.counts_toward_quorum() && handler.acked >= zxid {
                            responded.insert(handler.peer);
                        }
                    }
                    quorum_of(&format!("ACK({zxid})"), responded)
                }
            },
        }
    }

    /// Whether the leader is established and has no outstanding proposal.
    pub(crate) fn is_settled(&self, core: &Core) -> bool {
        matches!(self.stage, Stage::Established) && core.history.next_outstanding().is_none()
    }
}

/// Whether `set` is a quorum. `rule` is the rule in [`crate::bugs`] that requires this quorum. If
/// an injected bug disables that rule, half of the voters suffice.
fn is_quorum(core: &Core, set: PeerSet, rule: fn(InjectedBugs) -> bool) -> bool {
    let half = || 2 * set.len() >= core.membership.voters().len();
    core.membership.is_quorum(set) || !rule(core.config.bugs) && half()
}

/// Chooses DIFF, TRUNC or SNAP for `handler`'s learner. `may_read_disk` allows a DIFF from the
/// on-disk log.
fn choose_sync_method(core: &Core, handler: &Handler, may_read_disk: bool) -> Decision {
    let history = &core.history;
    let floor_of = |zxid: Zxid| {
        history
            .floor_of(zxid)
            .expect("the zxid is not below the base of the in-memory history")
    };
    let committed = Committed {
        base: history.base(),
        last: history.last_marked(),
        floor_of: &floor_of,
    };
    decide(handler.last, handler.floor, &committed, may_read_disk)
}
