//! Selects facts about znodes: who created and deleted the znodes that a violation concerns, which
//! writes took effect without a response, and who holds the znode that a waiting client last
//! accessed.
//!
//! A [`Subject`] is a program that the violation concerns. A path has a new *incarnation* each time
//! that it is created.

use super::calls::{Call, Outcome};
use super::facts::{Facts, Rank};
use super::host_events::{add_call, add_fault, add_fault_during, add_session_end};
use super::run::{Run, program_lane};
use super::subjects::Subject;
use super::tree::{author, children, created, exists, latest_node, surplus_children};
use zabsim_types::cause::without_copy_number;
use zabsim_types::committed_log::TxnKind;
use zabsim_types::recording::Znode;
use zabsim_types::{OpKind, Time, Zxid};

/// The maximum number of znodes that are listed for a violation, and for each of its claims.
const CITED_MAX: usize = 2;

/// The maximum number of clients whose last request is listed.
const WAITERS_MAX: usize = 3;

/// The time after a request in which a fault may have interrupted its sequel, in microseconds.
const INTERRUPTION_US: u64 = 2_000_000;

/// Adds the facts about the znodes of the violation and of `subjects`.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    if !run.recording.programs.is_empty() {
        for node in cited_nodes(run) {
            add_creation(run, node, facts);
            add_deletion(run, node, facts);
        }
    }
    for child in surplus_children(run) {
        add_holder(run, child, "", facts);
        if let Some(call) = created(child).and_then(|zxid| run.write(zxid)) {
            add_call(run, call, Rank::Key, facts);
            let soon = call.since.plus(INTERRUPTION_US).min(run.at);
            add_fault_during(
                run,
                run.lane(call.client),
                call.since..=soon,
                Rank::Key,
                facts,
            );
        }
    }
    for subject in subjects {
        add_nodes_of_claim(run, subject, facts);
        if run.last_change.is_none() {
            add_unacknowledged_write(run, subject, facts);
        }
        add_foreign_deletion(run, subject, facts);
    }
    if run.is_overdue() {
        add_waiters(run, subjects, facts);
    }
}

/// Returns the latest incarnation of each znode that the violation concerns. The candidates are the
/// violation's own paths, the name of its claim, and the paths of the operations that it cites.
fn cited_nodes<'a>(run: &'a Run<'_>) -> Vec<&'a Znode> {
    let own = run.shown.paths.iter().chain(run.cause.fields.get("claim"));
    let cited = run.cited_operations();
    let cited = cited.filter_map(|operation| operation.path.as_deref());
    let mut nodes: Vec<&Znode> = Vec::new();
    for path in own.map(String::as_str).chain(cited) {
        if nodes.len() < CITED_MAX && nodes.iter().all(|node| &*node.path != path) {
            nodes.extend(latest_node(run, path));
        }
    }
    nodes
}

/// Adds the creation of an ephemeral znode, with the session that owns it.
fn add_creation(run: &Run<'_>, node: &Znode, facts: &mut Facts) {
    if let (Some(session), Some(call)) = (node.owner, created(node).and_then(|z| run.write(z))) {
        let (name, path) = (run.name(call.client), &node.path);
        let text = format!("{name} creates the ephemeral {path} in session {session}");
        facts.event(Rank::Key, call.since, text);
    }
}

/// Adds the creation of the newest ephemeral znodes that the subject had when its claim began. One
/// of them is usually the lock or election node that the claim relies on.
fn add_nodes_of_claim(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    let Some(claim) = subject.claim else {
        return;
    };
    let existed = |node: &&Znode| {
        let creation = created(node).and_then(|zxid| run.write(zxid));
        let deleted_at = || match run.write(node.deleted?) {
            Some(call) => Some(call.since),
            None => run.expiry(node.owner?),
        };
        node.owner.is_some()
            && creation.is_some_and(|call| {
                call.since <= claim.since && run.lane(call.client) == program_lane(subject.host)
            })
            && deleted_at().is_none_or(|at| at >= claim.since)
    };
    let nodes = run.recording.znodes.iter().rev();
    for node in nodes.filter(existed).take(CITED_MAX) {
        add_creation(run, node, facts);
    }
}

