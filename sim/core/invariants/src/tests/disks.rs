//! Tests of recovery from disk.

use super::*;
use crate::test_ensemble::encode_snapshot;

#[test]
fn detects_an_fsynced_transaction_lost_in_a_crash() {
    let mut ensemble = TestEnsemble::serving();
    let mut files = ensemble.files(S2);
    // Keep only the log file's 24-byte header.
    let short = files[&LOG][..24].into();
    files.insert(LOG, short);
    ensemble.observe(S2, Observed::Crashed);
    ensemble.checks.at_crash(zabsim_types::Time(0), S2, &files);
    ensemble.assert_violates("disk-only-recovery", "was durable up to ⟨1,2⟩");
    ensemble.assert_also_violates("committed-durability");
}

#[test]
fn a_crash_may_keep_unsynced_appends() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    let mut log = ensemble.files(S1)[&LOG].to_vec();
    log.extend_from_slice(&txn.record);
    ensemble.observe(S1, Observed::Crashed);
    let mut files = ensemble.files(S1);
    files.insert(LOG, log.into());
    ensemble.checks.at_crash(zabsim_types::Time(0), S1, &files);
    ensemble.note(
        S1,
        Note::Recovered {
            last: z(1, 3),
            accepted: Epoch(1),
            current: Epoch(1),
            torn_bytes: 0,
            blank: false,
        },
    );
    ensemble.assert_no_violation();
}

#[test]
fn an_undamaged_disk_must_be_readable() {
    let mut ensemble = TestEnsemble::serving();
    let mut files = ensemble.files(S2);
    files.insert(FileName::CurrentEpoch, [0u8; 3].as_slice().into());
    ensemble.observe(S2, Observed::Crashed);
    ensemble.checks.at_crash(zabsim_types::Time(0), S2, &files);
    ensemble.assert_violates("disk-only-recovery", "s2 could not restart from its disk");
}

#[test]
fn a_damaged_disk_may_be_unreadable() {
    let mut ensemble = TestEnsemble::serving();
    let mut files = ensemble.files(S2);
    files.insert(FileName::CurrentEpoch, [0u8; 3].as_slice().into());
    ensemble.observe(S2, Observed::Damaged(Damage::Rot));
    ensemble.observe(S2, Observed::Crashed);
    ensemble.checks.at_crash(zabsim_types::Time(0), S2, &files);
    ensemble.assert_no_violation();
}

/// Memory and disk have diverged (ZOOKEEPER-2845, 3642).
#[test]
fn detects_an_election_with_a_lagging_tree() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.report_restored(S2, z(1, 1));
    ensemble.set_role(S2, PeerState::Looking, Phase::Election, 0, None);
    ensemble.assert_violates(
        "disk-only-recovery",
        "s2 starts an election with a tree at ⟨1,1⟩; a restart would recover ⟨1,2⟩",
    );
}

/// A transaction is applied but not logged (ZOOKEEPER-1264).
#[test]
fn detects_a_tree_ahead_of_the_log() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.report_applied(S2, z(1, 3), None, true);
    ensemble.assert_violates(
        "disk-only-recovery",
        "s2 applies ⟨1,3⟩, but its log is durable only up to ⟨1,2⟩",
    );
}

/// A snapshot beyond the truncation point remains (ZOOKEEPER-1558, 4837).
#[test]
fn detects_a_snapshot_beyond_the_truncation_point() {
    let mut ensemble = TestEnsemble::serving();
    let (generation, zxid) = (0, z(1, 3));
    let txn = ensemble.next_txn(S1, zxid);
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.complete_disk_op(S1, |ticket| DiskOp::Rename {
        from: FileName::SnapshotPart { generation, zxid },
        to: FileName::Snapshot { generation, zxid },
        ticket,
    });
    ensemble.truncate(S1, 2);
    ensemble.assert_no_violation();
    ensemble.note(S1, Note::Truncated { to: z(1, 2) });
    ensemble.assert_violates(
        "disk-only-recovery",
        "s1 keeps a snapshot of ⟨1,3⟩ while its log ends with ⟨1,2⟩",
    );
}

/// The log after the oldest snapshot was purged, which leaves a gap if newer snapshots are corrupt.
#[test]
fn detects_a_snapshot_without_its_log() {
    let mut ensemble = TestEnsemble::serving();
    let (generation, first) = (0, z(1, 3));
    let mut files = ensemble.files(S3);
    files.remove(&LOG);
    files.insert(FileName::Log { generation, first }, [].as_slice().into());
    ensemble
        .checks
        .at_role_change(zabsim_types::Time(0), S3, &files);
    ensemble.assert_violates(
        "disk-only-recovery",
        "s3 keeps a snapshot of ⟨0,0⟩, but its log starts at ⟨1,3⟩",
    );
}

