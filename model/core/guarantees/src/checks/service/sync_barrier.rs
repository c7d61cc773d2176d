//! Sync barrier: after a `sync`, a session sees everything that any client had seen when the sync
//! was invoked.
//!
//! Let `Z` be the highest zxid in any response before the sync's invocation. The sync's response
//! and all later responses in its session must carry at least `Z`. With [`SyncMode::Quorum`], this
//! rule has no exceptions. Together with `no-future-reads`, it makes a read after a sync
//! linearizable. With [`SyncMode::Leader`], which is ZooKeeper's behavior, a deposed leader may
//! respond from an epoch before `Z`'s (ZOOKEEPER-1675).
//!
//! ZooKeeper 3.9.5 can also miss `Z` within an epoch. A sync on the leader is a local read, and a
//! follower may already have served a commit that the leader has not applied. One history from real
//! servers shows such a miss just after an election.
//! [`Options::leader_may_lag`](crate::checks::Options) allows such a lag on one server per epoch,
//! because an epoch has only one leader. zabsim's built-in leader does not lag, because it queues
//! its own clients' syncs after its commits.
//!
//! Source: ZooKeeper's documentation of `sync`, and its internals page; `Leader.processSync`.

use super::linearizable_writes::describe_call;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{
    HistoryKind, Op, ProcessId, ServerId, SessionChange, SyncMode, Zxid, diagnosis,
};

pub(crate) const CHECK: Check = Check {
    name: "sync-barrier",
    about: "After a sync, a session observes everything that any client had observed when the \
            sync was invoked.",
    run,
};

/// The response with the highest zxid so far.
#[derive(Clone, Copy, Default)]
struct NewestResponse {
    zxid: Zxid,
    /// The index of the call that received the response.
    call: u32,
}

