//! Tests the exemptions in the checks of watches.

use super::*;

/// A run in which client 1 watches a node that only `me` may read, and gets no event for a change.
/// `before_change` and `after_change` are further requests of client 1.
fn run_with_guarded_change(before_change: &[Op], after_change: &[Op]) -> Run {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, watch("/a"));
    ensemble.execute(2, add_auth());
    ensemble.execute(2, set_acl("/a", Acl::one(Perms::ALL, "auth", "")));
    for op in before_change {
        ensemble.execute(1, op.clone());
    }
    ensemble.execute(2, set("/a", "secret"));
    for op in after_change.iter().chain([&get("/")]) {
        ensemble.execute(1, op.clone());
    }
    let mut run = ensemble.finish();
    run.history.retain(|event| !is_watch_event(&event.kind));
    run
}

#[test]
fn a_guarded_event_is_due_once_the_clients_credentials_are_in_effect() {
    let authenticate = [add_auth(), get("/")];
    assert_verdict(&run_with_guarded_change(&[], &[]), "watches", true);
    assert_verdict(
        &run_with_guarded_change(&[], &authenticate),
        "watches",
        true,
    );
    assert_verdict(
        &run_with_guarded_change(&authenticate, &[]),
        "watches",
        false,
    );
}

#[test]
fn an_event_for_an_unreadable_node_is_found() {
    assert_verdict(&run_with_leaked_event(&[]), "watches", false);
}

#[test]
fn later_credentials_do_not_excuse_an_event_for_an_unreadable_node() {
    assert_verdict(&run_with_leaked_event(&[add_auth()]), "watches", false);
}

/// A run in which client 1 gets an event for a node that it may not read, and then makes the
/// requests `after_event`.
fn run_with_leaked_event(after_event: &[Op]) -> Run {
    let mut run = run_with_guarded_change(&[], after_event);
    let zxid = run.witness.txns.last().map(|txn| txn.zxid);
    let of_writer = |event: &HistoryEvent| event.process == ProcessId(2);
    let last = run.history.iter().rposition(of_writer).expect("a write") + 1;
    let mut leaked = run.history[last].clone();
    let (kind, path) = (WatchKind::NodeDataChanged, "/a".into());
    let (conn, event) = (1, WatchEvent { kind, path });
    leaked.kind = HistoryKind::Watch { zxid, conn, event };
    run.history.insert(last, leaked);
    run
}

#[test]
fn an_event_may_stay_due_at_the_end_only_for_a_disconnected_client() {
    for is_disconnected in [true, false] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, watch_exists("/a"));
        ensemble.execute(2, create("/a"));
        if is_disconnected {
            ensemble.disconnect(1);
        }
        let mut run = ensemble.finish();
        run.options.quiet_end = true;
        assert_verdict(&run, "watches", is_disconnected);
    }
}

#[test]
fn a_catch_up_delete_may_repeat_once_and_only_for_two_watches() {
    for (has_child_watch, copies, is_legal) in
        [(true, 1, true), (true, 2, false), (false, 1, false)]
    {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        if has_child_watch {
            ensemble.execute(1, watch_children("/a"));
        }
        ensemble.disconnect(1);
        ensemble.execute(2, delete("/a"));
        ensemble.reconnect(1, 0);
        let mut run = ensemble.finish();
        let event = last_position(&run, is_watch_event);
        for _ in 0..copies {
            run.history.insert(event, run.history[event].clone());
        }
        assert_verdict(&run, "watches", is_legal);
    }
}

#[test]
fn a_persistent_watch_may_miss_only_the_changes_during_a_disconnect() {
    let mut ensemble = TestEnsemble::new(2, 1);
    let (path, mode) = ("/a".into(), AddWatchMode::Persistent);
    ensemble.execute(1, Op::AddWatch { path, mode });
    ensemble.disconnect(1);
    ensemble.execute(2, create("/a"));
    ensemble.reconnect(1, 0);
    ensemble.execute(2, set("/a", "x"));
    ensemble.execute(1, get("/a"));
    let mut run = ensemble.finish();
    assert_verdict(&run, "watches", true);
    run.history.remove(last_position(&run, is_watch_event));
    assert_verdict(&run, "watches", false);
}

