//! Timeline entries for clients: sessions, connections, locks, leadership terms and the results of
//! scripted operations.
//!
//! The entries are built from the complete history after the run, so an entry can include later
//! facts. A lock's entry includes its release, and a lost connection's entry counts the requests
//! that were in flight. At equal times the simulator's entries come first, so a fault precedes its
//! effects on clients.
//!
//! Only the operations that the scenario scripts are shown, with one exception. The deletion of
//! another holder's node is always shown, because it lets a third client acquire the resource.

use crate::record::operation_text::{describe_op, describe_reply};
use crate::spec::FIRST_SCRIPTED_CALL;
use std::collections::BTreeSet;
use zabsim_collections::{CompactSort, Lookup, LookupSet, SortedMap};
use zabsim_types::recording::ProgramLane;
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::{HoldEnd, HoldKind, TimelineEvent};
use zabsim_types::{
    CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, RecipeEvent, RecipeStep, Reply,
    ServerId, SessionChange, SessionId, Time, ZPath, Zxid, parent_of,
};

/// Merges client entries into the simulator's timeline, sorted by time. Entries for a program's
/// clients are attributed to the program.
pub(crate) fn merge(
    mut timeline: Vec<TimelineEntry>,
    history: &[HistoryEvent],
    crashed_clients: &BTreeSet<ProcessId>,
    programs: &[ProgramLane],
) -> Vec<TimelineEntry> {
    let names = programs.iter().flat_map(|program| {
        let clients = program.clients.iter();
        clients.map(|client| (*client, program.name.as_str()))
    });
    // If a leader is deposed before its expiry of a session commits, the session survives. Count
    // only the expiries that the session's client saw.
    let seen_expired = history.iter().filter(|event| {
        let change = &event.kind;
        matches!(
            change,
            HistoryKind::Session {
                change: SessionChange::Expired
            }
        )
    });
    let seen_expired: LookupSet<SessionId> = seen_expired.map(|event| event.session).collect();
    let expired = timeline.iter().filter_map(|line| {
        let session = expired_session(line)?;
        seen_expired
            .contains(&session)
            .then_some((session, line.at))
    });
    let mut builder = TimelineBuilder {
        programs: names.collect(),
        expired: expired.collect(),
        ..TimelineBuilder::default()
    };
    // The history records a client's crash as its last disconnect.
    let mut crash_positions: Lookup<ProcessId, usize> = Lookup::new();
    for (position, event) in history.iter().enumerate() {
        if let HistoryKind::Session {
            change: SessionChange::Disconnected,
        } = event.kind
            && crashed_clients.contains(&event.process)
        {
            crash_positions.insert(event.process, position);
        }
    }
    for (position, event) in history.iter().enumerate() {
        let is_crash = crash_positions.get(&event.process) == Some(&position);
        builder.add_history_event(event, is_crash);
    }
    for line in &mut timeline {
        if let Some(session) = expired_session(line)
            && let Some(owner) = builder.sessions.get(&session)
        {
            let event = TimelineEvent::LeaderExpiredSession {
                session,
                owner: Some(builder.display_name(*owner)),
                superseded: builder.is_superseded(session, line.at),
            };
            *line = TimelineEntry::new(line.at, line.who.clone(), line.topic, &event);
        }
    }
    timeline.extend(builder.entries());
    timeline.compact_sort_by_key(|line| line.at);
    timeline
}

/// Returns the session that a leader expires in this entry, if any.
fn expired_session(entry: &TimelineEntry) -> Option<SessionId> {
    match (entry.topic == Topic::Session).then(|| entry.event())? {
        TimelineEvent::LeaderExpiredSession { session, .. } => Some(session),
        _ => None,
    }
}

/// A timeline entry that later history events can still change.
struct Line {
    at: Time,
    who: ProcessId,
    topic: Topic,
    content: Content,
}

