//! Follows each transaction from proposal through commit to delivery, and runs the checks of each
//! step. Only an established leader extends the committed sequence.

use super::decode::Record;
use super::{
    Checks, agreement, commit_consistency, committed_durability, committed_monotonic,
    disk_only_recovery, durability_before_ack, global_primary_order, integrity, leadership,
    local_primary_order, prefix_consistency, same_zxid_same_bytes, same_zxid_same_digest,
    total_order,
};
use std::sync::Arc;
use zab::Zxid;
use zabsim_server::SessionStep;
use zabsim_types::ServerId;

impl Checks {
    /// Records a transaction that `leader` broadcasts, and runs the checks of a proposal.
    pub(super) fn on_proposed(&mut self, leader: ServerId, txn: &Arc<zab::Txn>) {
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        let record = Record::of(txn);
        let known_txn =
            ensemble
                .transactions
                .get_or_insert(record.zxid, record.prev, record.hash, leader);
        same_zxid_same_bytes::on_record(check_log, leader, &record, known_txn.as_deref());
        if let Some(known_txn) = known_txn {
            known_txn.proposer.get_or_insert(leader);
            known_txn.txn.get_or_insert_with(|| txn.clone());
        }
        if let Some(config) = txn.configuration() {
            ensemble.transactions.add_config(config);
        }
        leadership::on_proposed(ensemble, check_log, leader, &record);
        self.local_primary_order
            .on_proposed(ensemble, check_log, leader, txn.zxid);
        self.primary_integrity
            .on_proposed(ensemble, check_log, leader, txn.zxid);
        let step = zabsim_server::session_step(txn.payload());
        if let Some((session, SessionStep::Ends)) = step {
            self.session_admission.on_closing(session);
        }
        self.session_timeout
            .on_proposed(ensemble, check_log, leader, step);
    }

    /// Checks a leader that has established `epoch`, and commits its initial history, which ends at
    /// the zxid `history`.
    pub(super) fn on_established(&mut self, leader: ServerId, epoch: zab::Epoch, history: Zxid) {
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        ensemble.server_mut(leader).established = Some(epoch);
        (self.initial_history_integrity)
            .on_established(ensemble, check_log, leader, epoch, history);
        durability_before_ack::on_established(ensemble, check_log, leader, epoch, history);
        self.leadership
            .on_established(ensemble, check_log, leader, epoch);
        // From here on the initial history is committed.
        let s = ensemble.server_mut(leader);
        s.committed = s.committed.max(history);
        self.commit_base(leader);
        self.advance_commit(leader);
    }

    /// Commits the transactions that an established leader holds only in its snapshot. It may have
    /// received them by SNAP from a leader that was never established and so never committed them.
    fn commit_base(&mut self, leader: ServerId) {
        let transactions = &self.ensemble.transactions;
        let mut uncommitted = Vec::new();
        let mut last = self.ensemble.server(leader).disk.history.base();
        while let Some(known_txn) = transactions.get(last)
            && known_txn.commit_index().is_none()
        {
            uncommitted.push((known_txn.prev, last));
            last = known_txn.prev;
        }
        for (before, zxid) in uncommitted.into_iter().rev() {
            let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
            let end = ensemble.transactions.committed().len();
            prefix_consistency::on_committed_entry(ensemble, check_log, leader, before, zxid, end);
            self.commit_next(leader, zxid);
        }
    }

    /// Handles a report from `server` that everything up to `zxid` is committed.
    #[inline]
    pub(super) fn on_committed(&mut self, server: ServerId, zxid: Zxid) {
        let s = self.ensemble.server_mut(server);
        if s.leads() {
            if s.established.is_none() {
                return; // the initial history counts as committed only at establishment
            }
            committed_monotonic::on_committed(&mut self.check_log, server, s.committed, zxid);
            s.committed = s.committed.max(zxid);
            self.advance_commit(server);
        } else {
            committed_monotonic::on_committed(&mut self.check_log, server, s.committed, zxid);
            self.on_learner_commit(server, zxid);
        }
    }

    /// Checks and advances the commit point of a follower or observer.
    fn on_learner_commit(&mut self, server: ServerId, zxid: Zxid) {
        commit_consistency::on_learned(&self.ensemble, &mut self.check_log, server, zxid);
        let s = self.ensemble.server_mut(server);
        s.committed = s.committed.max(zxid);
        self.advance_commit(server);
    }