/// The lowest zxid that a session may still see.
#[derive(Clone, Copy, Default)]
struct Floor {
    zxid: Zxid,
    /// The call index of the sync that guaranteed `zxid`. `None` if no sync has raised the floor.
    sync: Option<u32>,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let mut newest = NewestResponse::default();
    // The value of `newest` at each sync's invocation, by the sync's call index.
    let mut newest_at_sync: Lookup<u32, NewestResponse> = Lookup::default();
    let mut syncs = history.syncs.iter().peekable();
    let mut floors = vec![Floor::default(); history.sessions.len()];
    // The numbers of stale syncs that were excused, by cause.
    let (mut deposed_leader_count, mut lagging_leader_count) = (0, 0);
    // Each client's current server, and the server whose lag was excused in each epoch.
    let mut servers: Lookup<ProcessId, ServerId> = Lookup::new();
    let mut lagging_leaders: Lookup<u32, ServerId> = Lookup::new();
    let mut pending_notifications = history.notifications().peekable();
    for at in &history.answered {
        let call = &history.calls[*at as usize];
        while let Some(sync) =
            syncs.next_if(|sync| history.calls[**sync as usize].invoked < call.done)
        {
            newest_at_sync.insert(*sync, newest);
        }
        while let Some((_, event)) =
            pending_notifications.next_if(|(position, _)| *position < call.done as usize)
        {
            if let HistoryKind::Session {
                change: SessionChange::Connected { server, .. },
            } = &event.kind
            {
                servers.insert(event.process, *server);
            }
        }
        if call.zxid > newest.zxid {
            newest = NewestResponse {
                zxid: call.zxid,
                call: *at,
            };
        }
        let session_index = call.session_index as usize;
        if call.is_sync()
            && let Op::Sync { mode, .. } = call.op()
        {
            let required = newest_at_sync[at].zxid;
            let excused = *mode == SyncMode::Leader
                && call.zxid.epoch() < required.epoch()
                && call.zxid < required;
            deposed_leader_count += u64::from(excused);
            let lags = evidence.options.leader_may_lag && !excused && call.zxid < required;
            let server = servers.get(&call.process()).copied();
            let excused = excused
                || lags
                    && server.is_some_and(|server| {
                        *lagging_leaders.entry(call.zxid.epoch()).or_insert(server) == server
                    });
            lagging_leader_count += u64::from(lags && excused);
            if !excused && floors[session_index].zxid < required {
                floors[session_index] = Floor {
                    zxid: required,
                    sync: Some(*at),
                };
            }
        }
        let Floor { zxid: floor, sync } = floors[session_index];
        let Some(sync) = sync else { continue };
        finding.examined += 1;
        if call.zxid < floor {
            let is_own_response = sync == *at;
            // Cite the call that set the floor: the earlier response with the newer zxid if the
            // sync itself is stale, and otherwise the sync.
            let earlier = match is_own_response {
                true => &history.calls[newest_at_sync[at].call as usize],
                false => &history.calls[sync as usize],
            };
            finding.fail_with_events(history.time(call.done), &[earlier.done, call.done], || {
                if is_own_response {
                    return diagnosis!(
                        StaleAfterSync,
                        "{} returned at zxid {}, but {} had already returned at zxid {floor}",
                        describe_call(call),
                        call.zxid,
                        describe_call(earlier)
                    )
                    .about((call, call.zxid, earlier, floor));
                }
                diagnosis!(
                    StaleAfterSync,
                    "{} returned at zxid {}, but {} had guaranteed at least {floor}",
                    describe_call(call),
                    call.zxid,
                    describe_call(earlier)
                )
                .about((call, call.zxid, earlier, floor))
            });
            // Lower the bounds to this response's zxid, so that later responses do not repeat this
            // violation.
            floors[session_index].zxid = call.zxid;
            newest = NewestResponse {
                zxid: call.zxid,
                call: *at,
            };
        }
    }
    Ok(finding.with_detail(format!(
        "syncs and subsequent responses; {deposed_leader_count} syncs were served by a deposed \
         leader (ZOOKEEPER-1675), {lagging_leader_count} by a leader lagging its followers"
    )))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, get, report, set, sync};
    use zabsim_types::{HistoryKind, Op, SyncMode, Zxid};

    const NAME: &str = "sync-barrier";

    /// The response to `addAuth` reflects no state, so it cannot be stale.
    #[test]
    fn an_auth_reply_may_follow_a_sync() {
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(2, sync(SyncMode::Quorum));
        ensemble.execute(
            2,
            Op::AddAuth {
                scheme: "digest".into(),
                auth: "me:secret".into(),
            },
        );
        ensemble.execute(2, get("/a"));
        let run = ensemble.finish();
        assert!(report(&run, NAME).ok(), "{}", report(&run, NAME).detail);
    }

    /// A legal run in which client 1 writes, and then client 2 syncs and reads.
    fn run(mode: SyncMode) -> Run {
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, set("/a", "x"));
        ensemble.execute(2, sync(mode));
        ensemble.execute(2, get("/a"));
        ensemble.finish()
    }

    /// Maps the zxids of the last `replies` successful responses through `to`.
    fn rewrite_last_zxids(run: &mut Run, replies: usize, to: impl Fn(Zxid) -> Zxid) {
        let zxids = run
            .history
            .iter_mut()
            .rev()
            .filter_map(|event| match &mut event.kind {
                HistoryKind::Ok { zxid, .. } => Some(zxid),
                _ => None,
            });
        zxids.take(replies).for_each(|zxid| *zxid = to(*zxid));
    }

    #[test]
    fn a_stale_read_after_a_sync_is_found() {
        for mode in [SyncMode::Leader, SyncMode::Quorum] {
            let mut run = run(mode);
            let good = report(&run, NAME);
            assert!(good.ok() && good.examined == 2, "{}", good.detail);
            rewrite_last_zxids(&mut run, 1, |zxid| Zxid(zxid.0 - 1));
            assert!(report(&run, NAME).detail.contains("had guaranteed"));
        }
    }

    /// A real leader's own sync may lag, but only on one server per epoch.
    #[test]
    fn only_one_server_per_epoch_may_lag_as_leader() {
        let mut run = run(SyncMode::Leader);
        run.options.leader_may_lag = true;
        rewrite_last_zxids(&mut run, 2, |zxid| Zxid(zxid.0 - 1));
        let lagging = report(&run, NAME);
        assert!(
            lagging.ok() && lagging.detail.contains("1 by a leader lagging"),
            "{}",
            lagging.detail
        );
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, sync(SyncMode::Leader));
        ensemble.execute(2, sync(SyncMode::Leader));
        let mut run = ensemble.finish();
        run.options.leader_may_lag = true;
        assert!(report(&run, NAME).ok());
        rewrite_last_zxids(&mut run, 2, |zxid| Zxid(zxid.0 - 1));
        assert!(report(&run, NAME).detail.contains("had already returned"));
    }

    #[test]
    fn a_stale_sync_is_cited_against_the_write_that_it_missed() {
        let mut run = run(SyncMode::Quorum);
        rewrite_last_zxids(&mut run, 2, |zxid| Zxid(zxid.0 - 1));
        let report = report(&run, NAME);
        let (stale, earlier) = report
            .detail
            .split_once(", but ")
            .expect("the message cites two calls");
        assert!(
            stale.contains("sync") && earlier.contains("set"),
            "{}",
            report.detail
        );
        assert_ne!(report.about[0], report.about[1]);
    }

    /// A stale response from a deposed leader (ZOOKEEPER-1675) is legal for ZooKeeper's sync, but
    /// not for a quorum sync.
    #[test]
    fn a_stale_sync_from_a_deposed_leader_is_legal_only_in_leader_mode() {
        for (mode, ok) in [(SyncMode::Leader, true), (SyncMode::Quorum, false)] {
            let mut run = run(mode);
            run.shift_epoch(4);
            rewrite_last_zxids(&mut run, 2, |_| Zxid::new(3, 1));
            let report = report(&run, NAME);
            assert_eq!(report.ok(), ok, "{}", report.detail);
            assert_eq!(report.detail.contains("1 syncs"), ok);
        }
    }
}
