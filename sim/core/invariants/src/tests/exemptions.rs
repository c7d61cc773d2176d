//! Tests the limits of the client-facing checks' exemptions. Each test pairs a run that an
//! exemption allows with the closest run that it must not allow. The leader is s1, and both a tick
//! and the timeout of session 7 last one second.

use super::clients::{
    CONN, SESSION_TIMER, attach, connect_request, connect_response, expire_session, lose_leader,
    observe_client, send_reply, send_request, set_clock_ms,
};
use super::*;
use zabsim_server::ConnId;
use zabsim_types::{ClientFrame, ConnectReply, ErrorCode, Op, ServerFrame, ServerId, Xid};

/// Something that happens to session 7 on s1, or to the ensemble.
type Step = fn(&mut TestEnsemble);

/// Reports that `server` has reached the coverage mark `name`.
fn mark(ensemble: &mut TestEnsemble, server: ServerId, name: &'static str) {
    ensemble.observe(server, Observed::Service(&zabsim_server::Note::Mark(name)));
}

fn send_op(ensemble: &mut TestEnsemble, op: Op) {
    let request = ClientFrame::Request { xid: Xid(1), op };
    observe_client(ensemble, S1, ClientEvent::Asks(CONN, &request));
}

/// Sends a request to s1, which responds with `error`.
fn fail_request(ensemble: &mut TestEnsemble, error: ErrorCode) {
    send_request(ensemble, S1, 1);
    let (xid, zxid, result) = (Xid(1), zabsim_types::Zxid::ZERO, Err(error));
    let reply = ServerFrame::Reply { xid, zxid, result };
    observe_client(ensemble, S1, ClientEvent::Answers(CONN, &reply));
}

/// Throttles the connection on `server` at its fourth request, and then sends `replies` replies.
fn throttle(ensemble: &mut TestEnsemble, server: ServerId, replies: i32) {
    (1..=4).for_each(|xid| send_request(ensemble, server, xid));
    mark(ensemble, server, "reading-stopped");
    (1..=replies).for_each(|xid| send_reply(ensemble, server, xid));
}

/// Sends a request to s1, which then reaches the coverage mark `name`.
fn mark_after_request(ensemble: &mut TestEnsemble, name: &'static str) {
    send_request(ensemble, S1, 1);
    mark(ensemble, S1, name);
}

/// Pairs of a step and a flag. The flag is true if the step exempts session 7 from its timeout.
const TIMEOUT_EXEMPTIONS: [(Step, bool); 11] = [
    (|e| send_op(e, Op::CloseSession), true),
    (|e| send_op(e, Op::WhoAmI), false),
    (
        |e| observe_client(e, S1, ClientEvent::Ends(SessionId(7))),
        true,
    ),
    (
        |e| observe_client(e, S1, ClientEvent::Ends(SessionId(8))),
        false,
    ),
    (|e| fail_request(e, ErrorCode::AuthFailed), true),
    (|e| fail_request(e, ErrorCode::NoAuth), false),
    (|e| mark_after_request(e, "frame-too-long"), true),
    (|e| mark_after_request(e, "client-out-of-turn"), true),
    (|e| mark_after_request(e, "too-many-connections"), false),
    (|e| throttle(e, S1, 3), true),
    (|e| throttle(e, S1, 4), false),
];

#[test]
fn only_an_exempt_session_may_expire_early_or_lose_its_connection() {
    let early_expiry: Step = |e| expire_session(e, S1);
    let close: Step = |e| observe_client(e, S1, ClientEvent::Closes(CONN, true));
    for (check, end) in [("session-timeout", early_expiry), ("calm", close)] {
        for (row, (step, is_exempt)) in TIMEOUT_EXEMPTIONS.into_iter().enumerate() {
            let mut ensemble = TestEnsemble::serving();
            attach(&mut ensemble, S1, 7);
            step(&mut ensemble);
            end(&mut ensemble);
            let violated = ensemble.checks.violation().map(|found| found.check);
            let expected = (!is_exempt).then_some(check);
            assert_eq!(violated.as_deref(), expected, "row {row}");
        }
    }
}

#[test]
fn a_throttled_frame_counts_from_the_time_of_its_reply() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    throttle(&mut ensemble, S2, 3);
    set_clock_ms(&mut ensemble, S2, 10_000);
    send_reply(&mut ensemble, S2, 4);
    set_clock_ms(&mut ensemble, S1, 10_000);
    set_clock_ms(&mut ensemble, S2, 10_999);
    expire_session(&mut ensemble, S1);
    for ms in [13_000, 13_001] {
        set_clock_ms(&mut ensemble, S2, ms);
        observe_client(&mut ensemble, S2, SESSION_TIMER);
    }
    ensemble.assert_no_violation();
    observe_client(&mut ensemble, S2, SESSION_TIMER);
    ensemble.assert_violates("session-timeout", "after 3001 ms of silence");
}

#[test]
fn a_learner_may_withhold_activity_only_briefly_or_while_paused() {
    for (withheld_ms, is_paused, is_legal) in [
        (999, false, true),
        (1_000, true, true),
        (1_000, false, false),
    ] {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S2, 7);
        send_request(&mut ensemble, S2, 1);
        set_clock_ms(&mut ensemble, S2, withheld_ms);
        ensemble.observe(S2, Observed::Paused(is_paused));
        set_clock_ms(&mut ensemble, S1, 9_000);
        expire_session(&mut ensemble, S1);
        assert_eq!(ensemble.checks.is_violated(), !is_legal, "{withheld_ms}");
    }
}

