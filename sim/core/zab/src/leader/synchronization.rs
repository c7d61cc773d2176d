//! The synchronization phase on the leader (`LearnerHandler.syncFollower`,
//! `Leader.waitForNewLeaderAck`). The leader sends its history to each learner as missing
//! transactions (DIFF), a truncation (TRUNC) or a snapshot (SNAP), followed by NEWLEADER. The epoch
//! is established once a quorum has acknowledged NEWLEADER.

use super::{Leader, Stage, choose_sync_method, is_quorum};
use crate::InjectedBugs;
use crate::bugs::BreakableRules;
use crate::core::{Core, Flow};
use crate::handler::{DelayedSync, HandlerStage};
use crate::marks::mark;
use crate::sync_decision::{Decision, SnapReason, decide_within};
use crate::{
    Effect, LinkId, Message, Note, Payload, Phase, SnapshotId, SyncKind, SyncSource, Txn, Zxid,
};
use std::sync::Arc;

/// Synchronization.
impl Leader {
    /// Chooses DIFF, TRUNC or SNAP for a learner, sends the history, and starts forwarding
    /// proposals from exactly that point.
    ///
    /// Choosing the history and starting to forward must be one atomic step. Otherwise a
    /// transaction committed in between would be in neither the history nor the forwarded stream
    /// (ZOOKEEPER-962).
    pub(super) fn synchronize(&mut self, core: &mut Core, link: LinkId, out: &mut Vec<Effect>) {
        let may_read = core.config.disk_diff_bytes_max > 0;
        let handler = &self.handlers[&link];
        let decision = choose_sync_method(core, handler, may_read);
        let from_memory = !matches!(decision, Decision::ReadDisk | Decision::Snap(_));
        if from_memory && !core.config.bugs.synchronizes_in_one_step() {
            return self.synchronize_later(core, link, decision, out);
        }
        match decision {
            Decision::ReadDisk => {
                let token = core.next_log_read_token();
                let handler = &mut self.handlers[&link];
                handler.enter(HandlerStage::ReadingLog { token }, core.now);
                core.storage.read_log_from(handler.last, token, out);
            }
            decision => self.synchronize_with(core, link, decision, &[], out),
        }
    }

    /// Implements an injected bug: chooses the history now, but sends it only after a disk read.
    /// The learner misses whatever commits in between.
    fn synchronize_later(
        &mut self,
        core: &mut Core,
        link: LinkId,
        decision: Decision,
        out: &mut Vec<Effect>,
    ) {
        let token = core.next_log_read_token();
        let handler = &mut self.handlers[&link];
        handler.delayed_sync = Some(DelayedSync {
            decision,
            committed: core.history.last_marked(),
        });
        handler.enter(HandlerStage::ReadingLog { token }, core.now);
        core.storage.read_log_from(core.storage.last(), token, out);
    }

    /// Resumes a learner's synchronization after the on-disk log was read. The method is chosen
    /// again, because more transactions may have committed during the read.
    ///
    /// `token` identifies the read. `txns` holds the transactions that follow `start`, or is `None`
    /// if the log cannot serve a DIFF.
    pub(crate) fn on_log_read(
        &mut self,
        core: &mut Core,
        token: u64,
        start: Zxid,
        txns: Option<Vec<Arc<Txn>>>,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let reading = HandlerStage::ReadingLog { token };
        let waiting = self
            .handlers
            .iter()
            .find(|(_, handler)| handler.stage == reading);
        let Some((&link, handler)) = waiting else {
            return Ok(());
        };
        let last = handler.last;
        if let Some(DelayedSync { decision, .. }) = handler.delayed_sync {
            self.synchronize_with(core, link, decision, &[], out);
            return Ok(());
        }
        match choose_sync_method(core, handler, true) {
            Decision::ReadDisk => {}
            decision => {
                mark("disk-diff-not-needed", out);
                self.synchronize_with(core, link, decision, &[], out);
                return Ok(());
            }
        }
        let Some(mut txns) = txns else {
            mark("disk-diff-unavailable", out);
            self.synchronize_with(core, link, Decision::Snap(SnapReason::TooOld), &[], out);
            return Ok(());
        };
        // A DIFF sends each transaction as committed, but the on-disk log does not record commits.
        // Use that log only up to `base`, and take the later transactions from memory.
        let base = core.history.base();
        txns.truncate(txns.partition_point(|txn| txn.zxid <= base));
        let decision = if txns.last().map(|txn| txn.zxid) == Some(base) {
            decide_within(last, handler.floor, start)
        } else {
            mark("disk-diff-overtaken", out);
            Decision::Snap(SnapReason::TooOld)
        };
        let txns = match decision {
            Decision::Snap(_) => &[],
            _ => &txns[..],
        };
        self.synchronize_with(core, link, decision, txns, out);
        Ok(())
    }

