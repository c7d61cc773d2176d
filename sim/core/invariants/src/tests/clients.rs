//! Tests the client-facing checks, such as reply order and session timeouts.

use super::*;
use zabsim_server::{ConnId, Timer};
use zabsim_types::{
    ClientFrame, ConnectReply, ConnectRequest, Op, ProcessId, Reply, ServerFrame, ServerId, Xid,
};

pub(super) const CONN: ConnId = ConnId(1);
pub(super) const SESSION_TIMER: ClientEvent<'static> = ClientEvent::Wakes(Timer::Sessions);

pub(super) fn observe_client(
    ensemble: &mut TestEnsemble,
    server: ServerId,
    event: ClientEvent<'_>,
) {
    ensemble.observe(server, Observed::Client(&event));
}

pub(super) fn set_clock_ms(ensemble: &mut TestEnsemble, server: ServerId, ms: u64) {
    ensemble.checks.steps(server, zab::Time(ms * 1_000));
}

pub(super) fn connect_request(session: SessionId) -> ClientFrame {
    ClientFrame::Connect(ConnectRequest {
        last_zxid_seen: zabsim_types::Zxid::ZERO,
        timeout_ms: 1_000,
        session,
        password: [0; 16],
        read_only: false,
    })
}

pub(super) fn connect_response(server: ServerId, session: SessionId) -> ServerFrame {
    ServerFrame::Connected(ConnectReply {
        timeout_ms: 1_000,
        session,
        password: [0; 16],
        server,
        read_only: false,
    })
}

/// Opens a session with a one-second timeout on `server`.
pub(super) fn attach(ensemble: &mut TestEnsemble, server: ServerId, session: i64) {
    let connect = connect_request(SessionId::NONE);
    observe_client(ensemble, server, ClientEvent::Asks(CONN, &connect));
    let connected = connect_response(server, SessionId(session));
    observe_client(ensemble, server, ClientEvent::Answers(CONN, &connected));
}

pub(super) fn send_request(ensemble: &mut TestEnsemble, server: ServerId, xid: i32) {
    let (xid, op) = (Xid(xid), Op::WhoAmI);
    observe_client(
        ensemble,
        server,
        ClientEvent::Asks(CONN, &ClientFrame::Request { xid, op }),
    );
}

pub(super) fn send_reply(ensemble: &mut TestEnsemble, server: ServerId, xid: i32) {
    let frame = ServerFrame::Reply {
        xid: Xid(xid),
        zxid: zabsim_types::Zxid::ZERO,
        result: Ok(Reply::Identities { ids: Vec::new() }),
    };
    observe_client(ensemble, server, ClientEvent::Answers(CONN, &frame));
}

/// Makes `leader` declare session 7 expired.
pub(super) fn expire_session(ensemble: &mut TestEnsemble, leader: ServerId) {
    let session = SessionId(7);
    let note = zabsim_server::Note::SessionExpiring { session };
    ensemble.observe(leader, Observed::Service(&note));
}

#[test]
fn replies_follow_request_order() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    (1..=3).for_each(|xid| send_request(&mut ensemble, S2, xid));
    send_reply(&mut ensemble, S2, 1);
    ensemble.assert_no_violation();
    send_reply(&mut ensemble, S2, 3);
    ensemble.assert_violates(
        "answers-in-order",
        "s2 replies to request 3 on a connection whose client waits for the reply to request 2",
    );
}

#[test]
fn an_unsolicited_reply_is_a_violation() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    send_reply(&mut ensemble, S2, 1);
    ensemble.assert_violates("answers-in-order", "waits for nothing");
}

#[test]
fn a_frame_that_a_client_rejects_is_a_violation() {
    let mut ensemble = TestEnsemble::serving();
    observe_client(
        &mut ensemble,
        S2,
        ClientEvent::GivenUp(ProcessId(4), "answers out of turn"),
    );
    ensemble.assert_violates(
        "answers-in-order",
        "client 4 closes its connection to s2, which answers out of turn",
    );
}

