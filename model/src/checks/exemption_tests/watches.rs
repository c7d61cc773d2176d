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

/// An external client may ask to restore a watch on any path.
#[test]
fn a_catch_up_delete_for_an_unchanged_path_needs_the_node_to_be_absent() {
    for (path, is_legal) in [("/absent", true), ("/zookeeper", false)] {
        let mut ensemble = TestEnsemble::new(1, 1);
        let zxid = ensemble.execute(1, create("/other"));
        let mut run = ensemble.finish();
        let mut named = NamedWatches::default();
        (named.relative, named.data) = (zxid, vec![path.into()]);
        let session = |change| HistoryKind::Session { change };
        let (relative, conn, kind, path) = (zxid, 1, WatchKind::NodeDeleted, path.into());
        let event = WatchEvent { kind, path };
        for kind in [
            session(SessionChange::WatchesNamed(Box::default())),
            session(SessionChange::WatchesNamed(Box::new(named))),
            HistoryKind::Watch {
                zxid: None,
                conn,
                event,
            },
            session(SessionChange::WatchesSet {
                relative,
                zxid,
                conn,
            }),
        ] {
            let last = run.history.last().expect("a response").clone();
            run.history.push(HistoryEvent { kind, ..last });
        }
        assert_verdict(&run, "watches", is_legal);
    }
}
