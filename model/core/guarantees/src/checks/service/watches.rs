//! Watches: each watch yields one event for the first change after it was set, before the client
//! sees the new data.
//!
//! A read at zxid `z0` sets a data watch (`getData`, `exists`) or a child watch (`getChildren`).
//! The watch is *due* at the first transaction after `z0` that triggers it. For each client:
//!
//! 1. Each event belongs to an active watch. The event reports the due change and its zxid, and
//!    consumes the watch.
//! 2. The event arrives before any reply at or after the due zxid, including the reply to the
//!    client's own write.
//! 3. Events arrive in zxid order.
//! 4. If the run ended with a fault-free period (`Options::quiet_end`), no connected client is
//!    still waiting for a due event.
//!
//! # Reconnecting
//!
//! Watches belong to a connection. After reconnecting, the client re-registers them with `r`, the
//! zxid of its last reply. Let `s` be the server's zxid. The server sends the following *catch-up*
//! events, which have no zxid, and sets the remaining watches at `s`:
//!
//! | Watch | State at `s` | Event |
//! | --- | --- | --- |
//! | Data or child | The node is gone | Deleted |
//! | Data | Set or recreated after `r` | DataChanged |
//! | Data, on an absent node | The node exists | Created |
//! | Child | A child was created or deleted after `r` | ChildrenChanged |
//!
//! Only the state at `s` matters, so a watch on an absent node may miss a creation that is followed
//! by a deletion. External clients, which use their own client library, list their watches in one
//! or more `SetWatches` requests. They have only the listed watches on the new connection.
//!
//! Since ZooKeeper 3.9.6, a client that may not read the node at `s` gets no catch-up event except
//! Deleted. Its watch is silently consumed.
//!
//! # Other rules
//!
//! - A persistent watch (`addWatch`) reports every change to its node, in order. A recursive one
//!   reports every create, setData and delete in its subtree. Neither gets catch-up events. A
//!   change that matches several watches of a session yields one event.
//! - A client without read permission gets no event, but its one-shot watch is *silently consumed*.
//!   The client re-registers that watch after reconnecting, and may or may not get an event then.
//!   If read permission depends on an `addAuth`, the check must know that the server applied the
//!   `addAuth` before the change. An authenticated reply on the current connection with an earlier
//!   zxid proves this. Without such a reply, the event is optional.
//! - checkWatches and removeWatches succeed if and only if a matching watch exists (see `queries`).
//! - Before ZooKeeper 3.9, events have no zxid. The check matches such an event to the earliest due
//!   change with the same kind and path.
//!
//! Source: ZooKeeper's guarantees on watches; `WatchManager`, `DataTree.setWatches`;
//! ZOOKEEPER-1412.

mod catch_up;
mod client;
mod listed;
mod queries;

use crate::checks::replay::Replay;
use crate::checks::replay::history::{At, Call, History, NEVER, Step};
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::partition_near;
use crate::reference::{WatchList, watch_of};
use client::{Client, Due, Key, Kind, Watch, keys_of};
use std::cell::OnceCell;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::{
    AddWatchMode, ErrorCode, HistoryEvent, HistoryKind, Id, Op, ProcessId, Reply, SessionChange,
    SessionId, Time, WatchEvent, WatchKind, Zxid, diagnosis,
};

pub(crate) const CHECK: Check = Check {
    name: "watches",
    about: "A watch fires once, for the first change after it is set, before the client can read \
            that change.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let mut scan = Scan {
        history: &evidence.history,
        replay,
        watches_survive_reconnect: evidence.options.watches_survive_reconnect,
        events_have_zxids: evidence.options.events_name_changes,
        finding: evidence.finding(),
        now: 0,
        watch_count: 0,
        event_count: 0,
        since: evidence.since,
        wrong_reads: LookupSet::new(),
        credentials: Lookup::new(),
        restoration_ends: OnceCell::new(),
    };
    let wrong_reads = replay.wrong_reads.iter().filter_map(|read| read.call);
    scan.wrong_reads.extend(wrong_reads);
    let history = &evidence.history;
    let processes = history.clients().iter();
    let mut clients: Vec<Client<'_>> = processes.map(|process| Client::new(*process)).collect();
    for (at, step) in history.steps() {
        scan.now = at;
        match step {
            Step::Done(at) => {
                let call = &history.calls[at as usize];
                if call.is_definite() {
                    scan.on_reply(&mut clients[call.client as usize], call, at as usize);
                }
            }
            Step::Event(event) => {
                scan.on_notification(&mut clients[history.client(event.process)], event);
            }
        }
    }
    if evidence.options.quiet_end {
        let end = evidence.history.time(NEVER);
        for client in &clients {
            scan.report_lost_events(client, end);
        }
    }
    let Scan {
        finding,
        watch_count,
        event_count,
        ..
    } = scan;
    Ok(finding.with_detail(format!("{watch_count} watches set, {event_count} events")))
}

