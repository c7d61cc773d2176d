//! Divides the runs of one failure into causes, by statistical debugging.
//!
//! The method follows Liblit et al., "Scalable Statistical Bug Isolation" (PLDI 2005). The best
//! *predictor* is the circumstance that most raises the chance of failing and covers the most failed
//! runs. Its runs form a cause, and the search repeats on the others. The result does not depend on
//! the order of the runs, so shards and their merge agree on the same runs.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::campaign::SEEDS_KEPT;
use zabsim_types::internal::circumstances::{Circumstances, NO_FAULT, circumstance_hash};
use zabsim_types::internal::insights::CauseEvidence;

/// The smallest increase in the chance of failing that makes a circumstance a predictor.
const INCREASE_MIN: f64 = 0.1;

/// The smallest numbers of failed runs with a predictor, and of passing runs to compare them with.
const FAILED_MIN: u64 = 2;
const PASSED_MIN: u64 = 3;

/// The number of passing runs, and of those with each circumstance.
#[derive(Clone, Debug, Default)]
pub struct PassingRuns {
    runs: u64,
    /// By [`circumstance_hash`].
    with: BTreeMap<u32, u64>,
}

impl PassingRuns {
    /// Adds a run with the circumstances that have these hashes.
    pub fn add(&mut self, hashes: &BTreeSet<u32>) {
        self.runs += 1;
        for hash in hashes {
            *self.with.entry(*hash).or_default() += 1;
        }
    }
}

/// The runs of one failure, by their circumstances. `R` identifies a run.
#[derive(Clone, Debug)]
pub struct Causes<R>(BTreeMap<Circumstances, Runs<R>>);

#[derive(Clone, Debug)]
struct Runs<R> {
    count: u64,
    /// The lowest runs, in ascending order.
    examples: Vec<R>,
}

/// The runs that have one cause.
#[derive(Debug)]
pub struct Cause<'a, R> {
    /// The circumstance that they share, or `None` if they need none to fail.
    pub circumstance: Option<&'a str>,
    /// The reason why that circumstance was chosen.
    pub evidence: CauseEvidence,
    /// The number of runs.
    pub runs: u64,
    /// The lowest runs, in ascending order.
    pub examples: Vec<&'a R>,
    /// The distinct circumstances of the runs.
    pub members: Vec<&'a Circumstances>,
}

/// The runs that have no cause yet.
type Remaining<'a, R> = Vec<(&'a Circumstances, &'a Runs<R>)>;

impl<R> Default for Causes<R> {
    fn default() -> Self {
        Causes(BTreeMap::new())
    }
}

impl<R: Ord> Causes<R> {
    /// Adds a failed run.
    pub fn insert(&mut self, run: R, circumstances: Circumstances) {
        let runs = self.0.entry(circumstances).or_insert(Runs {
            count: 0,
            examples: Vec::new(),
        });
        runs.count += 1;
        if let Err(at) = runs.examples.binary_search(&run) {
            runs.examples.insert(at, run);
            runs.examples.truncate(SEEDS_KEPT);
        }
    }

    /// Whether `run` may become an example of a cause.
    pub fn may_keep(&self, run: &R, circumstances: &Circumstances) -> bool {
        let examples = self.0.get(circumstances).map_or(&[][..], |it| &it.examples);
        !circumstances.is_empty() && examples.get(SEEDS_KEPT - 1).is_none_or(|it| run < it)
    }

    /// Returns the causes in the order of their lowest runs, or none if no run has circumstances.
    /// `passing` has the other runs of the same scenarios.
    pub fn separate(&self, passing: &[&PassingRuns]) -> Vec<Cause<'_, R>> {
        if self.0.keys().all(Circumstances::is_empty) {
            return Vec::new();
        }
        let (mut remaining, mut causes) = (Vec::from_iter(&self.0), Vec::new());
        while !remaining.is_empty() {
            let decisive = remaining.iter().find_map(|it| it.0.decisive());
            let (circumstance, evidence) = decisive
                .map(|it| (Some(it), CauseEvidence::Decisive))
                .or_else(|| best_predictor(&remaining, passing))
                .unwrap_or_else(|| (most_telling(&remaining), CauseEvidence::None));
            let has_it =
                |it: &mut (&Circumstances, _)| circumstance.is_none_or(|text| it.0.contains(text));
            let members = Vec::from_iter(remaining.extract_if(.., has_it));
            let mut examples = Vec::from_iter(members.iter().flat_map(|it| &it.1.examples));
            examples.sort();
            examples.truncate(SEEDS_KEPT);
            causes.push(Cause {
                circumstance,
                evidence,
                runs: members.iter().map(|it| it.1.count).sum(),
                examples,
                members: members.iter().map(|it| it.0).collect(),
            });
        }
        causes.sort_by_key(|it| it.examples[0]);
        causes
    }
}

