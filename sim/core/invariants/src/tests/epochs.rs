//! Tests of the epochs on disk.

use super::*;

#[test]
fn detects_a_decreasing_epoch() {
    let mut ensemble = TestEnsemble::new();
    ensemble.write_accepted_epoch(S1, 3);
    ensemble.write_accepted_epoch(S1, 2);
    ensemble.assert_violates(
        "epoch-monotonicity",
        "s1's acceptedEpoch decreases from 3 to 2",
    );
}

#[test]
fn detects_current_epoch_above_accepted_epoch() {
    let mut ensemble = TestEnsemble::new();
    ensemble.write_accepted_epoch(S1, 1);
    ensemble.write_current_epoch(S1, 2);
    ensemble.assert_violates(
        "epoch-monotonicity",
        "s1's acceptedEpoch 1 is below its currentEpoch 2",
    );
}

/// The log may be ahead of currentEpoch during synchronization and after a crash, but not after
/// ACK(NEWLEADER).
#[test]
fn a_log_ahead_of_its_epoch_is_allowed_until_newleader_is_acknowledged() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.join(S1, S3, 1);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.write(S2, S3, z(2, 1));
    ensemble.start_election(S1);
    ensemble.start_election(S3);
    ensemble.discover(S3, S1, 3);
    ensemble.send_diff(S3, S1, 3);
    let txn = Arc::new(Txn::new(z(2, 1), z(1, 2), &sample_payload()));
    ensemble.append(S1, &txn);
    ensemble.sync(S1);
    ensemble.crash(S1); // currentEpoch 1, log ⟨2,1⟩
    ensemble.boot(S1);
    ensemble.assert_no_violation();
    ensemble.ack_new_leader(S3, S1, 3);
    ensemble.assert_also_violates("epoch-monotonicity");
    ensemble.assert_violates("durability-before-ack", "currentEpoch on disk is 1");
}

#[test]
fn detects_a_transaction_of_an_unaccepted_epoch() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S2, z(2, 1));
    ensemble.append(S2, &txn);
    ensemble.assert_also_violates("epoch-monotonicity");
}

#[test]
fn detects_an_epoch_lost_in_a_crash() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S1, Observed::Crashed);
    let mut files = ensemble.files(S1);
    files.insert(
        FileName::CurrentEpoch,
        super::super::test_ensemble::encode_epoch_file(2, 0),
    );
    ensemble.checks.at_crash(zabsim_types::Time(0), S1, &files);
    ensemble.assert_violates("epoch-monotonicity", "after a crash they are 1 and 0");
}

/// After a restart, a wiped disk must keep new epochs like any other.
#[test]
fn detects_an_epoch_lost_in_a_crash_after_an_earlier_wipe() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.wipe(S3);
    ensemble.boot(S3);
    ensemble.write_accepted_epoch(S3, 1);
    ensemble.assert_no_violation();
    ensemble.crash(S3); // its files are still those of a blank disk
    ensemble.assert_violates("epoch-monotonicity", "s3 had acceptedEpoch 1");
}

mod promises {
    use super::*;

    /// s2 has promised epoch 1 to s1, and proposes it as its own.
    #[test]
    fn detects_a_leader_proposing_an_epoch_promised_to_another() {
        let mut ensemble = TestEnsemble::new();
        ensemble.discover(S1, S2, 1);
        ensemble.start_election(S2);
        ensemble.set_role(S2, PeerState::Leading, Phase::Discovery, 0, Some(S2));
        ensemble.assert_no_violation();
        ensemble.send(S2, S3, Message::LeaderInfo { epoch: Epoch(1) });
        ensemble.assert_violates(
            "epoch-promised-once",
            "s2 promises epoch 1 to s2 and counts toward its quorum, but already promised epoch 1 \
             to s1",
        );
    }

    #[test]
    fn detects_an_epoch_proposed_in_two_terms() {
        let mut ensemble = TestEnsemble::new();
        ensemble.set_role(S1, PeerState::Leading, Phase::Discovery, 0, Some(S1));
        ensemble.write_accepted_epoch(S1, 1);
        for learner in [S2, S3] {
            ensemble.send(S1, learner, Message::LeaderInfo { epoch: Epoch(1) });
        }
        ensemble.assert_no_violation();
        ensemble.start_election(S1);
        ensemble.set_role(S1, PeerState::Leading, Phase::Discovery, 0, Some(S1));
        ensemble.send(S1, S2, Message::LeaderInfo { epoch: Epoch(1) });
        ensemble.assert_violates("epoch-promised-once", "but already promised epoch 1 to s1");
    }

    /// A bit in the log is flipped, but the accepted epoch on disk is intact.
    #[test]
    fn detects_a_repeated_promise_despite_log_damage() {
        let mut ensemble = TestEnsemble::new();
        ensemble.discover(S1, S2, 1);
        ensemble.observe(S2, Observed::Damaged(Damage::Rot));
        ensemble.crash(S2);
        ensemble.boot(S2);
        ensemble.set_role(S3, PeerState::Leading, Phase::Discovery, 0, Some(S3));
        ensemble.write_accepted_epoch(S3, 1);
        ensemble.send(S3, S2, Message::LeaderInfo { epoch: Epoch(1) });
        ensemble.assert_no_violation();
        ensemble.ack_epoch(S3, S2, 1);
        ensemble.assert_violates("epoch-promised-once", "s2 promises epoch 1 to s3");
    }

    #[test]
    fn a_blank_disk_has_no_promises() {
        let mut ensemble = TestEnsemble::new();
        ensemble.discover(S1, S2, 1);
        ensemble.wipe(S2);
        ensemble.boot(S2);
        ensemble.set_role(S3, PeerState::Leading, Phase::Discovery, 0, Some(S3));
        ensemble.set_role(S2, PeerState::Following, Phase::Discovery, 0, Some(S3));
        ensemble.send_learner_info(S3, S2);
        ensemble.write_accepted_epoch(S3, 1);
        ensemble.send(S3, S2, Message::LeaderInfo { epoch: Epoch(1) });
        ensemble.write_accepted_epoch(S2, 1);
        ensemble.ack_epoch(S3, S2, 1);
        ensemble.assert_no_violation();
    }
}
