//! Tests that only broadcast, committed transactions are delivered, each once.

use super::*;

#[test]
fn detects_delivery_without_a_broadcast() {
    let mut ensemble = TestEnsemble::serving();
    let unproposed = ensemble.next_txn(S1, z(1, 3));
    for id in [S1, S2] {
        ensemble.append(id, &unproposed);
        ensemble.sync(id);
    }
    ensemble.commit(S1, S2, z(1, 3));
    ensemble.assert_violates(
        "integrity",
        "s1 delivers ⟨1,3⟩, which no leader ever broadcast",
    );
}

#[test]
fn detects_duplicate_delivery() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.report_applied(S2, z(1, 2), None, true);
    ensemble.assert_violates("integrity", "each transaction is delivered once");
}

#[test]
fn detects_delivery_before_the_commit_is_known() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.apply(S1, true);
    ensemble.assert_violates("integrity", "its commit point is ⟨1,2⟩");
}

#[test]
fn replay_is_not_delivery() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.crash(S2);
    ensemble.boot(S2);
    ensemble.assert_no_violation();
}

/// A *draining* server has left its role and is emptying its queues before the next election. It
/// delivers only what it knows to be committed, and replays the rest.
#[test]
fn detects_uncommitted_delivery_while_draining() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.set_role(S2, PeerState::Looking, Phase::Draining, 0, None);
    ensemble.report_applied(S2, z(1, 3), None, true);
    ensemble.assert_violates(
        "integrity",
        "s2 delivers ⟨1,3⟩ as committed, but its commit point is ⟨1,2⟩",
    );
}

#[test]
fn a_draining_server_may_deliver_earlier_commits() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.note(S1, Note::Committed { zxid: z(1, 3) });
    ensemble.note(S2, Note::Committed { zxid: z(1, 3) });
    let before = ensemble.evaluation_count("agreement");
    ensemble.set_role(S2, PeerState::Looking, Phase::Draining, 0, None);
    ensemble.report_applied(S2, z(1, 3), None, true);
    ensemble.assert_no_violation();
    assert_eq!(
        ensemble.evaluation_count("agreement"),
        before + 1,
        "counted as a normal delivery"
    );
}

/// Before UPTODATE, a learner does not know that its leader is established.
#[test]
fn detects_delivery_before_the_leader_is_known_to_be_established() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.apply_diff(S2, S3, 2);
    ensemble.assert_no_violation();
    ensemble.report_applied(S3, z(1, 2), None, true);
    ensemble.assert_violates("integrity", "s3 delivers ⟨1,2⟩ as committed");
}
