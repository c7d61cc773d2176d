//! A run's part in an enumeration (`enumeration.rs`): it reports its opportunities for faults, and
//! injects the faults that the scenario's goals ask for.

use super::kinds::{AIMED_KINDS, AimedKind, Scope, Trait};
use super::site::{Class, Site, hash};
use super::usage::Usage;
use crate::spec::FaultGoal;
use crate::spec::limits::opportunity::Opportunity;
use zabsim_collections::{LookupSet, SortedMap};
use zabsim_types::fault_coverage::ANY_TIME;

/// The maximum number of opportunities that a run reports.
const OPPORTUNITIES_MAX: usize = 5_000;

/// The time after the end of a fault in which a copy counts as recovering, in microseconds.
const RECOVERY_US: u64 = 5_000_000;

/// A copy at a site, or at a time.
#[derive(Clone, Copy)]
pub(super) struct Moment<'a> {
    pub(super) now_us: u64,
    pub(super) copy: usize,
    /// `None` for a time.
    pub(super) site: Option<&'a Site>,
    pub(super) is_holder: bool,
    /// The index of the kind of the fault that could end here, and the hash of its site. `None` if
    /// a fault could begin.
    pub(super) ending: Option<(usize, u64)>,
}

impl<'a> Moment<'a> {
    pub(super) fn new(
        now_us: u64,
        (copy, is_holder): (usize, bool),
        site: Option<&'a Site>,
    ) -> Self {
        Moment {
            now_us,
            copy,
            site,
            is_holder,
            ending: None,
        }
    }

    /// Returns the name and the class of the site.
    pub(super) fn place(&self) -> (&'a str, Class) {
        self.site
            .map_or((ANY_TIME, Class::Timed), |it| (&it.name, it.class))
    }
}

/// The goals and the opportunities of a run.
#[derive(Default)]
pub(super) struct Steering {
    /// The goals that have not been reached.
    pub(super) goals: Vec<FaultGoal>,
    /// The end of the latest goal's fault. Other goals wait for it, unless their time is exact.
    pub(super) busy_until_us: u64,
    pub(super) opportunities: Vec<Opportunity>,
    /// The hashes of the programs, sites and contexts in `opportunities`.
    seen: LookupSet<u64>,
    /// The kind of the latest fault that was aimed at each copy, and the end of its recovery.
    latest_faults: SortedMap<usize, (usize, u64)>,
}

impl Steering {
    /// Reports the moment as an opportunity if it is the first of its kind, or if a fault `fired`.
    /// A fault is given as its kind and its duration in microseconds.
    pub(super) fn report(
        &mut self,
        usage: &Usage,
        at: Moment<'_>,
        fired: Option<(&AimedKind, u64)>,
    ) {
        let (own, (site, class)) = (&usage.copies[at.copy], at.place());
        let latest = self.latest_faults.get(&at.copy);
        let previous = latest
            .filter(|(_, until_us)| at.now_us <= *until_us)
            .map(|it| it.0);
        let step = (class != Class::Timed).then_some(own.latest_sites[0]);
        let needs_fencing = usage.needs_fencing(at.copy, at.site);
        let (previous, context) = match at.ending {
            Some((kind, origin)) => (Some(kind), hash((step, origin))),
            // The latest request tells whether the client has acquired a lock.
            None if needs_fencing => (previous, hash((step, at.is_holder, &own.latest_request))),
            None => (previous, hash((step, at.is_holder))),
        };
        if let Some((kind, lasts_us)) = fired.filter(|_| at.ending.is_none()) {
            let until_us = at.now_us + lasts_us + RECOVERY_US;
            self.latest_faults.insert(at.copy, (kind.index(), until_us));
        }
        let recovery = own
            .first_in
            .filter(|_| at.site.is_some() && at.ending.is_none());
        let key = (
            own.program,
            site,
            recovery.map(|event| event as u8),
            context,
            previous,
        );
        if self.opportunities.len() < OPPORTUNITIES_MAX
            && (self.seen.insert(hash(key)) || fired.is_some())
        {
            let mut opportunity = Opportunity {
                at_us: at.now_us,
                program: usage.programs[own.program].0.clone(),
                host: own.name.clone(),
                site: site.into(),
                class,
                recovery,
                context,
                previous,
                kinds: match at.ending {
                    Some(_) => usage
                        .endings(at.copy, class)
                        .map(AimedKind::index)
                        .collect(),
                    None => usage.kinds(at.copy, class).map(AimedKind::index).collect(),
                },
                fired: fired.map(|(kind, _)| kind.index()),
                is_critical: false,
            };
            match at.ending {
                _ if !needs_fencing => {}
                Some((kind, _)) => opportunity.is_critical = AIMED_KINDS[kind].is_pause(),
                None if previous.is_none() => {
                    let mut pauses = opportunity.clone();
                    pauses.kinds.retain(|it| AIMED_KINDS[*it].is_pause());
                    (pauses.fired, pauses.is_critical) = (None, true);
                    self.opportunities.push(pauses);
                }
                None => {}
            }
            self.opportunities.push(opportunity);
        }
    }

    /// Reports the latest request of `copy` again, because a claim has followed it. The thread that
    /// acts on its response may miss a loss of the session, which only the kinds that hold a thread
    /// can show.
    pub(super) fn report_grant(&mut self, usage: &Usage, copy: usize) {
        let own = &usage.copies[copy];
        let (program, sites) = &usage.programs[own.program];
        if let Some(site) = sites.get(&own.latest_request)
            && self.opportunities.len() < OPPORTUNITIES_MAX
            && self.seen.insert(hash((copy, &own.latest_request)))
        {
            let holds = usage
                .kinds(copy, site.class)
                .filter(|it| it.needs.contains(&Trait::Threads));
            self.opportunities.push(Opportunity {
                at_us: own.requested_us,
                program: program.clone(),
                host: own.name.clone(),
                site: own.latest_request.clone(),
                class: site.class,
                recovery: None,
                context: copy as u64,
                previous: None,
                kinds: holds.map(AimedKind::index).collect(),
                fired: None,
                is_critical: true,
            });
        }
    }

    /// Removes the goal that is due at the moment, and returns its kind. After `duration_us`, a
    /// goal is due only at its exact time.
    pub(super) fn take_goal(
        &mut self,
        usage: &Usage,
        at: Moment<'_>,
        duration_us: u64,
    ) -> Option<&'static AimedKind> {
        let own = &usage.copies[at.copy];
        let kind_of = |goal: &FaultGoal| AIMED_KINDS.iter().find(|kind| kind.name == goal.kind);
        let busy_until_us = if at.ending.is_some() {
            0
        } else {
            self.busy_until_us
        };
        // A repeated run has its parent's goals first, and its own goal takes precedence.
        let position = self.goals.iter().rposition(|goal| {
            let window = goal.after_us.max(busy_until_us)..duration_us;
            (at.now_us == goal.after_us || window.contains(&at.now_us))
                && at.site.map_or(goal.site == ANY_TIME, |it| {
                    it.names().any(|it| it == goal.site)
                })
                && [&own.name, &usage.programs[own.program].0].contains(&&goal.target)
                && kind_of(goal).is_some_and(|it| it.scope == Scope::Fault) == at.ending.is_some()
        })?;
        kind_of(&self.goals.remove(position))
    }
}
