//! Records claims in the history. A *claim* declares that a client or program holds a resource,
//! such as a lock or leadership.
//!
//! This module also records *unaware spans*: the periods in which a holder could not detect that it
//! had lost a claim. The mutual exclusion check excuses an overlap that such a period explains.
//! `claim.rs` in `zabsim-types` describes the design.

use crate::record::trace::{Actor, Entry};
use crate::simulator::ClientContext;
use crate::simulator::clients::Clients;
use crate::simulator::recorder::Recorder;
use crate::simulator::recorder::record_size;
use crate::simulator::servers::Servers;
use crate::spec::Plan;
use std::sync::Arc;
use zabsim_collections::{SortedMap, SortedSet};
use zabsim_types::redaction::is_same_text;
use zabsim_types::text::quoted;
use zabsim_types::{
    ClaimEnd, ClaimEvent, GRACE_US, HistoryEvent, HistoryKind, ProcessId, RecipeEvent, RecipeStep,
    SessionId, Time, UNLIMITED_GRACE_US, Unaware, ZPath, Zxid,
};

/// The holder of a claim.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Claimant {
    /// A simulated client, by index.
    Client(usize),
    /// A named holder: an unmodified program, a test's process, or one that a control command
    /// names.
    Named(Arc<str>),
}

/// The terms of a claim.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    /// The condition that ends the claim.
    pub(crate) end: ClaimEnd,
    /// Time allowed for the holder to notice a loss, in microseconds. `None` means the default.
    pub(crate) grace_us: Option<u64>,
    /// The output line that made the claim, if it came from a program.
    pub(crate) line: Option<Arc<str>>,
}

impl From<ClaimEnd> for Terms {
    fn from(end: ClaimEnd) -> Terms {
        Terms {
            end,
            ..Terms::default()
        }
    }
}

/// The open claims, and the periods in which holders could not detect a lost claim.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    /// The open claims by (holder, resource). If a claim ends with a session, the value is that
    /// session.
    open: SortedMap<(Claimant, Arc<str>), Option<SessionId>>,
    /// The locks, leaderships and shares that clients hold through a recipe, as (client index, path,
    /// token).
    recipe_holds: SortedSet<(usize, ZPath, Zxid)>,
    /// The expiry time of each claim that is a lease.
    leases: SortedMap<(Claimant, Arc<str>), Time>,
    /// Number of open claims that end with a session.
    session_bound_count: usize,
    /// All unaware spans so far, in order of their start.
    unaware: Vec<UnawareSpan>,
    /// The holder, the start and the end of each short preemption, in order of their start.
    preemptions: Vec<(Claimant, Time, Time)>,
    /// The longest grace period that a claim has specified, in microseconds.
    grace_us_max: u64,
    /// A session expiry is *early* if its client could not foresee it. Until this time, every
    /// expiry counts as early.
    early_expiry_until: Time,
    /// The (client index, session) pairs whose session expired early and whose client has not
    /// learned of the expiry yet.
    unnoticed_expiries: Vec<(usize, SessionId)>,
}

/// How long expiries count as early after a server's clock jumps ahead, in microseconds. The period
/// is long because an expiry must commit before it is visible, and there may be no leader for a
/// while.
const EARLY_EXPIRY_WINDOW_US: u64 = 10_000_000;

/// A period in which a holder could not know that it had lost a claim.
#[derive(Debug)]
struct UnawareSpan {
    /// The affected holder, or `None` for all holders.
    who: Option<Claimant>,
    from: Time,
    /// The end of the period, or `None` while it continues.
    until: Option<Time>,
    /// Number of active causes. The period ends when this reaches zero.
    active_causes: u32,
}

impl Claims {
    /// Whether any claim is open.
    pub(in crate::simulator) fn has_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// Returns the end of a span that ended at `until`, delayed by the time for which its holder
    /// was preempted during the following grace period.
    fn with_preemptions(&self, who: Option<&Claimant>, until: Time) -> Time {
        let own = (self.preemptions.iter()).filter(|it| who.is_none_or(|who| *who == it.0));
        own.fold(until, |delayed, (_, from, end)| {
            match *from <= delayed.plus(self.grace_us_max) {
                true => delayed.plus(end.since(until.max(*from))),
                false => delayed,
            }
        })
    }
}

