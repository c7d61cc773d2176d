//! The in-memory end of a peer's history. It holds the transactions recently delivered to the
//! application, from which a leader sends DIFFs (`ZKDatabase.committedLog`). It also holds the
//! later transactions, which are logged but not yet delivered.
//!
//! ```text
//! base │ recent: at most `limit` │ pending: marked │ pending: outstanding │
//!                            delivered        last_marked                tail
//! ```
//!
//! A pending transaction is *outstanding* until its commit is known, and *marked* from then on. The
//! history guarantees:
//!
//! - All transactions form one chain of `prev` links.
//! - Every delivered transaction passes through `recent`, including those from synchronization and
//!   from replay at boot. In ZOOKEEPER-4925, a follower whose committed log lacked the transactions
//!   from its synchronization later became leader and sent DIFFs with that gap.
//! - A transaction is delivered only after it is durable on this server.
//!
//! The last rule is stricter than ZooKeeper, whose commit and log threads race. It maintains
//! "applied ≤ durable", so a snapshot's zxid never exceeds the end of the durable log.

use crate::bugs::BreakableRules;
use crate::bugs::rejects_gaps;
use crate::{Delivery, Effect, InjectedBugs, Txn, Zxid};
use std::collections::VecDeque;
use std::sync::Arc;

/// The end of a peer's history, and the application's progress in applying it.
#[derive(Clone, Hash)]
pub(crate) struct History {
    /// The zxid that precedes the first transaction in `recent`.
    base: Zxid,
    /// The most recently delivered transactions, oldest first.
    recent: VecDeque<Arc<Txn>>,
    /// The number of transactions to keep in `recent`. Unapplied transactions may exceed it.
    limit: usize,
    /// The transactions that are logged but not delivered, oldest first.
    pending: VecDeque<Arc<Txn>>,
    /// The number of transactions at the front of `pending` that are marked as committed. On a
    /// learner before UPTODATE, their COMMIT came from a leader that may not be established yet.
    marked: usize,
    /// The last zxid passed to the application.
    delivered: Zxid,
    /// The last zxid that the application has reported as applied.
    applied: Zxid,
    /// The highest zxid that this process has ever known to be committed.
    committed: Zxid,
    bugs: InjectedBugs,
}

impl History {
    pub(crate) fn new(limit: usize, bugs: InjectedBugs) -> History {
        History {
            base: Zxid::ZERO,
            recent: VecDeque::new(),
            limit,
            pending: VecDeque::new(),
            marked: 0,
            delivered: Zxid::ZERO,
            applied: Zxid::ZERO,
            committed: Zxid::ZERO,
            bugs,
        }
    }

    /// Resets the history after the application has loaded a snapshot at `zxid`.
    pub(crate) fn restore(&mut self, zxid: Zxid) {
        self.base = zxid;
        self.recent.clear();
        self.pending.clear();
        self.marked = 0;
        self.delivered = zxid;
        self.applied = zxid;
    }

    /// Adds a transaction that was appended to the log.
    pub(crate) fn push(&mut self, txn: Arc<Txn>) {
        if rejects_gaps(self.bugs) {
            assert_eq!(
                txn.prev,
                self.tail(),
                "a transaction must directly follow the end of the in-memory history"
            );
        }
        self.pending.push_back(txn);
    }

    /// Marks the oldest outstanding transaction as committed and returns it, or `None` if there is
    /// none.
    pub(crate) fn mark_next(&mut self) -> Option<&Arc<Txn>> {
        let txn = self.pending.get(self.marked)?;
        self.marked += 1;
        Some(txn)
    }

    /// Returns the zxid of the next transaction to commit, if any.
    pub(crate) fn next_outstanding(&self) -> Option<Zxid> {
        self.pending.get(self.marked).map(|txn| txn.zxid)
    }

    /// Iterates over the transactions that are not known to be committed.
    pub(crate) fn outstanding(&self) -> impl Iterator<Item = &Arc<Txn>> {
        self.pending.range(self.marked..)
    }

    /// Delivers to the application the marked transactions whose zxid is at most `durable`.
    pub(crate) fn deliver_marked(
        &mut self,
        durable: Zxid,
        delivery: Delivery,
        out: &mut Vec<Effect>,
    ) {
        let omits_from_recent =
            !self.bugs.remembers_replayed_commits() && delivery == Delivery::Replayed;
        while self.marked > 0 && self.pending[0].zxid <= durable {
            self.marked -= 1;
            self.deliver_front(delivery, out);
            if omits_from_recent {
                self.recent.pop_back();
            }
        }
    }