/// The content of a [`Line`]: a typed event or fixed text.
enum Content {
    Event(TimelineEvent),
    Note(&'static str),
}

/// Builds the clients' entries in one pass over the history.
#[derive(Default)]
struct TimelineBuilder<'a> {
    /// The name of the owning program, for each client that has one.
    programs: Lookup<ProcessId, &'a str>,
    lines: Vec<Line>,
    clients: Lookup<ProcessId, Client>,
    /// In-flight scripted requests.
    pending_scripted: Lookup<CallId, PendingCall<'a>>,
    /// The client that owns each session.
    sessions: Lookup<SessionId, ProcessId>,
    /// Each client's sessions in order, each with the time of its first event.
    sessions_seen: Lookup<ProcessId, Vec<(Time, SessionId)>>,
    /// Completed scripted writes, in order of completion.
    written: Vec<CompletedWrite<'a>>,
    /// For each entry of `written`, the highest zxid up to and including that entry. This is
    /// sorted, so it allows a binary search.
    newest_written: Vec<Zxid>,
    /// The time at which a leader expired each expired session.
    expired: Lookup<SessionId, Time>,
    /// In-flight `check` requests outside a multi, which servers reject.
    pending_checks: LookupSet<CallId>,
    /// In-flight creates and deletes outside a multi.
    pending_creates_and_deletes: Lookup<CallId, PendingCall<'a>>,
    /// The nodes that clients have created and not deleted.
    nodes: Lookup<ZPath, CreatedNode>,
    /// The holder and resource of each claim that has not been released. A *claim* is a statement
    /// that a client or program holds a resource.
    claims: BTreeSet<(String, &'a str)>,
}

/// A request that has no result yet.
#[derive(Clone, Copy)]
struct PendingCall<'a> {
    since: Time,
    op: &'a Op,
}

/// A write that succeeded.
struct CompletedWrite<'a> {
    /// The time at which the client received the response.
    at: Time,
    zxid: Zxid,
    client: ProcessId,
    op: &'a Op,
}

/// A node that a client created.
struct CreatedNode {
    creator: ProcessId,
    is_ephemeral: bool,
}

/// The loss of a client's connection.
#[derive(Clone, Copy)]
struct Disconnect {
    since: Time,
    /// The index of the loss's entry in `TimelineBuilder::lines`.
    line: usize,
}

/// A held lock or a leadership term.
#[derive(Clone, Copy)]
struct Hold {
    since: Time,
    session: SessionId,
    /// The index of the hold's entry in `TimelineBuilder::lines`.
    line: usize,
}

/// A client's state at the current point in the history.
#[derive(Default)]
struct Client {
    /// The server of the client's latest connection, or `None` if it has never connected.
    server: Option<ServerId>,
    session: SessionId,
    had_session: bool,
    /// Whether the server is closing the connection because of an unsupported request.
    is_refused: bool,
    /// The loss of the client's connection, or `None` unless the client is trying to reconnect.
    disconnect: Option<Disconnect>,
    /// The last time at which a request ended without a response.
    unanswered_at: Time,
    /// The number of requests that ended without a response at `unanswered_at`.
    unanswered_count: u32,
    /// The client's current locks and leadership terms, by path and fencing token.
    holds: SortedMap<(ZPath, Zxid), Hold>,
}