/// Whether a client's permissions let it receive an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Visibility {
    Yes,
    /// The client needs an identity from an `addAuth`, which may not have taken effect in time.
    Maybe,
    No,
}

/// The state of the single pass over the history that checks all clients' watches.
struct Scan<'r, 'a> {
    history: &'r History<'a>,
    replay: &'r Replay<'a>,
    /// Whether clients re-register their watches on a new connection.
    watches_survive_reconnect: bool,
    /// Whether events carry the triggering zxid.
    events_have_zxids: bool,
    finding: Finding,
    /// The history position of the event that the scan is handling.
    now: At,
    /// The number of watches that clients set.
    watch_count: u64,
    /// The number of watch events that clients received.
    event_count: u64,
    /// Violations before this time are ignored. The scan then treats the watches involved as
    /// uncertain: they may or may not be set.
    since: Time,
    /// The call indexes of the reads whose responses contradict the model.
    wrong_reads: LookupSet<u32>,
    /// For each client that has authenticated, the successive identity sets of its current
    /// connection. Each set is larger than the previous set, and is paired with the zxid of the
    /// first reply for which the set was in effect.
    credentials: Lookup<ProcessId, Vec<(Zxid, &'r [Id])>>,
    /// Built on first use, because only events without a zxid need it.
    restoration_ends: OnceCell<listed::RestorationEnds>,
}

impl<'a> Scan<'_, 'a> {
    /// Handles a watch event or a change of the client's session.
    fn on_notification(&mut self, client: &mut Client<'a>, event: &'a HistoryEvent) {
        match &event.kind {
            HistoryKind::Watch {
                zxid,
                event: watch_event,
                ..
            } => {
                self.event_count += 1;
                self.finding.examined += 1;
                // An event without a zxid is normally a catch-up event. If clients never restore
                // watches, or if the servers omit zxids (before 3.9), first try to match the event
                // to a due change as a regular event.
                let zxid = match zxid {
                    None if !(self.watches_survive_reconnect && self.events_have_zxids) => self
                        .due_for(client, watch_event)
                        .filter(|due| !self.is_catch_up(client, watch_event, *due)),
                    zxid => *zxid,
                };
                match zxid {
                    Some(zxid) => self.check_event(client, zxid, watch_event, event),
                    None if client.pending_set_watches.is_empty() => {
                        self.on_catch_up_event(client, watch_event, event)
                    }
                    None => self.on_listed_watch_event(client, watch_event, event),
                }
            }
            HistoryKind::Session { change } => match change {
                SessionChange::Connected {
                    reattached,
                    read_only,
                    ..
                } => {
                    let provisional = *read_only && !reattached;
                    self.on_connected(client, event.session, provisional);
                }
                SessionChange::WatchesNamed(watches) => self.on_watches_named(client, watches),
                SessionChange::WatchesSet { relative, zxid, .. } => {
                    match client.pending_set_watches.pop_front() {
                        None => self.check_restored_watches(client, *relative, *zxid, event),
                        Some(request) => {
                            self.check_listed_watches(client, request, (*relative, *zxid), event)
                        }
                    }
                }
                SessionChange::Disconnected => client.detach(),
                SessionChange::Expired | SessionChange::AuthFailed | SessionChange::Closed => {
                    client.clear_watches();
                }
            },
            _ => {}
        }
    }

