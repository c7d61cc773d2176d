//! Tests the checks of what servers do on their own initiative: expiring, admitting and upgrading
//! sessions, and removing containers and TTL nodes. The leader is s1, and a tick lasts one second.
//! The client has session 7.

use super::clients::{
    CONN, SESSION_TIMER, attach, connect_request, connect_response, expire_session, observe_client,
    set_clock_ms,
};
use super::ephemerals::create_ephemeral;
use super::*;
use crate::ServiceFacts;
use std::collections::BTreeMap;
use zabsim_server::{ConnId, InitialState, Owner};
use zabsim_types::{
    Acl, ClientFrame, ConnectReply, ConnectRequest, CreateMode, ErrorCode, Op, Perms, ServerFrame,
    ServerId, Stat, Xid,
};

const SESSION: SessionId = SessionId(7);

/// The session ID in a delete that the leader issues itself, which means no session.
const LEADER: i64 = 0;

/// A serving ensemble that sweeps every five seconds, with the settings that `change` makes.
fn ensemble_with(change: impl FnOnce(&mut ServiceFacts)) -> TestEnsemble {
    let mut service = ServiceFacts {
        sweep_interval_ms: 5_000,
        ..ServiceFacts::default()
    };
    change(&mut service);
    let mut ensemble = TestEnsemble::serving();
    ensemble.checks = ensemble.checks.clone().with_service(service);
    ensemble
}

/// Commits a transaction that s1 prepares at `time_ms` on its clock.
fn commit(ensemble: &mut TestEnsemble, time_ms: i64, session: i64, body: TxnBody) {
    let txn = zabsim_server::Txn {
        session: SessionId(session),
        conn: CONN,
        cxid: Xid(0),
        time_ms,
        body,
        counts: Vec::new(),
    };
    let prev = ensemble.tail(S1);
    let txn = Arc::new(Txn::new(Zxid(prev.0 + 1), prev, &txn.encode()));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.commit(S1, S2, txn.zxid);
}

/// Fires the session timer of `leader` at each of `times_ms`, while the ensemble is idle.
fn idle_ticks(ensemble: &mut TestEnsemble, leader: ServerId, times_ms: &[u64]) {
    for ms in times_ms {
        set_clock_ms(ensemble, leader, *ms);
        // An `Idles` event needs a connection. Use an unknown one, so that the event triggers no
        // check of pending requests.
        observe_client(ensemble, leader, ClientEvent::Idles(ConnId(99), false));
        observe_client(ensemble, leader, SESSION_TIMER);
    }
}

/// An ensemble in which session 7 is open, with a timeout of one second and a client on s2.
fn ensemble_with_session() -> TestEnsemble {
    let mut ensemble = ensemble_with(|_| {});
    create_session(&mut ensemble);
    attach(&mut ensemble, S2, 7);
    ensemble
}

/// Commits the creation of session 7 with a timeout of one second.
fn create_session(ensemble: &mut TestEnsemble) {
    commit(ensemble, 0, 7, TxnBody::CreateSession { timeout_ms: 1_000 });
}

/// Closes session 7 as an operator would, which deletes the nodes in `ephemerals`.
fn close_session(ensemble: &mut TestEnsemble, ephemerals: &[&str]) {
    observe_client(ensemble, S1, ClientEvent::Ends(SESSION));
    let ephemerals = ephemerals.iter().map(|path| (*path).into()).collect();
    commit(ensemble, 0, 7, TxnBody::CloseSession { ephemerals });
}

/// Makes s2 report session 7 as active, and delivers the report to s1.
fn report_activity(ensemble: &mut TestEnsemble) {
    // The server's encoding of a `Touch` message with one session and its timeout.
    let (count, timeout_ms) = (1_u32.to_be_bytes(), 1_000_u32.to_be_bytes());
    let payload = [b"A\x01", &count[..], &SESSION.0.to_be_bytes(), &timeout_ms].concat();
    assert_eq!(zabsim_server::live_sessions(&payload), [SESSION]);
    let report = Message::App(payload.into());
    ensemble.send(S2, S1, report.clone());
    observe_client(ensemble, S1, ClientEvent::Told(&report));
}