impl<'a> TimelineBuilder<'a> {
    /// Adds or updates the entries for `event`. `is_crash` marks the disconnect that records its
    /// client's crash.
    fn add_history_event(&mut self, event: &'a HistoryEvent, is_crash: bool) {
        let (at, who) = (event.time, event.process);
        match &event.kind {
            HistoryKind::Invoke { id, request } => {
                let call = || PendingCall {
                    since: at,
                    op: request,
                };
                if is_create_or_delete(request) {
                    self.pending_creates_and_deletes.insert(*id, call());
                } else if matches!(request, Op::Check { .. }) {
                    self.pending_checks.insert(*id);
                }
                if is_scripted(*id) {
                    self.pending_scripted.insert(*id, call());
                }
            }
            HistoryKind::Ok {
                id, result, zxid, ..
            } => {
                if let Some(&PendingCall { op, .. }) = self.pending_scripted.get(id)
                    && changes_data(op)
                {
                    self.written.push(CompletedWrite {
                        at,
                        zxid: *zxid,
                        client: who,
                        op,
                    });
                    let newest = self
                        .newest_written
                        .last()
                        .map_or(*zxid, |last| *last.max(zxid));
                    self.newest_written.push(newest);
                }
                self.add_scripted_result(at, who, *id, Some(*zxid), || describe_reply(result));
                self.track_create_or_delete(who, *id, result);
            }
            HistoryKind::Fail {
                id, error, zxid, ..
            } => {
                self.pending_creates_and_deletes.remove(id);
                if self.pending_checks.remove(id) && *error == ErrorCode::Unimplemented {
                    self.clients.entry(who).or_default().is_refused = true;
                }
                self.add_scripted_result(at, who, *id, Some(*zxid), || error.to_string());
            }
            HistoryKind::Info { id, error, .. } => {
                self.pending_creates_and_deletes.remove(id);
                self.add_scripted_result(at, who, *id, None, || format!("no response, {error}"));
                let client = self.clients.entry(who).or_default();
                if client.unanswered_at != at {
                    client.unanswered_at = at;
                    client.unanswered_count = 0;
                }
                client.unanswered_count += 1;
                if let Some(Disconnect { since, line }) = client.disconnect
                    && since == at
                {
                    self.lines[line].content =
                        Content::Event(client.connection_lost_event(client.unanswered_count));
                }
            }
            HistoryKind::Session { change } => {
                if self.sessions.insert(event.session, who) != Some(who) {
                    self.sessions_seen
                        .entry(who)
                        .or_default()
                        .push((at, event.session));
                }
                self.add_session_change(at, event, change, is_crash);
            }
            HistoryKind::Recipe(step) => {
                self.clients.entry(who).or_default().session = event.session;
                self.add_recipe_step(at, who, step);
            }
            // Claims get their own entries in `claims.rs`.
            HistoryKind::Claim(claim) => {
                // Process 0 stands for a holder that is not a client, such as a program.
                let claimant = match who {
                    ProcessId(0) => claim.who.to_string(),
                    client => self.display_name(client),
                };
                match claim.held {
                    true => self.claims.insert((claimant, &claim.what)),
                    false => self.claims.remove(&(claimant, &*claim.what)),
                };
            }
            HistoryKind::Watch { .. } => {}
        }
    }

    /// Tracks a successful create or delete. Adds an entry for an unscripted delete that takes a
    /// resource from another client.
    fn track_create_or_delete(&mut self, who: ProcessId, id: CallId, result: &Reply) {
        let Some(PendingCall { since, op }) = self.pending_creates_and_deletes.remove(&id) else {
            return;
        };
        match (op, result) {
            (Op::Create { mode, .. }, Reply::Created { path, .. }) => {
                let node = CreatedNode {
                    creator: who,
                    is_ephemeral: mode.is_ephemeral(),
                };
                self.nodes.insert(path.clone(), node);
            }
            (Op::Delete { path, .. }, _) => {
                let Some(CreatedNode {
                    creator,
                    is_ephemeral,
                }) = self.nodes.remove(path)
                else {
                    return;
                };
                let client = self.clients.get(&creator);
                let holds = client.is_some_and(|client| {
                    let mut objects = client.holds.keys();
                    objects.any(|(object, _)| object == path)
                });
                let creator_name = self.display_name(creator);
                let mut claims = self.claims.iter();
                let claims = claims.any(|(claimant, _)| *claimant == creator_name);
                if creator != who && !is_scripted(id) && (holds || is_ephemeral && claims) {
                    let what = TimelineEvent::DeletedHoldersNode {
                        path: path.to_string(),
                        owner: creator_name,
                    };
                    self.push_event(since, who, Topic::RecipeLoss, what);
                }
            }
            _ => {}
        }
    }