    /// Handles a new connection, and discards the client's watches unless they carry over.
    /// `provisional` is whether a read-only server has just created the session.
    fn on_connected(&mut self, client: &mut Client<'a>, session: SessionId, provisional: bool) {
        client.detach();
        self.credentials.remove(&client.process);
        // Watches belong to their session, except that those of a session created by a read-only
        // server carry over to the next session.
        let keeps_watches = session == client.session || client.provisional;
        if !keeps_watches || !self.watches_survive_reconnect {
            client.clear_watches();
        }
        client.provisional = provisional;
        client.session = session;
        client.is_new_connection = true;
    }

    /// Checks that all due events preceded the reply to `call`, and then applies the call's effect
    /// on the client's watches. `index` is the call's index in the history.
    fn on_reply(&mut self, client: &mut Client<'a>, call: &Call<'a>, index: usize) {
        let at = self.history.time(self.now);
        if client.detached && !client.active.is_empty() {
            let (key, watch) = client
                .active
                .first_key_value()
                .expect("the client has an active watch");
            self.finding
                .fail_with_events(at, &[watch.set_at, self.now], || {
                    let (process, path) = (client.process.0, self.replay.path(key.1));
                    let others = match client.active.len() - 1 {
                        0 => String::new(),
                        others => format!(" (and {others} more)"),
                    };
                    diagnosis!(
                        ReplyBeforeWatchesSet,
                        "client {process} received a reply on a new connection before its watch on \
                     {path}{others} was restored"
                    )
                    .about((ProcessId(process), path))
                });
            client.clear_watches();
        }
        client.detached = false;
        self.report_late_events(client, call.zxid, true, at);
        self.record_credentials(client.process, call);
        // `Replay::watch_requests` holds the one-shot watch that each read requests, if any.
        if let Some(requested) = self.replay.watch_requests[index] {
            let key = (Kind::OneShot(requested.list), requested.path_index);
            if at < self.since && self.wrong_reads.contains(&(index as u32)) {
                client.uncertain.insert(key);
                return;
            }
            match call.observed() {
                Some(Ok(_)) => self.add_watch(client, key, true, call.zxid),
                Some(Err(ErrorCode::NoNode)) if requested.applies_if_absent => {
                    self.add_watch(client, key, false, call.zxid);
                }
                _ => {}
            }
        } else if call.watches() {
            if let Op::CheckWatches { path, kind } | Op::RemoveWatches { path, kind } = call.op() {
                self.check_watch_query(client, (path, *kind), call);
            }
            self.apply_watch_request(client, call.op(), call.observed(), call.zxid);
        }
    }

    /// Records the identities that the client's connection had when it served `call`.
    fn record_credentials(&mut self, process: ProcessId, call: &Call<'a>) {
        let history = self.history;
        if !history.has_authenticated(call) || !call.has_state_zxid() {
            return;
        }
        let (ids, _) = history.identities(call);
        let known = self.credentials.entry(process).or_default();
        if known.last().is_none_or(|(_, last)| last.len() < ids.len()) {
            known.push((call.zxid, ids));
        }
    }

    /// Adds or removes the watches that `op` specifies, unless `observed` is an error that prevents
    /// the change.
    fn apply_watch_request(
        &mut self,
        client: &mut Client<'a>,
        op: &'a Op,
        observed: Option<Result<&'a Reply, ErrorCode>>,
        zxid: Zxid,
    ) {
        let present = match observed {
            Some(Ok(_)) => true,
            // An absent node can be watched, but an unreadable one cannot.
            Some(Err(ErrorCode::NoNode)) => false,
            _ => return,
        };
        let (kind, path) = match (op, observed) {
            (Op::AddWatch { path, mode }, _) if present => match mode {
                AddWatchMode::Persistent => (Kind::Persistent, path),
                AddWatchMode::PersistentRecursive => (Kind::Recursive, path),
            },
            (Op::RemoveWatches { path, kind }, _) if present => {
                if let Some(path_index) = self.replay.path_index(path) {
                    client.remove(path_index, *kind);
                }
                return;
            }
            _ => match watch_of(op, present) {
                Some((list, path)) => (Kind::OneShot(list), path),
                None => return,
            },
        };
        let path_index = self.replay.path_index(path);
        let key = (
            kind,
            path_index.expect("the replay tracks every watched path"),
        );
        self.add_watch(client, key, present, zxid);
    }

