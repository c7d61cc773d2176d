//! Dispatches the messages that a learner (a follower or an observer) receives from its leader, and
//! moves the learner through discovery and synchronization until it serves. The parent module
//! explains the order of those stages.

use super::{ILLEGAL_MESSAGE, Learner, Stage, SyncBuffer, SyncMethod};
use crate::api::{IllegalMessage, StepDownReason};
use crate::bugs::{BreakableRules, rejects_gaps};
use crate::core::{Core, Flow, RoleExit};
use crate::marks::mark;
use crate::{Delivery, Effect, Epoch, LinkId, Message, Phase, Zxid};

/// Message handling.
impl Learner {
    /// Handles a message from the leader. Ends the role if the message is illegal at this stage.
    pub(crate) fn on_message(
        &mut self,
        core: &mut Core,
        link: LinkId,
        message: Message,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if self.link != Some(link) {
            return Ok(());
        }
        // Until the learner serves, a ping does not extend the deadline, so that a stalled
        // synchronization times out.
        if self.stage == Stage::Serving || !matches!(message, Message::Ping { .. }) {
            self.last_heard = core.now;
        }
        match message {
            Message::Ping { round } if self.stage > Stage::AwaitSync => {
                self.send(Message::Pong { round }, out);
                Ok(())
            }
            Message::LeaderInfo { epoch } if self.stage == Stage::AwaitLeaderInfo => {
                self.on_leader_info(core, epoch, out)
            }
            Message::Diff { .. } | Message::Trunc { .. } | Message::Snap { .. }
                if self.stage == Stage::AwaitSync =>
            {
                self.on_sync_start(core, message, out)
            }
            Message::SnapChunk { .. } if self.stage == Stage::Receiving => {
                self.on_snapshot_chunk(core, message, out)
            }
            Message::NewLeader { epoch } if self.receives_history() => {
                if epoch != self.epoch {
                    core.report_illegal(&message, IllegalMessage::OtherEpoch, out);
                    return ILLEGAL_MESSAGE;
                }
                if !self.buffer.is_complete() {
                    core.report_illegal(&message, IllegalMessage::HistoryMissing, out);
                    return ILLEGAL_MESSAGE;
                }
                self.on_new_leader(core, out)
            }
            Message::Proposal(_)
            | Message::Commit { .. }
            | Message::Inform(_)
            | Message::CommitAndActivate { .. }
            | Message::InformAndActivate { .. } => self.on_history(core, message, out),
            Message::UpToDate if self.stage == Stage::AwaitUpToDate => {
                self.on_up_to_date(core, out)
            }
            Message::Synced { id } if self.stage == Stage::Serving => {
                if self.syncs.front() != Some(&id) {
                    core.report_illegal(&message, IllegalMessage::UnknownBarrier, out);
                    return ILLEGAL_MESSAGE;
                }
                self.syncs.pop_front();
                core.queue_barrier(id, Delivery::Committed, out);
                Ok(())
            }
            Message::App(payload) if self.stage > Stage::AwaitUpToDate => {
                out.push(Effect::FromLeader { payload });
                Ok(())
            }
            _ => {
                core.report_illegal(&message, IllegalMessage::UnexpectedByLearner, out);
                ILLEGAL_MESSAGE
            }
        }
    }

    /// Whether the learner expects history now: after DIFF, TRUNC or a complete SNAP, and before
    /// NEWLEADER.
    pub(super) fn receives_history(&self) -> bool {
        let snapshot_pending = matches!(
            self.buffer.method,
            SyncMethod::Snap {
                complete: false,
                ..
            }
        );
        self.stage == Stage::Receiving && !snapshot_pending
    }

    /// Handles the leader's proposal of `epoch`. Rejects an epoch below acceptedEpoch. Otherwise,
    /// sends ACKEPOCH once the epoch is durable.
    pub(super) fn on_leader_info(
        &mut self,
        core: &mut Core,
        epoch: Epoch,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let accepted = core.storage.accepted();
        if !core.config.bugs.refuses_lower_epoch() && epoch < accepted {
            self.epoch = epoch;
            let current = core.storage.current();
            self.ack_epoch(core, Some(current), out);
            return Ok(());
        }
        if epoch < accepted {
            mark("epoch-too-low", out);
            return Err(RoleExit::StepDown(StepDownReason::EpochTooLow));
        }
        self.epoch = epoch;
        // A blank disk may lack the epoch files, in which case recovery inferred the epochs from
        // the log. A blank learner therefore writes acceptedEpoch even if the epoch is unchanged,
        // because the epoch files must exist once the disk is marked initialized. Repeating the
        // promise is safe, because the leader never counts a blank learner's ACKEPOCH.
        if epoch == accepted && !core.storage.is_blank() {
            // This epoch may have been promised to another leader that chose the same number, so a
            // second promise must not count.
            mark("ackepoch-minus-one", out);
            self.ack_epoch(core, None, out);
        } else {
            self.stage = Stage::WritingAcceptedEpoch;
            core.storage.set_accepted_epoch(epoch, out);
            if !core.config.bugs.promises_durable_epoch() {
                let current = core.storage.current();
                self.ack_epoch(core, Some(current), out);
            }
        }
        Ok(())
    }

