//! Bounded unknown outcomes: a *lost* request, which got no reply, takes effect at most once and in
//! session order.
//!
//! - A client transaction whose zxid is in no update's reply belongs to a lost request of the same
//!   session.
//! - That transaction follows the session's earlier completed requests and precedes its later
//!   completed updates, because servers reject requests from an old connection once the session has
//!   moved. A lagging server may still serve a later *read* from before the transaction.
//! - A request that was never sent never takes effect.
//! - A connection executes a prefix of its lost requests. Each executed request is a separate
//!   transaction, even if it failed.
//!
//! The check decides exactly whether lost requests can be assigned to transactions under these
//! rules. A session's completed updates divide its other transactions into groups, which are
//! checked separately. For each group, the check adds the session's connections one at a time, and
//! computes how many of the transactions their lost requests can explain.
//!
//! Source: ZooKeeper's session order with `SessionMovedException`
//! (`PrepRequestProcessor.checkSession`). The ordering of a lost write before later writes is
//! derived from it.

use super::linearizable_writes::describe_call;
use crate::checks::replay::effects::is_rejected;
use crate::checks::replay::history::{At, Call, History, NEVER};
use crate::checks::replay::{Replay, TxnOrigin, Unanswered, UnmatchedCause};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::{HistoryKind, ProcessId, SessionChange, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "unknown-outcomes",
    about: "An update without a response takes effect at most once, in its session's order.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    for (origin, txn) in replay.origins.iter().zip(&replay.witness.txns) {
        let (call, request, reason) = match origin {
            TxnOrigin::Missing(UnmatchedCause::OutOfOrder(call)) => (
                call,
                "overtaken",
                "later requests of its session had already completed",
            ),
            TxnOrigin::Missing(UnmatchedCause::Unsent(call)) => {
                (call, "unsent", "the client never sent it")
            }
            _ => continue,
        };
        let call = &history.calls[*call as usize];
        finding.fail_with_events(evidence.seen(txn.zxid), &[call.invoked], || {
            diagnosis!(
                ImpossibleEffect,
                "{} took effect at {}, but {reason}",
                describe_call(call),
                txn.zxid
            )
            .about((call, txn.zxid))
            .with("request", request)
        });
    }
    let mut applied_count = 0;
    for (at, call) in history.calls.iter().enumerate() {
        if call.is_unknown() && call.is_update() {
            finding.examined += 1;
            applied_count += u64::from(replay.txn_of[at].is_some());
        }
    }
    check_prefixes(evidence, replay, &mut finding);
    Ok(finding.with_detail(format!(
        "updates without a response, {applied_count} of them took effect"
    )))
}

/// Checks that no connection skipped a request: if an unanswered request executed, the earlier
/// unanswered requests on its connection must have executed too.
fn check_prefixes(evidence: &Evidence<'_>, replay: &Replay<'_>, finding: &mut Finding) {
    let history = &evidence.history;
    // The transactions without a reply, in the groups that the module documentation describes. The
    // key is the session's index and the index of the group's first call in that session.
    let mut groups: Lookup<(u32, u32), Vec<&Unanswered>> = Lookup::new();
    for txn in &replay.unanswered {
        groups
            .entry((txn.session_index, txn.range_start))
            .or_default()
            .push(txn);
    }
    if groups.is_empty() {
        return;
    }
    let conns = connections(history);
    for ((session_index, group_start), txns) in groups.into_order() {
        let missing = |txn: &&Unanswered| {
            matches!(replay.origins[txn.position as usize], TxnOrigin::Missing(_))
        };
        if txns.iter().any(missing) {
            continue;
        }
        let calls = unanswered_updates(history, session_index, group_start);
        if prefixes_explain_txns(&calls, &conns, &txns, replay) {
            continue;
        }
        let zxid = |txn: &Unanswered| replay.witness.txns[txn.position as usize].zxid;
        let (first, last) = (zxid(txns[0]), zxid(txns[txns.len() - 1]));
        finding.fail(evidence.seen(first), || {
            match find_skipped_call(history, replay, &calls, &conns) {
                Some((skipped, executed, zxid)) => diagnosis!(
                    EarlierRequestSkipped,
                    "{} took effect at {zxid}, but the earlier {} on the same connection did not",
                    describe_call(executed),
                    describe_call(skipped)
                )
                .about((executed, zxid, skipped)),
                None => diagnosis!(
                    NoMatchingRequests,
                    "the {} unacknowledged transactions from {first} to {last} of session {} do \
                     not match its {} requests without a response, given that each connection \
                     executes a prefix of its requests",
                    txns.len(),
                    history.sessions[session_index as usize].session,
                    calls.len()
                )
                .about((
                    first,
                    last,
                    history.sessions[session_index as usize].session,
                )),
            }
        });
    }
}