impl Clients {
    /// Whether the named holder claims `what` now. A saved fault may have its masked name.
    pub(in crate::simulator) fn holds_claim(&self, now: Time, who: &Arc<str>, what: &str) -> bool {
        (self.claims_of(now, who).iter()).any(|own| is_same_text(own, what))
    }

    /// Whether the built-in client at this index assumes that it holds `what` now, through a recipe
    /// or a claim.
    pub(in crate::simulator) fn client_holds(&self, now: Time, client: usize, what: &str) -> bool {
        let mut holds = self.claims.recipe_holds.iter();
        holds.any(|(holder, path, _)| *holder == client && is_same_text(path, what))
            || (self.valid_claims(now, Claimant::Client(client)).iter())
                .any(|own| is_same_text(own, what))
    }

    /// Notes the start or the end of a client's hold, if `event` is one.
    pub(super) fn track_hold(&mut self, client: usize, event: &RecipeEvent) {
        let (holds, hold) = (&mut self.claims.recipe_holds, |token| {
            (client, event.object.clone(), token)
        });
        match event.step {
            RecipeStep::LockAcquired { token }
            | RecipeStep::ShareHeld { token, .. }
            | RecipeStep::LeaderElected { term: token } => _ = holds.insert(hold(token)),
            RecipeStep::LockReleased { token }
            | RecipeStep::LockLost { token }
            | RecipeStep::ShareEnded { token }
            | RecipeStep::LeaderResigned { term: token } => _ = holds.remove(&hold(token)),
            _ => {}
        }
    }

    /// Returns the resources that the named holder claims now. An expired lease does not count.
    pub fn claims_of(&self, now: Time, who: &Arc<str>) -> Vec<String> {
        self.valid_claims(now, Claimant::Named(who.clone()))
    }

    fn valid_claims(&self, now: Time, claimant: Claimant) -> Vec<String> {
        let Claims { open, leases, .. } = &self.claims;
        let is_valid = |key: &(Claimant, Arc<str>)| leases.get(key).is_none_or(|end| now < *end);
        let own = open.keys().filter(|key| key.0 == claimant && is_valid(key));
        own.map(|(_, what)| what.to_string()).collect()
    }

    /// Whether any claim was made or still held at or after `since`.
    pub fn has_claims_since(&self, recorder: &Recorder, since: Time) -> bool {
        let recent = recorder.history().iter().rev();
        let mut recent = recent.take_while(|event| event.time >= since);
        self.claims.has_open() || recent.any(|event| matches!(event.kind, HistoryKind::Claim(_)))
    }

    /// Starts a period in which `who` cannot detect that it lost a claim, for example while it is
    /// paused or after its session expired early. Each call must be matched by `end_unaware_span`.
    pub(crate) fn begin_unaware_span(&mut self, now: Time, who: Claimant) {
        match self.open_span(&who) {
            Some(span) => span.active_causes += 1,
            None => self.claims.unaware.push(UnawareSpan {
                who: Some(who),
                from: now,
                until: None,
                active_causes: 1,
            }),
        }
    }

    /// Removes one cause recorded by `begin_unaware_span`. The period ends with the last cause.
    pub(crate) fn end_unaware_span(&mut self, now: Time, who: &Claimant) {
        if let Some(span) = self.open_span(who) {
            span.active_causes -= 1;
            span.until = (span.active_causes == 0).then_some(now);
        }
    }

    /// Records that a thread of the holder `name` is preempted until `until`. A long preemption
    /// counts like a pause. A short one only does not count toward a grace period, because excusing
    /// every overlap after it would hide the races that it exposes.
    pub(in crate::simulator) fn excuse_preemption(
        &mut self,
        now: Time,
        name: Arc<str>,
        until: Time,
        is_long: bool,
    ) {
        let (claims, who) = (&mut self.claims, Claimant::Named(name));
        match is_long {
            true => claims.unaware.push(UnawareSpan {
                who: Some(who),
                from: now,
                until: Some(until),
                active_causes: 0,
            }),
            false => claims.preemptions.push((who, now, until)),
        }
    }

    /// Returns the span of `who` that has not ended yet, if any.
    fn open_span(&mut self, who: &Claimant) -> Option<&mut UnawareSpan> {
        let mut spans = self.claims.unaware.iter_mut();
        spans.find(|span| span.until.is_none() && span.who.as_ref() == Some(who))
    }

