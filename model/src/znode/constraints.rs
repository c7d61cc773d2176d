//! Derives constraints on the transaction log from a history, before the search for that log
//! starts.
//!
//! The reply to an update carries the update's zxid, so replies reveal most of the log. Two terms
//! describe the rest:
//!
//! - A *gap* is a zxid that appears in no update's reply.
//! - An *unanswered update* is an update whose zxid is unknown. It may fill a gap.
//!
//! A *position* is the index of an event in the history.

mod initial;
pub(super) mod local_sessions;
mod pinned;

use crate::reference::Settings;
pub(super) use initial::Reach;
use local_sessions::SessionLifetime;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_guarantees::history::{Call, History, Outcome};
use zabsim_guarantees::stat_of;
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

/// An update that was sent, but for which the client received no zxid.
#[derive(Clone, Copy, Debug)]
pub(super) struct UnansweredUpdate {
    /// The update's index in `History::calls`.
    pub call: u32,
    /// The index of the update's session in `History::sessions`.
    pub session_index: u32,
    /// An exclusive lower bound on the update's zxid. The update must follow every zxid that
    /// clients had seen when it was invoked, and every earlier update of its session.
    pub after_zxid: Zxid,
    /// An exclusive upper bound on the update's zxid, from a later update of its session.
    /// `Zxid::NO_STATE`, the highest zxid, if there is no such update.
    pub before_zxid: Zxid,
    /// The number of the connection on which the update was sent.
    pub conn: u32,
    /// Whether the session later moved to another connection. If so, the leader may have rejected
    /// the update.
    pub session_moved: bool,
    /// Whether the client received an error without a zxid, for example because the session had
    /// expired. Such an update changed nothing, but may have consumed a zxid.
    pub refused: bool,
    /// The previous update on the same connection, as an index into `Constraints::unanswered`.
    /// Refused updates are skipped. `None` if there is no previous update.
    pub previous: Option<u32>,
    /// The exclusive end of this session's range in `Constraints::unanswered`.
    pub session_end: u32,
    /// The index of the session in `Constraints::lifetimes`. `None` if it is not listed there.
    pub lifetime_index: Option<u32>,
}