#[test]
fn a_session_lives_for_its_timeout() {
    for (ends_ms, is_early) in [(5_999, true), (6_000, false)] {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S1, 7);
        set_clock_ms(&mut ensemble, S1, 5_000);
        send_request(&mut ensemble, S1, 1);
        set_clock_ms(&mut ensemble, S1, ends_ms);
        expire_session(&mut ensemble, S1);
        match is_early {
            false => ensemble.assert_no_violation(),
            true => ensemble.assert_violates(
                "session-timeout",
                "s1 expires session 0x7 999 ms after the last contact with its client; its \
                 timeout is 1000 ms",
            ),
        }
    }
}

#[test]
fn a_new_leader_grants_each_session_its_full_timeout() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S1, 7);
    ensemble.start_election(S1);
    ensemble.start_election(S2);
    set_clock_ms(&mut ensemble, S2, 5_000);
    ensemble.elect(S2, S1, 2);
    set_clock_ms(&mut ensemble, S2, 5_400);
    expire_session(&mut ensemble, S2);
    ensemble.assert_violates("session-timeout", "400 ms after it became the leader");
}

#[test]
fn a_learner_reports_client_activity() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    set_clock_ms(&mut ensemble, S2, 5_000);
    send_request(&mut ensemble, S2, 1);
    set_clock_ms(&mut ensemble, S2, 6_000);
    set_clock_ms(&mut ensemble, S1, 9_000);
    expire_session(&mut ensemble, S1);
    ensemble.assert_violates(
        "session-timeout",
        "s2 had contact with its client and did not report it for 1000 ms",
    );
}

#[test]
fn a_disruption_needs_a_cause() {
    use crate::Restless;
    let mut ensemble = TestEnsemble::serving();
    ensemble.observe(S1, Observed::Restless(Restless::ClosesLink(S2), false));
    ensemble.assert_no_violation();
    ensemble.observe(S1, Observed::Restless(Restless::ClosesLink(S2), true));
    ensemble.assert_violates("calm", "s1 closes its link to s2, although no recent fault");
}

#[test]
fn a_pending_read_needs_a_scheduled_apply_stage() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    let (xid, op) = (Xid(1), Op::CloseSession);
    let write = ClientFrame::Request { xid, op };
    observe_client(&mut ensemble, S2, ClientEvent::Asks(CONN, &write));
    send_request(&mut ensemble, S2, 2);
    observe_client(&mut ensemble, S2, SESSION_TIMER);
    send_reply(&mut ensemble, S2, 1);
    ensemble.checks.set_apply_scheduled(S2, true);
    observe_client(&mut ensemble, S2, SESSION_TIMER);
    ensemble.checks.set_apply_scheduled(S2, false);
    observe_client(&mut ensemble, S3, SESSION_TIMER);
    ensemble.assert_no_violation();
    observe_client(&mut ensemble, S2, SESSION_TIMER);
    ensemble.assert_violates("prompt-reads", "s2 has not replied to request 2,");
}

/// An abandoned reattach may reach the leader late, but only once.
#[test]
fn an_abandoned_reattach_excuses_one_session_move() {
    let session = SessionId(7);
    let mut ensemble = TestEnsemble::serving();
    let attempt = connect_request(session);
    observe_client(&mut ensemble, S3, ClientEvent::Asks(ConnId(9), &attempt));
    observe_client(&mut ensemble, S3, ClientEvent::Gone(ConnId(9)));
    let move_session = |ensemble: &mut TestEnsemble| {
        attach(ensemble, S2, 7);
        let note = zabsim_server::Note::SessionMoved { session };
        ensemble.observe(S2, Observed::Service(&note));
        observe_client(ensemble, S2, ClientEvent::Closes(CONN, true));
    };
    move_session(&mut ensemble);
    ensemble.assert_no_violation();
    move_session(&mut ensemble);
    ensemble.assert_violates("calm", "s2 closes a client connection");
}

