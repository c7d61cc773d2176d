//! Tests of the `sessions` check. Each test corrupts a legal run and expects a violation, or
//! verifies an exemption.

use crate::checks::testing::{Run, TestEnsemble, create, ephemeral, exists, report};
use crate::committed_log::TxnKind;
use zabsim_types::{ErrorCode, HistoryKind, ProcessId, Reply, ServerId, SessionChange, Zxid};

const NAME: &str = "sessions";

/// A legal run in which client 1 creates an ephemeral node and its session expires. Client 2 reads
/// the node before and after the expiry.
fn run() -> Run {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, ephemeral("/a/e"));
    ensemble.execute(1, exists("/a"));
    ensemble.execute(2, exists("/a/e"));
    ensemble.disconnect(1);
    ensemble.expire(1);
    ensemble.execute(2, exists("/a/e"));
    ensemble.finish()
}

fn detail(run: &Run) -> String {
    report(run, NAME).detail
}

#[test]
fn a_legal_session_is_accepted() {
    let report = report(&run(), NAME);
    assert!(report.ok(), "{}", report.detail);
    assert!(report.detail.contains("1 of them closed"));
}

/// A run in which `client`'s first successful read carries the zxid that closed client 1's session.
fn run_with_read_after_close(client: u32) -> Run {
    let mut run = run();
    let close = run.witness.txns.last().expect("the log is not empty").zxid;
    let own = run
        .history
        .iter_mut()
        .filter(|event| event.process == ProcessId(client));
    let zxid = own.into_iter().find_map(|event| match &mut event.kind {
        HistoryKind::Ok {
            zxid,
            result: Reply::Exists { .. },
            ..
        } => Some(zxid),
        _ => None,
    });
    *zxid.expect("the client has a read") = close;
    run
}

#[test]
fn an_ephemeral_does_not_outlive_its_session() {
    assert!(detail(&run_with_read_after_close(2)).contains("a node of session"));
}

#[test]
fn a_response_needs_a_live_session() {
    assert!(detail(&run_with_read_after_close(1)).contains("for session"));
}

/// A read-only server may respond after the session's end.
#[test]
fn a_read_only_server_may_serve_an_ended_session() {
    let mut run = run_with_read_after_close(1);
    let close = run.witness.txns.last().expect("the log is not empty").zxid;
    let first = run.history.iter().find(|e| e.process == ProcessId(1));
    let mut connected = first.expect("the client connects").clone();
    let HistoryKind::Session {
        change:
            SessionChange::Connected {
                reattached,
                read_only,
                ..
            },
    } = &mut connected.kind
    else {
        panic!("{connected:?}");
    };
    (*reattached, *read_only) = (true, true);
    let is_late =
        |kind: &HistoryKind| matches!(kind, HistoryKind::Ok { zxid, .. } if *zxid == close);
    let late = run.history.iter().position(|event| is_late(&event.kind));
    let late = late.expect("the client has a read");
    connected.time = run.history[late].time;
    run.history.insert(late, connected);
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
}

#[test]
fn a_session_does_nothing_after_its_end() {
    let mut run = run();
    run.append(1, create("/late"));
    assert!(!run.reports().iter().all(|report| report.ok()));
}

#[test]
fn a_reused_session_id_is_found() {
    let mut run = run();
    let mut again = run.witness.txns[0].clone();
    again.zxid = Zxid(
        run.witness
            .txns
            .last()
            .expect("the log is not empty")
            .zxid
            .0
            + 1,
    );
    run.witness.txns.push(again);
    assert!(detail(&run).contains("and again at"));
}

#[test]
fn a_reported_expiry_must_be_in_the_log() {
    let mut run = run();
    let mut notification = run.history[0].clone();
    notification.time = run.history.last().expect("the history is not empty").time;
    notification.process = ProcessId(2);
    notification.session = run.session_of(2);
    notification.kind = HistoryKind::Session {
        change: SessionChange::Expired,
    };
    run.history.push(notification);
    // A client may declare its session expired before the leader does. The log must contain the
    // close only if the run ended with a fault-free period.
    assert!(run.reports().iter().all(|report| report.ok()));
    run.options.quiet_end = true;
    assert!(detail(&run).contains("is expired"));
}

