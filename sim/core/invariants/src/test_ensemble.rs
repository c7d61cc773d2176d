//! A scripted three-server ensemble for testing the checks.
//!
//! Each method reports the actions of a correct server. A test provokes a violation by omitting or
//! replacing one of them.

use super::{Checks, Facts, Observed};
use crate::Damage;
use std::collections::BTreeMap;
use std::sync::Arc;
use zab::{
    DiskOp, Epoch, FileName, Message, Note, Payload, PeerId, PeerState, Phase, Role, Ticket, Txn,
    Zxid,
};
use zabsim_server::{ConnId, TxnBody};
use zabsim_types::{ErrorCode, ServerId, SessionId, Time, Xid};

pub(super) const S1: ServerId = ServerId(1);
pub(super) const S2: ServerId = ServerId(2);
pub(super) const S3: ServerId = ServerId(3);

/// The initial configuration: a majority quorum of three voters.
pub(super) fn initial_membership() -> Arc<zab::Membership> {
    let quorum = zab::QuorumConfig::majority([S1, S2, S3].map(|id| PeerId(id.0)));
    Arc::new(zab::Membership::initial(quorum))
}

/// Returns the zxid ⟨epoch,counter⟩.
pub(super) fn z(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}

/// The state of one scripted server.
#[derive(Clone, Default)]
struct Host {
    log: Vec<Arc<Txn>>,
    /// The number of log entries that are applied to the tree.
    applied: usize,
    /// The log file's contents, of which the first `synced` bytes are durable.
    bytes: Vec<u8>,
    synced: usize,
    /// The acceptedEpoch on disk.
    accepted: u32,
    /// The currentEpoch on disk.
    current: u32,
    /// The number of disk operations issued, which is also the last ticket.
    tickets: u64,
    /// The number of transactions at the end of `log` that are not durable.
    unsynced_tail: usize,
    /// Whether the disk is new and not marked as able to vote.
    blank: bool,
}

/// Three scripted servers, whose actions are reported to `checks`.
pub(super) struct TestEnsemble {
    pub(super) checks: Checks,
    hosts: BTreeMap<ServerId, Host>,
    pub(super) now_us: u64,
    /// Whether to report real tree digests. If false, the zxid serves as the digest.
    pub(super) real_digests: bool,
}

/// The only log file of each server.
pub(super) const LOG: FileName = FileName::Log {
    generation: 0,
    first: Zxid(1),
};

impl TestEnsemble {
    /// Three servers on fresh disks, running, looking for a leader.
    pub(super) fn new() -> TestEnsemble {
        TestEnsemble::with_quorum(zab::QuorumConfig::majority(
            [S1, S2, S3].map(|id| PeerId(id.0)),
        ))
    }

    /// Like `new`, with the given quorum configuration.
    pub(super) fn with_quorum(quorum: zab::QuorumConfig) -> TestEnsemble {
        let ids = [S1, S2, S3];
        let mut ensemble = TestEnsemble {
            checks: Checks::new(Facts {
                joiners: [].into(),
                first_configuration: None,
                accepted: Epoch(0),
                injected: zab::InjectedBugs::NONE,
                outstanding_max: 2,
                tick_us: 1_000_000,
                quorum,
            }),
            hosts: ids.map(|id| (id, Host::default())).into(),
            now_us: 0,
            real_digests: false,
        };
        for id in ids {
            ensemble.boot(id);
        }
        ensemble
    }

    /// Advances time by 1 ms and reports one event of server `id` to the checks.
    pub(super) fn observe(&mut self, id: ServerId, observed: Observed<'_>) {
        self.now_us += 1_000;
        self.checks.observe(Time(self.now_us), id, &observed);
    }

    /// Reports a note, which is an event that the server's ZAB layer emits about its own progress.
    pub(super) fn note(&mut self, id: ServerId, note: Note) {
        self.observe(id, Observed::Zab(&note));
    }

    pub(super) fn send(&mut self, id: ServerId, to: ServerId, message: Message) {
        let (link, message) = (zab::LinkId(0), &message);
        self.observe(id, Observed::Sent { to, link, message });
    }

