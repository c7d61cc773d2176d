//! Removes most aimed faults in a few runs, before the general search starts.
//!
//! Removing an early fault changes everything after it, but removing the late ones leaves the
//! beginning of the run exactly as it was. A binary search therefore reliably finds the last fault
//! that the failure needs. The other causes usually precede it directly, or hit the same host.

use super::{FailingRun, Shrinker, preemptions};
use crate::edit::without_aims;
use crate::subject::Subject;
use zabsim_engine::spec::Aim;

impl<S: Subject> Shrinker<'_, S> {
    /// Removes the aimed faults that the failure of the `original` run is unlikely to need.
    pub(super) fn remove_aims(&mut self, original: &FailingRun) {
        let aims = Vec::from_iter(original.aims.iter().map(|(_, aim)| aim));
        let is_early = |(at, _): &(zabsim_types::Time, Aim)| at.as_ms() <= original.violation.at_ms;
        let early = original.aims.partition_point(is_early);
        let (mut min, mut count) = (0, aims.len());
        while min < count {
            // Many failures directly follow their last cause, so start near the violation.
            let kept = if count == aims.len() {
                early.saturating_sub(1).max(min)
            } else {
                (min + count) / 2
            };
            let candidate = without_aims(&self.best.scenario, aims[kept..count].iter().copied());
            match self.accept_first(vec![candidate], 1) {
                true => count = kept,
                false => min = kept + 1,
            }
        }
        let aims = &aims[..count];
        let Some(last) = aims.last() else { return };
        let on_host = Vec::from_iter(aims.iter().copied().filter(|it| it.host() == last.host()));
        let mut candidates = Vec::new();
        for count in [1, 2, 3] {
            for related in [&on_host, aims] {
                let kept = &related[related.len().saturating_sub(count)..];
                let removed = aims.iter().copied().filter(|it| !kept.contains(it));
                candidates.push(without_aims(&self.best.scenario, removed));
            }
        }
        candidates.dedup_by(|one, other| one.plan() == other.plan());
        // Most failures need no preemption, although removing them from a long run changes too much.
        let undisturbed = Vec::from_iter(
            candidates
                .iter()
                .map(|it| preemptions::with_listed(it, &[])),
        );
        if self.best.failure.preemptions.is_empty() || !self.accept_first(undisturbed, 1) {
            self.accept_first(candidates, 1);
        }
    }
}