/// Returns the circumstance that best predicts the `remaining` failures, if any does.
fn best_predictor<'a, R>(
    remaining: &Remaining<'a, R>,
    passing: &[&PassingRuns],
) -> Option<(Option<&'a str>, CauseEvidence)> {
    let failed: u64 = remaining.iter().map(|it| it.1.count).sum();
    let passed: u64 = passing.iter().map(|it| it.runs).sum();
    // The number of failed runs with each circumstance, and its best position in one of them.
    let mut candidates = BTreeMap::<&str, (u64, usize)>::new();
    for (circumstances, runs) in remaining {
        for (position, text) in circumstances.texts.iter().enumerate() {
            let (count, best) = candidates.entry(text).or_insert((0, position));
            (*count, *best) = (*count + runs.count, position.min(*best));
        }
    }
    // Every passing run also began without a fault.
    candidates.remove(NO_FAULT);
    let scored = candidates
        .into_iter()
        .filter_map(|(text, (failed_with, position))| {
            let hash = circumstance_hash(text);
            let passed_with: u64 = passing.iter().filter_map(|it| it.with.get(&hash)).sum();
            // One more passing run in both terms keeps a few runs from proving too much.
            let chance = |failed: u64, passed: u64| failed as f64 / (failed + passed + 1) as f64;
            let increase = chance(failed_with, passed_with) - chance(failed, passed);
            let sensitivity = (failed_with as f64).ln_1p() / (failed as f64).ln_1p();
            let importance = 2.0 / (1.0 / increase + 1.0 / sensitivity);
            let is_predictor =
                failed_with >= FAILED_MIN && passed >= PASSED_MIN && increase >= INCREASE_MIN;
            is_predictor.then_some((importance, position, text, passed_with))
        });
    let (_, _, text, passed_with) =
        scored.max_by(|a, b| a.0.total_cmp(&b.0).then(b.1.cmp(&a.1)))?;
    Some((
        Some(text),
        CauseEvidence::Statistics {
            passed_with,
            passed,
        },
    ))
}

/// Returns the circumstance that comes first in the most runs, or `None` if a run needed none.
fn most_telling<'a, R>(remaining: &Remaining<'a, R>) -> Option<&'a str> {
    let mut counts = BTreeMap::<&str, u64>::new();
    for (circumstances, runs) in remaining.iter().filter(|it| !it.0.is_empty()) {
        *counts.entry(circumstances.first()?).or_default() += runs.count;
    }
    counts.into_iter().max_by_key(|it| it.1).map(|it| it.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each run is a string with one letter for each circumstance. An upper-case one is decisive.
    fn separate(failed: &[&str], passed: &[&str]) -> Vec<(Option<String>, u64)> {
        let texts = |run: &str| {
            Vec::from_iter(run.chars().map(|it| match it {
                '-' => NO_FAULT.into(),
                letter => letter.to_string(),
            }))
        };
        let (mut causes, mut passing) = (Causes::default(), PassingRuns::default());
        for run in failed {
            let circumstances = Circumstances {
                texts: texts(run),
                is_decisive: run.contains(char::is_uppercase),
                remedy: None,
            };
            causes.insert(run.to_string(), circumstances);
        }
        for run in passed {
            passing.add(&texts(run).iter().map(|it| circumstance_hash(it)).collect());
        }
        let causes = causes.separate(&[&passing]).into_iter();
        let mut causes =
            Vec::from_iter(causes.map(|it| (it.circumstance.map(String::from), it.runs)));
        causes.sort();
        causes
    }

    fn causes<const N: usize>(expected: [(&str, u64); N]) -> Vec<(Option<String>, u64)> {
        expected
            .map(|(text, runs)| (Some(text.into()), runs))
            .into()
    }

    const PASSED: [&str; 8] = ["xy", "xz", "yz", "xyz", "x", "y", "z", "xy"];

    #[test]
    fn two_predictors_are_two_causes_although_their_runs_share_more() {
        let mut failed = ["xya", "xza", "xa", "xyb", "xzb", "xb"];
        for _ in 0..failed.len() {
            failed.rotate_left(1);
            assert_eq!(separate(&failed, &PASSED), causes([("a", 3), ("b", 3)]));
        }
    }

    #[test]
    fn one_predictor_is_one_cause_whatever_triggered_it() {
        let failed = ["pa", "pa", "qa", "qa", "xa", "ya"];
        assert_eq!(separate(&failed, &PASSED), causes([("a", 6)]));
    }

    #[test]
    fn without_passing_runs_the_most_telling_circumstance_decides() {
        assert_eq!(
            separate(&["ax", "ay", "ba", "cx"], &[]),
            causes([("a", 3), ("c", 1)])
        );
    }

    #[test]
    fn a_failure_without_faults_has_one_cause_unless_another_is_decisive() {
        let found = separate(&["-", "x", "y", "E"], &[]);
        assert_eq!(found, [(None, 3), (Some("E".into()), 1)]);
        assert_eq!(separate(&["", ""], &PASSED), []);
    }
}