    /// Returns the name of the client's program, or a name such as `c1` if it has none.
    fn display_name(&self, who: ProcessId) -> String {
        let program = self.programs.get(&who);
        program.map_or_else(|| format!("c{}", who.0), |name| name.to_string())
    }

    /// Whether the owner of `session` had a newer session by the time `at`.
    fn is_superseded(&self, session: SessionId, at: Time) -> bool {
        let sessions_seen = self.sessions.get(&session).and_then(|owner| {
            let sessions_seen = self.sessions_seen.get(owner)?;
            let first = sessions_seen
                .iter()
                .position(|(_, other)| *other == session)?;
            sessions_seen.get(first + 1)
        });
        sessions_seen.is_some_and(|(since, _)| *since <= at)
    }

    /// If `read` missed a write because its server was lagging, describes that write. The read
    /// started at `since` and saw the state at `zxid`. Only writes that completed before the read
    /// started count.
    fn missed_write(&self, who: ProcessId, since: Time, zxid: Zxid, read: &Op) -> Option<String> {
        let path: &str = read.path()?;
        let affects_read = |change: &Op| match (read, change.path()) {
            (Op::GetChildren { .. }, Some(changed)) => parent_of(changed) == Some(path),
            (Op::GetData { .. } | Op::Exists { .. }, Some(changed)) => **changed == *path,
            _ => false,
        };
        let seen = self
            .newest_written
            .partition_point(|newest| *newest <= zxid);
        let mut written = self.written[seen..].iter().rev();
        let missed = written
            .find(|write| write.at <= since && write.zxid > zxid && affects_read(write.op))?;
        let server = self.clients.get(&who)?.server?;
        let (writer, change) = (self.display_name(missed.client), describe_op(missed.op));
        Some(format!(
            "{server} was lagging and had not applied {writer}'s \"{change}\""
        ))
    }

    /// Appends an entry and returns its index in `lines`.
    fn push_event(
        &mut self,
        at: Time,
        who: ProcessId,
        topic: Topic,
        event: TimelineEvent,
    ) -> usize {
        let content = Content::Event(event);
        self.lines.push(Line {
            at,
            who,
            topic,
            content,
        });
        self.lines.len() - 1
    }

    fn push_note(&mut self, at: Time, who: ProcessId, topic: Topic, text: &'static str) {
        let content = Content::Note(text);
        self.lines.push(Line {
            at,
            who,
            topic,
            content,
        });
    }

    /// Adds the entry for a completed call, if it is a scripted operation. `zxid` identifies a
    /// write's transaction or the state that a read saw. It is `None` if there was no response.
    fn add_scripted_result(
        &mut self,
        at: Time,
        who: ProcessId,
        id: CallId,
        zxid: Option<Zxid>,
        response: impl Fn() -> String,
    ) {
        if is_scripted(id)
            && let Some(PendingCall { since, op }) = self.pending_scripted.remove(&id)
        {
            let (pending, when) = (describe_op(op), since.until(at));
            let mut what = format!("{pending}: {} ({when})", response());
            if let Some(missed_write) =
                zxid.and_then(|zxid| self.missed_write(who, since, zxid, op))
            {
                what += &format!("; {missed_write}");
            }
            let event = TimelineEvent::Operation {
                paths: paths_of(op),
                summary: what,
            };
            self.push_event(at, who, Topic::Operation, event);
        }
    }

