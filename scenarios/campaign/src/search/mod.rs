//! A search: a guided campaign of one scenario, with its own form of the results.

pub(crate) mod execution;
mod summary;

pub use summary::{SearchFailure, SearchSummary, StrategyTotals};
pub use zabsim_simulator::guide::Strategy;

use super::CampaignScenario;
use std::path::PathBuf;
use std::time::Duration;

/// The options of a search.
#[derive(Clone, Debug)]
pub struct SearchOptions {
    /// The scenario to search. It must have random faults.
    pub scenario: CampaignScenario,
    /// The seed of the first run. Each further run takes the next seed.
    pub first_seed: u64,
    /// The maximum number of runs, or `None` for no limit.
    pub runs_max: Option<u64>,
    /// The time after which no run starts, or `None` for no limit.
    pub duration: Option<Duration>,
    /// Whether to stop starting runs after the first failure.
    pub fail_fast: bool,
    /// Whether runs with real processes may continue from a checkpoint after their warm-up.
    pub has_checkpoints: bool,
    /// The number of worker processes.
    pub jobs: usize,
    /// The existing directory for the failures.
    pub out: PathBuf,
    /// The wall-clock limit of one run.
    pub watchdog: Duration,
    /// The address space limit of each worker, in MiB.
    pub memory_mib: u64,
    /// The total time limit for shrinking failures at the end.
    pub shrink_for: Duration,
}
