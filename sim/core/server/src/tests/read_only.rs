//! Tests of read-only mode.

use super::*;
use CreateMode::{Ephemeral, Persistent};

/// How long a server must be without a leader before it enters read-only mode.
const GRACE_MS: u64 = 2_000;

/// Returns two servers with read-only mode enabled, and a client of the second server. The client
/// has created `/a`.
fn ensemble() -> (Ensemble, Client) {
    let mut e = Ensemble::with_config(2, |config| config.read_only_mode = true);
    let a = e.connect(1, 1);
    e.ok(&a, create("/a", Persistent));
    (e, a)
}

/// Makes a server lose its leader and replay the `uncommitted` tail of its log.
fn lose_leader(e: &mut Ensemble, at: usize, uncommitted: &[(Zxid, Payload)]) {
    e.set_role(at, PeerState::Looking, Phase::Draining, Epoch(1));
    for (zxid, payload) in uncommitted {
        e.with_service(at, |service, _, out| {
            service.deliver(*zxid, payload, Delivery::Replayed, out);
        });
    }
    e.servers[at].commits_withheld = true;
    e.settle();
    e.set_role(at, PeerState::Looking, Phase::Election, Epoch(1));
}

fn reattach_read_only(client: &Client) -> ConnectRequest {
    ConnectRequest {
        read_only: true,
        ..client.reattach()
    }
}

#[test]
fn a_leaderless_server_serves_read_only_clients() {
    let (mut e, a) = ensemble();
    lose_leader(&mut e, 1, &[]);
    e.wait_ms(GRACE_MS - 1);
    let early = e.open(2, 1, reattach_read_only(&a));
    assert!(
        e.closed.contains(&early),
        "rejected during the grace period"
    );
    e.wait_ms(1);
    let read_write = e.open(3, 1, a.reattach());
    assert!(
        e.closed.contains(&read_write),
        "the client does not allow read-only mode"
    );
    let conn = e.open(4, 1, reattach_read_only(&a));
    let reply = e.take_connect_reply(conn);
    assert!(reply.read_only && reply.session == a.session);
    let reader = Client { conn, ..a };
    assert!(e.op(&reader, get("/a", true)).is_ok());
    let rejected = Err(ErrorCode::NotReadOnly);
    let sync = Op::Sync {
        path: "/".into(),
        mode: zabsim_types::SyncMode::Leader,
    };
    let multi = Op::Multi { ops: vec![] };
    for op in [
        create("/b", Persistent),
        create("/e", Ephemeral),
        set("/a", "y"),
        delete("/a"),
        multi,
        sync,
        Op::CloseSession,
    ] {
        assert_eq!(e.op(&reader, op.clone()), rejected, "{op:?}");
    }
    e.send(conn, ClientFrame::Ping);
    e.settle();
    assert_eq!(e.received(conn), ["pong @2"]);
    // The server finds a leader.
    e.set_role(1, PeerState::Following, Phase::Discovery, Epoch(2));
    assert!(e.closed.contains(&conn));
}

/// Readers must not see uncommitted transactions, because the next leader may truncate them.
#[test]
fn readers_never_see_what_is_not_committed() {
    let (mut e, a) = ensemble();
    e.servers[1].commits_withheld = true;
    let b = e.connect(9, 0);
    e.ok(&b, set("/a", "uncommitted"));
    let tail: Vec<_> = e.log[e.servers[1].delivered..].to_vec();
    assert_eq!(tail.len(), 2);
    lose_leader(&mut e, 1, &tail);
    let tree = &e.servers[1].service.db.tree;
    assert_eq!(
        tree.stat("/a").unwrap().version,
        1,
        "the uncommitted tail is applied before the election"
    );
    e.wait_ms(GRACE_MS);
    let conn = e.open(2, 1, reattach_read_only(&a));
    assert!(e.take_connect_reply(conn).read_only);
    e.submit(conn, get("/a", false));
    e.settle();
    assert_eq!(e.received(conn), ["data \"x\" v0 @2"]);
    let ahead = ConnectRequest {
        last_zxid_seen: zabsim_types::Zxid::new(1, 3),
        ..reattach_read_only(&b)
    };
    let conn = e.open(3, 1, ahead);
    assert!(e.closed.contains(&conn), "the client has seen a later zxid");
}

/// A server that has not been in a quorum cannot know how much of its log is committed.
#[test]
fn a_server_that_never_joined_a_quorum_refuses_readers() {
    let (e, a) = ensemble();
    let log = e.log;
    let mut e = Ensemble::with_config(2, |config| config.read_only_mode = true);
    e.servers[1].service = Service::new(Config {
        read_only_mode: true,
        ..config(2)
    });
    lose_leader(&mut e, 1, &log);
    e.wait_ms(GRACE_MS);
    let unknown = Note::Mark("read-only-knows-nothing");
    assert!(e.notes.contains(&unknown));
    let conn = e.open(2, 1, reattach_read_only(&a));
    assert!(e.closed.contains(&conn));
}

/// A session that is created in read-only mode takes no zxid, and other servers do not know it.
#[test]
fn a_session_created_in_read_only_mode_is_provisional() {
    let (mut e, _) = ensemble();
    let log = e.log.len();
    lose_leader(&mut e, 1, &[]);
    e.wait_ms(GRACE_MS);
    let request = ConnectRequest {
        read_only: true,
        ..new_session_request()
    };
    let conn = e.open(2, 1, request);
    let reply = e.take_connect_reply(conn);
    assert!(reply.read_only && reply.session != SessionId::NONE);
    let reader = Client {
        conn,
        session: reply.session,
        password: reply.password,
    };
    assert_eq!(
        e.op(&reader, create("/b", Persistent)),
        Err(ErrorCode::NotReadOnly)
    );
    assert_eq!(e.op(&reader, Op::CloseSession), Ok(Reply::Closed));
    assert!(e.closed.contains(&conn));
    assert_eq!(e.log.len(), log);
    e.servers[1].commits_withheld = false;
    e.set_role(1, PeerState::Following, Phase::Broadcast, Epoch(1));
    e.settle();
    let conn = e.open(3, 1, reader.reattach());
    e.settle();
    assert_eq!(
        e.take_connect_reply(conn).timeout_ms,
        0,
        "other servers do not know the session"
    );
}
