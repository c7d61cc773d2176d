//! Derives constraints on the transaction log from a history, before the search for that log
//! starts.
//!
//! Replies to updates reveal most of the log. A *gap* is a zxid that appears in no update's reply.
//! The constraints list the known zxids, the changes and times that clients observed at gaps, and
//! the range of zxids that each update with an unknown outcome can have.

mod initial;
pub(super) mod local_sessions;
mod pinned;

use crate::checks::replay::history::{Call, History, Outcome};
use crate::checks::stat_of;
use crate::reference::Settings;
pub(super) use initial::Reach;
use local_sessions::SessionLifetime;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_types::{
    HistoryEvent, HistoryKind, Op, Reply, SessionChange, SessionId, Stat, WatchKind, ZPath, Zxid,
};

/// A change that a `Stat` or watch event attributes to a zxid.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct ObservedChange {
    pub zxid: Zxid,
    pub kind: WatchKind,
    pub path: ZPath,
}

/// An update with unknown outcome.
#[derive(Clone, Copy, Debug)]
pub(super) struct UnansweredUpdate {
    /// The update's index in `History::calls`.
    pub call: u32,
    /// The index of the update's session in `History::sessions`.
    pub slot: u32,
    /// An exclusive lower bound on the update's zxid. The update must follow every zxid that
    /// clients had seen when it was invoked, and every earlier update of its session.
    pub above: Zxid,
    /// An exclusive upper bound on the update's zxid, from a later update of its session.
    /// `NO_STATE` means no bound.
    pub below: Zxid,
    /// The number of the connection on which the update was sent.
    pub conn: u32,
    /// Whether the session later moved to another connection, so that the leader may have rejected
    /// the update.
    pub moved: bool,
    /// Whether the server rejected the update, for example because the session had expired. The
    /// update may still have consumed a zxid.
    pub refused: bool,
    /// The index in `Constraints::unanswered` of the previous update on the same connection that
    /// was not rejected, if any.
    pub previous: Option<u32>,
    /// The index in `Constraints::unanswered` just after the session's last update.
    pub session_end: u32,
    /// The index of the session in `Constraints::lifetimes`, or `u32::MAX` if it is not listed
    /// there.
    pub life: u32,
}

/// The constraints that a history places on the log.
pub(super) struct Constraints {
    /// The zxid and call index of each update with a reply, sorted by zxid and with one call per
    /// zxid.
    pub updates: Vec<(Zxid, u32)>,
    /// The zxid and call index of each read with a reply, sorted by zxid.
    pub reads: Vec<(Zxid, u32)>,
    /// The highest observed zxid counter, by epoch.
    pub epochs: BTreeMap<u32, u32>,
    /// The changes observed at gaps, sorted by zxid.
    pub gap_changes: Vec<ObservedChange>,
    /// The changes that watch events report for updates with a reply, sorted by zxid.
    pub notified: Vec<ObservedChange>,
    /// The zxids of updates outside the subtree being checked.
    pub outside_zxids: Vec<Zxid>,
    /// The ephemeral nodes that each session may have created.
    pub ephemerals: Lookup<SessionId, Vec<ZPath>>,
    /// Whether only a subtree is checked, so that any gap may be an update outside it.
    pub is_subtree: bool,
    /// The leader's timestamp of each transaction in milliseconds, where a `Stat` reveals it.
    pub times: Lookup<Zxid, i64>,
    /// The updates with unknown outcome, grouped by session and in session order.
    pub unanswered: Vec<UnansweredUpdate>,
    /// The sessions, ordered by the latest zxid that can have created them.
    pub lifetimes: Vec<SessionLifetime>,
    /// The number of sessions at the start of `lifetimes` that come from the initial tree.
    pub initial_sessions: usize,
    /// The part of the initial tree that the history can observe.
    pub reach: Reach,
    /// Bounds on when each transaction was committed, for `span_of`. There is one entry
    /// `(zxid, invoked, observed)` per observation of a zxid, in zxid order. `invoked` is the
    /// history position of the latest invocation among the updates up to `zxid`. `observed` is the
    /// position at which a client first saw `zxid` or a later zxid.
    spans: Vec<(Zxid, u32, u32)>,
    /// The intervals of history positions in which some client had no session. During those
    /// intervals, servers may have created sessions that no client learned of.
    pub without_session: Vec<(u32, u32)>,
}

