//! Describes a violation in a ZooKeeper history for the user.
//!
//! A conflict has a one-sentence explanation, the operations involved with their line numbers in
//! the history file, the differences from the expected response, and the number of responses before
//! the violation. An incorrect response is shown with the updates that produced the actual and the
//! expected result.

use super::constraints::ObservedChange;
use super::read::Recording;
use super::search::{Failure, Reason, first_path};
use super::subtree::{Contradiction, is_within};
use crate::checks::Diagnosed;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use zabsim_collections::CompactSort;
use zabsim_guarantees::history::{Call, History, Outcome};
use zabsim_guarantees::{CommittedLog, describe_call};
use zabsim_types::cause::{Cause, Code};
use zabsim_types::text::{self, Difference, short};
use zabsim_types::{
    AddWatchMode, CallId, ErrorCode, HistoryKind, Op, OpResult, ProcessId, Reply, SessionChange,
    SessionId, WatchKind, ZPath, Zxid, parent_of, phrases,
};

/// The evidence that a history is illegal.
#[derive(Clone, PartialEq, Debug)]
pub struct Conflict {
    /// The name of the violated check.
    pub check: String,
    /// A one-sentence explanation.
    pub sentence: String,
    /// The conflicting operations, in line order.
    pub parts: Vec<Operation>,
    /// The index in `parts` of the incorrect response. `None` if no single response is at fault.
    pub culprit: Option<usize>,
    /// The differences between the incorrect response and the reference model's response.
    pub differences: Vec<Difference>,
    /// The number of responses before the violation.
    pub prefix: u64,
}

/// Ends the main clause of the sentence about an incorrect response. The caveat follows it.
pub(crate) const WRONG_RESULT: &str = "with a result that contradicts that state";

/// The parts of a [`Conflict::sentence`] that a report rearranges.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SentenceParts {
    /// For an incorrect response, the end of the sentence, which states how updates with unknown
    /// outcomes were treated. It is empty if there were none, or for other kinds of conflict.
    pub caveat: String,
    /// The references to the conflict's operations, in the order of the sentence.
    pub references: Vec<Reference>,
}

/// A phrase in a [`Conflict::sentence`] that refers to one of the conflict's operations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reference {
    /// The byte range of the phrase.
    pub span: Range<usize>,
    /// The index of the operation in [`Conflict::parts`].
    pub part: usize,
}

/// A request or notification, formatted for display.
#[derive(Clone, PartialEq, Debug)]
pub struct Operation {
    /// The line number of the request or notification in the history file.
    pub line: u64,
    /// The line number of the response, or 0 if there is none.
    pub answer_line: u64,
    /// The call's ID in the history. `None` for a notification or session event.
    pub call: Option<u64>,
    /// The client.
    pub process: ProcessId,
    /// The client's session.
    pub session: SessionId,
    /// The zxid of the response or notification, if it has one.
    pub zxid: Option<Zxid>,
    /// The request in scenario syntax, or a description of the event.
    pub asked: String,
    /// The response. `None` for a notification or session event.
    pub answered: Option<String>,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.line, self.answer_line) {
            (line, 0) => write!(f, "line {line}: ")?,
            (line, answer_line) => write!(f, "lines {line}, {answer_line}: ")?,
        }
        write!(f, "client {}", self.process.0)?;
        if let Some(call) = self.call {
            write!(f, ", call {call}")?;
        }
        write!(f, ": {}", self.asked)?;
        if let Some(answered) = &self.answered {
            write!(f, " → {answered}")?;
        }
        match self.zxid {
            Some(zxid) => write!(f, " at {zxid}"),
            None => Ok(()),
        }
    }
}

/// A conflict with its cause and the parts of its sentence.
pub(super) struct DiagnosedConflict {
    pub conflict: Conflict,
    pub cause: Cause,
    pub sentence_parts: SentenceParts,
}