    /// Adds the entry for a change of a client's session. If `is_crash` is set, a disconnect is
    /// shown as the client's crash.
    fn add_session_change(
        &mut self,
        at: Time,
        event: &HistoryEvent,
        change: &SessionChange,
        is_crash: bool,
    ) {
        let who = event.process;
        let client = self.clients.entry(who).or_default();
        match change {
            SessionChange::Connected {
                server,
                reattached,
                read_only,
                ..
            } => {
                client.server = Some(*server);
                client.is_refused = false;
                let (server, read_only) = (*server, *read_only);
                let first = !std::mem::replace(&mut client.had_session, true);
                let after_us = client.disconnect.take().map(|lost| at.since(lost.since));
                if *reattached {
                    let event = TimelineEvent::Reconnected {
                        server,
                        read_only,
                        after_us,
                    };
                    self.push_event(at, who, Topic::Connection, event);
                } else {
                    let client = self.programs.contains_key(&who).then_some(who);
                    let event = TimelineEvent::SessionOpened {
                        server,
                        read_only,
                        first,
                        client,
                    };
                    self.push_event(at, who, Topic::Session, event);
                }
            }
            SessionChange::Disconnected => {
                let unanswered = match client.unanswered_at == at {
                    true => client.unanswered_count,
                    false => 0,
                };
                let loss = client.connection_lost_event(unanswered);
                let line = match is_crash {
                    true => self.push_event(
                        at,
                        who,
                        Topic::Death,
                        TimelineEvent::Crashed {
                            disk: None,
                            in_flight: unanswered,
                        },
                    ),
                    false => self.push_event(at, who, Topic::Connection, loss),
                };
                let client = self.clients.entry(who).or_default();
                if is_crash {
                    for hold in std::mem::take(&mut client.holds).into_values() {
                        self.set_end(hold, HoldEnd::HolderCrashed);
                    }
                } else {
                    client.disconnect = Some(Disconnect { since: at, line });
                }
            }
            SessionChange::Expired => {
                client.disconnect = None;
                let what = TimelineEvent::SessionExpired {
                    session: event.session,
                };
                self.push_event(at, who, Topic::Expiry, what);
            }
            SessionChange::AuthFailed => {
                client.disconnect = None;
                self.push_note(
                    at,
                    who,
                    Topic::Session,
                    "abandons its session: authentication failed",
                );
            }
            SessionChange::Closed => {
                client.had_session = true;
                client.disconnect = None;
                self.push_note(at, who, Topic::Turn, "closes its session");
            }
            SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => {}
        }
    }

    /// Adds or updates the entries for a step of a recipe, such as a lock or an election.
    fn add_recipe_step(&mut self, at: Time, who: ProcessId, event: &RecipeEvent) {
        let object = &event.object;
        let lost = |kind| TimelineEvent::HoldLost {
            kind,
            object: object.to_string(),
        };
        match event.step {
            RecipeStep::LockAcquired { token } | RecipeStep::ShareHeld { token, .. } => {
                self.begin_hold(at, who, object, token, HoldKind::Lock);
            }
            RecipeStep::BarrierEntered { token, .. } => {
                self.begin_hold(at, who, object, token, HoldKind::Barrier);
            }
            RecipeStep::BarrierDone { token }
            | RecipeStep::LockReleased { token }
            | RecipeStep::ShareEnded { token } => self.release_hold(at, who, object, token),
            RecipeStep::LockLost { token } => {
                if let Some(hold) = self.take_hold(who, object, token) {
                    self.set_end(hold, HoldEnd::Lost);
                }
                self.push_event(at, who, Topic::RecipeLoss, lost(HoldKind::Lock));
            }
            RecipeStep::FencedWrite {
                accepted: false, ..
            } => {
                let event = TimelineEvent::WriteFenced {
                    object: object.to_string(),
                };
                self.push_event(at, who, Topic::RecipeLoss, event);
            }
            RecipeStep::LeaderElected { term } => {
                self.begin_hold(at, who, object, term, HoldKind::Leadership);
            }
            RecipeStep::LeaderResigned { term } => {
                self.release_hold(at, who, object, term);
                if self
                    .clients
                    .get(&who)
                    .is_some_and(|client| client.disconnect.is_some())
                {
                    self.push_event(at, who, Topic::RecipeLoss, lost(HoldKind::Leadership));
                }
            }
            RecipeStep::TookEffect { .. } => {
                let event = TimelineEvent::Operation {
                    paths: vec![object.to_string()],
                    summary: format!("applies {object}"),
                };
                self.push_event(at, who, Topic::Turn, event);
            }
            // Only holds and applied effects appear in the timeline.
            _ => {}
        }
    }