/// The connection number of each call without a reply, by call index. The `Info` event that ends
/// such a call does not record the connection, so this uses the client's most recent one.
fn connections(history: &History<'_>) -> Lookup<u32, u32> {
    // Scan the lost calls and the connection events together, in history order.
    let calls = (0..).zip(&history.calls);
    let lost = calls.filter(|(_, call)| call.is_unknown() && call.done != NEVER);
    let mut lost: Vec<(At, u32)> = lost.map(|(at, call)| (call.done, at)).collect();
    lost.compact_sort();
    let mut pending_notifications = history.notifications().peekable();
    let mut current_conns: Lookup<ProcessId, u32> = Lookup::new();
    let mut conns = Lookup::new();
    for (done, at) in lost {
        while let Some((_, event)) =
            pending_notifications.next_if(|(position, _)| *position < done as usize)
        {
            if let HistoryKind::Session {
                change: SessionChange::Connected { conn, .. },
            } = &event.kind
            {
                current_conns.insert(event.process, *conn);
            }
        }
        if let Some(conn) = current_conns.get(&history.calls[at as usize].process()) {
            conns.insert(at, *conn);
        }
    }
    conns
}

/// The call indexes of the updates without a reply in the session with index `session_index`.
/// Covers the session's calls from index `group_start` to its next completed update.
fn unanswered_updates(history: &History<'_>, session_index: u32, group_start: u32) -> Vec<u32> {
    let invoked_calls =
        &history.sessions[session_index as usize].invoked_calls[group_start as usize..];
    let call = |at: &u32| &history.calls[*at as usize];
    let until = invoked_calls
        .iter()
        .position(|at| call(at).is_definite() && call(at).is_update());
    let is_unanswered_update = |at: &&u32| call(at).is_unknown() && call(at).is_update();
    let group_calls = &invoked_calls[..until.unwrap_or(invoked_calls.len())];
    group_calls
        .iter()
        .filter(is_unanswered_update)
        .copied()
        .collect()
}

/// Whether `txns` can result from executing a prefix of each connection's `calls`, one connection
/// after another. A call whose connection is unknown counts as a separate connection.
///
/// A transaction that records a session or reconfiguration error needs no matching call. Its
/// request may have received the error as a reply, and is then not among the unanswered `calls`.
fn prefixes_explain_txns(
    calls: &[u32],
    conns: &Lookup<u32, u32>,
    txns: &[&Unanswered],
    replay: &Replay<'_>,
) -> bool {
    let skip_rejections = |explained: &mut Vec<bool>| {
        for (at, txn) in txns.iter().enumerate() {
            let what = &replay.witness.txns[txn.position as usize].what;
            explained[at + 1] |= explained[at] && is_rejected(what);
        }
    };
    // `explained[n]` means that the connections so far can explain the first n transactions.
    let mut explained = vec![false; txns.len() + 1];
    explained[0] = true;
    skip_rejections(&mut explained);
    let same_connection = |one: &u32, other: &u32| {
        let conn = conns.get(one);
        conn.is_some() && conn == conns.get(other)
    };
    for connection_calls in calls.chunk_by(same_connection) {
        let mut after_prefix = explained.clone();
        for call in connection_calls {
            let mut next = vec![false; txns.len() + 1];
            for (at, txn) in txns.iter().enumerate() {
                next[at + 1] = after_prefix[at] && txn.candidates.contains(call);
            }
            skip_rejections(&mut next);
            after_prefix = next;
            for (explained, after_prefix) in explained.iter_mut().zip(&after_prefix) {
                *explained |= after_prefix;
            }
        }
    }
    explained[txns.len()]
}