    /// Records a zero-length `UnawareSpan` for every holder. Call it after an event that no holder
    /// could foresee, such as a forced session expiry.
    pub(in crate::simulator) fn mark_all_holders_unaware(&mut self, now: Time) {
        self.claims.unaware.push(UnawareSpan {
            who: None,
            from: now,
            until: Some(now),
            active_causes: 0,
        });
    }

    /// Records that sessions may expire early, for example because a server's clock jumped ahead.
    pub(in crate::simulator) fn begin_early_expiry_window(&mut self, now: Time) {
        self.claims.early_expiry_until = now.plus(EARLY_EXPIRY_WINDOW_US);
    }

    /// Starts an `UnawareSpan` for each connected holder whose session expired in the period that
    /// `begin_early_expiry_window` started.
    #[inline]
    pub(in crate::simulator) fn begin_early_expiry_spans(
        &mut self,
        now: Time,
        plan: &Plan,
        servers: &Servers,
    ) {
        // This runs after every event, so return early if no claim is open. Also return early if
        // the ensemble has local sessions, because the committed log does not show whether a local
        // session is open.
        let is_early = now <= self.claims.early_expiry_until;
        if !is_early || !self.claims.has_open() || plan.ensemble.local_sessions {
            return;
        }
        for client in 0..self.len() {
            let session = self[client].session_id();
            let is_known = self.claims.unnoticed_expiries.contains(&(client, session));
            let is_connected = self[client].attached_to().is_some();
            if is_known || !is_connected || servers.is_session_open(session) {
                continue;
            }
            if let Some(who) = self.claimant_of(client) {
                self.claims.unnoticed_expiries.push((client, session));
                self.begin_unaware_span(now, who);
            }
        }
    }

    /// Ends the `UnawareSpan` that an early expiry started. Call it when the client loses its
    /// connection, because the client must then assume that its session may have expired.
    pub(in crate::simulator) fn end_early_expiry_span(&mut self, now: Time, client: usize) {
        let unnoticed_expiries = &mut self.claims.unnoticed_expiries;
        let before = unnoticed_expiries.len();
        unnoticed_expiries.retain(|(other, _)| *other != client);
        for _ in unnoticed_expiries.len()..before {
            if let Some(who) = self.claimant_of(client) {
                self.end_unaware_span(now, &who);
            }
        }
    }

    /// Returns the claimant for a client, or `None` for an external client that no program owns.
    pub(super) fn claimant_of(&self, client: usize) -> Option<Claimant> {
        match self[client].owner() {
            Some(index) => Some(Claimant::Named(self.programs().get(index)?.name().clone())),
            None => (self[client].external.is_none()).then_some(Claimant::Client(client)),
        }
    }

    /// Returns the periods in which holders could not detect a lost claim. The result is empty if
    /// the run had no claims.
    pub fn unaware(&self, now: Time, recorder: &Recorder) -> Vec<Unaware> {
        let is_claim = |event: &HistoryEvent| matches!(event.kind, HistoryKind::Claim(_));
        if !recorder.history().iter().any(is_claim) {
            return Vec::new();
        }
        let spans = self.claims.unaware.iter();
        let spans = spans.map(|span| Unaware {
            who: span.who.as_ref().map(claimant_name),
            from: span.from,
            until: (self.claims).with_preemptions(span.who.as_ref(), span.until.unwrap_or(now)),
        });
        spans.collect()
    }
}

