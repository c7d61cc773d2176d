//! Selects facts about servers that lack a committed write: the server behind a stale read,
//! and the servers that lack a write which the violation cites.

use super::calls::Call;
use super::facts::{Facts, Rank};
use super::host_events::add_fault;
use super::nodes::add_call;
use super::run::{Run, mentions};
use super::subjects::Subject;
use crate::leader_terms::{Term, terms};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::recording::{Lane, Znode};
use zabsim_types::{OpKind, ServerId, Time, Zxid, parent_of};

/// A program's read counts as related to a violation for this long, in microseconds.
const RECENT_US: u64 = 1_000_000;

/// The maximum number of reads that are examined, starting with the latest.
const READS_MAX: usize = 100;

/// Adds the facts about lagging servers.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    add_stale_read(run, subjects, facts);
    add_missing_write(run, facts);
}

/// Adds the last related read that missed a write which was acknowledged before the read began.
fn add_stale_read(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    let evidence = run.recording.evidence.iter();
    let cited: BTreeSet<_> = evidence
        .filter_map(|evidence| {
            Some(
                run.recording
                    .operations
                    .get(evidence.operation? as usize)?
                    .id,
            )
        })
        .collect();
    let shown = run.cause.presentation().operations;
    let is_related = |call: &&Call<'_>| {
        let name = run.name(call.client);
        let mut conflicts = shown.iter().filter(|shown| shown.conflicts);
        cited.contains(&call.id)
            || conflicts.any(|shown| {
                (shown.from..=shown.until.unwrap_or(run.at)).contains(&call.since)
                    && mentions(&shown.client, &name)
            })
            || run.at.since(call.since) <= RECENT_US
                && subjects.iter().any(|subject| subject.name == name)
    };
    let reads = run.calls.iter().rev().filter(|call| {
        matches!(
            call.request.kind(),
            OpKind::GetData | OpKind::Exists | OpKind::GetChildren | OpKind::Sync
        )
    });
    let mut reads = reads.filter(is_related).take(READS_MAX);
    let Some((read, write, at, server)) = reads.find_map(|read| {
        let (write, at) = (missed_write(run, read)?, read.answered()?);
        let mut connections = run.recording.connections.iter().rev();
        let connection = connections.find(|open| open.client == read.client && open.since <= at)?;
        Some((read, write, at, connection.server))
    }) else {
        return;
    };
    let (reader, writer) = (run.name(read.client), run.name(write.client));
    let acknowledged = write.answered().unwrap_or(write.since);
    add_call(run, write, Rank::Key, facts);
    let text = format!(
        "{reader}: {}, from {server}, which had not applied the write acknowledged to \
         {writer} at {acknowledged}",
        read.describe()
    );
    facts.event(Rank::Key, at, text);
    if let Some(text) = describe_isolation(run, server, at) {
        facts.event(Rank::Key, at, text);
    }
    add_fault(run, &server.to_string(), at, Rank::Key, facts);
}

/// Returns the first write that `read` did not see, if it was acknowledged before `read` began.
fn missed_write<'a>(run: &'a Run<'a>, read: &Call<'_>) -> Option<&'a Call<'a>> {
    let (path, seen) = (read.path(), read.zxid?);
    let is_listing = read.request.kind() == OpKind::GetChildren;
    let nodes = run
        .recording
        .znodes
        .iter()
        .filter(|node| match read.request.kind() {
            // A sync covers every znode, regardless of its path.
            OpKind::Sync => true,
            OpKind::GetChildren => parent_of(&node.path) == path,
            _ => Some(&*node.path) == path,
        });
    // A listing shows the creation of a child, but not its later values.
    let versions = if is_listing { 1 } else { usize::MAX };
    let changes = nodes.flat_map(|node| {
        let values = node.values.iter().take(versions);
        values.map(|(zxid, _)| *zxid).chain(node.deleted)
    });
    let writes = changes
        .filter(|zxid| *zxid > seen)
        .filter_map(|zxid| run.write(zxid));
    writes
        .filter(|write| write.answered().is_some_and(|at| at < read.since))
        .min_by_key(|write| write.zxid)
}

/// Describes how `server` was separated from the current leader at `at`, if it was.
fn describe_isolation(run: &Run<'_>, server: ServerId, at: Time) -> Option<String> {
    let mut terms = terms(run.recording);
    terms.retain(|term| term.since <= at && term.until.is_none_or(|until| at < until));
    let current = terms.iter().max_by_key(|term| term.epoch)?;
    let Term {
        server: leader,
        epoch,
        since,
        ..
    } = *current;
    if leader == server {
        return None;
    }
    if let Some(own) = terms.iter().find(|term| term.server == server) {
        return Some(format!(
            "{server} still acts as the leader of epoch {}, but {leader} has led epoch {epoch} \
             since {since}",
            own.epoch
        ));
    }
    let link = (Lane::Server(leader), Lane::Server(server));
    let mut cuts = run.recording.cuts.iter();
    let cut = cuts.find(|cut| (cut.from, cut.to) == link && cut.since <= at && at < cut.until)?;
    Some(format!(
        "{server} has been cut off from the leader {leader} since {}",
        cut.since
    ))
}

/// For a violation among servers, names the cited servers that lack a cited, committed write.
fn add_missing_write(run: &Run<'_>, facts: &mut Facts) {
    if !run.recording.evidence.is_empty() {
        return;
    }
    let zxids = run.history.txns().iter().rev().map(|txn| txn.zxid);
    let found = zxids
        .filter(|zxid| run.violation.message.contains(&zxid.to_string()))
        .find_map(|zxid| Some((zxid, describe_change(&run.recording.znodes, zxid)?)));
    let Some((zxid, change)) = found else {
        return;
    };
    let states = run
        .recording
        .states
        .iter()
        .filter(|change| change.at <= run.at);
    let states: BTreeMap<ServerId, _> =
        states.map(|change| (change.server, change.state)).collect();
    let message = &run.violation.message;
    let cited = states
        .into_iter()
        .filter(|(server, _)| mentions(message, &server.to_string()));
    // A tree normally trails its log, so it counts only if the violation cites its position.
    let ends = cited.map(
        |(server, state)| match message.contains(&state.applied.to_string()) {
            true => (server, state.applied),
            false => (server, state.logged.max(state.applied)),
        },
    );
    // A zxid of zero can also mean that the server's progress is unknown.
    let is_behind = |end: Zxid| Zxid::default() < end && end < zxid;
    for (server, end) in ends.filter(|(_, end)| is_behind(*end)) {
        facts.state(format!(
            "{server} was last seen at {end}, without {change} at {zxid}"
        ));
    }
}

/// Describes what the transaction `zxid` did to a znode, or returns `None` if it changed none.
fn describe_change(nodes: &[Znode], zxid: Zxid) -> Option<String> {
    nodes.iter().find_map(|node| {
        let change = match node.values.iter().position(|(written, _)| *written == zxid) {
            Some(0) => "creation",
            Some(_) => "update",
            None if node.deleted == Some(zxid) => "deletion",
            None => return None,
        };
        Some(format!("the {change} of {}", node.path))
    })
}