#[test]
fn detects_a_local_session_that_outlives_its_timeout() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    for ms in [3_000, 3_500] {
        set_clock_ms(&mut ensemble, S2, ms);
        observe_client(&mut ensemble, S2, SESSION_TIMER);
    }
    ensemble.assert_no_violation();
    observe_client(&mut ensemble, S2, SESSION_TIMER);
    ensemble.assert_violates(
        "session-timeout",
        "s2 keeps the connection of its local session 0x7 after 3500 ms",
    );
}

/// Leaves s2 without a leader for the read-only grace period.
pub(super) fn lose_leader(ensemble: &mut TestEnsemble) {
    ensemble.start_election(S2);
    observe_client(ensemble, S2, ClientEvent::Wakes(Timer::ReadOnly));
}

#[test]
fn detects_a_leaderless_server_that_rejects_readers() {
    let mut ensemble = TestEnsemble::serving();
    lose_leader(&mut ensemble);
    let full = zabsim_server::Note::Mark("too-many-connections");
    ensemble.observe(S2, Observed::Service(&full));
    observe_client(&mut ensemble, S2, ClientEvent::Closes(CONN, false));
    ensemble.assert_no_violation();
    set_clock_ms(&mut ensemble, S2, 1);
    observe_client(&mut ensemble, S2, ClientEvent::Closes(CONN, false));
    ensemble.assert_violates("readers-served", "s2 rejects a client before the handshake");
}

#[test]
fn a_newly_started_server_may_refuse_readers() {
    let mut ensemble = TestEnsemble::new();
    lose_leader(&mut ensemble);
    observe_client(&mut ensemble, S2, ClientEvent::Closes(CONN, false));
    ensemble.assert_no_violation();
}

#[test]
fn detects_throttling_below_the_limit() {
    let stopped = zabsim_server::Note::Mark("reading-stopped");
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    observe_client(
        &mut ensemble,
        S2,
        ClientEvent::Asks(CONN, &ClientFrame::Ping),
    );
    (1..=3).for_each(|xid| send_request(&mut ensemble, S2, xid));
    ensemble.observe(S2, Observed::Service(&stopped));
    ensemble.assert_no_violation();
    (1..=2).for_each(|xid| send_reply(&mut ensemble, S2, xid));
    send_request(&mut ensemble, S2, 4);
    ensemble.observe(S2, Observed::Service(&stopped));
    ensemble.assert_violates("prompt-reads", "s2 stops reading from a client while 2");
}

#[test]
fn either_of_two_concurrent_reattaches_may_lose() {
    let session = SessionId(7);
    let attempt = connect_request(session);
    let both = [(S2, ConnId(1)), (S3, ConnId(2))];
    for (loses_at, loser) in both {
        let mut ensemble = TestEnsemble::serving();
        for (server, conn) in both {
            observe_client(&mut ensemble, server, ClientEvent::Asks(conn, &attempt));
        }
        for (server, conn) in both {
            let connected = connect_response(server, session);
            observe_client(
                &mut ensemble,
                server,
                ClientEvent::Answers(conn, &connected),
            );
        }
        observe_client(&mut ensemble, loses_at, ClientEvent::Closes(loser, true));
        ensemble.assert_no_violation();
    }
}

#[test]
fn an_idle_ensemble_has_no_pending_requests() {
    let (xid, op) = (Xid(1), Op::CloseSession);
    for (request, fragment) in [
        (
            ClientFrame::Request { xid, op },
            "s2 has not replied to request 1",
        ),
        (ClientFrame::Ping, "s2 has not replied to a ping"),
    ] {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S2, 7);
        observe_client(&mut ensemble, S2, ClientEvent::Idles(CONN, false));
        observe_client(&mut ensemble, S2, ClientEvent::Asks(CONN, &request));
        ensemble.assert_no_violation();
        observe_client(&mut ensemble, S2, ClientEvent::Idles(CONN, false));
        ensemble.assert_violates("nothing-forgotten", fragment);
    }
}

