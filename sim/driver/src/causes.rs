//! Divides the runs of one failure into causes, by statistical debugging.
//!
//! As in Liblit et al., "Scalable Statistical Bug Isolation" (PLDI 2005), the runs with the best
//! *predictor* form a cause, and the search repeats on the others. The best predictor gives the
//! shortest description of its failed runs (minimum description length). Each passing run that has it
//! too makes that description longer, and so does each further cause. A failure is therefore divided
//! only as far as the runs give evidence. The result does not depend on the order of the runs, so
//! shards and their merge agree on the same runs.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::campaign::SEEDS_KEPT;
use zabsim_types::internal::circumstances::{Circumstances, NO_FAULT, circumstance_hash};
use zabsim_types::internal::insights::CauseEvidence;

/// The cost of one more cause, in nats. A division must make the runs about 20 times as likely.
const CAUSE_COST: f64 = 3.0;

/// The weight of the logarithm of a circumstance's position in a run. Without passing runs, it favors
/// the most telling of the circumstances that the failed runs share.
const POSITION_WEIGHT: f64 = 0.3;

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
                .unwrap_or_else(|| best_predictor(&remaining, passing));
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

/// Returns the circumstance that describes its runs among the `remaining` ones at the lowest cost per
/// run. Returns no circumstance if those runs need none.
fn best_predictor<'a, R>(
    remaining: &Remaining<'a, R>,
    passing: &[&PassingRuns],
) -> (Option<&'a str>, CauseEvidence) {
    let passed: u64 = passing.iter().map(|it| it.runs).sum();
    // The number of failed runs with each circumstance, and the cost of its positions in them.
    let mut candidates = BTreeMap::<&str, (u64, f64)>::new();
    for (circumstances, runs) in remaining {
        for (position, text) in circumstances.texts.iter().enumerate() {
            let (count, cost) = candidates.entry(text).or_default();
            *count += runs.count;
            *cost += runs.count as f64 * POSITION_WEIGHT * (position as f64).ln_1p();
        }
    }
    let scored = candidates.iter().map(|(&text, &(failed, position_cost))| {
        let hash = circumstance_hash(text);
        let passed_with = match text {
            // Every passing run also began without a fault.
            NO_FAULT => passed,
            _ => passing.iter().filter_map(|it| it.with.get(&hash)).sum(),
        };
        let cost = (CAUSE_COST + position_cost + surprise(failed, passed_with)) / failed as f64;
        (cost, text, failed, passed_with)
    });
    let best = scored.min_by(|a, b| a.0.total_cmp(&b.0));
    let Some((_, text, failed, passed_with)) = best.filter(|it| it.1 != NO_FAULT) else {
        return (None, CauseEvidence::None);
    };
    // The best of many candidates looks good by chance, so its gain must pay for that choice.
    let gain = surprise(failed, passed) - surprise(failed, passed_with);
    let evidence = match failed > 1 && gain > (candidates.len() as f64).ln().max(CAUSE_COST) {
        true => CauseEvidence::Statistics {
            passed_with,
            passed,
        },
        false => CauseEvidence::None,
    };
    (Some(text), evidence)
}

/// Returns the information, in nats, that tells which of these runs have failed.
fn surprise(failed: u64, passed: u64) -> f64 {
    let all = (failed + passed) as f64;
    let counts = [failed, passed].into_iter().filter(|it| *it > 0);
    counts.map(|it| it as f64 * (all / it as f64).ln()).sum()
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
    fn a_rare_failure_is_not_divided_by_triggers_that_passing_runs_have_too() {
        let passed = ["pc", "qc", "rc", "sc", "p", "q", "r", "s"].repeat(10);
        let failed = ["pc", "pc", "qc", "rc", "rc", "sc"];
        assert_eq!(separate(&failed, &passed), causes([("c", 6)]));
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