#[test]
fn a_local_session_lives_for_its_timeout() {
    for (closed_ms, is_early) in [(999, true), (1_000, false)] {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S2, 7);
        set_clock_ms(&mut ensemble, S2, closed_ms);
        mark(&mut ensemble, S2, "local-session-expired");
        observe_client(&mut ensemble, S2, ClientEvent::Closes(CONN, true));
        match is_early {
            true => ensemble.assert_violates("session-timeout", "s2 expires session 0x7 999 ms"),
            false => ensemble.assert_no_violation(),
        }
    }
}

#[test]
fn a_local_session_may_outlive_its_timeout_only_while_a_request_is_pending() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    send_request(&mut ensemble, S2, 1);
    ensemble.checks.set_apply_scheduled(S2, true);
    set_clock_ms(&mut ensemble, S2, 9_000);
    (0..2).for_each(|_| observe_client(&mut ensemble, S2, SESSION_TIMER));
    ensemble.assert_no_violation();
    send_reply(&mut ensemble, S2, 1);
    observe_client(&mut ensemble, S2, SESSION_TIMER);
    ensemble.assert_violates("session-timeout", "its local session 0x7");
}

#[test]
fn detects_an_early_close_that_the_leader_does_not_announce() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S1, 7);
    let close = TxnBody::CloseSession { ephemerals: vec![] };
    ephemerals::commit_txn(&mut ensemble, z(1, 3), 7, close);
    ensemble.assert_violates("session-timeout", "s1 expires session 0x7 0 ms");
}

/// A *lone check* is a `check` request outside a `multi`, for which ZooKeeper closes the
/// connection.
#[test]
fn only_a_move_of_its_own_session_or_a_lone_check_excuses_closing_a_connection() {
    fn reattach(ensemble: &mut TestEnsemble, session: i64) {
        let request = connect_request(SessionId(session));
        observe_client(ensemble, S2, ClientEvent::Asks(ConnId(2), &request));
    }
    fn lone_check(ensemble: &mut TestEnsemble) {
        let (path, version) = ("/".into(), -1);
        send_op(ensemble, Op::Check { path, version });
    }
    let steps: [(Step, bool); 3] = [
        (|e| reattach(e, 7), true),
        (|e| reattach(e, 8), false),
        (lone_check, true),
    ];
    for (row, (step, is_legal)) in steps.into_iter().enumerate() {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S1, 7);
        step(&mut ensemble);
        observe_client(&mut ensemble, S1, ClientEvent::Closes(CONN, true));
        assert_eq!(ensemble.checks.is_violated(), !is_legal, "row {row}");
    }
}

#[test]
fn a_connect_response_names_the_requested_session_or_reports_its_expiry() {
    for (session, timeout_ms, is_legal) in [(7, 1_000, true), (8, 0, true), (8, 1_000, false)] {
        let mut ensemble = TestEnsemble::serving();
        let request = connect_request(SessionId(7));
        observe_client(&mut ensemble, S2, ClientEvent::Asks(CONN, &request));
        let ServerFrame::Connected(reply) = connect_response(S2, SessionId(session)) else {
            unreachable!("a connect response");
        };
        let reply = ServerFrame::Connected(ConnectReply {
            timeout_ms,
            ..reply
        });
        observe_client(&mut ensemble, S2, ClientEvent::Answers(CONN, &reply));
        match is_legal {
            true => ensemble.assert_no_violation(),
            false => ensemble.assert_violates("answers-in-order", "accepts session 0x8"),
        }
    }
}

#[test]
fn a_ping_reply_may_come_at_any_time_after_the_handshake() {
    let zxid = zabsim_types::Zxid::ZERO;
    let pong = ServerFrame::Pong { zxid };
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    send_request(&mut ensemble, S2, 1);
    observe_client(&mut ensemble, S2, ClientEvent::Answers(CONN, &pong));
    ensemble.assert_no_violation();
    let request = connect_request(SessionId::NONE);
    observe_client(&mut ensemble, S2, ClientEvent::Asks(ConnId(2), &request));
    observe_client(&mut ensemble, S2, ClientEvent::Answers(ConnId(2), &pong));
    ensemble.assert_violates("answers-in-order", "waits for a new session");
}

#[test]
fn a_server_may_refuse_readers_only_until_its_grace_period_ends() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.start_election(S2);
    observe_client(&mut ensemble, S2, ClientEvent::Closes(CONN, false));
    ensemble.assert_no_violation();
    lose_leader(&mut ensemble);
    mark(&mut ensemble, S2, "refused-from-future");
    observe_client(&mut ensemble, S2, ClientEvent::Closes(CONN, false));
    ensemble.assert_violates("readers-served", "s2 rejects a client");
}

/// A *listing* is a server's list of its nodes at the end of the run. A tree is *fuzzy* while the
/// log is being replayed over a snapshot, and then has no digest.
#[test]
fn a_wrong_listing_is_exempt_only_on_a_paused_server_or_a_fuzzy_tree() {
    for (is_paused, has_digest, is_legal) in [
        (true, true, true),
        (false, false, true),
        (false, true, false),
    ] {
        let mut ensemble = TestEnsemble::serving();
        ensemble.observe(S1, Observed::Paused(is_paused));
        let mut listing = listings::listing(&[]);
        listing.paths.push("/extra".into());
        listing.digest = listing.digest.filter(|_| has_digest);
        ensemble.checks.at_listing(S1, || listing);
        assert_eq!(ensemble.checks.is_violated(), !is_legal);
    }
}
