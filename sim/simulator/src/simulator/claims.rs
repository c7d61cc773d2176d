//! Claims in the world: what somebody believes to hold enters the history here, wherever it was said. The design stands in
//! `claim.rs` of `zabsim-types`.

use super::{World, record_size};
use crate::record::trace::{Entry, Place};
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_types::text::quoted;
use zabsim_types::{
    ClaimEnd, ClaimEvent, HistoryEvent, HistoryKind, ProcessId, SessionId, Time, Unaware,
};

/// Whoever claims something.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Claimant {
    /// A client of the run, by its place in the world's list.
    Client(usize),
    /// Anybody else, by name: a program, or somebody whom the control speaks for.
    Named(Arc<str>),
}

/// How somebody claims something.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    /// Until when.
    pub(crate) end: ClaimEnd,
    /// How long it may take to notice what it could not know, where not as usual.
    pub(crate) grace_us: Option<u64>,
    /// The line of a program that says so.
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

/// What is claimed now, and when who could not know what happened.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    /// With the session that ends it, if one does.
    open: BTreeMap<(Claimant, Arc<str>), Option<SessionId>>,
    /// How many of them end with a session.
    tied: usize,
    unaware: Vec<UnawareSpan>,
    /// Until when the end of a session is one that its client could not foresee.
    early_until: Time,
    /// The clients whose sessions have ended so, until they are told.
    untold: Vec<(usize, SessionId)>,
}

/// How long a session's end counts as early after the clock of a server has jumped ahead: it must be committed first, and there may
/// be no leader for a while.
const EARLY_US: u64 = 10_000_000;

/// A time in which somebody could not know what happened.
#[derive(Debug)]
struct UnawareSpan {
    /// Who; `None`: nobody could.
    who: Option<Claimant>,
    from: Time,
    until: Option<Time>,
    /// Why: how many things are at work that keep it from knowing.
    reasons: u32,
}

impl Claims {
    /// Whether anybody claims anything.
    pub(super) fn are_any(&self) -> bool {
        !self.open.is_empty()
    }
}

impl World {
    /// Somebody holds something from now on, as far as it knows; who does already goes on with it.
    pub(crate) fn claim(&mut self, who: Claimant, what: Arc<str>, terms: Terms) {
        let session = match terms.end {
            ClaimEnd::WithSession(session) => Some(session),
            ClaimEnd::ByWord | ClaimEnd::After(_) => None,
        };
        self.claimed(&who, &what, Some(terms));
        let before = self.claims.open.insert((who, what), session);
        self.claims.tied += usize::from(session.is_some());
        self.claims.tied -= usize::from(before.flatten().is_some());
    }

    /// Whether anybody has claimed anything since then, or had before and held it still.
    pub(crate) fn has_claims_since(&self, since: Time) -> bool {
        let late = self.records.history.iter().rev();
        let mut late = late.take_while(|event| event.time >= since);
        self.claims.are_any() || late.any(|event| matches!(event.kind, HistoryKind::Claim(_)))
    }

    /// Somebody holds something no longer; whether it was claimed.
    pub(crate) fn release(&mut self, who: Claimant, what: Arc<str>) -> bool {
        let key = (who, what);
        let Some(session) = self.claims.open.remove(&key) else {
            return false;
        };
        self.claims.tied -= usize::from(session.is_some());
        self.claimed(&key.0, &key.1, None);
        true
    }