    /// Implements the injected bug `VoteByTree`: drops the outstanding transactions before an
    /// election, so that they are not applied.
    pub(crate) fn drop_outstanding_if_bug_injected(&mut self) {
        if !self.bugs.votes_by_log() {
            self.pending.truncate(self.marked);
        }
    }

    /// Delivers all outstanding transactions as `Replayed`. They may still be truncated.
    pub(crate) fn deliver_rest(&mut self, out: &mut Vec<Effect>) {
        assert_eq!(
            self.marked, 0,
            "committed transactions must be delivered before outstanding ones"
        );
        while !self.pending.is_empty() {
            self.deliver_front(Delivery::Replayed, out);
        }
    }

    /// Delivers the oldest pending transaction, and moves it to `recent`.
    fn deliver_front(&mut self, delivery: Delivery, out: &mut Vec<Effect>) {
        let txn = self.pending.pop_front().expect("a transaction is pending");
        self.delivered = txn.zxid;
        self.recent.push_back(txn.clone());
        out.push(Effect::Deliver { txn, delivery });
        self.trim();
    }

    /// Trims `recent` to `limit` transactions, but keeps all unapplied ones. A snapshot for a
    /// learner is taken at `applied`, and the transactions after it must be available to send.
    fn trim(&mut self) {
        while self.recent.len() > self.limit && self.recent[0].zxid <= self.applied {
            self.base = self
                .recent
                .pop_front()
                .expect("`recent` exceeds its limit, so it is not empty")
                .zxid;
        }
    }

    /// Records that the application has applied all transactions up to `zxid`.
    pub(crate) fn set_applied(&mut self, zxid: Zxid) {
        assert!(
            self.applied <= zxid && zxid <= self.delivered,
            "the applied zxid {zxid} must be between the last applied {} and the last delivered {}",
            self.applied,
            self.delivered
        );
        self.applied = zxid;
        self.trim();
    }

    /// Records that `zxid` is committed. The commit point never moves backward.
    pub(crate) fn set_committed(&mut self, zxid: Zxid) {
        self.committed = self.committed.max(zxid);
    }

    /// Returns the last delivered or marked zxid. On a leader, this is the commit point.
    pub(crate) fn last_marked(&self) -> Zxid {
        match self.marked {
            0 => self.delivered,
            n => self.pending[n - 1].zxid,
        }
    }

    /// Returns the last zxid in the history, whether or not it is committed.
    pub(crate) fn tail(&self) -> Zxid {
        self.pending.back().map_or(self.delivered, |txn| txn.zxid)
    }

    pub(crate) fn base(&self) -> Zxid {
        self.base
    }

    pub(crate) fn delivered(&self) -> Zxid {
        self.delivered
    }

    pub(crate) fn applied(&self) -> Zxid {
        self.applied
    }

    pub(crate) fn committed(&self) -> Zxid {
        self.committed
    }

    /// Returns the highest zxid at or below `zxid` among `base` and the delivered or marked
    /// transactions. Returns `None` if `zxid` is below `base`.
    pub(crate) fn floor_of(&self, zxid: Zxid) -> Option<Zxid> {
        if zxid < self.base {
            return None;
        }
        if !self.bugs.looks_up_tail_of_learner() {
            return Some(zxid);
        }
        let first_after = self.marked_after(zxid).next();
        let floor = first_after.map_or(self.last_marked(), |txn| txn.prev);
        // `floor` exceeds `zxid` only if the history has a gap.
        Some(floor.min(zxid))
    }

    /// Iterates in order over the delivered or marked transactions after `zxid`.
    pub(crate) fn marked_after(&self, zxid: Zxid) -> impl Iterator<Item = &Arc<Txn>> {
        // Search from the end, because a broadcast needs only the newest transactions.
        let last_skipped = self.recent.iter().rposition(|txn| txn.zxid <= zxid);
        let recent = last_skipped.map_or(0, |index| index + 1);
        let pending = self
            .pending
            .range(..self.marked)
            .skip_while(move |txn| txn.zxid <= zxid);
        self.recent.range(recent..).chain(pending)
    }
}
