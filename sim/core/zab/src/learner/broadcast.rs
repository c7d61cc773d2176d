//! A learner's part of the broadcast: it logs proposals, acknowledges them once they are durable,
//! and applies commits. The same messages carry the leader's history during synchronization.

use super::{ILLEGAL_MESSAGE, Learner, Stage};
use crate::api::{IllegalMessage, StepDownReason};
use crate::bugs::{BreakableRules, rejects_gaps};
use crate::core::{Core, Flow, RoleExit};
use crate::marks::mark;
use crate::{Effect, Message, PeerId, Txn, Zxid};
use std::sync::Arc;

impl Learner {
    /// Handles PROPOSAL, COMMIT and INFORM, and their activating variants. During synchronization,
    /// observers also receive PROPOSAL and COMMIT.
    pub(super) fn on_history(
        &mut self,
        core: &mut Core,
        message: Message,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let violation = match (&message, self.observer) {
            _ if self.stage < Stage::Receiving => Some(IllegalMessage::BeforeSynchronization),
            _ if self.stage == Stage::Receiving && !self.receives_history() => {
                Some(IllegalMessage::InsideSnapshot)
            }
            (Message::Inform(_) | Message::InformAndActivate { .. }, false) => {
                Some(IllegalMessage::InformToFollower)
            }
            (
                Message::Proposal(_) | Message::Commit { .. } | Message::CommitAndActivate { .. },
                true,
            ) if self.stage > Stage::Receiving => Some(IllegalMessage::ProposalToObserver),
            _ => None,
        };
        if let Some(reason) = violation {
            core.report_illegal(&message, reason, out);
            return ILLEGAL_MESSAGE;
        }
        if self.stage > Stage::Receiving && self.stage <= Stage::AwaitUpToDate {
            match message {
                Message::Proposal(_) => mark("proposal-before-uptodate", out),
                _ => mark("commit-before-uptodate", out),
            }
        }
        let synchronizing = self.stage >= Stage::Preparing && self.stage <= Stage::AwaitUpToDate;
        let legal = match &message {
            Message::Commit { .. }
                if synchronizing && !core.config.bugs.keeps_proposals_at_newleader() =>
            {
                false
            }
            Message::Proposal(txn) => {
                let accepted = self.accept_proposal(core, txn, out);
                self.commit_on_arrival(core);
                accepted
            }
            Message::Commit { zxid } | Message::CommitAndActivate { zxid, .. } => {
                self.commit(core, *zxid)
            }
            Message::Inform(txn) | Message::InformAndActivate { txn, .. } => {
                self.accept_proposal(core, txn, out) && self.commit(core, txn.zxid)
            }
            _ => unreachable!("the caller matches the message type"),
        };
        if !legal {
            core.report_illegal(&message, IllegalMessage::NotNextInHistory, out);
            return ILLEGAL_MESSAGE;
        }
        if self.is_logging(core) {
            let commit = matches!(
                message,
                Message::Commit { .. } | Message::CommitAndActivate { .. }
            );
            if !commit {
                core.storage.sync(out);
            }
            if self.stage > Stage::AwaitUpToDate && !matches!(message, Message::Proposal(_)) {
                core.note_committed(out);
                core.activate_up_to(core.history.last_marked(), out);
            }
        }
        if self.stage > Stage::Preparing {
            core.deliver(self.delivery(), out);
        }
        if !core.config.bugs.acks_only_durable() {
            self.ack(core, out);
        }
        match message {
            Message::CommitAndActivate { leader, .. }
            | Message::InformAndActivate { leader, .. } => self.on_activation(core, leader, out),
            _ => Ok(()),
        }
    }

    /// Ends the role if an activated configuration changes the leader, or changes this peer from
    /// follower to observer or back. A change between follower and observer waits for UPTODATE,
    /// because the reconfiguration is not known to be committed before then.
    pub(super) fn on_activation(
        &mut self,
        core: &Core,
        leader: PeerId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if leader != self.leader {
            mark("hand-over", out);
            return Err(RoleExit::HandOver(leader, StepDownReason::HandedOver));
        }
        if self.stage > Stage::AwaitUpToDate && core.joins_as_observer() != self.observer {
            mark("new-role", out);
            return Err(RoleExit::HandOver(leader, StepDownReason::NewRole));
        }
        Ok(())
    }

    /// Logs or buffers a proposal. Returns false if the proposal does not directly follow the
    /// previous transaction. Differs from ZooKeeper: each transaction names its predecessor, so
    /// gaps are also detected across epochs.
    pub(super) fn accept_proposal(
        &mut self,
        core: &mut Core,
        txn: &Arc<Txn>,
        out: &mut Vec<Effect>,
    ) -> bool {
        let accepts_gaps = !rejects_gaps(core.config.bugs);
        if self.is_logging(core) {
            let is_next = accepts_gaps || txn.prev == core.storage.last() && txn.zxid > txn.prev;
            let skips_logging = !core.config.bugs.logs_proposals_before_uptodate();
            if skips_logging && self.stage <= Stage::AwaitUpToDate {
                core.bug_state.unlogged = txn.zxid;
                core.history.push(txn.clone());
            } else if is_next {
                core.append(txn.clone(), out);
            }
            is_next
        } else {
            let is_next = accepts_gaps || txn.prev == self.buffer.tail() && txn.zxid > txn.prev;
            if is_next {
                self.buffer.proposals.push(txn.clone());
            }
            is_next
        }
    }

    /// Implements an injected bug that treats a proposal as committed on arrival.
    fn commit_on_arrival(&self, core: &mut Core) {
        if !core.config.bugs.applies_only_commits() && self.stage == Stage::Serving {
            core.history.mark_next();
        }
    }

    /// Records a COMMIT. Returns false unless it is for the oldest uncommitted proposal, whether
    /// logged or buffered.
    pub(super) fn commit(&mut self, core: &mut Core, zxid: Zxid) -> bool {
        if !core.config.bugs.applies_only_commits() && zxid <= core.history.last_marked() {
            return true;
        }
        if let Some(next) = core.history.next_outstanding() {
            if next == zxid {
                core.history.mark_next();
            }
            return next == zxid;
        }
        let next = self.buffer.proposals.get(self.buffer.committed_count);
        let next = next.is_some_and(|txn| txn.zxid == zxid);
        self.buffer.committed_count += usize::from(next);
        next
    }

    /// Acknowledges the durable transactions. A follower does so only after acknowledging
    /// NEWLEADER. A follower that started with a blank disk also waits until its `initialized`
    /// marker is durable.
    pub(super) fn ack(&mut self, core: &Core, out: &mut Vec<Effect>) {
        let zxid = match core.config.bugs.acks_only_durable() {
            true => core.storage.durable(),
            false => core.storage.last(),
        };
        let acks_early = !core.config.bugs.acks_newleader_first() && self.is_logging(core);
        let acknowledged = self.stage >= Stage::AwaitUpToDate;
        let may_ack = (acknowledged || acks_early) && !self.observer && !core.storage.is_blank();
        if may_ack && zxid > self.acked {
            self.acked = zxid;
            self.send(Message::Ack { zxid }, out);
        }
    }
}
