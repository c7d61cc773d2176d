//! Tests of commit and history consistency during synchronization.

use super::*;
use zabsim_types::ServerId;

/// A follower acknowledges NEWLEADER while its tree lags (ZOOKEEPER-3023).
#[test]
fn detects_a_newleader_ack_before_the_diff_is_applied() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    ensemble.discover(S2, S3, 2);
    ensemble.send_diff(S2, S3, 2);
    ensemble.apply_diff(S2, S3, 2);
    ensemble.report_restored(S3, Zxid::ZERO); // as if nothing had been applied
    ensemble.ack_new_leader(S2, S3, 2);
    ensemble.assert_violates(
        "commit-consistency",
        "while its tree is at ⟨0,0⟩; s2 synchronized it up to ⟨1,2⟩",
    );
}

#[test]
fn detects_serving_uncommitted_state() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.start_election(S1);
    ensemble.set_role(
        S1,
        PeerState::Following,
        Phase::Synchronization,
        1,
        Some(S2),
    );
    ensemble.set_role(S1, PeerState::Following, Phase::Broadcast, 1, Some(S2));
    ensemble.assert_violates("commit-consistency", "begins to serve with a tree at ⟨1,3⟩");
}

/// s3 serves before it has applied a commit from its synchronization (ZOOKEEPER-2807).
#[test]
fn detects_serving_before_commits_are_applied() {
    for applied in [false, true] {
        let mut ensemble = TestEnsemble::serving();
        ensemble.synchronize(S1, S3, 1);
        let txn = ensemble.next_txn(S1, z(1, 3));
        ensemble.propose(S1, &txn);
        ensemble.log_and_ack(S1, S2, &txn);
        ensemble.log_and_ack(S1, S3, &txn);
        ensemble.sync(S1);
        ensemble.commit(S1, S2, z(1, 3));
        ensemble.send(S1, S3, Message::Commit { zxid: z(1, 3) });
        if applied {
            ensemble.apply(S3, false);
        }
        ensemble.serve(S1, S3, 1);
        match applied {
            true => ensemble.assert_no_violation(),
            false => ensemble.assert_violates(
                "commit-consistency",
                "s1 had announced commits up to ⟨1,3⟩ before UPTODATE",
            ),
        }
    }
}

/// s1's uncommitted tail should have been truncated (ZOOKEEPER-2845, 1154).
#[test]
fn detects_a_stale_tail_after_a_diff() {
    let mut ensemble = TestEnsemble::serving();
    let stale = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &stale);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.start_election(S1);
    ensemble.join(S2, S1, 2);
    ensemble.assert_violates(
        "history-consistency",
        "s1 follows s2 in epoch 2 with ⟨1,3⟩ in its log",
    );
}

#[test]
fn a_truncated_stale_tail_is_not_a_violation() {
    let mut ensemble = TestEnsemble::serving();
    let stale = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &stale);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.start_election(S1);
    ensemble.truncate(S1, 2);
    ensemble.note(S1, Note::Truncated { to: z(1, 2) });
    ensemble.report_restored(S1, z(1, 2));
    ensemble.join(S2, S1, 2);
    ensemble.assert_no_violation();
}

/// A leader may broadcast a transaction before it appends the transaction to its own log.
#[test]
fn a_follower_may_log_before_its_leader() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.note(S1, Note::Proposed { txn: txn.clone() });
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.assert_no_violation();
}

/// A quorum need not include the leader's own disk.
#[test]
fn a_leader_may_commit_before_it_logs() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.join(S1, S3, 1);
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.note(S1, Note::Proposed { txn: txn.clone() });
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.log_and_ack(S1, S3, &txn);
    ensemble.note(S1, Note::Committed { zxid: z(1, 3) });
    ensemble.send(S1, S2, Message::Commit { zxid: z(1, 3) });
    ensemble.note(S2, Note::Committed { zxid: z(1, 3) });
    ensemble.apply(S2, true);
    ensemble.append(S1, &txn);
    ensemble.sync(S1);
    ensemble.apply(S1, true);
    ensemble.write(S1, S2, z(1, 4));
    ensemble.assert_no_violation();
}

/// The follower misses a transaction (ZOOKEEPER-962, 4925).
#[test]
fn detects_a_gap_in_a_log() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.write(S1, S2, z(1, 3));
    ensemble.join(S1, S3, 1);
    let missed = ensemble.next_txn(S1, z(1, 4));
    ensemble.propose(S1, &missed);
    let txn = ensemble.next_txn(S1, z(1, 5));
    ensemble.propose(S1, &txn);
    ensemble.append(S3, &txn);
    ensemble.assert_violates(
        "history-consistency",
        "s3 appends ⟨1,5⟩ after ⟨1,3⟩; its predecessor is ⟨1,4⟩",
    );
}

/// ⟨1,3⟩ is below the last committed zxid, but was never committed.
#[test]
fn a_zxid_below_the_last_commit_may_be_uncommitted() {
    let mut ensemble = TestEnsemble::serving();
    let stale = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &stale);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.write(S2, S3, z(2, 1));
    ensemble.assert_no_violation();
    ensemble.note(S3, Note::Committed { zxid: z(2, 1) });
    ensemble.start_election(S1);
    ensemble.note(S1, Note::Committed { zxid: z(1, 3) });
    ensemble.assert_violates(
        "commit-consistency",
        "s1 treats ⟨1,3⟩ as committed, but no leader has committed it; the last commit is ⟨2,1⟩",
    );
}