impl Conflict {
    /// Adds the cause to a conflict whose sentence has no caveat and refers to no operation.
    pub(super) fn with_cause(self, cause: Cause) -> DiagnosedConflict {
        DiagnosedConflict {
            conflict: self,
            cause,
            sentence_parts: SentenceParts::default(),
        }
    }
}

/// A history in parsed and in indexed form, with the methods that find and describe conflicts in
/// it. A `u32` that identifies a call is its index in `History::calls`.
#[derive(Clone, Copy)]
pub(super) struct ConflictContext<'s, 'a> {
    pub recording: &'s Recording,
    pub history: &'s History<'a>,
}

/// The maximum length of a displayed request or response, in characters.
const SHOWN_MAX: usize = 200;

impl ConflictContext<'_, '_> {
    /// Converts a check's violation into a conflict. Returns `None` if the check passed.
    pub fn describe_report(self, found: &Diagnosed) -> Option<DiagnosedConflict> {
        let report = &found.report;
        let violation = report.violation.as_ref()?;
        let mut places: Vec<u32> = report.about.clone();
        places.dedup();
        let mut parts: Vec<Operation> = Vec::new();
        for place in places {
            let part = self.event(place);
            if let Some(part) = part.filter(|part| !parts.contains(part)) {
                parts.push(part);
            }
        }
        let answered = self.history.answered.iter();
        let done = answered.map(|at| {
            let call = &self.history.calls[*at as usize];
            self.history.time(call.done)
        });
        let conflict = Conflict {
            check: violation.check.to_string(),
            sentence: violation.message.clone(),
            parts: self.in_order(parts),
            culprit: None,
            differences: Vec::new(),
            prefix: done.filter(|time| time.as_ms() < violation.at_ms).count() as u64,
        };
        let references = self.call_references(&conflict);
        let mut diagnosed = conflict.with_cause(found.cause.clone()?);
        diagnosed.sentence_parts.references = references;
        Some(diagnosed)
    }

    /// Locates the descriptions of the conflict's calls that a check has put in its message.
    fn call_references(self, conflict: &Conflict) -> Vec<Reference> {
        let mut references = Vec::new();
        for (part, operation) in conflict.parts.iter().enumerate() {
            let Some(at) = operation.call.and_then(|id| self.history.index(CallId(id))) else {
                continue;
            };
            let phrase = describe_call(&self.history.calls[at]);
            for (start, _) in conflict.sentence.match_indices(&phrase) {
                let span = start..start + phrase.len();
                references.push(Reference { span, part });
            }
        }
        references.compact_sort_by_key(|reference| reference.span.start);
        references
    }

    /// Describes why no transaction log can explain the history. `witness` is the log of the search
    /// attempt that got furthest.
    pub fn describe_failure(self, failure: &Failure, witness: &CommittedLog) -> DiagnosedConflict {
        self.describe_in_scope(failure, failure.call(), None, witness)
    }

    /// Like `describe_failure`, for a search that was limited to one subtree.
    pub fn describe_subtree_failure(
        self,
        contradiction: &Contradiction,
        witness: &CommittedLog,
    ) -> DiagnosedConflict {
        let Contradiction {
            root,
            failure,
            call,
        } = contradiction;
        let call = call.and_then(|id| self.history.index(id));
        self.describe_in_scope(failure, call.map(|at| at as u32), Some(root), witness)
    }

