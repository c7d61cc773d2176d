//! Tests ZAB's message exchanges in specific situations. Most tests compare the exchanged messages
//! with a transcript in `snapshots/`.
//!
//! Upper-case words such as DIFF are the packet types of `zab::Message`. `Bus` simulates a whole
//! ensemble. `Solo` runs only s1, and the test sends the other servers' messages.
//!
//! A server is *blank* if its disk is new or was wiped. A follower *promises* an epoch by storing
//! it as acceptedEpoch and sending ACKEPOCH.
//!
//! Transcripts omit pings, election notifications and disk operations. Regenerate them with
//! `INSTA_UPDATE=always cargo test -p zab`.

use crate::common::solo::Solo;
use crate::common::{Bus, config, s};
use insta::assert_snapshot;
use std::sync::Arc;
use zab::{
    Config, Epoch, Message, PeerId, PeerSet, PeerState, QuorumConfig, QuorumRule, Txn, Zxid,
};

const SECOND_US: u64 = 1_000_000;

/// Returns three serving servers, with s3 leading epoch 1 and `txns` transactions committed
/// everywhere. The transcript starts after that.
fn three_servers(txns: u32, adjust: impl Fn(&mut Config)) -> Bus {
    let mut bus = Bus::majority(0, 3, adjust);
    bus.start_all();
    bus.settle();
    assert!(bus.nodes[&s(3)].leads(), "the highest id wins among equals");
    for _ in 0..txns {
        bus.propose();
        bus.run_for(20_000);
    }
    bus.settle();
    bus.transcript = Some(Vec::new());
    bus
}

/// Proposes `txns` transactions at the leader, and allows 20 ms for each to commit.
fn commit(bus: &mut Bus, txns: u32) {
    for _ in 0..txns {
        bus.propose().expect("there is a leader");
        bus.run_for(20_000);
    }
}

/// Partitions leader s3, makes it log `txns` proposals that no other server receives, and waits for
/// the failover to s2.
fn leave_uncommitted_proposals_on_s3(bus: &mut Bus, txns: u32) {
    bus.partition(s(1), s(3));
    bus.partition(s(2), s(3));
    for _ in 0..txns {
        bus.propose_at(s(3));
    }
    bus.run_until(10 * SECOND_US, "s2 leads without s3", |bus| {
        bus.nodes[&s(2)].leads()
    });
    bus.run_until(10 * SECOND_US, "s3 steps down", |bus| {
        !bus.nodes[&s(3)].leads()
    });
    bus.run_for(SECOND_US);
}

