//! Tests the limits of the checks' exemptions. Each test pairs a run that an exemption allows with
//! the closest run that it must not allow.

use super::testing::*;
use super::{Options, Staleness, check_all};
use crate::committed_log::TxnKind;
use zabsim_types::*;

/// The names of the checks that `run` violates.
fn violated(run: &Run) -> Vec<&'static str> {
    let reports = run.reports().into_iter();
    let failed = reports.filter(|report| !report.ok());
    failed.map(|report| report.name).collect()
}

/// Asserts that `run` passes the check `name` if and only if `is_legal`.
#[track_caller]
fn assert_verdict(run: &Run, name: &str, is_legal: bool) {
    let report = report(run, name);
    assert_eq!(report.ok(), is_legal, "{}", report.detail);
}

/// The position of the last event whose kind satisfies `is_match`.
fn last_position(run: &Run, is_match: impl Fn(&HistoryKind) -> bool) -> usize {
    let found = run.history.iter().rposition(|event| is_match(&event.kind));
    found.expect("the history has a matching event")
}

fn is_response(kind: &HistoryKind) -> bool {
    matches!(kind, HistoryKind::Ok { .. } | HistoryKind::Fail { .. })
}

fn is_watch_event(kind: &HistoryKind) -> bool {
    matches!(kind, HistoryKind::Watch { .. })
}

/// The zxid and the xid of the response at `position`.
fn header(run: &mut Run, position: usize) -> (&mut Zxid, &mut Xid) {
    match &mut run.history[position].kind {
        HistoryKind::Ok { zxid, xid, .. } | HistoryKind::Fail { zxid, xid, .. } => (zxid, xid),
        other => panic!("not a response: {other:?}"),
    }
}

fn set_last_zxid(run: &mut Run, zxid: Zxid) {
    let position = last_position(run, is_response);
    *header(run, position).0 = zxid;
}

/// Replaces the result of the last response with `error`.
fn fail_last_call(run: &mut Run, error: ErrorCode) {
    let position = last_position(run, is_response);
    let kind = &mut run.history[position].kind;
    let HistoryKind::Ok {
        id,
        zxid,
        xid,
        conn,
        ..
    } = *kind
    else {
        panic!("not a success: {kind:?}");
    };
    *kind = HistoryKind::answered(id, (xid, conn, zxid), Err(error));
}

/// Marks the last connection as one to a read-only server, if `is_read_only`.
fn set_read_only(run: &mut Run, is_read_only: bool) {
    let events = run.history.iter_mut().rev();
    let mut flags = events.filter_map(|event| match &mut event.kind {
        HistoryKind::Session {
            change: SessionChange::Connected { read_only, .. },
        } => Some(read_only),
        _ => None,
    });
    *flags.next().expect("a client has connected") = is_read_only;
}

fn add_auth() -> Op {
    let (scheme, auth) = ("digest".into(), "me:secret".into());
    Op::AddAuth { scheme, auth }
}

fn set_acl(path: &str, acl: Acl) -> Op {
    let (path, version) = (path.into(), -1);
    Op::SetAcl { path, acl, version }
}

/// What happens between a change and a request that ignores it.
#[derive(Clone, Copy, Debug)]
enum Delay {
    /// This many other transactions commit.
    Zxids(u64),
    /// A new leader takes over.
    Failover,
}

impl Delay {
    fn apply(self, ensemble: &mut TestEnsemble) {
        match self {
            // A failed sweep takes one zxid and records no event.
            Delay::Zxids(count) => (0..count).for_each(|_| ensemble.sweep("/none")),
            Delay::Failover => ensemble.new_epoch(),
        }
    }
}

/// The delays around the limit of a leader's lag, each with whether the leader may lag that far.
const LAGS: [(Delay, bool); 3] = [
    (Delay::Zxids(4_094), true),
    (Delay::Zxids(4_095), false),
    (Delay::Failover, false),
];

