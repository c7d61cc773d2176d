//! The released types and functions, derived from the engine's. The rest of the crate never uses
//! this module.

pub(crate) mod header_index;
pub(crate) mod journal;
pub mod known;
pub(crate) mod spec;

use crate::internal::{CampaignEnd, merge_campaigns, run_campaign};
use crate::{CampaignOptions, CampaignScenario, ShrinkRuns};
use std::io::Write;
use std::path::{Path, PathBuf};
use zabsim_format::format::Scenario;
use zabsim_runner::internal::shrink::Runner as EngineRunner;
use zabsim_runner::shrink::{Attempt, Runner};
use zabsim_types::campaign::Summary;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::released::Released;

/// The result of a campaign.
#[derive(Clone, Debug)]
pub struct Ended {
    /// The summary, which is also written to `dir`.
    pub summary: Summary,
    /// The campaign's directory.
    pub dir: PathBuf,
    /// Warnings and notes for the user.
    pub remarks: Vec<String>,
    /// The error that ended the campaign early, if any. The summary still covers the runs before
    /// it.
    pub broken: Option<String>,
}

fn ended(end: CampaignEnd) -> Ended {
    Ended {
        summary: end.results.summary,
        dir: end.dir,
        remarks: end.remarks,
        broken: end.broken,
    }
}

/// Runs a campaign until it is complete or a signal stops it, and writes its summary. Progress
/// messages go to `log`.
pub fn run(options: &CampaignOptions, log: &mut dyn Write) -> Result<Ended, String> {
    run_campaign(options, true, log).map(ended)
}

/// Like [`run`], but every run starts its real processes, even if its scenario has a warm-up.
pub fn run_without_checkpoints(
    options: &CampaignOptions,
    log: &mut dyn Write,
) -> Result<Ended, String> {
    run_campaign(options, false, log).map(ended)
}

/// The result of a merge.
#[derive(Clone, Debug)]
pub struct Merged {
    /// The summary of all runs.
    pub summary: Summary,
    /// Warnings about the input journals, such as damaged lines.
    pub remarks: Vec<String>,
}

/// Merges the campaigns with these directories or journals. If `out` is given, writes the result
/// there as a campaign that can be merged again. A failed merge leaves no campaign in `out`.
pub fn merge(inputs: &[PathBuf], out: Option<&Path>) -> Result<Merged, String> {
    let (results, remarks) = merge_campaigns(inputs, out)?;
    Ok(Merged {
        summary: results.summary,
        remarks,
    })
}

impl CampaignScenario {
    /// Parses the scenario.
    pub fn scenario(&self) -> Result<Scenario, String> {
        Scenario::parse(&self.location(), &self.toml).map_err(|error| error.to_string())
    }
}

impl Runner for ShrinkRuns<'_> {
    fn count(&self) -> usize {
        EngineRunner::count(self)
    }

    fn attempt(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt {
        let candidate = candidate.to_engine();
        Attempt::from_engine(&EngineRunner::attempt(
            self, worker, &candidate, seed, target,
        ))
    }

    fn has_checkpoints(&self) -> bool {
        EngineRunner::has_checkpoints(self)
    }

    fn attempt_without_checkpoint(
        &self,
        candidate: &Scenario,
        seed: u64,
        target: &Fingerprint,
    ) -> Attempt {
        let candidate = candidate.to_engine();
        Attempt::from_engine(&EngineRunner::attempt_without_checkpoint(
            self, &candidate, seed, target,
        ))
    }

    fn is_over(&self) -> bool {
        EngineRunner::is_over(self)
    }
}
