//! No missed turn: a call waits for a watch only if the read that set the watch shows a reason to
//! wait.
//!
//! - A contender for a lock, leadership or permit does not wait if its predecessor is gone, or if
//!   its queue admits all contenders.
//! - A consumer does not wait at a queue that has an item.
//!
//! Such a watch fires only at the next change, so other clients' traffic usually hides the bug from
//! `no-lost-wakeup`. The check measures no time, so it applies under all faults. `watches` and
//! `prompt-notifications` check that a waiter with a reason is notified when that reason ends.
//!
//! Source: ZooKeeper's lock and queue recipes; the kazoo commit 4a2dce8.

use crate::checks::replay::api::time_of;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::api_log::{Access, ApiEvent, Method};
use zabsim_types::{ErrorCode, Reply, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "no-missed-turn",
    about: "No client waits for a lock, leadership, permit or queue item that it has seen to be \
            available.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let (history, mut finding) = (&evidence.history, evidence.finding());
    for record in evidence.api.records {
        let ApiEvent::Blocked { call } = record.event else {
            continue;
        };
        let call = &evidence.api.calls[call as usize];
        if !matches!(call.method, Method::Acquire(_) | Method::Take) {
            continue;
        }
        let Some(read) = call.requests(history).rfind(|it| it.done < record.position) else {
            continue;
        };
        finding.examined += 1;
        let (seen, what) = match (call.method, read.observed()) {
            (Method::Acquire(_), Some(Err(ErrorCode::NoNode))) => {
                ("predecessor-gone", "its predecessor is gone")
            }
            (
                Method::Acquire(Access::Limited(holders)),
                Some(Ok(Reply::Children { names, .. })),
            ) if names.len() <= *holders as usize => ("permit-free", "a permit is free"),
            (Method::Take, Some(Ok(Reply::Children { names, .. })))
                if names.iter().any(|name| is_item(name)) =>
            {
                ("item-queued", "the queue has an item")
            }
            _ => continue,
        };
        let (process, object) = (call.process(), call.object);
        finding.fail_with_events(time_of(record, history), &[read.invoked, read.done], || {
            diagnosis!(
                TurnMissed,
                "client {} waits for a change at {object}, although it has seen that {what}",
                process.0
            )
            .about((process, object))
            .with("seen", seen)
        });
    }
    Ok(finding.with_detail("waits for locks, permits and queue items".into()))
}

/// Whether a child of a queue's node is an item.
fn is_item(name: &str) -> bool {
    let sequence = name.split_once("-item-");
    sequence.is_some_and(|(_, digits)| digits.parse::<i32>().is_ok())
}
