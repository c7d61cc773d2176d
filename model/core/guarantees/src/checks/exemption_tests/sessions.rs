//! Tests the exemptions in the checks of reads, syncs and sessions.

use super::*;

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
fn an_external_client_may_read_a_state_older_than_an_event_but_not_than_a_reply() {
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