    /// Describes a failed search. `call` is the call with the impossible response, if any. `root`
    /// is the subtree that was searched, or `None` for the whole tree.
    fn describe_in_scope(
        self,
        failure: &Failure,
        call: Option<u32>,
        root: Option<&ZPath>,
        witness: &CommittedLog,
    ) -> DiagnosedConflict {
        let zxid = failure.zxid;
        let qualifier = match root {
            Some(root) => {
                format!(", regardless of the updates with unknown outcomes under {root}")
            }
            None => String::new(),
        };
        let prefix = self.answered_before(zxid);
        let conflict = |check: &str, sentence, parts, differences| Conflict {
            check: check.to_owned(),
            sentence,
            parts: self.in_order(parts),
            culprit: None,
            differences,
            prefix,
        };
        let scope = if root.is_some() { "subtree" } else { "tree" };
        let scoped = |cause: Cause| cause.about(root).with("scope", scope);
        let (cause, conflict) = match (&failure.why, call) {
            (
                Reason::WrongResponse {
                    expected: Some(expected),
                    ..
                },
                Some(at),
            ) => {
                let mut found = self.describe_response(at, expected, witness, &qualifier);
                found.conflict.prefix = prefix;
                found.cause = scoped(found.cause);
                return found;
            }
            (Reason::SpuriousEvent(change), _) => {
                let parts = self
                    .notifications_of(change)
                    .into_iter()
                    .chain(self.operation_at(zxid));
                let (kind, path) = (change.kind, &change.path);
                let sentence = format!(
                    "a client received {kind} for {path} at zxid {zxid}, but that transaction \
                     made no such change{qualifier}"
                );
                let cause = Cause::new(Code::EventFitsNoLog)
                    .about((path, zxid))
                    .with("event", kind);
                (
                    cause,
                    conflict("watches", sentence, parts.collect(), Vec::new()),
                )
            }
            (Reason::MissingEvent(change), _) => {
                let parts = self
                    .find_missed_notification(change)
                    .into_iter()
                    .chain(self.operation_at(zxid));
                let (kind, path) = (change.kind, &change.path);
                let sentence = format!(
                    "a client that watched {path} observed states after {zxid}, but never \
                     received {kind}{qualifier}"
                );
                let cause = Cause::new(Code::EventMissingInEveryLog)
                    .about((path, zxid))
                    .with("event", kind);
                (
                    cause,
                    conflict("watches", sentence, parts.collect(), Vec::new()),
                )
            }
            (Reason::SessionNotCreated { session }, _) => {
                let sentence = format!(
                    "session {session} was used, but no transaction up to {zxid} can have created \
                     it"
                );
                (
                    Cause::new(Code::SessionNeverCreated).about((session, zxid)),
                    conflict("write-order", sentence, Vec::new(), Vec::new()),
                )
            }
            _ => {
                let sentence = format!(
                    "transaction {zxid} was committed, but no request without a response and no \
                     session creation or close explains its effects{qualifier}"
                );
                (
                    Cause::new(Code::TransactionWithoutRequest).about(zxid),
                    conflict(
                        "write-order",
                        sentence,
                        self.first_stat_with(zxid),
                        Vec::new(),
                    ),
                )
            }
        };
        match failure.why {
            Reason::SessionNotCreated { .. } => conflict.with_cause(cause),
            _ => conflict.with_cause(scoped(cause)),
        }
    }

