//! Reconstructs the committed log of real servers from the packets that their leaders send.
//!
//! A transaction is captured when it is proposed. It commits when an established leader sends
//! COMMIT, or as part of a newly established leader's history. Proposals that are missing from that
//! history are discarded.
//!
//! A history is known only by its last zxid. Its content follows from one property of ZAB: a
//! history that ends in epoch `e` consists of the *initial history* of `e`, with which the leader
//! of `e` synchronized its followers, and a prefix of that leader's proposals. A lower zxid is not
//! enough, because a server's log files keep the records that a SNAP has superseded.

use std::collections::BTreeMap;
use zabsim_engine::record::committed_log::multi;
use zabsim_model::{CommittedTxn, Life, TxnKind};
use zabsim_types::{ErrorCode, Zxid};
use zabsim_wire::{Change, NodeLife, Txn};

/// The uncommitted proposals of real servers, and the position of the last commit.
#[derive(Debug, Default)]
pub(crate) struct ObservedLog {
    /// The proposed transactions that have not committed, by zxid.
    proposed: BTreeMap<Zxid, CommittedTxn>,
    /// The last committed zxid.
    last: Zxid,
    /// The newest epoch with an established leader.
    epoch: u32,
    /// The last zxid of each epoch's initial history. An epoch is missing if its leader
    /// synchronized no learner before it was established.
    initial_histories: BTreeMap<u32, Zxid>,
}

impl ObservedLog {
    /// Records a transaction that a leader proposes or resends to a learner. Returns the
    /// transaction if it still awaits its commit.
    pub(crate) fn propose(&mut self, txn: Txn) -> Option<&CommittedTxn> {
        let zxid = txn.zxid;
        // Proposals from a deposed leader can never commit.
        if zxid > self.last && zxid.epoch() >= self.epoch {
            self.proposed.insert(zxid, to_committed(txn));
        }
        self.proposed.get(&zxid)
    }

    /// Records that the elected leader of `epoch` synchronizes its learners with a history that
    /// ends at `history`. Packets may never show that this leader was established.
    pub(crate) fn synchronize(&mut self, epoch: u32, history: Zxid) {
        if history.epoch() < epoch {
            self.initial_histories.insert(epoch, history);
        }
    }

    /// Adds the transactions in an elected leader's log files as proposals. These transactions may
    /// never appear in a packet, because the leader can transfer them in a snapshot.
    pub(crate) fn add_logged_proposals(&mut self, logged: Vec<CommittedTxn>) {
        for txn in logged.into_iter().filter(|txn| txn.zxid > self.last) {
            self.proposed.entry(txn.zxid).or_insert(txn);
        }
    }

    /// Records a commit by an established leader. Returns the transaction if it is newly committed.
    pub(crate) fn commit(&mut self, zxid: Zxid) -> Option<CommittedTxn> {
        if zxid <= self.last {
            return None;
        }
        self.last = zxid;
        self.proposed.remove(&zxid)
    }

    /// Records that the leader of `epoch` is established, with a history that ends at the zxid
    /// `history`. Returns the proposals that commit as part of that history.
    pub(crate) fn establish(&mut self, epoch: u32, history: Zxid) -> Vec<CommittedTxn> {
        self.epoch = self.epoch.max(epoch);
        let proposed = std::mem::take(&mut self.proposed);
        let committed: Vec<CommittedTxn> = proposed
            .into_values()
            .filter(|txn| txn.zxid <= self.end_as_of(txn.zxid.epoch(), history))
            .collect();
        // A SNAP can name ⟨e,0⟩, which is not a transaction. A later leader with the same history
        // may name its last transaction instead, and must not seem to have lost ⟨e,0⟩.
        let last_txn = match history.counter() {
            0 => committed.last().map_or(Zxid::ZERO, |txn| txn.zxid),
            _ => history,
        };
        self.last = self.last.max(last_txn);
        committed
    }

    /// Returns the last zxid of a history without its epochs after `epoch`. The whole history ends
    /// at `end`. The result is in a later epoch if that epoch's initial history is unknown.
    pub(crate) fn end_as_of(&self, epoch: u32, end: Zxid) -> Zxid {
        match self.initial_histories.get(&end.epoch()) {
            Some(initial) if end.epoch() > epoch => self.end_as_of(epoch, *initial),
            _ => end,
        }
    }