    pub(super) fn set_role(
        &mut self,
        id: ServerId,
        state: PeerState,
        phase: Phase,
        epoch: u32,
        leader: Option<ServerId>,
    ) {
        let role = Role {
            state,
            phase,
            epoch: Epoch(epoch),
            leader: leader.map(|l| PeerId(l.0)),
        };
        self.observe(id, Observed::Role(&role));
        let files = self.files(id);
        self.checks.at_role_change(Time(self.now_us), id, &files);
    }

    /// Issues a disk operation without completing it.
    pub(super) fn issue_disk_op(
        &mut self,
        id: ServerId,
        op: impl FnOnce(Ticket) -> DiskOp,
    ) -> Ticket {
        let host = self.host(id);
        host.tickets += 1;
        let ticket = Ticket(host.tickets);
        self.observe(id, Observed::Disk(&op(ticket)));
        ticket
    }

    /// Issues a disk operation and completes it.
    pub(super) fn complete_disk_op(&mut self, id: ServerId, op: impl FnOnce(Ticket) -> DiskOp) {
        let ticket = self.issue_disk_op(id, op);
        self.observe(id, Observed::DiskDone(ticket));
    }

    fn host(&mut self, id: ServerId) -> &mut Host {
        self.hosts.get_mut(&id).expect("the server exists")
    }

    /// Returns the last zxid in the server's log, or zero if the log is empty.
    pub(super) fn tail(&self, id: ServerId) -> Zxid {
        self.hosts[&id].log.last().map_or(Zxid::ZERO, |t| t.zxid)
    }

    /// The server's durable files: those of a formatted disk, with its log and epochs.
    pub(super) fn files(&self, id: ServerId) -> BTreeMap<FileName, Payload> {
        let host = &self.hosts[&id];
        if host.blank {
            return BTreeMap::new();
        }
        let mut files = BTreeMap::from([
            (FileName::Initialized, encode_epoch_file(3, 0)),
            (FileName::AcceptedEpoch, encode_epoch_file(1, host.accepted)),
            (FileName::CurrentEpoch, encode_epoch_file(2, host.current)),
            (
                FileName::Snapshot {
                    generation: 0,
                    zxid: Zxid::ZERO,
                },
                empty_snapshot(),
            ),
        ]);
        if host.synced > 0 {
            files.insert(LOG, host.bytes[..host.synced].into());
        }
        files
    }

    /// Starts the server, which recovers from its disk, replays its log and enters an election.
    pub(super) fn boot(&mut self, id: ServerId) {
        self.observe(id, Observed::Booted);
        self.set_role(id, PeerState::Looking, Phase::Recovery, 0, None);
        let host = &self.hosts[&id];
        let (last, accepted, current) = (self.tail(id), Epoch(host.accepted), Epoch(host.current));
        self.note(
            id,
            Note::Recovered {
                last,
                accepted,
                current,
                torn_bytes: 0,
                blank: false,
            },
        );
        self.report_restored(id, Zxid::ZERO);
        self.host(id).applied = 0;
        self.apply(id, false);
        self.set_role(id, PeerState::Looking, Phase::Election, 0, None);
    }

    /// Crashes the server's machine, losing unsynced writes.
    pub(super) fn crash(&mut self, id: ServerId) {
        self.observe(id, Observed::Crashed);
        let host = self.host(id);
        let lost = host.unsynced_tail;
        host.log.truncate(host.log.len() - lost);
        host.unsynced_tail = 0;
        host.bytes.truncate(host.synced);
        let files = self.files(id);
        self.checks.at_crash(Time(self.now_us), id, &files);
    }

    /// Crashes the server and erases its disk.
    pub(super) fn wipe(&mut self, id: ServerId) {
        self.observe(id, Observed::Damaged(Damage::Wipe));
        self.crash(id);
        *self.host(id) = Host {
            blank: true,
            ..Host::default()
        };
        self.checks
            .at_crash(Time(self.now_us), id, &BTreeMap::new());
    }

    /// Makes the server leave its role and start an election.
    pub(super) fn start_election(&mut self, id: ServerId) {
        self.set_role(id, PeerState::Looking, Phase::Draining, 0, None);
        self.sync(id);
        self.apply(id, false);
        self.set_role(id, PeerState::Looking, Phase::Election, 0, None);
    }