/// A run in which a write succeeds under an ACL that was replaced `delay` earlier.
fn run_with_stale_acl(delay: Delay) -> Run {
    let mut ensemble = TestEnsemble::new(2, 1);
    let before = ensemble.execute(1, create("/a"));
    ensemble.execute(1, set_acl("/a", Acl::one(Perms::READ, "world", "anyone")));
    delay.apply(&mut ensemble);
    ensemble.acls_as_of = Some(before);
    ensemble.execute(2, set("/a", "late"));
    ensemble.finish()
}

#[test]
fn a_real_leader_may_use_an_old_acl_only_while_the_new_one_can_be_in_flight() {
    for (delay, is_legal) in LAGS {
        assert_verdict(&run_with_stale_acl(delay), "linearizable-writes", is_legal);
    }
}

#[test]
fn a_built_in_leader_never_uses_an_old_acl() {
    let mut run = run_with_stale_acl(Delay::Zxids(0));
    run.options.own_writes_first = true;
    let detail = report(&run, "linearizable-writes").detail;
    assert!(detail.contains("expected NoAuth"), "{detail}");
}

#[test]
fn a_closed_sessions_node_blocks_a_delete_only_while_the_close_can_be_in_flight() {
    for (delay, is_legal) in LAGS {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        let before = ensemble.execute(1, ephemeral("/a/e"));
        ensemble.execute(1, Op::CloseSession);
        delay.apply(&mut ensemble);
        ensemble.acls_as_of = Some(before);
        ensemble.execute(2, delete("/a"));
        let mut run = ensemble.finish();
        // Unlike a stale ACL, this lag is legal on the built-in servers too.
        run.options.own_writes_first = true;
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn credentials_apply_only_to_requests_that_they_can_overtake() {
    for (is_concurrent, is_legal) in [(true, true), (false, false)] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, add_auth());
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, set_acl("/a", Acl::one(Perms::ALL, "auth", "")));
        ensemble.new_epoch();
        ensemble.grant_identity(2, "super");
        ensemble.invoke(2, set("/a", "x"));
        if !is_concurrent {
            ensemble.settle();
        }
        ensemble.invoke(2, add_auth());
        let run = ensemble.quiesce_and_finish();
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn a_rejected_update_must_not_take_effect() {
    use ErrorCode::{SessionExpired, SessionMoved, ThrottledOp};
    for error in [SessionExpired, SessionMoved, ThrottledOp] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        let mut run = ensemble.finish();
        fail_last_call(&mut run, error);
        assert_eq!(violated(&run), ["linearizable-writes"]);
        run.witness.txns.pop();
        assert_eq!(violated(&run), [""; 0]);
    }
}

#[test]
fn only_a_rejection_and_an_expiry_need_no_request() {
    let error = |code| TxnKind::Error { code };
    for (what, cxid, is_legal) in [
        (error(ErrorCode::SessionMoved), 5, true),
        (error(ErrorCode::NoNode), 5, false),
        (TxnKind::CloseSession, 0, true),
        (TxnKind::CloseSession, 5, false),
    ] {
        let mut run = TestEnsemble::new(1, 1).finish();
        run.append(1, Op::CloseSession);
        let last = run.witness.txns.last_mut().expect("the log is not empty");
        (last.what, last.cxid) = (what, Xid(cxid));
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn the_servers_remove_only_an_unused_container_that_is_old_enough() {
    for (age_ms, is_legal) in [(1_001, true), (1_000, false)] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, container("/c"));
        ensemble.sweep("/c");
        let mut run = ensemble.finish();
        let [.., created, removed] = &mut run.witness.txns[..] else {
            unreachable!("the log has both transactions");
        };
        removed.time_ms = created.time_ms + age_ms;
        run.options.settings.unused_container_ms = 1_000;
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn the_servers_remove_no_node_that_has_just_gained_a_child() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, container("/c"));
    ensemble.execute(1, create("/c/x"));
    ensemble.sweep("/c");
    let mut run = ensemble.finish();
    assert_eq!(violated(&run), [""; 0]);
    let last = run.witness.txns.last_mut().expect("the log is not empty");
    last.what = TxnKind::Delete { path: "/c".into() };
    assert_eq!(violated(&run), ["linearizable-writes"]);
}

