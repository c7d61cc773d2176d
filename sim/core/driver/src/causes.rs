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

/// The same weight for naming a cause with one run. By chance, every run has some circumstance that
/// few passing runs have, which must not displace a telling one.
const SINGLE_RUN_WEIGHT: f64 = 2.5;

/// The smallest number of parts that are joined. In a short campaign, two bugs often give two or three
/// parts that one circumstance, such as a lost connection, describes about as well.
const JOINED_MIN: usize = 4;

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

/// The failed runs with the same circumstances.
type Member<'a, R> = (&'a Circumstances, &'a Runs<R>);

/// A cause during the search.
struct Part<'a, R> {
    /// The circumstance, or [`NO_FAULT`] if the runs need none.
    text: &'a str,
    is_decisive: bool,
    members: Vec<Member<'a, R>>,
}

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
        let (mut remaining, mut parts) = (Vec::from_iter(&self.0), Vec::new());
        let candidates = texts_of(&remaining).len();
        while !remaining.is_empty() {
            let decisive = remaining.iter().find_map(|it| it.0.decisive());
            let text = decisive.unwrap_or_else(|| best_predictor(&remaining, passing));
            let has_it = |it: &mut Member<'_, R>| text == NO_FAULT || it.0.contains(text);
            parts.push(Part {
                text,
                is_decisive: decisive.is_some(),
                members: remaining.extract_if(.., has_it).collect(),
            });
        }
        while join_triggers(&mut parts, passing).is_some() {}
        while absorb_trigger(&mut parts, passing, candidates).is_some() {}
        (0..parts.len()).for_each(|index| _ = rename_single_run(&mut parts, index, passing));
        let causes = parts.iter().map(|it| it.cause(passing, candidates));
        let mut causes = Vec::from_iter(causes);
        causes.sort_by_key(|it| it.examples[0]);
        causes
    }
}

impl<'a, R: Ord> Part<'a, R> {
    /// Describes the part, whose circumstance was one of this many `candidates`.
    fn cause(&self, passing: &[&PassingRuns], candidates: usize) -> Cause<'a, R> {
        let mut examples = Vec::from_iter(self.members.iter().flat_map(|it| &it.1.examples));
        examples.sort();
        examples.truncate(SEEDS_KEPT);
        let runs = count(&self.members);
        let (passed, passed_with) = (
            passed_with(NO_FAULT, passing),
            passed_with(self.text, passing),
        );
        let evidence = if self.is_decisive {
            CauseEvidence::Decisive
        } else if is_confirmed(self.text, runs, passing, candidates) {
            CauseEvidence::Statistics {
                passed_with,
                passed,
            }
        } else {
            CauseEvidence::None
        };
        Cause {
            circumstance: Some(self.text).filter(|it| *it != NO_FAULT),
            evidence,
            runs,
            examples,
            members: self.members.iter().map(|it| it.0).collect(),
        }
    }
}

/// Returns the circumstance that describes its runs among the `remaining` ones at the lowest cost per
/// run. Returns [`NO_FAULT`] if those runs need none.
fn best_predictor<'a, R>(remaining: &[Member<'a, R>], passing: &[&PassingRuns]) -> &'a str {
    let mut candidates = BTreeMap::<&str, Vec<Member<'a, R>>>::new();
    for member in remaining {
        for text in &member.0.texts {
            candidates.entry(text).or_default().push(*member);
        }
    }
    let scored =
        (candidates.iter()).map(|(text, it)| (cost(text, it, passing) / count(it) as f64, *text));
    let best = scored.min_by(|a, b| a.0.total_cmp(&b.0));
    best.map_or(NO_FAULT, |it| it.1)
}

/// Joins several parts that one circumstance describes at a lower cost. The search is greedy, so it
/// gives each likely trigger of one bug its own part. Returns `None` if there are no such parts.
fn join_triggers<'a, R>(parts: &mut Vec<Part<'a, R>>, passing: &[&PassingRuns]) -> Option<()> {
    let costs = Vec::from_iter(parts.iter().map(|it| cost(it.text, &it.members, passing)));
    let cost_per_run = |index: usize| costs[index] / count(&parts[index].members) as f64;
    let mut order = Vec::from_iter((0..parts.len()).filter(|it| !parts[*it].is_decisive));
    order.sort_by(|a, b| cost_per_run(*b).total_cmp(&cost_per_run(*a)));
    // The parts whose runs all have each circumstance, starting with the least convincing.
    let mut sharing = BTreeMap::<&str, Vec<usize>>::new();
    for index in order {
        let members = &parts[index].members;
        let mut texts = texts_of(&members[..1]);
        texts.retain(|text| members.iter().all(|it| it.0.contains(text)));
        texts
            .into_iter()
            .for_each(|text| sharing.entry(text).or_default().push(index));
    }
    let joins = sharing
        .iter()
        .flat_map(|(text, all)| (JOINED_MIN..=all.len()).map(|length| (*text, &all[..length])));
    let scored = joins.map(|(text, joined)| {
        let members = Vec::from_iter(joined.iter().flat_map(|it| &parts[*it].members).copied());
        let separately: f64 = joined.iter().map(|it| costs[*it]).sum();
        (
            separately - cost(text, &members, passing),
            text,
            joined,
            members,
        )
    });
    let best = scored.max_by(|a, b| a.0.total_cmp(&b.0));
    let (_, text, joined, members) = best.filter(|it| it.0 > 0.0)?;
    let mut indexes = 0..;
    parts.retain(|_| indexes.next().is_some_and(|it| !joined.contains(&it)));
    // An earlier part can have the same circumstance, and thus the same fingerprint.
    match parts.iter_mut().find(|it| it.text == text) {
        Some(part) => part.members.extend(members),
        None => parts.push(Part {
            text,
            is_decisive: false,
            members,
        }),
    }
    Some(())
}