    /// Sends a learner the DIFF, TRUNC or SNAP that `decision` specifies, the transactions after
    /// it, and NEWLEADER. `from_disk` holds the part of a DIFF that is no longer in memory.
    pub(super) fn synchronize_with(
        &mut self,
        core: &mut Core,
        link: LinkId,
        decision: Decision,
        from_disk: &[Arc<Txn>],
        out: &mut Vec<Effect>,
    ) {
        let handler = &mut self.handlers[&link];
        let last = handler.last;
        let to = core.history.last_marked();
        // `first` is the opening message. The learner needs the transactions after `from`.
        let (kind, first, from) = match decision {
            Decision::EmptyDiff => (SyncKind::EmptyDiff, Message::Diff { to }, last),
            Decision::Diff => (SyncKind::Diff, Message::Diff { to }, last),
            Decision::Trunc { to } => (SyncKind::Trunc, Message::Trunc { to }, to),
            Decision::TruncDiff { to } => (SyncKind::TruncDiff, Message::Trunc { to }, to),
            Decision::Snap(_) => {
                let zxid = if core.config.bugs.names_snapshot_by_tree() {
                    core.history.applied()
                } else {
                    core.history.last_marked()
                };
                let membership = Arc::new(core.membership.up_to(zxid));
                (SyncKind::Snap, Message::Snap { zxid, membership }, zxid)
            }
            Decision::ReadDisk => unreachable!("the caller resolves `ReadDisk` first"),
        };
        let source = if from_disk.is_empty() {
            SyncSource::CommittedLog
        } else {
            SyncSource::DiskLog
        };
        out.push(Effect::Note(Note::SyncChosen {
            learner: handler.peer,
            last,
            kind,
            source,
        }));
        // The injected bug `TruncTooShort` makes the learner keep a transaction that it should
        // remove.
        let first = match first {
            Message::Trunc { to } if !core.config.bugs.truncates_to_common_history() => {
                Message::Trunc {
                    to: to.next().min(Zxid(last.0 - 1)),
                }
            }
            first => first,
        };
        handler.enter(HandlerStage::AwaitAck, core.now);
        handler.send(link, first, out);
        if let Decision::Snap(reason) = decision {
            mark(reason.mark(), out);
            // The snapshot is serialized in chunks. Later messages queue behind the last one.
            handler.begin_snapshot(core.request_snapshot(from, out));
        }
        let delayed_sync = handler.delayed_sync;
        let memory = core.history.marked_after(from);
        let memory =
            memory.take_while(|txn| delayed_sync.is_none_or(|sync| txn.zxid <= sync.committed));
        let skips_first = !core.config.bugs.sends_whole_diff();
        let rest = from_disk
            .iter()
            .chain(memory)
            .skip(usize::from(skips_first));
        for txn in rest {
            handler.send(link, Message::Proposal(txn.clone()), out);
            handler.send(link, Message::Commit { zxid: txn.zxid }, out);
        }
        if !handler.observer {
            if core.history.next_outstanding().is_some() {
                mark("sync-amid-proposals", out);
            }
            for txn in core.history.outstanding() {
                handler.propose(link, txn, core.now, out);
                if !core.config.bugs.leaves_outstanding_uncommitted() {
                    handler.send(link, Message::Commit { zxid: txn.zxid }, out);
                }
            }
        }
        let epoch = self.epoch;
        handler.send(link, Message::NewLeader { epoch }, out);
    }

