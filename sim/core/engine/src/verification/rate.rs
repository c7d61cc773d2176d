//! Computes how many runs must pass before a bug with an observed rate counts as gone.
//!
//! One failure in 169 runs does not show that the rate is 1/169, and a rarer bug survives more
//! often. The probability of survival is therefore averaged over all rates, weighted by how well
//! they explain the observation (the beta-binomial distribution with a uniform prior).

/// The highest probability with which an unchanged bug may be called fixed.
pub(super) const RISK: f64 = 0.05;

/// How often a campaign had a bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rate {
    /// The number of runs with the bug.
    pub failed: u64,
    /// The number of all runs.
    pub runs: u64,
}

impl Rate {
    /// Returns the probability that `passes` further runs all miss the bug.
    fn survival(self, passes: u64) -> f64 {
        // Counting fewer failures only raises the result, and bounds the work.
        let failed = self.failed.min(self.runs).min(1 << 16);
        let factors = (0..=failed).map(|index| {
            let earlier = (self.runs - index) as f64 + 1.0;
            earlier / (earlier + passes as f64)
        });
        factors.product()
    }

    /// Returns the least number of runs that the bug survives with a probability of at most 5%.
    pub fn passes_needed(self) -> u64 {
        let (mut too_few, mut enough) = (0, u64::MAX);
        while enough - too_few > 1 {
            let middle = too_few.midpoint(enough);
            match self.survival(middle) <= RISK {
                true => enough = middle,
                false => too_few = middle,
            }
        }
        enough
    }
}

/// Returns the lowest rate, in percent, of a bug that survives `passes` runs with a probability of
/// at most 5%.
pub(super) fn lowest_excluded_percent(passes: u64) -> u64 {
    let survival = |percent: u64| {
        let miss = 1.0 - percent as f64 / 100.0;
        (0..passes).map(|_| miss).product::<f64>()
    };
    let mut percents = 1..100;
    (percents.find(|percent| survival(*percent) <= RISK)).unwrap_or(100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rare_or_uncertain_bug_needs_more_runs() {
        for (failed, runs, needed) in [(20, 20, 1), (1, 1, 5), (1, 169, 589), (100, 16_900, 508)] {
            assert_eq!(Rate { failed, runs }.passes_needed(), needed);
        }
    }

    #[test]
    fn the_counts_of_a_damaged_summary_are_harmless() {
        for (failed, runs) in [(0, 0), (9, 1), (1, u64::MAX), (u64::MAX, u64::MAX)] {
            assert!(Rate { failed, runs }.passes_needed() > 0);
        }
    }

    #[test]
    fn few_runs_exclude_only_a_frequent_bug() {
        assert_eq!(
            [0, 2, 32, 999].map(lowest_excluded_percent),
            [100, 78, 9, 1]
        );
    }
}