impl ClientContext<'_> {
    /// Starts a claim, or renews it if `who` already holds `what`.
    pub(crate) fn claim(&mut self, who: Claimant, what: Arc<str>, terms: Terms) {
        let session = match terms.end {
            ClaimEnd::WithSession(session) => Some(session),
            ClaimEnd::ByWord | ClaimEnd::After(_) => None,
        };
        let grace_us = terms.grace_us.filter(|us| *us != UNLIMITED_GRACE_US);
        let grace_us_max = &mut self.clients.claims.grace_us_max;
        *grace_us_max = grace_us.unwrap_or(GRACE_US).max(*grace_us_max);
        let key = (who.clone(), what.clone());
        match terms.end {
            ClaimEnd::After(us) => self.clients.claims.leases.insert(key, self.now.plus(us)),
            _ => self.clients.claims.leases.remove(&key),
        };
        self.record_claim_event(&who, &what, Some(terms));
        let before = self.clients.claims.open.insert((who, what), session);
        self.clients.claims.session_bound_count += usize::from(session.is_some());
        self.clients.claims.session_bound_count -= usize::from(before.flatten().is_some());
    }

    /// Releases a claim and returns whether it was open.
    pub(crate) fn release(&mut self, who: Claimant, what: Arc<str>) -> bool {
        let key = (who, what);
        let Some(session) = self.clients.claims.open.remove(&key) else {
            return false;
        };
        self.clients.claims.session_bound_count -= usize::from(session.is_some());
        self.clients.claims.leases.remove(&key);
        self.record_claim_event(&key.0, &key.1, None);
        true
    }

    /// Records a claim, or its release if `terms` is `None`, in the trace and the history.
    fn record_claim_event(&mut self, who: &Claimant, what: &Arc<str>, terms: Option<Terms>) {
        let held = terms.is_some();
        let Terms {
            end,
            grace_us,
            line,
        } = terms.unwrap_or_default();
        let lasts_us = match end {
            ClaimEnd::After(us) => Some(us),
            ClaimEnd::ByWord | ClaimEnd::WithSession(_) => None,
        };
        let (process, session) = match who {
            Claimant::Client(client) => {
                let client = &self.clients[*client];
                (client.id, client.session_id())
            }
            // Process 0 stands for a holder that is not a client.
            Claimant::Named(_) => (ProcessId(0), SessionId::NONE),
        };
        let claim = ClaimEvent {
            what: what.clone(),
            who: claimant_name(who),
            held,
            lasts_us,
            grace_us,
            line,
        };
        let actor = match who {
            Claimant::Client(_) => Actor::Client(process.0),
            Claimant::Named(_) => Actor::Simulator,
        };
        self.observer().record(actor, &Entry::Claim(&claim));
        self.recorder.add_to_history(HistoryEvent {
            time: self.now,
            process,
            session,
            kind: HistoryKind::Claim(claim),
        });
    }

    /// Releases the claims that end with a session, if that session's close has committed.
    #[inline]
    pub(in crate::simulator) fn end_claims_with_sessions(&mut self) {
        if self.clients.claims.session_bound_count == 0 {
            return;
        }
        let session_bound = self.clients.claims.open.iter();
        let session_bound = session_bound.filter_map(|(claim, session)| Some((claim, (*session)?)));
        let ended: Vec<_> = session_bound
            .filter(|(_, session)| !self.servers.is_session_open(*session))
            .map(|(claim, _)| claim.clone())
            .collect();
        for (who, what) in ended {
            self.release(who, what);
        }
    }

    /// Releases all claims of a holder that crashed or exited.
    pub(crate) fn end_claims_of(&mut self, who: &Claimant) {
        let open = self.clients.claims.open.keys();
        let own: Vec<_> = open.filter(|(other, _)| other == who).cloned().collect();
        for (who, what) in own {
            self.release(who, what);
        }
    }

    /// Makes a claim for a control command, or releases the claim if `end` is `None`. Returns a
    /// description, or `None` if the claim to release was not open.
    pub(in crate::simulator) fn external_claim(
        &mut self,
        what: Arc<str>,
        who: Arc<str>,
        end: Option<ClaimEnd>,
        grace_us: Option<u64>,
    ) -> Option<String> {
        self.add_to_record(record_size::CLAIM_BYTES);
        let text = quoted(&what);
        let claimant = Claimant::Named(who.clone());
        match end {
            Some(end) => {
                let terms = Terms {
                    end,
                    grace_us,
                    line: None,
                };
                self.claim(claimant, what, terms);
                Some(format!("{who} holds {text}"))
            }
            None => {
                let was_held = self.release(claimant, what);
                was_held.then(|| format!("{who} no longer holds {text}"))
            }
        }
    }
}

pub(super) fn claimant_name(who: &Claimant) -> Arc<str> {
    match who {
        Claimant::Client(client) => format!("client {}", client + 1).into(),
        Claimant::Named(name) => name.clone(),
    }
}