impl Constraints {
    /// Derives the constraints. `from_start` means that all clients were trying to connect from the
    /// start of the history.
    pub fn new(history: &History<'_>, settings: &Settings, from_start: bool) -> Constraints {
        let mut constraints = Constraints {
            updates: Vec::new(),
            reads: Vec::new(),
            epochs: BTreeMap::new(),
            gap_changes: Vec::new(),
            notified: Vec::new(),
            outside_zxids: Vec::new(),
            ephemerals: Lookup::new(),
            is_subtree: false,
            times: Lookup::new(),
            unanswered: Vec::new(),
            lifetimes: Vec::new(),
            initial_sessions: 0,
            reach: Reach::of(history),
            without_session: Vec::new(),
            spans: Vec::new(),
        };
        for at in &history.answered {
            let call = &history.calls[*at as usize];
            constraints.record_response(call, *at);
        }
        constraints.updates.compact_sort();
        constraints.updates.dedup_by_key(|(zxid, _)| *zxid);
        constraints.reads.compact_sort();
        constraints.record_events(history, from_start);
        let updates = &constraints.updates;
        let is_known = |zxid: Zxid| updates.binary_search_by_key(&zxid, |(z, _)| *z).is_ok();
        constraints.notified.retain(|change| is_known(change.zxid));
        constraints.notified.compact_sort();
        constraints.notified.dedup();
        let initial_zxid = history.initial_zxid();
        let is_initial = |zxid| history.initial.is_some() && zxid <= initial_zxid;
        constraints
            .gap_changes
            .retain(|change| !is_known(change.zxid) && !is_initial(change.zxid));
        constraints.gap_changes.compact_sort();
        constraints.gap_changes.dedup();
        constraints.fill_spans(history);
        for call in &history.calls {
            constraints.record_ephemerals(call.op(), call.session);
        }
        constraints.collect_lifetimes(history, settings);
        initial::add_sessions(&mut constraints, history);
        constraints.collect_unanswered(history);
        pinned::pin(&mut constraints, history);
        constraints.link_unanswered(history);
        constraints
    }

    /// Extends the observed range of `zxid`'s epoch to include `zxid`.
    fn record_zxid(&mut self, zxid: Zxid) {
        if zxid == Zxid::NO_STATE {
            return;
        }
        let last = self.epochs.entry(zxid.epoch()).or_default();
        *last = zxid.counter().max(*last);
    }

    /// Records the zxid and the `Stat`s in the response to `call`, whose index is `at`.
    fn record_response(&mut self, call: &Call<'_>, at: u32) {
        self.record_zxid(call.zxid);
        if call.is_update() {
            self.updates.push((call.zxid, at));
        } else if call.is_read() {
            self.reads.push((call.zxid, at));
        }
        let Outcome::Ok(reply) = call.outcome() else {
            return;
        };
        match (call.op(), reply) {
            (Op::Multi { ops }, Reply::Multi { results }) => {
                for (op, reply) in ops.iter().zip(results) {
                    self.record_stat(op, reply);
                }
            }
            (Op::MultiRead { ops }, Reply::MultiRead { results }) => {
                for (op, result) in ops.iter().zip(results) {
                    if let Ok(reply) = result {
                        self.record_stat(op, reply);
                    }
                }
            }
            (op, reply) => self.record_stat(op, reply),
        }
    }