/// Whether `text` predicts this number of failed `runs`. The best of many `candidates` looks good by
/// chance, so its gain must pay for that choice.
fn is_confirmed(text: &str, runs: u64, passing: &[&PassingRuns], candidates: usize) -> bool {
    let surprise_given = |text| surprise(runs, passed_with(text, passing));
    let gain = surprise_given(NO_FAULT) - surprise_given(text);
    runs > 1 && gain > (candidates as f64).ln().max(CAUSE_COST)
}

/// Moves one part into another, whose circumstance all its runs have too, if that is confirmed and
/// predicts both at least as well as two circumstances. Returns `None` if there are no such parts.
fn absorb_trigger<R>(
    parts: &mut Vec<Part<'_, R>>,
    passing: &[&PassingRuns],
    candidates: usize,
) -> Option<()> {
    let absorbs = |wide: &Part<'_, R>, narrow: &Part<'_, R>| {
        let runs = count(&wide.members) + count(&narrow.members);
        let own = |it: &Part<'_, R>| surprise(count(&it.members), passed_with(it.text, passing));
        !wide.is_decisive
            && !narrow.is_decisive
            && narrow.members.iter().all(|it| it.0.contains(wide.text))
            && is_confirmed(wide.text, runs, passing, candidates)
            && surprise(runs, passed_with(wide.text, passing)) <= own(wide) + own(narrow)
    };
    let mut pairs = (0..parts.len()).flat_map(|wide| (0..wide).map(move |narrow| (wide, narrow)));
    let (wide, narrow) = pairs.find(|(wide, narrow)| absorbs(&parts[*wide], &parts[*narrow]))?;
    let members = parts.remove(narrow).members;
    parts[wide - 1].members.extend(members);
    Some(())
}

/// Gives a part with one run its most plausible name, unless another part has that name.
fn rename_single_run<R>(
    parts: &mut [Part<'_, R>],
    index: usize,
    passing: &[&PassingRuns],
) -> Option<()> {
    let part = Some(&parts[index]).filter(|it| !it.is_decisive && count(&it.members) == 1)?;
    let scored = (0..).zip(&part.members[0].0.texts).map(|(position, text)| {
        let rarity = surprise(1, passed_with(text, passing));
        (
            SINGLE_RUN_WEIGHT * f64::from(position).ln_1p() + rarity,
            text,
        )
    });
    let (_, text) = scored.min_by(|a, b| a.0.total_cmp(&b.0))?;
    parts
        .iter()
        .all(|it| it.text != text)
        .then(|| parts[index].text = text)
}

fn texts_of<'a, R>(members: &[Member<'a, R>]) -> BTreeSet<&'a str> {
    members
        .iter()
        .flat_map(|it| &it.0.texts)
        .map(|it| &**it)
        .collect()
}

fn count<R>(members: &[Member<'_, R>]) -> u64 {
    members.iter().map(|it| it.1.count).sum()
}

/// Returns the number of passing runs with a circumstance. Every run begins with [`NO_FAULT`].
fn passed_with(text: &str, passing: &[&PassingRuns]) -> u64 {
    let hash = circumstance_hash(text);
    let counts = passing.iter().map(|it| match text {
        NO_FAULT => it.runs,
        _ => it.with.get(&hash).copied().unwrap_or(0),
    });
    counts.sum()
}

/// Returns the cost, in nats, of describing `members` as one cause with the circumstance `text`.
fn cost<R>(text: &str, members: &[Member<'_, R>], passing: &[&PassingRuns]) -> f64 {
    let positions = members.iter().map(|(circumstances, runs)| {
        let position = circumstances.texts.iter().position(|it| it == text);
        runs.count as f64 * (position.unwrap_or(0) as f64).ln_1p()
    });
    CAUSE_COST
        + POSITION_WEIGHT * positions.sum::<f64>()
        + surprise(count(members), passed_with(text, passing))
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
    fn many_likely_triggers_of_a_common_failure_are_joined() {
        let passed = [vec!["c"; 40], vec!["pc", "qc", "rc", "sc"]].concat();
        let failed = [vec!["c"; 30], ["pc", "qc", "rc", "sc"].repeat(6)].concat();
        assert_eq!(separate(&failed, &passed), causes([("c", 54)]));
        let failed = [failed, vec!["tc"; 12]].concat();
        assert_eq!(separate(&failed, &passed), causes([("c", 54), ("t", 12)]));
    }

    #[test]
    fn a_trigger_joins_the_bug_that_predicts_its_runs_as_well() {
        let failed = [vec!["tb"; 4], vec!["xyb"; 3]].concat();
        let others = vec!["xy"; 30];
        let passed = [others.clone(), vec!["tb", "tb", "b"]].concat();
        assert_eq!(separate(&failed, &passed), causes([("b", 7)]));
        // No passing run has `t` here, so it may be a bug of its own.
        let passed = [others, vec!["b"; 3]].concat();
        assert_eq!(separate(&failed, &passed), causes([("b", 3), ("t", 4)]));
    }

    #[test]
    fn a_single_run_is_not_named_by_a_rare_coincidence() {
        let passed = ["abcdefghi"; 10];
        assert_eq!(separate(&["abcdefghiz"], &passed), causes([("a", 1)]));
        assert_eq!(separate(&["abcdefghiz"; 4], &passed), causes([("z", 4)]));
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