    /// Sets a watch at `zxid`, unless the client already has it. `present` is whether the node
    /// exists.
    fn add_watch(&mut self, client: &mut Client<'a>, key: Key, present: bool, zxid: Zxid) {
        if client.active.contains_key(&key) {
            return;
        }
        self.watch_count += 1;
        self.finding.examined += 1;
        let mut watch = Watch {
            since: zxid,
            present,
            set_at: self.now,
            search_hints: [0; 2],
            due: Vec::new(),
        };
        self.update_due_changes(key, zxid, client.process, &mut watch);
        client.arm(key, watch);
    }

    /// Reports and removes the watches that were due before `zxid`. If `zxid` comes from a reply
    /// (`is_reply`), the watches that were due at `zxid` are late too.
    fn report_late_events(
        &mut self,
        client: &mut Client<'a>,
        zxid: Zxid,
        is_reply: bool,
        at: Time,
    ) {
        let process = client.process;
        while let Some((change, key)) = client.due.first().copied() {
            let due = change.zxid;
            if due > zxid || (due == zxid && !is_reply) {
                return;
            }
            // The client may lack read permission, so the server may have sent no event.
            if self.visibility(change, process) != Visibility::Yes {
                match key.0 {
                    Kind::OneShot(_) => {
                        client.disarm(key);
                        client.silently_consumed.insert(key, false);
                    }
                    Kind::Persistent | Kind::Recursive => self.rearm(client, key, change),
                }
                continue;
            }
            let watch = client.disarm(key).expect("a due watch is registered");
            if at < self.since {
                client.uncertain.insert(key);
            }
            let what = if is_reply { "a reply" } else { "an event" };
            let about = self.evidence_positions(watch.set_at, Some(due));
            self.finding.fail_with_events(at, &about, || {
                diagnosis!(
                    EventLate,
                    "client {} received {what} at zxid {zxid} before the event for transaction \
                     {due} on {}, which its watch from {} requires",
                    process.0,
                    self.replay.path(key.1),
                    watch.since
                )
                .about((process, zxid, due, self.replay.path(key.1), watch.since))
                .with("after", if is_reply { "reply" } else { "event" })
            });
        }
    }

    /// The history positions to cite for a violation: `set_at`, where the watch was set, the
    /// request that caused the transaction `change`, and the current event.
    fn evidence_positions(&self, set_at: At, change: Option<Zxid>) -> Vec<At> {
        let cause = change.and_then(|zxid| self.replay.author(self.history, zxid));
        let mut about = vec![set_at];
        about.extend(cause.map(|call| call.invoked));
        about.push(self.now);
        about
    }

    /// Reports a lost event for each change that is still due at the end of the run.
    fn report_lost_events(&mut self, client: &Client<'a>, end: Time) {
        let process = client.process;
        if client.detached {
            return;
        }
        for (due, key) in &client.due {
            if self.visibility(*due, process) != Visibility::Yes {
                continue;
            }
            let set_at = client
                .active
                .get(key)
                .map_or(self.now, |watch| watch.set_at);
            let about = self.evidence_positions(set_at, Some(due.zxid));
            self.finding.fail_with_events(end, &about, || {
                diagnosis!(
                    EventLost,
                    "client {} never received the watch event for transaction {} on {}",
                    process.0,
                    due.zxid,
                    self.replay.path(key.1)
                )
                .about((process, due.zxid, self.replay.path(key.1)))
            });
        }
    }

