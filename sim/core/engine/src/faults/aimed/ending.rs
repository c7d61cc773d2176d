//! Ends a lasting fault at a step instead of a time.
//!
//! A fencing bug needs the old holder to resume between two steps of its successor. A random duration
//! rarely hits that window, so a fault can also end at a *candidate*: the expiry of its target's
//! session, a new connection attempt of the target, or a step that another copy takes for the first
//! time once the target is overdue. The sampled duration remains as a limit.

use super::choice::take_weighted;
use super::kinds::{AimedKind, Scope};
use super::odds::Odds;
use super::site::{Site, hash};
use super::usage::Usage;
use crate::spec::{Aim, SiteOccurrence};
use zabsim_collections::{LookupSet, SortedMap};
use zabsim_random::Stream;

/// The starting odds of the candidates. A successor takes about three steps before it does any work.
const ODDS: Odds = Odds(10);

/// The probabilities that a pause, and that another fault, ends at a candidate. A holder that is only
/// cut off needs time to show that it does not step down.
const PER_MILLE: (u32, u32) = (700, 200);

/// The latest fault that can be ended.
pub(super) struct OpenFault {
    pub(super) label: String,
    /// The labels of its parts that last.
    parts: Vec<String>,
    pub(super) kind: &'static AimedKind,
    /// The hash of the site at which it began.
    pub(super) origin: u64,
    copy: usize,
    /// The time from which other copies may have taken over.
    overdue_us: u64,
    pub(super) until_us: u64,
    /// The occurrences of each copy's sites since the fault began.
    occurrences: SortedMap<(usize, String), u32>,
    /// The hashes of those sites, each with its copy and the preceding site.
    steps: LookupSet<u64>,
    /// `None` if only a goal can end the fault.
    odds: Option<Odds>,
}

impl OpenFault {
    /// Follows the fault `aim`, which begins now at a `copy` with this timeout.
    pub(super) fn new(
        (aim, kind): (&Aim, &'static AimedKind),
        (copy, has_session): (usize, bool),
        (now_us, timeout_us): (u64, u64),
        stream: &mut Stream,
    ) -> OpenFault {
        let parts = aim.faults().into_iter().filter(|it| it.lasts_us.is_some());
        // The expiry of a session is observed, but that of a lease is not.
        let may_expire = has_session && kind.scope != Scope::Links;
        let per_mille = if kind.is_pause() {
            PER_MILLE.0
        } else {
            PER_MILLE.1
        };
        OpenFault {
            label: aim.label(),
            parts: parts.map(|it| it.label).collect(),
            kind,
            origin: hash(aim.site.as_ref().map(|it| &it.name)),
            copy,
            overdue_us: now_us
                + if may_expire {
                    timeout_us
                } else {
                    timeout_us / 2
                },
            until_us: now_us + aim.lasts_us,
            occurrences: SortedMap::new(),
            steps: LookupSet::new(),
            odds: stream.per_mille(per_mille).then_some(ODDS),
        }
    }

    /// Counts a step of `copy` that follows the site with the hash `previous`, and returns whether it
    /// is a candidate.
    pub(super) fn observe(&mut self, now_us: u64, copy: usize, site: &Site, previous: u64) -> bool {
        if now_us >= self.until_us {
            return false;
        }
        for name in site.names() {
            *self.occurrences.entry((copy, name.into())).or_default() += 1;
        }
        if copy == self.copy && site.is_expiry() {
            self.overdue_us = now_us;
        }
        let is_overdue = now_us >= self.overdue_us;
        match (copy == self.copy, site.only_ends_faults()) {
            // An early end would undo a fault that is meant to outlast the timeout.
            (true, true) => is_overdue || self.until_us < self.overdue_us,
            (false, false) => self.steps.insert(hash((copy, &site.name, previous))) && is_overdue,
            _ => false,
        }
    }

    /// Decides whether the fault ends at a candidate, and returns the kind of that ending.
    pub(super) fn sample(
        &mut self,
        (usage, copy): (&Usage, usize),
        site: &Site,
        stream: &mut Stream,
    ) -> Option<&'static AimedKind> {
        let odds = self.odds.as_mut()?;
        let kinds = usage.endings(copy, site.class);
        let mut kinds = Vec::from_iter(kinds.map(|it| (it.weight(site.class), it)));
        let weight = kinds.iter().map(|it| it.0).sum();
        odds.selects(weight, stream).then_some(())?;
        take_weighted(stream, &mut kinds)
    }

    /// Returns the labels to end, and the occurrence of `site` that `copy` has just reached.
    pub(super) fn into_ending(self, copy: usize, site: &Site) -> (Vec<String>, SiteOccurrence) {
        let occurrence = SiteOccurrence {
            name: site.name.clone(),
            nth: self.occurrences[&(copy, site.name.clone())],
            after: Some(self.label),
        };
        (self.parts, occurrence)
    }
}