    /// Forwards a chunk to the learner that is receiving `snapshot`, if it is still connected.
    pub(crate) fn on_snapshot_chunk(
        &mut self,
        snapshot: SnapshotId,
        bytes: Payload,
        last: bool,
        out: &mut Vec<Effect>,
    ) {
        let receiver = self
            .handlers
            .iter_mut()
            .find(|(_, handler)| handler.snapshot == Some(snapshot));
        if let Some((link, handler)) = receiver {
            handler.send_snapshot_chunk(*link, bytes, last, out);
        }
    }

    /// Counts a learner's ACK of NEWLEADER. If the epoch is already established, finishes that
    /// learner's synchronization.
    pub(super) fn on_ack_new_leader(
        &mut self,
        core: &mut Core,
        link: LinkId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let handler = &mut self.handlers[&link];
        handler.enter(HandlerStage::Acknowledged, core.now);
        if handler.counts_toward_quorum() {
            self.acknowledged.insert(handler.peer);
        }
        if !core.config.bugs.sends_uptodate_when_established() && !self.is_established() {
            self.send_uptodate(link, out);
        }
        if self.is_established() {
            self.finish_synchronization(link, out);
            Ok(())
        } else {
            self.count_newleader_acks(core, out)
        }
    }

    /// Sends UPTODATE. A learner with a blank disk must first wait until a quorum answers a ping
    /// that began after the learner joined. For such a learner, this method only ensures that the
    /// ping was sent, and `on_pong` sends UPTODATE later.
    pub(super) fn finish_synchronization(&mut self, link: LinkId, out: &mut Vec<Effect>) {
        let handler = &self.handlers[&link];
        if handler.blank {
            if handler.round_before_join >= self.ping_round {
                self.ping(out);
            }
        } else {
            self.send_uptodate(link, out);
        }
    }

    pub(super) fn send_uptodate(&mut self, link: LinkId, out: &mut Vec<Effect>) {
        let handler = &mut self.handlers[&link];
        handler.stage = HandlerStage::UpToDate;
        handler.send(link, Message::UpToDate, out);
        let learner = handler.peer;
        out.push(Effect::Note(Note::LearnerUpToDate { learner }));
    }

    /// Establishes the epoch once a quorum has acknowledged NEWLEADER.
    pub(super) fn count_newleader_acks(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        if self.stage == Stage::AwaitNewLeaderAcks
            && is_quorum(
                core,
                self.acknowledged,
                InjectedBugs::needs_quorum_to_establish,
            )
        {
            self.establish(core, out);
        }
        Ok(())
    }

    /// Establishes the epoch. The initial history commits only now, when a quorum has stored it
    /// under this epoch.
    pub(super) fn establish(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        let (epoch, history) = (self.epoch, core.history.tail());
        assert_eq!(
            history,
            core.history.applied(),
            "the leader must have applied its whole history before the election"
        );
        self.enter(core, Stage::Established);
        self.proposed = Zxid::new(epoch, 0);
        core.election.set_vote_epoch(epoch);
        core.history.set_committed(history);
        out.push(Effect::Note(Note::Established { epoch, history }));
        out.push(Effect::Note(Note::Committed { zxid: history }));
        core.activate_up_to(history, out);
        core.clear_reported_config();
        if !core.membership.is_voter(self.me) {
            self.next_leader(core, history, out);
        }
        core.enter_phase(Phase::Broadcast, epoch, out);
        let acknowledged: Vec<LinkId> = self
            .handlers
            .iter()
            .filter(|(_, handler)| handler.stage == HandlerStage::Acknowledged)
            .map(|(link, _)| *link)
            .collect();
        for link in acknowledged {
            self.finish_synchronization(link, out);
        }
    }
}
