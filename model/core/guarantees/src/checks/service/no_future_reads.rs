//! No future reads: no response shows an update that was invoked after the response arrived.
//!
//! If a response, watch event or `SetWatches` reply carries zxid `h`, every client update up to `h`
//! must have been invoked before that message arrived. Sequential consistency alone does not
//! require this, but causality does. The check computes the latest invocation in each prefix of the
//! log, so each response needs only one lookup. Without a log, the check uses the completed
//! updates.
//!
//! Source: Herlihy and Wing's real-time order, applied to reads.

use super::linearizable_writes::describe_call;
use crate::checks::replay::TxnOrigin;
use crate::checks::replay::history::{At, Call};
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::partition_near;
use zabsim_collections::CompactSort;
use zabsim_types::{HistoryKind, SessionChange, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "no-future-reads",
    about: "No response reflects an update that was invoked after it.",
    run,
};

/// The updates up to some zxid.
#[derive(Clone, Copy)]
struct LogPrefix {
    /// The zxid of the prefix's last update.
    end: Zxid,
    /// The call index of the update that was invoked last.
    last_invoked_call: u32,
    /// The history position of that invocation.
    last_invoked_at: At,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let updates = updates_in_order(evidence);
    // One entry for each update, in zxid order.
    let mut prefixes: Vec<LogPrefix> = Vec::with_capacity(updates.len());
    for (zxid, call_index) in updates {
        let invoked = history.calls[call_index as usize].invoked;
        prefixes.push(match prefixes.last() {
            Some(shorter) if shorter.last_invoked_at > invoked => LogPrefix {
                end: zxid,
                ..*shorter
            },
            _ => LogPrefix {
                end: zxid,
                last_invoked_call: call_index,
                last_invoked_at: invoked,
            },
        });
    }
    let mut search_hint = 0;
    let mut prefix_through = |zxid: Zxid| {
        search_hint = partition_near(&prefixes, search_hint, |prefix| prefix.end <= zxid);
        search_hint.checked_sub(1).map(|last| prefixes[last])
    };
    let mut finding = evidence.finding();
    for at in &history.answered {
        let call: &Call<'_> = &history.calls[*at as usize];
        if call.is_update() {
            continue;
        }
        finding.examined += 1;
        if let Some(prefix) = prefix_through(call.zxid)
            && prefix.last_invoked_at > call.done
        {
            let invoked = prefix.last_invoked_at;
            let about = [call.done, invoked];
            let detected_at = history.time(invoked);
            finding.fail_detected_at(detected_at, history.time(call.done), &about, || {
                diagnosis!(
                    ReplyFromFuture,
                    "{} returned at zxid {}, which includes {}, but that was not invoked until {}",
                    describe_call(call),
                    call.zxid,
                    describe_call(&history.calls[prefix.last_invoked_call as usize]),
                    history.time(invoked)
                )
                .about((
                    call,
                    call.zxid,
                    &history.calls[prefix.last_invoked_call as usize],
                ))
            });
        }
    }
    for (at, event) in history.notifications() {
        let (source, what, zxid) = match &event.kind {
            HistoryKind::Watch {
                zxid: Some(zxid), ..
            } => ("event", "received a watch event", *zxid),
            HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } => ("set-watches", "restored its watches", *zxid),
            _ => continue,
        };
        finding.examined += 1;
        if let Some(prefix) = prefix_through(zxid)
            && prefix.last_invoked_at as usize > at
        {
            let invoked = prefix.last_invoked_at;
            let detected_at = history.time(invoked);
            finding.fail_detected_at(detected_at, event.time, &[at as At, invoked], || {
                diagnosis!(
                    NotificationFromFuture,
                    "client {} {what} at zxid {zxid}, which includes {}, but that was not invoked \
                     until {}",
                    event.process.0,
                    describe_call(&history.calls[prefix.last_invoked_call as usize]),
                    history.time(invoked)
                )
                .about((
                    event.process,
                    zxid,
                    &history.calls[prefix.last_invoked_call as usize],
                ))
                .with("source", source)
            });
        }
    }
    Ok(finding.with_detail("reads, syncs and events".into()))
}

/// The zxid and call index of each client update, sorted. They come from the log if there is one,
/// and otherwise from the responses.
fn updates_in_order(evidence: &Evidence<'_>) -> Vec<(Zxid, u32)> {
    let history = &evidence.history;
    if let Some(replay) = &evidence.replay {
        let origins = replay.origins.iter().zip(&replay.witness.txns);
        return origins
            .filter_map(|(origin, txn)| match origin {
                TxnOrigin::Call(at) => Some((txn.zxid, *at)),
                _ => None,
            })
            .collect();
    }
    let mut updates: Vec<(Zxid, u32)> = history
        .answered
        .iter()
        .map(|at| (history.calls[*at as usize].zxid, *at))
        .filter(|(_, at)| history.calls[*at as usize].is_update())
        .collect();
    updates.compact_sort();
    updates
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, get, report, set, watch};
    use crate::checks::{Options, check_all};
    use zabsim_types::HistoryKind;

    const NAME: &str = "no-future-reads";

    #[test]
    fn a_read_of_a_later_write_is_found_with_and_without_a_log() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, get("/a"));
        ensemble.execute(2, set("/a", "x"));
        let mut run = ensemble.finish();
        assert!(report(&run, NAME).ok());
        let written = run.witness.txns.last().expect("the log is not empty").zxid;
        let reads = run
            .history
            .iter_mut()
            .filter_map(|event| match &mut event.kind {
                HistoryKind::Ok { zxid, .. } => Some(zxid),
                _ => None,
            });
        *reads
            .into_iter()
            .nth(1)
            .expect("the history has a second read") = written;
        assert!(report(&run, NAME).detail.contains("not invoked until"));
        let without_log = check_all(&run.history, None, &Options::default());
        let without_log = without_log.iter().find(|report| report.name == NAME);
        assert!(!without_log.expect("the check ran").ok());
    }

    #[test]
    fn an_event_before_its_update_is_invoked_is_found() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        ensemble.execute(2, set("/a", "x"));
        ensemble.deliver_all(1);
        let mut run = ensemble.finish();
        assert!(report(&run, NAME).ok());
        let invocation = run.history.iter().rposition(|event| {
            matches!(&event.kind, HistoryKind::Invoke { request, .. } if request.is_update())
        });
        let last = run.history.len() - 1;
        // Move the event, which is last, before the update's invocation.
        let event = run.history.remove(last);
        run.history
            .insert(invocation.expect("the history has a setData"), event);
        assert!(report(&run, NAME).detail.contains("received a watch event"));
    }
}