/// Bounds on when transactions were committed, derived from one response or notification.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CommitBound {
    /// The zxid in the response or notification.
    zxid: Zxid,
    /// The position by which all answered updates up to `zxid` had been invoked.
    invoked_by: u32,
    /// The position at which a client first saw `zxid` or a later zxid.
    first_seen_at: u32,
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
    /// The changes that `Stat`s and watch events attribute to gaps, sorted by zxid.
    pub gap_changes: Vec<ObservedChange>,
    /// The changes that watch events attribute to the zxids in `updates`, sorted by zxid.
    pub notified_changes: Vec<ObservedChange>,
    /// The zxids of updates outside the subtree being checked.
    pub outside_zxids: Vec<Zxid>,
    /// The ephemeral nodes that each session may have created.
    pub ephemerals: Lookup<SessionId, Vec<ZPath>>,
    /// Whether only a subtree is checked. If so, any gap may be an update outside that subtree.
    pub is_subtree: bool,
    /// The leader's timestamp of each transaction in milliseconds, where a `Stat` reveals it.
    pub times: Lookup<Zxid, i64>,
    /// The earliest and the latest of those timestamps.
    pub time_range: Option<(i64, i64)>,
    /// The unanswered updates, grouped by session and in session order.
    pub unanswered: Vec<UnansweredUpdate>,
    /// The sessions, sorted by `SessionLifetime::created_by`. Those of the initial tree come first.
    pub lifetimes: Vec<SessionLifetime>,
    /// The number of sessions in `lifetimes` that come from the initial tree.
    pub initial_sessions: usize,
    /// The part of the initial tree that the history can observe.
    pub reach: Reach,
    /// One bound for each response and notification with a zxid, sorted by zxid.
    commit_bounds: Vec<CommitBound>,
    /// The intervals of positions in which some client had no session. During those intervals,
    /// servers may have created sessions that no client learned of.
    pub sessionless_intervals: Vec<RangeInclusive<u32>>,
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
            notified_changes: Vec::new(),
            outside_zxids: Vec::new(),
            ephemerals: Lookup::new(),
            is_subtree: false,
            times: Lookup::new(),
            time_range: None,
            unanswered: Vec::new(),
            lifetimes: Vec::new(),
            initial_sessions: 0,
            reach: Reach::of(history),
            sessionless_intervals: sessionless_intervals(history, from_start),
            commit_bounds: commit_bounds(history),
        };
        let mut changes: Vec<ObservedChange> = Vec::new();
        for at in &history.answered {
            let call = &history.calls[*at as usize];
            constraints.record_response(call, *at, &mut changes);
        }
        constraints.updates.compact_sort();
        constraints.updates.dedup_by_key(|(zxid, _)| *zxid);
        constraints.reads.compact_sort();
        constraints.record_notifications(history, &mut changes);
        let updates = &constraints.updates;
        let is_answered = |zxid: Zxid| updates.binary_search_by_key(&zxid, |(z, _)| *z).is_ok();
        constraints
            .notified_changes
            .retain(|change| is_answered(change.zxid));
        constraints.notified_changes.compact_sort();
        constraints.notified_changes.dedup();
        let initial_zxid = history.initial_zxid();
        let is_initial = |zxid| history.initial.is_some() && zxid <= initial_zxid;
        changes.retain(|change| !is_answered(change.zxid) && !is_initial(change.zxid));
        changes.compact_sort();
        changes.dedup();
        constraints.gap_changes = changes;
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

    /// Records the response to `call`, and adds the changes that it reveals to `changes`.
    fn record_response(
        &mut self,
        call: &Call<'_>,
        call_index: u32,
        changes: &mut Vec<ObservedChange>,
    ) {
        self.record_zxid(call.zxid);
        if call.is_update() {
            self.updates.push((call.zxid, call_index));
        } else if call.is_read() {
            self.reads.push((call.zxid, call_index));
        }
        let Outcome::Ok(reply) = call.outcome() else {
            return;
        };
        match (call.op(), reply) {
            (Op::Multi { ops }, Reply::Multi { results }) => {
                for (op, reply) in ops.iter().zip(results) {
                    self.record_stat(op, reply, changes);
                }
            }
            (Op::MultiRead { ops }, Reply::MultiRead { results }) => {
                for (op, result) in ops.iter().zip(results) {
                    if let Ok(reply) = result {
                        self.record_stat(op, reply, changes);
                    }
                }
            }
            (op, reply) => self.record_stat(op, reply, changes),
        }
    }

    /// Records the zxids and timestamps of the `Stat` in `reply`, and adds the changes that it
    /// reveals to `changes`. Does nothing if `reply` has no `Stat`.
    fn record_stat(&mut self, op: &Op, reply: &Reply, changes: &mut Vec<ObservedChange>) {
        if let (Op::Reconfig { .. }, Reply::Reconfigured { stat, .. }) = (op, reply) {
            self.record_time(stat.mzxid, stat.mtime);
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
            self.record_time(czxid, stat.ctime);
            add_change(changes, czxid, WatchKind::NodeCreated, path);
        }
        if mzxid > czxid {
            self.record_zxid(mzxid);
            self.record_time(mzxid, stat.mtime);
            add_change(changes, mzxid, WatchKind::NodeDataChanged, path);
        }
        if pzxid > czxid {
            self.record_zxid(pzxid);
            add_change(changes, pzxid, WatchKind::NodeChildrenChanged, path);
        }
    }

    fn record_time(&mut self, zxid: Zxid, time_ms: i64) {
        self.times.entry(zxid).or_insert(time_ms);
        let (first, last) = self.time_range.unwrap_or((time_ms, time_ms));
        self.time_range = Some((first.min(time_ms), last.max(time_ms)));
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
                let paths = self.ephemerals.entry(session).or_default();
                if !paths.contains(path) {
                    paths.push(path.clone());
                }
            }
            _ => {}
        }
    }

    /// Records the zxids in notifications, and adds the changes that they report to `changes`.
    fn record_notifications(&mut self, history: &History<'_>, changes: &mut Vec<ObservedChange>) {
        for event in history.events {
            match &event.kind {
                HistoryKind::Watch {
                    zxid: Some(zxid),
                    event,
                    ..
                } => {
                    self.record_zxid(*zxid);
                    add_change(changes, *zxid, event.kind, &event.path);
                    self.notified_changes.push(ObservedChange {
                        zxid: *zxid,
                        kind: event.kind,
                        path: event.path.clone(),
                    });
                }
                HistoryKind::Session {
                    change: SessionChange::WatchesSet { zxid, .. },
                } => self.record_zxid(*zxid),
                _ => {}
            }
        }
    }

    /// Computes each session's lifetime, including the deadline for its creation.
    fn collect_lifetimes(&mut self, history: &History<'_>, settings: &Settings) {
        // For each call index, the lowest zxid among the completed updates from that call on.
        let mut lowest_zxid_from = vec![Zxid::NO_STATE; history.calls.len() + 1];
        for (at, call) in history.calls.iter().enumerate().rev() {
            let is_completed_update = call.is_update() && call.is_definite();
            lowest_zxid_from[at] = if is_completed_update {
                lowest_zxid_from[at + 1].min(call.zxid)
            } else {
                lowest_zxid_from[at + 1]
            };
        }
        let preceding = |zxid: Zxid| Zxid(zxid.0.saturating_sub(1));
        let mut lifetimes: Lookup<SessionId, SessionLifetime> = Lookup::new();
        for (at, event) in history.events.iter().enumerate() {
            if let HistoryKind::Session {
                change: SessionChange::Connected { timeout_ms, .. },
            } = &event.kind
            {
                let lifetime = lifetimes
                    .entry(event.session)
                    .or_insert_with(|| SessionLifetime::unconstrained(event.session));
                // The session was created before every update that any client invoked after this
                // event.
                let calls = &history.calls;
                let next_call = calls.partition_point(|call| call.invoked < at as u32);
                if lowest_zxid_from[next_call] != Zxid::NO_STATE {
                    lifetime.created_by = lifetime
                        .created_by
                        .min(preceding(lowest_zxid_from[next_call]));
                }
                lifetime.first_connected_at.get_or_insert(at as u32);
                lifetime.timeout_ms = lifetime.timeout_ms.max(*timeout_ms);
            }
            let Some(lifetime) = lifetimes.get_mut(&event.session) else {
                continue;
            };
            match &event.kind {
                HistoryKind::Watch {
                    zxid: Some(zxid), ..
                } => lifetime.last_event_zxid = lifetime.last_event_zxid.max(*zxid),
                HistoryKind::Session {
                    change: SessionChange::Expired,
                } => lifetime.expired = true,
                _ => {}
            }
        }
        for session in history
            .sessions
            .iter()
            .filter(|s| s.session != SessionId::NONE)
        {
            let lifetime = lifetimes
                .entry(session.session)
                .or_insert_with(|| SessionLifetime::unconstrained(session.session));
            for at in &session.answered {
                let call = &history.calls[*at as usize];
                if call.zxid == Zxid::NO_STATE {
                    continue;
                }
                // Only an update's zxid gives a deadline for the session's creation. A lagging
                // server may serve a session's reads before it applies the session's creation.
                if call.is_update() {
                    lifetime.created_by = lifetime.created_by.min(preceding(call.zxid));
                }
                lifetime.last_response_zxid = lifetime.last_response_zxid.max(call.zxid);
                lifetime.closed |= *call.op() == Op::CloseSession;
            }
        }
        // A session created by a read-only server has no transaction.
        let read_only = read_only_sessions(history);
        lifetimes.retain(|session, _| !read_only.contains(session));
        self.lifetimes = lifetimes
            .into_order()
            .map(|(_, lifetime)| lifetime)
            .collect();
        if settings.local_sessions {
            let all = std::mem::take(&mut self.lifetimes);
            if settings.upgrade_local_sessions {
                self.lifetimes = local_sessions::lifetimes(history, all);
            }
        }
        self.lifetimes.compact_sort_by_key(|lifetime| {
            let connected_at = lifetime.first_connected_at.unwrap_or(u32::MAX);
            (lifetime.created_by, connected_at, lifetime.session)
        });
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
        let conns = connections_of_lost_calls(history);
        for (session_index, session) in history.sessions.iter().enumerate() {
            let mut last_update = Zxid::ZERO;
            let session_start = self.unanswered.len();
            for at in &session.invoked_calls {
                let call = &history.calls[*at as usize];
                if !call.is_update() {
                    continue;
                }
                if call.is_definite() {
                    for unanswered in &mut self.unanswered[session_start..] {
                        unanswered.session_moved |= unanswered.conn != call.conn;
                        unanswered.before_zxid = unanswered.before_zxid.min(call.zxid);
                    }
                    last_update = last_update.max(call.zxid);
                    continue;
                }
                if call.outcome() == Outcome::Unsent {
                    continue;
                }
                let refused = call.is_refused();
                self.unanswered.push(UnansweredUpdate {
                    call: *at,
                    session_index: session_index as u32,
                    after_zxid: newest_at_invocation[*at as usize].max(if refused {
                        Zxid::ZERO
                    } else {
                        last_update
                    }),
                    before_zxid: Zxid::NO_STATE,
                    conn: conns.get(at).copied().unwrap_or(call.conn),
                    session_moved: false,
                    refused,
                    previous: None,
                    session_end: 0,
                    lifetime_index: None,
                });
            }
        }
    }

    /// Sets `previous`, `session_end` and `lifetime_index` of each unanswered update. Their `conn`
    /// fields must already be set.
    pub(super) fn link_unanswered(&mut self, history: &History<'_>) {
        let lifetimes = (0..).zip(&self.lifetimes);
        let lifetime_indexes: Lookup<SessionId, u32> = lifetimes
            .map(|(at, lifetime)| (lifetime.session, at))
            .collect();
        let mut session_start = 0;
        for session_updates in self
            .unanswered
            .chunk_by_mut(|one, other| one.session_index == other.session_index)
        {
            let session_end = session_start + session_updates.len() as u32;
            // For each connection, the index of its last update so far that was not refused.
            let mut last_by_conn: Lookup<u32, u32> = Lookup::new();
            for (at, unanswered) in (session_start..).zip(session_updates) {
                unanswered.session_end = session_end;
                let session = history.calls[unanswered.call as usize].session;
                unanswered.lifetime_index = lifetime_indexes.get(&session).copied();
                unanswered.previous = last_by_conn.get(&unanswered.conn).copied();
                if !unanswered.refused {
                    last_by_conn.insert(unanswered.conn, at);
                }
            }
            session_start = session_end;
        }
    }

    /// The positions at which `zxid` can have been committed: after all updates with lower zxids
    /// were invoked, and before any client observed `zxid`.
    pub fn commit_interval(&self, zxid: Zxid) -> RangeInclusive<u32> {
        let split = self
            .commit_bounds
            .partition_point(|bound| bound.zxid < zxid);
        let (earlier, later) = self.commit_bounds.split_at(split);
        let start = earlier.last().map_or(0, |bound| bound.invoked_by);
        let end = later.first().map_or(u32::MAX, |bound| bound.first_seen_at);
        start..=end
    }

    /// The changes observed at `zxid`. Empty unless `zxid` is a gap.
    pub fn gap_changes_at(&self, zxid: Zxid) -> &[ObservedChange] {
        changes_at(&self.gap_changes, zxid)
    }

    /// Whether a gap later than `after` and no later than `through` has a change that satisfies
    /// `is_match`. Examines only a limited number of changes, all in the epoch of `after`.
    pub fn has_gap_change_between(
        &self,
        after: Zxid,
        through: Zxid,
        is_match: impl Fn(&ObservedChange) -> bool,
    ) -> bool {
        const CHANGES_EXAMINED_MAX: usize = 64;
        let start = self
            .gap_changes
            .partition_point(|change| change.zxid <= after);
        self.gap_changes[start..]
            .iter()
            .take(CHANGES_EXAMINED_MAX)
            .take_while(|change| change.zxid <= through && change.zxid.epoch() == after.epoch())
            .any(is_match)
    }

    /// The changes that watch events report for `zxid`. Empty if `zxid` is a gap.
    pub fn notified_at(&self, zxid: Zxid) -> &[ObservedChange] {
        changes_at(&self.notified_changes, zxid)
    }
}

