//! No abandoned nodes: after a caller has released a hold or stopped waiting for it, its client
//! deletes the node from the wait queue. A leaked node would block a lock or use up a permit until
//! the session ends.
//!
//! The client retries the deletion without a delay. The node must therefore be gone when the client
//! is next *idle*: it has a reply from a read-write server, and no pending request. A server's
//! rejection of the cleanup excuses the node.
//!
//! Source: CURATOR-45, CURATOR-315 and CURATOR-462.

use crate::checks::recipes::claims::ContenderIndex;
use crate::checks::replay::api::RecipeCall;
use crate::checks::replay::contenders::Contender;
use crate::checks::replay::history::{At, Call, History, NEVER};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::api_log::{ApiEvent, CallResult, Method};
use zabsim_types::{ErrorCode, Op, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "abandoned-nodes",
    about: "A client deletes its node after it releases a hold or stops waiting for one.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let (history, mut finding) = (&evidence.history, evidence.finding());
    let mut releases = Lookup::new();
    for record in evidence.api.records {
        if let ApiEvent::Dropped { hold } = record.event {
            releases.insert((record.process, hold), record.position);
        }
    }
    let abandoned_at = |call: &RecipeCall<'_>| match (call.method, call.result) {
        (Method::Acquire(_), CallResult::Granted(hold)) => {
            releases.get(&(call.process(), hold)).copied()
        }
        (Method::Acquire(_), _) => Some(call.ended?.position),
        _ => None,
    };
    let mut indexes = None;
    for call in &evidence.api.calls {
        let (Some(abandoned), Some(object)) = (abandoned_at(call), history.object(call.object))
        else {
            continue;
        };
        let (contenders, idle_replies) = indexes
            .get_or_insert_with(|| (ContenderIndex::new(history, replay), idle_replies(history)));
        for (create, txn) in call.writes(history, replay) {
            // A real server can apply a lost create after the client has searched for the node.
            let can_be_found = create.is_ok() || evidence.options.own_writes_first;
            let node = contenders
                .by_token(object, txn.zxid)
                .filter(|_| can_be_found);
            let replies = &idle_replies[create.client as usize];
            let idle = replies.get(replies.partition_point(|reply| reply.done < abandoned));
            let (Some(node), Some(idle)) = (node, idle) else {
                continue;
            };
            finding.examined += 1;
            if idle.session == node.owner
                && node.exists_at(idle.zxid)
                && !is_cleanup_rejected(history, call, node, (create, abandoned, idle))
            {
                let (process, cited) = (call.process(), [create.invoked, idle.done]);
                finding.fail_with_events(history.time(idle.done), &cited, || {
                    diagnosis!(
                        NodeLeaked,
                        "client {} no longer holds or awaits {}, but has not deleted {}",
                        process.0,
                        call.object,
                        node.path
                    )
                    .about((process, call.object, &node.path))
                });
            }
        }
    }
    Ok(finding.with_detail("nodes of released holds and canceled waits".into()))
}

/// Returns the requests whose replies left their client idle, in order, by client index.
fn idle_replies<'h, 'e>(history: &'h History<'e>) -> Vec<Vec<&'h Call<'e>>> {
    let read_only = history.read_only_connections();
    let mut idle = vec![Vec::new(); history.clients().len()];
    // The request of each client that completes last, among those invoked so far.
    let mut latest: Vec<Option<&Call<'_>>> = vec![None; idle.len()];
    let mut add_if_idle_until = |request: &'h Call<'e>, until: At| {
        let client = request.client as usize;
        if request.has_state_zxid()
            && history.time(request.done) < history.time(until)
            && !read_only.contains(&(history.clients()[client], request.conn))
        {
            idle[client].push(request);
        }
    };
    for request in &history.calls {
        let latest = &mut latest[request.client as usize];
        if let Some(previous) = latest {
            add_if_idle_until(previous, request.invoked);
        }
        if latest.is_none_or(|previous| previous.done < request.done) {
            *latest = Some(request);
        }
    }
    for request in latest.into_iter().flatten() {
        add_if_idle_until(request, NEVER);
    }
    idle
}

/// Whether a server rejected the deletion of `node` before the reply `idle`, or a search for it after
/// the history position `abandoned`. An explicit release deletes the node before it drops the hold.
fn is_cleanup_rejected(
    history: &History<'_>,
    call: &RecipeCall<'_>,
    node: &Contender,
    (create, abandoned, idle): (&Call<'_>, At, &Call<'_>),
) -> bool {
    let first = (history.calls).partition_point(|request| request.invoked < create.invoked);
    let later = history.calls[first..].iter();
    let mut requests = later.take_while(|request| request.invoked < idle.done);
    requests.any(|request| {
        let is_cleanup = match request.op() {
            Op::Delete { path, .. } => *path == node.path,
            Op::GetChildren { path, .. } => request.invoked >= abandoned && **path == *call.object,
            _ => false,
        };
        let is_rejected = request.is_refused()
            || matches!(request.observed(), Some(Err(error)) if error != ErrorCode::NoNode);
        request.client == idle.client && is_cleanup && is_rejected
    })
}
