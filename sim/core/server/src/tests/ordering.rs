//! Tests of the order of replies, watch events and states.

use super::*;
use CreateMode::{Ephemeral, Persistent, PersistentSequential};
use zabsim_types::SyncMode;

/// A basic example with one server, one client, a node and a watch.
#[test]
fn a_client_creates_reads_and_watches() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    e.submit(a.conn, create("/a", Persistent));
    e.submit(a.conn, get("/a", true));
    e.submit(a.conn, set("/a", "y"));
    e.submit(a.conn, get("/a", false));
    e.submit(a.conn, create("/a/n", PersistentSequential));
    e.settle();
    assert_eq!(
        e.received(a.conn),
        [
            "created /a @2",
            "data \"x\" v0 @2",
            "NodeDataChanged /a @3",
            "set v1 @3",
            "data \"y\" v1 @3",
            "created /a/n0000000000 @4",
        ]
    );
}

#[test]
fn failed_writes_take_a_zxid_and_reads_do_not() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    for op in [
        delete("/no"),
        get("/", false),
        Op::Multi { ops: vec![] },
        exists("/no", false),
        create("/a", Persistent),
    ] {
        e.submit(a.conn, op);
    }
    e.settle();
    let received = e.received(a.conn);
    let zxids: Vec<_> = received
        .iter()
        .map(|l| l.rsplit('@').next().unwrap())
        .collect();
    assert_eq!(zxids, ["2", "2", "3", "3", "4"], "{received:?}");
}

#[test]
fn a_failed_multi_returns_its_errors_and_changes_nothing() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    let ops = vec![
        create("/a", Persistent),
        delete("/no"),
        create("/b", Persistent),
    ];
    let errors = vec![
        ErrorCode::Ok,
        ErrorCode::NoNode,
        ErrorCode::RuntimeInconsistency,
    ];
    assert_eq!(
        e.op(&a, Op::Multi { ops }),
        Ok(Reply::MultiFailed { errors })
    );
    assert_eq!(e.op(&a, exists("/a", false)), NO_NODE);
}

#[test]
fn each_multi_result_reflects_the_state_after_its_operation() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    let created = |path: &str, with_stat| Op::Create {
        path: path.into(),
        data: None,
        mode: Persistent,
        with_stat,
        acl: zabsim_types::Acl::OPEN,
    };
    let ops = vec![
        created("/a", true),
        created("/b", false),
        set("/a", "1"),
        set("/a", "2"),
    ];
    let Ok(Reply::Multi { results }) = e.op(&a, Op::Multi { ops }) else {
        panic!("the multi succeeds");
    };
    let [
        Reply::Created {
            stat: Some(first), ..
        },
        Reply::Created { stat: None, .. },
        Reply::Set { stat: second },
        Reply::Set { stat: third },
    ] = results.as_slice()
    else {
        panic!("{results:?}");
    };
    assert_eq!((first.version, second.version, third.version), (0, 1, 2));
    assert_eq!((first.data_length, third.data_length), (0, 1));
}

/// A read waits for its session's earlier write, but not for another session's.
#[test]
fn a_read_waits_only_for_its_own_sessions_writes() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    let b = e.connect(2, 1);
    e.servers[1].commits_withheld = true;
    e.submit(a.conn, create("/a", Persistent));
    e.submit(a.conn, exists("/a", false));
    e.send(a.conn, ClientFrame::Ping);
    e.submit(b.conn, exists("/a", false));
    e.settle();
    assert!(e.received(a.conn).is_empty());
    assert_eq!(
        e.received(b.conn),
        ["NoNode @2"],
        "committed, but not applied here"
    );
    e.servers[1].commits_withheld = false;
    e.settle();
    assert_eq!(
        e.received(a.conn),
        ["created /a @3", "exists @3", "pong @3"]
    );
}

/// ZOOKEEPER-1412: the header's zxid is the last one that this server applied, not the last one
/// proposed.
#[test]
fn a_replys_zxid_is_never_ahead_of_the_servers_state() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    let b = e.connect(2, 0);
    e.servers[1].commits_withheld = true;
    e.ok(&b, create("/a", Persistent));
    e.submit(a.conn, children("/", false));
    e.settle();
    assert_eq!(e.received(a.conn), ["children zookeeper @2"]);
}

#[test]
fn an_event_comes_before_any_reply_from_the_later_state() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    let b = e.connect(2, 0);
    e.ok(&b, create("/a", Persistent));
    e.ok(&a, get("/a", true));
    e.submit(b.conn, set("/a", "y"));
    e.submit(a.conn, set("/", "r"));
    e.submit(a.conn, get("/a", false));
    e.settle();
    assert_eq!(
        e.received(a.conn),
        ["NodeDataChanged /a @4", "set v1 @5", "data \"y\" v1 @5"]
    );
}