/// The file's bytes differ from those appended (ZOOKEEPER-1489).
#[test]
fn detects_log_bytes_that_differ_from_the_append() {
    let mut ensemble = TestEnsemble::serving();
    let mut files = ensemble.files(S2);
    let mut log = files[&LOG].to_vec();
    let last = log.len() - 1;
    log[last] ^= 1;
    files.insert(LOG, log.into());
    ensemble.set_role(S2, PeerState::Looking, Phase::Draining, 0, None);
    let role = zab::Role {
        state: PeerState::Looking,
        phase: Phase::Election,
        epoch: Epoch(1),
        leader: None,
    };
    ensemble.observe(S2, Observed::Role(&role));
    ensemble.assert_no_violation();
    // Only the two records added since s2 started serving are compared.
    ensemble
        .checks
        .at_role_change(zabsim_types::Time(0), S2, &files);
    ensemble.assert_violates(
        "disk-only-recovery",
        "has a record ⟨1,2⟩ that was truncated or differs from the appended one",
    );
}

/// Makes s3 join s1, the established leader of epoch 1, up to the choice of DIFF, TRUNC or SNAP.
fn begin_synchronizing_s3(ensemble: &mut TestEnsemble) {
    ensemble.start_election(S3);
    ensemble.set_role(S3, PeerState::Following, Phase::Discovery, 0, Some(S1));
    ensemble.send(S1, S3, Message::LeaderInfo { epoch: Epoch(1) });
    ensemble.write_accepted_epoch(S3, 1);
    ensemble.ack_epoch(S1, S3, 1);
    let phase = Phase::Synchronization;
    ensemble.set_role(S3, PeerState::Following, phase, 1, Some(S1));
}

#[test]
fn a_snapshot_from_the_leader_replaces_the_log() {
    let mut ensemble = TestEnsemble::serving();
    begin_synchronizing_s3(&mut ensemble);
    ensemble.send(
        S1,
        S3,
        Message::Snap {
            zxid: z(1, 2),
            membership: initial_membership(),
        },
    );
    ensemble.send(S1, S3, Message::NewLeader { epoch: Epoch(1) });
    ensemble.report_restored(S3, z(1, 2)); // in memory before it is on disk
    let (generation, zxid) = (1, z(1, 2));
    ensemble.complete_disk_op(S3, |ticket| DiskOp::Rename {
        from: FileName::SnapshotPart { generation, zxid },
        to: FileName::Snapshot { generation, zxid },
        ticket,
    });
    ensemble.write_current_epoch(S3, 1);
    ensemble.ack_new_leader(S1, S3, 1);
    ensemble.assert_no_violation();
}

/// Checks a disk of s3 whose log is empty, and whose snapshot of ⟨1,1⟩ partly contains the
/// transactions up to `end`. ⟨1,2⟩ is committed, and ⟨1,3⟩ is only proposed.
fn check_snapshot_ahead_of_log(is_received: bool, end: Zxid) -> TestEnsemble {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    let (generation, zxid) = (1, z(1, 1));
    begin_synchronizing_s3(&mut ensemble);
    if is_received {
        let membership = initial_membership();
        ensemble.send(S1, S3, Message::Snap { zxid, membership });
        ensemble.report_restored(S3, zxid);
    }
    let file = FileName::Snapshot { generation, zxid };
    ensemble.complete_disk_op(S3, |ticket| DiskOp::Rename {
        from: FileName::SnapshotPart { generation, zxid },
        to: file,
        ticket,
    });
    ensemble.assert_no_violation();
    // A database of version 2 without sessions or nodes. The second byte 2 is the end marker.
    let (first, last) = (zxid.0.to_be_bytes(), end.0.to_be_bytes());
    let database = [&b"ZSNP\x02"[..], &first, &[0; 4], &[2], &last, &[0; 4]].concat();
    let mut files = ensemble.files(S3);
    files.insert(file, encode_snapshot(generation, zxid, &[&database]));
    (ensemble.checks).at_snapshot(zabsim_types::Time(0), S3, &files);
    ensemble
}

#[test]
fn a_received_snapshot_may_be_ahead_of_the_log_by_committed_transactions() {
    check_snapshot_ahead_of_log(true, z(1, 2)).assert_no_violation();
}

