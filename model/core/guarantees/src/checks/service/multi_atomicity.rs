//! Multi atomicity: all operations of a multi take effect under one zxid, or none does.
//!
//! - The response has one result per operation. On success, each result's kind matches its
//!   operation. On failure, the results are error codes: `Ok` (0) before the failing operation,
//!   that operation's error, and `RuntimeInconsistency` (−2) after it.
//! - The log holds one transaction with the same number of operations, or one error transaction.
//! - No zxid in a response's `Stat` is above the zxid in the response's header.
//! - If a multi changed a path, no response at or after the multi's zxid shows a `Stat` of that
//!   path from before the multi. The `snapshot-reads` check detects a node that is missing
//!   entirely.
//!
//! Source: ZooKeeper's guarantee of atomicity; `MultiOperationRecord`, `DataTree.processTxn`.

use super::linearizable_writes::{describe_call, with_transaction};
use crate::checks::replay::history::{Outcome, StatSummary};
use crate::checks::{Check, Evidence, Finding, Skipped, stat_of};
use crate::committed_log::TxnKind;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ErrorCode, Op, Reply, Stat, Zxid, diagnosis, text};

pub(crate) const CHECK: Check = Check {
    name: "multi-atomicity",
    about: "A multi takes effect atomically, with one zxid, or not at all.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let mut valid_multis = Vec::new();
    for at in &history.answered {
        let call = &history.calls[*at as usize];
        if !call.is_multi() {
            continue;
        }
        let (Op::Multi { ops }, Outcome::Ok(reply)) = (call.op(), call.outcome()) else {
            continue;
        };
        finding.examined += 1;
        if let Some(reason) = find_malformed_reply(ops, reply)
            .or_else(|| find_log_mismatch(evidence, *at, ops, reply))
        {
            finding.fail_with_events(history.time(call.done), &[call.done], || {
                reason
                    .map_message(|reason| format!("{}: {reason}", describe_call(call)))
                    .about_first(call)
            });
            // The multi's effect is unknown, so do not check later responses against it.
            continue;
        }
        valid_multis.push((call.zxid, ops, reply));
    }
    let multi_count = valid_multis.len();
    valid_multis.compact_sort_by_key(|(zxid, ..)| *zxid);
    let mut multis_by_path: MultisByPath<'_> = Lookup::default();
    for (zxid, ops, reply) in valid_multis {
        let Reply::Multi { results } = reply else {
            continue;
        };
        let parts = ops.iter().zip(results);
        for path in parts.filter_map(|(op, reply)| path_changed(op, reply)) {
            multis_by_path.entry(path).or_default().push(zxid);
        }
    }
    for summary in &history.stat_summaries {
        check_visibility(evidence, summary, &multis_by_path, &mut finding);
    }
    Ok(finding.with_detail(format!(
        "{multi_count} multis and the responses that could observe them"
    )))
}

/// For each path, the zxids of the multis that created, set or deleted it.
type MultisByPath<'a> = Lookup<&'a str, Vec<Zxid>>;

/// Returns a violation if `reply` does not have one well-formed result for each of `ops`.
fn find_malformed_reply(ops: &[Op], reply: &Reply) -> Option<Diagnosis> {
    let is_valid = match reply {
        Reply::Multi { results } => {
            results.len() == ops.len()
                && ops
                    .iter()
                    .zip(results)
                    .all(|(op, reply)| reply_matches_op(op, reply))
        }
        Reply::MultiFailed { errors } => {
            let failing_op = errors.iter().position(|error| *error != ErrorCode::Ok);
            errors.len() == ops.len()
                && failing_op.is_some_and(|failing_op| {
                    errors[failing_op] != ErrorCode::RuntimeInconsistency
                        && errors[failing_op + 1..]
                            .iter()
                            .all(|error| *error == ErrorCode::RuntimeInconsistency)
                })
        }
        _ => false,
    };
    (!is_valid).then(|| {
        let (form, parts) = match reply {
            Reply::Multi { results } if results.len() == 1 => ("results", "1 result".to_owned()),
            Reply::Multi { results } => ("results", format!("{} results", results.len())),
            Reply::MultiFailed { errors } => ("errors", format!("{} errors", errors.len())),
            _ => ("other", "no results".to_owned()),
        };
        diagnosis!(
            MalformedReply,
            "invalid response to a multi of {} operations: {parts}, {}",
            ops.len(),
            text::reply(reply)
        )
        .about(reply)
        .with("reply", form)
    })
}

fn reply_matches_op(op: &Op, reply: &Reply) -> bool {
    matches!(
        (op, reply),
        (Op::Create { .. }, Reply::Created { .. })
            | (Op::Delete { .. }, Reply::Deleted)
            | (Op::SetData { .. }, Reply::Set { .. })
            | (Op::Check { .. }, Reply::Checked)
    )
}

/// Returns a violation if the logged transaction of the multi with call index `at` disagrees with
/// `reply` about success, or has a different number of operations.
fn find_log_mismatch(
    evidence: &Evidence<'_>,
    at: u32,
    ops: &[Op],
    reply: &Reply,
) -> Option<Diagnosis> {
    let replay = evidence.replay.as_ref()?;
    let position = replay.txn_of[at as usize]?;
    let txn = &replay.witness.txns[position as usize];
    let is_valid = match (&txn.what, reply) {
        (TxnKind::Multi { parts }, Reply::Multi { .. }) => parts.len() == ops.len(),
        (TxnKind::Error { .. }, Reply::MultiFailed { .. }) => true,
        _ => false,
    };
    (!is_valid).then(|| {
        let found = diagnosis!(
            ReplyDiffersFromLog,
            "the log contains {} at {}",
            txn.what,
            txn.zxid
        )
        .about((&txn.what, txn.zxid));
        with_transaction(found, &txn.what)
    })
}