    /// Compares a server's newly committed entries with the committed sequence. If the server is an
    /// established leader, extends the sequence.
    pub(super) fn advance_commit(&mut self, server: ServerId) {
        let mut grew = false;
        loop {
            let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
            let s = ensemble.server_mut(server);
            let until = s.committed;
            let leads = s.established.is_some();
            let Some(at) = s.disk.history.next_unverified(until) else {
                break;
            };
            let before = s.disk.history.before(at);
            let zxid = s.disk.history.entries()[at].zxid;
            let end = ensemble.transactions.committed().len();
            let commit_index = ensemble
                .transactions
                .get(zxid)
                .and_then(|f| f.commit_index());
            prefix_consistency::on_committed_entry(
                ensemble,
                check_log,
                server,
                before,
                zxid,
                commit_index.unwrap_or(end),
            );
            if commit_index.is_none() && leads {
                self.commit_next(server, zxid);
                grew = true;
            }
        }
        grew |= self.commit_broadcasts(server);
        if grew {
            committed_durability::on_commit(&self.ensemble, &mut self.check_log, server);
        }
    }

    /// Commits proposals that are not in the leader's own log yet, and returns whether there were
    /// any. A quorum of followers can commit them while the leader is starting a new log segment.
    fn commit_broadcasts(&mut self, leader: ServerId) -> bool {
        let s = self.ensemble.server(leader);
        let (Some(epoch), until) = (s.established, s.committed) else {
            return false;
        };
        let mut grew = false;
        loop {
            let transactions = &self.ensemble.transactions;
            let last = transactions.last_committed();
            let next = Zxid(last.max(Zxid::new(epoch, 0)).0 + 1);
            let is_own_proposal = next <= until
                && transactions.get(next).is_some_and(|f| {
                    f.proposer == Some(leader) && f.prev == last && f.commit_index().is_none()
                });
            if !is_own_proposal {
                return grew;
            }
            self.commit_next(leader, next);
            grew = true;
        }
    }

    /// Appends `zxid` to the committed sequence.
    fn commit_next(&mut self, leader: ServerId, zxid: Zxid) {
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        self.primary_integrity.on_commit(check_log, zxid);
        self.initial_history_integrity
            .on_commit(check_log, leader, zxid);
        if let Some(txn) = ensemble.transactions.commit(zxid) {
            let decoded = self.ephemeral_owners.on_commit(check_log, &txn);
            if let Some(decoded) = decoded {
                self.listings.on_commit(&decoded.body);
                self.session_expiry.on_commit(&decoded);
                self.session_admission.on_commit(check_log, zxid, &decoded);
                self.sweeps.on_commit(check_log, &decoded, &decoded.body);
                if let Some(service) = &self.service {
                    (self.session_upgrades).on_commit(check_log, service, zxid, &decoded);
                }
                self.decoded.push((txn, decoded));
            }
        }
    }

    /// Handles `server` applying `zxid` to its tree. `digest` is the tree's digest afterward, if
    /// the server reports one. `committed` is true for a delivery, and false if the server does not
    /// treat the transaction as committed, as in a log replay.
    #[inline]
    pub(super) fn on_applied(
        &mut self,
        server: ServerId,
        zxid: Zxid,
        digest: Option<u64>,
        committed: bool,
    ) {
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        if let Some(digest) = digest {
            same_zxid_same_digest::on_applied(ensemble, check_log, server, zxid, digest);
        }
        let s = ensemble.server_mut(server);
        let before = std::mem::replace(&mut s.applied, zxid);
        s.has_delivered |= committed;
        let is_within_commit_point = zxid <= s.committed;
        if committed && is_within_commit_point {
            s.delivered = s.delivered.max(zxid);
        }
        disk_only_recovery::on_applied(ensemble, check_log, server, zxid);
        if !committed {
            return;
        }
        if !is_within_commit_point {
            integrity::on_uncommitted(ensemble, check_log, server, zxid);
            return;
        }
        integrity::on_delivered(ensemble, check_log, server, before, zxid);
        agreement::on_delivered(ensemble, check_log, server, zxid);
        total_order::on_delivered(ensemble, check_log, server, before, zxid);
        local_primary_order::on_delivered(check_log, server, before, zxid);
        global_primary_order::on_delivered(ensemble, check_log, server, before, zxid);
    }
}