    /// Sends ACKEPOCH and enters synchronization. `current` is `None` if the acknowledgment must
    /// not count toward a quorum.
    pub(super) fn ack_epoch(
        &mut self,
        core: &mut Core,
        current: Option<Epoch>,
        out: &mut Vec<Effect>,
    ) {
        self.stage = Stage::AwaitSync;
        core.enter_phase(Phase::Synchronization, self.epoch, out);
        let ack = Message::AckEpoch {
            last: core.last_reported(),
            current,
            floor: core.storage.floor(),
        };
        self.send(ack, out);
    }

    /// Handles DIFF, TRUNC or SNAP.
    pub(super) fn on_sync_start(
        &mut self,
        core: &mut Core,
        message: Message,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let last = core.storage.last();
        let mut announced = Zxid::ZERO;
        let (method, base) = match message {
            Message::Trunc { to } if to >= last || to < core.storage.floor() => {
                core.report_illegal(&message, IllegalMessage::NoSuchCut, out);
                return ILLEGAL_MESSAGE;
            }
            Message::Trunc { to } => {
                core.storage.truncate(to, out);
                (SyncMethod::Trunc { done: false }, to)
            }
            Message::Snap { zxid, membership } => {
                if zxid < last {
                    mark("snap-below-tail", out);
                }
                let method = SyncMethod::Snap {
                    chunks: Vec::new(),
                    membership,
                    complete: false,
                    installed: false,
                };
                (method, zxid)
            }
            Message::Diff { to } => {
                announced = to;
                core.bug_state.claimed = to;
                (SyncMethod::Diff, last)
            }
            _ => unreachable!("the caller matches the message type"),
        };
        self.stage = Stage::Receiving;
        self.buffer = SyncBuffer {
            method,
            base,
            proposals: Vec::new(),
            announced,
            committed_count: 0,
        };
        Ok(())
    }

    /// Buffers a chunk of the leader's snapshot. After the last chunk, asks the application to
    /// restore the snapshot.
    pub(super) fn on_snapshot_chunk(
        &mut self,
        core: &mut Core,
        message: Message,
        out: &mut Vec<Effect>,
    ) -> Flow {
        match (&mut self.buffer.method, message) {
            (
                SyncMethod::Snap {
                    chunks,
                    complete: complete @ false,
                    ..
                },
                Message::SnapChunk { bytes, last },
            ) => {
                chunks.push(bytes);
                if last {
                    *complete = true;
                    let chunks = chunks.clone();
                    // Until the snapshot is installed, the application's state is not on disk.
                    core.has_state_only_in_memory = true;
                    core.restore(self.buffer.base, chunks, out);
                }
                Ok(())
            }
            (_, message) => {
                core.report_illegal(&message, IllegalMessage::NoSnapshotUnderWay, out);
                ILLEGAL_MESSAGE
            }
        }
    }

    /// Ends the role because the application cannot restore the leader's snapshot.
    pub(crate) fn on_restore_failed(&mut self, out: &mut Vec<Effect>) -> Flow {
        mark("snapshot-refused-by-application", out);
        Err(RoleExit::StepDown(StepDownReason::SnapshotRefused))
    }

    /// Handles NEWLEADER by starting to make the received history durable.
    pub(super) fn on_new_leader(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        self.stage = Stage::Preparing;
        if let SyncMethod::Snap {
            chunks, membership, ..
        } = &mut self.buffer.method
        {
            let (chunks, zxid) = (std::mem::take(chunks), self.buffer.base);
            let membership = core.replace_membership(membership, out);
            core.storage.install_snapshot(zxid, chunks, membership, out);
        }
        if !core.config.bugs.writes_history_before_epoch() {
            core.storage.set_current_epoch(self.epoch, out);
        }
        self.advance(core, out)
    }

    /// Handles UPTODATE by committing the received history and preparing to serve.
    pub(super) fn on_up_to_date(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        if !core.config.bugs.logs_history_at_newleader() {
            self.log_buffer(core, out);
        }
        if !core.config.bugs.writes_epoch_at_newleader() {
            core.storage.set_current_epoch(self.epoch, out);
        }
        let applied = core.history.last_marked();
        // UPTODATE proves that a quorum has this history, so the history is committed.
        core.note_committed(out);
        core.activate_up_to(applied, out);
        core.clear_reported_config();
        core.election.set_vote_epoch(self.epoch);
        if core.storage.is_blank() {
            self.stage = Stage::WritingMarker;
            core.storage.set_initialized(out);
        } else {
            self.stage = Stage::CatchingUp { applied };
        }
        self.advance(core, out)?;
        // A configuration activated during synchronization may have changed this peer's role.
        self.on_activation(core, self.leader, out)
    }
}

