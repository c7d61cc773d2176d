//! The options of the worker processes that `campaign` and `search` share.

use super::options::positive_duration;
use super::{MEMORY_MIB, cores};
use std::num::NonZeroUsize;
use std::time::Duration;
use zabsim_campaign::CampaignScenario;
use zabsim_campaign::internal::parse_scenario;

/// Upper limit for `--jobs`. A larger value is probably a typo.
const JOBS_MAX: usize = 1_024;

/// The default time limit of a run with real processes. These have their own watchdog, so only a
/// defect of zabsim can reach this limit.
pub(super) const PROCESSES_WATCHDOG: Duration = Duration::from_secs(30 * 60);

#[derive(clap::Args)]
pub(super) struct WorkerArguments {
    /// Start this number of worker processes [default: one per core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Kill a run after this wall-clock time, excluding time spent waiting for a CPU [default: 60s,
    /// or 30m with programs or real servers]
    #[arg(long, value_name = "TIME")]
    watchdog: Option<String>,
    /// Limit each worker's address space to this number of MiB (Linux only)
    #[arg(
        long,
        value_name = "MIB",
        default_value_t = MEMORY_MIB,
        value_parser = clap::value_parser!(u64).range(256..)
    )]
    pub(super) memory: u64,
    /// Spend at most this total time at the end on shrinking the smallest run of each distinct
    /// failure
    #[arg(long, value_name = "TIME", default_value = "5m")]
    shrink_for: String,
    /// Skip shrinking. You can run `zabsim shrink` later
    #[arg(long, conflicts_with = "shrink_for")]
    no_shrink: bool,
}

impl WorkerArguments {
    /// Returns the number of worker processes.
    pub(super) fn jobs(&self) -> Result<usize, String> {
        match self.jobs.map_or_else(cores, NonZeroUsize::get) {
            jobs @ ..=JOBS_MAX => Ok(jobs),
            jobs => Err(format!(
                "invalid value {jobs} for --jobs\nhint: use at most {JOBS_MAX}"
            )),
        }
    }

    /// Returns the wall-clock limit of one run of any of `scenarios`.
    pub(super) fn watchdog(&self, scenarios: &[CampaignScenario]) -> Result<Duration, String> {
        let mut parsed = scenarios.iter().flat_map(parse_scenario);
        match &self.watchdog {
            Some(text) => positive_duration("--watchdog", text),
            None if parsed.any(|it| it.has_processes()) => Ok(PROCESSES_WATCHDOG),
            None => Ok(Duration::from_secs(60)),
        }
    }

    /// Returns the total time limit for shrinking, which is zero with `--no-shrink`.
    pub(super) fn shrink_for(&self) -> Result<Duration, String> {
        match self.no_shrink {
            true => Ok(Duration::ZERO),
            false => positive_duration("--shrink-for", &self.shrink_for),
        }
    }
}