    /// Records the changes and timestamps that the `Stat` in `reply` reveals, if it has one.
    fn record_stat(&mut self, op: &Op, reply: &Reply) {
        if let (Op::Reconfig { .. }, Reply::Reconfigured { stat, .. }) = (op, reply) {
            self.times.entry(stat.mzxid).or_insert(stat.mtime);
            return;
        }
        let (Some(stat), Some(path)) = (stat_of(reply), path_of(op, reply)) else {
            return;
        };
        let Stat {
            czxid,
            mzxid,
            pzxid,
            ..
        } = *stat;
        if czxid > Zxid::ZERO {
            self.record_zxid(czxid);
            self.times.entry(czxid).or_insert(stat.ctime);
            self.record_change(czxid, WatchKind::NodeCreated, path);
        }
        if mzxid > czxid {
            self.record_zxid(mzxid);
            self.times.entry(mzxid).or_insert(stat.mtime);
            self.record_change(mzxid, WatchKind::NodeDataChanged, path);
        }
        if pzxid > czxid {
            self.record_zxid(pzxid);
            self.record_change(pzxid, WatchKind::NodeChildrenChanged, path);
        }
    }

    /// Adds the ephemeral nodes that `op` may create to `ephemerals`.
    fn record_ephemerals(&mut self, op: &Op, session: SessionId) {
        match op {
            Op::Multi { ops } => ops
                .iter()
                .for_each(|op| self.record_ephemerals(op, session)),
            // For a sequential node, this records the requested path instead of the unknown final
            // name. Both have the same parent, which is all that the search needs.
            Op::Create { path, mode, .. } if mode.is_ephemeral() => {
                let made = self.ephemerals.entry(session).or_default();
                if !made.contains(path) {
                    made.push(path.clone());
                }
            }
            _ => {}
        }
    }

    /// Adds an observed change to `gap_changes`. `new` later removes those that are not at a gap.
    fn record_change(&mut self, zxid: Zxid, kind: WatchKind, path: &ZPath) {
        // Most `Stat`s repeat a recent change, so comparing with the last few entries removes most
        // duplicates.
        let is_duplicate = |change: &ObservedChange| {
            change.zxid == zxid && change.kind == kind && change.path == *path
        };
        if self.gap_changes.iter().rev().take(8).any(is_duplicate) {
            return;
        }
        let path = path.clone();
        self.gap_changes.push(ObservedChange { zxid, kind, path });
    }

    /// Records the zxids and changes in notifications, and fills `without_session`.
    fn record_events(&mut self, history: &History<'_>, from_start: bool) {
        // For each client, the history position since which it has had no session, or `None` while
        // it has one.
        let mut sessionless_since: Lookup<u32, Option<u32>> = Lookup::new();
        for (at, event) in history.events.iter().enumerate() {
            let since = sessionless_since
                .entry(event.process.0)
                .or_insert(from_start.then_some(0));
            match &event.kind {
                HistoryKind::Watch {
                    zxid: Some(zxid),
                    event,
                    ..
                } => {
                    self.record_zxid(*zxid);
                    self.record_change(*zxid, event.kind, &event.path);
                    self.notified.push(ObservedChange {
                        zxid: *zxid,
                        kind: event.kind,
                        path: event.path.clone(),
                    });
                }
                HistoryKind::Session { change } => match change {
                    SessionChange::WatchesSet { zxid, .. } => self.record_zxid(*zxid),
                    SessionChange::Connected { .. } => {
                        if let Some(from) = since.take() {
                            self.without_session.push((from, at as u32));
                        }
                    }
                    SessionChange::Expired => *since = Some(at as u32),
                    SessionChange::Closed
                    | SessionChange::WatchesNamed(_)
                    | SessionChange::AuthFailed
                    | SessionChange::Disconnected => {}
                },
                _ => {}
            }
        }
    }

