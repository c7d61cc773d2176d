//! Saves and shrinks one run of each distinct failure at the end of a campaign. The selected run is
//! the one with the fewest events, called the *smallest* run.

use super::failed_runs::ToSave;
use super::files::{Directory, WHY, is_saved};
use super::pool::{self, Pool};
use super::worker_process::WorkerConfig;
use super::{Campaign, CampaignEnd, CampaignScenario, MINIMAL, ShrinkRuns, Stop};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zabsim_driver::Deadline;
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::Scenario;
use zabsim_runner::run::display_seed;
use zabsim_runner::shrink::{self, BUDGET, Goal, Kept, Request, sizes};
use zabsim_support::clock;
use zabsim_types::run::Verdict;
use zabsim_types::visible::shown;
use zabsim_types::{Error, error};

/// The time limit for saving failed runs after an urgent stop request.
const SHUTDOWN_SAVE_LIMIT: Duration = Duration::from_secs(10);

impl Campaign {
    /// Saves the smallest run of each failure unless it is already saved. For a run that hung or
    /// aborted, saves only the scenario and the reason. Returns a warning for each run that could
    /// not be saved.
    pub(super) fn save_failures(
        &self,
        dir: &Directory,
        config: &WorkerConfig,
        stop: &Stop,
    ) -> Result<Vec<String>, Error> {
        let mut remarks = Vec::new();
        let until = Deadline::after(stop.is_urgent().then_some(SHUTDOWN_SAVE_LIMIT));
        // The runs of one scenario share a worker, so that it rehearses them only once.
        let (never, mut last) = (Stop::default(), None);
        for run in self.totals.to_save() {
            let (path, seed) = (dir.path.join(&run.dir), run.seed);
            if is_saved(&path) {
                continue;
            }
            let stored = match self.scenario_of(&run, &dir.path) {
                Ok(stored) => stored,
                Err(reason) => {
                    remarks.push(format!("cannot save {}: {reason}", path.display()));
                    continue;
                }
            };
            match &run.abort_reason {
                None => {
                    let config = WorkerConfig {
                        scenarios: vec![stored],
                        corpus: config.corpus.clone().filter(|_| run.derived_file.is_none()),
                        ..config.clone()
                    };
                    last.take_if(|pool: &mut Pool<'_>| {
                        pool.config.scenarios != config.scenarios
                            || pool.config.corpus != config.corpus
                    });
                    let pool = last.get_or_insert_with(|| Pool::new(config, &never));
                    let basis = self.bases.get(&(run.scenario, seed)).cloned();
                    let error = pool::save(pool, (seed, basis.unwrap_or_default()), &path, until)?;
                    remarks.extend(
                        error.map(|reason| format!("cannot save {}: {reason}", path.display())),
                    );
                }
                Some(reason) => {
                    let generated = self.generate(&stored, seed)?.to_toml();
                    let reason = shown(&format!("{reason}\n"));
                    let saved = fs::create_dir_all(&path)
                        .map_err(|error| error!("cannot create {}: {error}", path.display()))
                        .and_then(|()| {
                            outputs::write(&path.join("scenario.toml"), Kind::Part, &generated)
                        })
                        .and_then(|()| outputs::write(&path.join(WHY), Kind::Part, &reason));
                    remarks.extend(saved.err().map(|error| error.to_string()));
                }
            }
        }
        Ok(remarks)
    }

    /// Returns the scenario of a failed run of the campaign in `dir`.
    fn scenario_of(&self, run: &ToSave, dir: &Path) -> Result<CampaignScenario, Error> {
        let Some(file) = run.derived_file.as_ref().map(|file| dir.join(file)) else {
            return self.scenario(&run.scenario).cloned();
        };
        let name = file.display().to_string();
        let toml =
            fs::read_to_string(&file).map_err(|error| error!("cannot read {name}: {error}"))?;
        Ok(CampaignScenario::new(name, toml))
    }

    /// Shrinks the smallest run of each failure within `time`, most frequent failure first. Skips
    /// failures that are already shrunk, and then updates the summary.
    pub(super) fn shrink_failures(
        &self,
        ended: &mut CampaignEnd,
        config: &WorkerConfig,
        stop: &Stop,
        time: Duration,
        log: &mut dyn Write,
    ) -> Result<(), Error> {
        let insights = &ended.results.insights;
        let failures = insights.by_cause(ended.results.summary.clone()).failures;
        let mut pending = Vec::new();
        for run in self.totals.to_save() {
            let file = ended.dir.join(&run.dir).join(MINIMAL);
            let index =
                (failures.iter()).position(|failure| failure.saved.as_ref() == Some(&run.dir));
            if let Some(index) = index
                // A divergence cannot be shrunk. Detecting it takes two executions, and the
                // shrinker executes each candidate once.
                && failures[index].verdict != Verdict::Diverged.word()
                && !shrink::is_final(&file)
            {
                pending.push((index, self.scenario_of(&run, &ended.dir)?, run.seed, file));
            }
        }
        pending.sort();
        let mut runs = Vec::new();
        for (index, stored, seed, file) in pending {
            runs.push(ToShrink {
                scenario: self.generate(&stored, seed)?,
                check: failures[index].check.clone(),
                named: stored.name,
                seed,
                file,
            });
        }
        (ended.remarks).extend(shrink_all(&runs, config, stop, time, log));
        let mut cut_short = ended.results.summary.cut_short.take();
        if stop.is_set() {
            cut_short = Some("interrupted while shrinking failures".to_string());
        }
        self.update_results(ended, cut_short)
    }
}