    /// Reports that the server has replaced its tree with a snapshot at `zxid`.
    pub(super) fn report_restored(&mut self, id: ServerId, zxid: Zxid) {
        let note = zabsim_server::Note::Restored {
            zxid: zabsim_types::Zxid(zxid.0),
        };
        self.observe(id, Observed::Service(&note));
    }

    /// Reports that the server has applied `zxid`: as a delivery if `committed` is true, and as
    /// replay otherwise.
    pub(super) fn report_applied(
        &mut self,
        id: ServerId,
        zxid: Zxid,
        digest: Option<u64>,
        committed: bool,
    ) {
        let note = zabsim_server::Note::Applied {
            zxid: zabsim_types::Zxid(zxid.0),
            digest,
            committed,
        };
        self.observe(id, Observed::Service(&note));
    }

    /// Applies all unapplied log entries: as deliveries if `committed` is true, and as replay
    /// otherwise.
    pub(super) fn apply(&mut self, id: ServerId, committed: bool) {
        let host = self.host(id);
        let from = std::mem::replace(&mut host.applied, host.log.len());
        for at in from..self.hosts[&id].log.len() {
            let log = &self.hosts[&id].log[..=at];
            let zxid = log[at].zxid;
            let digest = if self.real_digests {
                let txns = log.iter().map(|txn| (txn.zxid, txn.payload()));
                zabsim_server::digest_of(zab::InjectedBugs::NONE, None, &[], txns)
                    .expect("the log is valid")
                    .1
            } else {
                zxid.0
            };
            self.report_applied(id, zxid, Some(digest), committed);
        }
    }

    pub(super) fn write_accepted_epoch(&mut self, id: ServerId, epoch: u32) {
        self.host(id).accepted = epoch;
        self.complete_disk_op(id, |ticket| DiskOp::Replace {
            file: FileName::AcceptedEpoch,
            bytes: encode_epoch_file(1, epoch),
            ticket,
        });
        self.note(id, Note::AcceptedEpoch(Epoch(epoch)));
    }

    pub(super) fn write_current_epoch(&mut self, id: ServerId, epoch: u32) {
        self.host(id).current = epoch;
        self.complete_disk_op(id, |ticket| DiskOp::Replace {
            file: FileName::CurrentEpoch,
            bytes: encode_epoch_file(2, epoch),
            ticket,
        });
        self.note(id, Note::CurrentEpoch(Epoch(epoch)));
    }

    /// Appends without syncing.
    pub(super) fn append(&mut self, id: ServerId, txn: &Arc<Txn>) {
        let host = self.host(id);
        let mut bytes = Vec::new();
        if host.bytes.is_empty() {
            bytes.extend_from_slice(&segment_header());
        }
        bytes.extend_from_slice(&txn.record);
        host.bytes.extend_from_slice(&bytes);
        host.log.push(txn.clone());
        host.unsynced_tail += 1;
        let op = DiskOp::Append {
            file: LOG,
            bytes: bytes.into(),
        };
        self.observe(id, Observed::Disk(&op));
    }

    /// Makes the server's whole log durable.
    pub(super) fn sync(&mut self, id: ServerId) {
        let host = self.host(id);
        host.synced = host.bytes.len();
        host.unsynced_tail = 0;
        self.complete_disk_op(id, |ticket| DiskOp::Sync { file: LOG, ticket });
        let zxid = self.tail(id);
        self.note(id, Note::Logged { zxid });
    }

    /// Durably truncates the log to its first `keep` transactions.
    pub(super) fn truncate(&mut self, id: ServerId, keep: usize) {
        let host = self.host(id);
        host.log.truncate(keep);
        host.applied = host.applied.min(keep);
        // The log file's header has 24 bytes.
        let len = 24 + host.log.iter().map(|t| t.record.len()).sum::<usize>();
        host.bytes.truncate(len);
        host.synced = len;
        host.unsynced_tail = 0;
        self.complete_disk_op(id, |ticket| DiskOp::Truncate {
            file: LOG,
            len: len as u64,
            ticket,
        });
    }

