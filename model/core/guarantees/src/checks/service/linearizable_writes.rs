//! Linearizable writes: all updates take effect in zxid order, each between its invocation and its
//! response, and return the results of that order.
//!
//! The check replays the committed log through the reference model and verifies that:
//!
//! 1. Each completed update is the transaction whose zxid is in its response, and that transaction
//!    belongs to the update's session. No transaction belongs to two updates, and no client
//!    transaction lacks a request.
//! 2. The model returns the same result: error code, path with sequence number, every `Stat` field
//!    and each part of a multi.
//! 3. An update that completed before another was invoked has the lower zxid.
//! 4. Rule 3 also holds if the second update is in the log but got no response.
//!
//! One scan in zxid order checks rules 3 and 4 for all pairs, by remembering the latest invocation
//! so far. The `no-future-reads` check covers the real-time order of reads.
//!
//! Source: ZooKeeper's consistency guarantees; Herlihy and Wing 1990, verifying a witness order
//! instead of searching for one.

use crate::checks::replay::history::Call;
use crate::checks::replay::permissions::Mismatch;
use crate::checks::replay::{TxnOrigin, UnmatchedCause};
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::TxnKind;
use zabsim_types::cause::Diagnosis;
use zabsim_types::text::{self, short};
use zabsim_types::{ErrorCode, Op, Reply, Zxid, diagnosis, phrases};

pub(crate) const CHECK: Check = Check {
    name: "linearizable-writes",
    about: "Updates take effect in a total order, each between its invocation and its response, \
            and return the results of that order.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.replay.as_ref().ok_or(Skipped::NoCommittedLog)?;
    let mut finding = evidence.finding();
    check_one_txn_per_update(evidence, &mut finding);
    if let Some(wrong) = &replay.wrong_write {
        report_wrong_response(evidence, wrong, &mut finding);
    }
    check_real_time_order(evidence, &mut finding);
    finding.examined = replay.writes;
    Ok(finding.with_detail(format!(
        "updates replayed from a log of {} transactions",
        replay.witness.txns.len()
    )))
}

/// Checks rule 1: reports updates that share a zxid, requests that were applied twice, and
/// transactions without a request.
fn check_one_txn_per_update(evidence: &Evidence<'_>, finding: &mut Finding) {
    let history = &evidence.history;
    let replay = evidence.replay.as_ref().expect("checked by the caller");
    for at in &history.answered {
        let call = &history.calls[*at as usize];
        let Some(position) = replay.txn_of[*at as usize] else {
            continue;
        };
        match replay.origins[position as usize] {
            TxnOrigin::Call(other) if other != *at => {
                finding.fail_with_events(history.time(call.done), &[call.done], || {
                    let other = &history.calls[other as usize];
                    diagnosis!(
                        ZxidShared,
                        "{} and {} both returned zxid {}",
                        describe_call(call),
                        describe_call(other),
                        call.zxid
                    )
                    .about((call, other, call.zxid))
                })
            }
            _ => {}
        }
    }
    for (origin, txn) in replay.origins.iter().zip(&replay.witness.txns) {
        match origin {
            TxnOrigin::Missing(UnmatchedCause::Twice(call)) => {
                let call = &history.calls[*call as usize];
                let (detected_at, at) = (evidence.seen(txn.zxid), history.time(call.done));
                finding.fail_detected_at(detected_at, at, &[call.done], || {
                    diagnosis!(
                        AppliedTwice,
                        "{} was applied twice, as transactions {} and {}",
                        describe_call(call),
                        call.zxid,
                        txn.zxid
                    )
                    .about((call, call.zxid, txn.zxid))
                });
            }
            TxnOrigin::Missing(UnmatchedCause::NoSimilarCall) => {
                finding.fail(evidence.seen(txn.zxid), || {
                    let found = diagnosis!(
                        TransactionWithoutRequest,
                        "transaction {} of session {} matches no client request: {}",
                        txn.zxid,
                        txn.session,
                        txn.what
                    )
                    .about((txn.zxid, txn.session, &txn.what));
                    with_transaction(found, &txn.what)
                })
            }
            _ => {}
        }
    }
}

