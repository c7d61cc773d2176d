//! Tests that data is durable before it is acknowledged, and on a quorum before it is committed.

use super::*;

#[test]
fn detects_a_commit_durable_on_only_one_disk() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.append(S2, &txn); // no fsync
    ensemble.note(S1, Note::Committed { zxid: z(1, 3) });
    ensemble.assert_violates(
        "committed-durability",
        "⟨1,3⟩ is committed but durable only on s1, which is not a quorum",
    );
}

#[test]
fn detects_truncation_of_a_committed_transaction() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.truncate(S2, 1);
    ensemble.assert_violates("committed-durability", "s2's disk has lost it");
}

#[test]
fn data_lost_to_damage_counts_as_durable_until_resynchronization() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S2, Observed::Damaged(Damage::Rot));
    ensemble.truncate(S2, 0);
    ensemble.crash(S2);
    ensemble.assert_no_violation();
    ensemble.observe(S2, Observed::Resynchronized);
    ensemble.crash(S2);
    ensemble.assert_violates("committed-durability", "durable only on s1");
}

/// A proposal is acknowledged before its fsync (ZOOKEEPER-4646).
#[test]
fn detects_an_ack_before_the_fsync() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.append(S2, &txn);
    let ticket = ensemble.issue_disk_op(S2, |ticket| DiskOp::Sync { file: LOG, ticket });
    ensemble.assert_no_violation();
    ensemble.send(S2, S1, Message::Ack { zxid: z(1, 3) });
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 acknowledges ⟨1,3⟩ while its log is durable only up to ⟨1,2⟩",
    );
    ensemble.observe(S2, Observed::DiskDone(ticket));
}

#[test]
fn allows_an_ack_after_the_fsync() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.assert_no_violation();
}

/// An fsync covers what was appended before it was issued, not after.
#[test]
fn an_fsync_does_not_cover_later_appends() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    let ticket = ensemble.issue_disk_op(S2, |ticket| DiskOp::Sync { file: LOG, ticket });
    ensemble.append(S2, &txn);
    ensemble.observe(S2, Observed::DiskDone(ticket));
    ensemble.note(S2, Note::Logged { zxid: z(1, 3) });
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 treats its log as durable up to ⟨1,3⟩",
    );
}

/// The accepted epoch is only in memory (ZOOKEEPER-335).
#[test]
fn detects_ackepoch_before_the_epoch_is_durable() {
    let mut ensemble = TestEnsemble::new();
    ensemble.set_role(S1, PeerState::Leading, Phase::Discovery, 0, Some(S1));
    ensemble.write_accepted_epoch(S1, 1);
    ensemble.send(S1, S2, Message::LeaderInfo { epoch: Epoch(1) });
    ensemble.ack_epoch(S1, S2, 1);
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 sends ACKEPOCH to s1, which offered 1, while its acceptedEpoch on disk is 0",
    );
}

/// s2 has already accepted the epoch, but sends a second ACKEPOCH that counts toward a quorum.
#[test]
fn detects_a_second_promise_of_one_epoch() {
    let mut ensemble = TestEnsemble::new();
    ensemble.discover(S1, S2, 1);
    ensemble.assert_no_violation();
    ensemble.start_election(S2);
    ensemble.set_role(S3, PeerState::Leading, Phase::Discovery, 0, Some(S3));
    ensemble.write_accepted_epoch(S3, 1);
    ensemble.send(S3, S2, Message::LeaderInfo { epoch: Epoch(1) });
    ensemble.ack_epoch(S3, S2, 1);
    ensemble.assert_violates(
        "epoch-promised-once",
        "s2 promises epoch 1 to s3 and counts toward its quorum, but already promised epoch 1 to \
         s1",
    );
}

#[test]
fn detects_leaderinfo_before_the_epoch_is_durable() {
    let mut ensemble = TestEnsemble::new();
    ensemble.send(S1, S2, Message::LeaderInfo { epoch: Epoch(1) });
    ensemble.assert_violates("durability-before-ack", "s1 sends LEADERINFO(1)");
}

/// The transactions of the DIFF are only in memory (ZOOKEEPER-3911).
#[test]
fn detects_a_diff_that_is_not_logged() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.write_current_epoch(S3, 2);
    ensemble.assert_violates(
        "durability-before-ack",
        "s3 writes currentEpoch 2 before its history",
    );
    ensemble.report_applied(S3, z(1, 1), None, false);
    ensemble.report_applied(S3, z(1, 2), None, false);
    ensemble.assert_also_reports("disk-only-recovery", "s3 applies ⟨1,1⟩");
    ensemble.ack_new_leader(S2, S3, 2);
    ensemble.establish(S2, 2);
    let detail =
        &ensemble.checks.reports()[super::super::CheckId::DurabilityBeforeAck as usize].detail;
    assert!(detail.ends_with("(and 2 more)"), "{detail}");
}

