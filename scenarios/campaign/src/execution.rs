//! Executes the pending runs of a campaign, and journals their results.

use super::extras::{DERIVED, Derived};
use super::guide::Guide;
use super::insights::{add_coverage, read_insights};
use super::pool::{self, Job};
use super::program_versions::ProgramVersions;
use super::progress::{Goal, Progress, ResumePoint};
use super::seeds::{Intervals, Item, Items};
use super::warnings::Warnings;
use super::worker::RunResult;
use super::worker_process::WorkerConfig;
use super::{Campaign, CampaignOptions, Line, Stop};
use std::io::Write;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use zabsim_simulator::internal::Stream;
use zabsim_simulator::internal::account::ReportedWarnings;
use zabsim_support::atomic_file::replace;
use zabsim_support::streams;
use zabsim_types::internal::fault_coverage::FaultCoverage;

/// The interval between fsyncs of the journal. Lines survive a killed process even without an
/// fsync.
const SYNC_EVERY_MS: u64 = 2_000;

impl Campaign {
    /// Executes and journals the pending runs until none remain or the campaign must stop.
    pub(super) fn execute_runs(
        &mut self,
        dir: &Path,
        options: &CampaignOptions,
        config: &WorkerConfig,
        stop: &Stop,
        log: &mut dyn Write,
    ) -> Result<(), String> {
        let for_ms = self.time_limit_ms(options);
        let goal = Goal {
            runs: self.items.count(),
            for_ms,
        };
        let resume_point = ResumePoint {
            runs: self.totals.runs(),
            elapsed_ms: self.resumed_at_ms,
        };
        let mut progress = Progress::new(goal, resume_point, log);
        let time_left = for_ms
            .map(|limit_ms| Duration::from_millis(limit_ms.saturating_sub(self.resumed_at_ms)));
        let fail_fast_stop = Stop::default();
        if options.fail_fast && self.totals.failures() > 0 {
            fail_fast_stop.set();
        }
        let mut pending = PendingRuns {
            items: self.items,
            done: self.done.clone(),
            number: 0,
        };
        let (started, recheck) = (self.started, self.spec.recheck_per_mille);
        // Each scenario's first run starts even if the time limit has passed. Otherwise a campaign
        // could pass without testing it.
        let scenarios = self.spec.scenarios.len() as u64;
        let mut coverage = read_insights(dir)?.coverage;
        let guide = Mutex::new(match self.is_guided {
            true => Guide::new(
                &self.spec,
                self.corpus.clone(),
                self.totals.runs(),
                &coverage,
            ),
            false => Guide::default(),
        });
        let guide = || guide.lock().unwrap_or_else(PoisonError::into_inner);
        let next = || {
            let item = pending.next()?;
            let is_past_limit = pending.number > scenarios
                && time_left.is_some_and(|time_left| started.elapsed() >= time_left);
            if is_past_limit || fail_fast_stop.is_set() {
                return None;
            }
            Some(guide().plan(Job {
                item,
                recheck: is_rechecked(item, recheck),
                guidance: None,
            }))
        };
        let mut synced_ms = 0;
        let observe = |run: &mut RunResult| {
            guide().learn(run);
            if options.fail_fast && run.line.failure.is_some() {
                fail_fast_stop.set();
            }
        };
        let mut reported = ReportedWarnings::default();
        let mut unsaved = FaultCoverage::default();
        let mut versions = ProgramVersions::read(dir)?;
        let earlier = Warnings::read(dir)?.messages();
        let is_stored = |message: &str| earlier.iter().any(|it| it.contains(message));
        let result = pool::run_all(config, stop, next, observe, |run| {
            if let Some(mut run) = run {
                unsaved.merge(std::mem::take(&mut run.coverage));
                let (line, warnings) = (&run.line, &run.warnings);
                let (name, seed) = (&self.spec.scenarios[line.scenario].name, line.seed);
                let new = Vec::from_iter(
                    warnings
                        .iter()
                        .filter(|it| reported.insert(it) && !is_stored(&it.message)),
                );
                let file = match run.extras.derived.filter(|_| !new.is_empty()) {
                    Some(it) => format!(
                        " (in the run of {})",
                        save_derived(dir, it, &run.derived_toml)?
                    ),
                    None => String::new(),
                };
                for warning in &new {
                    self.warnings
                        .push(format!("{name}, seed {seed}: {}{file}", warning.message));
                }
                // A journaled run is never repeated, so store its other results first.
                if !new.is_empty() {
                    let mut stored = Warnings::read(dir)?;
                    stored.add_runs(self.warnings.iter().cloned());
                    stored.write(dir)?;
                }
                if unsaved.has_programs() {
                    add_coverage(dir, &mut coverage, std::mem::take(&mut unsaved))?;
                }
                versions.add(&run.uses, &self.spec, dir)?;
                self.record_run(dir, run)?;
            }
            let now_ms = self.elapsed_ms();
            if now_ms >= synced_ms + SYNC_EVERY_MS {
                self.journal.sync()?;
                add_coverage(dir, &mut coverage, std::mem::take(&mut unsaved))?;
                synced_ms = now_ms;
            }
            progress.report(&self.totals, now_ms);
            Ok(())
        });
        progress.finish();
        self.sites = guide().sites();
        result.and_then(|()| self.journal.sync())?;
        add_coverage(dir, &mut coverage, unsaved)
    }