#[test]
fn the_events_of_a_multi_share_one_zxid_and_follow_operation_order() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    let b = e.connect(2, 0);
    e.ok(&b, create("/p", Persistent));
    e.ok(&a, children("/p", true));
    for path in ["/p/a", "/p/b"] {
        assert_eq!(e.op(&a, exists(path, true)), NO_NODE);
    }
    let ops = vec![
        create("/p/b", Persistent),
        create("/p/a", Persistent),
        set("/p/a", "z"),
    ];
    e.ok(&b, Op::Multi { ops });
    assert_eq!(
        e.received(a.conn),
        [
            "NodeCreated /p/b @4",
            "NodeChildrenChanged /p @4",
            "NodeCreated /p/a @4"
        ]
    );
}

#[test]
fn only_an_exists_request_sets_a_watch_on_an_absent_node() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    let b = e.connect(2, 0);
    assert_eq!(e.op(&a, get("/a", true)), NO_NODE);
    assert_eq!(e.op(&a, children("/a", true)), NO_NODE);
    e.ok(&b, create("/a", Persistent));
    e.ok(&b, delete("/a"));
    assert!(e.received(a.conn).is_empty());
    assert_eq!(e.op(&a, exists("/a", true)), NO_NODE);
    e.ok(&b, create("/a", Persistent));
    assert_eq!(e.received(a.conn), ["NodeCreated /a @5"]);
}

#[test]
fn set_watches_fires_missed_watches_and_registers_the_others() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    for path in ["/old", "/new", "/p", "/q"] {
        e.ok(&a, create(path, Persistent));
    }
    e.ok(&a, set("/new", "y"));
    e.ok(&a, create("/p/c", Persistent));
    let paths = |list: &[&str]| list.iter().map(|p| (*p).into()).collect();
    e.send(
        a.conn,
        ClientFrame::SetWatches {
            relative: zabsim_types::Zxid::new(1, 5),
            data: paths(&["/old", "/new", "/gone"]),
            exists: paths(&["/old", "/none"]),
            child: paths(&["/p", "/q", "/gone"]),
            persistent: vec![],
            recursive: vec![],
        },
    );
    e.settle();
    assert_eq!(
        e.received(a.conn),
        [
            "NodeDataChanged /new @-",
            "NodeDeleted /gone @-",
            "NodeCreated /old @-",
            "NodeChildrenChanged /p @-",
            "NodeDeleted /gone @-",
            "watches set @7",
        ]
    );
    let ops = vec![
        set("/old", "z"),
        set("/new", "z"),
        create("/none", Persistent),
        create("/p/d", Persistent),
        create("/q/c", Persistent),
    ];
    e.submit(a.conn, Op::Multi { ops });
    e.settle();
    let received = e.received(a.conn);
    assert_eq!(
        received[..3],
        [
            "NodeDataChanged /old @8",
            "NodeCreated /none @8",
            "NodeChildrenChanged /q @8"
        ]
    );
    assert_eq!(
        received.len(),
        4,
        "a watch that fired on restore is not set: {received:?}"
    );
}

#[test]
fn set_watches_waits_for_an_earlier_write() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    e.servers[1].commits_withheld = true;
    e.submit(a.conn, create("/a", Persistent));
    e.send(
        a.conn,
        ClientFrame::SetWatches {
            relative: zabsim_types::Zxid::ZERO,
            data: vec![],
            exists: vec!["/a".into()],
            child: vec![],
            persistent: vec![],
            recursive: vec![],
        },
    );
    e.settle();
    assert!(e.received(a.conn).is_empty());
    e.servers[1].commits_withheld = false;
    e.settle();
    assert_eq!(
        e.received(a.conn),
        ["created /a @2", "NodeCreated /a @-", "watches set @2"]
    );
}

#[test]
fn a_read_after_a_sync_sees_writes_delivered_during_the_sync() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    let b = e.connect(2, 0);
    e.hold_syncs = true;
    e.submit(
        a.conn,
        Op::Sync {
            path: "/".into(),
            mode: SyncMode::Leader,
        },
    );
    e.submit(a.conn, exists("/a", false));
    e.settle();
    e.ok(&b, create("/a", Persistent));
    let (at, sync) = e.held_syncs.pop_back().unwrap();
    e.with_service(at, |s, _, out| s.on_sync_done(sync, out));
    e.settle();
    let received = e.received(a.conn);
    assert!(received[0].starts_with("synced"), "{received:?}");
    assert_eq!(received[1..], ["exists @3"]);
}