    /// Election and discovery: `leader` proposes `epoch`, `follower` accepts it.
    pub(super) fn discover(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        self.set_role(
            leader,
            PeerState::Leading,
            Phase::Discovery,
            0,
            Some(leader),
        );
        self.set_role(
            follower,
            PeerState::Following,
            Phase::Discovery,
            0,
            Some(leader),
        );
        self.send_learner_info(leader, follower);
        self.write_accepted_epoch(leader, epoch);
        let message = Message::LeaderInfo {
            epoch: Epoch(epoch),
        };
        self.send(leader, follower, message);
        self.write_accepted_epoch(follower, epoch);
        self.ack_epoch(leader, follower, epoch);
        self.write_current_epoch(leader, epoch);
        self.set_role(
            leader,
            PeerState::Leading,
            Phase::Synchronization,
            epoch,
            Some(leader),
        );
    }

    pub(super) fn send_learner_info(&mut self, leader: ServerId, follower: ServerId) {
        let message = Message::LearnerInfo {
            accepted: Epoch(self.hosts[&follower].accepted),
            observer: false,
            blank: self.hosts[&follower].blank,
            config: Zxid::ZERO,
        };
        self.send(follower, leader, message);
    }

    /// Makes the follower enter synchronization and send ACKEPOCH.
    pub(super) fn ack_epoch(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        self.set_role(
            follower,
            PeerState::Following,
            Phase::Synchronization,
            epoch,
            Some(leader),
        );
        let message = Message::AckEpoch {
            last: self.tail(follower),
            current: Some(Epoch(self.hosts[&follower].current)),
            floor: Zxid::ZERO,
        };
        self.send(follower, leader, message);
    }

    /// The leader's side of a DIFF: sends the missing transactions and NEWLEADER.
    pub(super) fn send_diff(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        let (to, follower_tail) = (self.tail(leader), self.tail(follower));
        self.send(leader, follower, Message::Diff { to });
        let missing: Vec<Arc<Txn>> = (self.hosts[&leader].log.iter())
            .filter(|t| t.zxid > follower_tail)
            .cloned()
            .collect();
        for txn in missing {
            let zxid = txn.zxid;
            self.send(leader, follower, Message::Proposal(txn));
            self.send(leader, follower, Message::Commit { zxid });
        }
        let epoch = Epoch(epoch);
        self.send(leader, follower, Message::NewLeader { epoch });
    }

    /// The follower's side of a DIFF: logs, syncs and applies the missing transactions, then writes
    /// currentEpoch. The caller sends ACK(NEWLEADER).
    pub(super) fn apply_diff(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        let follower_tail = self.tail(follower);
        let missing: Vec<Arc<Txn>> = (self.hosts[&leader].log.iter())
            .filter(|t| t.zxid > follower_tail)
            .cloned()
            .collect();
        for txn in &missing {
            self.append(follower, txn);
        }
        self.sync(follower);
        self.apply(follower, false);
        self.write_current_epoch(follower, epoch);
    }

    pub(super) fn ack_new_leader(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        let epoch = Epoch(epoch);
        self.send(follower, leader, Message::AckNewLeader { epoch });
    }

    /// Reports that `leader` has established `epoch` on its whole log, and starts its broadcast
    /// phase.
    pub(super) fn establish(&mut self, leader: ServerId, epoch: u32) {
        let history = self.tail(leader);
        let established = Note::Established {
            epoch: Epoch(epoch),
            history,
        };
        self.note(leader, established);
        self.set_role(
            leader,
            PeerState::Leading,
            Phase::Broadcast,
            epoch,
            Some(leader),
        );
    }

    /// Sends UPTODATE, after which the follower commits its log and starts serving.
    pub(super) fn serve(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        self.send(leader, follower, Message::UpToDate);
        let zxid = self.tail(follower);
        self.note(follower, Note::Committed { zxid });
        self.set_role(
            follower,
            PeerState::Following,
            Phase::Broadcast,
            epoch,
            Some(leader),
        );
    }

    /// Runs all phases from election to broadcast.
    pub(super) fn elect(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        self.discover(leader, follower, epoch);
        self.send_diff(leader, follower, epoch);
        self.apply_diff(leader, follower, epoch);
        self.ack_new_leader(leader, follower, epoch);
        self.establish(leader, epoch);
        self.serve(leader, follower, epoch);
    }