/// A failed run to shrink.
struct ToShrink {
    /// The scenario as generated for `seed`, with its random faults listed explicitly.
    scenario: Scenario,
    /// The scenario's name or path.
    named: String,
    seed: u64,
    /// The name of the violated check.
    check: String,
    /// The destination of the shrunk scenario.
    file: PathBuf,
}

/// Shrinks `runs` in order, within `time` in total. Returns the warnings for the user.
fn shrink_all(
    runs: &[ToShrink],
    config: &WorkerConfig,
    stop: &Stop,
    time: Duration,
    log: &mut dyn Write,
) -> Vec<String> {
    let (total, end) = (runs.len(), Deadline::after(Some(time)));
    let mut remarks = Vec::new();
    for (at, run) in runs.iter().enumerate() {
        if stop.is_set() || end.has_passed() {
            break;
        }
        // Divide the remaining time equally among the remaining failures.
        let until = Deadline::after(end.left().map(|it| it / (total - at) as u32));
        let shrink_runs = ShrinkRuns::new(config, stop, until);
        let request = Request {
            scenario: &run.scenario,
            named: &run.named,
            seed: run.seed,
            budget: BUDGET,
            runner: &shrink_runs,
        };
        let (number, seed) = (at + 1, display_seed(run.seed));
        let label = format!("shrinking {number} of {total}: {}, seed {seed}", run.named);
        remarks.extend(shrink_into(&run.file, &request, &run.check, &label, log));
        remarks.extend(shrink_runs.broken().map(str::to_string));
    }
    let unfinished = runs
        .iter()
        .filter(|run| !shrink::is_final(&run.file))
        .count();
    if unfinished > 0 && !time.is_zero() && !stop.is_set() {
        remarks.push(format!(
            "shrinking reached its time limit for {unfinished} of {total} failures\n\
             hint: raise --shrink-for, or continue with `zabsim shrink`"
        ));
    }
    remarks
}

/// The interval between progress messages while shrinking.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Shrinks one violation of `check` into `file`, and logs progress under the prefix `label`.
/// Returns an error message if shrinking or writing fails.
fn shrink_into(
    file: &Path,
    request: &Request<'_>,
    check: &str,
    label: &str,
    log: &mut dyn Write,
) -> Option<String> {
    let mut kept = Kept::new(file, request.runner);
    let (mut error, mut reported_at) = (None, clock::now());
    let _ = writeln!(log, "{label}");
    // A run with real processes costs a hundred times as much as one without.
    let goal = match request.scenario.has_processes() {
        true => Goal::FewestFaults,
        false => Goal::Minimal,
    };
    let shrunk = shrink::shrink_to(goal, request, &mut |best| {
        if reported_at.elapsed() >= PROGRESS_INTERVAL {
            reported_at = clock::now();
            let _ = writeln!(log, "{label}: run {}: {}", best.runs, sizes(&best.scenario));
        }
        error = match best.verify_check(check) {
            Ok(()) => kept.put(best).err(),
            Err(reason) => Some(error!("{label}: {reason}")),
        };
        error.is_none()
    });
    match shrunk {
        Ok(shrunk) => {
            let _ = writeln!(
                log,
                "{label}: {} runs: {}",
                shrunk.runs,
                sizes(&shrunk.scenario)
            );
            let verified = || shrunk.verify_without_checkpoint(request.runner);
            error
                .or_else(|| verified().and_then(|()| kept.put(&shrunk)).err())
                .map(|error| error.to_string())
        }
        Err(_) if request.runner.is_over() => None,
        Err(reason) => Some(format!("{label}: {reason}")),
    }
}