    /// Writes down that something is held on these terms, or no longer.
    fn claimed(&mut self, who: &Claimant, what: &Arc<str>, terms: Option<Terms>) {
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
            Claimant::Named(_) => (ProcessId(0), SessionId::NONE),
        };
        let claim = ClaimEvent {
            what: what.clone(),
            who: name(who),
            held,
            lasts_us,
            grace_us,
            line,
        };
        let place = match who {
            Claimant::Client(_) => Place::Client(process.0),
            Claimant::Named(_) => Place::World,
        };
        self.record(place, &Entry::Claim(&claim));
        self.records.history.push(HistoryEvent {
            time: self.now,
            process,
            session,
            kind: HistoryKind::Claim(claim),
        });
    }

    /// Whoever controls the run speaks for somebody. What is so now, in words; `None`: nothing was claimed that could end.
    pub(super) fn external_claim(
        &mut self,
        what: Arc<str>,
        who: Arc<str>,
        end: Option<ClaimEnd>,
        grace_us: Option<u64>,
    ) -> Option<String> {
        self.add_to_record(record_size::CLAIM);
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
                was_held.then(|| format!("{who} holds {text} no longer"))
            }
        }
    }

    /// Ends the claims that end with a session, once the end of that is committed.
    pub(super) fn end_claims_with_sessions(&mut self) {
        if self.claims.tied == 0 {
            return;
        }
        let (claims, log) = (&self.claims, &mut self.log);
        let tied = claims.open.iter();
        let tied = tied.filter_map(|(claim, session)| Some((claim, (*session)?)));
        let over: Vec<_> = tied
            .filter(|(_, session)| !log.is_open(*session))
            .map(|(claim, _)| claim.clone())
            .collect();
        for (who, what) in over {
            self.release(who, what);
        }
    }

    /// Who dies holds nothing.
    pub(crate) fn end_claims_of(&mut self, who: &Claimant) {
        let open = self.claims.open.keys();
        let own: Vec<_> = open.filter(|(other, _)| other == who).cloned().collect();
        for (who, what) in own {
            self.release(who, what);
        }
    }

    /// Somebody is paused and knows of nothing, or has yet to be told of something that it could not foresee.
    pub(crate) fn is_unaware(&mut self, who: Claimant) {
        match self.open_span(&who) {
            Some(span) => span.reasons += 1,
            None => self.claims.unaware.push(UnawareSpan {
                who: Some(who),
                from: self.now,
                until: None,
                reasons: 1,
            }),
        }
    }

    /// One of the reasons for that is gone: without any it is about to notice what has happened.
    pub(crate) fn is_aware_again(&mut self, who: &Claimant) {
        let now = self.now;
        if let Some(span) = self.open_span(who) {
            span.reasons -= 1;
            span.until = (span.reasons == 0).then_some(now);
        }
    }

    fn open_span(&mut self, who: &Claimant) -> Option<&mut UnawareSpan> {
        let mut spans = self.claims.unaware.iter_mut();
        spans.find(|span| span.until.is_none() && span.who.as_ref() == Some(who))
    }

    /// Something has happened that nobody could foresee.
    pub(super) fn surprises_all(&mut self) {
        self.claims.unaware.push(UnawareSpan {
            who: None,
            from: self.now,
            until: Some(self.now),
            reasons: 0,
        });
    }

    /// The clock of a server has jumped ahead, which may end sessions before their time.
    pub(super) fn sessions_may_end_early(&mut self) {
        self.claims.early_until = self.now.plus(EARLY_US);
    }

    /// Excuses those whose session has ended before its time until the end of their connection tells them.
    pub(super) fn excuse_early_ends(&mut self) {
        // Only who claims something needs an excuse, and this is asked after every event. The committed log does not have local sessions.
        let is_early = self.now <= self.claims.early_until;
        if !is_early || !self.claims.are_any() || self.plan.ensemble.local_sessions {
            return;
        }
        for client in 0..self.clients.len() {
            let session = self.clients[client].session_id();
            let is_known = self.claims.untold.contains(&(client, session));
            let is_connected = self.clients[client].attached_to().is_some();
            if is_known || !is_connected || self.log.is_open(session) {
                continue;
            }
            if let Some(who) = self.claimant_of(client) {
                self.claims.untold.push((client, session));
                self.is_unaware(who);
            }
        }
    }

    /// A client has lost its connection: it knows that it may have no session any more.
    pub(super) fn is_told_of_end(&mut self, client: usize) {
        let untold = &mut self.claims.untold;
        let before = untold.len();
        untold.retain(|(other, _)| *other != client);
        for _ in untold.len()..before {
            if let Some(who) = self.claimant_of(client) {
                self.is_aware_again(&who);
            }
        }
    }

    /// Who claims what a client holds: nobody, where it comes from outside and is no program's.
    fn claimant_of(&self, client: usize) -> Option<Claimant> {
        match &self.clients[client].external {
            None => Some(Claimant::Client(client)),
            Some(external) => {
                let place = external.program?.0 as usize - 1;
                let program = self.external.as_ref()?.programs.get(place)?;
                Some(Claimant::Named(program.name().clone()))
            }
        }
    }

    /// When holders could not know what happened; nothing where nobody claimed anything, for then it does not matter.
    pub(crate) fn unaware(&self) -> Vec<Unaware> {
        let is_claim = |event: &HistoryEvent| matches!(event.kind, HistoryKind::Claim(_));
        if !self.records.history.iter().any(is_claim) {
            return Vec::new();
        }
        let spans = self.claims.unaware.iter();
        let spans = spans.map(|span| Unaware {
            who: span.who.as_ref().map(name),
            from: span.from,
            until: span.until.unwrap_or(self.now),
        });
        spans.collect()
    }
}

fn name(who: &Claimant) -> Arc<str> {
    match who {
        Claimant::Client(client) => format!("client {}", client + 1).into(),
        Claimant::Named(name) => name.clone(),
    }
}
