//! Reconstructs a run's committed log from the leaders' notes. A *note* is an event that a server
//! reports. The history checks use the log as their *witness*: the order of writes against which
//! they verify each response.
//!
//! A transaction is captured when it is proposed. It commits when an established leader reports it,
//! individually or as part of the epoch's initial history. A leader reports only the last committed
//! zxid, so the earlier transactions are found by following each one's link to its predecessor.
//! This module reuses the decoded transactions of the invariant checks, which run at each step.

use crate::environment::starting_tree::StartingTree;
use std::collections::BTreeSet;
use std::sync::Arc;
use zab::{Note, Zxid};
use zabsim_collections::Lookup;
use zabsim_guarantees::{CommittedLog, CommittedTxn, Life, TxnKind};
use zabsim_server::{Owner, Txn, TxnBody};
use zabsim_types::run::CheckReport;
use zabsim_types::{CONFIG_NODE, ErrorCode, SessionId};

/// Accumulates the committed log.
#[derive(Debug, Default)]
pub struct Log {
    /// Proposals that are not known to be committed.
    proposed: Lookup<Zxid, Proposal>,
    /// The committed transactions, in the reference model's types.
    committed: CommittedLog,
    /// The zxid and error of the first transaction that could not be decoded, if any.
    unreadable: Option<String>,
    /// The zxid of the last transaction that built-in servers committed.
    last: Zxid,
    /// The sessions whose creation is committed and whose close is not.
    open: BTreeSet<SessionId>,
    /// Scratch space for following the links to predecessors, kept to reuse its allocation.
    chain: Vec<Proposal>,
    /// The earlier ensembles of this run, oldest first. When all servers lose their data, they form
    /// a new ensemble with a new log.
    pub lost: Vec<LostEnsemble>,
}

/// An ensemble that lost all its data.
#[derive(Debug)]
pub struct LostEnsemble {
    /// The tree that it started from, or `None` for an empty one.
    pub(crate) start: Option<StartingTree>,
    /// The number of history events at the time when the next ensemble started.
    pub(crate) history_len: usize,
    /// The ensemble's committed log, followed by a close for each session that was still open.
    pub(crate) log: CommittedLog,
    /// The results of the ensemble's invariant checks.
    pub(crate) checks: Vec<CheckReport>,
}

/// A proposed transaction that has not committed yet.
#[derive(Debug)]
struct Proposal {
    txn: Arc<zab::Txn>,
    /// The decoded payload, if an invariant check has supplied it through `cache_decoded`.
    decoded: Option<Txn>,
}

impl Log {
    /// Caches the decoded payload of a proposal.
    pub(crate) fn cache_decoded(&mut self, txn: &Arc<zab::Txn>, decoded: Txn) {
        if let Some(proposal) = self.proposed.get_mut(&txn.zxid)
            && Arc::ptr_eq(&proposal.txn, txn)
        {
            proposal.decoded = Some(decoded);
        }
    }

    /// Processes a note from a leading server.
    pub(crate) fn observe(&mut self, note: &Note) {
        match note {
            Note::Proposed { txn } => {
                let (txn, decoded) = (txn.clone(), None);
                self.proposed.insert(txn.zxid, Proposal { txn, decoded });
            }
            Note::Established { history, .. } => self.commit_upto(*history),
            Note::Committed { zxid } => self.commit_upto(*zxid),
            _ => {}
        }
    }

    /// Appends a committed transaction. Calls must be in zxid order.
    pub(crate) fn add(&mut self, txn: CommittedTxn) {
        match txn.what {
            TxnKind::CreateSession { .. } => _ = self.open.insert(txn.session),
            TxnKind::CloseSession => _ = self.open.remove(&txn.session),
            _ => {}
        }
        self.committed.txns.push(txn);
    }

    /// Commits the proposal `end` and its uncommitted predecessors, oldest first.
    fn commit_upto(&mut self, end: Zxid) {
        let mut at = end;
        while at > self.last {
            // The `integrity` check reports a commit that was never proposed.
            let Some(proposal) = self.proposed.remove(&at) else {
                break;
            };
            at = proposal.txn.prev;
            self.chain.push(proposal);
        }
        while let Some(Proposal { txn, decoded }) = self.chain.pop() {
            self.last = txn.zxid;
            match decoded.map_or_else(|| Txn::decode(txn.payload()), Ok) {
                Ok(decoded) => self.add(to_committed(txn.zxid, decoded)),
                Err(error) => {
                    let reason = || format!("{}: {error}", txn.zxid);
                    self.unreadable.get_or_insert_with(reason);
                }
            }
        }
    }

    /// Whether the creation of `session` is committed and its close is not. This is always false
    /// for a local session, which has no transactions.
    pub(crate) fn is_open(&self, session: SessionId) -> bool {
        self.open.contains(&session)
    }

    /// Adds sessions that were open before the first transaction.
    pub(crate) fn add_open(&mut self, sessions: impl Iterator<Item = SessionId>) {
        self.open.extend(sessions);
    }