    /// Joins `follower` to a leader that is already serving.
    pub(super) fn join(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        self.synchronize(leader, follower, epoch);
        self.serve(leader, follower, epoch);
    }

    /// Like `join`, but stops before UPTODATE.
    pub(super) fn synchronize(&mut self, leader: ServerId, follower: ServerId, epoch: u32) {
        self.set_role(
            follower,
            PeerState::Following,
            Phase::Discovery,
            0,
            Some(leader),
        );
        self.send_learner_info(leader, follower);
        let message = Message::LeaderInfo {
            epoch: Epoch(epoch),
        };
        self.send(leader, follower, message);
        self.write_accepted_epoch(follower, epoch);
        self.ack_epoch(leader, follower, epoch);
        self.send_diff(leader, follower, epoch);
        self.apply_diff(leader, follower, epoch);
        self.ack_new_leader(leader, follower, epoch);
    }

    /// Returns a transaction with this `zxid` whose predecessor is the last one in the log of
    /// `leader`.
    pub(super) fn next_txn(&self, leader: ServerId, zxid: Zxid) -> Arc<Txn> {
        Arc::new(Txn::new(zxid, self.tail(leader), &sample_payload()))
    }

    /// Makes the leader broadcast `txn` and append it without syncing.
    pub(super) fn propose(&mut self, leader: ServerId, txn: &Arc<Txn>) {
        let note = Note::Proposed { txn: txn.clone() };
        self.note(leader, note);
        self.append(leader, txn);
    }

    /// Sends `txn` to the follower, which logs it durably and acknowledges it.
    pub(super) fn log_and_ack(&mut self, leader: ServerId, follower: ServerId, txn: &Arc<Txn>) {
        self.send(leader, follower, Message::Proposal(txn.clone()));
        self.append(follower, txn);
        self.sync(follower);
        self.send(follower, leader, Message::Ack { zxid: txn.zxid });
    }

    /// The leader commits and notifies a follower, and both apply the transaction.
    pub(super) fn commit(&mut self, leader: ServerId, follower: ServerId, zxid: Zxid) {
        self.note(leader, Note::Committed { zxid });
        self.send(leader, follower, Message::Commit { zxid });
        self.apply(leader, true);
        self.note(follower, Note::Committed { zxid });
        self.apply(follower, true);
    }

    /// One transaction from proposal to delivery, at a leader and one follower.
    pub(super) fn write(&mut self, leader: ServerId, follower: ServerId, zxid: Zxid) {
        let txn = self.next_txn(leader, zxid);
        self.propose(leader, &txn);
        self.sync(leader);
        self.log_and_ack(leader, follower, &txn);
        self.commit(leader, follower, zxid);
    }

    /// Returns an ensemble in which s2 follows s1 in epoch 1, and ⟨1,1⟩ and ⟨1,2⟩ are committed. s3
    /// is still looking for a leader.
    pub(super) fn serving() -> TestEnsemble {
        let mut ensemble = TestEnsemble::new();
        ensemble.elect(S1, S2, 1);
        ensemble.write(S1, S2, z(1, 1));
        ensemble.write(S1, S2, z(1, 2));
        ensemble.assert_no_violation();
        ensemble
    }

    pub(super) fn check_at_end(&mut self) {
        let disks: Vec<_> = [S1, S2, S3].map(|id| (id, self.files(id))).into();
        let disks = disks.iter().map(|(id, files)| (*id, files));
        self.checks.at_end(Time(self.now_us), disks);
    }

    /// Asserts that no check was violated.
    #[track_caller]
    pub(super) fn assert_no_violation(&self) {
        assert_eq!(self.checks.violation(), None);
    }

    /// Asserts that the first violation is from `check` and that its message contains `fragment`.
    #[track_caller]
    pub(super) fn assert_violates(&self, check: &str, fragment: &str) {
        let violation = self.checks.violation().expect("a check is violated");
        assert_eq!(violation.check, check, "{}", violation.message);
        assert!(
            violation.message.contains(fragment),
            "{}",
            violation.message
        );
    }

