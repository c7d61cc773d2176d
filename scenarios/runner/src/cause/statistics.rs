//! Counts the outcomes of branches, fits a step function to them, and tests whether two counts
//! differ by more than sampling noise. The parent module defines branches.

use std::iter::Sum;
use std::ops::Add;

/// The fit includes an additional step only if it raises the log-likelihood by this amount.
const STEP_PENALTY: f64 = 3.0;

/// A position of a step is plausible if its log-likelihood is within this margin of the best one.
const PLAUSIBLE_MARGIN: f64 = 2.5;

/// The highest p-value at which a difference counts as more than sampling noise.
const SIGNIFICANCE: f64 = 0.01;

/// The outcomes of a number of branches.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Counts {
    /// The number of branches.
    pub runs: u64,
    /// The number of branches that failed with the original run's fingerprint.
    pub failed: u64,
    /// The number of branches that failed with another fingerprint.
    pub failed_otherwise: u64,
}

impl Counts {
    /// Creates the counts of `runs` branches. `failed + failed_otherwise` must not exceed `runs`.
    pub fn new(runs: u64, failed: u64, failed_otherwise: u64) -> Counts {
        Counts {
            runs,
            failed,
            failed_otherwise,
        }
    }

    /// The share of branches with the original failure, from 0 to 1. It is 0 without branches.
    pub fn share(self) -> f64 {
        self.failed as f64 / self.runs.max(1) as f64
    }

    /// Whether at least half of the branches have the original failure.
    pub fn is_likely(self) -> bool {
        self.share() >= 0.5
    }

    /// Whether all branches have the original failure, or none does.
    pub fn is_unanimous(self) -> bool {
        self.failed == 0 || self.failed == self.runs
    }

    /// Whether these branches have the original failure more often than those in `other`, by more
    /// than sampling noise explains.
    pub(super) fn exceeds(self, other: Counts) -> bool {
        self.p_value(other) <= SIGNIFICANCE
    }

    /// The one-sided p-value of Fisher's exact test. Assume that `self` and `other` have the same
    /// probability of failure, and fix their total number of failures. The result is the
    /// probability that at least `self.failed` of those failures are in `self`.
    fn p_value(self, other: Counts) -> f64 {
        let failed = self.failed + other.failed;
        let all = ln_choose(self.runs + other.runs, failed);
        let probability =
            |here| (ln_choose(self.runs, here) + ln_choose(other.runs, failed - here) - all).exp();
        (self.failed..=failed.min(self.runs)).map(probability).sum()
    }

    /// The log-likelihood of these outcomes if each branch fails with the observed share as its
    /// probability.
    fn log_likelihood(self) -> f64 {
        let term = |count: u64| match count {
            0 => 0.0,
            _ => count as f64 * (count as f64 / self.runs as f64).ln(),
        };
        term(self.failed) + term(self.runs - self.failed)
    }
}

impl Add for Counts {
    type Output = Counts;

    fn add(self, other: Counts) -> Counts {
        Counts {
            runs: self.runs + other.runs,
            failed: self.failed + other.failed,
            failed_otherwise: self.failed_otherwise + other.failed_otherwise,
        }
    }
}

impl Sum for Counts {
    fn sum<I: Iterator<Item = Counts>>(counts: I) -> Counts {
        counts.fold(Counts::default(), Counts::add)
    }
}

/// The natural logarithm of the binomial coefficient. `k` must not exceed `n`.
fn ln_choose(n: u64, k: u64) -> f64 {
    (1..=k).map(|i| ((n - k + i) as f64 / i as f64).ln()).sum()
}

/// The outcomes of the branches that leave the run at one time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Moment {
    /// The time of the branch point, in milliseconds since the faults began.
    pub at_ms: u64,
    /// The outcomes.
    pub counts: Counts,
}

/// Adds up the outcomes of `moments`.
pub(super) fn total(moments: &[Moment]) -> Counts {
    moments.iter().map(|moment| moment.counts).sum()
}

/// An interval in which the fitted share of failures increases.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Step {
    /// The last moment that clearly precedes the increase.
    pub(super) from_ms: u64,
    /// The first moment that clearly follows the increase.
    pub(super) to_ms: u64,
    /// The increase of the share.
    pub(super) height: f64,
}