    /// Describes an incorrect response, with the updates that produced the actual and the expected
    /// result. `qualifier` ends the sentence.
    fn describe_response(
        self,
        at: u32,
        expected: &OpResult,
        witness: &CommittedLog,
        qualifier: &str,
    ) -> DiagnosedConflict {
        let call = &self.history.calls[at as usize];
        let actual = call.observed().expect("the call has a response");
        let differences = text::differences(actual, expected);
        // The call indexes of the updates to show. `gap_zxid` is a transaction that set a differing
        // field, but whose zxid is in no update's reply.
        let mut places: BTreeSet<u32> = BTreeSet::new();
        let mut gap_zxid = None;
        for zxid in differing_zxids(&differences, actual.ok(), expected.as_ref().ok()) {
            match self.update_at(zxid) {
                Some(other) => {
                    places.insert(other);
                }
                None if zxid > Zxid::ZERO && zxid < call.zxid => gap_zxid = Some(zxid),
                None => {}
            }
        }
        if let Ok(Reply::Created { path, .. }) = actual {
            places.extend(self.creators_of(path));
        }
        for child in differing_children(call.op(), actual.ok(), expected.as_ref().ok()) {
            places.extend(self.last_update_of(&child, call.zxid));
        }
        places.remove(&at);
        let last = first_path(call.op()).and_then(|path| self.last_update_of(path, call.zxid));
        // For an error about a node's existence or version, show only the node's last update.
        let is_existence_or_version_error = [actual, expected.as_ref().map_err(|code| *code)]
            .iter()
            .any(|answer| {
                matches!(
                    answer,
                    Err(ErrorCode::BadVersion | ErrorCode::NoNode | ErrorCode::NodeExists)
                )
            });
        if is_existence_or_version_error && last.is_some() {
            places.clear();
        }
        if places.is_empty() {
            places.extend(last);
        }
        let mut parts: Vec<Operation> = places.into_iter().map(|at| self.call(at)).collect();
        let culprit = self.call(at);
        parts.push(culprit.clone());
        let parts = self.in_order(parts);
        let (check, what) = match call.is_update() {
            true => ("linearizable-writes", "the update"),
            false => ("snapshot-reads", "the read"),
        };
        let line = phrases::line(culprit.answer_line.max(culprit.line));
        let subject = format!("{what} {line}");
        let gap_zxid = gap_zxid.filter(|zxid| witness.position(*zxid).is_some());
        let caveat = match gap_zxid {
            Some(zxid) => {
                format!(" (transaction {zxid} belongs to an update without a response){qualifier}")
            }
            None => qualifier.to_owned(),
        };
        let culprit = parts.iter().position(|part| *part == culprit);
        let span = 0..subject.len();
        let references = Vec::from_iter(culprit.map(|part| Reference { span, part }));
        DiagnosedConflict {
            conflict: Conflict {
                check: check.to_owned(),
                sentence: format!(
                    "{subject} returned at zxid {} {WRONG_RESULT}{caveat}",
                    call.zxid
                ),
                culprit,
                parts,
                differences,
                prefix: 0,
            },
            cause: Cause::new(Code::ResultFitsNoLog).about((call, call.zxid, gap_zxid)),
            sentence_parts: SentenceParts { caveat, references },
        }
    }

    /// The number of responses with a zxid below `zxid`.
    pub fn answered_before(self, zxid: Zxid) -> u64 {
        let answered = self.history.answered.iter();
        let before = answered.filter(|at| self.history.calls[**at as usize].zxid < zxid);
        before.count() as u64
    }

    /// Sorts `parts` by line number and removes duplicates.
    pub(super) fn in_order(self, mut parts: Vec<Operation>) -> Vec<Operation> {
        parts.compact_sort_by_key(|part| (part.line, part.answer_line));
        parts.dedup();
        parts
    }

    /// The update whose reply has this zxid.
    fn update_at(self, zxid: Zxid) -> Option<u32> {
        let mut answered = self.history.answered.iter().copied();
        answered.find(|at| {
            let call = &self.history.calls[*at as usize];
            call.is_update() && call.zxid == zxid
        })
    }

    /// Like `update_at`, formatted for display.
    fn operation_at(self, zxid: Zxid) -> Option<Operation> {
        self.update_at(zxid).map(|at| self.call(at))
    }