    /// Asserts that `check` was violated, first or later, with a message that contains `fragment`.
    #[track_caller]
    pub(super) fn assert_also_reports(&self, check: &str, fragment: &str) {
        self.assert_also_violates(check);
        let reports = self.checks.reports();
        let detail = reports.iter().find(|r| r.name == check).map(|r| &*r.detail);
        assert!(detail.is_some_and(|d| d.contains(fragment)), "{detail:?}");
    }

    /// Asserts that `check` was violated, first or later.
    #[track_caller]
    pub(super) fn assert_also_violates(&self, check: &str) {
        let reports = self.checks.reports();
        let report = reports
            .iter()
            .find(|r| r.name == check)
            .expect("the check exists");
        assert!(!report.ok, "{check} found nothing");
    }

    /// Returns how often the check named `check` was evaluated.
    pub(super) fn evaluation_count(&self, check: &str) -> u64 {
        let reports = self.checks.reports();
        reports
            .iter()
            .find(|r| r.name == check)
            .expect("the check exists")
            .examined
    }
}

/// The payload of a transaction that changes nothing.
pub(super) fn sample_payload() -> Vec<u8> {
    let body = TxnBody::Error(ErrorCode::NoNode);
    encode_txn(1, body)
}

/// Encodes a transaction that `session` issued.
pub(super) fn encode_txn(session: i64, body: TxnBody) -> Vec<u8> {
    let txn = zabsim_server::Txn {
        session: SessionId(session),
        conn: ConnId(0),
        cxid: Xid(0),
        time_ms: 0,
        body,
        counts: vec![],
    };
    txn.encode().to_vec()
}

/// Stores the CRC-32 of `bytes[8..]` in `bytes[4..8]`, as `zab`'s file headers do.
fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let sum = crc32(&bytes[8..]);
    bytes[4..8].copy_from_slice(&sum.to_le_bytes());
    bytes
}

fn crc32(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc: u32, _| {
            (crc >> 1) ^ ((crc & 1) * 0xEDB8_8320)
        })
    })
}

/// Encodes a file header: `magic`, a checksum, and the 32-bit words in `rest`.
fn encode_header(magic: &[u8; 4], rest: &[u32]) -> Vec<u8> {
    let mut bytes = magic.to_vec();
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend(rest.iter().flat_map(|word| word.to_le_bytes()));
    with_checksum(bytes)
}

/// Encodes an epoch file. `kind` is 1 for acceptedEpoch, 2 for currentEpoch and 3 for the marker of
/// an initialized disk.
pub(super) fn encode_epoch_file(kind: u32, epoch: u32) -> Payload {
    encode_header(b"ZEPO", &[kind, epoch]).into()
}

/// Encodes the header of `LOG`: format version 1, generation 0, and first zxid 1 as two words.
fn segment_header() -> Vec<u8> {
    encode_header(b"ZLOG", &[1, 0, 1, 0])
}

/// Encodes the snapshot of an empty database.
fn empty_snapshot() -> Payload {
    encode_snapshot(0, Zxid::ZERO, &[])
}

/// Encodes a snapshot file with format version 1, which holds the application's `chunks`.
pub(super) fn encode_snapshot(generation: u32, zxid: Zxid, chunks: &[&[u8]]) -> Payload {
    let mut bytes = encode_header(b"ZSNP", &[1, generation, zxid.counter(), zxid.epoch().0]);
    // The checksums also cover the generation and the zxid.
    let snapshot_id = bytes[12..].to_vec();
    let checksum = |part: &[u8]| crc32(&[&snapshot_id, part].concat()).to_le_bytes();
    let initial_configuration: &[u8] = &[];
    for chunk in [initial_configuration].iter().chain(chunks) {
        bytes.extend((chunk.len() as u32).to_le_bytes());
        bytes.extend(checksum(chunk));
        bytes.extend(*chunk);
    }
    let mut trailer = encode_header(b"ZEND", &[chunks.len() as u32, 0]);
    let sum = checksum(&trailer[8..]);
    trailer[4..8].copy_from_slice(&sum);
    bytes.extend(trailer);
    bytes.into()
}
