//! Tests of local sessions, which only one server knows, and of their upgrade to global sessions.

use super::*;
use CreateMode::{Ephemeral, EphemeralSequential, Persistent};

/// Returns an ensemble of `servers` servers. `upgrading` is whether a local session may become
/// global.
fn ensemble_with_local_sessions(servers: u8, upgrading: bool) -> Ensemble {
    let mut e = Ensemble::with_config(servers, |config| {
        config.local_sessions = true;
        config.upgrade_local_sessions = upgrading;
    });
    e.settle();
    e
}

/// Whether any server has reported the coverage mark `name`.
fn reached_mark(e: &Ensemble, name: &str) -> bool {
    let is_mark = |note: &Note| matches!(note, Note::Mark(mark) if *mark == name);
    e.notes.iter().any(is_mark)
}

fn multi_with_ephemeral() -> Op {
    Op::Multi {
        ops: vec![create("/m", Persistent), create("/m-e", Ephemeral)],
    }
}

#[test]
fn opening_and_closing_need_no_transaction() {
    let mut e = ensemble_with_local_sessions(2, true);
    let a = e.connect(1, 1);
    assert!(e.log.is_empty());
    e.ok(&a, create("/a", Persistent));
    assert_eq!(e.log.len(), 1, "the local session itself is not logged");
    e.submit(a.conn, get("/a", false));
    e.submit(a.conn, Op::CloseSession);
    e.submit(a.conn, get("/a", false));
    e.settle();
    assert_eq!(
        e.received(a.conn),
        ["data \"x\" v0 @1", "closed @1"],
        "the close is ordered, and later requests are dropped"
    );
    assert!(e.closed.contains(&a.conn));
    assert_eq!(e.log.len(), 1);
    let again = e.open(2, 1, a.reattach());
    e.settle();
    assert_eq!(e.take_connect_reply(again).session, SessionId::NONE);
}

/// The upgrade keeps the session's ID and timeout, and directly precedes the request. This holds
/// for a create or a multi, on the leader or a learner.
#[test]
fn an_ephemeral_upgrades_the_session() {
    for (server, op) in [
        (1, create("/e", EphemeralSequential)),
        (0, multi_with_ephemeral()),
    ] {
        let mut e = ensemble_with_local_sessions(3, true);
        let a = e.connect(1, server);
        e.ok(&a, op);
        let txns: Vec<String> = e
            .log
            .iter()
            .map(|(_, payload)| crate::describe(payload))
            .collect();
        let expected = format!("{} #0: createSession {TIMEOUT_MS} ms", a.session);
        assert_eq!((&txns[0], txns.len()), (&expected, 2), "{txns:?}");
        for server in &e.servers {
            assert_eq!(
                server.service.db.sessions().get(&a.session),
                Some(&TIMEOUT_MS)
            );
        }
        // The session can now move to any server, and the leader expires it.
        let conn = e.open(2, 2, a.reattach());
        e.settle();
        assert_eq!(e.take_connect_reply(conn).session, a.session);
        e.wait_ms(9_000);
        let session = a.session;
        assert!(e.notes.contains(&Note::SessionExpiring { session }));
        assert_eq!(e.servers[1].service.db.sessions().len(), 0);
        e.assert_digests_agree();
    }
}

#[test]
fn an_ephemeral_create_fails_if_upgrades_are_disabled() {
    for server in [0, 1] {
        let mut e = ensemble_with_local_sessions(2, false);
        let a = e.connect(1, server);
        let refused = ErrorCode::EphemeralOnLocalSession;
        assert_eq!(e.op(&a, create("/e", Ephemeral)), Err(refused));
        assert_eq!(
            e.op(&a, create("no path", Ephemeral)),
            Err(refused),
            "checked before the path is validated"
        );
        let errors = vec![ErrorCode::Ok, refused];
        assert_eq!(
            e.op(&a, multi_with_ephemeral()),
            Ok(Reply::MultiFailed { errors })
        );
        e.ok(&a, create("/m", Persistent));
        assert!(e.servers[0].service.db.sessions().is_empty());
    }
}

#[test]
fn a_local_session_expires_without_a_transaction() {
    let mut e = ensemble_with_local_sessions(2, true);
    let a = e.connect(1, 1);
    for _ in 0..5 {
        e.wait_ms(3_000);
        e.send(a.conn, ClientFrame::Ping);
        e.settle();
        assert_eq!(e.received(a.conn), ["pong @0"]);
    }
    e.wait_ms(6_000);
    assert!(e.closed.contains(&a.conn) && reached_mark(&e, "local-session-expired"));
    assert!(e.log.is_empty(), "no transaction ends it");
    let again = e.open(2, 1, a.reattach());
    e.settle();
    assert_eq!(e.take_connect_reply(again).timeout_ms, 0);
}

/// If a client tries to reattach a local session on another server, the session expires even on the
/// server that created it.
#[test]
fn a_local_session_cannot_move_to_another_server() {
    let mut e = ensemble_with_local_sessions(3, true);
    let a = e.connect(1, 1);
    e.ok(&a, create("/a", Persistent));
    let elsewhere = e.open(2, 2, a.reattach());
    e.settle();
    assert_eq!(e.take_connect_reply(elsewhere).timeout_ms, 0);
    e.submit(a.conn, set("/a", "late"));
    e.settle();
    assert_eq!(e.received(a.conn), ["SessionExpired @2"]);
    assert!(e.closed.contains(&a.conn));
    assert_eq!(e.servers[0].service.db.tree.stat("/a").unwrap().version, 0);
}