/// Appends a change to `changes`, unless one of the last few entries equals it. Most `Stat`s repeat
/// a recent change, so this cheap test removes most duplicates.
fn add_change(changes: &mut Vec<ObservedChange>, zxid: Zxid, kind: WatchKind, path: &ZPath) {
    const ENTRIES_COMPARED: usize = 8;
    let is_duplicate = |change: &ObservedChange| {
        change.zxid == zxid && change.kind == kind && change.path == *path
    };
    if !changes
        .iter()
        .rev()
        .take(ENTRIES_COMPARED)
        .any(is_duplicate)
    {
        let path = path.clone();
        changes.push(ObservedChange { zxid, kind, path });
    }
}

/// Computes `Constraints::sessionless_intervals`. `from_start` is as for `Constraints::new`.
fn sessionless_intervals(history: &History<'_>, from_start: bool) -> Vec<RangeInclusive<u32>> {
    let mut intervals = Vec::new();
    // For each client, the position since which it has had no session, or `None` while it has one.
    let mut sessionless_since: Lookup<u32, Option<u32>> = Lookup::new();
    for (position, event) in (0u32..).zip(history.events) {
        let HistoryKind::Session { change } = &event.kind else {
            continue;
        };
        let since = sessionless_since
            .entry(event.process.0)
            .or_insert(from_start.then_some(0));
        match change {
            SessionChange::Connected { .. } => {
                if let Some(start) = since.take() {
                    intervals.push(start..=position);
                }
            }
            SessionChange::Expired => *since = Some(position),
            _ => {}
        }
    }
    // A client that never connects again may still cause a session to be created.
    let open_starts = sessionless_since
        .into_order()
        .filter_map(|(_, since)| since);
    intervals.extend(open_starts.map(|start| start..=u32::MAX));
    intervals
}

