//! Routes a server's messages, disk operations, role changes and notes to the checks.

use super::observed_disk::DiskChange;
use super::{
    Checks, commit_consistency, committed_durability, committed_monotonic, decode,
    disk_only_recovery, durability_before_ack, epoch_monotonicity, history_consistency,
    no_illegal_event, prompt_reads, same_zxid_same_bytes,
};
use zab::{DiskOp, FileName, Message, Payload, Phase, Zxid};
use zabsim_types::ServerId;

/// Messages and disk operations.
impl Checks {
    #[inline]
    pub(super) fn on_sent(
        &mut self,
        from: ServerId,
        to: ServerId,
        link: zab::LinkId,
        message: &Message,
    ) {
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        no_illegal_event::on_link(ensemble, check_log, from, to, link, message);
        ensemble.server_mut(from).record_link(to, link);
        ensemble.on_sent(from, to, message);
        durability_before_ack::on_sent(ensemble, check_log, from, to, message);
        match message {
            Message::LeaderInfo { .. } | Message::AckEpoch { .. } => {
                self.epoch_promised_once
                    .on_sent(ensemble, check_log, from, to, message);
                self.leadership
                    .on_sent(ensemble, check_log, from, to, message);
            }
            Message::NewLeader { .. } => self
                .leadership
                .on_sent(ensemble, check_log, from, to, message),
            Message::App(payload) => {
                let sessions = zabsim_server::live_sessions(payload);
                self.session_timeout.on_report_sent(from, &sessions);
                for session in sessions {
                    self.session_expiry.on_report_sent(check_log, from, session);
                }
            }
            Message::AckNewLeader { .. } => {
                self.leadership
                    .on_sent(ensemble, check_log, from, to, message);
                commit_consistency::on_synchronized(ensemble, check_log, from, to);
                history_consistency::on_synchronized(ensemble, check_log, from);
                let tail = ensemble.server(from).disk.history.tail();
                epoch_monotonicity::on_active_log(ensemble, check_log, from, tail);
            }
            _ => {}
        }
        // Check this last, because a durability violation is the more specific diagnosis.
        no_illegal_event::on_sent(ensemble, check_log, from, to, message);
    }

    #[inline]
    pub(super) fn on_disk_op(&mut self, server: ServerId, op: &DiskOp) {
        let (ensemble, check_log) = (&self.ensemble, &mut self.check_log);
        no_illegal_event::on_disk(ensemble, check_log, server, op);
        match op {
            DiskOp::Append {
                file: file @ FileName::Log { .. },
                bytes,
            } => self.on_log_append(server, *file, bytes),
            DiskOp::Append { .. } => {}
            DiskOp::Replace {
                file: FileName::CurrentEpoch,
                bytes,
                ..
            } => {
                durability_before_ack::on_current_epoch(
                    ensemble,
                    check_log,
                    server,
                    decode::read_epoch(bytes),
                );
                self.ensemble.on_disk_op(server, op);
            }
            _ => self.ensemble.on_disk_op(server, op),
        }
    }

    /// Decodes the records in an append to a log file, checks them, and adds them to the server's
    /// history.
    fn on_log_append(&mut self, server: ServerId, file: FileName, bytes: &Payload) {
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        self.records.clear();
        decode::read_records(bytes, &mut self.records);
        let mut tail = ensemble.server(server).disk.history.tail();
        for record in &self.records {
            let known_txn =
                ensemble
                    .transactions
                    .get_or_insert(record.zxid, record.prev, record.hash, server);
            same_zxid_same_bytes::on_record(check_log, server, record, known_txn.as_deref());
            history_consistency::on_append(ensemble, check_log, server, tail, record);
            epoch_monotonicity::on_append(ensemble, check_log, server, record.zxid);
            if ensemble.server(server).acked_epoch.is_some()
                || ensemble.server(server).established.is_some()
            {
                epoch_monotonicity::on_active_log(ensemble, check_log, server, record.zxid);
            }
            tail = record.zxid;
        }
        let s = ensemble.server_mut(server);
        let txns = self.records.iter().map(|r| (r.zxid, r.hash, r.end));
        s.disk.history.append(file, bytes.len() as u64, txns);
        if s.committed > Zxid::ZERO {
            self.advance_commit(server);
        }
    }