#[test]
fn a_session_ends_once() {
    let mut run = run();
    let mut again = run
        .witness
        .txns
        .last()
        .expect("the log is not empty")
        .clone();
    again.zxid = Zxid(again.zxid.0 + 1);
    run.witness.txns.push(again);
    assert!(detail(&run).contains("after it ended"), "{}", detail(&run));
    // It is legal for the leader to reject the second close.
    let last = run.witness.txns.last_mut().expect("the log is not empty");
    last.what = TxnKind::Error {
        code: ErrorCode::SessionExpired,
    };
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
    run.witness
        .txns
        .last_mut()
        .expect("the log is not empty")
        .what = TxnKind::Error {
        code: ErrorCode::NoNode,
    };
    assert!(!run.reports().iter().all(|report| report.ok()));
}

#[test]
fn an_event_after_the_session_ended_is_found() {
    let mut run = run();
    let last = run.witness.txns.last().expect("the log is not empty").zxid;
    let mut event = run.history[0].clone();
    event.time = run.history.last().expect("the history is not empty").time;
    event.session = run.witness.txns[0].session;
    event.kind = HistoryKind::Watch {
        zxid: Some(Zxid(last.0 + 1)),
        conn: 1,
        event: zabsim_types::WatchEvent {
            kind: zabsim_types::WatchKind::NodeCreated,
            path: "/a".into(),
        },
    };
    run.history.push(event);
    assert!(detail(&run).contains("had ended at"), "{}", detail(&run));
}

/// A run whose log has no transaction of client 2's session.
fn run_with_unlogged_session() -> Run {
    let mut run = run();
    let session = run.session_of(2);
    let txns = &mut run.witness.txns;
    txns.retain(|txn| txn.session != session);
    run
}

/// Appends an event in which client 2 resumes its session on `server`.
fn connect_again(run: &mut Run, server: u8, is_read_only: bool) {
    let (time, session) = (
        run.history.last().expect("the history is not empty").time,
        run.session_of(2),
    );
    let mut event = run.history[0].clone();
    (event.time, event.process, event.session) = (time, ProcessId(2), session);
    event.kind = HistoryKind::Session {
        change: SessionChange::Connected {
            server: ServerId(server),
            conn: 2,
            timeout_ms: 4_000,
            reattached: true,
            read_only: is_read_only,
        },
    };
    run.history.push(event);
}

#[test]
fn a_local_session_is_unlogged_and_stays_on_one_server() {
    let mut run = run_with_unlogged_session();
    assert!(
        detail(&run).contains("the log has no record of that"),
        "{}",
        detail(&run)
    );
    run.options.settings.local_sessions = true;
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
    // A read-only connection to another server is legal.
    connect_again(&mut run, 9, true);
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
    connect_again(&mut run, 9, false);
    assert!(detail(&run).contains("on s9"), "{}", detail(&run));
}

#[test]
fn a_provisional_session_stays_read_only_and_unlogged() {
    let mark_read_only = |run: &mut Run| {
        let session = run.session_of(2);
        let own = run.history.iter_mut().filter(|e| e.session == session);
        for event in own {
            if let HistoryKind::Session {
                change: SessionChange::Connected { read_only, .. },
            } = &mut event.kind
            {
                *read_only = true;
            }
        }
    };
    let mut run = run_with_unlogged_session();
    mark_read_only(&mut run);
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
    connect_again(&mut run, 1, false);
    assert!(detail(&run).contains("resumed it"), "{}", detail(&run));
    let mut run = super::tests::run();
    mark_read_only(&mut run);
    assert!(
        detail(&run).contains("without a quorum"),
        "{}",
        detail(&run)
    );
}

#[test]
fn read_only_mode_must_be_announced_on_connect() {
    let mut run = run();
    let make_not_read_only_error = |event: &mut zabsim_types::HistoryEvent| match event.kind {
        HistoryKind::Ok {
            id,
            zxid,
            xid,
            conn,
            ..
        } => {
            event.kind = HistoryKind::Fail {
                id,
                zxid,
                xid,
                conn,
                error: ErrorCode::NotReadOnly,
            };
            true
        }
        _ => false,
    };
    let client = ProcessId(1);
    let mut own = run.history.iter_mut().filter(|e| e.process == client);
    assert!(own.any(make_not_read_only_error));
    assert!(
        detail(&run).contains("was not notified"),
        "{}",
        detail(&run)
    );
}

#[test]
fn a_session_is_created_with_the_granted_timeout() {
    let mut run = run();
    let txns = run.witness.txns.iter_mut();
    let timeout = txns.into_iter().find_map(|txn| match &mut txn.what {
        TxnKind::CreateSession { timeout_ms } => Some(timeout_ms),
        _ => None,
    });
    *timeout.expect("a session is recorded") += 1;
    assert!(detail(&run).contains("was granted"), "{}", detail(&run));
}