/// The stages from NEWLEADER to serving. Each waits until the previous one's work is durable or
/// applied.
impl Learner {
    /// Advances the protocol after a disk operation has completed.
    pub(crate) fn on_disk_progress(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        if self.stage == Stage::WritingAcceptedEpoch && core.storage.accepted() == self.epoch {
            let current = core.storage.current();
            self.ack_epoch(core, Some(current), out);
        }
        match &mut self.buffer.method {
            SyncMethod::Trunc { done } if !*done => {
                let truncated = core.storage.last() == self.buffer.base;
                *done = !core.is_recovering && (truncated || !rejects_gaps(core.config.bugs));
            }
            SyncMethod::Snap { installed, .. } if self.stage == Stage::Preparing => {
                *installed = !core.has_state_only_in_memory;
            }
            _ => {}
        }
        if self.stage > Stage::Preparing {
            core.deliver(self.delivery(), out);
        }
        self.advance(core, out)
    }

    /// Moves through every stage whose work is complete, then acknowledges the durable proposals.
    pub(crate) fn advance(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        while let Some(next) = self.next_stage(core, out) {
            self.stage = next;
            match next {
                Stage::WritingCurrentEpoch { .. } => {
                    core.storage.set_current_epoch(self.epoch, out);
                }
                // Log the proposals that arrived in the meantime. They get their own ACK.
                Stage::Applying { .. } if self.is_logging(core) => self.log_buffer(core, out),
                Stage::AwaitUpToDate => {
                    self.acked = core.history.last_marked();
                    let epoch = self.epoch;
                    self.send(Message::AckNewLeader { epoch }, out);
                }
                Stage::Serving => {
                    core.enter_phase(Phase::Broadcast, self.epoch, out);
                    self.set_deadline(core, out);
                }
                _ => {}
            }
        }
        self.ack(core, out);
        Ok(())
    }

    /// Returns the next stage, or `None` if the current one is still waiting. Leaving `Preparing`
    /// also logs the buffered proposals, and leaving `WritingMarker` also sends an ACK.
    pub(super) fn next_stage(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Option<Stage> {
        let bugs = core.config.bugs;
        match self.stage {
            Stage::Preparing => {
                let ready = match self.buffer.method {
                    SyncMethod::Diff => true,
                    SyncMethod::Trunc { done } => {
                        done && core.history.applied() >= self.buffer.base
                    }
                    SyncMethod::Snap { installed, .. } => installed,
                };
                let waits_for_epoch =
                    !bugs.writes_history_before_epoch() && core.storage.current() < self.epoch;
                (ready && !waits_for_epoch).then(|| {
                    if bugs.logs_history_at_newleader() {
                        self.log_buffer(core, out);
                    }
                    if !bugs.acks_newleader_first() {
                        self.acked = core.storage.last();
                    }
                    Stage::Logging {
                        durable: core.storage.last(),
                        applied: core.history.last_marked(),
                    }
                })
            }
            Stage::Logging { durable, applied }
                if core.storage.durable() >= durable || !bugs.acks_newleader_when_durable() =>
            {
                let is_epoch_written = core.storage.current() == self.epoch
                    && !core.storage.is_blank()
                    || !bugs.writes_epoch_at_newleader();
                Some(if is_epoch_written {
                    Stage::Applying { applied }
                } else {
                    Stage::WritingCurrentEpoch { applied }
                })
            }
            Stage::WritingCurrentEpoch { applied }
                if core.storage.is_current_durable(self.epoch) =>
            {
                Some(Stage::Applying { applied })
            }
            Stage::Applying { applied }
                if core.history.applied() >= applied
                    || !bugs.acks_newleader_when_applied()
                    || !bugs.acks_newleader_when_durable() =>
            {
                Some(Stage::AwaitUpToDate)
            }
            Stage::WritingMarker if !core.storage.is_blank() => {
                // Send an ACK even if it is a duplicate, because it tells the leader that the
                // `initialized` marker is durable.
                self.acked = core.storage.durable();
                if !self.observer {
                    let zxid = self.acked;
                    self.send(Message::Ack { zxid }, out);
                }
                Some(Stage::CatchingUp {
                    applied: core.history.last_marked(),
                })
            }
            Stage::CatchingUp { applied }
                if core.history.applied() >= applied || !bugs.serves_when_caught_up() =>
            {
                Some(Stage::Serving)
            }
            _ => None,
        }
    }

    /// Appends the buffered proposals to the log, marks the committed ones and starts an fsync.
    pub(super) fn log_buffer(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        let proposals = std::mem::take(&mut self.buffer.proposals);
        let has_proposals = !proposals.is_empty();
        for txn in proposals {
            core.append(txn, out);
        }
        for _ in 0..std::mem::take(&mut self.buffer.committed_count) {
            core.history.mark_next();
        }
        self.buffer.base = core.storage.last();
        if has_proposals {
            core.storage.sync(out);
        }
    }
}
