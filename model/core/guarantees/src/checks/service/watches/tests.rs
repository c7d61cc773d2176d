//! Tests of the `watches` check: a violation of each rule, and the events after a reconnect.

use crate::checks::testing::{
    Run, TestEnsemble, create, delete, get, report, set, watch, watch_children, watch_exists,
};
use zabsim_types::{
    Acl, ErrorCode, HistoryEvent, HistoryKind, Op, Perms, Reply, SessionChange, WatchKind,
    WatcherType, Zxid,
};

const NAME: &str = "watches";

fn detail(run: &Run) -> String {
    report(run, NAME).detail
}

fn position(run: &Run, fits: impl Fn(&HistoryEvent) -> bool) -> usize {
    run.history
        .iter()
        .position(fits)
        .expect("the history has a matching event")
}

fn is_event(event: &HistoryEvent) -> bool {
    matches!(event.kind, HistoryKind::Watch { .. })
}

/// A legal run in which client 1 sets three watches and client 2's writes trigger them.
fn run() -> Run {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, watch("/a"));
    ensemble.execute(1, watch_children("/a"));
    ensemble.execute(2, create("/a/x"));
    ensemble.execute(2, set("/a", "1"));
    ensemble.execute(1, watch("/a"));
    ensemble.execute(2, set("/a", "2"));
    ensemble.execute(2, set("/a", "3"));
    ensemble.settle();
    ensemble.finish()
}

#[test]
fn a_legal_run_is_accepted() {
    let report = report(&run(), NAME);
    assert!(report.ok(), "{}", report.detail);
    assert_eq!(report.detail, "3 watches set, 3 events");
}

#[test]
fn a_lost_event_is_found() {
    let mut run = run();
    let at = position(&run, is_event);
    run.history.remove(at);
    assert!(detail(&run).contains("before the event for"));
}

#[test]
fn an_event_after_its_data_is_found() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, watch("/a"));
    ensemble.execute(1, set("/a", "1"));
    let mut run = ensemble.finish();
    assert!(report(&run, NAME).ok());
    let at = position(&run, is_event);
    run.swap(at, at + 1);
    assert!(detail(&run).contains("received a reply at"));
}

#[test]
fn a_watch_fires_once() {
    let mut run = run();
    let at = position(&run, is_event);
    let again = run.history[at].clone();
    run.history.insert(at + 1, again);
    assert!(detail(&run).contains("no watch was set on that path"));
}

#[test]
fn an_event_must_have_the_right_zxid_and_type() {
    let mut run = run();
    let at = position(&run, is_event);
    let HistoryKind::Watch { zxid, .. } = &mut run.history[at].kind else {
        panic!("an event");
    };
    *zxid = zxid.map(|zxid| Zxid(zxid.0 - 1));
    assert!(detail(&run).contains("its watch should have fired at"));
    let HistoryKind::Watch { zxid, .. } = &mut run.history[at].kind else {
        panic!("an event");
    };
    *zxid = zxid.map(|zxid| Zxid(zxid.0 + 1));
    assert!(report(&run, NAME).ok());
    let HistoryKind::Watch { event, .. } = &mut run.history[at].kind else {
        panic!("an event");
    };
    event.kind = WatchKind::NodeDeleted;
    assert!(!report(&run, NAME).ok());
}

#[test]
fn events_come_in_the_order_of_their_transactions() {
    let mut run = run();
    let first = position(&run, is_event);
    let events: Vec<usize> = (first..run.history.len())
        .filter(|at| is_event(&run.history[*at]))
        .collect();
    run.swap(events[0], events[1]);
    assert!(detail(&run).contains("received an event at"));
}

/// A run in which client 1 sets watches and disconnects, `change` modifies the tree, and the client
/// reconnects to another replica.
fn run_with_reconnect(change: impl Fn(&mut TestEnsemble)) -> Run {
    let mut ensemble = TestEnsemble::new(2, 2);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, watch("/a"));
    ensemble.execute(1, watch_children("/a"));
    ensemble.execute(1, watch_exists("/b"));
    ensemble.disconnect(1);
    change(&mut ensemble);
    ensemble.catch_up(1);
    ensemble.reconnect(1, 1);
    ensemble.execute(1, get("/a"));
    ensemble.finish()
}

/// The kind and path of each event that reports a change missed during a disconnect.
fn catch_up_events(run: &Run) -> Vec<(WatchKind, String)> {
    let as_catch_up = |event: &HistoryEvent| match &event.kind {
        HistoryKind::Watch {
            zxid: None, event, ..
        } => Some((event.kind, event.path.to_string())),
        _ => None,
    };
    run.history.iter().filter_map(as_catch_up).collect()
}