/// The path that a successful operation created, set or deleted, or `None` for a version check.
fn path_changed<'a>(op: &'a Op, reply: &'a Reply) -> Option<&'a str> {
    match (op, reply) {
        (_, Reply::Created { path, .. }) => Some(path),
        (Op::Delete { path, .. } | Op::SetData { path, .. }, _) => Some(path),
        _ => None,
    }
}

/// Checks that the `Stat` in a response shows no change after the response's zxid, and includes the
/// last multi up to that zxid that changed the node.
fn check_visibility(
    evidence: &Evidence<'_>,
    summary: &StatSummary,
    multis_by_path: &MultisByPath<'_>,
    finding: &mut Finding,
) {
    let newest = summary.newest;
    if newest <= evidence.initial_zxid {
        return;
    }
    let call = &evidence.history.calls[summary.call as usize];
    finding.examined += 1;
    if newest > call.zxid {
        finding.fail_with_events(evidence.history.time(call.done), &[call.done], || {
            diagnosis!(
                PartlyVisible,
                "{} returned at zxid {}, but observed part of the later multi {newest}",
                describe_call(call),
                call.zxid
            )
            .about((call, call.zxid, newest))
        });
    }
    if !call.is_read() || multis_by_path.is_empty() {
        return;
    }
    let (Op::GetData { path, .. } | Op::Exists { path, .. } | Op::GetChildren { path, .. }) =
        call.op()
    else {
        return;
    };
    let Some(stat) = call.observed().and_then(Result::ok).and_then(stat_of) else {
        return;
    };
    let Some(multis) = multis_by_path.get(&**path) else {
        return;
    };
    let applied_count = multis.partition_point(|zxid| *zxid <= call.zxid);
    let Some(last) = applied_count.checked_sub(1).map(|at| multis[at]) else {
        return;
    };
    finding.examined += 1;
    if is_older(stat, last) {
        finding.fail_with_events(evidence.history.time(call.done), &[call.done], || {
            diagnosis!(
                PartMissing,
                "{} returned at zxid {}, but missed a write of the multi {last}: the node has \
                 mzxid {}",
                describe_call(call),
                call.zxid,
                stat.mzxid
            )
            .about((call, call.zxid, last, stat.mzxid))
        });
    }
}

/// Whether `stat` predates the multi with zxid `multi`, which changed the node. If the multi
/// deleted the node, a valid `Stat` must belong to a recreated node, whose mzxid is not below
/// `multi` either.
fn is_older(stat: &Stat, multi: Zxid) -> bool {
    stat.mzxid < multi
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, delete, exists, multi, report, set};
    use zabsim_types::{ErrorCode, HistoryKind, Reply, Zxid};

    const NAME: &str = "multi-atomicity";

    /// A legal run with one successful multi, a read and one failed multi.
    fn run() -> Run {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, create("/b"));
        ensemble.execute(1, multi([set("/a", "1"), set("/b", "1"), create("/c")]));
        ensemble.execute(2, exists("/b"));
        ensemble.execute(1, multi([set("/a", "2"), delete("/none"), create("/d")]));
        ensemble.finish()
    }

    fn detail(run: &Run) -> String {
        report(run, NAME).detail
    }

    /// Calls `change` on the successful responses in order, until it returns true.
    fn change(run: &mut Run, change: impl Fn(&mut Zxid, &mut Reply) -> bool) {
        let changed = run.history.iter_mut().any(|event| match &mut event.kind {
            HistoryKind::Ok { zxid, result, .. } => change(zxid, result),
            _ => false,
        });
        assert!(changed);
    }

    #[test]
    fn a_legal_run_is_accepted() {
        let report = report(&run(), NAME);
        assert!(report.ok(), "{}", report.detail);
        assert!(report.detail.starts_with("2 multis"));
    }

    #[test]
    fn a_later_read_that_misses_part_of_a_multi_is_found() {
        let mut run = run();
        change(&mut run, |_, reply| match reply {
            Reply::Exists { stat } => {
                stat.mzxid = stat.czxid;
                true
            }
            _ => false,
        });
        assert!(detail(&run).contains("missed a write of"));
    }

    #[test]
    fn an_earlier_read_that_shows_part_of_a_multi_is_found() {
        let mut run = run();
        change(&mut run, |zxid, reply| {
            let read = matches!(reply, Reply::Exists { .. });
            if read {
                *zxid = Zxid(zxid.0 - 1);
            }
            read
        });
        assert!(detail(&run).contains("observed part of"));
    }

    #[test]
    fn a_multi_with_two_failing_operations_is_found() {
        let mut run = run();
        change(&mut run, |_, reply| match reply {
            Reply::MultiFailed { errors } => {
                errors[2] = ErrorCode::NodeExists;
                true
            }
            _ => false,
        });
        assert!(detail(&run).contains("invalid response to a multi of 3 operations"));
    }

    #[test]
    fn a_missing_result_is_found() {
        let mut run = run();
        change(&mut run, |_, reply| match reply {
            Reply::Multi { results } => results.pop().is_some(),
            _ => false,
        });
        assert!(detail(&run).contains("invalid response to a multi of 3 operations"));
    }
}