/// A correct run in which a local session is upgraded and resumed, and a TTL node is removed.
pub(super) fn correct_run() -> TestEnsemble {
    let mut ensemble = ensemble_with_local_create(true, CreateMode::Ephemeral);
    create_session(&mut ensemble);
    send_connect_request(&mut ensemble, S2, [0; 16]);
    respond(&mut ensemble, S2, Admission::Accepted);
    commit(&mut ensemble, 0, 7, create("/t", TTL));
    idle_ticks(&mut ensemble, S1, &[1_000, 2_000]);
    commit(&mut ensemble, 2_000, LEADER, delete("/t"));
    ensemble
}

#[test]
fn detects_a_session_that_never_expires() {
    let mut ensemble = ensemble_with_session();
    idle_ticks(&mut ensemble, S1, &[10_000, 11_999, 12_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[13_000]);
    ensemble.assert_violates("session-expiry", "keeps session 0x7 open after 2000 ms");
}

#[test]
fn detects_an_expiry_that_never_becomes_a_transaction() {
    for is_closed in [true, false] {
        let mut ensemble = ensemble_with_session();
        idle_ticks(&mut ensemble, S1, &[10_000, 12_000]);
        expire_session(&mut ensemble, S1);
        if is_closed {
            close_session(&mut ensemble, &[]);
        }
        idle_ticks(&mut ensemble, S1, &[13_000]);
        assert_eq!(ensemble.checks.is_violated(), !is_closed);
    }
}

#[test]
fn a_busy_ensemble_may_delay_an_expiry_until_it_is_idle() {
    let mut ensemble = ensemble_with_session();
    idle_ticks(&mut ensemble, S1, &[10_000]);
    for ms in [20_000, 30_000] {
        set_clock_ms(&mut ensemble, S1, ms);
        observe_client(&mut ensemble, S1, SESSION_TIMER);
    }
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[31_000]);
    ensemble.assert_violates("session-expiry", "after 20000 ms");
}

