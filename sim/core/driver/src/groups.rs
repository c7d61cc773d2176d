//! Groups failed runs by the identity of their first failure, for sets and for campaigns.
//!
//! A group also lists its runs' other failures, so that a known failure hides no new one. Its size
//! is bounded, and its examples do not depend on the order in which runs are added.

use crate::result::Failure;
use crate::symptoms::Symptoms;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::campaign::SEEDS_KEPT;

/// Identifies a failed run. Groups keep the lowest values as their examples.
pub trait Example: Clone + Ord {
    /// Returns the seed of the run.
    fn seed(&self) -> u64;

    /// Returns the name of the run's test or scenario. A group keeps an example of each.
    fn test(&self) -> &str {
        ""
    }
}

/// The runs of a single test are identified by their seeds.
impl Example for u64 {
    fn seed(&self) -> u64 {
        *self
    }
}

/// The runs with one distinct failure.
#[derive(Clone, Debug)]
pub struct Group<R = u64> {
    /// The [`Symptoms::first`] of the runs.
    pub symptom: String,
    /// The seed of the run that was added first.
    pub seed: u64,
    /// The number of runs.
    pub runs: u64,
    /// The lowest four runs and the lowest of each test, in ascending order.
    pub examples: Vec<R>,
    /// The lowest run with each other failure, by symptom.
    pub others: BTreeMap<String, R>,
}

impl<R: Example> Group<R> {
    /// Returns the lowest run.
    pub fn representative(&self) -> &R {
        &self.examples[0]
    }

    /// Whether `run` may become an example, here or in a group with the same runs and others.
    pub fn may_keep(&self, run: &R, symptoms: &Symptoms<'_>) -> bool {
        let lower = self
            .examples
            .iter()
            .filter(|it| it.test() == run.test() && *it < run);
        lower.count() < SEEDS_KEPT
            || symptoms
                .others
                .keys()
                .any(|it| self.is_lowest_with(it, run))
    }

    fn is_lowest_with(&self, other: &str, run: &R) -> bool {
        self.others.get(other).is_none_or(|kept| run < kept)
    }

    fn add(&mut self, run: R, symptoms: &Symptoms<'_>) {
        self.runs += 1;
        for other in symptoms.others.keys() {
            if self.is_lowest_with(other, &run) {
                self.others.insert(other.to_string(), run.clone());
            }
        }
        let examples = &mut self.examples;
        if let Err(at) = examples.binary_search(&run) {
            examples.insert(at, run);
        }
        for at in (SEEDS_KEPT..examples.len()).rev() {
            if examples[..at]
                .iter()
                .any(|it| it.test() == examples[at].test())
            {
                examples.remove(at);
            }
        }
    }
}

/// The distinct failures of a set or a campaign.
#[derive(Clone, Debug)]
pub struct Groups<R = u64>(BTreeMap<String, Group<R>>);

impl<R> Default for Groups<R> {
    fn default() -> Self {
        Groups(BTreeMap::new())
    }
}

impl Groups {
    /// Adds a failed run, and returns whether it [is new](Groups::is_new).
    pub fn add(&mut self, seed: u64, failure: &Failure) -> bool {
        let symptoms = failure.symptoms();
        let is_new = self.is_new(&symptoms);
        self.insert(seed, &symptoms);
        is_new
    }
}

impl<R: Example> Groups<R> {
    /// Adds a failed run.
    pub fn insert(&mut self, run: R, symptoms: &Symptoms<'_>) {
        let group = self
            .0
            .entry(symptoms.first.clone())
            .or_insert_with(|| Group {
                symptom: symptoms.first.clone(),
                seed: run.seed(),
                runs: 0,
                examples: Vec::new(),
                others: BTreeMap::new(),
            });
        group.add(run, symptoms);
    }

    /// Whether a run would start a group, or add another failure to its group. If such a run used a
    /// checkpoint, it must be confirmed without one.
    pub fn is_new(&self, symptoms: &Symptoms<'_>) -> bool {
        let group = self.get(&symptoms.first);
        group.is_none_or(|group| {
            symptoms
                .others
                .keys()
                .any(|it| !group.others.contains_key(*it))
        })
    }

    /// Returns the group with this symptom.
    pub fn get(&self, symptom: &str) -> Option<&Group<R>> {
        self.0.get(symptom)
    }

    /// Returns the groups in the order of their symptoms.
    pub fn all(&self) -> impl ExactSizeIterator<Item = &Group<R>> {
        self.0.values()
    }

    /// Returns the run that represents each group, and one for each failure without its own group.
    pub fn to_save(&self) -> Vec<&R> {
        let mut runs = BTreeSet::from_iter(self.0.values().map(Group::representative));
        let others = self.0.values().flat_map(|group| &group.others);
        runs.extend(
            others
                .filter(|(symptom, _)| self.get(symptom).is_none())
                .map(|(_, run)| run),
        );
        runs.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_first_failure_hides_no_other() {
        let mut groups = Groups::default();
        let is_new = [
            (9, "a", ""),
            (1, "a", ""),
            (8, "a", "b"),
            (7, "a", "b"),
            (6, "a", "c"),
            (5, "c", ""),
        ]
        .map(|(seed, first, others)| {
            let others = others
                .split_terminator(' ')
                .map(|other| (other, other))
                .collect();
            let symptoms = Symptoms {
                first: first.into(),
                others,
            };
            let is_new = groups.is_new(&symptoms);
            groups.insert(seed, &symptoms);
            is_new
        });
        assert_eq!(is_new, [true, false, true, false, true, true]);
        assert_eq!(groups.get("a").unwrap().examples, [1, 6, 7, 8]);
        assert_eq!(groups.to_save(), [&1, &5, &7]);
    }
}