    /// Computes each session's lifetime, including the deadline for its creation.
    fn collect_lifetimes(&mut self, history: &History<'_>, settings: &Settings) {
        // For each call index, the lowest zxid among the completed updates from that call on.
        let mut from = vec![Zxid::NO_STATE; history.calls.len() + 1];
        for (at, call) in history.calls.iter().enumerate().rev() {
            let is_completed_update = call.is_update() && call.is_definite();
            from[at] = if is_completed_update {
                from[at + 1].min(call.zxid)
            } else {
                from[at + 1]
            };
        }
        let before = |zxid: Zxid| Zxid(zxid.0.saturating_sub(1));
        let mut lifetimes: Lookup<SessionId, SessionLifetime> = Lookup::new();
        let new_lifetime = |session| SessionLifetime {
            session,
            created_by: Zxid::NO_STATE,
            last: Zxid::ZERO,
            notified: Zxid::ZERO,
            expired: false,
            closes: false,
            connected: u32::MAX,
            timeout_ms: 0,
        };
        for (at, event) in history.events.iter().enumerate() {
            if let HistoryKind::Session {
                change: SessionChange::Connected { timeout_ms, .. },
            } = &event.kind
            {
                let life = lifetimes
                    .entry(event.session)
                    .or_insert_with(|| new_lifetime(event.session));
                // The session was created before every update that any client invoked after this
                // event.
                let calls = &history.calls;
                let later = calls.partition_point(|call| call.invoked < at as u32);
                if from[later] != Zxid::NO_STATE {
                    life.created_by = life.created_by.min(before(from[later]));
                }
                life.connected = life.connected.min(at as u32);
                life.timeout_ms = life.timeout_ms.max(*timeout_ms);
            }
            let Some(life) = lifetimes.get_mut(&event.session) else {
                continue;
            };
            match &event.kind {
                HistoryKind::Watch {
                    zxid: Some(zxid), ..
                } => life.notified = life.notified.max(*zxid),
                HistoryKind::Session {
                    change: SessionChange::Expired,
                } => life.expired = true,
                _ => {}
            }
        }
        for session in history
            .sessions
            .iter()
            .filter(|s| s.session != SessionId::NONE)
        {
            let life = lifetimes
                .entry(session.session)
                .or_insert_with(|| new_lifetime(session.session));
            for at in &session.answered {
                let call = &history.calls[*at as usize];
                if call.zxid == Zxid::NO_STATE {
                    continue;
                }
                // Only an update proves that the session was created before its zxid. A lagging
                // server may serve a session's reads before it applies the session's creation.
                if call.is_update() {
                    life.created_by = life.created_by.min(before(call.zxid));
                }
                life.last = life.last.max(call.zxid);
                life.closes |= *call.op() == Op::CloseSession;
            }
        }
        // A session created by a read-only server has no transaction.
        let provisional = provisional_sessions(history);
        lifetimes.retain(|session, _| !provisional.contains(session));
        self.lifetimes = lifetimes.into_order().map(|(_, life)| life).collect();
        if settings.local_sessions {
            let all = std::mem::take(&mut self.lifetimes);
            if settings.upgrade_local_sessions {
                self.lifetimes = local_sessions::lifetimes(history, all);
            }
        }
        self.lifetimes
            .compact_sort_by_key(|life| (life.created_by, life.connected, life.session));
    }

