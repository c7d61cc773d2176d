//! Tests that compare small histories with their timeline entries.

use super::*;

fn event(ms: u64, client: u32, kind: HistoryKind) -> HistoryEvent {
    HistoryEvent {
        time: Time::from_ms(ms),
        process: ProcessId(client),
        session: SessionId(7),
        kind,
    }
}

fn connected(server: u8, reattached: bool) -> HistoryKind {
    HistoryKind::Session {
        change: SessionChange::Connected {
            server: ServerId(server),
            conn: 1,
            timeout_ms: 5_000,
            reattached,
            read_only: false,
        },
    }
}

fn session_change(change: SessionChange) -> HistoryKind {
    HistoryKind::Session { change }
}

/// Returns the end of a request that was sent but got no response.
fn unknown_outcome(id: u64) -> HistoryKind {
    HistoryKind::Info {
        id: CallId(id),
        error: ErrorCode::ConnectionLoss,
        sent: true,
        xid: None,
    }
}

fn invoke(id: u64, request: Op) -> HistoryKind {
    HistoryKind::Invoke {
        id: CallId(id),
        request,
    }
}

fn ok(id: u64, result: Reply) -> HistoryKind {
    HistoryKind::Ok {
        id: CallId(id),
        zxid: Zxid::new(1, 1),
        xid: zabsim_types::Xid(1),
        conn: 1,
        result,
    }
}

fn recipe_step(step: RecipeStep) -> HistoryKind {
    HistoryKind::Recipe(RecipeEvent {
        object: "/locks/ledger".into(),
        step,
    })
}

/// Merges `history` into a timeline that has one fault at 20 ms, and renders each entry.
fn rendered(history: &[HistoryEvent], crashed: &[u32]) -> Vec<String> {
    let crashed = crashed.iter().map(|client| ProcessId(*client)).collect();
    let simulator = vec![TimelineEntry::from_stored_text(
        Time::from_ms(20),
        String::new(),
        Topic::Fault,
        "first: crashes s1".into(),
    )];
    merge(simulator, history, &crashed, &[])
        .into_iter()
        .map(|line| format!("{} {} {}", line.at.as_ms(), line.who, line.text()))
        .collect()
}

#[test]
fn a_lost_connection_counts_in_flight_requests_in_either_order() {
    let history = [
        event(1, 1, connected(1, false)),
        event(1, 2, connected(1, false)),
        event(20, 1, unknown_outcome(1)),
        event(20, 1, unknown_outcome(2)),
        event(20, 1, session_change(SessionChange::Disconnected)),
        event(20, 2, session_change(SessionChange::Disconnected)),
        event(20, 2, unknown_outcome(3)),
        event(1_520, 1, connected(2, true)),
        event(9_000, 2, session_change(SessionChange::Expired)),
        event(9_001, 2, connected(2, false)),
    ];
    assert_eq!(
        rendered(&history, &[]),
        [
            "1 c1 opens a session on s1",
            "1 c2 opens a session on s1",
            "20  first: crashes s1",
            "20 c1 loses its connection to s1; 2 requests in flight",
            "20 c2 loses its connection to s1; 1 request in flight",
            "1520 c1 reconnects to s2 after 1.5 s",
            "9000 c2 learns that its session expired (0x7)",
            "9001 c2 opens a new session on s2",
        ]
    );
}

/// A session that its client has abandoned remains until a leader expires it. The entry for that
/// expiry must not suggest that the client's current session expired.
#[test]
fn a_superseded_session_is_shown_as_previous() {
    let session_event = |ms, session, kind| HistoryEvent {
        session: SessionId(session),
        ..event(ms, 1, kind)
    };
    let history = [
        session_event(1, 7, connected(1, false)),
        session_event(15, 7, session_change(SessionChange::Expired)),
        session_event(16, 8, connected(1, false)),
    ];
    let leader_expires = |ms, session| expiry(ms, "s3", session);
    let simulator = vec![
        leader_expires(10, 7),
        leader_expires(20, 7),
        leader_expires(30, 8),
    ];
    let rendered = merge(simulator, &history, &BTreeSet::new(), &[]);
    let rendered = rendered.iter().filter(|line| line.who == "s3");
    let rendered: Vec<_> = rendered.map(|line| line.text()).collect();
    assert_eq!(
        rendered,
        [
            "expires the session of c1 (0x7)",
            "expires the previous session of c1 (0x7)",
            "expires the session of c1 (0x8)",
        ]
    );
}

