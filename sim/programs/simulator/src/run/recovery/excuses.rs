//! Recognizes the reasons for which a correct system may stop showing a signal.

use super::observation::Observation;
use super::suspicion::{Suspicion, WARNING_PATIENCE_US};
use std::collections::BTreeSet;
use zabsim_engine::internal::spec::{InferredProperty, Omission, Signal};

/// The share of an idle copy's work that the others must have added to theirs, in percent. It is
/// low, because a copy with more work may be slower.
const TAKEOVER_PERCENT: u64 = 25;

impl Observation {
    /// Whether the work of some copies has stopped only because it has moved to others.
    pub(super) fn has_moved(&self, property: &InferredProperty) -> bool {
        let copies = self.copies_of(&property.programs).count();
        let has_other_roles = || {
            let idle = self.culprits(property);
            (idle.iter()).all(|host| self.has_exceptional_share(*host, copies))
        };
        if property.signal == Signal::Thread {
            return has_other_roles();
        }
        let Some(interval_us) = property.shared_interval_us else {
            return false;
        };
        let start = self.healed.plus(self.end.since(self.healed) / 3);
        let recent = self.series_of(property).within((start, self.end));
        let busy = recent.hosts().len() as u64;
        if busy == 0 || busy >= copies as u64 {
            return false;
        }
        // The window may contain one more event of each host than its rate accounts for.
        let events = recent.sightings.len() as u64 - busy;
        let percent = (100 * busy + TAKEOVER_PERCENT * (copies as u64 - busy)) / copies as u64;
        100 * events * interval_us >= percent * self.end.since(start) || has_other_roles()
    }

    /// Whether the `copies` have divided claims or ephemeral nodes of one kind so that `host` has
    /// none although there are enough for all, or has all of several.
    fn has_exceptional_share(&self, host: usize, copies: usize) -> bool {
        let program = &self.hosts[host].program;
        let mut roles = (self.series.iter())
            .filter(|((signal, _), _)| matches!(signal, Signal::Holder | Signal::Ephemeral));
        copies > 1
            && roles.any(|(_, series)| {
                let current = series.sightings.iter().filter(|sighting| {
                    sighting.period.1 == self.end && self.hosts[sighting.host].program == *program
                });
                let own = current
                    .clone()
                    .filter(|sighting| sighting.host == host)
                    .count();
                let all = BTreeSet::from_iter(current.map(|sighting| sighting.member)).len();
                own == 0 && all >= copies || own == all && all > 1
            })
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
