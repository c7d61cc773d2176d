//! No needless wait: a call does not wait for a watch once it has seen a state that lets it finish.
//!
//! - A client passes a barrier that was removed after its first read, even if the barrier has been
//!   set again.
//! - A client that awaits a transaction's outcome commits it once all participants have voted, so
//!   that no participant's crash can block it.
//!
//! A watch fires before its client can read the change. A call that waits for a watch has therefore
//! accounted for all changes up to the zxid of its last reply.
//!
//! Source: the guarantees of `distributed_barrier` and `two_phase_commit`.

use crate::checks::recipes::gate::is_closed;
use crate::checks::replay::api::time_of;
use crate::checks::replay::node_lifetimes::{Change, lifetimes_of};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::api_log::{ApiEvent, Method};
use zabsim_types::{ZPath, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "no-needless-wait",
    about: "No client waits at a barrier that was removed, or for a transaction with all votes.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let (history, mut finding) = (&evidence.history, evidence.finding());
    let mut changes_by_path = None;
    for record in evidence.api.records {
        let ApiEvent::Blocked { call } = record.event else {
            continue;
        };
        let call = &evidence.api.calls[call as usize];
        if !matches!(call.method, Method::AwaitBarrier | Method::AwaitOutcome(_)) {
            continue;
        }
        let first = call.requests(history).find(|it| it.is_read() && it.is_ok());
        let (Some(first), Some(last)) = (first, call.last_success(history, record.position)) else {
            continue;
        };
        finding.examined += 1;
        let changes_by_path = &*changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
        // The changes of a node that the call has accounted for.
        let known_changes = |path: &str| -> &[Change<'_>] {
            let changes = changes_by_path.get(path).map_or(&[][..], Vec::as_slice);
            &changes[..changes.partition_point(|change| change.zxid <= last.zxid)]
        };
        let (process, object) = (call.process(), call.object);
        let found = if let Method::AwaitOutcome(participants) = call.method {
            let has_voted = |participant: &ZPath| {
                let data = known_changes(participant).last().and_then(|it| it.data);
                data.is_some_and(|data| data.as_deref().is_some_and(|vote| !vote.is_empty()))
            };
            participants.iter().all(has_voted).then(|| {
                diagnosis!(
                    BlockedWithAllVotes,
                    "client {} waits for the outcome of {object} instead of committing it, \
                     although it has seen every participant's vote",
                    process.0
                )
                .about((process, object))
            })
        } else {
            let changes = known_changes(object).iter().rev();
            let mut meanwhile = changes.take_while(|change| change.zxid > first.zxid);
            meanwhile.find(|it| !is_closed(it.data)).map(|removal| {
                diagnosis!(
                    RemovalMissed,
                    "client {} keeps waiting at {object}, which was removed at zxid {} during its \
                     wait",
                    process.0,
                    removal.zxid
                )
                .about((process, object, removal.zxid))
            })
        };
        if let Some(found) = found {
            let cited = [first.invoked, last.done];
            finding.fail_with_events(time_of(record, history), &cited, || found);
        }
    }
    Ok(finding.with_detail("waits at barriers and for transactions".into()))
}