    /// Adds the entry for a new hold on `path` with this fencing token.
    fn begin_hold(&mut self, at: Time, who: ProcessId, path: &ZPath, token: Zxid, kind: HoldKind) {
        let (object, end) = (path.to_string(), HoldEnd::EndOfRun);
        let line = self.push_event(
            at,
            who,
            Topic::Turn,
            TimelineEvent::Held { kind, object, end },
        );
        let client = self.clients.entry(who).or_default();
        let hold = Hold {
            since: at,
            session: client.session,
            line,
        };
        client.holds.insert((path.clone(), token), hold);
        self.set_end(hold, self.end_of(hold, None));
    }

    /// Sets the end that the hold's timeline entry shows.
    fn set_end(&mut self, hold: Hold, new: HoldEnd) {
        if let Content::Event(TimelineEvent::Held { end, .. }) = &mut self.lines[hold.line].content
        {
            *end = new;
        }
    }

    /// Ends a hold that its holder released.
    fn release_hold(&mut self, at: Time, who: ProcessId, path: &ZPath, token: Zxid) {
        if let Some(hold) = self.take_hold(who, path, token) {
            self.set_end(hold, self.end_of(hold, Some(at)));
        }
    }

    /// Removes and returns the client's hold on `path` with this fencing token.
    fn take_hold(&mut self, who: ProcessId, path: &ZPath, token: Zxid) -> Option<Hold> {
        let holds = &mut self.clients.entry(who).or_default().holds;
        holds.remove(&(path.clone(), token))
    }

    /// Returns how a hold ends. `until` is the time of its release, if there is one. An earlier
    /// session expiry takes precedence, because other clients can then acquire the resource.
    fn end_of(&self, hold: Hold, until: Option<Time>) -> HoldEnd {
        match (self.expired.get(&hold.session), until) {
            (Some(at), until) if until.is_none_or(|until| *at < until) => {
                HoldEnd::SessionExpired { at_us: *at }
            }
            (_, Some(until)) => HoldEnd::Released {
                after_us: until.since(hold.since),
            },
            (_, None) => HoldEnd::EndOfRun,
        }
    }

    fn entries(&self) -> impl Iterator<Item = TimelineEntry> {
        self.lines.iter().map(|line| {
            let (at, who, topic) = (line.at, self.display_name(line.who), line.topic);
            match &line.content {
                Content::Event(event) => TimelineEntry::new(at, who, topic, event),
                Content::Note(text) => TimelineEntry::note(at, who, topic, text.to_string()),
            }
        })
    }
}

impl Client {
    fn connection_lost_event(&self, in_flight: u32) -> TimelineEvent {
        TimelineEvent::ConnectionLost {
            server: self.server,
            in_flight,
            lone_check: self.is_refused,
        }
    }
}

/// Returns the paths that an operation or any of its parts involves.
pub(crate) fn paths_of(op: &Op) -> Vec<String> {
    match op {
        Op::Multi { ops } | Op::MultiRead { ops } => ops.iter().flat_map(paths_of).collect(),
        _ => op.path().iter().map(|path| path.to_string()).collect(),
    }
}

/// Whether `op` is a create or delete outside a multi.
fn is_create_or_delete(op: &Op) -> bool {
    matches!(op, Op::Create { .. } | Op::Delete { .. })
}

/// Whether `op` is visible to a read of the node or of its parent's children.
fn changes_data(op: &Op) -> bool {
    is_create_or_delete(op) || matches!(op, Op::SetData { .. })
}

/// Whether a call is one of the plan's scripted operations, as opposed to a request of a client's
/// program.
pub(crate) fn is_scripted(id: CallId) -> bool {
    /// The bits of a history call ID that hold the client-local ID. The higher bits identify the
    /// client.
    const LOCAL_CALL_MASK: u64 = (1 << 40) - 1;
    id.0 & LOCAL_CALL_MASK >= FIRST_SCRIPTED_CALL
}

#[cfg(test)]
mod tests;