    pub(super) fn on_disk_done(&mut self, server: ServerId, ticket: zab::Ticket) {
        let change = self.ensemble.on_disk_done(server, ticket);
        let (ensemble, check_log) = (&self.ensemble, &mut self.check_log);
        match change {
            DiskChange::Accepted { before } => {
                let now = ensemble.server(server).disk.accepted;
                epoch_monotonicity::on_written(
                    ensemble,
                    check_log,
                    server,
                    "acceptedEpoch",
                    before,
                    now,
                );
            }
            DiskChange::Current { before } => {
                let now = ensemble.server(server).disk.current;
                epoch_monotonicity::on_written(
                    ensemble,
                    check_log,
                    server,
                    "currentEpoch",
                    before,
                    now,
                );
            }
            DiskChange::Removed | DiskChange::Installed => {
                self.disk_only_recovery.reset_progress(server);
                committed_durability::on_loss(ensemble, check_log, server);
            }
            DiskChange::Log | DiskChange::Nothing => {}
        }
    }
}

/// Roles and notes.
impl Checks {
    /// Records a change of role or phase. Checks the server's tree and commit point if it starts
    /// serving.
    pub(super) fn on_role(&mut self, server: ServerId, role: &zab::Role) {
        let before = self.ensemble.on_role(server, role);
        self.session_timeout.on_role(&self.ensemble, server, role);
        self.readers_served.on_role(server, role);
        let serves = role.phase == Phase::Broadcast;
        if !serves || before.is_some_and(|before| before.phase == Phase::Broadcast) {
            return;
        }
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        commit_consistency::on_serving(ensemble, check_log, server);
        committed_monotonic::on_serving(ensemble, check_log, server);
        let s = ensemble.server_mut(server);
        s.delivered = s.delivered.max(s.applied.min(s.committed));
    }

    #[inline]
    pub(super) fn on_zab_note(&mut self, server: ServerId, note: &zab::Note) {
        use zab::Note;
        let (ensemble, check_log) = (&mut self.ensemble, &mut self.check_log);
        match note {
            Note::Logged { zxid } => {
                durability_before_ack::on_logged(ensemble, check_log, server, *zxid)
            }
            Note::Committed { zxid } => self.on_committed(server, *zxid),
            Note::Proposed { txn } => self.on_proposed(server, txn),
            Note::Established { epoch, history } => self.on_established(server, *epoch, *history),
            Note::Recovered { last, .. } => {
                disk_only_recovery::on_recovered(ensemble, check_log, server, *last);
            }
            Note::Truncated { to } => {
                disk_only_recovery::on_truncated(ensemble, check_log, server, *to)
            }
            Note::IllegalMessage {
                message,
                phase,
                why,
            } => no_illegal_event::on_illegal(check_log, server, message, *phase, *why),
            _ => {}
        }
    }

    #[inline]
    pub(super) fn on_service_note(&mut self, server: ServerId, note: &zabsim_server::Note) {
        use zabsim_server::Note;
        match note {
            Note::Applied {
                zxid,
                digest,
                committed,
            } => self.on_applied(server, Zxid(zxid.0), *digest, *committed),
            Note::Restored { zxid } => {
                let zxid = Zxid(zxid.0);
                self.ensemble.on_restored(server, zxid);
                disk_only_recovery::on_applied(&self.ensemble, &mut self.check_log, server, zxid);
            }
            Note::SessionExpiring { session } => {
                let (ensemble, check_log) = (&self.ensemble, &mut self.check_log);
                self.session_timeout
                    .on_expiring(ensemble, check_log, server, *session);
                self.session_admission.on_closing(*session);
            }
            Note::SessionMoved { session } => self.connections.on_session_moved(server, *session),
            Note::Mark(mark) => {
                self.session_timeout.on_mark(&self.ensemble, server, mark);
                self.readers_served.on_mark(&self.ensemble, server, mark);
                if let ("too-many-connections", Some(service)) = (*mark, &self.service) {
                    (self.client_limits).on_rejection(&mut self.check_log, service, server);
                }
                if *mark == "reading-stopped" {
                    let (ensemble, check_log) = (&self.ensemble, &mut self.check_log);
                    prompt_reads::on_reading_stopped(
                        ensemble,
                        check_log,
                        &self.connections,
                        server,
                    );
                }
            }
            _ => {}
        }
    }
}