/// ACK(NEWLEADER) is sent before currentEpoch is written (ZOOKEEPER-1282).
#[test]
fn detects_a_newleader_ack_before_the_epoch_is_durable() {
    let mut ensemble = TestEnsemble::new();
    ensemble.discover(S1, S2, 1);
    ensemble.send_diff(S1, S2, 1);
    ensemble.set_role(
        S2,
        PeerState::Following,
        Phase::Synchronization,
        1,
        Some(S1),
    );
    ensemble.ack_new_leader(S1, S2, 1);
    ensemble.assert_violates(
        "durability-before-ack",
        "while its currentEpoch on disk is 0; it must be 1",
    );
}

#[test]
fn detects_uptodate_without_a_quorum() {
    let mut ensemble = TestEnsemble::new();
    ensemble.discover(S1, S2, 1);
    ensemble.send_diff(S1, S2, 1);
    ensemble.send(S1, S2, Message::UpToDate);
    ensemble.assert_violates("durability-before-ack", "UPTODATE");
}

/// The leader commits a transaction that only it has logged.
#[test]
fn detects_a_commit_sent_without_a_quorum() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.send(S1, S2, Message::Commit { zxid: z(1, 3) });
    ensemble.assert_violates(
        "durability-before-ack",
        "s1 notifies s2 that ⟨1,3⟩ is committed; it is durable on s1",
    );
}

/// The epoch is written before the history (ZOOKEEPER-4643).
#[test]
fn detects_current_epoch_written_before_newleader() {
    let mut ensemble = TestEnsemble::new();
    ensemble.discover(S1, S2, 1);
    ensemble.write_current_epoch(S2, 1);
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 writes currentEpoch 1 before its history: s1 has sent NEWLEADER(none)",
    );
}

/// A damaged disk does not count for data that it never held.
#[test]
fn a_damaged_disk_without_the_history_does_not_count_toward_the_quorum() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S3, Observed::Damaged(Damage::Rot));
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.establish(S2, 2);
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 has established epoch 2 on the history up to ⟨1,2⟩; history and epoch are durable \
         only on s2",
    );
}

#[test]
fn a_disk_wiped_after_its_ack_counts_toward_the_quorum() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.apply_diff(S2, S3, 2);
    ensemble.ack_new_leader(S2, S3, 2);
    ensemble.wipe(S3);
    ensemble.establish(S2, 2); // the acknowledgment was in flight
    ensemble.assert_no_violation();
}

/// The leader's initial history differs from its log (ZOOKEEPER-2845).
#[test]
fn detects_an_initial_history_that_differs_from_the_log() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.apply_diff(S2, S3, 2);
    ensemble.ack_new_leader(S2, S3, 2);
    ensemble.note(
        S2,
        Note::Established {
            epoch: Epoch(2),
            history: z(1, 3),
        },
    );
    ensemble.assert_violates(
        "durability-before-ack",
        "on the history up to ⟨1,3⟩; its log is durable up to ⟨1,2⟩",
    );
}

#[test]
fn detects_an_ack_of_an_unlogged_transaction() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.write(S2, S3, z(2, 1));
    ensemble.send(S3, S2, Message::Ack { zxid: z(1, 3) });
    ensemble.assert_violates(
        "durability-before-ack",
        "s3 acknowledges ⟨1,3⟩, which is not in its log",
    );
}

#[test]
fn detects_a_current_epoch_that_is_not_on_disk() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.set_role(S3, PeerState::Leading, Phase::Discovery, 0, Some(S3));
    ensemble.set_role(S2, PeerState::Following, Phase::Discovery, 0, Some(S3));
    ensemble.write_accepted_epoch(S3, 2);
    ensemble.send(S3, S2, Message::LeaderInfo { epoch: Epoch(2) });
    ensemble.write_accepted_epoch(S2, 2);
    let message = Message::AckEpoch {
        last: z(1, 2),
        current: Some(Epoch(0)),
        floor: Zxid::ZERO,
    };
    ensemble.send(S2, S3, message);
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 reports to s3 in ACKEPOCH that its currentEpoch is 0; on disk it is 1",
    );
}

/// A server with a blank disk claims to be a voter (ZOOKEEPER-2325).
#[test]
fn detects_a_blank_server_that_registers_as_a_voter() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.wipe(S2);
    ensemble.boot(S2);
    ensemble.set_role(S2, PeerState::Following, Phase::Discovery, 0, Some(S1));
    ensemble.assert_no_violation();
    let message = Message::LearnerInfo {
        accepted: Epoch(0),
        observer: false,
        blank: false,
        config: Zxid::ZERO,
    };
    ensemble.send(S2, S1, message);
    ensemble.assert_violates(
        "durability-before-ack",
        "s2 registers as a voter with acceptedEpoch 0; on disk it is 0, and the disk is not marked",
    );
}

#[test]
fn detects_uptodate_before_the_newleader_ack() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S3);
    ensemble.set_role(S3, PeerState::Following, Phase::Discovery, 0, Some(S1));
    ensemble.send_learner_info(S1, S3);
    ensemble.send(S1, S3, Message::LeaderInfo { epoch: Epoch(1) });
    ensemble.send(S1, S3, Message::UpToDate);
    ensemble.assert_violates(
        "durability-before-ack",
        "s1 sends UPTODATE to s3 without its ACK(NEWLEADER)",
    );
}
