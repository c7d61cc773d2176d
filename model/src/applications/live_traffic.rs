//! Live traffic: no client calls a service instance that has been gone or not ready for longer than
//! a session timeout.
//!
//! Let `d` be the longest negotiated session timeout, and `z(t)` the newest zxid that any client
//! had seen at time `t`. If a client calls an instance at `t`, the instance's node must be
//! [ready](zabsim_types::discovery::READY) at some zxid from `z(t − d)` to `z(t)`.
//!
//! Source: Hunt et al., "ZooKeeper" (ATC'10), group membership: a failed member disappears when its
//! session ends.

use crate::checks::replay::history::At;
use crate::checks::replay::node_lifetimes::{Change, lifetimes_of};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::cause::Diagnosis;
use zabsim_types::discovery::READY;
use zabsim_types::{HistoryKind, ProcessId, RecipeStep, SessionChange, Zxid, diagnosis};

pub(super) const CHECK: Check = Check {
    name: "live-traffic",
    about: "No client calls an instance that has been deregistered or not ready for longer than a \
            session timeout.",
    run,
};

/// A response to any client.
struct Response {
    time_ms: u64,
    position: At,
    /// The newest zxid in this or any earlier response.
    newest_seen: Zxid,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let calls = history.recipes.iter();
    let calls = calls.filter(|record| matches!(record.step, RecipeStep::Called));
    let mut finding = evidence.finding();
    if calls.clone().next().is_none() {
        return Ok(finding.with_detail("calls to service instances".into()));
    }
    let timeouts_ms = history
        .notifications()
        .filter_map(|(_, event)| match event.kind {
            HistoryKind::Session {
                change: SessionChange::Connected { timeout_ms, .. },
            } => Some(timeout_ms),
            _ => None,
        });
    let session_lifetime_ms = u64::from(timeouts_ms.max().unwrap_or_default());
    let mut newest_seen = Zxid::ZERO;
    let responses = history.answered.iter().map(|at| {
        let call = &history.calls[*at as usize];
        newest_seen = newest_seen.max(call.zxid);
        Response {
            time_ms: history.time(call.done).as_ms(),
            position: call.done,
            newest_seen,
        }
    });
    let responses: Vec<Response> = responses.collect();
    let newest_at = |time_ms: u64| {
        let count = responses.partition_point(|response| response.time_ms <= time_ms);
        responses[..count]
            .last()
            .map_or(Zxid::ZERO, |response| response.newest_seen)
    };
    let mut changes_by_path = None;
    for record in calls {
        finding.examined += 1;
        let node = history.objects[record.object as usize];
        let now = history.time(record.at).as_ms();
        let since = newest_at(now.saturating_sub(session_lifetime_ms));
        let changes_by_path = changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
        let changes = changes_by_path.get(node).map_or(&[][..], Vec::as_slice);
        if let Some((change, reason)) = find_unavailability(changes, since, newest_at(now)) {
            // Cite two events: the first response that reflected the change, and the call to the
            // instance.
            let index = responses.partition_point(|response| response.newest_seen < change);
            let revealed_at = responses
                .get(index)
                .map_or(record.at, |response| response.position);
            finding.fail_with_events(history.time(record.at), &[revealed_at, record.at], || {
                let client = history.clients()[record.client as usize].0;
                reason.map_message(|reason| format!(
                    "client {client} called {node}, {reason}; the instance was not ready at any time \
                     in the last {session_lifetime_ms} ms"
                )).about((ProcessId(client), node))
            });
        }
    }
    Ok(finding.with_detail("calls to service instances".into()))
}

/// Returns a violation if a node with these `changes` was not ready at any zxid from `since` to
/// `until`. The returned zxid is the change that made the node unavailable, or zero if the node
/// never existed.
fn find_unavailability(
    changes: &[Change<'_>],
    since: Zxid,
    until: Zxid,
) -> Option<(Zxid, Diagnosis)> {
    let first = changes.partition_point(|change| change.zxid <= since);
    let last = changes.partition_point(|change| change.zxid <= until);
    let states = &changes[first.saturating_sub(1)..last];
    let is_ready = |change: &Change<'_>| {
        change
            .data
            .is_some_and(|data| data.as_deref() == Some(READY.as_bytes()))
    };
    if states.iter().any(is_ready) {
        return None;
    }
    let Some(Change {
        zxid: change,
        data: node_data,
    }) = states.first()
    else {
        return Some((
            Zxid::ZERO,
            diagnosis!(CalledUnknownNode, "which never existed"),
        ));
    };
    let reason = match node_data {
        None => {
            diagnosis!(CalledRemovedNode, "which transaction {change} had removed").about(change)
        }
        Some(data) => {
            let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
            diagnosis!(CalledUnreadyNode, "which was \"{text}\" as of {change}").about(change)
        }
    };
    Some((*change, reason))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{TestEnsemble, create, delete, report, set};
    use zabsim_types::RecipeStep;

    const NAME: &str = "live-traffic";

    /// Lets client 2 call the instance. Returns whether the check passes, and the report's detail.
    fn check_call_to_instance(ensemble: &TestEnsemble) -> (bool, String) {
        let mut ensemble = ensemble.clone();
        ensemble.step(2, "/service/a", RecipeStep::Called);
        let report = report(&ensemble.finish(), NAME);
        assert_eq!(report.examined, 1);
        (report.ok(), report.detail)
    }

    #[test]
    fn a_call_to_a_long_unavailable_instance_is_found() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/service"));
        ensemble.execute(1, create("/service/a"));
        let (_, message) = check_call_to_instance(&ensemble);
        assert!(
            message.contains("which was \"x\""),
            "the instance is registered but not ready: {message}"
        );
        ensemble.execute(1, set("/service/a", "ready"));
        assert!(check_call_to_instance(&ensemble).0);
        ensemble.execute(1, set("/service/a", "draining"));
        assert!(
            check_call_to_instance(&ensemble).0,
            "{}",
            check_call_to_instance(&ensemble).1
        );
        ensemble.pause(60_000);
        assert!(
            check_call_to_instance(&ensemble)
                .1
                .contains("which was \"draining\"")
        );
        ensemble.execute(1, set("/service/a", "ready"));
        ensemble.execute(1, delete("/service/a"));
        assert!(
            check_call_to_instance(&ensemble).0,
            "the instance was ready recently"
        );
        ensemble.pause(60_000);
        assert!(check_call_to_instance(&ensemble).1.contains("had removed"));
    }
}