#[test]
fn three_new_servers_elect_a_leader_and_commit() {
    let mut bus = Bus::majority(0, 3, |_| {});
    bus.transcript = Some(Vec::new());
    bus.start_all();
    bus.settle();
    commit(&mut bus, 1);
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn an_up_to_date_follower_gets_an_empty_diff() {
    let mut bus = three_servers(2, |_| {});
    bus.crash(s(1));
    bus.start(s(1));
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn a_lagging_follower_gets_a_diff() {
    let mut bus = three_servers(2, |_| {});
    bus.crash(s(1));
    commit(&mut bus, 2);
    bus.take_transcript();
    bus.start(s(1));
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn a_diff_is_read_from_disk_if_memory_lacks_it() {
    let mut bus = three_servers(2, |config| {
        config.commit_log_count = 1;
        config.disk_diff_bytes_max = 10_000;
    });
    bus.crash(s(1));
    commit(&mut bus, 3);
    bus.take_transcript();
    bus.start(s(1));
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn a_follower_that_lags_too_far_gets_a_snapshot() {
    let mut bus = three_servers(2, |config| config.commit_log_count = 1);
    bus.crash(s(1));
    commit(&mut bus, 3);
    bus.take_transcript();
    bus.start(s(1));
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn a_former_leader_truncates_its_uncommitted_proposals() {
    let mut bus = three_servers(1, |_| {});
    leave_uncommitted_proposals_on_s3(&mut bus, 2);
    bus.take_transcript();
    bus.partitions.clear();
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn a_former_leader_truncates_and_then_receives_missed_commits() {
    let mut bus = three_servers(1, |_| {});
    leave_uncommitted_proposals_on_s3(&mut bus, 2);
    commit(&mut bus, 1);
    bus.take_transcript();
    bus.partitions.clear();
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn proposals_and_commits_arrive_during_synchronization() {
    let mut bus = three_servers(1, |_| {});
    bus.crash(s(1));
    commit(&mut bus, 1);
    bus.take_transcript();
    bus.start(s(1));
    // Wait until s1 has sent ACKEPOCH, then propose four transactions. The leader proposes the
    // first two before it receives that ACKEPOCH and sends the DIFF. It proposes the other two
    // while s1 is still synchronizing.
    bus.run_until(SECOND_US, "s1 has responded", |bus| {
        bus.nodes[&s(1)].peer().waiting_for().starts_with("DIFF")
    });
    for _ in 0..4 {
        bus.propose();
        bus.run_for(700);
    }
    bus.settle();
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn an_observer_receives_commits_as_inform_messages() {
    let mut quorum = QuorumConfig::majority([1, 2].map(PeerId));
    quorum.observers.insert(s(3));
    let mut bus = Bus::new(0, [1, 2, 3].map(|id| config(id, &quorum)));
    bus.start(s(1));
    bus.start(s(2));
    bus.run_until(SECOND_US, "s2 leads", |bus| bus.nodes[&s(2)].leads());
    commit(&mut bus, 1);
    bus.transcript = Some(Vec::new());
    bus.start(s(3));
    bus.settle();
    commit(&mut bus, 1);
    bus.settle();
    assert_eq!(bus.nodes[&s(3)].peer().role().state, PeerState::Observing);
    assert_snapshot!(bus.take_transcript());
}

/// The leader sends UPTODATE to a blank server only after a quorum of the other servers has
/// answered a new ping. The transcript shows that moment as `blank-proof`.
#[test]
fn a_wiped_server_rejoins_after_a_quorum_confirms_the_leader() {
    let mut bus = three_servers(2, |_| {});
    bus.crash(s(1));
    bus.wipe(s(1));
    bus.start(s(1));
    bus.settle();
    assert!(!bus.nodes[&s(1)].peer().is_blank());
    commit(&mut bus, 1);
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn a_blank_server_cannot_complete_a_quorum() {
    let mut bus = three_servers(2, |_| {});
    bus.crash(s(1));
    bus.crash(s(2));
    bus.wipe(s(1));
    bus.start(s(1));
    bus.run_for(20 * SECOND_US);
    assert!(
        !bus.nodes.values().any(|node| node.serves()),
        "s2 may have a newer history"
    );
    assert!(bus.nodes[&s(1)].peer().is_blank());
    bus.start(s(2));
    bus.settle();
}

#[test]
fn a_follower_takes_over_after_the_leader_crashes() {
    let mut bus = three_servers(1, |_| {});
    bus.crash(s(3));
    bus.run_until(10 * SECOND_US, "s2 leads", |bus| bus.nodes[&s(2)].leads());
    commit(&mut bus, 1);
    assert_snapshot!(bus.take_transcript());
}

#[test]
fn counter_rollover_ends_the_epoch() {
    let mut bus = three_servers(1, |config| config.counter_max = 2);
    assert_eq!(bus.nodes[&s(3)].peer().proposals_left(), 1);
    commit(&mut bus, 1);
    bus.settle();
    assert_eq!(bus.nodes[&s(3)].peer().proposals_left(), 2);
    assert_snapshot!(bus.take_transcript());
}

/// Follower s1 requests a plain `sync`. Leader s3 requests a quorum `sync`, which also waits until
/// a quorum has answered a ping. The oracle counts only the second kind.
#[test]
fn sync_requests_wait_for_earlier_proposals_to_commit() {
    let mut bus = three_servers(1, |_| {});
    bus.propose();
    bus.sync_at(s(1), false);
    bus.sync_at(s(3), true);
    bus.run_for(SECOND_US / 50);
    assert_eq!(bus.oracle.barriers_passed, 1);
    assert_snapshot!(bus.take_transcript());
}

/// Returns s1 after it has accepted epoch 2 from s3 and then lost the link.
fn server_that_promised_epoch_2() -> Solo {
    let mut solo = Solo::new(|_| {});
    let link = solo.follow(3, 0);
    solo.receive(link, Message::LeaderInfo { epoch: Epoch(2) });
    solo.input(zab::Input::LinkBroken { link });
    solo.take_transcript();
    solo
}

#[test]
fn a_follower_stores_a_higher_epoch_before_acknowledging_it() {
    let mut solo = server_that_promised_epoch_2();
    let link = solo.follow(2, 0);
    solo.receive(link, Message::LeaderInfo { epoch: Epoch(3) });
    assert_eq!(solo.peer.accepted_epoch(), Epoch(3));
    assert_snapshot!(solo.take_transcript());
}

/// The follower joins the second leader of epoch 2, but sends ACKEPOCH with the epoch −1. A
/// leader does not count such an ACKEPOCH toward its quorum.
#[test]
fn a_follower_does_not_promise_the_same_epoch_twice() {
    let mut solo = server_that_promised_epoch_2();
    let link = solo.follow(2, 0);
    solo.receive(link, Message::LeaderInfo { epoch: Epoch(2) });
    assert_snapshot!(solo.take_transcript());
}

#[test]
fn a_follower_rejects_a_leader_with_a_lower_epoch() {
    let mut solo = server_that_promised_epoch_2();
    let link = solo.follow(2, 0);
    solo.receive(link, Message::LeaderInfo { epoch: Epoch(1) });
    assert_eq!(solo.peer.accepted_epoch(), Epoch(2));
    assert_snapshot!(solo.take_transcript());
}

/// A follower must not acknowledge a history whose end is missing.
#[test]
fn newleader_after_an_incomplete_diff_is_illegal() {
    let follower_receives = |messages: &[Message]| {
        let mut solo = Solo::new(|_| {});
        let link = solo.follow(3, 0);
        solo.receive(link, Message::LeaderInfo { epoch: Epoch(2) });
        solo.receive(link, Message::Diff { to: z(1, 2) });
        for message in messages {
            solo.receive(link, message.clone());
        }
        solo.receive(link, Message::NewLeader { epoch: Epoch(2) });
        solo
    };
    let one = Arc::new(Txn::new(z(1, 1), Zxid::ZERO, b"x"));
    let two = Arc::new(Txn::new(z(1, 2), z(1, 1), b"x"));
    let mut history = vec![
        Message::Proposal(one),
        Message::Commit { zxid: z(1, 1) },
        Message::Proposal(two),
    ];
    for received in 0..=history.len() {
        let mut solo = follower_receives(&history[..received]);
        let expected_error = "the DIFF ended before its announced zxid";
        assert!(
            solo.take_transcript().contains(expected_error),
            "after {received} messages"
        );
        assert_eq!(solo.peer.current_epoch(), Epoch(0));
        assert_eq!(solo.peer.role().state, zab::PeerState::Looking);
    }
    history.push(Message::Commit { zxid: z(1, 2) });
    assert_eq!(follower_receives(&history).peer.current_epoch(), Epoch(2));
}

/// A follower must make the history durable, then write currentEpoch, and only then acknowledge
/// NEWLEADER and the proposals. The transcript shows that order.
#[test]
fn a_follower_stores_history_and_epoch_before_acknowledging() {
    let mut solo = Solo::new(|_| {});
    let link = solo.follow(3, 0);
    solo.receive(link, Message::LeaderInfo { epoch: Epoch(2) });
    solo.take_transcript();
    let txns: Vec<Arc<Txn>> = [(1, 1, Zxid::ZERO), (1, 2, z(1, 1)), (2, 1, z(1, 2))]
        .map(|(epoch, counter, prev)| Arc::new(Txn::new(z(epoch, counter), prev, b"x")))
        .into();
    solo.receive(link, Message::Diff { to: z(1, 2) });
    for txn in &txns {
        solo.receive(link, Message::Proposal(txn.clone()));
    }
    solo.receive(link, Message::Commit { zxid: z(1, 1) });
    solo.receive(link, Message::Commit { zxid: z(1, 2) });
    solo.receive(link, Message::NewLeader { epoch: Epoch(2) });
    solo.receive(link, Message::Commit { zxid: z(2, 1) });
    solo.receive(link, Message::UpToDate);
    assert_eq!(solo.peer.last_committed(), z(2, 1));
    assert_snapshot!(solo.take_transcript());
}

/// Returns the zxid ⟨`epoch`,`counter`⟩.
fn z(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}

/// Returns s1 as the elected leader, with its links from s2 and s3. The test sends the messages of
/// s2 and s3.
fn elected_leader() -> (Solo, [zab::LinkId; 2]) {
    let mut solo = Solo::new(|_| {});
    solo.lead();
    let links = [solo.accept_link_from(2), solo.accept_link_from(3)];
    (solo, links)
}

/// Returns the FOLLOWERINFO of a server whose acceptedEpoch is `accepted`.
fn follower_info(accepted: u32) -> Message {
    Message::LearnerInfo {
        accepted: Epoch(accepted),
        observer: false,
        blank: false,
        config: Zxid::ZERO,
    }
}

/// Returns the FOLLOWERINFO of a blank server.
fn blank_follower_info() -> Message {
    Message::LearnerInfo {
        accepted: Epoch(0),
        observer: false,
        blank: true,
        config: Zxid::ZERO,
    }
}

/// Returns the ACKEPOCH of a server whose currentEpoch is `current` and whose log ends at `last`.
fn ack_epoch(current: u32, last: Zxid) -> Message {
    Message::AckEpoch {
        last,
        current: Some(Epoch(current)),
        floor: Zxid::ZERO,
    }
}

/// Returns the ACKEPOCH of a server that had already promised the epoch. Its log ends at `last`.
fn repeated_ack_epoch(last: Zxid) -> Message {
    Message::AckEpoch {
        last,
        current: None,
        floor: Zxid::ZERO,
    }
}

#[test]
fn the_leader_does_not_count_a_repeated_promise() {
    let (mut solo, [s2, s3]) = elected_leader();
    solo.receive(s2, follower_info(4));
    assert_eq!(solo.peer.accepted_epoch(), Epoch(5));
    solo.receive(s2, repeated_ack_epoch(Zxid::ZERO));
    assert_eq!(
        solo.peer.current_epoch(),
        Epoch(0),
        "s1 alone is not a quorum"
    );
    solo.receive(s3, follower_info(0));
    solo.receive(s3, ack_epoch(0, Zxid::ZERO));
    assert_eq!(solo.peer.current_epoch(), Epoch(5));
    // s2 is synchronized like any other learner, and its ACK of NEWLEADER counts.
    solo.receive(s2, Message::AckNewLeader { epoch: Epoch(5) });
    assert_eq!(solo.peer.role().phase, zab::Phase::Broadcast);
}

#[test]
fn the_leader_stops_if_no_higher_epoch_exists() {
    let (mut solo, [s2, _]) = elected_leader();
    let effects = solo.receive(s2, follower_info(u32::MAX));
    let Some(zab::Effect::Fatal { reason }) = effects.last() else {
        panic!("{effects:?}");
    };
    assert!(reason.contains("none left to lead"), "{reason}");
    assert_eq!(solo.peer.accepted_epoch(), Epoch(0));
}

#[test]
fn the_leader_counts_a_blank_server_toward_no_quorum() {
    let (mut solo, [s2, s3]) = elected_leader();
    solo.receive(s2, blank_follower_info());
    assert_eq!(
        solo.peer.accepted_epoch(),
        Epoch(0),
        "no quorum has sent FOLLOWERINFO"
    );
    solo.receive(s3, follower_info(0));
    solo.receive(s2, ack_epoch(0, Zxid::ZERO));
    assert_eq!(
        solo.peer.current_epoch(),
        Epoch(0),
        "no quorum has sent ACKEPOCH"
    );
    solo.receive(s3, ack_epoch(0, Zxid::ZERO));
    solo.receive(s2, Message::AckNewLeader { epoch: Epoch(1) });
    assert_eq!(
        solo.peer.role().phase,
        zab::Phase::Synchronization,
        "no quorum has the history"
    );
    solo.receive(s3, Message::AckNewLeader { epoch: Epoch(1) });
    assert_eq!(solo.peer.role().phase, zab::Phase::Broadcast);
    // Only the pong from s3 proves that s1 still leads. The blank server's own pong does not.
    solo.take_transcript();
    solo.receive(s2, Message::Pong { round: 1 });
    assert!(!solo.take_transcript().contains("UPTODATE"));
    solo.receive(s3, Message::Pong { round: 1 });
    assert!(solo.take_transcript().contains("s1 → s2  UPTODATE"));
}

#[test]
fn learner_ahead_of_an_unestablished_leader_is_dropped() {
    let (mut solo, [s2, s3]) = elected_leader();
    solo.receive(s2, follower_info(1));
    solo.receive(s2, ack_epoch(0, Zxid::ZERO));
    assert_eq!(solo.peer.role().phase, zab::Phase::Synchronization);
    // A quorum has promised the epoch, but it is not established yet.
    solo.receive(s3, follower_info(1));
    solo.take_transcript();
    solo.receive(s3, ack_epoch(1, z(1, 1)));
    assert!(solo.take_transcript().contains("* ahead-of-leader"));
}

#[test]
fn proposal_ack_before_newleader_ack_is_illegal() {
    let (mut solo, [s2, _]) = elected_leader();
    solo.receive(s2, follower_info(0));
    solo.receive(s2, ack_epoch(0, Zxid::ZERO));
    solo.take_transcript();
    solo.receive(s2, Message::Ack { zxid: z(1, 1) });
    assert!(solo.take_transcript().contains("refuses ACK"));
}

#[test]
fn the_leader_discards_the_acks_of_a_follower_that_reconnects() {
    let (mut solo, [s2, _]) = elected_leader();
    solo.receive(s2, follower_info(0));
    solo.receive(s2, ack_epoch(0, Zxid::ZERO));
    solo.receive(s2, Message::AckNewLeader { epoch: Epoch(1) });
    solo.disk_is_stuck = true;
    let payload = || b"x"[..].into();
    solo.input(zab::Input::Propose {
        zxid: z(1, 1),
        payload: payload(),
    });
    solo.input(zab::Input::Propose {
        zxid: z(1, 2),
        payload: payload(),
    });
    // s2 has both proposals on disk, and s1 has neither. Then s2 reconnects and is truncated to the
    // commit point.
    solo.receive(s2, Message::Ack { zxid: z(1, 2) });
    let new_link = solo.accept_link_from(2);
    solo.receive(new_link, follower_info(1));
    solo.receive(new_link, repeated_ack_epoch(z(1, 2)));
    assert!(solo.take_transcript().contains("TRUNC to ⟨0,0⟩"));
    solo.release_disk();
    assert_eq!(
        solo.peer.last_committed(),
        Zxid::ZERO,
        "s2 has nothing on disk any more"
    );
    solo.receive(new_link, Message::AckNewLeader { epoch: Epoch(1) });
    solo.receive(new_link, Message::Ack { zxid: z(1, 1) });
    assert_eq!(solo.peer.last_committed(), z(1, 1));
}

fn majority_of(ids: impl IntoIterator<Item = u8>) -> QuorumConfig {
    QuorumConfig::majority(ids.into_iter().map(PeerId))
}

/// Non-members follow without a vote. From the reconfiguration on, commits need both quorums.
#[test]
fn a_reconfiguration_adds_two_voters() {
    let mut bus = Bus::with_joiners(0, 3, 2);
    bus.start_all();
    bus.settle();
    commit(&mut bus, 1);
    bus.settle();
    bus.transcript = Some(Vec::new());
    bus.reconfigure(majority_of(1..=5))
        .expect("the new voters are synchronized");
    bus.settle();
    commit(&mut bus, 1);
    bus.settle();
    assert_snapshot!(bus.take_transcript());
    for node in bus.nodes.values() {
        assert_eq!(
            node.peer().membership().active().quorum(),
            &majority_of(1..=5)
        );
    }
}

/// A removed leader commits the reconfiguration and designates its successor, without an election.
#[test]
fn a_removed_leader_transfers_leadership() {
    let mut bus = three_servers(1, |_| {});
    bus.reconfigure(majority_of([1, 2]))
        .expect("the new voters are synchronized");
    bus.settle();
    commit(&mut bus, 1);
    bus.settle();
    assert_snapshot!(bus.take_transcript());
    assert!(bus.nodes[&s(2)].leads());
    assert!(bus.nodes[&s(3)].serves(), "it follows without a vote");
}

/// The leader crashes after its followers have logged a reconfiguration. The next leader needs both
/// quorums, and commits the reconfiguration with its initial history.
#[test]
fn a_pending_reconfiguration_survives_a_leader_crash() {
    let mut bus = Bus::with_joiners(0, 3, 2);
    bus.start_all();
    bus.settle();
    commit(&mut bus, 1);
    bus.settle();
    bus.reconfigure(majority_of([2, 4, 5]))
        .expect("the new voters are synchronized");
    let logged = |bus: &Bus| {
        [1, 2, 4].iter().all(|id| {
            let membership = bus.nodes[&s(*id)].peer().membership();
            membership.pending().is_some()
        })
    };
    bus.run_until(SECOND_US, "the followers log the reconfiguration", logged);
    bus.crash(s(3));
    bus.transcript = Some(Vec::new());
    bus.run_until(10 * SECOND_US, "the other servers continue", |bus| {
        bus.nodes.values().any(|node| node.leads())
    });
    bus.start(s(3));
    bus.settle();
    assert_snapshot!(bus.take_transcript());
    for node in bus.nodes.values() {
        let membership = node.peer().membership();
        assert_eq!(membership.active().quorum(), &majority_of([2, 4, 5]));
        assert_eq!(membership.pending(), None);
    }
}

/// Returns a configuration with the groups `a` and `b`. A quorum needs more than half of the weight
/// of each group. The voter `a[0]` has weight 2, and all others have weight 1.
fn two_groups(a: [u8; 2], b: [u8; 2]) -> QuorumConfig {
    let mut quorum = majority_of([a, b].concat());
    quorum.rule = QuorumRule::Hierarchical {
        groups: [a, b].map(|pair| pair.map(s).into()).into(),
        weights: [(s(a[0]), 2)].into(),
    };
    quorum
}

/// A hierarchical reconfiguration stays pending until quorums of both the old and the new
/// configuration are running.
#[test]
fn hierarchical_reconfiguration_needs_both_quorums() {
    // The old configuration needs s1, s3 and s4. The new one needs s5, s2 and s3.
    let (old, new) = (two_groups([1, 2], [3, 4]), two_groups([5, 4], [2, 3]));
    let quorum = |config: &QuorumConfig, ids: &[u8]| {
        config.is_quorum(ids.iter().map(|id| s(*id)).collect::<PeerSet>())
    };
    for (down, has_old_quorum, has_new_quorum) in [
        (None, true, true),
        (Some(2), true, false),
        (Some(5), true, false),
        (Some(1), false, true),
    ] {
        let up: Vec<u8> = (1..=5).filter(|id| Some(*id) != down).collect();
        assert_eq!(
            (quorum(&old, &up), quorum(&new, &up)),
            (has_old_quorum, has_new_quorum)
        );
        let mut bus = Bus::new(0, (1..=5).map(|id| config(id, &old)));
        bus.start_all();
        bus.settle();
        commit(&mut bus, 1);
        bus.settle();
        assert!(
            bus.nodes[&s(4)].leads(),
            "the voter with the highest ID leads"
        );
        let zxid = bus
            .reconfigure(new.clone())
            .expect("the new voters are synchronized");
        if let Some(id) = down {
            bus.crash(s(id));
        }
        bus.run_for(20 * SECOND_US);
        let membership = bus.nodes[&s(4)].peer().membership();
        let is_active = membership.active().version() == zxid;
        assert_eq!(
            is_active,
            has_old_quorum && has_new_quorum,
            "without {down:?}"
        );
        if let Some(id) = down {
            let pending = membership.pending().map(|config| config.version());
            assert_eq!(pending, Some(zxid), "without {down:?}");
            bus.start(s(id));
        }
        bus.settle();
        for node in bus.nodes.values() {
            assert_eq!(node.peer().membership().active().quorum(), &new);
        }
    }
}

/// Only a leader accepts a reconfiguration. It needs a synchronized quorum of the new voters, and
/// no other reconfiguration in progress.
#[test]
fn reconfiguration_is_refused_if_in_progress_or_without_a_quorum() {
    use zab::ReconfigureRefusal::{InProgress, NoQuorum, NotLeading};
    let mut bus = three_servers(0, |_| {});
    let refusal = |bus: &mut Bus, ids: &[u8]| {
        let voters = majority_of(ids.iter().copied());
        bus.reconfigure(voters)
            .expect_err("the reconfiguration is rejected")
    };
    assert_eq!(refusal(&mut bus, &[1, 4, 5]), NoQuorum);
    let not_leading = bus.nodes[&s(1)].peer().may_reconfigure(&majority_of([1]));
    assert_eq!(not_leading, Err(NotLeading));
    bus.reconfigure(majority_of([1, 2]))
        .expect("the new voters are synchronized");
    assert_eq!(refusal(&mut bus, &[1, 2, 3]), InProgress);
}
