//! Tests of messages, stops and acknowledgments in the wrong phase.

use super::*;

#[test]
fn detects_an_illegal_message() {
    let mut ensemble = TestEnsemble::serving();
    let note = Note::IllegalMessage {
        message: "COMMIT",
        phase: Phase::Discovery,
        why: zab::IllegalMessage::NoSuchCut,
    };
    ensemble.note(S2, note);
    ensemble.assert_violates(
        "no-illegal-event",
        "s2 received COMMIT in phase Discovery: the truncation point is not in this log",
    );
}

/// The log thread's ACK overtakes the main thread's ACK(NEWLEADER) (ZOOKEEPER-4685).
#[test]
fn detects_an_ack_before_the_newleader_ack() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S3);
    ensemble.set_role(
        S3,
        PeerState::Following,
        Phase::Synchronization,
        1,
        Some(S1),
    );
    ensemble.send(S3, S1, Message::Ack { zxid: Zxid::ZERO });
    ensemble.assert_violates("no-illegal-event", "before it has acknowledged NEWLEADER");
}

/// A leader continues after a failed write (ZOOKEEPER-2247).
#[test]
fn detects_sending_after_a_failed_write() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S1, Observed::DiskFailed);
    ensemble.send(S1, S2, Message::Ping { round: 1 });
    ensemble.assert_violates(
        "no-illegal-event",
        "after a disk operation has failed; it must stop",
    );
}

#[test]
fn stopping_after_a_failed_write_is_legal() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S1, Observed::DiskFailed);
    ensemble.observe(S1, Observed::Fatal("fsync of log.0.1 failed"));
    ensemble.assert_no_violation();
    assert!(ensemble.evaluation_count("no-illegal-event") > 0);
}

/// A server stops itself without an external cause (ZOOKEEPER-4394, 2307).
#[test]
fn detects_stopping_without_a_cause() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S1, Observed::Fatal("COMMIT without a proposal"));
    ensemble.assert_violates(
        "no-illegal-event",
        "stops without a disk fault: COMMIT without a proposal",
    );
}

/// A blank server must join as a learner, not stop.
#[test]
fn detects_stopping_because_of_a_blank_disk() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.wipe(S2);
    ensemble.boot(S2);
    ensemble.observe(S2, Observed::Fatal("no snapshot"));
    ensemble.assert_violates("no-illegal-event", "stops without a disk fault");
}

#[test]
fn stopping_after_a_corrupt_read_is_legal() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.crash(S2);
    ensemble.observe(S2, Observed::Damaged(Damage::BadRead));
    ensemble.observe(S2, Observed::Booted);
    ensemble.observe(S2, Observed::Fatal("log.0.1: found checksum 0"));
    ensemble.assert_no_violation();
}

#[test]
fn detects_disk_use_after_a_failed_write() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S1, Observed::DiskFailed);
    ensemble.issue_disk_op(S1, |ticket| DiskOp::Sync { file: LOG, ticket });
    ensemble.assert_violates("no-illegal-event", "after a disk operation has failed");
}

/// The sender is checked even if the message is lost or its recipient ignores it.
#[test]
fn detects_a_message_that_the_senders_role_forbids() {
    type IllegalSend = fn(&mut TestEnsemble);
    let cases: [(IllegalSend, &str); 4] = [
        (
            |ensemble| ensemble.send(S3, S1, Message::Pong { round: 1 }),
            "s3 sends PONG to s1, which its role does not allow: Looking, in Election",
        ),
        (
            |ensemble| ensemble.send(S2, S1, Message::Ping { round: 1 }),
            "s2 sends PING to s1, which its role does not allow: Following s1, in Broadcast",
        ),
        (
            |ensemble| ensemble.send(S2, S3, Message::Ack { zxid: z(1, 2) }),
            "s2 sends ACK to s3, which its role does not allow: Following s1",
        ),
        (
            |ensemble| {
                ensemble.start_election(S2);
                ensemble.discover(S3, S2, 2);
                ensemble.send(S3, S2, Message::Ping { round: 1 });
            },
            "s3 sends PING to s2, which its role does not allow: Leading s3, in Synchronization",
        ),
    ];
    for (send_illegal, fragment) in cases {
        let mut ensemble = TestEnsemble::serving();
        send_illegal(&mut ensemble);
        ensemble.assert_violates("no-illegal-event", fragment);
    }
}

#[test]
fn detects_an_ack_of_an_unsent_newleader() {
    let mut ensemble = TestEnsemble::new();
    ensemble.discover(S1, S2, 1);
    ensemble.ack_new_leader(S1, S2, 1);
    ensemble.assert_also_reports(
        "no-illegal-event",
        "s2 acknowledges NEWLEADER(1), which s1 has not sent",
    );
}

#[test]
fn detects_sending_on_a_replaced_link() {
    let mut ensemble = TestEnsemble::serving();
    let send_on_link = |ensemble: &mut TestEnsemble, to, link| {
        let (link, message) = (zab::LinkId(link), &Message::UpToDate);
        ensemble.observe(S1, Observed::Sent { to, link, message });
    };
    send_on_link(&mut ensemble, S2, 5);
    send_on_link(&mut ensemble, S2, 6);
    send_on_link(&mut ensemble, S2, 6);
    ensemble.assert_no_violation();
    send_on_link(&mut ensemble, S2, 5);
    ensemble.assert_violates("no-illegal-event", "on a link that has been replaced");
}
