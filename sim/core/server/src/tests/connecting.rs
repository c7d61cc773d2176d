//! Tests of connecting, moving to another server and being refused.

use super::*;
use CreateMode::{Ephemeral, Persistent};

#[test]
fn timeouts_are_clamped_and_session_ids_contain_the_server_id() {
    let mut e = Ensemble::new(2);
    for (conn, requested, granted) in [(1, 1, 1_000), (2, 5_000, 5_000), (3, 1 << 30, 10_000)] {
        let request = ConnectRequest {
            timeout_ms: requested,
            ..new_session_request()
        };
        let conn = e.open(conn, 1, request);
        e.settle();
        let reply = e.take_connect_reply(conn);
        assert_eq!(reply.timeout_ms, granted);
        assert_eq!(reply.session.0 >> 56, 2);
    }
}

#[test]
fn a_new_session_is_confirmed_after_its_transaction_is_applied() {
    let mut e = Ensemble::new(2);
    e.servers[1].commits_withheld = true;
    let conn = e.open(1, 1, new_session_request());
    e.settle();
    assert_eq!(e.log.len(), 1);
    assert!(e.received(conn).is_empty());
    e.servers[1].commits_withheld = false;
    e.settle();
    assert_eq!(e.received(conn), ["connected 4000"]);
}

#[test]
fn a_wrong_password_or_unknown_session_is_reported_as_expired() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 0);
    let mut wrong = a.reattach();
    wrong.password[3] ^= 1;
    let unknown = SessionId(77);
    let unknown_session = ConnectRequest {
        session: unknown,
        password: crate::prepare::sessions::password(unknown, 7),
        ..new_session_request()
    };
    let requests = [
        (2, 0, wrong.clone()),
        (3, 1, wrong),
        (4, 0, unknown_session.clone()),
        (5, 1, unknown_session),
    ];
    for (conn, server, request) in requests {
        let conn = e.open(conn, server, request);
        e.settle();
        let reply = e.take_connect_reply(conn);
        assert_eq!((reply.session, reply.timeout_ms), (SessionId::NONE, 0));
        assert!(e.closed.contains(&conn));
    }
    assert!(
        !e.closed.contains(&a.conn),
        "a wrong password does not disconnect the owner"
    );
    e.ok(&a, create("/a", Persistent));
}

#[test]
fn a_client_is_refused_until_the_server_applies_its_last_seen_zxid() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 0);
    e.ok(&a, create("/a", Persistent));
    e.servers[1].commits_withheld = true;
    e.ok(&a, create("/b", Persistent));
    let seen = |counter| ConnectRequest {
        last_zxid_seen: zabsim_types::Zxid::new(1, counter),
        ..a.reattach()
    };
    e.open(2, 1, seen(3));
    assert!(e.closed.contains(&ConnId(2)));
    assert!(e.notes.contains(&Note::RefusedFromFuture {
        seen: zabsim_types::Zxid::new(1, 3),
        applied: zabsim_types::Zxid::new(1, 2),
    }));
    e.servers[1].commits_withheld = false;
    e.settle();
    let conn = e.open(3, 1, seen(3));
    e.settle();
    assert_eq!(e.take_connect_reply(conn).session, a.session);
}

#[test]
fn a_session_that_moved_owns_its_ephemerals_and_its_old_connection_is_refused() {
    let mut e = Ensemble::new(3);
    let a = e.connect(1, 1);
    e.ok(&a, create("/e", Ephemeral));
    let conn = e.open(2, 2, a.reattach());
    e.settle();
    assert_eq!(e.take_connect_reply(conn).session, a.session);
    let moved = Client { conn, ..a };
    e.ok(&moved, set("/e", "y"));
    // The old connection is half open: its server has not noticed yet.
    e.submit(ConnId(1), set("/e", "late"));
    e.settle();
    assert!(
        e.received(ConnId(1)).is_empty(),
        "not returned to the application"
    );
    assert!(e.closed.contains(&ConnId(1)));
    assert!(e.notes.contains(&Note::SessionMoved { session: a.session }));
    e.submit(conn, get("/e", false));
    e.settle();
    assert_eq!(
        e.received(conn),
        ["data \"y\" v1 @4"],
        "the refusal took a zxid"
    );
}

/// A session moves with a write in flight. The write is either visible to the session's first read
/// or never applied.
#[test]
fn an_in_flight_write_is_visible_immediately_or_never() {
    // The write was proposed before the move, so the session resumes only after it is applied.
    let mut e = Ensemble::new(3);
    let a = e.connect(1, 1);
    e.servers[2].commits_withheld = true;
    e.submit(a.conn, create("/a", Persistent));
    e.settle();
    let conn = e.open(2, 2, a.reattach());
    e.settle();
    assert!(e.received(conn).is_empty(), "blocked by the barrier");
    e.servers[2].commits_withheld = false;
    e.settle();
    e.submit(conn, exists("/a", false));
    e.settle();
    assert_eq!(e.received(conn), ["connected 4000", "exists @2"]);

    // The write was not prepared before the move, so it is rejected.
    let mut e = Ensemble::new(3);
    let a = e.connect(1, 1);
    e.submit(a.conn, create("/a", Persistent));
    let request = e.servers[1].inputs.pop_front().unwrap();
    let conn = e.open(2, 2, a.reattach());
    e.settle();
    e.handle_peer_input(1, request);
    e.settle();
    e.submit(conn, exists("/a", false));
    e.settle();
    assert_eq!(e.received(conn), ["connected 4000", "NoNode @2"]);
}

#[test]
fn a_session_has_at_most_one_connection_to_a_server() {
    for server in [0, 1] {
        let mut e = Ensemble::new(2);
        let a = e.connect(1, server);
        e.ok(&a, exists("/", true));
        e.submit(a.conn, create("/lost", Persistent));
        let conn = e.open(2, server, a.reattach());
        assert!(e.closed.contains(&a.conn));
        e.settle();
        e.take(conn);
        let moved = Client { conn, ..a };
        // The create was in flight when its connection closed, so either result is valid.
        let read = e.op(&moved, exists("/lost", false));
        assert!(matches!(read, Ok(_) | Err(ErrorCode::NoNode)), "{read:?}");
        e.ok(&moved, set("/", "r"));
        assert!(
            e.received(conn).is_empty(),
            "watches end with the old connection"
        );
    }
}

#[test]
fn an_unexpected_frame_closes_the_connection() {
    let mut e = Ensemble::new(1);
    let conn = ConnId(1);
    e.server_of_conn.insert(conn, 0);
    e.with_service(0, |s, _, out| s.on_client_opened(conn, out));
    e.send(conn, ClientFrame::Ping);
    assert!(e.closed.contains(&conn), "a ping before Connect");
    let premature = e.open(2, 0, new_session_request());
    e.send(premature, ClientFrame::Ping);
    assert!(
        e.closed.contains(&premature),
        "a request before the reply to Connect"
    );
    let a = e.connect(3, 0);
    e.send(a.conn, ClientFrame::Connect(new_session_request()));
    assert!(e.closed.contains(&a.conn), "Connect twice");
}