    /// Fills `unanswered`, with the bounds that real-time order and session order imply.
    fn collect_unanswered(&mut self, history: &History<'_>) {
        // The highest zxid that any client had seen when each call was invoked.
        let answered = history.answered.iter().map(|at| {
            let call = &history.calls[*at as usize];
            (call.done, call.zxid)
        });
        let notified = history.notifications();
        let notified = notified.filter_map(|(at, event)| Some((at as u32, revealed_zxid(event)?)));
        let mut seen: Vec<(u32, Zxid)> = answered.chain(notified).collect();
        seen.compact_sort();
        let mut seen = seen.into_iter().peekable();
        let mut newest = Zxid::ZERO;
        let mut newest_at_invocation = Vec::with_capacity(history.calls.len());
        for call in &history.calls {
            while let Some((_, zxid)) = seen.next_if(|(at, _)| *at < call.invoked) {
                if zxid != Zxid::NO_STATE {
                    newest = newest.max(zxid);
                }
            }
            newest_at_invocation.push(newest);
        }
        let conns = connections(history);
        for (slot, session) in history.sessions.iter().enumerate() {
            // The zxid of the session's last completed update so far.
            let mut last = Zxid::ZERO;
            let from = self.unanswered.len();
            for at in &session.invoked_calls {
                let call = &history.calls[*at as usize];
                if !call.is_update() {
                    continue;
                }
                if call.is_definite() {
                    for unanswered in &mut self.unanswered[from..] {
                        unanswered.moved |= unanswered.conn != call.conn;
                        unanswered.below = unanswered.below.min(call.zxid);
                    }
                    last = last.max(call.zxid);
                    continue;
                }
                if call.outcome() == Outcome::Unsent {
                    continue;
                }
                let refused = call.is_refused();
                self.unanswered.push(UnansweredUpdate {
                    call: *at,
                    slot: slot as u32,
                    above: newest_at_invocation[*at as usize].max(if refused {
                        Zxid::ZERO
                    } else {
                        last
                    }),
                    below: Zxid::NO_STATE,
                    conn: conns.get(at).copied().unwrap_or(call.conn),
                    moved: false,
                    refused,
                    previous: None,
                    session_end: 0,
                    life: u32::MAX,
                });
            }
        }
    }

    /// Sets `previous`, `session_end` and `life` of each unanswered update. Their `conn` fields
    /// must already be set.
    pub(super) fn link_unanswered(&mut self, history: &History<'_>) {
        let lifetimes = (0..).zip(&self.lifetimes);
        let lifetimes: Lookup<SessionId, u32> =
            lifetimes.map(|(at, life)| (life.session, at)).collect();
        let mut from = 0;
        for of_session in self
            .unanswered
            .chunk_by_mut(|one, other| one.slot == other.slot)
        {
            let end = from + of_session.len() as u32;
            // For each connection, the index of its last update so far that was not rejected.
            let mut last: Lookup<u32, u32> = Lookup::new();
            for (at, unanswered) in (from..).zip(of_session) {
                unanswered.session_end = end;
                let session = history.calls[unanswered.call as usize].session;
                unanswered.life = lifetimes.get(&session).copied().unwrap_or(u32::MAX);
                unanswered.previous = last.get(&unanswered.conn).copied();
                if !unanswered.refused {
                    last.insert(unanswered.conn, at);
                }
            }
            from = end;
        }
    }

    /// Computes `spans` from the responses and notifications.
    fn fill_spans(&mut self, history: &History<'_>) {
        let calls = history
            .answered
            .iter()
            .map(|at| &history.calls[*at as usize]);
        let calls = calls.filter(|call| call.zxid != Zxid::NO_STATE);
        let invoked = |call: &Call<'_>| if call.is_update() { call.invoked } else { 0 };
        let answers = calls.map(|call| (call.zxid, invoked(call), call.done));
        let notified = history.notifications();
        let notified =
            notified.filter_map(|(at, event)| Some((revealed_zxid(event)?, 0, at as u32)));
        self.spans = answers.chain(notified).collect();
        self.spans.compact_sort();
        let mut latest = 0;
        for (_, invoked, _) in &mut self.spans {
            latest = latest.max(*invoked);
            *invoked = latest;
        }
        let mut earliest = u32::MAX;
        for (_, _, done) in self.spans.iter_mut().rev() {
            earliest = earliest.min(*done);
            *done = earliest;
        }
    }

    /// The range of history positions in which `zxid` was committed: after all updates with lower
    /// zxids were invoked, and before any client observed `zxid`.
    pub fn span_of(&self, zxid: Zxid) -> (u32, u32) {
        let at = self.spans.partition_point(|(other, ..)| *other < zxid);
        let from = at.checked_sub(1).map_or(0, |before| self.spans[before].1);
        (from, self.spans.get(at).map_or(u32::MAX, |span| span.2))
    }