/// Adds the request or the session expiry that deleted `node`, if it was deleted.
fn add_deletion(run: &Run<'_>, node: &Znode, facts: &mut Facts) {
    let Some(txn) = node.deleted.and_then(|zxid| run.history.txn(zxid)) else {
        return;
    };
    match (run.write(txn.zxid), run.expiry(txn.session)) {
        (Some(call), _) => {
            let (name, path) = (run.name(call.client), &node.path);
            let text = match txn.what {
                TxnKind::CloseSession => format!("{name} closes its session, which deletes {path}"),
                _ => format!("{name} deletes {path}"),
            };
            facts.event(Rank::Key, call.since, text);
        }
        (None, Some(at)) if txn.what == TxnKind::CloseSession => {
            if let Some(client) = run.session_client(txn.session) {
                add_session_end(run, &run.name(client), &txn.session.to_string(), at, facts);
                add_fault(run, run.lane(client), at, Rank::Related, facts);
            }
        }
        _ => {}
    }
}

/// Adds one write of the subject that took effect without a response. If there are several, selects
/// the one closest in time to [`Subject::pivot`].
fn add_unacknowledged_write(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    let writes = run.calls_of(subject.host);
    let writes =
        writes.filter(|call| call.since >= subject.earliest() && call.is_unacknowledged_write());
    if let Some(write) = writes.min_by_key(|call| call.since.0.abs_diff(subject.pivot.0)) {
        add_write_and_successor(run, write, facts);
    }
}

/// Adds a write without a response, and the same program's next identical request that did get a
/// response. That request is often a retry.
fn add_write_and_successor(run: &Run<'_>, write: &Call<'_>, facts: &mut Facts) {
    add_call(run, write, Rank::Key, facts);
    let name = run.name(write.client);
    let next = run.calls.iter().find(|call| {
        call.since > write.since
            && call.request == write.request
            && call.answered().is_some()
            && run.name(call.client) == name
    });
    if let Some(next) = next {
        add_call(run, next, Rank::Key, facts);
    }
}

/// Adds the last time that a program deleted another program's ephemeral znode. The subject must be
/// one of the two programs.
fn add_foreign_deletion(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    let deletions = run.recording.znodes.iter().filter_map(|node| {
        let call = run.write(node.deleted?)?;
        let session = node
            .owner
            .filter(|owner| *owner != call.session && call.since >= subject.earliest())?;
        let (name, owner) = (run.name(call.client), run.session_owner(session)?);
        let is_relevant = name != owner && (name == subject.name || owner == subject.name);
        is_relevant.then_some((call.since, call.client, &node.path, owner))
    });
    if let Some((at, client, path, owner)) = deletions.max() {
        let name = run.name(client);
        let text = format!("{name} deletes the ephemeral {path}, which {owner} owns");
        facts.event(Rank::Key, at, text);
        add_fault(run, run.lane(client), at, Rank::Related, facts);
        // The program may have meant to delete its own node, which ended with its session.
        let sessions = run
            .hosts
            .iter()
            .filter(|it| it.name == name)
            .flat_map(|it| &it.sessions);
        let expiries = sessions.filter_map(|it| Some((it.expired?, &it.id)));
        if let Some((expired, id)) = expiries.filter(|it| it.0 <= at).max() {
            add_session_end(run, &name, id, expired, facts);
        }
    }
}