    /// Returns the last committed zxid.
    pub(crate) fn last(&self) -> Zxid {
        self.last
    }
}

/// Converts a transaction from ZooKeeper's format to an entry of the simulator's committed log.
pub(super) fn to_committed(txn: Txn) -> CommittedTxn {
    CommittedTxn {
        zxid: txn.zxid,
        session: txn.session,
        cxid: txn.cxid,
        time_ms: txn.time_ms,
        what: to_txn_kind(txn.change),
    }
}

fn to_txn_kind(change: Change) -> TxnKind {
    match change {
        Change::CreateSession { timeout_ms } => TxnKind::CreateSession {
            timeout_ms: timeout_ms.unsigned_abs(),
        },
        Change::CloseSession => TxnKind::CloseSession,
        Change::Create { path, data, life } => TxnKind::Create {
            path,
            data,
            ephemeral: life == NodeLife::Session,
            life: match life {
                NodeLife::Unbound | NodeLife::Session => Life::Unbound,
                NodeLife::Container => Life::Container,
                NodeLife::Ttl(ttl_ms) => Life::Ttl(ttl_ms),
            },
        },
        Change::Delete { path } => TxnKind::Delete { path },
        Change::SetData { path, data } => TxnKind::SetData { path, data },
        Change::SetAcl { path, acl } => TxnKind::SetAcl { path, acl },
        Change::Check { path } => TxnKind::Check { path },
        Change::Error(code) => TxnKind::Error {
            code: to_error_code(code),
        },
        Change::Multi(parts) => multi(parts.into_iter().map(to_multi_part).collect()),
    }
}

/// Converts one part of a multi. When a server applies a failed multi, it relabels the valid parts
/// as errors but keeps their original bytes. ZooKeeper 3.8 sends such parts to learners. Their
/// first field, a path length, then decodes as a positive error code, which this function maps to
/// `Ok`.
fn to_multi_part(change: Change) -> TxnKind {
    match change {
        Change::Error(1..) => TxnKind::Error {
            code: ErrorCode::Ok,
        },
        change => to_txn_kind(change),
    }
}

