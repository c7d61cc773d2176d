//! Tests of the committed sequence: prefix consistency, agreement, initial history integrity and
//! monotonic commit points.

use super::*;

/// A deposed leader keeps committing, which forks the committed sequence.
#[test]
fn detects_two_leaders_committing_concurrently() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.write(S2, S3, z(2, 1));
    ensemble.assert_no_violation();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.note(S1, Note::Committed { zxid: z(1, 3) });
    ensemble.assert_violates(
        "prefix-consistency",
        "s1 commits ⟨1,3⟩, which follows ⟨1,2⟩ in its log; the committed sequence ends with ⟨2,1⟩",
    );
    ensemble.assert_also_violates("initial-history-integrity");
    ensemble.assert_also_violates("primary-integrity");
    ensemble.assert_also_violates("committed-durability");
}

/// s2 delivers a transaction that no leader has committed.
#[test]
fn detects_delivery_outside_the_committed_sequence() {
    let mut ensemble = TestEnsemble::serving();
    let stray = ensemble.next_txn(S1, z(1, 3));
    ensemble.note(S1, Note::Proposed { txn: stray.clone() });
    ensemble.append(S2, &stray);
    ensemble.sync(S2);
    ensemble.note(S2, Note::Committed { zxid: z(1, 3) });
    ensemble.apply(S2, true);
    ensemble.assert_also_violates("agreement");
    ensemble.assert_also_violates("commit-consistency");
}

/// An established leader must have every committed transaction (ZOOKEEPER-4643, 1282, 2325).
#[test]
fn detects_an_established_leader_that_lacks_a_commit() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S3, S2, 2);
    ensemble.establish(S3, 2);
    ensemble.assert_violates(
        "initial-history-integrity",
        "lacks ⟨1,2⟩, which is committed",
    );
}

#[test]
fn an_uncommitted_tail_is_not_a_violation() {
    let mut ensemble = TestEnsemble::serving();
    let tail = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &tail);
    ensemble.sync(S1);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.start_election(S1);
    ensemble.assert_no_violation();
}

#[test]
fn detects_a_decreasing_commit_point() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.note(S2, Note::Committed { zxid: z(1, 1) });
    ensemble.assert_violates("committed-monotonic", "from ⟨1,2⟩ to ⟨1,1⟩");
}

#[test]
fn detects_serving_without_earlier_deliveries_after_a_restart() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.crash(S2);
    ensemble.boot(S2);
    ensemble.set_role(
        S2,
        PeerState::Following,
        Phase::Synchronization,
        1,
        Some(S3),
    );
    ensemble.report_restored(S2, Zxid::ZERO);
    ensemble.set_role(S2, PeerState::Following, Phase::Broadcast, 1, Some(S3));
    ensemble.assert_violates(
        "committed-monotonic",
        "although it has already delivered ⟨1,2⟩",
    );
}

/// A late commit from two epochs ago has a low zxid, but is still not in the initial history.
#[test]
fn detects_a_late_commit_from_two_epochs_ago() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.write(S2, S3, z(2, 1));
    ensemble.start_election(S2);
    ensemble.start_election(S3);
    ensemble.elect(S3, S2, 3);
    ensemble.assert_no_violation();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.note(S1, Note::Committed { zxid: z(1, 3) });
    ensemble.assert_also_reports(
        "initial-history-integrity",
        "s1 commits ⟨1,3⟩ though s3 has established epoch 3 on a history that ends with ⟨2,1⟩",
    );
}

/// A wiped server must get its data back from the leader before it serves.
#[test]
fn detects_serving_without_earlier_deliveries_after_a_wipe() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.wipe(S2);
    ensemble.boot(S2);
    ensemble.set_role(
        S2,
        PeerState::Following,
        Phase::Synchronization,
        1,
        Some(S1),
    );
    ensemble.set_role(S2, PeerState::Following, Phase::Broadcast, 1, Some(S1));
    ensemble.assert_violates(
        "committed-monotonic",
        "although it has already delivered ⟨1,2⟩",
    );
}
