//! Tests total order, local and global primary order, and primary integrity.

use super::*;

/// A server delivers the second of two transactions before the first.
#[test]
fn detects_a_gap_in_deliveries() {
    let mut ensemble = TestEnsemble::serving();
    for counter in [3, 4] {
        let txn = ensemble.next_txn(S1, z(1, counter));
        ensemble.propose(S1, &txn);
        ensemble.sync(S1);
        ensemble.log_and_ack(S1, S2, &txn);
    }
    ensemble.note(S1, Note::Committed { zxid: z(1, 4) });
    ensemble.note(S2, Note::Committed { zxid: z(1, 4) });
    ensemble.assert_no_violation();
    ensemble.report_applied(S2, z(1, 4), None, true);
    ensemble.assert_violates(
        "total-order",
        "s2 delivers ⟨1,4⟩ after ⟨1,2⟩, but its predecessor is ⟨1,3⟩",
    );
    ensemble.assert_also_violates("local-primary-order");
}

#[test]
fn detects_a_skipped_zxid() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 4));
    ensemble.propose(S1, &txn);
    ensemble.assert_violates("local-primary-order", "expected ⟨1,3⟩");
}

/// The counter has overflowed into the epoch (ZOOKEEPER-1277).
#[test]
fn detects_a_broadcast_outside_the_established_epoch() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(2, 1));
    ensemble.note(S1, Note::Proposed { txn });
    ensemble.assert_violates(
        "local-primary-order",
        "s1 broadcasts ⟨2,1⟩ but has established epoch 1",
    );
}

#[test]
fn detects_delivery_that_skips_the_end_of_an_epoch() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.elect(S1, S2, 2);
    ensemble.write(S1, S2, z(2, 1));
    ensemble.join(S1, S3, 2);
    ensemble.assert_no_violation();
    // s3's tree is reset to ⟨1,1⟩ and continues with the new epoch.
    ensemble.report_restored(S3, z(1, 1));
    ensemble.report_applied(S3, z(2, 1), None, true);
    ensemble.assert_also_violates("global-primary-order");
    ensemble.assert_also_violates("total-order");
    ensemble.assert_violates("total-order", "its predecessor is ⟨1,2⟩");
}

#[test]
fn detects_a_broadcast_from_a_lagging_tree() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.elect(S1, S2, 2);
    ensemble.report_restored(S1, z(1, 1));
    let txn = ensemble.next_txn(S1, z(2, 1));
    ensemble.propose(S1, &txn);
    ensemble.assert_violates(
        "primary-integrity",
        "its tree is at ⟨1,1⟩, although ⟨1,2⟩ is committed",
    );
}

/// A later epoch already has commits. The deposed leader must still have applied the commits of the
/// epochs before its own.
#[test]
fn detects_a_deposed_leader_broadcasting_from_a_lagging_tree() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.elect(S1, S2, 2);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 3);
    ensemble.write(S2, S3, z(3, 1));
    ensemble.assert_no_violation();
    ensemble.report_restored(S1, z(1, 1));
    let txn = ensemble.next_txn(S1, z(2, 1));
    ensemble.note(S1, Note::Proposed { txn });
    ensemble.assert_violates(
        "primary-integrity",
        "s1 broadcasts ⟨2,1⟩ while its tree is at ⟨1,1⟩, although ⟨1,2⟩ is committed",
    );
}
