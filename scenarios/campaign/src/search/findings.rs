//! Keeps one run of each distinct failure of a search.
//!
//! A failure's scenario is written as soon as it is found, so that a killed search loses nothing.
//! The saved run and the shrunk scenario follow at the end.
//!
//! One fingerprint can have several causes, and a seed alone cannot reproduce a derived run. A
//! subdirectory therefore keeps the scenarios of the first `FAILED_RUNS_MAX` runs with each
//! fingerprint.

use super::planner::PlannedRun;
use super::summary::{SearchFailure, SearchSummary};
use crate::failures::{SHUTDOWN_SAVE_LIMIT, ToShrink, shrink_all};
use crate::files::is_saved;
use crate::journal::{FailureLine, RunLine};
use crate::seeds::Item;
use crate::worker_process::WorkerConfig;
use crate::{CampaignScenario, MINIMAL, Stop, pool};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use zabsim_format::internal::format::Scenario;
use zabsim_support::atomic_file::replace;
use zabsim_support::clock;
use zabsim_types::internal::run::Verdict;

/// The subdirectory with the scenarios of each failure's first runs.
const FAILED_RUNS: &str = "failed-runs";

/// The maximum number of scenarios in [`FAILED_RUNS`] for one fingerprint.
const FAILED_RUNS_MAX: u64 = 50;

/// The representative runs of a search's failures.
pub(super) struct Findings {
    /// The search's output directory.
    dir: PathBuf,
    /// The scenario and seed of each entry of `SearchSummary::failures`.
    runs: Vec<(Arc<Scenario>, u64)>,
}

impl Findings {
    /// Creates the findings of a search that writes to `dir`.
    pub(super) fn new(dir: &Path) -> Findings {
        Findings {
            dir: dir.to_path_buf(),
            runs: Vec::new(),
        }
    }

    /// Counts a failed run in `summary`. If the run has fewer events than every earlier run with
    /// its fingerprint, makes it the failure's representative and writes its scenario.
    pub(super) fn add(
        &mut self,
        summary: &mut SearchSummary,
        (run, line): (&PlannedRun, &RunLine),
        failure: &FailureLine,
    ) -> Result<(), String> {
        let mut known = summary.failures.iter_mut().zip(&mut self.runs);
        let known = known.find(|(known, _)| known.fingerprint == failure.fingerprint);
        let number = known.as_ref().map_or(1, |(known, _)| known.runs + 1);
        if number <= FAILED_RUNS_MAX {
            let dir = self.dir.join(FAILED_RUNS);
            fs::create_dir_all(&dir)
                .map_err(|error| format!("cannot create {}: {error}", dir.display()))?;
            let file = dir.join(format!("{}-{number}.toml", failure.fingerprint));
            replace(&file, &run.scenario.to_toml())?;
        }
        let mut found = SearchFailure {
            fingerprint: failure.fingerprint.clone(),
            check: failure.check.clone(),
            verdict: line.verdict.clone(),
            message: failure.message.clone(),
            events: line.events,
            runs: 1,
            found_after_runs: summary.runs,
            found_by: run.strategy,
            scenario: self.dir.join(format!("{}.toml", failure.fingerprint)),
            saved: None,
            minimal: None,
        };
        let (file, kept) = (
            found.scenario.clone(),
            (Arc::clone(&run.scenario), line.seed),
        );
        match known {
            Some((known, known_run)) => {
                known.runs += 1;
                if known.events <= found.events {
                    return Ok(());
                }
                (found.runs, found.found_by) = (known.runs, known.found_by);
                found.found_after_runs = known.found_after_runs;
                (*known, *known_run) = (found, kept);
            }
            None => {
                summary.failures.push(found);
                self.runs.push(kept);
            }
        }
        replace(&file, &run.scenario.to_toml())
    }

    /// Executes each failure's run again and saves it, unless it hung or aborted. Returns a warning
    /// for each run that could not be saved.
    pub(super) fn save(
        &self,
        failures: &mut [SearchFailure],
        config: &WorkerConfig,
        stop: &Stop,
    ) -> Vec<String> {
        let until = stop.is_set().then(|| clock::now() + SHUTDOWN_SAVE_LIMIT);
        let mut remarks = Vec::new();
        let all = failures.iter_mut().zip(&self.runs);
        // A run that hung or aborted has no events.
        for (failure, (scenario, seed)) in all.filter(|(failure, _)| failure.events > 0) {
            let config = WorkerConfig {
                scenarios: vec![CampaignScenario {
                    name: failure.scenario.display().to_string(),
                    toml: scenario.to_toml(),
                }],
                ..config.clone()
            };
            let (scenario, seed) = (0, *seed);
            let dir = self.dir.join(&failure.fingerprint);
            let run = (Item { scenario, seed }, dir.clone());
            let saved = pool::save_all(&config, &[run], until, "run its scenario with --out");
            let error = saved.map_or_else(Some, |errors| errors.into_iter().flatten().next());
            remarks.extend(error.map(|reason| format!("cannot save {}: {reason}", dir.display())));
            failure.saved = is_saved(&dir).then_some(dir);
        }
        remarks
    }

    /// Shrinks the saved runs within `time` in total. Returns the warnings for the user.
    pub(super) fn shrink(
        &self,
        failures: &mut [SearchFailure],
        (config, stop): (&WorkerConfig, &Stop),
        time: Duration,
        log: &mut dyn Write,
    ) -> Vec<String> {
        let minimal = |failure: &SearchFailure| Some(failure.saved.as_ref()?.join(MINIMAL));
        let all = failures.iter().zip(&self.runs);
        // A divergence cannot be shrunk. Detecting it takes two executions, and the shrinker
        // executes each candidate once.
        let shrinkable = all.filter(|(failure, _)| failure.verdict != Verdict::Diverged.word());
        let runs = shrinkable.filter_map(|(failure, (scenario, seed))| {
            Some(ToShrink {
                file: minimal(failure)?,
                scenario: Scenario::clone(scenario),
                named: failure.scenario.display().to_string(),
                seed: *seed,
                check: failure.check.clone(),
            })
        });
        let remarks = shrink_all(&runs.collect::<Vec<_>>(), config, stop, time, log);
        for failure in failures {
            failure.minimal = minimal(failure).filter(|file| file.exists());
        }
        remarks
    }
}
