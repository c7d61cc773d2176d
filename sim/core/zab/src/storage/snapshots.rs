//! Finishes the snapshots that a server takes of its own state, and purges the files that those
//! snapshots make obsolete.

use super::*;
use crate::bugs::BreakableRules;

impl Storage {
    /// Renames the pending snapshot into place if it is durable and the log is durable for every
    /// transaction that the snapshot may reflect. Otherwise does nothing.
    ///
    /// A snapshot can include effects of transactions after its zxid. If a crash loses those
    /// transactions from the log, recovery must not find their effects in the snapshot.
    pub(super) fn rename_snapshot(&mut self, out: &mut Vec<Effect>) {
        let durable = self.durable();
        let skips_log_sync = !self.bugs.syncs_log_before_snapshot();
        let ready = |pending_snapshot: &mut PendingSnapshot| {
            pending_snapshot.synced
                && (skips_log_sync || durable >= pending_snapshot.last_reflected)
        };
        let Some(pending_snapshot) = self.pending_snapshot.take_if(ready) else {
            return;
        };
        let (generation, zxid) = (self.generation, pending_snapshot.zxid);
        let ticket = self.tickets.next();
        out.push(Effect::Disk(DiskOp::Rename {
            from: FileName::SnapshotPart { generation, zxid },
            to: FileName::Snapshot { generation, zxid },
            ticket,
        }));
        self.waiters.insert(ticket, Waiter::SnapshotRenamed(zxid));
    }

    /// Records a durable snapshot, starts a new log segment, and purges obsolete files.
    pub(super) fn on_snapshot_taken(&mut self, zxid: Zxid, out: &mut Vec<Effect>) {
        self.snapshots.insert(zxid);
        self.writer.roll();
        self.purge(out);
    }

    /// Deletes the oldest snapshots beyond the retention count, then the segments that no retained
    /// snapshot needs. This order ensures that a snapshot never exists without its log. The segment
    /// that contains the oldest retained snapshot's zxid is kept, as proof that the log continues
    /// from that snapshot.
    fn purge(&mut self, out: &mut Vec<Effect>) {
        let busy = !self.purge_queue.is_empty() || self.purge_in_flight();
        let generation = self.generation;
        while self.snapshots.len() > self.snap_retain {
            let zxid = self.snapshots.pop_first().expect("a snapshot exists");
            let file = FileName::Snapshot { generation, zxid };
            self.purge_queue.push_back(Action::Delete(file));
        }
        let oldest = match self.bugs.keeps_logs_of_oldest_snapshot() {
            true => self.floor(),
            false => self.snapshots.last().copied().unwrap_or(Zxid::ZERO),
        };
        while self
            .writer
            .segments
            .iter()
            .nth(1)
            .is_some_and(|next| *next <= oldest)
        {
            let first = self
                .writer
                .segments
                .pop_first()
                .expect("at least two segments exist");
            let file = FileName::Log { generation, first };
            self.purge_queue.push_back(Action::Delete(file));
        }
        if !busy {
            self.continue_purge(out);
        }
    }

    /// Starts the next queued deletion, if there is one.
    pub(super) fn continue_purge(&mut self, out: &mut Vec<Effect>) {
        let ticket = script::advance(&mut self.purge_queue, &mut self.tickets, out);
        self.register_waiter(ticket, Waiter::Purge);
    }

    pub(super) fn purge_in_flight(&self) -> bool {
        self.waiters.any(|waiter| matches!(waiter, Waiter::Purge))
    }
}