#[test]
fn a_stale_read_shows_the_write_that_it_missed() {
    let response = |id, counter, result| HistoryKind::Ok {
        id: CallId(FIRST_SCRIPTED_CALL + id),
        zxid: Zxid::new(1, counter),
        xid: zabsim_types::Xid(1),
        conn: 1,
        result,
    };
    let invocation = |id, op| invoke(FIRST_SCRIPTED_CALL + id, op);
    let create = Op::Create {
        path: "/m/p".into(),
        data: None,
        mode: zabsim_types::CreateMode::Persistent,
        with_stat: false,
        acl: zabsim_types::Acl::default(),
    };
    let read = || Op::GetData {
        path: "/m/p".into(),
        watch: false,
    };
    let missing = |id, counter| HistoryKind::Fail {
        id: CallId(FIRST_SCRIPTED_CALL + id),
        zxid: Zxid::new(1, counter),
        xid: zabsim_types::Xid(1),
        conn: 1,
        error: ErrorCode::NoNode,
    };
    let created = Reply::Created {
        path: "/m/p".into(),
        stat: None,
    };
    let history = [
        event(1, 2, connected(1, false)),
        event(2, 2, invocation(1, read())),
        event(3, 1, invocation(2, create)),
        event(5, 1, response(2, 6, created)),
        // This read started before the node was created.
        event(6, 2, missing(1, 5)),
        event(7, 2, invocation(3, read())),
        event(8, 2, missing(3, 5)),
        event(9, 2, invocation(4, read())),
        event(10, 2, missing(4, 6)),
    ];
    let rendered = rendered(&history, &[]);
    let reads: Vec<bool> = rendered
        .iter()
        .filter(|line| line.contains("get /m/p"))
        .map(|line| line.ends_with("; s1 was lagging and had not applied c1's \"create /m/p\""))
        .collect();
    assert_eq!(reads, [false, true, false], "{rendered:?}");
}

#[test]
fn a_hold_and_its_loss_each_get_one_entry() {
    let (one, two) = (Zxid::new(1, 1), Zxid::new(1, 2));
    let history = [
        event(30, 1, recipe_step(RecipeStep::LockAcquired { token: one })),
        event(42, 1, recipe_step(RecipeStep::LockReleased { token: one })),
        event(50, 2, recipe_step(RecipeStep::LockAcquired { token: two })),
        event(60, 2, recipe_step(RecipeStep::LockLost { token: two })),
        event(
            61,
            2,
            recipe_step(RecipeStep::FencedWrite {
                token: two,
                accepted: false,
            }),
        ),
        event(70, 3, recipe_step(RecipeStep::LeaderElected { term: two })),
    ];
    assert_eq!(
        rendered(&history, &[])[1..],
        [
            "30 c1 holds /locks/ledger for 12 ms",
            "50 c2 holds /locks/ledger until its connection is lost",
            "60 c2 stops because it can no longer be sure that it holds /locks/ledger",
            "61 c2 writes with a stale fencing token for /locks/ledger and is rejected",
            "70 c3 leads /locks/ledger until the end of the run",
        ]
    );
}

/// A client that is paused past its session's expiry still assumes that it holds the lock, although
/// another client can now acquire it.
#[test]
fn a_hold_ends_when_its_session_expires() {
    let token = Zxid::new(1, 1);
    let simulator = expiry(40, "s1", 7);
    let rendered = |history: &[HistoryEvent]| {
        let lines = merge(vec![simulator.clone()], history, &BTreeSet::new(), &[]);
        lines[0].text()
    };
    let mut history = vec![
        event(30, 1, recipe_step(RecipeStep::LockAcquired { token })),
        event(90, 1, recipe_step(RecipeStep::LockReleased { token })),
    ];
    // The client never saw the expiry. This implies that the leader that began the expiry was
    // deposed, and the session survived.
    assert_eq!(rendered(&history), "holds /locks/ledger for 60 ms");
    history.push(event(91, 1, session_change(SessionChange::Expired)));
    let late = "holds /locks/ledger, unaware that its session expires at 0.040s";
    assert_eq!(rendered(&history), late);
    history.remove(1);
    assert_eq!(rendered(&history), late);
}