/// Computes `Constraints::commit_bounds` from the responses and notifications.
fn commit_bounds(history: &History<'_>) -> Vec<CommitBound> {
    let of_responses = history
        .answered
        .iter()
        .map(|at| &history.calls[*at as usize])
        .filter(|call| call.zxid != Zxid::NO_STATE)
        .map(|call| CommitBound {
            zxid: call.zxid,
            invoked_by: if call.is_update() { call.invoked } else { 0 },
            first_seen_at: call.done,
        });
    let of_notifications = history.notifications().filter_map(|(at, event)| {
        Some(CommitBound {
            zxid: revealed_zxid(event)?,
            invoked_by: 0,
            first_seen_at: at as u32,
        })
    });
    let mut bounds: Vec<CommitBound> = of_responses.chain(of_notifications).collect();
    bounds.compact_sort();
    // Transactions commit in zxid order, so each bound also tightens its neighbors.
    let mut latest_invocation = 0;
    for bound in &mut bounds {
        latest_invocation = bound.invoked_by.max(latest_invocation);
        bound.invoked_by = latest_invocation;
    }
    let mut earliest_observation = u32::MAX;
    for bound in bounds.iter_mut().rev() {
        earliest_observation = bound.first_seen_at.min(earliest_observation);
        bound.first_seen_at = earliest_observation;
    }
    bounds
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
fn read_only_sessions(history: &History<'_>) -> LookupSet<SessionId> {
    let creations = history.events.iter().filter(|event| {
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
    creations.map(|event| event.session).collect()
}

/// The entries of `changes` at `zxid`. `changes` must be sorted by zxid.
fn changes_at(changes: &[ObservedChange], zxid: Zxid) -> &[ObservedChange] {
    let start = changes.partition_point(|change| change.zxid < zxid);
    let end = changes.partition_point(|change| change.zxid <= zxid);
    &changes[start..end]
}

/// The connection number of each call that lost its response, by call index. It is the client's
/// connection at the time when the loss was reported.
fn connections_of_lost_calls(history: &History<'_>) -> Lookup<u32, u32> {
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
    let lifetimes = constraints
        .lifetimes
        .iter()
        .map(|lifetime| lifetime.session);
    let all: BTreeSet<SessionId> = sessions.chain(lifetimes).collect();
    all.into_iter().collect()
}
