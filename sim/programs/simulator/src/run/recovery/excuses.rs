//! Recognizes the reasons for which a correct system may stop showing a signal.

use super::observation::Observation;
use super::suspicion::{Suspicion, WARNING_PATIENCE_US};
use crate::evaluation::checks::recovery::ANY_REQUEST;
use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use zabsim_engine::spec::{ExceptionalRole, InferredProperty, Omission, Signal};

/// The share of an idle copy's work that the others must have added to theirs, in percent. It is
/// low, because a copy with more work may be slower.
const TAKEOVER_PERCENT: u64 = 25;

impl Observation {
    /// Whether the work of some copies has stopped only because it has moved to others.
    pub(super) fn has_moved(&self, property: &InferredProperty) -> bool {
        if property.signal == Signal::Output && self.has_successor(&property.subject) {
            return true;
        }
        if property.subject.starts_with(ANY_REQUEST) && !property.is_by_copy() {
            let idle = self.culprits(property, &self.series_of(property));
            let copies = Vec::from_iter(self.copies_of(&property.programs));
            let have_moved = |hosts: &Vec<usize>| {
                let own = hosts.iter().filter(|host| copies.contains(host));
                own.count() >= copies.len() && !hosts.iter().any(|host| idle.contains(host))
            };
            return !idle.is_empty() && self.assignments.values().any(have_moved);
        }
        if property.signal != Signal::Thread && !property.is_by_copy() {
            return false;
        }
        let series = self.series_of(property);
        let copies = Vec::from_iter(self.copies_of(&property.programs));
        let shares = BTreeMap::from_iter(copies.iter().copied().zip(&property.shares));
        let has_other_role = |host: &usize| {
            let usual = shares.get(host).map(|share| &share.exceptional_roles);
            !(self.exceptional_roles(*host)).is_subset(usual.unwrap_or(&BTreeSet::new()))
        };
        let have_other_roles = || self.culprits(property, &series).iter().all(has_other_role);
        if property.signal == Signal::Thread {
            return have_other_roles();
        }
        let start = self.healed.plus(self.end.since(self.healed) / 3);
        let recent = series.within((start, self.end));
        let busy = recent.hosts();
        if busy.is_empty() || busy.len() >= copies.len() {
            return false;
        }
        let required = shares.iter().map(|(host, share)| {
            let percent = if busy.contains(host) {
                100
            } else {
                TAKEOVER_PERCENT
            };
            percent * self.end.since(start) / share.interval_us.max(1)
        });
        // The window may contain one more event of each host than its rate accounts for.
        let events = (recent.sightings.len() - busy.len()) as u64;
        100 * events >= required.sum() || have_other_roles()
    }

    /// Whether the hosts now print a new line that has most words of `line`. Such a line usually
    /// names the holder of a role that has moved.
    fn has_successor(&self, line: &str) -> bool {
        let words = Vec::from_iter(line.split(' '));
        let is_similar = |other: &str| {
            let same = other
                .split(' ')
                .zip(&words)
                .filter(|(one, other)| one == *other);
            other != line
                && other.split(' ').count() == words.len()
                && 2 * same.count() >= words.len()
        };
        let first_fault = self
            .faults
            .iter()
            .map(|fault| fault.0)
            .min()
            .unwrap_or(self.healed);
        let recently = self.healed.plus(self.end.since(self.healed) / 3);
        self.hosts.len() > 1
            && self.series.iter().any(|((signal, other), series)| {
                let mut times = series.sightings.iter().map(|sighting| sighting.period.0);
                *signal == Signal::Output
                    && is_similar(other)
                    && times.clone().all(|at| at > first_fault)
                    && times.any(|at| at > recently)
            })
    }

    /// Returns the kinds of roles of which `host` has none although there are enough for all copies,
    /// or has all of several. All claims are one kind, and so are the ephemeral children of a node
    /// and the assignments below one top directory.
    pub(super) fn exceptional_roles(&self, host: usize) -> BTreeSet<ExceptionalRole> {
        let program = &self.hosts[host].program;
        let mut kinds = BTreeMap::<&str, BTreeMap<usize, bool>>::new();
        for ((signal, subject), series) in &self.series {
            let parent = subject.rsplit_once('/').map_or("", |(parent, _)| parent);
            // A kind of its own keeps other roles from hiding that numbered ones have moved.
            let names = match signal {
                Signal::Holder => [Signal::Holder.name(), subject],
                Signal::Ephemeral => [parent, subject],
                _ => continue,
            };
            for role in series.sightings.iter().filter(|sighting| {
                sighting.period.1 == self.end && self.hosts[sighting.host].program == *program
            }) {
                for name in names {
                    *kinds
                        .entry(name)
                        .or_default()
                        .entry(role.member)
                        .or_default() |= role.host == host;
                }
            }
        }
        for (kind, hosts) in &self.assignments {
            let own = hosts
                .iter()
                .filter(|other| self.hosts[**other].program == *program);
            // No member of a series has such a high number.
            let roles = (0..usize::MAX).rev().zip(own.map(|other| *other == host));
            kinds.entry(kind).or_default().extend(roles);
        }
        let copies = self.copies_of(slice::from_ref(program)).count();
        let exceptions = kinds.into_iter().filter_map(|(kind, roles)| {
            match roles.values().filter(|is_own| **is_own).count() {
                _ if copies == 1 => None,
                0 if roles.len() >= copies => Some(ExceptionalRole::NoneOf(kind.into())),
                own if own == roles.len() && own > 1 => Some(ExceptionalRole::AllOf(kind.into())),
                _ => None,
            }
        });
        exceptions.collect()
    }

    /// Returns the reason why `property` need not hold again, if there is one.
    pub(super) fn excuse(
        &self,
        property: &InferredProperty,
        suspicion: &Suspicion,
    ) -> Option<Omission> {
        if self.has_excusing_exit(property, suspicion) {
            return Some(Omission::Exit);
        }
        (property.until.is_some() && self.has_clock_jump).then_some(Omission::ClockJump)
    }

    /// Whether a program that has exited with code 0, which a scenario allows, explains the loss of
    /// `property`. The activity of other programs may depend on it, but their state does not.
    fn has_excusing_exit(&self, property: &InferredProperty, suspicion: &Suspicion) -> bool {
        use Signal::{Completion, Ephemeral, Holder, Port, Session, Thread};
        let is_state = matches!(
            property.signal,
            Holder | Ephemeral | Session | Port | Thread
        );
        let mut exits = (self.series.iter()).filter(|((signal, _), _)| *signal == Completion);
        exits.any(|((_, program), exits)| {
            let is_early = match property.until {
                // The program exits without faults too, so a late exit explains nothing.
                Some(_) => (exits.sightings.iter())
                    .any(|exit| exit.period.0 < suspicion.at.plus(WARNING_PATIENCE_US)),
                None => suspicion.has_ruled_out_job(program),
            };
            is_early && (!is_state || property.programs.contains(program))
        })
    }
}
