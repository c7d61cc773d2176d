//! Indexes a history for the checks: pairs each request with its outcome, groups these *calls* by
//! session, and tracks each client's authenticated identities.
//!
//! A *position* is an index into the history's events. A call is *definite* if a server computed
//! its response from the tree.

pub use super::call::{At, Call, NEVER, Outcome, StatSummary};
use super::index::{ById, Clients};
use super::providers::missing_providers;
use crate::reference::start::Start;
use crate::reference::{digest, grants};
use std::sync::OnceLock;
use zabsim_collections::{Lookup, LookupSet, SortedMap};
use zabsim_types::access::AccessControl;
use zabsim_types::authentication::verified_identity;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{
    Acl, CallId, HistoryEvent, HistoryKind, Id, Op, Perms, ProcessId, RecipeStep, SessionChange,
    SessionId, Time, Xid, Zxid, diagnosis,
};

/// An outcome or notification that a client received.
#[derive(Clone, Copy, Debug)]
pub enum Step<'a> {
    /// The outcome of the call with this index.
    Done(u32),
    /// A session or watch event.
    Event(&'a HistoryEvent),
}

/// A recipe step, copied from its event for fast scanning.
#[derive(Clone, Copy, Debug)]
pub struct RecipeRecord {
    /// The step's position in the history.
    pub at: At,
    /// The client's index in `History::clients`.
    pub client: u32,
    /// The index of the step's path in [`History::objects`].
    pub object: u32,
    /// The step.
    pub step: RecipeStep,
}

/// A session's calls.
#[derive(Clone, Debug)]
pub struct SessionCalls {
    /// The session.
    pub session: SessionId,
    /// The indexes of the calls, in invocation order.
    pub invoked_calls: Vec<u32>,
    /// The indexes of the definite calls, in response order.
    pub answered: Vec<u32>,
}

/// An indexed history.
#[derive(Debug)]
pub struct History<'a> {
    /// The events, in order.
    pub events: &'a [HistoryEvent],
    /// All calls, in invocation order.
    pub calls: Vec<Call<'a>>,
    /// The position and the encoded `Step` of each outcome, session event and watch event.
    encoded_steps: Vec<(At, EncodedStep)>,
    /// The time of each event.
    times: Vec<Time>,
    /// The positions of session and watch events.
    notified: Vec<At>,
    /// The steps that recipes such as locks and queues reported, in order.
    pub recipes: Vec<RecipeRecord>,
    /// The positions of the events in which a process claims or releases a resource.
    pub claims: Vec<At>,
    /// The distinct paths that recipe steps name, such as locks and queues.
    pub objects: Vec<&'a str>,
    /// The index in `objects` of each path.
    object_indexes: Lookup<&'a str, u32>,
    /// The indexes of the definite calls that carry a state's zxid, in response order.
    pub answered: Vec<u32>,
    /// A summary of each `Stat` in the responses of `answered`, in response order.
    pub stat_summaries: Vec<StatSummary>,
    /// The indexes of the sync calls, in invocation order.
    pub syncs: Vec<u32>,
    /// The calls of each session. Sessions are in order of first appearance.
    pub sessions: Vec<SessionCalls>,
    /// The servers' initial tree, for use when the log must be reconstructed. `None` is an empty
    /// database.
    pub initial: Option<&'a crate::reference::InitialTree>,
    /// Whether the servers enforce ACLs, and which schemes they accept.
    pub access: AccessControl,
    /// Whether a server may lack `/zookeeper/config` (see `system_nodes.rs`).
    pub may_lack_config: bool,
    /// The identities that every connection has.
    common: Vec<Id>,
    /// The identities that the caller passed to `new`, including the addresses of individual
    /// clients. Also holds one marker identity for each authentication provider that the servers
    /// lack (see `providers.rs`).
    given: Vec<Id>,
    /// The initial identities of each client that has its own IP address, by client index. They
    /// replace `common` for that client.
    common_overrides: Lookup<u32, Vec<Id>>,
    /// The changes in each client's identities over time, by client index.
    identities: Vec<Vec<IdentitySet>>,
    /// For each client, `common` and all identities that the client ever tried to add. The list is
    /// empty if the client never called `addAuth`.
    ever_attempted: Vec<Vec<Id>>,
    /// The index in `sessions` of each session ID.
    session_indexes: Lookup<i64, u32>,
    /// The index in `calls` of each call ID.
    by_id: ById,
    clients: Clients,
    /// The zxid and position of each response that set a new highest zxid. Computed on first use.
    zxid_advances: OnceLock<Vec<(Zxid, At)>>,
}