    /// Checks that a watch was due to report `watch_event` at `zxid`, and then consumes or advances
    /// every such watch.
    fn check_event(
        &mut self,
        client: &mut Client<'a>,
        zxid: Zxid,
        watch_event: &'a WatchEvent,
        history_event: &HistoryEvent,
    ) {
        self.report_late_events(client, zxid, false, history_event.time);
        let fired = &self.replay.fired;
        let from = Due {
            zxid,
            trigger_index: 0,
        };
        let to = Due {
            zxid,
            trigger_index: u32::MAX,
        };
        let due_at_zxid = client
            .due
            .range((from, (Kind::OneShot(WatchList::Data), 0))..);
        let due_at_zxid = due_at_zxid.take_while(|(due, _)| *due <= to);
        let is_match = |due: &Due| {
            let fired = &fired[due.trigger_index as usize];
            fired.kind == watch_event.kind
                && fired.path == watch_event.path
                && fired.guard.as_ref().is_none_or(|acl| {
                    let mut sets = self
                        .history
                        .identities_before(history_event.process, self.now);
                    sets.any(|ids| self.history.may_read(acl, ids))
                })
        };
        let first = due_at_zxid.clone().map(|(due, _)| *due).find(is_match);
        let Some(due) = first.filter(|_| !client.detached) else {
            let mut keys = keys_of(self.replay, watch_event);
            if keys.any(|key| client.silently_consumed.get(&key) == Some(&true)) {
                self.clear_silently_consumed(client, watch_event);
                return;
            }
            if client.consume_uncertain_watches(self.replay, watch_event) {
                return;
            }
            self.report_unexpected_event(client, Some(zxid), watch_event, history_event);
            // After an unexpected event, the state of the matching watches is unknown.
            for key in keys_of(self.replay, watch_event) {
                client.disarm(key);
            }
            return;
        };
        let keys: Vec<Key> = due_at_zxid
            .filter(|(other, _)| *other == due)
            .map(|(_, key)| *key)
            .collect();
        self.clear_silently_consumed(client, watch_event);
        for key in keys {
            match key.0 {
                Kind::OneShot(_) => drop(client.disarm(key)),
                Kind::Persistent | Kind::Recursive => self.rearm(client, key, due),
            }
        }
    }

    /// The zxid of the earliest due change with the same kind and path as `event`, if any. Used for
    /// events that carry no zxid.
    fn due_for(&self, client: &Client<'a>, event: &WatchEvent) -> Option<Zxid> {
        let matches_event = |due: &Due| {
            let fired = &self.replay.fired[due.trigger_index as usize];
            fired.kind == event.kind && fired.path == event.path
        };
        let mut due = client.due.iter().filter(|_| !client.detached);
        due.find(|(due, _)| matches_event(due))
            .map(|(due, _)| due.zxid)
    }

    /// Clears the silently consumed watches that `event` matches.
    fn clear_silently_consumed(&self, client: &mut Client<'a>, event: &WatchEvent) {
        if client.silently_consumed.is_empty() {
            return;
        }
        for key in keys_of(self.replay, event) {
            client.silently_consumed.remove(&key);
        }
    }

    /// Advances a persistent watch past the change `due`.
    fn rearm(&self, client: &mut Client<'a>, key: Key, due: Due) {
        client.due.remove(&(due, key));
        let watch = client
            .active
            .get_mut(&key)
            .expect("a due watch is registered");
        watch.due.retain(|other| *other != due);
        if watch.due.is_empty() {
            self.update_due_changes(key, due.zxid, client.process, watch);
            let next = watch.due.iter().map(|due| (*due, key));
            client.due.extend(next);
        }
    }

    /// Whether the node's ACL lets `process` receive the event for the change `due`.
    fn visibility(&self, due: Due, process: ProcessId) -> Visibility {
        match &self.replay.fired[due.trigger_index as usize].guard {
            None => Visibility::Yes,
            Some(acl)
                if !self
                    .history
                    .may_read(acl, self.history.all_identities(process)) =>
            {
                Visibility::No
            }
            Some(acl)
                if self
                    .history
                    .may_read(acl, self.history.identities_without_auth(process)) =>
            {
                Visibility::Yes
            }
            Some(acl) => {
                let mut known = self.credentials.get(&process).into_iter().flatten();
                match known.any(|(since, ids)| *since < due.zxid && self.history.may_read(acl, ids))
                {
                    true => Visibility::Yes,
                    false => Visibility::Maybe,
                }
            }
        }
    }