/// Finds a call without a transaction that directly precedes an executed call on the same
/// connection. Returns both calls and the executed call's zxid, for the violation's message.
fn find_skipped_call<'h, 'a>(
    history: &'h History<'a>,
    replay: &Replay<'_>,
    calls: &[u32],
    conns: &Lookup<u32, u32>,
) -> Option<(&'h Call<'a>, &'h Call<'a>, zabsim_types::Zxid)> {
    let txn_position = |at: &u32| replay.txn_of[*at as usize];
    calls.windows(2).find_map(|pair| {
        let same = conns.contains_key(&pair[0]) && conns.get(&pair[0]) == conns.get(&pair[1]);
        let position =
            txn_position(&pair[1]).filter(|_| same && txn_position(&pair[0]).is_none())?;
        let call = |at: u32| &history.calls[at as usize];
        let zxid = replay.witness.txns[position as usize].zxid;
        Some((call(pair[0]), call(pair[1]), zxid))
    })
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, delete, get, report, set};
    use crate::committed_log::TxnKind;
    use zabsim_types::{ErrorCode, HistoryKind, Op, Zxid};

    const NAME: &str = "unknown-outcomes";

    #[test]
    fn a_lost_write_may_take_effect_in_session_order() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.invoke(1, set("/a", "x"));
        ensemble.propose(1);
        ensemble.disconnect(1);
        ensemble.reconnect(1, 0);
        ensemble.execute(1, get("/a"));
        let report = report(&ensemble.finish(), NAME);
        assert!(report.ok(), "{}", report.detail);
        assert_eq!(report.examined, 1);
        assert!(report.detail.contains("1 of them took effect"));
    }

    /// A request from a broken connection takes effect after a later request of its session.
    #[test]
    fn a_lost_write_cannot_take_effect_after_a_later_one() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.invoke(1, set("/a", "late"));
        ensemble.disconnect(1);
        ensemble.reconnect(1, 0);
        ensemble.execute(1, set("/a", "next"));
        let mut run = ensemble.finish();
        run.append(1, set("/a", "late"));
        let report = report(&run, NAME);
        assert!(
            report.detail.contains("later requests of its session"),
            "{}",
            report.detail
        );
    }

    #[test]
    fn an_unsent_request_must_not_take_effect() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.invoke(1, set("/a", "x"));
        ensemble.propose(1);
        ensemble.disconnect(1);
        let mut run = ensemble.finish();
        for event in &mut run.history {
            if let HistoryKind::Info { sent, .. } = &mut event.kind {
                *sent = false;
            }
        }
        assert!(
            report(&run, NAME)
                .detail
                .contains("the client never sent it")
        );
    }

    #[test]
    fn a_connection_executes_a_prefix_of_its_lost_requests() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.invoke(1, set("/a", "first"));
        ensemble.invoke(1, set("/a", "second"));
        ensemble.propose(1);
        ensemble.propose(1);
        ensemble.disconnect(1);
        let mut run = ensemble.finish();
        assert!(report(&run, NAME).ok());
        let first = run.witness.txns.len() - 2;
        run.witness.txns.remove(first);
        assert!(
            report(&run, NAME)
                .detail
                .contains("on the same connection did not")
        );
    }

    /// Sends `ops` on one connection, which breaks after the first `executed` have executed.
    fn ensemble_with_lost_requests(ops: &[Op], executed: usize) -> TestEnsemble {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        for op in ops {
            ensemble.invoke(1, op.clone());
        }
        (0..executed).for_each(|_| assert!(ensemble.propose(1)));
        ensemble.disconnect(1);
        ensemble.reconnect(1, 0);
        ensemble
    }

    fn detail(run: &Run) -> String {
        report(run, NAME).detail
    }

    /// Removes a transaction, counted from the end of the log, and renumbers the later ones.
    fn remove_txn(mut run: Run, from_end: usize) -> Run {
        let at = run.witness.txns.len() - from_end;
        run.witness.txns.remove(at);
        for txn in &mut run.witness.txns[at..] {
            txn.zxid = Zxid(txn.zxid.0 - 1);
        }
        run
    }

    #[test]
    fn an_error_transaction_accounts_for_only_one_request() {
        let ops = [delete("/x"), delete("/y"), set("/a", "1")];
        let run = ensemble_with_lost_requests(&ops, 3).finish();
        assert!(report(&run, NAME).ok(), "{}", detail(&run));
        assert!(detail(&run).contains("3 of them took effect"));
        let run = remove_txn(run, 2);
        assert!(!report(&run, NAME).ok(), "two deletes and one failure");
    }

    #[test]
    fn a_later_failure_does_not_excuse_a_skip() {
        let ops = [delete("/x"), set("/a", "1"), delete("/x")];
        let run = remove_txn(ensemble_with_lost_requests(&ops, 3).finish(), 3);
        assert!(detail(&run).contains("did not"), "{}", detail(&run));
    }

    #[test]
    fn a_logged_error_must_match_its_requests_error() {
        let mut run = ensemble_with_lost_requests(&[delete("/x"), set("/a", "1")], 2).finish();
        let at = run.witness.txns.len() - 2;
        run.witness.txns[at].what = TxnKind::Error {
            code: ErrorCode::BadVersion,
        };
        let reports = run.reports();
        let writes = reports
            .iter()
            .find(|report| report.name == "linearizable-writes");
        let writes = &writes.expect("the check ran").detail;
        assert!(writes.contains("matches no client request"), "{writes}");
    }

    /// Two identical requests are lost on different connections, and only the second executes. The
    /// first was sent after a request that never executed, so matching the transaction to the first
    /// would wrongly report a skipped request.
    #[test]
    fn a_transaction_may_match_the_later_of_two_equal_requests() {
        let mut ensemble = ensemble_with_lost_requests(&[set("/a", "0"), set("/a", "1")], 0);
        ensemble.invoke(1, set("/a", "1"));
        ensemble.propose(1);
        ensemble.disconnect(1);
        let run = ensemble.finish();
        assert!(report(&run, NAME).ok(), "{}", detail(&run));
        assert!(detail(&run).contains("1 of them took effect"));
    }

    /// An identical request on an earlier connection explains one transaction, but not two.
    #[test]
    fn an_identical_request_accounts_for_only_one_transaction() {
        let mut ensemble = ensemble_with_lost_requests(&[set("/a", "1")], 1);
        for op in [set("/a", "1"), set("/a", "2"), set("/a", "1")] {
            ensemble.invoke(1, op);
        }
        (0..3).for_each(|_| assert!(ensemble.propose(1)));
        ensemble.disconnect(1);
        let run = ensemble.finish();
        assert!(report(&run, NAME).ok(), "{}", detail(&run));
        // One of two identical transactions may be missing, but not both.
        let one = remove_txn(run, 4);
        assert!(report(&one, NAME).ok(), "{}", detail(&one));
        let both = remove_txn(one, 3);
        assert!(!report(&both, NAME).ok());
    }
}
