//! The options of the worker processes that `campaign` and `search` share.

use super::cores;
use super::options::positive_duration;
use std::num::NonZeroUsize;
use std::time::Duration;
use zabsim_campaign::{CampaignScenario, parse_scenario};
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_types::{Error, error};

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
    /// Limit each worker's address space to this number of MiB (Linux only) [default: 8192, or
    /// more with a higher ZABSIM_HISTORY_LIMIT_MIB]
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u64).range(256..))]
    memory: Option<u64>,
    /// Spend at most this total time at the end on shrinking the smallest run of each distinct
    /// failure [default: 5m, or half of a shorter --for, but at least 10s]
    #[arg(long, value_name = "TIME")]
    shrink_for: Option<String>,
    /// Skip shrinking. You can run `zabsim shrink` later
    #[arg(long, conflicts_with = "shrink_for")]
    no_shrink: bool,
}

impl WorkerArguments {
    /// Returns the number of worker processes.
    pub(super) fn jobs(&self) -> Result<usize, Error> {
        match self.jobs.map_or_else(cores, NonZeroUsize::get) {
            jobs @ ..=JOBS_MAX => Ok(jobs),
            jobs => {
                Err(error!("invalid value {jobs} for --jobs")
                    .hint(format!("use at most {JOBS_MAX}")))
            }
        }
    }

    /// Returns the wall-clock limit of one run of any of `scenarios`.
    pub(super) fn watchdog(&self, scenarios: &[CampaignScenario]) -> Result<Duration, Error> {
        let mut parsed = scenarios.iter().flat_map(parse_scenario);
        match &self.watchdog {
            Some(text) => positive_duration("--watchdog", text),
            None if parsed.any(|it| it.has_processes()) => Ok(PROCESSES_WATCHDOG),
            None => Ok(Duration::from_secs(60)),
        }
    }

    /// Returns the address space limit of each worker, in MiB.
    pub(super) fn memory_mib(&self) -> u64 {
        self.memory.unwrap_or_else(address_space_mib)
    }

    /// Returns the total time limit for shrinking, which is zero with `--no-shrink`. `duration` is
    /// the value of `--for`, which the default must not exceed by much.
    pub(super) fn shrink_for(&self, duration: Option<Duration>) -> Result<Duration, Error> {
        let (shortest, longest) = (Duration::from_secs(10), Duration::from_secs(5 * 60));
        match &self.shrink_for {
            _ if self.no_shrink => Ok(Duration::ZERO),
            Some(text) => positive_duration("--shrink-for", text),
            None => {
                Ok(duration.map_or(longest, |duration| (duration / 2).clamp(shortest, longest)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};

    fn parse(options: &[&str]) -> WorkerArguments {
        let command = WorkerArguments::augment_args(Command::new("test").no_binary_name(true));
        WorkerArguments::from_arg_matches(&command.get_matches_from(options)).expect("valid")
    }

    #[test]
    fn a_short_campaign_shrinks_briefly_unless_it_has_its_own_limit() {
        let seconds = |options, for_s: Option<u64>| {
            let limit = parse(options).shrink_for(for_s.map(Duration::from_secs));
            limit.expect("valid").as_secs()
        };
        let defaults =
            [None, Some(1), Some(40), Some(8 * 3_600)].map(|limit_s| seconds(&[], limit_s));
        assert_eq!(defaults, [300, 10, 20, 300]);
        assert_eq!(seconds(&["--shrink-for", "1h"], Some(40)), 3_600);
    }
}