#[test]
fn a_disconnect_after_a_standalone_check_shows_its_reason() {
    let check = Op::Check {
        path: "/a".into(),
        version: -1,
    };
    let refused = HistoryKind::Fail {
        id: CallId(1),
        zxid: Zxid::new(1, 1),
        xid: zabsim_types::Xid(1),
        conn: 1,
        error: ErrorCode::Unimplemented,
    };
    let history = [
        event(1, 1, connected(1, false)),
        event(2, 1, invoke(1, check)),
        event(3, 1, refused),
        event(4, 1, unknown_outcome(2)),
        event(4, 1, session_change(SessionChange::Disconnected)),
        event(5, 1, connected(2, true)),
        event(6, 1, session_change(SessionChange::Disconnected)),
    ];
    let rendered = rendered(&history, &[]);
    assert_eq!(
        rendered[1],
        "4 c1 loses its connection to s1 because ZooKeeper allows a check only inside a multi; 1 request in flight"
    );
    assert_eq!(rendered[3], "6 c1 loses its connection to s2");
}

/// If unlocking deletes the lock's node, a paused client that resumes after its session has expired
/// deletes the next holder's node.
#[test]
fn deleting_another_holders_node_is_shown_at_invocation() {
    let (one, two) = (Zxid::new(1, 1), Zxid::new(1, 2));
    let create = |id, client| {
        let request = Op::Create {
            path: "/locks/ledger".into(),
            data: None,
            mode: zabsim_types::CreateMode::Ephemeral,
            with_stat: false,
            acl: Default::default(),
        };
        let result = Reply::Created {
            path: "/locks/ledger".into(),
            stat: None,
        };
        [
            event(30, client, invoke(id, request)),
            event(31, client, ok(id, result)),
        ]
    };
    let delete = |id, client, ms| {
        let request = Op::Delete {
            path: "/locks/ledger".into(),
            version: -1,
        };
        [
            event(ms, client, invoke(id, request)),
            event(ms + 2, client, ok(id, Reply::Deleted)),
        ]
    };
    let held = |client, token| event(32, client, recipe_step(RecipeStep::LockAcquired { token }));
    let mut history = Vec::new();
    history.extend(create(1, 1));
    history.push(held(1, one));
    history.extend(create(2, 2));
    history.push(held(2, two));
    history.extend(delete(3, 1, 40));
    let rendered_for = |history: &[HistoryEvent]| {
        let mut lines = rendered(history, &[]).into_iter();
        lines.find(|line| line.contains("deletes"))
    };
    assert_eq!(
        rendered_for(&history).as_deref(),
        Some("40 c1 deletes /locks/ledger, which c2 owns")
    );
    // Deleting one's own node is not shown.
    history.truncate(history.len() - 2);
    history.extend(delete(3, 2, 40));
    assert_eq!(rendered_for(&history), None);
}

#[test]
fn only_scripted_operations_are_shown_with_results() {
    let scripted = 1 << 40 | (FIRST_SCRIPTED_CALL + 1);
    let invocation = |id| HistoryKind::Invoke {
        id: CallId(id),
        request: Op::Delete {
            path: "/a".into(),
            version: -1,
        },
    };
    let history = [
        event(21, 1, invocation(scripted)),
        event(22, 1, invocation(1 << 40 | 5)),
        event(
            23,
            1,
            HistoryKind::Fail {
                id: CallId(scripted),
                zxid: Zxid::new(1, 1),
                xid: zabsim_types::Xid(1),
                conn: 1,
                error: ErrorCode::NoNode,
            },
        ),
        event(24, 2, unknown_outcome(2 << 40 | 6)),
        event(24, 2, session_change(SessionChange::Disconnected)),
    ];
    assert_eq!(
        rendered(&history, &[2])[1..],
        [
            "23 c1 delete /a: NoNode (-101) (0.021 to 0.023 s)",
            "24 c2 crashes; 1 request in flight"
        ]
    );
}

/// Returns the timeline entry in which `leader` expires `session`.
fn expiry(ms: u64, leader: &str, session: i64) -> TimelineEntry {
    let event = TimelineEvent::LeaderExpiredSession {
        session: SessionId(session),
        owner: None,
        superseded: false,
    };
    TimelineEntry::new(Time::from_ms(ms), leader.into(), Topic::Session, &event)
}

#[test]
fn only_the_last_disconnect_of_a_crashed_client_is_its_crash() {
    let history = [
        event(1, 1, connected(1, false)),
        event(20, 1, unknown_outcome(1)),
        event(20, 1, session_change(SessionChange::Disconnected)),
        event(1_520, 1, connected(2, true)),
        event(2_000, 1, session_change(SessionChange::Disconnected)),
    ];
    assert_eq!(
        rendered(&history, &[1]),
        [
            "1 c1 opens a session on s1",
            "20  first: crashes s1",
            "20 c1 loses its connection to s1; 1 request in flight",
            "1520 c1 reconnects to s2 after 1.5 s",
            "2000 c1 crashes",
        ]
    );
}
