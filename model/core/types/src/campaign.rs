//! The parts of a campaign's results. A campaign runs scenarios with many seeds, and groups the
//! failed runs by fingerprint (an identity of the failure that does not depend on the seed).

use crate::cause::Cause;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The version of the campaign files that this build writes. It also reads all earlier versions,
/// which lack the newer measurements. Since version 3, fingerprints are made from the codes and
/// fields of violations.
pub const CAMPAIGN_SCHEMA: u32 = 3;

/// The number of shortest runs that each failure lists, where length is counted in events. See
/// [`Failure::seeds`].
pub const SEEDS_KEPT: usize = 4;

/// The number of slowest runs that a summary lists.
pub const SLOWEST_KEPT: usize = 8;

/// A histogram that maps values, rounded down to two significant digits, to counts. Merging
/// histograms is exact and independent of order.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Spread(pub BTreeMap<u64, u64>);

impl Spread {
    /// Records one value.
    pub fn add(&mut self, number: u64) {
        let mut unit = 1;
        while number / unit >= 100 {
            unit *= 10;
        }
        *self.0.entry(number / unit * unit).or_default() += 1;
    }

    /// The number of recorded values.
    pub fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// The bucket that contains the given percentile, by the nearest-rank method. 50 gives the
    /// median. `None` if the histogram is empty.
    pub fn percentile(&self, percent: u64) -> Option<u64> {
        let wanted = (self.count() * percent).div_ceil(100).max(1);
        let mut so_far = 0;
        let reached = self.0.iter().find(|(_, count)| {
            so_far += **count;
            so_far >= wanted
        });
        reached.map(|(number, _)| *number)
    }
}

/// One of a campaign's slowest runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct SlowRun {
    /// The wall-clock duration, in milliseconds.
    pub wall_ms: u64,
    /// The number of events in the run.
    pub events: u64,
    /// The run's verdict, or `hung`.
    pub verdict: String,
    /// The scenario's name.
    pub scenario: String,
    /// The run's seed.
    pub seed: String,
    /// The command that reproduces the run.
    pub reproduce: String,
}

/// One scenario of a campaign.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ScenarioSummary {
    /// The scenario's name.
    pub name: String,
    /// The IDs of the injected bugs. Omitted from JSON if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub planted: Vec<String>,
    /// The number of runs of this scenario.
    pub runs: u64,
    /// The lowest seed.
    pub first: String,
    /// The highest seed.
    pub last: String,
}

/// A distinct failure, shared by all runs with the same fingerprint.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Failure {
    /// The fingerprint's ID. Runs with equal fingerprints are presumed to show the same bug.
    pub fingerprint: String,
    /// The check that was violated.
    pub check: String,
    /// The code and fields of the violation. Before schema 3, the message without its names and
    /// numbers.
    pub shape: String,
    /// The ensemble's phase at the time of the violation.
    pub phase: String,
    /// The verdict of these runs.
    pub verdict: String,
    /// The number of runs with this failure.
    pub runs: u64,
    /// Up to [`SEEDS_KEPT`] runs with this failure, in ascending order of their number of events.
    /// They are followed by the shortest such run of each scenario that is not yet in the list.
    pub seeds: Vec<FailedRun>,
    /// The violation message of the first run in `seeds`.
    pub message: String,
    /// The directory of the first run, relative to the summary, or `None` if it was not saved.
    pub saved: Option<String>,
    /// The file of the shrunk scenario, relative to the summary, or `None` if there is none.
    pub minimal: Option<String>,
    /// Whether shrinking tried every reduction, rather than being interrupted or running out of
    /// budget.
    #[serde(default)]
    pub is_minimal: bool,
}

impl Failure {
    /// Whether the failure comes from a campaign journal older than schema 3, and its fingerprint
    /// could not be recomputed. Such a fingerprint may group unrelated failures, so the failure is
    /// never treated as already known.
    pub fn is_coarse(&self) -> bool {
        Cause::parse(&self.shape).is_none()
    }
}

/// A run that failed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct FailedRun {
    /// The number of events until the failure, or 0 if the wall-clock limit stopped the run.
    pub events: u64,
    /// The scenario's name.
    pub scenario: String,
    /// The run's seed.
    pub seed: String,
    /// The source's commit.
    #[serde(default)]
    pub commit: String,
    /// A hash of the run's other inputs (source, scenario, injected bugs and corpus), in 16
    /// hexadecimal digits.
    #[serde(default)]
    pub of: String,
    /// The command that reproduces the run.
    pub reproduce: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spread_keeps_two_digits_and_finds_its_percentiles() {
        let mut spread = Spread::default();
        assert_eq!(spread.percentile(50), None);
        for number in [0, 7, 99, 101, 109, 12_345, 12_999] {
            spread.add(number);
        }
        let counts: Vec<(u64, u64)> = spread.0.clone().into_iter().collect();
        assert_eq!(counts, [(0, 1), (7, 1), (99, 1), (100, 2), (12_000, 2)]);
        assert_eq!(spread.count(), 7);
        let found = [0, 1, 50, 72, 100].map(|percent| spread.percentile(percent));
        assert_eq!(found, [0, 0, 100, 12_000, 12_000].map(Some));
    }
}