#[test]
fn a_report_postpones_an_expiry_by_one_timeout() {
    let mut ensemble = ensemble_with_session();
    observe_client(
        &mut ensemble,
        S2,
        ClientEvent::Asks(CONN, &ClientFrame::Ping),
    );
    idle_ticks(&mut ensemble, S1, &[10_000, 11_000]);
    report_activity(&mut ensemble);
    idle_ticks(&mut ensemble, S1, &[12_000, 13_000, 14_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[15_000]);
    ensemble.assert_violates("session-expiry", "after 2000 ms");
}

#[test]
fn a_new_leader_postpones_an_expiry_by_one_timeout() {
    let mut ensemble = ensemble_with_session();
    idle_ticks(&mut ensemble, S1, &[10_000, 11_000]);
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    ensemble.elect(S2, S1, 2);
    idle_ticks(&mut ensemble, S2, &[50_000, 51_000, 52_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S2, &[53_000]);
    ensemble.assert_violates("session-expiry", "s2 keeps session 0x7 open");
}

#[test]
fn an_abandoned_reattach_may_extend_the_timeout() {
    let mut ensemble = ensemble_with_session();
    let request = resume(|request| request.timeout_ms = 5_000);
    observe_client(&mut ensemble, S1, ClientEvent::Asks(ConnId(2), &request));
    observe_client(&mut ensemble, S1, ClientEvent::Gone(ConnId(2)));
    idle_ticks(&mut ensemble, S1, &[10_000, 15_999, 16_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[17_000]);
    ensemble.assert_violates("session-expiry", "its timeout is 5000 ms");
}

#[test]
fn detects_a_learner_that_keeps_reporting_a_silent_client() {
    let mut ensemble = ensemble_with_session();
    observe_client(
        &mut ensemble,
        S2,
        ClientEvent::Asks(CONN, &ClientFrame::Ping),
    );
    // The frame may have been throttled, so it justifies any number of reports until the ensemble
    // is idle, and one more after that.
    report_activity(&mut ensemble);
    idle_ticks(&mut ensemble, S1, &[1_000]);
    report_activity(&mut ensemble);
    ensemble.assert_no_violation();
    report_activity(&mut ensemble);
    ensemble.assert_violates("session-expiry", "s2 reports session 0x7 as active");
}

#[test]
fn a_learner_outside_the_idle_quorum_may_still_have_unread_frames() {
    let mut ensemble = ensemble_with_session();
    let ping = ClientEvent::Asks(CONN, &ClientFrame::Ping);
    observe_client(&mut ensemble, S2, ping);
    (ensemble.checks).set_busy_servers([zab::PeerId(S2.0)].into_iter().collect());
    idle_ticks(&mut ensemble, S1, &[1_000]);
    report_activity(&mut ensemble);
    report_activity(&mut ensemble);
    ensemble.assert_no_violation();
}

#[test]
fn the_sessions_and_nodes_of_an_initial_tree_must_end_too() {
    let mut initial = InitialState::new(BTreeMap::from([(SESSION, 3_000)]), 1);
    let (content, stat) = ((None, Acl::OPEN), Stat::default());
    initial.add(&"/c".into(), content, &stat, 1, Owner::Container);
    let mut ensemble = ensemble_with(|_| {});
    let paths = std::iter::once("/c".into());
    ensemble.checks.start_from(Arc::new(initial), paths);
    idle_ticks(&mut ensemble, S1, &[10_000, 15_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[16_000]);
    ensemble.assert_also_reports("session-expiry", "its timeout is 3000 ms");
    ensemble.assert_also_reports("sweeps", "the empty container /c");
}

/// A request to resume session 7 with its password, with the fields that `change` sets.
fn resume(change: impl FnOnce(&mut ConnectRequest)) -> ClientFrame {
    let ClientFrame::Connect(mut request) = connect_request(SESSION) else {
        unreachable!("a connect request");
    };
    change(&mut request);
    ClientFrame::Connect(request)
}

/// A server's response to a connect request for session 7.
#[derive(Clone, Copy)]
enum Admission {
    Accepted,
    ReadOnly,
    Expired,
}

/// Sends `server` a request to resume session 7 on a second connection. The correct password is all
/// zeros.
fn send_connect_request(ensemble: &mut TestEnsemble, server: ServerId, password: [u8; 16]) {
    let request = resume(|request| request.password = password);
    observe_client(ensemble, server, ClientEvent::Asks(ConnId(2), &request));
}

/// Makes `server` respond to the request from [`send_connect_request`].
fn respond(ensemble: &mut TestEnsemble, server: ServerId, admission: Admission) {
    let ServerFrame::Connected(accepted) = connect_response(server, SESSION) else {
        unreachable!("a connect response");
    };
    let reply = ServerFrame::Connected(match admission {
        Admission::Accepted => accepted,
        Admission::ReadOnly => ConnectReply {
            read_only: true,
            ..accepted
        },
        Admission::Expired => ConnectReply {
            session: SessionId::NONE,
            timeout_ms: 0,
            ..accepted
        },
    });
    observe_client(ensemble, server, ClientEvent::Answers(ConnId(2), &reply));
}

/// Asserts that `check` reports a violation whose message contains `fragment`. If `fragment` is
/// `None`, asserts that there is no violation.
#[track_caller]
fn assert_verdict(ensemble: &TestEnsemble, check: &str, fragment: Option<&str>) {
    match fragment {
        Some(fragment) => ensemble.assert_violates(check, fragment),
        None => ensemble.assert_no_violation(),
    }
}

#[test]
fn a_live_session_resumes_if_and_only_if_the_password_is_right() {
    for (password, admission, violation) in [
        ([0; 16], Admission::Accepted, None),
        ([0; 16], Admission::Expired, Some("as expired, although")),
        ([1; 16], Admission::Expired, None),
        ([1; 16], Admission::Accepted, Some("with a wrong password")),
        ([1; 16], Admission::ReadOnly, Some("with a wrong password")),
    ] {
        let mut ensemble = ensemble_with_session();
        send_connect_request(&mut ensemble, S2, password);
        respond(&mut ensemble, S2, admission);
        assert_verdict(&ensemble, "session-admission", violation);
    }
}

#[test]
fn a_session_may_be_reported_as_expired_once_its_client_has_requested_a_close() {
    for (op, violation) in [(Op::CloseSession, None), (Op::WhoAmI, Some("as expired"))] {
        let mut ensemble = ensemble_with_session();
        let request = ClientFrame::Request { xid: Xid(1), op };
        observe_client(&mut ensemble, S2, ClientEvent::Asks(CONN, &request));
        send_connect_request(&mut ensemble, S2, [0; 16]);
        respond(&mut ensemble, S2, Admission::Expired);
        assert_verdict(&ensemble, "session-admission", violation);
    }
}

#[test]
fn a_session_may_resume_only_if_the_request_races_with_its_close() {
    for (is_race, admission, violation) in [
        (true, Admission::Accepted, None),
        (true, Admission::Expired, None),
        (false, Admission::Expired, None),
        (false, Admission::ReadOnly, None),
        (false, Admission::Accepted, Some("which ⟨1,4⟩ closed")),
    ] {
        let mut ensemble = ensemble_with_session();
        if is_race {
            send_connect_request(&mut ensemble, S2, [0; 16]);
        }
        close_session(&mut ensemble, &[]);
        send_connect_request(&mut ensemble, S2, [0; 16]);
        respond(&mut ensemble, S2, admission);
        assert_verdict(&ensemble, "session-admission", violation);
    }
}

/// s1 and s2 move to epoch 2 and create a session there, while s3 still follows in epoch 1. s3
/// cannot know the session and may report it as expired, but s2 must not.
#[test]
fn only_a_server_of_an_earlier_epoch_may_not_know_a_session() {
    for (server, violation) in [(S3, None), (S2, Some("s2 reports session 0x7 as expired"))] {
        let mut ensemble = TestEnsemble::serving();
        ensemble.join(S1, S3, 1);
        ensemble.start_election(S1);
        ensemble.start_election(S2);
        ensemble.elect(S1, S2, 2);
        let body = TxnBody::CreateSession { timeout_ms: 1_000 };
        super::ephemerals::commit_txn(&mut ensemble, z(2, 1), 7, body);
        attach(&mut ensemble, S1, 7);
        send_connect_request(&mut ensemble, server, [0; 16]);
        respond(&mut ensemble, server, Admission::Expired);
        assert_verdict(&ensemble, "session-admission", violation);
    }
}

#[test]
fn an_update_fails_as_expired_only_once_its_session_is_closing() {
    for (is_closing, violation) in [(true, None), (false, Some("rejects a request of session"))] {
        let mut ensemble = ensemble_with_session();
        if is_closing {
            set_clock_ms(&mut ensemble, S1, 5_000);
            expire_session(&mut ensemble, S1);
        }
        commit(
            &mut ensemble,
            0,
            7,
            TxnBody::Error(ErrorCode::SessionExpired),
        );
        assert_verdict(&ensemble, "session-admission", violation);
    }
}

/// An ensemble with local sessions, in which session 7 has requested a node with this `mode`.
fn ensemble_with_local_create(may_upgrade: bool, mode: CreateMode) -> TestEnsemble {
    let mut ensemble = ensemble_with(|service| {
        (service.local_sessions, service.upgrade_local_sessions) = (true, may_upgrade);
    });
    attach(&mut ensemble, S2, 7);
    send_create(&mut ensemble, S2, mode);
    ensemble
}

/// Sends a multi that creates a node with this `mode`.
fn send_create(ensemble: &mut TestEnsemble, server: ServerId, mode: CreateMode) {
    let ops = vec![Op::Create {
        path: "/a".into(),
        data: None,
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    }];
    let (xid, op) = (Xid(1), Op::Multi { ops });
    let request = ClientFrame::Request { xid, op };
    observe_client(ensemble, server, ClientEvent::Asks(CONN, &request));
}

#[test]
fn only_an_ephemeral_create_upgrades_a_local_session() {
    for (may_upgrade, mode, violation) in [
        (true, CreateMode::Ephemeral, None),
        (true, CreateMode::Persistent, Some("no ephemeral node")),
        (false, CreateMode::Ephemeral, Some("upgrades are disabled")),
    ] {
        let mut ensemble = ensemble_with_local_create(may_upgrade, mode);
        create_session(&mut ensemble);
        assert_verdict(&ensemble, "session-upgrades", violation);
    }
}

#[test]
fn detects_a_missing_upgrade() {
    let refusal = TxnBody::Error(ErrorCode::EphemeralOnLocalSession);
    for body in [refusal.clone(), TxnBody::Multi(vec![refusal])] {
        for (may_upgrade, violation) in [(false, None), (true, Some("upgrades are enabled"))] {
            let mut ensemble = ensemble_with_local_create(may_upgrade, CreateMode::Ephemeral);
            commit(&mut ensemble, 0, 7, body.clone());
            assert_verdict(&ensemble, "session-upgrades", violation);
        }
    }
}

const TTL: Owner = Owner::Ttl { ttl_ms: 100 };

fn create(path: &str, owner: Owner) -> TxnBody {
    TxnBody::Create {
        path: path.into(),
        data: None,
        acl: Acl::OPEN,
        owner,
        parent_creates: 1,
    }
}

fn delete(path: &str) -> TxnBody {
    TxnBody::Delete { path: path.into() }
}

fn set_data(path: &str) -> TxnBody {
    TxnBody::SetData {
        path: path.into(),
        data: None,
        version: 1,
    }
}

#[test]
fn a_ttl_node_lives_for_its_ttl_unless_a_client_deletes_it() {
    for (time_ms, session, violation) in [
        (1_101, LEADER, None),
        (1_100, LEADER, Some("removes /t 100 ms after its last")),
        (1_001, 7, None),
    ] {
        let mut ensemble = ensemble_with(|_| {});
        commit(&mut ensemble, 1_000, 7, create("/t", TTL));
        commit(&mut ensemble, time_ms, session, delete("/t"));
        assert_verdict(&ensemble, "sweeps", violation);
    }
}

#[test]
fn detects_a_removal_that_ignores_a_racing_update() {
    let mut ensemble = ensemble_with(|_| {});
    commit(&mut ensemble, 1_000, 7, create("/t", TTL));
    commit(
        &mut ensemble,
        5_000,
        7,
        TxnBody::Multi(vec![set_data("/t")]),
    );
    commit(&mut ensemble, 5_001, LEADER, delete("/t"));
    ensemble.assert_violates("sweeps", "removes /t 1 ms after its last change");
}

/// Commits `txns` at time 0, and lets exactly one sweep interval pass in an idle ensemble, starting
/// at 10 seconds. A node that is due at that start therefore causes a violation.
fn sweep_after(unused_container_ms: u32, txns: Vec<TxnBody>) -> TestEnsemble {
    let mut ensemble = ensemble_with(|service| service.unused_container_ms = unused_container_ms);
    for body in txns {
        commit(&mut ensemble, 0, 7, body);
    }
    idle_ticks(&mut ensemble, S1, &[10_000, 14_999, 15_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[16_000]);
    ensemble
}

#[test]
fn detects_a_ttl_node_that_is_never_removed() {
    let with_ttl = |ttl_ms| create("/t", Owner::Ttl { ttl_ms });
    for (txns, violation) in [
        (vec![with_ttl(9_999)], Some("expired TTL node /t after")),
        (vec![with_ttl(10_000)], None),
        (vec![with_ttl(1), create("/t/x", Owner::Nobody)], None),
    ] {
        assert_verdict(&sweep_after(0, txns), "sweeps", violation);
    }
}

#[test]
fn detects_a_container_that_is_never_removed() {
    let container = || create("/c", Owner::Container);
    let child = || create("/c/x", Owner::Nobody);
    let emptied = |acl: Acl| {
        let (path, version) = ("/c".into(), 1);
        let set_acl = TxnBody::SetAcl { path, acl, version };
        vec![container(), child(), delete("/c/x"), set_acl]
    };
    let (timeout_ms, ephemerals) = (1_000, vec!["/c/e".into()]);
    let emptied_by_expiry = vec![
        container(),
        TxnBody::CreateSession { timeout_ms },
        create_ephemeral("/c/e", 7),
        TxnBody::CloseSession { ephemerals },
    ];
    for (unused_ms, txns, is_due) in [
        (0, emptied(Acl::OPEN), true),
        (
            0,
            emptied(Acl::one(Perms::ALL, "zabsim-rewind", "0")),
            false,
        ),
        (0, emptied_by_expiry, true),
        (0, vec![container(), child()], false),
        (0, vec![container()], false),
        (9_999, vec![container()], true),
        (10_000, vec![container()], false),
    ] {
        let violation = is_due.then_some("has not removed the empty container /c");
        assert_verdict(&sweep_after(unused_ms, txns), "sweeps", violation);
    }
}

#[test]
fn a_racing_update_postpones_a_removal_by_one_interval() {
    let mut ensemble = ensemble_with(|_| {});
    commit(&mut ensemble, 0, 7, create("/t", TTL));
    idle_ticks(&mut ensemble, S1, &[10_000, 15_000]);
    commit(&mut ensemble, 15_000, 7, set_data("/t"));
    idle_ticks(&mut ensemble, S1, &[16_000, 21_000]);
    ensemble.assert_no_violation();
    idle_ticks(&mut ensemble, S1, &[22_000]);
    ensemble.assert_violates("sweeps", "/t after 5000 ms");
}