#[test]
fn a_local_session_ends_with_its_servers_role() {
    let mut e = ensemble_with_local_sessions(2, true);
    let a = e.connect(1, 1);
    e.set_role(1, PeerState::Looking, Phase::Draining, Epoch(1));
    assert!(e.closed.contains(&a.conn));
    e.set_role(1, PeerState::Following, Phase::Broadcast, Epoch(1));
    e.settle();
    let again = e.open(2, 1, a.reattach());
    e.settle();
    assert_eq!(e.take_connect_reply(again).timeout_ms, 0);
}

/// An in-flight write from the old connection is applied before the first reply on the new
/// connection, or never.
#[test]
fn a_local_session_reattaches_to_its_own_server() {
    for prepared in [false, true] {
        let mut e = ensemble_with_local_sessions(2, true);
        let a = e.connect(1, 1);
        e.ok(&a, create("/a", Persistent));
        e.submit(a.conn, set("/a", "late"));
        let write = e.servers[1]
            .inputs
            .pop_front()
            .expect("the write is forwarded");
        if prepared {
            e.handle_peer_input(1, write.clone());
            e.with_service(0, |service, now, out| {
                service.run(Stage::Prepare, now, &crate::prepare::Ensemble::FIXED, out)
            });
            e.servers[0].stages.clear();
        }
        let conn = e.open(2, 1, a.reattach());
        assert!(e.closed.contains(&a.conn));
        if !prepared {
            // The leader learns of the new connection before it receives the write, and must reject
            // that write. With FIFO links, this order is rare.
            e.settle();
            e.handle_peer_input(1, write);
        }
        e.settle();
        assert_eq!(e.take_connect_reply(conn).session, a.session);
        let moved = Client { conn, ..a };
        let Ok(Reply::Data { stat, .. }) = e.op(&moved, get("/a", false)) else {
            panic!("the node must exist");
        };
        assert_eq!(stat.version, i32::from(prepared));
        e.ok(&moved, set("/a", "next"));
        assert!(
            e.servers[0].service.db.sessions().is_empty(),
            "the session is still local"
        );
    }
}

/// The session moves to a third server while its upgrade is queued at the leader. The upgrade takes
/// effect first.
#[test]
fn a_session_may_move_during_its_upgrade() {
    let mut e = ensemble_with_local_sessions(3, true);
    let a = e.connect(1, 1);
    e.submit(a.conn, create("/e", Ephemeral));
    for _ in 0..2 {
        let forwarded = e.servers[1]
            .inputs
            .pop_front()
            .expect("the upgrade and the create are forwarded");
        e.handle_peer_input(1, forwarded);
    }
    // The leader has queued both requests, but not prepared them.
    assert!(e.log.is_empty());
    let conn = e.open(2, 2, a.reattach());
    let revalidate = e.servers[2]
        .inputs
        .pop_front()
        .expect("the request is forwarded");
    e.handle_peer_input(2, revalidate);
    assert!(reached_mark(&e, "moved-while-upgrading"));
    e.settle();
    assert_eq!(e.take_connect_reply(conn).session, a.session);
    let moved = Client { conn, ..a };
    let Reply::Exists { stat } = e.ok(&moved, exists("/e", false)) else {
        panic!("earlier writes must be visible");
    };
    assert_eq!(stat.ephemeral_owner, a.session);
    e.assert_digests_agree();
}

/// The client is told that its session expired before the upgrade reaches the leader. The leader
/// must then reject the upgrade.
#[test]
fn a_session_reported_as_expired_cannot_upgrade() {
    let mut e = ensemble_with_local_sessions(3, true);
    let a = e.connect(1, 1);
    e.submit(a.conn, create("/e", Ephemeral));
    let late: Vec<_> = e.servers[1].inputs.drain(..).collect();
    let conn = e.open(2, 2, a.reattach());
    e.settle();
    assert_eq!(e.take_connect_reply(conn).timeout_ms, 0);
    for request in late {
        e.handle_peer_input(1, request);
    }
    e.settle();
    assert!(reached_mark(&e, "upgrade-refused") && e.closed.contains(&a.conn));
    let b = e.connect(3, 0);
    assert_eq!(e.op(&b, exists("/e", false)), NO_NODE);
    for server in &e.servers {
        assert!(server.service.db.sessions().is_empty());
    }
    e.assert_digests_agree();
}

/// An ephemeral create and a close both wait for a sync. The create upgrades the session, so the
/// close must be a transaction.
#[test]
fn a_close_after_an_upgrade_is_a_transaction() {
    let mut e = ensemble_with_local_sessions(2, true);
    e.hold_syncs = true;
    let a = e.connect(1, 1);
    e.submit(
        a.conn,
        Op::Sync {
            path: "/".into(),
            mode: zabsim_types::SyncMode::Quorum,
        },
    );
    e.submit(a.conn, create("/e", Ephemeral));
    e.submit(a.conn, Op::CloseSession);
    e.settle();
    assert!(e.log.is_empty());
    let (at, id) = e.held_syncs.pop_front().expect("the sync is pending");
    e.with_service(at, |service, _, out| service.on_sync_done(id, out));
    e.settle();
    assert_eq!(
        e.received(a.conn),
        ["synced { path: \"/\" } @0", "created /e @2", "closed @3"]
    );
    assert_eq!(e.log.len(), 3);
    assert_eq!(e.servers[0].service.db.tree.owners().count(), 0);
}
