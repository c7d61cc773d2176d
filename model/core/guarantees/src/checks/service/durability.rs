//! Durability: every transaction that a client has seen stays in the committed log.
//!
//! The zxid of each completed update and watch event must be in the log. A read or sync may also
//! carry zero or the start of an epoch, ⟨e,0⟩. That zxid belongs to no transaction, but a newly
//! synchronized server reports it.
//!
//! Source: ZooKeeper's guarantee of reliability ("once an update has been applied, it will
//! persist"); ZAB's committed log durability, as seen by clients.

use super::linearizable_writes::describe_call;
use crate::checks::replay::history::At;
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::position_near;
use zabsim_types::{HistoryKind, ProcessId, SessionChange, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "durability",
    about: "Every transaction that a client has observed stays in the committed log.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.replay.as_ref().ok_or(Skipped::NoCommittedLog)?;
    let history = &evidence.history;
    let mut search_hint = 0;
    let mut is_committed = |zxid: Zxid| {
        let position = position_near(replay.witness, search_hint, zxid);
        search_hint = position.unwrap_or(search_hint);
        position.is_some()
    };
    let mut finding = evidence.finding();
    // Cache the last zxid found in the log, because consecutive responses often carry the same
    // zxid.
    let mut last_committed = None;
    for at in &history.answered {
        let call = &history.calls[*at as usize];
        let zxid = call.zxid;
        finding.examined += 1;
        let is_update = call.is_update();
        if is_update && replay.txn_of[*at as usize].is_some() {
            continue;
        }
        if Some(zxid) == last_committed || (!is_update && zxid.counter() == 0) {
            continue;
        }
        if is_committed(zxid) {
            last_committed = Some(zxid);
            continue;
        }
        finding.fail_with_events(history.time(call.done), &[call.done], || {
            diagnosis!(
                ReplyNotInLog,
                "{} returned at zxid {zxid}, which is not in the committed log",
                describe_call(call)
            )
            .about((call, zxid))
        });
    }
    for (at, event) in history.notifications() {
        let (source, message_kind, zxid) = match &event.kind {
            HistoryKind::Watch {
                zxid: Some(zxid), ..
            } => ("event", "a watch event", *zxid),
            HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } if zxid.counter() != 0 => ("set-watches", "the SetWatches response", *zxid),
            _ => continue,
        };
        finding.examined += 1;
        if !is_committed(zxid) {
            finding.fail_with_events(event.time, &[at as At], || {
                let client = event.process.0;
                diagnosis!(
                    NotificationNotInLog,
                    "client {client} received {message_kind} with zxid {zxid}, which is not in \
                     the committed log"
                )
                .about((ProcessId(client), zxid))
                .with("source", source)
            });
        }
    }
    Ok(finding.with_detail("responses and watch events".into()))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};

    #[test]
    fn a_transaction_that_was_seen_must_not_vanish() {
        let mut run = TestEnsemble::sample_run();
        let intact = report(&run, "durability");
        assert!(intact.ok() && intact.examined > 15, "{}", intact.detail);
        run.witness.txns.pop();
        let report = report(&run, "durability");
        assert!(report.detail.contains("not in the committed log"));
    }
}