/// The step function that explains the outcomes best. A *level* is a range of moments in which the
/// function is constant.
pub(super) struct Fit<'a> {
    moments: &'a [Moment],
    /// The index of each level's first moment, followed by the number of moments.
    bounds: Vec<usize>,
}

impl<'a> Fit<'a> {
    /// Maximizes the log-likelihood, minus a penalty for each step, by dynamic programming.
    /// `moments` must be in order of time.
    pub(super) fn of(moments: &'a [Moment]) -> Fit<'a> {
        // For each prefix of the moments: its best score, and the start of its last level.
        let mut prefixes: Vec<(f64, usize)> = vec![(0.0, 0)];
        for end in 1..=moments.len() {
            let (mut best, mut level) = ((f64::NEG_INFINITY, 0), Counts::default());
            for start in (0..end).rev() {
                level = level + moments[start].counts;
                let score = prefixes[start].0 + level.log_likelihood() - STEP_PENALTY;
                if score >= best.0 {
                    best = (score, start);
                }
            }
            prefixes.push(best);
        }
        let previous = |end: &usize| (*end > 0).then(|| prefixes[*end].1);
        let mut bounds: Vec<usize> = std::iter::successors(Some(moments.len()), previous).collect();
        bounds.reverse();
        Fit { moments, bounds }
    }

    /// Whether the outcomes within each level agree, so that more branches would add little.
    pub(super) fn is_unanimous(&self) -> bool {
        let mut levels = self.bounds.windows(2);
        levels.all(|level| total(&self.moments[level[0]..level[1]]).is_unanimous())
    }

    /// Returns the upward steps in order of time. Their intervals may overlap.
    pub(super) fn steps(&self) -> Vec<Step> {
        let step = |it: &[usize]| step_between(&self.moments[it[0]..it[2]], it[1] - it[0]);
        self.bounds.windows(3).filter_map(step).collect()
    }
}

/// Returns the step between two adjacent levels, or `None` unless the second level is higher.
/// `moments` holds both levels, and the second starts at the index `best`. The step's interval
/// covers every plausible position of the boundary (see [`PLAUSIBLE_MARGIN`]).
fn step_between(moments: &[Moment], best: usize) -> Option<Step> {
    let levels = |split: usize| (total(&moments[..split]), total(&moments[split..]));
    let score = |split: usize| {
        let (before, after) = levels(split);
        before.log_likelihood() + after.log_likelihood()
    };
    let lowest = score(best) - PLAUSIBLE_MARGIN;
    let is_plausible = |split: &usize| score(*split) >= lowest;
    let first = (1..best).find(is_plausible).unwrap_or(best);
    let last = (best..moments.len()).rfind(is_plausible).unwrap_or(best);
    let (before, after) = levels(best);
    let height = after.share() - before.share();
    (height > 0.0).then_some(Step {
        from_ms: moments[first - 1].at_ms,
        to_ms: moments[last].at_ms,
        height,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_p_value_is_that_of_fishers_exact_test() {
        let of = |failed, runs| Counts::new(runs, failed, 0);
        for (more, fewer, expected) in [
            (of(4, 4), of(0, 4), 1.0 / 70.0),
            (of(3, 4), of(1, 4), 17.0 / 70.0),
            (of(2, 2), of(1, 6), 3.0 / 28.0),
            (of(0, 4), of(4, 4), 1.0),
        ] {
            assert!((more.p_value(fewer) - expected).abs() < 1e-9, "{more:?}");
        }
        assert!(!of(4, 4).exceeds(of(0, 4)));
        assert!(of(5, 5).exceeds(of(0, 5)));
    }

    #[test]
    fn a_step_covers_every_plausible_position() {
        let intervals = |failures: &[u64]| -> Vec<(u64, u64)> {
            let moment = |(at_ms, failed): (u64, &u64)| Moment {
                at_ms,
                counts: Counts::new(10, *failed, 0),
            };
            let moments: Vec<Moment> = (0..).zip(failures).map(moment).collect();
            let steps = Fit::of(&moments).steps();
            steps.iter().map(|it| (it.from_ms, it.to_ms)).collect()
        };
        assert_eq!(intervals(&[0, 0, 0, 10, 10]), [(2, 3)]);
        assert_eq!(intervals(&[2, 2, 2, 5, 8, 8, 8]), [(2, 4)]);
        assert!(intervals(&[4, 6, 5, 4, 6]).is_empty());
        assert!(intervals(&[10, 10, 0, 0]).is_empty());
    }
}