#[test]
fn detects_a_received_snapshot_with_an_uncommitted_transaction_beyond_the_log() {
    check_snapshot_ahead_of_log(true, z(1, 3)).assert_violates(
        "disk-only-recovery",
        "written until ⟨1,3⟩ was applied, but the log ends at ⟨1,1⟩",
    );
}

#[test]
fn detects_a_local_snapshot_ahead_of_the_log() {
    check_snapshot_ahead_of_log(false, z(1, 2)).assert_violates(
        "disk-only-recovery",
        "written until ⟨1,2⟩ was applied, but the log ends at ⟨1,1⟩",
    );
}

/// Synchronization does not excuse applying an unlogged transaction (ZOOKEEPER-3911, 1264).
#[test]
fn detects_a_tree_ahead_of_the_log_during_synchronization() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.report_applied(S3, z(1, 1), None, false);
    ensemble.assert_violates(
        "disk-only-recovery",
        "s3 applies ⟨1,1⟩, but its log is durable only up to ⟨0,0⟩",
    );
}

#[test]
fn detects_a_tree_ahead_of_a_received_snapshot() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send(
        S2,
        S3,
        Message::Snap {
            zxid: z(1, 2),
            membership: initial_membership(),
        },
    );
    ensemble.report_restored(S3, z(1, 2));
    ensemble.assert_no_violation();
    ensemble.report_applied(S3, z(1, 3), None, false);
    ensemble.assert_violates(
        "disk-only-recovery",
        "s3 applies ⟨1,3⟩, but its log is durable only up to ⟨0,0⟩, and the snapshot that it \
         received ends at ⟨1,2⟩",
    );
}

#[test]
fn detects_a_restored_tree_ahead_of_the_disk() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.report_restored(S2, z(1, 3));
    ensemble.assert_violates(
        "disk-only-recovery",
        "s2 applies ⟨1,3⟩, but its log is durable only up to ⟨1,2⟩",
    );
}

/// A background purge does not excuse a lagging tree.
#[test]
fn detects_a_lagging_tree_during_a_purge() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.report_restored(S2, z(1, 1));
    let file = FileName::Snapshot {
        generation: 0,
        zxid: Zxid::ZERO,
    };
    ensemble.issue_disk_op(S2, |ticket| DiskOp::Delete { file, ticket });
    ensemble.set_role(S2, PeerState::Looking, Phase::Election, 0, None);
    ensemble.assert_violates(
        "disk-only-recovery",
        "s2 starts an election with a tree at ⟨1,1⟩",
    );
}

/// A crash during truncation to ⟨1,2⟩ may keep or lose ⟨1,3⟩, but must keep ⟨1,2⟩.
#[test]
fn a_crash_during_truncation_may_lose_only_the_truncated_suffix() {
    for (kept, is_allowed) in [(2, true), (3, true), (1, false)] {
        let mut ensemble = TestEnsemble::serving();
        let txn = ensemble.next_txn(S1, z(1, 3));
        ensemble.propose(S1, &txn);
        ensemble.sync(S1);
        let whole = ensemble.files(S1)[&LOG].to_vec();
        // The length of a log with a 24-byte header and `txns` records.
        let len = |txns: usize| 24 + txns * txn.record.len();
        ensemble.issue_disk_op(S1, |ticket| DiskOp::Truncate {
            file: LOG,
            len: len(2) as u64,
            ticket,
        });
        let mut files = ensemble.files(S1);
        files.insert(LOG, whole[..len(kept)].into());
        ensemble.observe(S1, Observed::Crashed);
        ensemble.checks.at_crash(zabsim_types::Time(0), S1, &files);
        if is_allowed {
            ensemble.assert_no_violation();
        } else {
            ensemble.assert_violates(
                "disk-only-recovery",
                "ends with ⟨1,1⟩; its log was durable up to ⟨1,2⟩ and written up to ⟨1,3⟩",
            );
        }
    }
}

/// A wiped disk reads correctly, so recovery from it is checked as usual.
#[test]
fn a_wiped_disk_must_keep_new_data() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.wipe(S3);
    ensemble.assert_no_violation();
    ensemble.boot(S3);
    let txn = Arc::new(Txn::new(z(1, 1), Zxid::ZERO, &sample_payload()));
    ensemble.write_accepted_epoch(S3, 1);
    ensemble.append(S3, &txn);
    ensemble.sync(S3);
    ensemble.assert_no_violation();
    ensemble.crash(S3); // its files are still those of a blank disk
    ensemble.assert_also_reports(
        "disk-only-recovery",
        "s3 would restart with a history that ends with ⟨0,0⟩; its log was durable up to ⟨1,1⟩",
    );
}
