//! The results of a campaign that its released summary has no fields for.

use super::fault_coverage::FaultCoverage;
use crate::campaign::Spread;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The availability of a campaign's programs, and the progress of its search.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Insights {
    /// For each claimed resource, each run's longest time between two holders, in milliseconds.
    pub downtime_ms: BTreeMap<String, Spread>,
    /// The numbers of derived runs and of failed ones, by strategy.
    pub strategies: BTreeMap<String, (u64, u64)>,
    /// The number of distinct states that the runs reached. It is 0 unless the campaign is guided.
    pub states: u64,
    /// The number of those states that first appeared in the last quarter of the campaign's time.
    pub late_states: u64,
    /// The faults that were aimed at programs. They have their own file.
    #[serde(skip)]
    pub coverage: FaultCoverage,
}