/// Converts an error code, mapping unknown codes to `SystemError`.
fn to_error_code(code: i32) -> ErrorCode {
    ErrorCode::from_code(code).unwrap_or(ErrorCode::SystemError)
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{SessionId, Xid};

    /// Returns the zxid ⟨`epoch`,`counter`⟩.
    fn at(epoch: u64, counter: u64) -> Zxid {
        Zxid(epoch << 32 | counter)
    }

    fn close_session(zxid: Zxid) -> Txn {
        Txn {
            session: SessionId(7),
            cxid: Xid(1),
            zxid,
            time_ms: 1,
            change: Change::CloseSession,
        }
    }

    fn propose(log: &mut ObservedLog, zxid: Zxid) {
        log.propose(close_session(zxid));
    }

    #[test]
    fn proposals_that_a_new_leader_lacks_are_dropped() {
        let mut log = ObservedLog::default();
        for counter in 1..=3 {
            propose(&mut log, at(1, counter));
        }
        assert_eq!(log.commit(at(1, 1)).map(|txn| txn.zxid), Some(at(1, 1)));
        // The next leader has the second transaction but not the third.
        let committed = log.establish(2, at(1, 2));
        let zxids: Vec<Zxid> = committed.iter().map(|txn| txn.zxid).collect();
        assert_eq!(zxids, [at(1, 2)]);
        propose(&mut log, at(2, 1));
        // The leader resends a committed transaction to a lagging server.
        propose(&mut log, at(1, 2));
        assert!(log.commit(at(1, 2)).is_none());
        assert!(log.commit(at(2, 1)).is_some());
        assert_eq!(log.last(), at(2, 1));
    }

    #[test]
    fn a_new_leader_commits_its_unreplicated_log() {
        let mut log = ObservedLog::default();
        propose(&mut log, at(1, 1));
        let first = log.commit(at(1, 1)).expect("the transaction was proposed");
        let logged = (1..=3).map(|counter| CommittedTxn {
            zxid: at(1, counter),
            ..first.clone()
        });
        log.add_logged_proposals(logged.collect());
        let committed = log.establish(2, at(1, 2));
        let zxids: Vec<Zxid> = committed.iter().map(|txn| txn.zxid).collect();
        assert_eq!(zxids, [at(1, 2)]);
    }

    /// Establishes `epoch` with a leader whose log files hold `logged`, and returns what commits.
    fn establish_from_log(
        log: &mut ObservedLog,
        epoch: u32,
        history: Zxid,
        logged: &[Zxid],
    ) -> Vec<Zxid> {
        log.synchronize(epoch, history);
        let logged = logged.iter().map(|zxid| to_committed(close_session(*zxid)));
        log.add_logged_proposals(logged.collect());
        let committed = log.establish(epoch, history);
        committed.iter().map(|txn| txn.zxid).collect()
    }

    #[test]
    fn log_records_that_a_snapshot_superseded_do_not_commit() {
        let mut log = ObservedLog::default();
        establish_from_log(&mut log, 2, at(1, 1), &[at(1, 1)]);
        propose(&mut log, at(2, 1));
        // The next leader received ⟨2,1⟩ in a SNAP, which left ⟨1,2⟩ in its log.
        let committed = establish_from_log(&mut log, 3, at(2, 1), &[at(1, 1), at(1, 2)]);
        assert_eq!(committed, [at(2, 1)]);
    }

    #[test]
    fn an_epoch_that_was_never_seen_established_commits_only_its_initial_history() {
        for (history, expected) in [
            (at(2, 0), &[at(1, 1)][..]),
            (at(2, 1), &[at(1, 1), at(2, 1)]),
        ] {
            let mut log = ObservedLog::default();
            log.synchronize(2, at(1, 1));
            // The same leader synchronizes a late learner after it has proposed ⟨2,1⟩.
            log.synchronize(2, at(2, 1));
            let logged = [at(1, 1), at(1, 2), at(2, 1)];
            assert_eq!(establish_from_log(&mut log, 3, history, &logged), expected);
        }
    }

    #[test]
    fn the_start_of_an_epoch_does_not_count_as_a_commit() {
        let mut log = ObservedLog::default();
        establish_from_log(&mut log, 3, at(2, 0), &[at(1, 1), at(1, 2)]);
        assert_eq!(log.last(), at(1, 2));
        establish_from_log(&mut log, 4, at(3, 0), &[]);
        assert_eq!(log.last(), at(1, 2));
    }

    #[test]
    fn later_epochs_do_not_hide_where_a_history_left_an_earlier_one() {
        let mut log = ObservedLog::default();
        log.synchronize(2, at(1, 4));
        log.synchronize(3, at(2, 0));
        assert_eq!(log.end_as_of(1, at(3, 1)), at(1, 4));
        assert_eq!(log.end_as_of(3, at(3, 1)), at(3, 1));
        assert_eq!(log.end_as_of(1, at(4, 1)), at(4, 1));
    }

    #[test]
    fn proposals_of_a_deposed_leader_are_ignored() {
        let mut log = ObservedLog::default();
        log.establish(2, at(1, 2));
        propose(&mut log, at(1, 3));
        propose(&mut log, at(2, 1));
        let committed = log.establish(3, at(2, 1));
        let zxids: Vec<Zxid> = committed.iter().map(|txn| txn.zxid).collect();
        assert_eq!(zxids, [at(2, 1)]);
    }

    #[test]
    fn a_positive_error_code_is_ignored_only_inside_a_multi() {
        let failed = Change::Error(ErrorCode::NoNode.code());
        let parts = vec![Change::Error("/path".len() as i32), failed];
        let code = ErrorCode::NoNode;
        assert_eq!(to_txn_kind(Change::Multi(parts)), TxnKind::Error { code });
        let code = ErrorCode::SystemError;
        assert_eq!(to_txn_kind(Change::Error(5)), TxnKind::Error { code });
    }
}