/// Describes the last request of each waiting client, and the znode that it accessed. If the
/// violation is that no program claims a resource, every copy of the last holder's program counts
/// as waiting.
fn add_waiters(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    if run.has_lost_item() {
        return;
    }
    let is_waiting = |name: &str| {
        subjects.iter().any(|subject| match subject.claim {
            Some(_) => without_copy_number(subject.name) == without_copy_number(name),
            None => subject.name == name,
        })
    };
    let programs = run.recording.programs.iter().enumerate();
    let mut last_calls: Vec<&Call<'_>> = programs
        .filter(|(_, program)| is_waiting(&program.name))
        .filter_map(|(host, _)| run.calls_of(host).rfind(|call| call.path().is_some()))
        .collect();
    if run.recording.programs.is_empty() {
        // All clients are built in. The violation already states what they wait for, so add only
        // the requests that set a watch, to show who holds the watched znode.
        for waiting in &run.shown.waiting {
            let last = run
                .calls
                .iter()
                .rfind(|call| run.name(call.client) == waiting.who);
            last_calls.extend(last.filter(|call| sets_watch(call)));
        }
    }
    last_calls.truncate(WAITERS_MAX);
    for call in &last_calls {
        let event = run.history.last_watch_event(call.client, run.at);
        let watch = match event.filter(|at| *at > call.since) {
            Some(at) => format!("; last watch event at {at}"),
            None if sets_watch(call) => "; no watch event since".into(),
            None => String::new(),
        };
        facts.state(last_request(run, call) + &watch);
    }
    for call in last_calls {
        add_node_state(run, call, facts);
    }
}

/// Describes `call` as the last request of its program.
pub(super) fn last_request(run: &Run<'_>, call: &Call<'_>) -> String {
    let (name, since) = (run.name(call.client), call.since);
    format!("{name}'s last request ({since}): {}", call.describe())
}

/// Whether the call is a read that requested a watch and got a response.
fn sets_watch(call: &Call<'_>) -> bool {
    call.requests_watch() && matches!(call.outcome, Outcome::Response(..))
}

/// Describes the znode that `call` accessed, as it was at the violation.
fn add_node_state(run: &Run<'_>, call: &Call<'_>, facts: &mut Facts) {
    let (Some(path), Some(horizon)) = (call.path(), run.horizon) else {
        return;
    };
    let Some(node) = latest_node(run, path) else {
        return;
    };
    let is_past = |zxid: &Zxid| *zxid <= horizon;
    if !exists(run, node) {
        facts.state(format!("{path} does not exist"));
        return add_deletion(run, node, facts);
    }
    let children = children(run, path);
    match children.first() {
        Some(oldest) if call.request.kind() == OpKind::GetChildren => {
            let count = children.len();
            facts.state(format!("the number of children of {path} is {count}"));
            add_holder(run, oldest, "its oldest child ", facts);
        }
        _ => add_holder(run, node, "", facts),
    }
    let changes = node.values[1..].iter().map(|(zxid, _)| *zxid);
    let mut unseen = changes.filter(|zxid| is_past(zxid) && call.zxid.is_some_and(|z| z < *zxid));
    if let Some(write) = unseen.next().and_then(|zxid| run.write(zxid)) {
        let (name, reader) = (run.name(write.client), run.name(call.client));
        let text =
            format!("{name} changes {path}, for the first time since {reader}'s last request");
        facts.event(Rank::Key, write.since, text);
    }
}

/// Describes who created an existing znode, and whether a session keeps it alive. `label` is text
/// to put before the path.
pub(super) fn add_holder(run: &Run<'_>, node: &Znode, label: &str, facts: &mut Facts) {
    let Some(zxid) = created(node) else {
        return;
    };
    let (Some(name), Some(txn)) = (author(run, zxid), run.history.txn(zxid)) else {
        return;
    };
    let write = run.write(zxid);
    let when = write.map_or(String::new(), |call| format!(" at {}", call.since));
    let expiry = |at: Time| format!(", in a session that expired at {at}");
    let expired = run.expiry(txn.session).map_or(String::new(), expiry);
    let kind = match node.owner {
        Some(_) => format!("is ephemeral and belongs to {name}, which created it"),
        None => format!("is not ephemeral; {name} created it"),
    };
    facts.state(format!("{label}{} {kind}{when}{expired}", node.path));
    if let Some(write) = write.filter(|write| write.is_unacknowledged_write()) {
        add_write_and_successor(run, write, facts);
    }
}