#[test]
fn quota_statistics_include_the_nodes_that_an_expiry_deletes() {
    const STATS: &str = "/zookeeper/quota/a/zookeeper_stats";
    let mut ensemble = TestEnsemble::new(2, 1);
    for path in [
        "/a",
        "/zookeeper/quota/a",
        "/zookeeper/quota/a/zookeeper_limits",
        STATS,
    ] {
        ensemble.execute(1, create(path));
    }
    ensemble.execute(2, ephemeral("/a/e"));
    ensemble.execute(1, get(STATS));
    ensemble.disconnect(2);
    ensemble.expire(2);
    let mut run = ensemble.finish();
    assert_eq!(violated(&run), [""; 0]);
    // The same statistics are stale once the session has expired.
    let expiry = run.witness.txns.last().expect("the log is not empty").zxid;
    set_last_zxid(&mut run, expiry);
    assert_eq!(violated(&run), ["snapshot-reads"]);
}

#[test]
fn a_write_that_exceeds_a_hard_quota_is_found() {
    let mut ensemble = TestEnsemble::new(1, 1);
    let limits = "/zookeeper/quota/a/zookeeper_limits";
    for path in [
        "/a",
        "/zookeeper/quota/a",
        limits,
        "/zookeeper/quota/a/zookeeper_stats",
    ] {
        ensemble.execute(1, create(path));
    }
    ensemble.execute(1, set(limits, "count=-1,bytes=-1=;countHardLimit=1"));
    ensemble.execute(1, create("/a/x"));
    let mut run = ensemble.finish();
    assert_eq!(violated(&run), [""; 0]);
    run.options.settings.enforce_quota = true;
    assert_eq!(violated(&run), ["linearizable-writes"]);
}

#[test]
fn only_a_read_may_carry_the_start_of_an_epoch() {
    for (op, zxid, is_legal) in [
        (get("/"), Zxid::new(1, 0), true),
        (get("/"), Zxid::new(1, 1), false),
        (create("/a"), Zxid::new(1, 0), false),
    ] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, op);
        let mut run = ensemble.finish();
        set_last_zxid(&mut run, zxid);
        assert_verdict(&run, "durability", is_legal);
    }
}

#[test]
fn an_xid_may_decrease_only_by_wrapping_around() {
    for (xids, is_legal) in [
        ([i32::MAX, 1], true),
        ([i32::MAX / 2 + 1, 1], false),
        ([i32::MAX, 0], false),
    ] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, get("/"));
        ensemble.execute(1, get("/"));
        let mut run = ensemble.finish();
        let last = last_position(&run, is_response);
        *header(&mut run, last - 2).1 = Xid(xids[0]);
        *header(&mut run, last).1 = Xid(xids[1]);
        assert_verdict(&run, "fifo-client-order", is_legal);
    }
}

/// An external client's library does not count the zxids of watch events when it reconnects.
#[test]
fn an_external_client_may_go_back_behind_an_event_but_not_behind_a_reply() {
    for (reads_change, is_legal) in [(false, true), (true, false)] {
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        ensemble.catch_up(1);
        ensemble.invoke(2, set("/a", "x"));
        ensemble.propose(2);
        ensemble.catch_up(0);
        ensemble.deliver_all(1);
        if reads_change {
            ensemble.execute(1, get("/a"));
        }
        ensemble.disconnect(1);
        ensemble.reconnect_unchecked(1, 1);
        ensemble.read_without_catch_up(1, get("/a"));
        let mut run = ensemble.finish();
        let connected = last_position(&run, |kind| matches!(kind, HistoryKind::Session { .. }));
        let mut named = run.history[connected].clone();
        let change = SessionChange::WatchesNamed(Default::default());
        named.kind = HistoryKind::Session { change };
        run.history.insert(connected + 1, named);
        assert_verdict(&run, "monotonic-session", is_legal);
    }
}