#[test]
fn only_a_server_before_3_9_may_deny_a_watch() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, watch_exists("/a"));
    let (path, kind) = ("/a".into(), WatcherType::Data);
    ensemble.execute(1, Op::RemoveWatches { path, kind });
    let mut run = ensemble.finish();
    fail_last_call(&mut run, ErrorCode::NoWatcher);
    for is_before_3_9 in [true, false] {
        run.options.events_name_changes = !is_before_3_9;
        assert_verdict(&run, "watches", is_before_3_9);
    }
}

#[test]
fn the_catch_up_deletes_of_several_nodes_may_interleave() {
    let mut ensemble = TestEnsemble::new(2, 1);
    for path in ["/a", "/b"] {
        for op in [create(path), watch(path), watch_children(path)] {
            ensemble.execute(1, op);
        }
    }
    ensemble.disconnect(1);
    ensemble.execute(2, delete("/a"));
    ensemble.execute(2, delete("/b"));
    ensemble.reconnect(1, 0);
    let mut run = ensemble.finish();
    let end = last_position(&run, is_watch_event) + 1;
    for is_legal in [true, false] {
        let events = run.history[end - 2..end].to_vec();
        run.history.splice(end..end, events);
        assert_verdict(&run, "watches", is_legal);
    }
}

/// An external client may list any path, in any number of lists.
#[test]
fn each_listed_watch_gets_exactly_its_catch_up_event() {
    use WatchKind::{NodeCreated as Created, NodeDataChanged as Changed, NodeDeleted as Deleted};
    // The numbers of data, exists and child watches follow the path.
    let cases: [(&str, [usize; 3], &[WatchKind], bool); 15] = [
        ("/absent", [1, 0, 0], &[Deleted], true),
        ("/zookeeper", [1, 0, 0], &[Deleted], false),
        ("/zookeeper/config", [1, 0, 0], &[Deleted], false),
        ("/zookeeper", [0, 1, 0], &[Created], true),
        ("/gone", [1, 0, 1], &[], false),
        ("/gone", [1, 0, 1], &[Deleted], true),
        ("/gone", [1, 0, 1], &[Deleted; 2], true),
        ("/gone", [1, 0, 1], &[Deleted; 3], false),
        ("/gone", [1, 0, 1], &[Deleted, Changed], false),
        ("/gone", [2, 0, 1], &[Deleted; 3], true),
        ("/gone", [0, 1, 1], &[Deleted], true),
        ("/gone", [0, 1, 1], &[Deleted; 2], false),
        ("/gone", [1, 1, 0], &[Deleted, Created], false),
        ("/new", [1, 1, 0], &[Changed, Created], true),
        ("/new", [1, 1, 0], &[Changed], false),
    ];
    for (path, counts, events, is_legal) in cases {
        let mut ensemble = TestEnsemble::new(1, 1);
        let relative = ensemble.execute(1, create("/gone"));
        ensemble.execute(1, delete("/gone"));
        let (zxid, conn) = (ensemble.execute(1, create("/new")), 1);
        let mut run = ensemble.finish();
        let [data, exists, child] = counts.map(|count| vec![path.into(); count]);
        let named = NamedWatches {
            relative,
            data,
            exists,
            child,
            ..NamedWatches::default()
        };
        let session = |change| HistoryKind::Session { change };
        let requests = [Box::default(), Box::new(named)]
            .map(SessionChange::WatchesNamed)
            .map(session);
        let events = events.iter().map(|&kind| HistoryKind::Watch {
            zxid: None,
            conn,
            event: WatchEvent {
                kind,
                path: path.into(),
            },
        });
        let reply = session(SessionChange::WatchesSet {
            relative,
            zxid,
            conn,
        });
        for kind in requests.into_iter().chain(events).chain([reply]) {
            let last = run.history.last().expect("a response").clone();
            run.history.push(HistoryEvent { kind, ..last });
        }
        assert_verdict(&run, "watches", is_legal);
    }
}

#[test]
fn only_a_server_whose_events_lack_zxids_may_lack_the_configuration_node() {
    for (path, has_zxids, is_legal) in [
        ("/zookeeper/config", false, true),
        ("/zookeeper/config", true, false),
        ("/zookeeper/quota", false, false),
    ] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, get(path));
        let mut run = ensemble.finish();
        fail_last_call(&mut run, ErrorCode::NoNode);
        (
            run.options.events_name_changes,
            run.options.own_writes_first,
        ) = (has_zxids, false);
        assert_verdict(&run, "snapshot-reads", is_legal);
    }
}