/// The divergent transaction is in a snapshot rather than a log entry (ZOOKEEPER-2832, 1558).
#[test]
fn detects_a_stale_snapshot_after_a_diff() {
    let mut ensemble = TestEnsemble::serving();
    let stale = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &stale);
    ensemble.sync(S1);
    let (generation, zxid) = (1, z(1, 3));
    ensemble.complete_disk_op(S1, |ticket| DiskOp::Rename {
        from: FileName::SnapshotPart { generation, zxid },
        to: FileName::Snapshot { generation, zxid },
        ticket,
    });
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.set_role(S1, PeerState::Following, Phase::Discovery, 0, Some(S2));
    ensemble.send_learner_info(S2, S1);
    ensemble.send(S2, S1, Message::LeaderInfo { epoch: Epoch(2) });
    ensemble.write_accepted_epoch(S1, 2);
    ensemble.ack_epoch(S2, S1, 2);
    ensemble.send_diff(S2, S1, 2);
    ensemble.write_current_epoch(S1, 2);
    ensemble.report_restored(S1, z(1, 3));
    ensemble.assert_no_violation();
    ensemble.ack_new_leader(S2, S1, 2);
    ensemble.assert_violates(
        "history-consistency",
        "s1 follows s2 in epoch 2 with ⟨1,3⟩ in its log, which is not in the leader's log (last \
         zxid ⟨1,2⟩)",
    );
}

/// s1 rejoins with the uncommitted ⟨1,3⟩ in its log. That is a violation, because the leader's
/// snapshot at ⟨2,1⟩ lacks ⟨1,3⟩ despite its higher zxid.
#[test]
fn a_snapshot_does_not_contain_every_lower_zxid() {
    let mut ensemble = TestEnsemble::serving();
    let stale = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &stale);
    ensemble.sync(S1);
    ensemble.start_election(S2);
    ensemble.elect(S2, S3, 2);
    ensemble.write(S2, S3, z(2, 1));
    let (generation, zxid) = (1, z(2, 1));
    ensemble.complete_disk_op(S2, |ticket| DiskOp::Rename {
        from: FileName::SnapshotPart { generation, zxid },
        to: FileName::Snapshot { generation, zxid },
        ticket,
    });
    ensemble.start_election(S1);
    ensemble.assert_no_violation();
    ensemble.set_role(S1, PeerState::Following, Phase::Discovery, 0, Some(S2));
    ensemble.send_learner_info(S2, S1);
    ensemble.send(S2, S1, Message::LeaderInfo { epoch: Epoch(2) });
    ensemble.write_accepted_epoch(S1, 2);
    ensemble.ack_epoch(S2, S1, 2);
    ensemble.send(S2, S1, Message::Diff { to: z(1, 2) });
    ensemble.send(S2, S1, Message::NewLeader { epoch: Epoch(2) });
    ensemble.write_current_epoch(S1, 2);
    ensemble.assert_no_violation();
    ensemble.ack_new_leader(S2, S1, 2);
    ensemble.assert_violates("history-consistency", "with ⟨1,3⟩ in its log");
}

/// s3 receives ⟨1,3⟩ by SNAP from a leader that is never established. It then leads without a log
/// entry for that zxid.
#[test]
fn an_initial_history_may_exist_only_in_a_snapshot() {
    let mut ensemble = TestEnsemble::serving();
    let txn = ensemble.next_txn(S1, z(1, 3));
    ensemble.propose(S1, &txn);
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.discover(S1, S3, 2);
    sync_by_snapshot(&mut ensemble, S1, S3, 2);
    ensemble.crash(S1);
    ensemble.start_election(S3);
    ensemble.discover(S3, S2, 3);
    sync_by_snapshot(&mut ensemble, S3, S2, 3);
    let established = Note::Established {
        epoch: Epoch(3),
        history: z(1, 3),
    };
    ensemble.note(S3, established);
    ensemble.set_role(S3, PeerState::Leading, Phase::Broadcast, 3, Some(S3));
    ensemble.send(S3, S2, Message::UpToDate);
    ensemble.note(S2, Note::Committed { zxid: z(1, 3) });
    ensemble.assert_no_violation();
}

/// A synchronization by SNAP up to ⟨1,3⟩, with the follower's ACK(NEWLEADER).
fn sync_by_snapshot(ensemble: &mut TestEnsemble, leader: ServerId, follower: ServerId, epoch: u32) {
    let (generation, zxid) = (1, z(1, 3));
    ensemble.send(
        leader,
        follower,
        Message::Snap {
            zxid,
            membership: initial_membership(),
        },
    );
    let new_leader = Message::NewLeader {
        epoch: Epoch(epoch),
    };
    ensemble.send(leader, follower, new_leader);
    ensemble.report_restored(follower, zxid);
    ensemble.complete_disk_op(follower, |ticket| DiskOp::Rename {
        from: FileName::SnapshotPart { generation, zxid },
        to: FileName::Snapshot { generation, zxid },
        ticket,
    });
    ensemble.write_current_epoch(follower, epoch);
    ensemble.ack_new_leader(leader, follower, epoch);
}