/// A run in which client 1 loses the response to a write, and then reads from a replica that lacks
/// the write. `before_write` runs just before that write.
fn run_with_lagging_read(before_write: fn(&mut TestEnsemble)) -> Run {
    let mut ensemble = TestEnsemble::new(1, 2);
    ensemble.execute(1, create("/a"));
    ensemble.catch_up(1);
    before_write(&mut ensemble);
    ensemble.invoke(1, set("/a", "new"));
    ensemble.propose(1);
    ensemble.disconnect(1);
    ensemble.reconnect(1, 1);
    ensemble.read_without_catch_up(1, get("/a"));
    let mut run = ensemble.finish();
    run.options.own_writes_first = true;
    for event in &mut run.history {
        if let HistoryKind::Info { xid, .. } = &mut event.kind {
            *xid = Some(Xid(2));
        }
    }
    run
}

#[test]
fn only_a_deposed_or_read_only_server_may_miss_a_lost_write() {
    let deposed = run_with_lagging_read(TestEnsemble::new_epoch);
    assert_verdict(&deposed, "read-your-writes", true);
    for is_read_only in [true, false] {
        let mut run = run_with_lagging_read(|_| {});
        set_read_only(&mut run, is_read_only);
        assert_verdict(&run, "read-your-writes", is_read_only);
    }
}

#[test]
fn only_a_read_only_server_may_be_stale_without_a_fault() {
    for is_read_only in [true, false] {
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.disconnect(2);
        ensemble.pause(100);
        ensemble.reconnect(2, 1);
        ensemble.read_without_catch_up(2, get("/a"));
        let mut run = ensemble.finish();
        let (bound_ms, unrest) = (10, Vec::new());
        run.options.staleness = Some(Staleness { bound_ms, unrest });
        set_read_only(&mut run, is_read_only);
        assert_verdict(&run, "timeliness", is_read_only);
    }
}

#[test]
fn a_sync_may_lag_within_an_epoch_only_on_a_real_leader() {
    let mut ensemble = TestEnsemble::new(2, 2);
    ensemble.execute(1, create("/a"));
    ensemble.read_without_catch_up(2, sync(SyncMode::Leader));
    let mut run = ensemble.finish();
    for leader_may_lag in [true, false] {
        run.options.leader_may_lag = leader_may_lag;
        assert_verdict(&run, "sync-barrier", leader_may_lag);
    }
}

#[test]
fn a_read_may_outlast_its_session_only_if_it_was_in_flight_during_the_close() {
    for was_in_flight in [true, false] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, get("/"));
        let closed = ensemble.execute(1, Op::CloseSession);
        let mut run = ensemble.finish();
        let (invoked, answered) = (1, 2);
        *header(&mut run, answered).0 = closed;
        // Move the read's response, and perhaps its invocation, after the close's response.
        let close_done = last_position(&run, is_response);
        let moved = if was_in_flight { answered } else { invoked };
        run.history[moved..=close_done].rotate_left(answered + 1 - moved);
        assert_verdict(&run, "sessions", was_in_flight);
    }
}

#[test]
fn a_local_session_may_write_but_not_create_an_ephemeral_node() {
    for (op, is_legal) in [(create("/a"), true), (ephemeral("/a"), false)] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, op);
        let mut run = ensemble.finish();
        run.witness.txns.remove(0);
        assert!(!violated(&run).is_empty(), "the session is not in the log");
        run.options.settings.local_sessions = true;
        assert_eq!(violated(&run).is_empty(), is_legal);
    }
}