#[test]
fn missed_changes_yield_catch_up_events() {
    let quiet = run_with_reconnect(|_| {});
    assert_eq!(catch_up_events(&quiet), []);
    assert!(report(&quiet, NAME).ok(), "{}", detail(&quiet));
    /// The requests made during the disconnect, and the expected catch-up events.
    type Change<'a> = (&'a [Op], &'a [(WatchKind, &'a str)]);
    let changes: [Change<'_>; 5] = [
        (&[set("/a", "1")], &[(WatchKind::NodeDataChanged, "/a")]),
        (&[create("/a/x")], &[(WatchKind::NodeChildrenChanged, "/a")]),
        (&[create("/b")], &[(WatchKind::NodeCreated, "/b")]),
        // A watch on an absent node may miss a create that is followed by a delete.
        (&[create("/b"), delete("/b")], &[]),
        (
            &[delete("/a"), create("/a")],
            &[
                (WatchKind::NodeDataChanged, "/a"),
                (WatchKind::NodeChildrenChanged, "/a"),
            ],
        ),
    ];
    for (ops, expected_events) in changes {
        let mut run = run_with_reconnect(|ensemble| {
            for op in ops {
                ensemble.execute(2, op.clone());
            }
        });
        let expected_events: Vec<_> = expected_events
            .iter()
            .map(|(kind, path)| (*kind, path.to_string()))
            .collect();
        assert_eq!(catch_up_events(&run), expected_events);
        assert!(report(&run, NAME).ok(), "{}", detail(&run));
        if expected_events.is_empty() {
            continue;
        }
        let at = position(&run, is_event);
        run.history.remove(at);
        assert!(detail(&run).contains("did not receive"), "{}", detail(&run));
    }
}

#[test]
fn a_catch_up_event_must_be_the_right_one() {
    let mut run = run_with_reconnect(|ensemble| {
        ensemble.execute(2, set("/a", "1"));
    });
    let at = position(&run, is_event);
    let HistoryKind::Watch { event, .. } = &mut run.history[at].kind else {
        panic!("an event");
    };
    event.kind = WatchKind::NodeDeleted;
    assert!(detail(&run).contains("; expected "), "{}", detail(&run));
}

/// ZOOKEEPER-1412: the client re-registers with a zxid that its server had not applied, and misses
/// an earlier change.
#[test]
fn a_too_high_relative_zxid_does_not_excuse_a_missed_event() {
    let mut run = run_with_reconnect(|ensemble| {
        ensemble.execute(2, set("/a", "1"));
    });
    let at = position(&run, is_event);
    run.history.remove(at);
    let mut raised_zxid = None;
    for event in &mut run.history {
        if let HistoryKind::Session {
            change: SessionChange::WatchesSet { relative, zxid, .. },
        } = &mut event.kind
        {
            *relative = *zxid;
            raised_zxid = Some(*zxid);
        }
    }
    assert!(raised_zxid.is_some());
    assert!(!report(&run, NAME).ok());
}

#[test]
fn a_new_connection_without_its_watches_is_found() {
    let mut run = run_with_reconnect(|_| {});
    let at = position(&run, |event| {
        matches!(
            event.kind,
            HistoryKind::Session {
                change: SessionChange::WatchesSet { .. }
            }
        )
    });
    run.history.remove(at);
    assert!(detail(&run).contains("was restored"));
    run.options.watches_survive_reconnect = false;
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
}

/// A run in which client 1 watches an absent node, which is created and deleted while the client is
/// disconnected. The client may miss both changes. It reconnects to replica 0, and then moves to
/// the replica with the index `second`. Replica 1 has applied only the create.
fn two_connections(second: usize) -> Run {
    let mut ensemble = TestEnsemble::new(2, 2);
    ensemble.execute(1, watch_exists("/a"));
    ensemble.disconnect(1);
    ensemble.invoke(2, create("/a"));
    ensemble.propose(2);
    ensemble.apply_one(1);
    ensemble.invoke(2, delete("/a"));
    ensemble.propose(2);
    ensemble.catch_up(0);
    ensemble.reconnect_unchecked(1, 0);
    ensemble.disconnect(1);
    ensemble.reconnect_unchecked(1, second);
    ensemble.settle();
    ensemble.finish()
}

/// A re-registered watch starts at the server's zxid. If the client then moves to a lagging server,
/// that server reports an older change. The `watches` check accepts the event, but
/// `monotonic-session` rejects the move.
#[test]
fn catch_up_events_depend_on_the_servers_state() {
    let quiet = two_connections(0);
    assert_eq!(catch_up_events(&quiet), []);
    assert!(quiet.reports().iter().all(|report| report.ok()));
    let behind = two_connections(1);
    let created = (WatchKind::NodeCreated, "/a".to_owned());
    assert_eq!(catch_up_events(&behind), [created]);
    assert!(report(&behind, NAME).ok(), "{}", detail(&behind));
    let back = report(&behind, "monotonic-session");
    assert!(
        back.detail.contains("restored its watches"),
        "{}",
        back.detail
    );
}