    /// Reports that no watch was due to report `watch_event`.
    fn report_unexpected_event(
        &mut self,
        client: &Client<'a>,
        zxid: Option<Zxid>,
        watch_event: &WatchEvent,
        history_event: &HistoryEvent,
    ) {
        let watch = keys_of(self.replay, watch_event).find_map(|key| client.active.get(&key));
        let about = self.evidence_positions(watch.map_or(self.now, |watch| watch.set_at), zxid);
        self.finding
            .fail_with_events(history_event.time, &about, || {
                let active_watch =
                    keys_of(self.replay, watch_event).find_map(|key| client.active.get(&key));
                let (watch, reason) = match (active_watch, client.detached) {
                    (None, _) => (
                        "none".to_owned(),
                        "no watch was set on that path".to_owned(),
                    ),
                    (Some(_), true) if zxid.is_some() => (
                        "detached".to_owned(),
                        "its watches were not restored yet".to_owned(),
                    ),
                    (Some(watch), _) => match watch.due.first() {
                        Some(due) => {
                            let kind = self.replay.fired[due.trigger_index as usize].kind;
                            (
                                kind.to_string(),
                                format!("its watch should have fired at {} with {kind}", due.zxid),
                            )
                        }
                        None => ("idle".to_owned(), "the node did not change".to_owned()),
                    },
                };
                let attached = active_watch.filter(|_| !client.detached || zxid.is_none());
                let missed = attached
                    .and_then(|watch| watch.due.first())
                    .map(|due| due.zxid);
                let zxid_text = zxid.map_or("without a zxid".to_owned(), |zxid| {
                    format!("at zxid {zxid}")
                });
                diagnosis!(
                    UnexpectedEvent,
                    "client {} received {} for {} {zxid_text}, but {reason}",
                    history_event.process.0,
                    watch_event.kind,
                    watch_event.path
                )
                .about((history_event.process, &watch_event.path, zxid, missed))
                .with("event", watch_event.kind)
                .with("watch", watch)
                .with("zxid", if zxid.is_some() { "known" } else { "none" })
            });
    }

    /// Sets the watch's due changes to its first trigger after `zxid`. For a persistent watch, also
    /// adds the other triggers of the same transaction.
    fn update_due_changes(&self, key: Key, zxid: Zxid, process: ProcessId, watch: &mut Watch) {
        let Watch {
            due, search_hints, ..
        } = watch;
        due.clear();
        due.extend(self.first_trigger_after(key, Due::after_txn(zxid), process, search_hints));
        let is_persistent = !matches!(key.0, Kind::OneShot(_));
        while let Some(last) = due.last().copied().filter(|last| {
            let next = self.replay.fired.get(last.trigger_index as usize + 1);
            is_persistent && next.is_some_and(|next| next.zxid == last.zxid)
        }) {
            match self
                .first_trigger_after(key, last, process, search_hints)
                .filter(|next| next.zxid == last.zxid)
            {
                Some(next) => due.push(next),
                None => break,
            }
        }
    }

    /// The first change after `after` that triggers the watch, if any. A persistent watch skips
    /// changes that the client may not read. `search_hints` caches the last search position.
    fn first_trigger_after(
        &self,
        (kind, path_index): Key,
        after: Due,
        process: ProcessId,
        search_hints: &mut [usize; 2],
    ) -> Option<Due> {
        let (_, triggers) = &self.replay.triggers[path_index as usize];
        let is_after = |zxid: Zxid, trigger_index: u32| {
            Due {
                zxid,
                trigger_index,
            } > after
        };
        let first = |triggers: &[(Zxid, WatchKind, u32)], hint: &mut usize| {
            let is_before = |(zxid, _, trigger_index): &(Zxid, WatchKind, u32)| {
                !is_after(*zxid, *trigger_index)
            };
            let at = partition_near(triggers, *hint, is_before);
            *hint = at;
            let is_visible = |(zxid, _, trigger_index): &&(Zxid, WatchKind, u32)| {
                let due = Due {
                    zxid: *zxid,
                    trigger_index: *trigger_index,
                };
                matches!(kind, Kind::OneShot(_)) || self.visibility(due, process) != Visibility::No
            };
            let (zxid, _, trigger_index) = *triggers[at..].iter().find(is_visible)?;
            Some(Due {
                zxid,
                trigger_index,
            })
        };
        match kind {
            Kind::OneShot(list) => first(triggers.of(list), &mut search_hints[0]),
            Kind::Persistent => {
                let data = first(&triggers.data, &mut search_hints[0]);
                let child = first(&triggers.child, &mut search_hints[1]);
                data.into_iter().chain(child).min()
            }
            Kind::Recursive => first(&triggers.within, &mut search_hints[0]),
        }
    }
}

#[cfg(test)]
mod tests;