/// Another session writes while a sync is pending. A write sent after the sync must wait for the
/// sync, so that the write's reply does not carry a lower zxid than the sync's reply.
#[test]
fn a_write_waits_for_the_sync_before_it() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    let b = e.connect(2, 0);
    let sync = || Op::Sync {
        path: "/".into(),
        mode: SyncMode::Quorum,
    };
    e.hold_syncs = true;
    for op in [
        create("/first", Persistent),
        sync(),
        exists("/other", false),
        create("/second", Persistent),
        sync(),
        create("/third", Persistent),
    ] {
        e.submit(a.conn, op);
    }
    e.settle();
    e.ok(&b, create("/other", Persistent));
    assert_eq!(e.received(a.conn), ["created /first @3"]);
    let (at, second) = e.held_syncs.pop_back().unwrap();
    e.with_service(at, |s, _, out| s.on_sync_done(second, out));
    e.settle();
    assert!(
        e.received(a.conn).is_empty(),
        "the first sync still blocks all replies"
    );
    let (at, first) = e.held_syncs.pop_back().unwrap();
    e.with_service(at, |s, _, out| s.on_sync_done(first, out));
    e.settle();
    let received = e.received(a.conn);
    let zxids: Vec<_> = received
        .iter()
        .map(|l| l.rsplit('@').next().unwrap())
        .collect();
    assert_eq!(zxids, ["4", "4", "5", "5", "6"], "{received:?}");
}

#[test]
fn a_check_outside_a_multi_is_not_proposed_and_ends_the_connection() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    e.ok(&a, create("/e", Ephemeral));
    let proposed = e.log.len();
    e.submit(
        a.conn,
        Op::Check {
            path: "/e".into(),
            version: 0,
        },
    );
    e.settle();
    assert_eq!(e.received(a.conn), ["Unimplemented @2"]);
    assert!(e.closed.contains(&a.conn));
    assert_eq!(e.log.len(), proposed, "ZOOKEEPER-2623");
}

/// ZOOKEEPER-2807: a server that has just joined must first apply the transactions that were
/// committed during its absence.
#[test]
fn no_client_is_served_before_the_history_is_applied() {
    let mut e = Ensemble::new(2);
    let b = e.connect(1, 0);
    e.set_role(1, PeerState::Looking, Phase::Election, Epoch(1));
    e.servers[1].commits_withheld = true;
    e.ok(&b, create("/a", Persistent));
    let (zxid, payload) = e.log[1].clone();
    e.servers[1].delivered = 2;
    e.with_service(1, |s, _, out| {
        s.deliver(zxid, &payload, Delivery::Committed, out)
    });
    e.set_role(1, PeerState::Following, Phase::Broadcast, Epoch(1));
    e.open(2, 1, new_session_request());
    assert!(
        e.closed.contains(&ConnId(2)),
        "the server is still catching up"
    );
    e.servers[1].commits_withheld = false;
    e.settle();
    let c = e.connect(3, 1);
    assert!(matches!(
        e.op(&c, exists("/a", false)),
        Ok(Reply::Exists { .. })
    ));
}

#[test]
fn a_new_leader_prepares_against_its_whole_history() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    e.ok(&a, create("/a", Persistent));
    e.servers[0].commits_withheld = true;
    e.submit(a.conn, create("/b", Persistent));
    e.settle();
    e.set_role(0, PeerState::Looking, Phase::Draining, Epoch(1));
    assert!(
        e.closed.contains(&a.conn),
        "leaving broadcast closes all connections"
    );
    // The pending transaction is in the leader's log, so it becomes part of the new epoch's initial
    // history.
    e.servers[0].commits_withheld = false;
    while e.servers[0].delivered < e.log.len() {
        e.step();
    }
    e.set_role(0, PeerState::Leading, Phase::Broadcast, Epoch(2));
    e.settle();
    let b = e.connect(2, 0);
    assert_eq!(
        e.op(&b, create("/b", Persistent)),
        Err(ErrorCode::NodeExists)
    );
    assert_eq!(e.log.last().unwrap().0, Zxid::new(Epoch(2), 2));
}

#[test]
fn the_zxid_counter_never_exceeds_its_limit() {
    let mut e = Ensemble::new(1);
    e.set_role(0, PeerState::Looking, Phase::Draining, Epoch(1));
    e.servers[0].service.config.zab.counter_max = 2;
    e.establish(Epoch(2));
    let a = e.connect(1, 0);
    e.ok(&a, create("/a", Persistent));
    e.submit(a.conn, create("/b", Persistent));
    e.settle();
    assert_eq!(
        e.log.last().unwrap().0,
        Zxid::new(Epoch(2), 2),
        "ZOOKEEPER-1277"
    );
    assert!(e.received(a.conn).is_empty());
}