    /// The changes observed at a zxid that has no reply.
    pub fn gap_changes_at(&self, zxid: Zxid) -> &[ObservedChange] {
        changes_at(&self.gap_changes, zxid)
    }

    /// Whether a change that satisfies `is_match` is observed at a gap after `at`, up to and
    /// including `by`. Examines only a limited number of changes, all in the epoch of `at`.
    pub fn is_seen_later(
        &self,
        at: Zxid,
        by: Zxid,
        is_match: impl Fn(&ObservedChange) -> bool,
    ) -> bool {
        const CHANGES_EXAMINED_MAX: usize = 64;
        let from = self.gap_changes.partition_point(|change| change.zxid <= at);
        let next = self.gap_changes[from..].iter().take(CHANGES_EXAMINED_MAX);
        let mut next =
            next.take_while(|change| change.zxid <= by && change.zxid.epoch() == at.epoch());
        next.any(is_match)
    }

    /// The changes that watch events report for `zxid`, if it is the zxid of an update with a
    /// reply.
    pub fn observed_at(&self, zxid: Zxid) -> &[ObservedChange] {
        changes_at(&self.notified, zxid)
    }
}

/// The zxid that a watch event or `setWatches` reply reveals.
fn revealed_zxid(event: &HistoryEvent) -> Option<Zxid> {
    match &event.kind {
        HistoryKind::Watch { zxid, .. } => *zxid,
        HistoryKind::Session {
            change: SessionChange::WatchesSet { zxid, .. },
        } => Some(*zxid),
        _ => None,
    }
}

/// The sessions that read-only servers created. They have no transactions.
fn provisional_sessions(history: &History<'_>) -> LookupSet<SessionId> {
    let made = history.events.iter().filter(|event| {
        matches!(
            event.kind,
            HistoryKind::Session {
                change: SessionChange::Connected {
                    reattached: false,
                    read_only: true,
                    ..
                }
            }
        )
    });
    made.map(|event| event.session).collect()
}

/// The changes at `zxid`. `gap_changes` must be sorted by zxid.
fn changes_at(gap_changes: &[ObservedChange], zxid: Zxid) -> &[ObservedChange] {
    let from = gap_changes.partition_point(|change| change.zxid < zxid);
    let to = gap_changes.partition_point(|change| change.zxid <= zxid);
    &gap_changes[from..to]
}

/// The connection number of each call that lost its response, by call index. It is the client's
/// connection at the time when the loss was reported.
fn connections(history: &History<'_>) -> Lookup<u32, u32> {
    let mut current_conns: Lookup<u32, u32> = Lookup::new();
    let mut conns = Lookup::new();
    for event in history.events {
        match &event.kind {
            HistoryKind::Session {
                change: SessionChange::Connected { conn, .. },
            } => {
                current_conns.insert(event.process.0, *conn);
            }
            HistoryKind::Info { id, sent: true, .. } => {
                if let (Some(conn), Some(at)) =
                    (current_conns.get(&event.process.0), history.index(*id))
                {
                    conns.insert(at as u32, *conn);
                }
            }
            _ => {}
        }
    }
    conns
}

/// The node that the `Stat` in a reply describes.
fn path_of<'a>(op: &'a Op, reply: &'a Reply) -> Option<&'a ZPath> {
    match (op, reply) {
        (_, Reply::Created { path, .. }) => Some(path),
        (
            Op::SetData { path, .. }
            | Op::GetData { path, .. }
            | Op::Exists { path, .. }
            | Op::GetChildren { path, .. }
            | Op::GetAcl { path }
            | Op::SetAcl { path, .. },
            _,
        ) => Some(path),
        _ => None,
    }
}

/// All sessions in the history or the constraints.
pub(super) fn sessions(history: &History<'_>, constraints: &Constraints) -> Vec<SessionId> {
    let sessions = history.sessions.iter().map(|session| session.session);
    let lifetimes = constraints.lifetimes.iter().map(|life| life.session);
    let all: BTreeSet<SessionId> = sessions.chain(lifetimes).collect();
    all.into_iter().collect()
}