/// Reports the violation of rule 2 at which the replay stopped.
fn report_wrong_response(evidence: &Evidence<'_>, wrong: &Mismatch, finding: &mut Finding) {
    let history = &evidence.history;
    let (at, request_text) = match wrong.call {
        Some(call) => {
            let call = &history.calls[call as usize];
            (history.time(call.done), describe_call(call))
        }
        None => (
            evidence.seen(wrong.zxid),
            "a request without a response".to_owned(),
        ),
    };
    finding.fail(at, || {
        let call = wrong.call.map(|call| &history.calls[call as usize]);
        let found = diagnosis!(
            WrongResult,
            "transaction {} ({request_text}) resulted in {}; expected {}",
            wrong.zxid,
            wrong.observed,
            wrong.expected
        )
        .about((wrong.zxid, call, &*wrong.facts))
        .with("expected", wrong.kinds.0)
        .with("observed", wrong.kinds.1);

        match call.and_then(|call| describe_stale_write(call, wrong)) {
            Some(summary) => found
                .map_message(|_| format!("{summary} (transaction {})", wrong.zxid))
                .with_presentation(|shown| shown.summary = Some(summary)),
            None => found,
        }
    });
}

/// Describes `call` if it is a conditional setData that succeeded despite a version mismatch, and
/// otherwise returns `None`. The node's previous version is inferred from the result.
fn describe_stale_write(call: &Call<'_>, wrong: &Mismatch) -> Option<String> {
    let (Op::SetData { path, version, .. }, Ok(Reply::Set { stat })) =
        (call.op(), call.observed()?)
    else {
        return None;
    };
    let previous = stat.version.wrapping_sub(1);
    (wrong.kinds.0 == ErrorCode::BadVersion.name() && previous != *version).then(|| {
        format!(
            "c{} set {path} with expected version {version}, but the version was {previous}. \
             The write succeeded instead of returning BadVersion",
            call.process().0
        )
    })
}