    /// Sets the run's finish time, appends the run to the journal and adds it to the totals.
    fn record_run(&mut self, dir: &Path, run: RunResult) -> Result<(), String> {
        let (mut line, extras) = (run.line, &run.extras);
        // Write the scenario first, so that a killed campaign can reproduce each journaled failure.
        if let Some(derived) = extras.derived
            && self.totals.groups.is_notable(
                &self.spec.scenarios[line.scenario].name,
                &line,
                extras,
            )
        {
            save_derived(dir, derived, &run.derived_toml)?;
        }
        line.at_ms = self.elapsed_ms();
        let line = Line::Run(line);
        self.journal.append(&line, extras)?;
        let Line::Run(line) = line else {
            unreachable!("the line was built from a run");
        };
        self.totals.add(&self.header_index, &line, extras)
    }
}

/// Writes the scenario of a derived run, and returns its path relative to `dir`.
fn save_derived(dir: &Path, derived: Derived, toml: &str) -> Result<String, String> {
    // `replace` reports a missing directory.
    let _ = std::fs::create_dir(dir.join(DERIVED));
    replace(&dir.join(derived.file()), toml).map(|()| derived.file())
}

/// Whether a run is executed twice. The decision depends only on its seed.
fn is_rechecked(item: Item, per_mille: u32) -> bool {
    per_mille > 0 && Stream::new(item.seed, streams::CAMPAIGN_RECHECK, 0).per_mille(per_mille)
}

/// A cursor over the runs that are not in the journal yet.
struct PendingRuns {
    items: Items,
    done: Intervals,
    /// The lowest run number that has not been considered yet.
    number: u64,
}

impl PendingRuns {
    fn next(&mut self) -> Option<Item> {
        let number = self.done.first_missing(self.number)?;
        self.number = number.checked_add(1)?;
        self.items.get(number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shard;
    use crate::journal::tests::spec;

    #[test]
    fn resuming_executes_exactly_the_missing_runs() {
        let mut pending = PendingRuns {
            items: spec((1, 6), Shard::WHOLE).items(),
            done: Intervals::default(),
            number: 0,
        };
        for number in [0, 1, 3] {
            pending.done.insert(number);
        }
        let seeds: Vec<u64> = std::iter::from_fn(|| pending.next())
            .map(|item| item.seed)
            .collect();
        assert_eq!(seeds, [3, 5, 6]);
    }

    /// The requested share of seeds is selected, and the selection is deterministic.
    #[test]
    fn the_seed_determines_which_runs_are_rechecked() {
        let count = |per_mille| {
            let items = (1..=1_000).map(|seed| Item { scenario: 0, seed });
            items.filter(|item| is_rechecked(*item, per_mille)).count()
        };
        assert_eq!(count(0), 0);
        assert_eq!(count(1_000), 1_000);
        assert!((20..90).contains(&count(50)), "{}", count(50));
        assert_eq!(count(50), count(50));
    }
}