/// A `Step` encoded in four bytes: the index of a completed call, or `NOTIFICATION` for a session
/// or watch event. The checks can thus scan steps without loading the events.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct EncodedStep(u32);

impl EncodedStep {
    const NOTIFICATION: EncodedStep = EncodedStep(u32::MAX);
}

/// The identities that a client has from a given history position until its next change.
#[derive(Clone, Debug)]
struct IdentitySet {
    /// The position at which this set took effect.
    valid_from: At,
    /// The identities that a server confirmed.
    answered: Vec<Id>,
    /// The confirmed identities, plus those whose `addAuth` got no reply.
    attempted: Vec<Id>,
}

impl<'a> History<'a> {
    /// Pairs each completion with its invocation, or returns the time and diagnosis of the first
    /// mismatch. `common` lists the identities of every connection in addition to `world:anyone`.
    /// `super_digest` is the digest identity that the servers treat as the superuser, if any.
    pub fn new(
        events: &'a [HistoryEvent],
        common: &[Id],
        super_digest: Option<&str>,
    ) -> Result<History<'a>, (Time, Diagnosis)> {
        let mut history = History {
            events,
            calls: Vec::with_capacity(events.len() / 2),
            encoded_steps: Vec::with_capacity(events.len()),
            times: Vec::with_capacity(events.len()),
            notified: Vec::with_capacity(events.len() / 2),
            recipes: Vec::new(),
            claims: Vec::new(),
            objects: Vec::new(),
            object_indexes: Lookup::default(),
            answered: Vec::with_capacity(events.len() / 2),
            stat_summaries: Vec::with_capacity(events.len() / 4),
            syncs: Vec::new(),
            sessions: Vec::new(),
            initial: None,
            access: AccessControl::default(),
            may_lack_config: false,
            common: Vec::new(),
            given: common.to_vec(),
            common_overrides: Lookup::default(),
            identities: Vec::new(),
            ever_attempted: Vec::new(),
            session_indexes: Lookup::default(),
            by_id: ById::for_history(events.len()),
            clients: Clients::default(),
            zxid_advances: OnceLock::new(),
        };
        for (at, event) in events.iter().enumerate() {
            history.times.push(event.time);
            history.index_event(at as At, event).map_err(|what| {
                (
                    event.time,
                    what.map_message(|what| format!("event {}: {what}", at + 1)),
                )
            })?;
        }
        history.fill_sessions();
        history.given.extend(missing_providers(&history.calls));
        history.fill_addresses();
        history.fill_identities(super_digest);
        Ok(history)
    }

    /// The state in which the servers started.
    pub fn start(&self) -> Start<'a> {
        let (tree, access) = (self.initial, self.access);
        Start { tree, access }
    }

    /// Removes the system nodes from `tree` that the writes show to be missing on the servers.
    pub fn adapt_system_nodes(&self, tree: &mut crate::reference::Model) {
        if self.may_lack_config && super::system_nodes::has_write_without_config(&self.calls) {
            tree.remove_config_node();
        }
    }

    /// Whether `acl` lets a client with the identities `ids` read a node.
    pub fn may_read(&self, acl: &Acl, ids: &[Id]) -> bool {
        grants(acl, Perms::READ, ids, self.access)
    }

    /// The last transaction of the initial tree, or zero if the servers started empty.
    pub fn initial_zxid(&self) -> Zxid {
        self.initial.map_or(Zxid::ZERO, |tree| tree.zxid())
    }

    /// The session and watch events, with their positions.
    pub fn notifications(&self) -> impl Iterator<Item = (usize, &'a HistoryEvent)> {
        let at = self.notified.iter().map(|at| *at as usize);
        at.map(|at| (at, &self.events[at]))
    }

    /// The recipe steps in order, each with the newest zxid in any earlier response.
    pub fn records(&self) -> impl Iterator<Item = (&RecipeRecord, Zxid)> {
        let answers = self.answered.iter();
        let mut answers = answers.map(|at| &self.calls[*at as usize]).peekable();
        let mut answered = Zxid::ZERO;
        self.recipes.iter().map(move |record| {
            while let Some(call) = answers.next_if(|call| call.done < record.at) {
                answered = answered.max(call.zxid);
            }
            (record, answered)
        })
    }

    /// The client and connection number of each read-only connection.
    pub fn read_only_connections(&self) -> LookupSet<(ProcessId, u32)> {
        let connections = self
            .notifications()
            .filter_map(|(_, event)| match event.kind {
                HistoryKind::Session {
                    change:
                        SessionChange::Connected {
                            conn,
                            read_only: true,
                            ..
                        },
                } => Some((event.process, conn)),
                _ => None,
            });
        connections.collect()
    }

    /// All outcomes, session events and watch events, with their positions.
    pub fn steps(&self) -> impl Iterator<Item = (At, Step<'a>)> {
        self.encoded_steps.iter().map(|(at, encoded)| {
            let step = match *encoded {
                EncodedStep::NOTIFICATION => Step::Event(&self.events[*at as usize]),
                EncodedStep(call) => Step::Done(call),
            };
            (*at, step)
        })
    }

    /// The index of `path` in `objects`, or `None` if no recipe step mentions it.
    pub fn object(&self, path: &str) -> Option<u32> {
        self.object_indexes.get(path).copied()
    }

    /// The index in `calls` of the call with this ID, if any.
    pub fn index(&self, id: CallId) -> Option<usize> {
        self.by_id.get(id).map(|at| at as usize)
    }

    /// The clients, in index order.
    pub fn clients(&self) -> &[ProcessId] {
        &self.clients.processes
    }

    /// The index of a client in `clients`.
    pub fn client(&self, process: ProcessId) -> usize {
        self.clients.index_of(process)
    }

    /// The index of a session in `sessions`, or `None` if it made no calls.
    pub fn session_index(&self, session: SessionId) -> Option<usize> {
        self.session_indexes
            .get(&session.0)
            .map(|session_index| *session_index as usize)
    }

    /// The time of the event at `at`. `NEVER` maps to the end of the history.
    pub fn time(&self, at: At) -> Time {
        let time = self.times.get(at as usize).or(self.times.last());
        time.copied().unwrap_or(Time::ZERO)
    }

    /// The time of the first response whose zxid is at least `zxid`, or the end of the history if
    /// there is none.
    pub fn seen(&self, zxid: Zxid) -> Time {
        let zxid_advances = self.zxid_advances.get_or_init(|| {
            let mut zxid_advances: Vec<(Zxid, At)> = Vec::new();
            for at in &self.answered {
                let call = &self.calls[*at as usize];
                if zxid_advances
                    .last()
                    .is_none_or(|(newest, _)| *newest < call.zxid)
                {
                    zxid_advances.push((call.zxid, call.done));
                }
            }
            zxid_advances
        });
        let first = zxid_advances.partition_point(|(newest, _)| *newest < zxid);
        self.time(zxid_advances.get(first).map_or(NEVER, |(_, at)| *at))
    }

    /// The time of each event.
    pub fn times(&self) -> &[Time] {
        &self.times
    }

    /// Adds the event at position `at` to the index. Fails if the event reuses a call ID or
    /// completes no pending call of its client.
    fn index_event(&mut self, at: At, event: &'a HistoryEvent) -> Result<(), Diagnosis> {
        let client = match event.kind {
            // A claim's holder need not be a client.
            HistoryKind::Claim(_) => 0,
            _ => self.clients.index_or_insert(event.process),
        };
        match &event.kind {
            HistoryKind::Invoke { id, request } => {
                let index = self.calls.len() as u32;
                if !self.by_id.insert(*id, index) {
                    return Err(diagnosis!(
                        InvokedTwice,
                        "call {} is invoked a second time",
                        id.0
                    ));
                }
                let call = Call::new(event, request, at, client);
                if call.is_sync() {
                    self.syncs.push(index);
                }
                self.calls.push(call);
            }
            HistoryKind::Ok {
                id,
                zxid,
                xid,
                conn,
                result,
            } => {
                let outcome = Outcome::of_reply(result);
                self.complete((at, event, client), *id, outcome, (*zxid, *conn, *xid))?;
            }
            HistoryKind::Fail {
                id,
                zxid,
                xid,
                conn,
                error,
            } => {
                let outcome = Outcome::of_error(*error);
                self.complete((at, event, client), *id, outcome, (*zxid, *conn, *xid))?;
            }
            HistoryKind::Info { id, sent, xid, .. } => {
                let outcome = if *sent {
                    Outcome::Unknown
                } else {
                    Outcome::Unsent
                };
                let header = (Zxid::ZERO, 0, xid.unwrap_or_default());
                self.complete((at, event, client), *id, outcome, header)?;
            }
            HistoryKind::Watch { .. } | HistoryKind::Session { .. } => {
                self.encoded_steps.push((at, EncodedStep::NOTIFICATION));
                self.notified.push(at);
            }
            HistoryKind::Recipe(recipe) => {
                let next = self.objects.len() as u32;
                let object = *self.object_indexes.entry(&recipe.object).or_insert(next);
                if object == next {
                    self.objects.push(&recipe.object);
                }
                self.recipes.push(RecipeRecord {
                    at,
                    client,
                    object,
                    step: recipe.step,
                });
            }
            HistoryKind::Claim(_) => self.claims.push(at),
        }
        Ok(())
    }

    /// Records the outcome of call `id`. `header` is the reply's zxid, connection number and xid.
    /// Fails if `client` has no pending call with this ID.
    fn complete(
        &mut self,
        (at, event, client): (At, &HistoryEvent, u32),
        id: CallId,
        outcome: Outcome<'a>,
        header: (Zxid, u32, Xid),
    ) -> Result<(), Diagnosis> {
        let Some(index) = self.by_id.get(id) else {
            return Err(diagnosis!(
                CompletedWithoutInvocation,
                "call {} ends but was never invoked",
                id.0
            ));
        };
        self.encoded_steps.push((at, EncodedStep(index)));
        let call = &mut self.calls[index as usize];
        if call.done != NEVER {
            return Err(diagnosis!(
                CompletedTwice,
                "call {} ends a second time",
                id.0
            ));
        }
        if call.client != client {
            let (invoker, completer) = (call.process().0, event.process.0);
            return Err(diagnosis!(
                CompletedByOtherClient,
                "call {} of client {invoker} ends at client {completer}",
                id.0
            )
            .about((ProcessId(invoker), ProcessId(completer))));
        }
        call.end(at, event.session, outcome, header);
        if call.has_state_zxid() {
            self.answered.push(index);
            if let Some(stat) = call.stat() {
                self.stat_summaries.push(StatSummary {
                    call: index,
                    newest: stat.czxid.max(stat.mzxid).max(stat.pzxid),
                    owner: stat.ephemeral_owner,
                });
            }
        }
        Ok(())
    }

    /// Returns the smallest and the largest set of identities with which a call may have executed.
    /// The smallest set counts the confirmed `addAuth` calls that were invoked before this call.
    /// The largest set counts all `addAuth` calls that were attempted before this call's response.
    ///
    /// The sets can differ because an `addAuth` may overtake earlier requests, and an `addAuth`
    /// without a reply may or may not have executed. Identities survive a reconnect, because
    /// clients authenticate again on each connection.
    pub fn identities(&self, call: &Call<'_>) -> (&[Id], &[Id]) {
        let early = self.identities_at(call, call.invoked);
        let late = self.identities_at(call, call.done);
        (
            early.map_or(self.base_identities(call.client), |auth_state| {
                &auth_state.answered
            }),
            late.map_or(self.base_identities(call.client), |auth_state| {
                &auth_state.attempted
            }),
        )
    }

    /// Whether the call's client attempted an `addAuth` before it invoked the call.
    pub fn has_authenticated(&self, call: &Call<'_>) -> bool {
        self.identities_at(call, call.invoked).is_some()
    }

    /// The identities of a call that got no reply. They include the identity of every earlier
    /// `addAuth` of its client, even an unconfirmed one. If the call executed, so did those
    /// `addAuth` calls: servers execute a connection's requests in order, and the client
    /// authenticates again on each new connection.
    pub fn identities_of_unanswered(&self, call: &Call<'_>) -> &[Id] {
        let auth_state = self.identities_at(call, call.invoked);
        auth_state.map_or(self.base_identities(call.client), |auth_state| {
            &auth_state.attempted
        })
    }

    /// The identities of the call's client at position `at`, or `None` if it has added none.
    fn identities_at(&self, call: &Call<'_>, at: At) -> Option<&IdentitySet> {
        let auth_state = &self.identities[call.client as usize];
        let count = auth_state.partition_point(|auth_state| auth_state.valid_from < at);
        auth_state[..count].last()
    }

    /// The identities of every connection.
    pub fn common(&self) -> &[Id] {
        &self.common
    }

    /// The identities that were passed to [`History::new`], plus a marker for each authentication
    /// provider that the servers lack.
    pub fn given_identities(&self) -> &[Id] {
        &self.given
    }

    /// The identities that a client has without authenticating.
    pub fn identities_without_auth(&self, process: ProcessId) -> &[Id] {
        self.base_identities(self.client(process) as u32)
    }

    /// Like `identities_without_auth`, by client index.
    fn base_identities(&self, client: u32) -> &[Id] {
        self.common_overrides.get(&client).unwrap_or(&self.common)
    }

    /// Splits `given` into `common` and, for clients with their own address, `common_overrides`.
    fn fill_addresses(&mut self) {
        let mut own = Lookup::new();
        for id in &self.given {
            match super::addresses::parse(id) {
                Some((process, address)) => _ = own.insert(process, address),
                None => self.common.push(id.clone()),
            }
        }
        for (client, process) in (0..).zip(&self.clients.processes) {
            if let Some(address) = own.get(process) {
                let others = self.common.iter().filter(|id| &*id.scheme != "ip");
                let mut ids = vec![Id::new("ip", &address.to_string())];
                ids.extend(others.cloned());
                self.common_overrides.insert(client, ids);
            }
        }
    }

    /// The identities that a client has without authenticating, plus all that it ever tried to add.
    pub fn all_identities(&self, process: ProcessId) -> &[Id] {
        match &self.ever_attempted[self.client(process)] {
            auth_state if auth_state.is_empty() => self.identities_without_auth(process),
            auth_state => auth_state,
        }
    }

    /// Each set of identities that a client may have had before the history position `at`.
    pub fn identities_before(&self, process: ProcessId, at: At) -> impl Iterator<Item = &[Id]> {
        let sets = self.identities[self.client(process)].iter();
        let earlier = sets.take_while(move |set| set.valid_from < at);
        let attempted = earlier.map(|set| &set.attempted[..]);
        attempted.chain([self.identities_without_auth(process)])
    }

    /// The client index and position of each new connection of an external client, which is a
    /// client outside the simulator's control. Such a client's earlier identities do not carry over
    /// to a new connection.
    fn external_connects(&self) -> Vec<(u32, At)> {
        let mut is_new = vec![false; self.clients().len()];
        let notified = self
            .notifications()
            .filter_map(|(at, event)| match &event.kind {
                HistoryKind::Session { change } => Some((at as At, event.process, change)),
                _ => None,
            });
        let mut external_connects = Vec::new();
        for (at, process, change) in notified {
            let client = self.client(process);
            match change {
                SessionChange::Connected { .. } => is_new[client] = true,
                SessionChange::WatchesNamed(_) if std::mem::take(&mut is_new[client]) => {
                    external_connects.push((client as u32, at));
                }
                _ => {}
            }
        }
        external_connects
    }

    /// Fills `identities` and `ever_attempted` from the `addAuth` calls. A client that
    /// authenticates with `super_digest` also gains the `super` identity.
    fn fill_identities(&mut self, super_digest: Option<&str>) {
        self.identities.resize_with(self.clients().len(), Vec::new);
        self.ever_attempted
            .resize_with(self.clients().len(), Vec::new);
        let mut external_connects = self.external_connects().into_iter().peekable();
        let base_identities = |client: u32| {
            self.common_overrides
                .get(&client)
                .unwrap_or(&self.common)
                .clone()
        };
        let reset_identities = |all: &mut [Vec<IdentitySet>], client: u32, valid_from| {
            let identities = &mut all[client as usize];
            if !identities.is_empty() {
                identities.push(IdentitySet {
                    valid_from,
                    answered: base_identities(client),
                    attempted: base_identities(client),
                });
            }
        };
        for call in self.calls.iter().filter(|call| call.is_add_auth()) {
            let Op::AddAuth { scheme, auth } = call.op() else {
                continue;
            };
            let is_answered = call.is_ok();
            let id = match &**scheme {
                "digest" => Some(Id::new("digest", &digest(auth))),
                _ => verified_identity(scheme, auth),
            };
            let Some(id) = id.filter(|_| is_answered || call.is_unknown()) else {
                continue;
            };
            while let Some((client, valid_from)) =
                external_connects.next_if(|(_, at)| *at < call.invoked)
            {
                reset_identities(&mut self.identities, client, valid_from);
            }
            let auth_state = &mut self.identities[call.client as usize];
            let mut next = match auth_state.last() {
                Some(last) => last.clone(),
                None => IdentitySet {
                    valid_from: 0,
                    answered: base_identities(call.client),
                    attempted: base_identities(call.client),
                },
            };
            next.valid_from = call.invoked;
            let add = |ids: &mut Vec<Id>| {
                if !ids.contains(&id) {
                    if &*id.scheme == "digest" && Some(&*id.id) == super_digest {
                        ids.push(Id::new("super", ""));
                    }
                    ids.push(id.clone());
                }
            };
            add(&mut next.attempted);
            if is_answered {
                add(&mut next.answered);
            }
            let ever = &mut self.ever_attempted[call.client as usize];
            for id in &next.attempted {
                if !ever.contains(id) {
                    ever.push(id.clone());
                }
            }
            auth_state.push(next);
        }
        for (client, valid_from) in external_connects {
            reset_identities(&mut self.identities, client, valid_from);
        }
    }

    /// Returns the session that sends a call that was `invoked` without one, or else `NONE`.
    /// Usually the call's outcome names that session, but the history can end first.
    fn next_session(&self, invoked: At) -> SessionId {
        let process = self.events[invoked as usize].process;
        let later = &self.notified[self.notified.partition_point(|at| *at < invoked)..];
        let mut events = later.iter().map(|at| &self.events[*at as usize]);
        let next = events.find(|it| it.process == process && it.session != SessionId::NONE);
        next.map_or(SessionId::NONE, |it| it.session)
    }

    /// Groups the calls by session into `sessions`, and sets each call's `session_index`.
    fn fill_sessions(&mut self) {
        // Cache each client's last session, which rarely changes.
        let mut last = vec![(SessionId::NONE, None); self.clients().len()];
        for at in 0..self.calls.len() {
            if (self.calls[at].done, self.calls[at].session) == (NEVER, SessionId::NONE) {
                self.calls[at].session = self.next_session(self.calls[at].invoked);
            }
            let (client, session) = (self.calls[at].client as usize, self.calls[at].session);
            let session_index = match last[client] {
                (before, Some(session_index)) if before == session => session_index,
                _ => self.session_index_or_insert(session),
            };
            last[client] = (session, Some(session_index));
            self.calls[at].session_index = session_index as u32;
            self.sessions[session_index].invoked_calls.push(at as u32);
        }
        for at in &self.answered {
            let session_index = self.calls[*at as usize].session_index;
            self.sessions[session_index as usize].answered.push(*at);
        }
    }

    /// Marks each successful close of a session for which `is_logged` is false, such as a local
    /// session. Those closes have no transaction.
    pub fn mark_closes(&mut self, is_logged: impl Fn(SessionId) -> bool) {
        for at in &self.answered {
            let call = &mut self.calls[*at as usize];
            if call.is_close() && call.is_ok() && !is_logged(call.session) {
                call.mark_as_unlogged_close();
            }
        }
    }

    /// Returns the index of `session` in `sessions`, and adds the session if it is new.
    fn session_index_or_insert(&mut self, session: SessionId) -> usize {
        let next = self.sessions.len() as u32;
        let session_index = *self.session_indexes.entry(session.0).or_insert(next);
        if session_index == next {
            self.sessions.push(SessionCalls {
                session,
                invoked_calls: Vec::new(),
                answered: Vec::new(),
            });
        }
        session_index as usize
    }
}

/// A map from session to value, in which missing values are the default.
pub(crate) struct BySession<T> {
    /// The values of the sessions that made calls, in the order of `History::sessions`.
    with_calls: Vec<T>,
    /// The values of the sessions that made no calls.
    others: SortedMap<SessionId, T>,
}

impl<T: Copy + Default> BySession<T> {
    pub fn new(history: &History<'_>) -> BySession<T> {
        BySession {
            with_calls: vec![T::default(); history.sessions.len()],
            others: SortedMap::new(),
        }
    }

    /// The value for the call's session.
    pub fn of_call(&mut self, call: &Call<'_>) -> &mut T {
        &mut self.with_calls[call.session_index as usize]
    }

    /// The value for `session`.
    pub fn of(&mut self, history: &History<'_>, session: SessionId) -> &mut T {
        match history.session_index(session) {
            Some(session_index) => &mut self.with_calls[session_index],
            None => self.others.entry(session).or_default(),
        }
    }

    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.with_calls.iter().chain(self.others.values())
    }
}

#[cfg(test)]
mod tests;