/// After a watch is re-registered on an absent node, only a later change is due.
#[test]
fn a_re_registered_watch_starts_at_the_servers_zxid() {
    let mut run = {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, watch_exists("/a"));
        ensemble.disconnect(1);
        ensemble.execute(2, create("/a"));
        ensemble.execute(2, delete("/a"));
        ensemble.reconnect(1, 0);
        ensemble.execute(2, create("/a"));
        ensemble.deliver_all(1);
        ensemble.finish()
    };
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
    let at = position(&run, is_event);
    let HistoryKind::Watch { zxid, .. } = &mut run.history[at].kind else {
        panic!("an event");
    };
    *zxid = zxid.map(|zxid| Zxid(zxid.0 - 2));
    assert!(
        detail(&run).contains("should have fired at"),
        "{}",
        detail(&run)
    );
}

/// A client that re-registers with too low a zxid gets an event for a change that it has already
/// seen.
#[test]
fn a_catch_up_event_for_a_seen_change_is_found() {
    let mut run = run_with_reconnect(|_| {});
    let at = position(&run, |event| {
        matches!(
            event.kind,
            HistoryKind::Session {
                change: SessionChange::WatchesSet { .. }
            }
        )
    });
    let mut old = run.history[at].clone();
    old.kind = HistoryKind::Watch {
        zxid: None,
        conn: 2,
        event: zabsim_types::WatchEvent {
            kind: WatchKind::NodeDataChanged,
            path: "/a".into(),
        },
    };
    run.history.insert(at, old);
    if let HistoryKind::Session {
        change: SessionChange::WatchesSet { relative, .. },
    } = &mut run.history[at + 1].kind
    {
        *relative = Zxid(1);
    }
    assert!(
        detail(&run).contains("; expected nothing"),
        "{}",
        detail(&run)
    );
}

#[test]
fn an_event_still_due_after_a_fault_free_period_is_found() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, watch("/a"));
    ensemble.execute(2, set("/a", "1"));
    let mut late = ensemble.clone().finish();
    assert!(report(&late, NAME).ok());
    late.options.quiet_end = true;
    assert!(
        detail(&late).contains("never received the watch event"),
        "{}",
        detail(&late)
    );
    ensemble.deliver_all(1);
    let mut run = ensemble.finish();
    run.options.quiet_end = true;
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
}

/// The server consumes a watch without an event, because the client lacks read permission. The
/// client does not know that, and re-registers the watch.
#[test]
fn a_silently_consumed_watch_may_fire_after_a_reconnect() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, watch("/a"));
    let (scheme, auth) = ("digest".into(), "me:secret".into());
    ensemble.execute(2, Op::AddAuth { scheme, auth });
    let guard = Op::SetAcl {
        path: "/a".into(),
        acl: Acl::one(Perms::ALL, "auth", ""),
        version: -1,
    };
    ensemble.execute(2, guard);
    ensemble.execute(2, set("/a", "secret"));
    ensemble.execute(1, get("/"));
    ensemble.disconnect(1);
    ensemble.execute(2, delete("/a"));
    ensemble.reconnect(1, 0);
    let mut run = ensemble.finish();
    assert!(report(&run, NAME).ok(), "{}", detail(&run));
    // The event may come at most once.
    let at = position(&run, is_event);
    run.history.insert(at, run.history[at].clone());
    assert!(
        detail(&run).contains("no watch was set"),
        "{}",
        detail(&run)
    );
}

/// Corrupts the result of removeWatches, so that it succeeds for a watch that has fired, or fails
/// for a watch that is still set.
#[test]
fn a_wrong_result_of_remove_watches_is_found() {
    for (fires, expected_text) in [
        (true, "has data watches on /a, but none is set"),
        (false, "has no data watches on /a, but one has been set"),
    ] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        if fires {
            ensemble.execute(2, set("/a", "1"));
            ensemble.settle();
        }
        let (path, kind) = ("/a".into(), WatcherType::Data);
        ensemble.execute(1, Op::RemoveWatches { path, kind });
        let mut run = ensemble.finish();
        assert!(report(&run, NAME).ok(), "{}", detail(&run));
        let answer = run
            .history
            .last_mut()
            .expect("the history ends with a response");
        answer.kind = match answer.kind {
            HistoryKind::Ok {
                id,
                zxid,
                xid,
                conn,
                ..
            } => HistoryKind::answered(id, (xid, conn, zxid), Err(ErrorCode::NoWatcher)),
            HistoryKind::Fail {
                id,
                zxid,
                xid,
                conn,
                ..
            } => HistoryKind::answered(id, (xid, conn, zxid), Ok(Reply::WatchesRemoved)),
            _ => panic!("a response"),
        };
        assert!(detail(&run).contains(expected_text), "{}", detail(&run));
    }
}
