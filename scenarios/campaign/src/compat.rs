//! The released functions that take released scenarios and reports. The rest of the crate never
//! uses this module.

use crate::internal as engine;
use crate::{CampaignScenario, FailureLine, Measures, ShrinkRuns};
use zabsim_format::format::Scenario;
use zabsim_runner::internal::shrink::Runner as EngineRunner;
use zabsim_runner::run::Finished;
use zabsim_runner::shrink::{Attempt, Runner};
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

/// Describes the failure of a run that did not meet its scenario's expectations.
pub fn failure(report: &RunReport) -> FailureLine {
    engine::failure(&report.to_engine())
}

impl Measures {
    /// Computes the metrics of a finished run.
    pub fn of(finished: &Finished) -> Measures {
        engine::measure(&finished.into())
    }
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
