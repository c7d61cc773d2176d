//! Tests that each epoch has one leader, with a quorum.

use super::*;
use zab::PeerId;

/// s2 has already accepted epoch 1 from s1, but s3 wrongly counts s2's reply toward its quorum.
#[test]
fn detects_two_leaders_of_one_epoch() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S3, S2, 1);
    ensemble.send_diff(S3, S2, 1);
    ensemble.assert_violates("epoch-promised-once", "s2 promises epoch 1 to s3");
    ensemble.assert_also_reports("leadership", "s3 leads epoch 1, which s1 has led before");
}

#[test]
fn detects_an_epoch_reused_for_a_second_term() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.discover(S1, S2, 1);
    ensemble.send_diff(S1, S2, 1);
    ensemble.assert_violates("epoch-promised-once", "s1 promises epoch 1 to s1");
    ensemble.assert_also_reports("leadership", "for a second term");
}

#[test]
fn proposing_an_epoch_does_not_claim_it() {
    let mut ensemble = TestEnsemble::new();
    for leader in [S1, S2] {
        ensemble.set_role(
            leader,
            PeerState::Leading,
            Phase::Discovery,
            0,
            Some(leader),
        );
        ensemble.write_accepted_epoch(leader, 1);
        ensemble.send(leader, S3, Message::LeaderInfo { epoch: Epoch(1) });
    }
    ensemble.assert_no_violation();
}

/// s3 replies to a delayed LEADERINFO from an earlier term. The reply does not count, and does not
/// reset the current term's tally.
#[test]
fn a_reply_to_an_earlier_term_is_ignored() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.set_role(S1, PeerState::Leading, Phase::Discovery, 0, Some(S1));
    ensemble.set_role(S3, PeerState::Following, Phase::Discovery, 0, Some(S1));
    ensemble.send_learner_info(S1, S3);
    ensemble.write_accepted_epoch(S1, 2);
    ensemble.send(S1, S3, Message::LeaderInfo { epoch: Epoch(2) });
    ensemble.start_election(S1);
    ensemble.discover(S1, S2, 3);
    ensemble.write_accepted_epoch(S3, 2);
    ensemble.ack_epoch(S1, S3, 2);
    ensemble.send_diff(S1, S2, 3);
    ensemble.apply_diff(S1, S2, 3);
    ensemble.ack_new_leader(S1, S2, 3);
    ensemble.establish(S1, 3);
    ensemble.serve(S1, S2, 3);
    ensemble.assert_no_violation();
}

/// s2 replies with epoch −1, but s1 wrongly counts it toward the quorum.
#[test]
fn detects_a_leader_without_a_quorum_of_promises() {
    let mut ensemble = TestEnsemble::new();
    ensemble.set_role(S1, PeerState::Leading, Phase::Discovery, 0, Some(S1));
    ensemble.write_accepted_epoch(S1, 1);
    ensemble.send(S1, S2, Message::LeaderInfo { epoch: Epoch(1) });
    ensemble.write_accepted_epoch(S2, 1);
    ensemble.set_role(
        S2,
        PeerState::Following,
        Phase::Synchronization,
        1,
        Some(S1),
    );
    let message = Message::AckEpoch {
        last: Zxid::ZERO,
        current: None,
        floor: Zxid::ZERO,
    };
    ensemble.send(S2, S1, message);
    ensemble.write_current_epoch(S1, 1);
    ensemble.set_role(S1, PeerState::Leading, Phase::Synchronization, 1, Some(S1));
    ensemble.assert_no_violation();
    ensemble.send_diff(S1, S2, 1);
    ensemble.assert_violates(
        "leadership",
        "s1 sends NEWLEADER(1) to s2 with ACKEPOCH from s1, which is not a quorum",
    );
}

/// A server with a blank disk counts toward no quorum (ZOOKEEPER-2325).
#[test]
fn a_blank_servers_promise_does_not_count() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.wipe(S2);
    ensemble.boot(S2);
    ensemble.discover(S3, S2, 2);
    ensemble.assert_no_violation();
    ensemble.send_diff(S3, S2, 2);
    ensemble.assert_violates("leadership", "with ACKEPOCH from s3, which is not a quorum");
}

/// History and epoch are durable on two disks, but the follower has not acknowledged them.
#[test]
fn detects_establishment_without_a_quorum_of_acks() {
    let mut ensemble = TestEnsemble::new();
    ensemble.discover(S1, S2, 1);
    ensemble.send_diff(S1, S2, 1);
    ensemble.apply_diff(S1, S2, 1);
    ensemble.establish(S1, 1);
    ensemble.assert_violates(
        "leadership",
        "s1 has established epoch 1 with ACK(NEWLEADER) from s1, which is not a quorum",
    );
}

/// ZOOKEEPER-498: s2 alone is a quorum, and elects a server with weight 0.
#[test]
fn detects_a_leader_without_weight() {
    let with_s1_weight = |first| zab::QuorumConfig {
        rule: zab::QuorumRule::Hierarchical {
            groups: vec![[S1, S2, S3].map(|id| PeerId(id.0)).into()],
            weights: [(PeerId(1), first), (PeerId(2), 3), (PeerId(3), 1)].into(),
        },
        ..zab::QuorumConfig::majority([S1, S2, S3].map(|id| PeerId(id.0)))
    };
    let mut ensemble = TestEnsemble::with_quorum(with_s1_weight(1));
    ensemble.elect(S1, S2, 1);
    ensemble.assert_no_violation();
    let mut ensemble = TestEnsemble::with_quorum(with_s1_weight(0));
    ensemble.elect(S1, S2, 1);
    ensemble.assert_violates(
        "leadership",
        "s1 has established epoch 1, but has no voting weight in any configuration",
    );
}