#[test]
fn without_a_log_only_an_uncertain_parent_excuses_a_repeated_sequence_number() {
    for (lost_delete, is_legal) in [("/q", true), ("/other", false)] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/q"));
        ensemble.execute(1, sequential("/q/n-"));
        ensemble.invoke(2, delete(lost_delete));
        ensemble.disconnect(2);
        ensemble.execute(1, sequential("/q/n-"));
        let mut run = ensemble.finish();
        let last = last_position(&run, is_response);
        if let HistoryKind::Ok { result, .. } = &mut run.history[last].kind {
            let (path, stat) = ("/q/n-0000000000".into(), None);
            *result = Reply::Created { path, stat };
        }
        let reports = check_all(&run.history, None, &Options::default());
        assert_eq!(reports.iter().all(|report| report.ok()), is_legal);
    }
}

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
    let mut run = run_with_guarded_change(&[], &[]);
    let zxid = run.witness.txns.last().map(|txn| txn.zxid);
    let last = last_position(&run, is_response);
    let mut leaked = run.history[last].clone();
    let (kind, path) = (WatchKind::NodeDataChanged, "/a".into());
    let (conn, event) = (1, WatchEvent { kind, path });
    leaked.kind = HistoryKind::Watch { zxid, conn, event };
    run.history.insert(last, leaked);
    assert_verdict(&run, "watches", false);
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
fn an_abandoned_node_may_block_waiters_only_while_its_owner_is_disconnected() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/lock"));
    ensemble.execute(1, ephemeral_sequential("/lock/x-"));
    ensemble.execute(2, ephemeral_sequential("/lock/x-"));
    ensemble.step(2, "/lock", RecipeStep::LockWanted);
    ensemble.disconnect(1);
    for is_disconnected in [true, false] {
        let mut run = ensemble.clone().finish();
        run.options.quiet_end = true;
        assert_verdict(&run, "no-lost-wakeup", is_disconnected);
        ensemble.reconnect(1, 0);
    }
}

#[test]
fn a_participant_counts_as_crashed_only_once_the_leaver_has_seen_its_expiry() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/start"));
    let tokens = [1, 2].map(|client| ensemble.execute(client, ephemeral_sequential("/start/x-")));
    for (client, token) in [1, 2].into_iter().zip(tokens) {
        ensemble.execute(client, list("/start"));
        let (size, round) = (2, 1);
        let entered = RecipeStep::BarrierEntered { token, size, round };
        ensemble.step(client, "/start", entered);
    }
    let token = tokens[0];
    ensemble.step(1, "/start", RecipeStep::BarrierDone { token });
    ensemble.disconnect(2);
    ensemble.expire(2);
    for has_seen_expiry in [false, true] {
        let mut left = ensemble.clone();
        left.step(1, "/start", RecipeStep::BarrierLeft { token });
        assert_verdict(&left.finish(), "barrier", has_seen_expiry);
        ensemble.execute(1, list("/start"));
    }
}

#[test]
fn an_expired_holder_counts_until_its_successor_has_seen_the_expiry() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/lock"));
    let tokens = [1, 2].map(|client| ensemble.execute(client, ephemeral_sequential("/lock/x-")));
    let hold = |ensemble: &mut TestEnsemble, client: u32| {
        let (token, most) = (tokens[client as usize - 1], Some(1));
        ensemble.step(client, "/lock", RecipeStep::ShareHeld { token, most });
        ensemble.step(client, "/lock", RecipeStep::LockAcquired { token });
    };
    hold(&mut ensemble, 1);
    ensemble.disconnect(1);
    ensemble.expire(1);
    for has_seen_expiry in [false, true] {
        let mut next = ensemble.clone();
        hold(&mut next, 2);
        let run = next.finish();
        assert_verdict(&run, "k-exclusion", has_seen_expiry);
        assert_verdict(&run, "mutual-exclusion", has_seen_expiry);
        ensemble.execute(2, list("/lock"));
    }
}