    /// The calls that successfully created `path`.
    fn creators_of<'p>(self, path: &'p ZPath) -> impl Iterator<Item = u32> + 'p
    where
        Self: 'p,
    {
        self.history.answered.iter().copied().filter(move |at| {
            let call = &self.history.calls[*at as usize];
            matches!(call.outcome(), Outcome::Ok(Reply::Created { path: created, .. }) if created == path)
        })
    }

    /// The last successful update of `path` or its children before the zxid `before`.
    fn last_update_of(self, path: &ZPath, before: Zxid) -> Option<u32> {
        let answered = self.history.answered.iter().copied();
        let updates_of_path = answered.filter(|at| {
            let other = &self.history.calls[*at as usize];
            let is_earlier_success = other.is_update()
                && other.zxid < before
                && matches!(other.outcome(), Outcome::Ok(reply) if !matches!(reply, Reply::MultiFailed { .. }));
            is_earlier_success && changes_node(other, path)
        });
        updates_of_path.max_by_key(|at| self.history.calls[*at as usize].zxid)
    }

    /// The notifications of this change.
    fn notifications_of(self, change: &ObservedChange) -> Vec<Operation> {
        let events = (0u32..).zip(self.history.events);
        let same = events.filter(|(_, event)| match &event.kind {
            HistoryKind::Watch {
                zxid: Some(zxid),
                event,
                ..
            } => (*zxid, event.kind, &event.path) == (change.zxid, change.kind, &change.path),
            _ => false,
        });
        same.filter_map(|(at, _)| self.event(at)).collect()
    }

    /// The first response with a `Stat` that contains `zxid`, as a list of at most one operation.
    fn first_stat_with(self, zxid: Zxid) -> Vec<Operation> {
        let mut answered = self.history.answered.iter();
        let has_zxid = |at: &&u32| match self.history.calls[**at as usize].outcome() {
            Outcome::Ok(reply) => reply
                .stat()
                .is_some_and(|stat| stat.czxid == zxid || stat.mzxid == zxid || stat.pzxid == zxid),
            _ => false,
        };
        answered
            .find(has_zxid)
            .map(|at| self.call(*at))
            .into_iter()
            .collect()
    }

    /// Finds a client that missed the notification of `change`. Returns the read that set the
    /// client's watch and the client's first response after the change, or nothing if no client
    /// missed it.
    fn find_missed_notification(self, change: &ObservedChange) -> Vec<Operation> {
        let history = self.history;
        for session in &history.sessions {
            let mut watch_call = None;
            for at in &session.answered {
                let call = &history.calls[*at as usize];
                if call.zxid < change.zxid {
                    if watch_would_fire(call.op(), change.kind, &change.path) {
                        watch_call = Some(*at);
                    }
                    continue;
                }
                let Some(watch_call) = watch_call else { break };
                let from = history.calls[watch_call as usize].done as usize;
                let to = call.done as usize;
                // Any event for the path consumes a one-shot watch and so excuses the missing
                // event. A persistent watch needs the event for this exact change.
                let has_persistent_watch =
                    matches!(history.calls[watch_call as usize].op(), Op::AddWatch { .. });
                let is_notified_or_excused = history.events[from..=to].iter().any(|event| {
                    event.process == call.process()
                        && match &event.kind {
                            HistoryKind::Watch { zxid, event, .. } => {
                                let same = zxid.is_none_or(|zxid| zxid == change.zxid);
                                event.path == change.path && (same || !has_persistent_watch)
                            }
                            HistoryKind::Session { change } => matches!(
                                change,
                                SessionChange::Expired
                                    | SessionChange::AuthFailed
                                    | SessionChange::Closed
                            ),
                            _ => false,
                        }
                });
                if !is_notified_or_excused {
                    return vec![self.call(watch_call), self.call(*at)];
                }
                break;
            }
        }
        Vec::new()
    }

    /// Formats the call with index `at` for display.
    pub(super) fn call(self, at: u32) -> Operation {
        let call = &self.history.calls[at as usize];
        let lines = self.recording.lines_of.get(&call.id().0);
        let (line, answer_line) = lines.copied().unwrap_or_default();
        let answered = match call.observed() {
            Some(Ok(reply)) => text::reply(reply),
            Some(Err(error)) => error.name().to_owned(),
            None => "no response".to_owned(),
        };
        Operation {
            line,
            answer_line,
            call: Some(call.id().0),
            process: call.process(),
            session: call.session,
            zxid: call.is_definite().then_some(call.zxid),
            asked: short(text::op(call.op()), SHOWN_MAX),
            answered: Some(short(answered, SHOWN_MAX)),
        }
    }

    /// Formats the event at history position `at` for display. Returns `None` if there is no such
    /// event, or if the event belongs to an unknown call.
    pub(super) fn event(self, at: u32) -> Option<Operation> {
        let event = self.history.events.get(at as usize)?;
        let line = self.recording.line_of_event.get(at as usize).copied();
        let notification = |zxid: Option<Zxid>, description: String| Operation {
            line: line.unwrap_or_default(),
            answer_line: 0,
            call: None,
            process: event.process,
            session: event.session,
            zxid,
            asked: description,
            answered: None,
        };
        Some(match &event.kind {
            HistoryKind::Invoke { id, .. }
            | HistoryKind::Ok { id, .. }
            | HistoryKind::Fail { id, .. }
            | HistoryKind::Info { id, .. } => self.call(self.history.index(*id)? as u32),
            HistoryKind::Watch { zxid, event, .. } => {
                let (kind, path) = (event.kind, &event.path);
                notification(*zxid, format!("received {kind} {}", text::quoted(path)))
            }
            HistoryKind::Session { change } => match change {
                SessionChange::Connected {
                    server, reattached, ..
                } => {
                    let suffix = if *reattached { " again" } else { "" };
                    let session = event.session;
                    notification(
                        None,
                        format!("connected{suffix} to {server}, session {session}"),
                    )
                }
                SessionChange::WatchesSet { relative, zxid, .. } => notification(
                    Some(*zxid),
                    format!("restored its watches relative to {relative}"),
                ),
                SessionChange::WatchesNamed(watches) => {
                    let named = watches.paths().count();
                    notification(None, format!("asked to restore {named} watches"))
                }
                SessionChange::Disconnected => notification(None, "disconnected".to_owned()),
                SessionChange::Expired => notification(
                    None,
                    format!("notified that session {} expired", event.session),
                ),
                SessionChange::AuthFailed => notification(None, "authentication failed".to_owned()),
                SessionChange::Closed => {
                    notification(None, format!("closed session {}", event.session))
                }
            },
            HistoryKind::Recipe(recipe) => notification(
                None,
                format!(
                    "{} {}",
                    text::step(&recipe.step),
                    text::quoted(&recipe.object)
                ),
            ),
            HistoryKind::Claim(claim) => {
                notification(None, format!("{} {}", claim.who, text::claim(claim)))
            }
        })
    }
}

