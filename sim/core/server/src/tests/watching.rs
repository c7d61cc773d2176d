//! Tests of adding, removing, checking and re-registering watches.

use super::*;
use CreateMode::Persistent;
use zabsim_types::{AddWatchMode, WatcherType};

fn add_watch(path: &str, mode: AddWatchMode) -> Op {
    let path = path.into();
    Op::AddWatch { path, mode }
}

fn remove_watches(path: &str, kind: WatcherType) -> Op {
    let path = path.into();
    Op::RemoveWatches { path, kind }
}

fn check_watches(path: &str, kind: WatcherType) -> Op {
    let path = path.into();
    Op::CheckWatches { path, kind }
}

#[test]
fn persistent_watch_events_precede_replies_and_stop_after_removal() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    for op in [
        add_watch("/p", AddWatchMode::Persistent),
        add_watch("/", AddWatchMode::PersistentRecursive),
        create("/p", Persistent),
        create("/p/c", Persistent),
        check_watches("/p", WatcherType::Persistent),
        check_watches("/p", WatcherType::PersistentRecursive),
        remove_watches("/p", WatcherType::Any),
        remove_watches("/p", WatcherType::Any),
        create("/p/d", Persistent),
    ] {
        e.submit(a.conn, op);
    }
    e.settle();
    assert_eq!(
        e.received(a.conn),
        [
            "watchadded @1",
            "watchadded @1",
            "NodeCreated /p @2",
            "created /p @2",
            "NodeCreated /p/c @3",
            "NodeChildrenChanged /p @3",
            "created /p/c @3",
            "watcheschecked @3",
            "NoWatcher @3",
            "watchesremoved @3",
            "NoWatcher @3",
            "NodeCreated /p/d @4",
            "created /p/d @4",
        ]
    );
}

#[test]
fn multi_read_ignores_watch_flags() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    e.ok(&a, create("/a", Persistent));
    let ops = vec![get("/a", true), get("/none", true)];
    e.ok(&a, Op::MultiRead { ops });
    let left = e.op(&a, check_watches("/a", WatcherType::Any));
    assert_eq!(left, Err(ErrorCode::NoWatcher));
}

/// A connection cannot check or remove another connection's watches. A checkWatches also waits for
/// its own connection's earlier writes.
#[test]
fn watches_are_private_to_their_connection() {
    let mut e = Ensemble::new(1);
    let (a, b) = (e.connect(1, 0), e.connect(2, 0));
    e.ok(&a, create("/p", Persistent));
    e.ok(&a, get("/p", true));
    let no_watcher = Err(ErrorCode::NoWatcher);
    assert_eq!(e.op(&b, check_watches("/p", WatcherType::Data)), no_watcher);
    assert_eq!(e.op(&b, remove_watches("/p", WatcherType::Any)), no_watcher);
    e.submit(a.conn, set("/p", "y"));
    e.submit(a.conn, check_watches("/p", WatcherType::Data));
    e.settle();
    assert_eq!(
        e.received(a.conn),
        ["NodeDataChanged /p @4", "set v1 @4", "NoWatcher @4"]
    );
}

#[test]
fn persistent_watches_re_register_without_catch_up_events() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    e.ok(&a, create("/p", Persistent));
    e.ok(&a, set("/p", "y"));
    e.send(
        a.conn,
        ClientFrame::SetWatches {
            relative: zabsim_types::Zxid::new(1, 1),
            data: vec!["/p".into()],
            exists: vec![],
            child: vec![],
            persistent: vec!["/p".into(), "/none".into()],
            recursive: vec!["/".into()],
        },
    );
    e.settle();
    let caught_up = ["NodeDataChanged /p @-", "watches set @3"];
    assert_eq!(
        e.received(a.conn),
        caught_up,
        "only the one-shot watch catches up"
    );
    for op in [set("/p", "z"), set("/p", "z"), create("/p/c", Persistent)] {
        e.submit(a.conn, op);
    }
    e.settle();
    let received = e.received(a.conn);
    let events: Vec<_> = received
        .iter()
        .filter(|line| line.starts_with("Node"))
        .collect();
    assert_eq!(
        events,
        [
            "NodeDataChanged /p @4",
            "NodeDataChanged /p @5",
            "NodeCreated /p/c @6",
            "NodeChildrenChanged /p @6",
        ]
    );
}