/// Checks real-time order: if update A completed before update B was invoked, A must have the lower
/// zxid.
fn check_real_time_order(evidence: &Evidence<'_>, finding: &mut Finding) {
    let history = &evidence.history;
    let replay = evidence.replay.as_ref().expect("checked by the caller");
    // Among the transactions so far, the call that was invoked last, and its zxid.
    let mut last_invoked: Option<(&Call<'_>, Zxid)> = None;
    for (origin, txn) in replay.origins.iter().zip(&replay.witness.txns) {
        let TxnOrigin::Call(at) = origin else {
            continue;
        };
        let call = &history.calls[*at as usize];
        match last_invoked {
            Some((other, zxid)) if call.answered() < other.invoked => {
                let about = [call.invoked, other.invoked];
                finding.fail_with_events(history.time(other.invoked), &about, || {
                    diagnosis!(
                        RealTimeOrder,
                        "{} returned before {} was invoked, but its transaction {} is ordered \
                         after {zxid}",
                        describe_call(call),
                        describe_call(other),
                        txn.zxid
                    )
                    .about((call, other, txn.zxid, zxid))
                });
            }
            Some((other, _)) if call.invoked <= other.invoked => {}
            _ => last_invoked = Some((call, txn.zxid)),
        }
    }
}

/// Adds the kind of the transaction `what` to the fields of `found`. For an error transaction, also
/// adds the error code.
pub(super) fn with_transaction(found: Diagnosis, what: &TxnKind) -> Diagnosis {
    let kind = match what {
        TxnKind::CreateSession { .. } => "create-session",
        TxnKind::CloseSession => "close-session",
        TxnKind::Create {
            ephemeral: true, ..
        } => "create-ephemeral",
        TxnKind::Create { .. } => "create",
        TxnKind::SetAcl { .. } => "set-acl",
        TxnKind::Delete { .. } => "delete",
        TxnKind::SetData { .. } => "set-data",
        TxnKind::Check { .. } => "check",
        TxnKind::Multi { .. } => "multi",
        TxnKind::Error { code } => {
            return found.with("transaction", "error").with("code", code.name());
        }
    };
    found.with("transaction", kind)
}

/// Maximum number of characters of an operation to show in a message.
const OP_MAX: usize = 200;

/// Describes a call for a violation's message, by its ID, client and operation.
pub fn describe_call(call: &Call<'_>) -> String {
    format!(
        "{} ({})",
        phrases::call(call.id().0, call.process().0),
        short(text::op(call.op()), OP_MAX)
    )
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, get, report, set};
    use crate::committed_log::TxnKind;
    use zabsim_types::{
        CallId, ErrorCode, HistoryEvent, HistoryKind, Op, Reply, SessionChange, SessionId, Xid,
        Zxid,
    };

    const NAME: &str = "linearizable-writes";

    fn violation(run: &Run) -> String {
        let report = report(run, NAME);
        report
            .violation
            .expect("the check reports a violation")
            .message
    }

    #[test]
    fn a_legal_run_is_accepted_and_counted() {
        let run = TestEnsemble::sample_run();
        let report = report(&run, NAME);
        assert!(report.ok(), "{}", report.detail);
        assert!(report.examined >= 9);
    }

    #[test]
    fn a_response_must_match_the_model() {
        let mut run = TestEnsemble::sample_run();
        for event in &mut run.history {
            if let HistoryKind::Ok {
                result: Reply::Set { stat },
                ..
            } = &mut event.kind
            {
                stat.version += 1;
                break;
            }
        }
        assert!(violation(&run).contains("; expected "));
    }

    #[test]
    fn an_error_must_match_the_model() {
        let mut run = TestEnsemble::sample_run();
        for event in &mut run.history {
            if let HistoryKind::Fail { error, .. } = &mut event.kind {
                *error = ErrorCode::NotEmpty;
                break;
            }
        }
        let broken = run.reports();
        assert!(broken.iter().any(|report| !report.ok()));
    }

    /// Swaps the zxids of two updates that do not overlap in time.
    #[test]
    fn real_time_order_is_the_order_of_zxids() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(2, create("/b"));
        let mut run = ensemble.finish();
        let log = &mut run.witness.txns;
        let at = |path: &str, log: &[crate::CommittedTxn]| {
            let is_create =
                |what: &TxnKind| matches!(what, TxnKind::Create { path: p, .. } if &**p == path);
            log.iter()
                .position(|txn| is_create(&txn.what))
                .expect("the create is in the log")
        };
        let (a, b) = (at("/a", log), at("/b", log));
        let (za, zb) = (log[a].zxid, log[b].zxid);
        log.swap(a, b);
        (log[a].zxid, log[b].zxid) = (za, zb);
        for event in &mut run.history {
            if let HistoryKind::Ok { zxid, .. } = &mut event.kind {
                *zxid = match *zxid {
                    z if z == za => zb,
                    z if z == zb => za,
                    z => z,
                };
            }
        }
        assert!(violation(&run).contains("returned before"));
    }

    /// A write without a response that took effect must follow all updates that completed before
    /// its invocation.
    #[test]
    fn a_write_without_a_response_is_ordered_by_its_invocation() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        let lost = ensemble.invoke(2, set("/a", "x"));
        ensemble.propose(2);
        ensemble.disconnect(2);
        ensemble.execute(1, create("/b"));
        let mut run = ensemble.finish();
        assert!(report(&run, NAME).ok());
        // Move the lost write's invocation after the response to the create of `/b`. That create
        // has the higher zxid, so the log now contradicts real-time order.
        run.history.sort_by_key(|event| match &event.kind {
            HistoryKind::Invoke { id, .. } | HistoryKind::Info { id, .. } => *id == lost,
            _ => false,
        });
        assert!(!report(&run, NAME).ok());
    }

    /// A request queued while disconnected belongs to the session in which it is sent, not the one
    /// in which it was invoked.
    #[test]
    fn an_unanswered_write_belongs_to_the_session_that_sent_it() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        let lost = ensemble.invoke(2, set("/a", "x"));
        ensemble.propose(2);
        ensemble.disconnect(2);
        let mut run = ensemble.finish();
        let number = run.witness.txns.last().expect("the log is not empty").cxid;
        for event in &mut run.history {
            match &mut event.kind {
                HistoryKind::Invoke { id, .. } if *id == lost => event.session = SessionId(99),
                HistoryKind::Info { id, xid, .. } if *id == lost => *xid = Some(number),
                _ => {}
            }
        }
        assert!(report(&run, NAME).ok());
    }

    #[test]
    fn a_request_applied_twice_is_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, set("/a", "x"));
        let mut run = ensemble.finish();
        let mut duplicate = run
            .witness
            .txns
            .last()
            .expect("the log is not empty")
            .clone();
        duplicate.zxid = Zxid(duplicate.zxid.0 + 1);
        run.witness.txns.push(duplicate);
        assert!(violation(&run).contains("applied twice"));
    }

    #[test]
    fn a_transaction_without_a_request_is_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, get("/a"));
        let mut run = ensemble.finish();
        let mut other = run
            .witness
            .txns
            .last()
            .expect("the log is not empty")
            .clone();
        other.zxid = Zxid(other.zxid.0 + 1);
        other.what = TxnKind::Delete { path: "/a".into() };
        run.witness.txns.push(other);
        assert!(violation(&run).contains("matches no client request"));
    }

    /// Appends a request of client 1 that fails with `error`, and returns its xid.
    fn add_failure(run: &mut Run, request: Op, zxid: Zxid, error: ErrorCode) -> Xid {
        let (id, xid) = (CallId(99), Xid(99));
        let mut events = run.history.iter().rev();
        let last = events.next().expect("the history is not empty").clone();
        let conn = events.find_map(|event| match event.kind {
            HistoryKind::Session {
                change: SessionChange::Connected { conn, .. },
            } => Some(conn),
            _ => None,
        });
        let conn = conn.expect("the client has connected");
        let response = HistoryKind::answered(id, (xid, conn, zxid), Err(error));
        for kind in [HistoryKind::Invoke { id, request }, response] {
            let last = last.clone();
            run.history.push(HistoryEvent { kind, ..last });
        }
        xid
    }

    #[test]
    fn an_unimplemented_update_does_not_hide_earlier_unanswered_ones() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.invoke(1, create("/a"));
        ensemble.invoke(1, set("/missing", "x"));
        while ensemble.propose(1) {}
        ensemble.disconnect(1);
        ensemble.catch_up(0);
        assert!(ensemble.reconnect(1, 0));
        ensemble.execute(1, get("/a"));
        let mut run = ensemble.finish();
        let error = ErrorCode::Unimplemented;
        add_failure(&mut run, create("/b"), Zxid::NO_STATE, error);
        assert!(
            run.reports().iter().all(|report| report.ok()),
            "{:?}",
            run.reports()
        );
    }

    #[test]
    fn a_logged_check_must_have_the_xid_and_the_result_of_its_request() {
        for (path, code, xid_offset, is_legal) in [
            ("/missing", ErrorCode::NoNode, 0, true),
            ("/missing", ErrorCode::NoNode, 1, false),
            ("/missing", ErrorCode::BadVersion, 0, false),
            ("/a", ErrorCode::NoNode, 0, false),
        ] {
            let mut ensemble = TestEnsemble::new(1, 1);
            let zxid = Zxid(ensemble.execute(1, create("/a")).0 + 1);
            let mut run = ensemble.finish();
            let (path, version) = (path.into(), -1);
            let xid = add_failure(&mut run, Op::Check { path, version }, zxid, code);
            let mut txn = run.witness.txns.last().expect("/a exists").clone();
            (txn.zxid, txn.cxid) = (zxid, Xid(xid.0 + xid_offset));
            txn.what = TxnKind::Error { code };
            run.witness.txns.push(txn);
            let reports = run.reports();
            assert_eq!(
                reports.iter().all(|report| report.ok()),
                is_legal,
                "{reports:?}"
            );
        }
    }

    #[test]
    fn a_multi_whose_first_part_rejects_the_session_must_have_no_effect() {
        for code in [ErrorCode::SessionMoved, ErrorCode::SessionExpired] {
            let mut ensemble = TestEnsemble::new(1, 1);
            let ops = vec![create("/a"), create("/b")];
            ensemble.execute(1, Op::Multi { ops });
            let mut run = ensemble.finish();
            for event in &mut run.history {
                if let HistoryKind::Ok { result, .. } = &mut event.kind {
                    let errors = vec![code, ErrorCode::RuntimeInconsistency];
                    *result = Reply::MultiFailed { errors };
                }
            }
            assert!(!report(&run, NAME).ok());
            let txn = run.witness.txns.last_mut().expect("the multi is logged");
            txn.what = TxnKind::Error { code };
            assert!(run.reports().iter().all(|report| report.ok()), "{code:?}");
        }
    }

    #[test]
    fn a_logged_check_may_never_get_a_response() {
        let code = ErrorCode::NoNode;
        for (path, what, is_legal) in [
            ("/a", TxnKind::Check { path: "/a".into() }, true),
            ("/missing", TxnKind::Error { code }, true),
            ("/a", TxnKind::Error { code }, false),
        ] {
            let mut ensemble = TestEnsemble::new(1, 1);
            ensemble.execute(1, create("/a"));
            let mut run = ensemble.finish();
            let (id, path, version) = (CallId(99), path.into(), -1);
            let request = Op::Check { path, version };
            let last = run.history.last().expect("/a was created").clone();
            let kind = HistoryKind::Invoke { id, request };
            run.history.push(HistoryEvent { kind, ..last });
            let mut txn = run.witness.txns.last().expect("/a exists").clone();
            (txn.zxid, txn.cxid, txn.what) = (Zxid(txn.zxid.0 + 1), Xid(99), what);
            run.witness.txns.push(txn);
            assert_eq!(report(&run, NAME).ok(), is_legal);
            assert!(report(&run, "unknown-outcomes").ok());
        }
    }

    #[test]
    fn two_updates_cannot_share_a_transaction() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(2, create("/b"));
        let mut run = ensemble.finish();
        let mut zxids = run
            .history
            .iter_mut()
            .filter_map(|event| match &mut event.kind {
                HistoryKind::Ok { zxid, .. } => Some(zxid),
                _ => None,
            });
        let first = *zxids.next().expect("both creates succeeded");
        *zxids.next().expect("both creates succeeded") = first;
        assert!(violation(&run).contains("both returned"));
    }
}