    /// Returns all open sessions.
    pub(crate) fn all_open(&self) -> Vec<SessionId> {
        self.open.iter().copied().collect()
    }

    /// Returns the transactions committed so far.
    pub fn committed_so_far(&self) -> &CommittedLog {
        &self.committed
    }

    /// Like [`drop_committed`](Log::drop_committed), but also frees the allocation.
    pub(crate) fn free_committed(&mut self) {
        self.drop_committed();
        self.committed.txns = Vec::new();
    }

    /// Drops the committed transactions but keeps the set of open sessions.
    pub(crate) fn drop_committed(&mut self) {
        self.committed.txns.clear();
    }

    /// Returns the committed log, or the zxid and error of the first transaction that cannot be
    /// decoded.
    pub(crate) fn into_committed_log(self) -> Result<CommittedLog, String> {
        match self.unreadable {
            Some(reason) => Err(reason),
            None => Ok(self.committed),
        }
    }
}

/// Converts a built-in server's transaction to an entry of the committed log.
fn to_committed(zxid: Zxid, txn: Txn) -> CommittedTxn {
    CommittedTxn {
        zxid: zabsim_types::Zxid(zxid.0),
        session: txn.session,
        cxid: txn.cxid,
        time_ms: txn.time_ms,
        what: to_txn_kind(txn.body),
    }
}

fn to_txn_kind(body: TxnBody) -> TxnKind {
    match body {
        TxnBody::CreateSession { timeout_ms } => TxnKind::CreateSession { timeout_ms },
        TxnBody::CloseSession { .. } => TxnKind::CloseSession,
        TxnBody::Create {
            path, data, owner, ..
        } => TxnKind::Create {
            path,
            data,
            ephemeral: owner.is_session(),
            life: match owner {
                Owner::Nobody | Owner::Session(_) => Life::Unbound,
                Owner::Container => Life::Container,
                Owner::Ttl { ttl_ms } => Life::Ttl(ttl_ms),
            },
        },
        TxnBody::Delete { path } => TxnKind::Delete { path },
        TxnBody::SetData { path, data, .. } => TxnKind::SetData { path, data },
        TxnBody::Reconfig { data, .. } => TxnKind::SetData {
            path: CONFIG_NODE.into(),
            data,
        },
        TxnBody::SetAcl { path, acl, .. } => TxnKind::SetAcl { path, acl },
        TxnBody::Check { path } => TxnKind::Check { path },
        TxnBody::Error(code) => TxnKind::Error { code },
        TxnBody::Multi(parts) => multi(parts.into_iter().map(to_txn_kind).collect()),
    }
}

/// Combines the parts of a multi. If any part failed, the whole transaction is that error.
pub fn multi(parts: Vec<TxnKind>) -> TxnKind {
    let error = parts.iter().find_map(|part| match part {
        TxnKind::Error { code } if *code != ErrorCode::Ok => Some(*code),
        _ => None,
    });
    match error {
        Some(code) => TxnKind::Error { code },
        None => TxnKind::Multi { parts },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zab::Epoch;

    /// Returns the note for the proposal of ⟨`epoch`,`counter`⟩, whose predecessor is `prev`.
    fn proposed(epoch: u32, counter: u32, prev: Zxid) -> Note {
        let body = TxnBody::CreateSession {
            timeout_ms: counter,
        };
        let payload = Txn {
            session: SessionId(7),
            conn: zabsim_server::ConnId(1),
            cxid: zabsim_types::Xid(1),
            time_ms: 1,
            body,
            counts: vec![],
        };
        let zxid = Zxid::new(Epoch(epoch), counter);
        Note::Proposed {
            txn: Arc::new(zab::Txn::new(zxid, prev, &payload.encode())),
        }
    }

    fn zxids(log: &Log) -> Vec<Zxid> {
        let zxids = log.committed.txns.iter().map(|txn| txn.zxid);
        zxids.map(|zxid| Zxid(zxid.0)).collect()
    }

    #[test]
    fn proposals_outside_established_histories_are_uncommitted() {
        let at = |epoch, counter| Zxid::new(Epoch(epoch), counter);
        let mut log = Log::default();
        log.observe(&proposed(1, 1, Zxid::ZERO));
        log.observe(&proposed(1, 2, at(1, 1)));
        log.observe(&proposed(1, 3, at(1, 2)));
        log.observe(&Note::Committed { zxid: at(1, 1) });
        assert_eq!(zxids(&log), [at(1, 1)]);
        // The next leader has the second transaction but not the third.
        log.observe(&Note::Established {
            epoch: Epoch(2),
            history: at(1, 2),
        });
        log.observe(&proposed(2, 1, at(1, 2)));
        log.observe(&Note::Committed { zxid: at(2, 1) });
        assert_eq!(zxids(&log), [at(1, 1), at(1, 2), at(2, 1)]);
        let witness = log.into_committed_log().expect("every transaction decodes");
        assert_eq!(witness.txns.len(), 3);
        assert_eq!(
            witness.txns[2].what,
            TxnKind::CreateSession { timeout_ms: 1 }
        );
    }
}
