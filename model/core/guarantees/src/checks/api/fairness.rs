//! Fairness: the wait queues of locks, elections and semaphores serve their contenders in order,
//! without a herd effect.
//!
//! - A contender is granted its hold only if fewer earlier contenders block it than the queue
//!   admits. A waiting writer also blocks a reader, so writers do not starve.
//! - `try_acquire` refuses only if the queue is longer than it admits.
//! - One watch event wakes at most one contender, or only readers. A contender whose node is gone
//!   does not count, because its successor has replaced it.
//!
//! Source: ZooKeeper's lock recipes; the guarantees of `lock`, `read_write` and `semaphore`.

use crate::checks::recipes::claims::ContenderIndex;
use crate::checks::replay::api::{RecipeCall, time_of};
use crate::checks::replay::contenders::Contender;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::api_log::{Access, ApiEvent, CallResult, Method};
use zabsim_types::{Reply, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "fairness",
    about: "Contenders are served in order, and a release wakes only its successors.",
    run,
};

/// A call that has joined a wait queue.
#[derive(Clone, Copy)]
struct Queued<'a> {
    access: Access,
    node: &'a Contender,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let (history, calls) = (&evidence.history, &evidence.api.calls);
    let contenders = ContenderIndex::new(history, replay);
    let queued_by = |call: &RecipeCall<'_>| {
        let Method::Acquire(access) = *call.method else {
            return None;
        };
        let token = call.contender_token(history, replay)?;
        let node = contenders.by_token(history.object(call.object)?, token)?;
        Some(Queued { access, node })
    };
    let queued: Vec<Option<Queued<'_>>> = calls.iter().map(queued_by).collect();
    let mut access_by_token = Lookup::new();
    for Queued { access, node } in queued.iter().flatten() {
        access_by_token.insert(node.created, *access);
    }
    let mut finding = evidence.finding();
    for (call, queued) in calls.iter().zip(&queued) {
        if let Some(queued) = queued {
            let queue = (&contenders, &access_by_token);
            check_result(evidence, queue, call, *queued, &mut finding);
        }
    }
    check_wakeups(evidence, &queued, &mut finding);
    Ok(finding.with_detail("acquisitions and wakeups".into()))
}

/// Checks a granted or refused acquisition against the newest state that the call has seen.
fn check_result(
    evidence: &Evidence<'_>,
    (contenders, access_by_token): (&ContenderIndex<'_>, &Lookup<Zxid, Access>),
    call: &RecipeCall<'_>,
    Queued { access, node }: Queued<'_>,
    finding: &mut Finding,
) {
    let history = &evidence.history;
    let Some(ended) = call.ended else { return };
    let Some(listing) = call.last_success(history, ended.position) else {
        return;
    };
    let admitted = match access {
        Access::Read => 1,
        Access::Limited(holders) => holders as usize,
    };
    let (process, object) = (call.process(), call.object);
    let state = listing.zxid.max(call.last_woken);
    match (call.result, listing.observed()) {
        (CallResult::Granted(_), _) => {
            finding.examined += 1;
            let blocks = |earlier: &&Contender| match access_by_token.get(&earlier.created) {
                Some(Access::Read) => access != Access::Read,
                Some(Access::Limited(_)) => true,
                None => false,
            };
            let earlier = contenders.predecessors_at(node.object, node.created, state);
            if let Some(passed) = earlier.filter(blocks).nth(admitted - 1) {
                finding.fail_with_events(time_of(ended, history), &[listing.done], || {
                    diagnosis!(
                        ContenderPassed,
                        "client {} acquired {object} at zxid {state}, although {} had a prior \
                         right to it",
                        process.0,
                        passed.path
                    )
                    .about((process, object, state, &passed.path))
                });
            }
        }
        (CallResult::Refused, Some(Ok(Reply::Children { names, .. }))) => {
            finding.examined += 1;
            if names.len() <= admitted {
                finding.fail_with_events(time_of(ended, history), &[listing.done], || {
                    diagnosis!(
                        RefusedAlthoughFree,
                        "client {} was refused {object}, although the queue admits {admitted} and \
                         its length was {}",
                        process.0,
                        names.len()
                    )
                    .about((process, object))
                });
            }
        }
        _ => {}
    }
}

/// Checks that no watch event woke several contenders. `queued` has an entry for each call.
fn check_wakeups(evidence: &Evidence<'_>, queued: &[Option<Queued<'_>>], finding: &mut Finding) {
    // The first contender that each event woke.
    let mut first_woken: Lookup<(Zxid, &str), Queued<'_>> = Lookup::new();
    for record in evidence.api.records {
        let ApiEvent::Woken { call, zxid, path } = &record.event else {
            continue;
        };
        let is_present = |queued: &Queued<'_>| queued.node.exists_at(*zxid);
        let Some(woken) = queued[*call as usize].filter(is_present) else {
            continue;
        };
        finding.examined += 1;
        let first = *first_woken.entry((*zxid, path)).or_insert(woken);
        let are_readers = first.access == Access::Read && woken.access == Access::Read;
        if first.node.created != woken.node.created && !are_readers {
            finding.fail(time_of(record, &evidence.history), || {
                let (one, other) = (&first.node.path, &woken.node.path);
                diagnosis!(
                    HerdWoken,
                    "the change of {path} at zxid {zxid} woke the owners of both {one} and {other}"
                )
                .about((path, zxid, one, other))
            });
        }
    }
}