#[test]
fn a_leader_may_repeat_its_term_but_not_return_to_an_earlier_one() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/vote"));
    let first = ensemble.execute(1, ephemeral_sequential("/vote/x-"));
    ensemble.execute(1, delete("/vote/x-0000000000"));
    let second = ensemble.execute(1, ephemeral_sequential("/vote/x-"));
    for term in [second, second] {
        ensemble.step(1, "/vote", RecipeStep::LeaderElected { term });
    }
    assert_verdict(&ensemble.clone().finish(), "one-leader-per-term", true);
    ensemble.step(1, "/vote", RecipeStep::LeaderElected { term: first });
    // The earlier term's node is deleted, which is a violation of its own.
    let detail = report(&ensemble.finish(), "one-leader-per-term").detail;
    assert!(detail.ends_with("(2 violations)"), "{detail}");
}

#[test]
fn a_gate_must_be_open_during_the_visit_and_not_just_before_or_after() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/gate"));
    ensemble.execute(1, set("/gate", GATE_CLOSED));
    let (visit, closed) = (1, false);
    ensemble.step(2, "/gate", RecipeStep::GateReached { visit });
    ensemble.step(2, "/gate", RecipeStep::GateFound { visit, closed });
    ensemble.execute(1, set("/gate", "open"));
    assert_verdict(&ensemble.finish(), "gate", false);
}

#[test]
fn a_fresh_view_may_lack_a_node_only_if_a_client_has_seen_its_deletion() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    let (view, levels) = (1, 0);
    ensemble.step(2, "/a", RecipeStep::ViewBegun { view, levels });
    ensemble.step(2, "/a", RecipeStep::ViewAsked { view });
    ensemble.invoke(1, delete("/a"));
    ensemble.propose(1);
    for is_seen in [false, true] {
        let mut fresh = ensemble.clone();
        fresh.step(2, "/a", RecipeStep::ViewFresh { view });
        assert_verdict(&fresh.finish(), "convergence", is_seen);
        ensemble.settle();
    }
}

#[test]
fn one_committed_increment_justifies_one_report() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/count"));
    ensemble.step(1, "/count", RecipeStep::AddWanted { by: 1 });
    ensemble.execute(1, set("/count", "1"));
    ensemble.step(1, "/count", RecipeStep::Added { to: 1 });
    assert_verdict(&ensemble.clone().finish(), "no-lost-update", true);
    // The client mistakes its earlier write for this one, so the increment is lost.
    ensemble.step(1, "/count", RecipeStep::AddWanted { by: 1 });
    ensemble.step(1, "/count", RecipeStep::Added { to: 1 });
    assert_verdict(&ensemble.finish(), "no-lost-update", false);
}

#[test]
fn a_repeated_or_negative_vote_does_not_count_toward_a_commit() {
    for (voter, yes, is_legal) in [
        ("/sale/two", true, true),
        ("/sale/two", false, false),
        ("/sale/one", true, false),
    ] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.step(1, "/sale/one", RecipeStep::VoteCast { yes: true });
        ensemble.step(1, voter, RecipeStep::VoteCast { yes });
        let (committed, of) = (true, 2);
        ensemble.step(1, "/sale", RecipeStep::OutcomeLearned { committed, of });
        assert_verdict(&ensemble.finish(), "atomic-commitment", is_legal);
    }
}

#[test]
fn an_element_must_be_done_before_its_delete_is_sent() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/queue"));
    let item = ensemble.execute(1, create("/queue/a"));
    ensemble.invoke(1, delete("/queue/a"));
    ensemble.step(1, "/queue", RecipeStep::ItemDone { item });
    assert_verdict(&ensemble.quiesce_and_finish(), "at-least-once", false);
}

#[test]
fn a_client_may_call_a_removed_instance_for_one_session_timeout() {
    // Sessions last 4,000 ms, and recording the call takes 1 ms.
    for (pause_ms, is_legal) in [(3_997, true), (4_000, false)] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/instance"));
        ensemble.execute(1, set("/instance", discovery::READY));
        ensemble.execute(1, delete("/instance"));
        ensemble.pause(pause_ms);
        ensemble.step(2, "/instance", RecipeStep::Called);
        assert_verdict(&ensemble.finish(), "live-traffic", is_legal);
    }
}
