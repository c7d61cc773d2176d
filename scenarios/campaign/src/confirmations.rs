//! Decides which failures to recover a campaign still confirms.
//!
//! After a bug has failed a run, most later runs that show it skip their continuation. They are only
//! *suspected*: they neither pass nor fail. A thinning sample is still confirmed, for more examples.

use super::record::RunRecord;
use std::collections::{BTreeMap, BTreeSet};

/// Each confirmation multiplies the number of a bug's runs before the next one by this factor.
const THINNING: u64 = 8;

/// The runs with one bug.
#[derive(Clone, Copy, Debug, Default)]
struct Runs {
    confirmed: u32,
    suspected: u64,
}

/// The runs with each behavior that identifies a bug, by the index of their scenario.
#[derive(Clone, Debug, Default)]
pub(super) struct Confirmations(BTreeMap<usize, BTreeMap<String, Runs>>);

impl Confirmations {
    pub(super) fn add(&mut self, run: &RunRecord) {
        let behavior = (run.failure.as_ref()).and_then(|failure| failure.behavior.as_ref());
        let confirmed = behavior.filter(|behavior| behavior.is_stall && !behavior.is_weak);
        if let Some(bug) = confirmed
            .map(|behavior| &behavior.text)
            .or(run.suspected.as_ref())
        {
            let bugs = self.0.entry(run.scenario).or_default();
            let runs = bugs.entry(bug.clone()).or_default();
            match confirmed {
                Some(_) => runs.confirmed += 1,
                None => runs.suspected += 1,
            }
        }
    }

    /// Returns the bugs that the next run of `scenario` need not confirm.
    pub(super) fn skippable(&self, scenario: usize) -> BTreeSet<String> {
        let bugs = self.0.get(&scenario).into_iter().flatten();
        let skippable = bugs.filter(|(_, runs)| {
            u64::from(runs.confirmed) + runs.suspected + 1 < THINNING.saturating_pow(runs.confirmed)
        });
        skippable.map(|(bug, _)| bug.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::FailureRecord;
    use zabsim_types::behavior::Behavior;

    /// Returns the numbers of the runs that are confirmed, among 100 with one behavior.
    fn confirmed_runs(is_weak: bool) -> Vec<u64> {
        let (mut all, text) = (Confirmations::default(), "app lost its thread".to_string());
        let confirmed = (1..=100).filter(|_| {
            let (mut run, is_skipped) = (RunRecord::default(), all.skippable(0).contains(&text));
            let behavior = Some(Behavior {
                is_weak,
                is_stall: true,
                ..Behavior::new(text.clone())
            });
            match is_skipped {
                true => run.suspected = Some(text.clone()),
                false => {
                    run.failure = Some(FailureRecord {
                        behavior,
                        ..FailureRecord::default()
                    })
                }
            }
            all.add(&run);
            assert!(all.skippable(1).is_empty());
            !is_skipped
        });
        confirmed.collect()
    }

    #[test]
    fn a_thinning_sample_is_confirmed() {
        assert_eq!(confirmed_runs(false), [1, 8, 64]);
    }

    #[test]
    fn weak_evidence_is_always_confirmed() {
        assert_eq!(confirmed_runs(true).len(), 100);
    }
}