/// The zxids of the transactions that set the differing fields, according to the `Stat`s of both
/// replies. For example, a differing version yields the `mzxid`.
fn differing_zxids(
    differences: &[Difference],
    actual: Option<&Reply>,
    expected: Option<&Reply>,
) -> BTreeSet<Zxid> {
    let mut zxids = BTreeSet::new();
    let differs = |names: &[&str]| {
        let mut last_words = (differences.iter()).filter_map(|(what, ..)| what.rsplit(' ').next());
        last_words.any(|word| names.contains(&word))
    };
    let has_error = actual.is_none() || expected.is_none();
    for reply in actual.into_iter().chain(expected) {
        let parts: Vec<&Reply> = match reply {
            Reply::Multi { results } => results.iter().collect(),
            Reply::MultiRead { results } => results.iter().flatten().collect(),
            reply => vec![reply],
        };
        for stat in parts.into_iter().filter_map(Reply::stat) {
            if has_error || differs(&["czxid", "ctime", "ephemeralOwner"]) {
                zxids.insert(stat.czxid);
            }
            if differs(&["mzxid", "mtime", "version", "data", "dataLength"]) {
                zxids.insert(stat.mzxid);
            }
            // `others` ends the name that `text::differences` gives to differing lists of children.
            if differs(&["pzxid", "cversion", "numChildren", "others"]) {
                zxids.insert(stat.pzxid);
            }
        }
    }
    zxids
}

