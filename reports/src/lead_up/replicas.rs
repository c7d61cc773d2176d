//! Selects facts about servers that lack a committed write: the server that responded to a stale
//! read, and the server that lacks a write according to the violation.

use super::calls::Call;
use super::facts::{Facts, Rank};
use super::host_events::{add_call, add_fault};
use super::run::Run;
use super::subjects::Subject;
use crate::leader_terms::Term;
use zabsim_types::presentation::MissingWrite;
use zabsim_types::recording::Lane;
use zabsim_types::{OpKind, ServerId, Time, parent_of};

/// A [`Subject`]'s read is related to a violation if it began at most this many microseconds
/// earlier.
const RECENT_US: u64 = 1_000_000;

/// The maximum number of reads that are examined, starting with the latest.
const READS_MAX: usize = 100;

/// Adds the facts about lagging servers.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    add_stale_read(run, subjects, facts);
    add_missing_write(run, facts);
}

/// Adds the last stale read that is related to the violation. A read is *stale* if it missed a
/// write that was acknowledged before the read began.
///
/// A read is *related* in any of these cases:
///
/// - The violation cites the read.
/// - A host issued the read during its own operation that the violation marks as conflicting.
/// - One of `subjects` issued the read at most [`RECENT_US`] before the violation.
fn add_stale_read(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    let is_related = |call: &&Call<'_>| {
        let name = run.name(call.client);
        let mut conflicts = run.shown.operations.iter().filter(|shown| shown.conflicts);
        run.cited_operations().any(|cited| cited.id == call.id)
            || conflicts.any(|shown| {
                (shown.from..=shown.until.unwrap_or(run.at)).contains(&call.since)
                    && shown.host == name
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
    add_fault(run, Lane::Server(server), at, Rank::Key, facts);
}

/// Returns the first write that `read` missed although the write was acknowledged before `read`
/// began. Returns `None` if there is none.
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
    let is_current = |term: &&Term| term.since <= at && term.until.is_none_or(|until| at < until);
    let mut terms = run.terms.iter().filter(is_current);
    let current = terms.clone().max_by_key(|term| term.epoch)?;
    let Term {
        server: leader,
        epoch,
        since,
        ..
    } = *current;
    if leader == server {
        return None;
    }
    if let Some(own) = terms.find(|term| term.server == server) {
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

/// For a violation among servers, names the newest committed change that the server lacks.
fn add_missing_write(run: &Run<'_>, facts: &mut Facts) {
    let Some(MissingWrite {
        server,
        last,
        required,
        ..
    }) = run.shown.missing_write
    else {
        return;
    };
    let changes = run.recording.znodes.iter().flat_map(|node| {
        let kinds = std::iter::once("creation").chain(std::iter::repeat("update"));
        let writes = node.values.iter().map(|(zxid, _)| *zxid).zip(kinds);
        let deletion = node.deleted.map(|zxid| (zxid, "deletion"));
        writes
            .chain(deletion)
            .map(|(zxid, kind)| (zxid, kind, &node.path))
    });
    let missing = changes.filter(|(zxid, ..)| last < *zxid && *zxid <= required);
    if let Some((zxid, kind, path)) = missing.max_by_key(|(zxid, ..)| *zxid) {
        facts.state(format!(
            "{server} was last seen at {last}, without the {kind} of {path} at {zxid}"
        ));
    }
}