#[test]
fn an_idle_ensemble_has_no_pending_connects() {
    let mut ensemble = TestEnsemble::serving();
    observe_client(
        &mut ensemble,
        S2,
        ClientEvent::Asks(CONN, &connect_request(SessionId(7))),
    );
    observe_client(&mut ensemble, S2, ClientEvent::Idles(CONN, false));
    ensemble.assert_violates(
        "nothing-forgotten",
        "s2 has not replied to the connect request",
    );
}

#[test]
fn a_sync_may_stay_pending_until_the_ensemble_is_quiet() {
    let mut ensemble = TestEnsemble::serving();
    attach(&mut ensemble, S2, 7);
    let (path, mode) = ("/".into(), zabsim_types::SyncMode::Quorum);
    let (xid, op) = (Xid(1), Op::Sync { path, mode });
    observe_client(
        &mut ensemble,
        S2,
        ClientEvent::Asks(CONN, &ClientFrame::Request { xid, op }),
    );
    observe_client(&mut ensemble, S2, ClientEvent::Idles(CONN, false));
    ensemble.assert_no_violation();
    observe_client(&mut ensemble, S2, ClientEvent::Idles(CONN, true));
    ensemble.assert_violates("nothing-forgotten", "s2 has not replied to request 1");
}

#[test]
fn detects_reconfig_in_progress_without_another_reconfig() {
    for has_rival in [true, false] {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S2, 7);
        let (xid, zxid) = (Xid(1), zabsim_types::Zxid::ZERO);
        let op = Op::Reconfig {
            joining: None,
            leaving: Some("3".into()),
            new_members: None,
            from_config: -1,
        };
        let request = ClientFrame::Request { xid, op };
        observe_client(&mut ensemble, S2, ClientEvent::Asks(CONN, &request));
        if has_rival {
            let quorum = initial_membership().active().quorum().clone();
            let rival = zab::Configuration::new(z(1, 9), quorum);
            (ensemble.checks.ensemble.transactions).add_config(rival.into());
        }
        let result = Err(zabsim_types::ErrorCode::ReconfigInProgress);
        let reply = ServerFrame::Reply { xid, zxid, result };
        observe_client(&mut ensemble, S2, ClientEvent::Answers(CONN, &reply));
        match has_rival {
            true => ensemble.assert_no_violation(),
            false => ensemble.assert_violates("calm", "with ReconfigInProgress"),
        }
    }
}

/// Each case has the new members, the time of the last disturbance, and whether the refusal is
/// justified. Server 9 does not exist, so a configuration in which it votes may be refused.
#[test]
fn detects_a_refused_reconfig_whose_voters_are_all_following() {
    let (since, later) = (zabsim_types::Time(5), zabsim_types::Time(6));
    for (members, disturbed_at, is_justified) in [
        ("server.1=a,server.2=b", since, false),
        ("server.1=a,server.2=b", later, true),
        ("server.1=a,server.9=b", since, true),
        ("server.1=a\rserver.9=b", since, true),
        ("server.9=b:observer", since, false),
        ("server.1=a,group.1=1", since, false),
        ("server.1=a,weight.1=0", since, true),
    ] {
        let mut ensemble = TestEnsemble::serving();
        attach(&mut ensemble, S2, 7);
        let op = Op::Reconfig {
            joining: None,
            leaving: None,
            new_members: Some(members.into()),
            from_config: -1,
        };
        observe_client(
            &mut ensemble,
            S2,
            ClientEvent::AskedInQuiet(CONN, Xid(1), &op, since),
        );
        observe_client(
            &mut ensemble,
            S2,
            ClientEvent::RefusesMembers(CONN, Xid(2), since),
        );
        ensemble.assert_no_violation();
        observe_client(
            &mut ensemble,
            S2,
            ClientEvent::RefusesMembers(CONN, Xid(1), disturbed_at),
        );
        match is_justified {
            true => ensemble.assert_no_violation(),
            false => ensemble.assert_violates("calm", "s2 rejects a reconfiguration"),
        }
    }
}