/// For a getChildren, the paths of up to `CHILDREN_MAX` children that only one of the two replies
/// lists.
fn differing_children(op: &Op, actual: Option<&Reply>, expected: Option<&Reply>) -> Vec<ZPath> {
    let (
        Op::GetChildren { path, .. },
        Some(Reply::Children { names: actual, .. }),
        Some(Reply::Children {
            names: expected, ..
        }),
    ) = (op, actual, expected)
    else {
        return Vec::new();
    };
    let above = path.trim_end_matches('/');
    let other = |name: &&std::sync::Arc<str>| !(actual.contains(*name) && expected.contains(*name));
    let names = actual
        .iter()
        .chain(expected)
        .filter(other)
        .take(CHILDREN_MAX);
    names.map(|name| format!("{above}/{name}").into()).collect()
}

/// The maximum number of differing children whose last update is shown.
const CHILDREN_MAX: usize = 2;

/// Whether a watch set by `op` would fire for this change.
fn watch_would_fire(op: &Op, kind: WatchKind, path: &ZPath) -> bool {
    match op {
        Op::GetData {
            path: op_path,
            watch,
        }
        | Op::Exists {
            path: op_path,
            watch,
        } => *watch && op_path == path && kind != WatchKind::NodeChildrenChanged,
        Op::GetChildren {
            path: op_path,
            watch,
            ..
        } => {
            let of_children = [WatchKind::NodeChildrenChanged, WatchKind::NodeDeleted];
            *watch && op_path == path && of_children.contains(&kind)
        }
        Op::AddWatch {
            path: op_path,
            mode,
        } => match mode {
            AddWatchMode::Persistent => op_path == path,
            AddWatchMode::PersistentRecursive => {
                is_within(path, op_path) && kind != WatchKind::NodeChildrenChanged
            }
        },
        _ => false,
    }
}

/// Whether a successful update created, modified or deleted the node at `path`, or created or
/// deleted one of its children.
fn changes_node(call: &Call<'_>, path: &ZPath) -> bool {
    fn op_changes_node(op: &Op, reply: Option<&Reply>, path: &ZPath) -> bool {
        match (op, reply) {
            (_, Some(Reply::Created { path: created, .. })) => {
                created == path || parent_of(created) == Some(path)
            }
            (Op::Delete { path: op_path, .. } | Op::DeleteContainer { path: op_path }, _) => {
                op_path == path || parent_of(op_path) == Some(path)
            }
            (Op::SetData { path: op_path, .. } | Op::SetAcl { path: op_path, .. }, _) => {
                op_path == path
            }
            (Op::Multi { ops }, Some(Reply::Multi { results })) => ops
                .iter()
                .zip(results)
                .any(|(op, reply)| op_changes_node(op, Some(reply), path)),
            _ => false,
        }
    }
    let reply = call.observed().and_then(Result::ok);
    op_changes_node(call.op(), reply, path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::Stat;

    #[test]
    fn a_persistent_watch_covers_its_node_and_a_recursive_watch_covers_its_subtree() {
        let paths = ["/a", "/a/b", "/a/b/c", "/ab"];
        for (mode, expected) in [
            (AddWatchMode::Persistent, [true, false, false, false]),
            (AddWatchMode::PersistentRecursive, [true, true, true, false]),
        ] {
            let path = "/a".into();
            let watch = Op::AddWatch { path, mode };
            let fires = |path: &str| watch_would_fire(&watch, WatchKind::NodeCreated, &path.into());
            assert_eq!(paths.map(fires), expected, "{mode:?}");
        }
    }

    #[test]
    fn a_differing_field_cites_only_the_transaction_that_set_it() {
        let stat = Stat {
            mzxid: Zxid(1),
            pzxid: Zxid(2),
            ..Stat::default()
        };
        let reply = Some(&Reply::Exists { stat });
        for (field, expected) in [
            ("version", vec![stat.mzxid]),
            ("part 2: cversion", vec![stat.pzxid]),
            ("aversion", vec![]),
        ] {
            let difference = (field.to_string(), "1".to_string(), "2".to_string());
            let zxids = differing_zxids(&[difference], reply, reply);
            assert_eq!(Vec::from_iter(zxids), expected, "{field}");
        }
    }
}
