//! Executes the pending runs of a campaign, and journals their results.

use super::guide::Guide;
use super::journal::Entry;
use super::pool::Pool;
use super::progress::{Goal, NewFailure, Progress, ResumePoint};
use super::record::RunRecord;
use super::seeds::{Intervals, Item, Items};
use super::worker::{Executed, Job};
use super::worker_process::WorkerConfig;
use super::{Campaign, CampaignOptions, Stop};
use std::io::Write;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use zabsim_driver::Deadline;
use zabsim_reports::typed;
use zabsim_simulator::Stream;
use zabsim_support::streams;
use zabsim_types::Error;

/// The interval between fsyncs of the journal. Lines survive a killed process even without an
/// fsync.
const SYNC_EVERY_MS: u64 = 2_000;

/// How long after the time limit the campaign explains that it waits. Every run that has started
/// gets a verdict, because the slowest one may be the one that hangs.
const SILENT_OVERTIME_MS: u64 = 3_000;

impl Campaign {
    /// Executes and journals the pending runs until none remain or the campaign must stop. Each
    /// distinct failure goes to `log` and `on_failure` as soon as it is journaled.
    pub(super) fn execute_runs(
        &mut self,
        dir: &Path,
        options: &CampaignOptions,
        config: &WorkerConfig,
        stop: &Stop,
        log: &mut dyn Write,
        on_failure: &mut dyn FnMut(&NewFailure),
    ) -> Result<(), Error> {
        let for_ms = self.time_limit_ms(options);
        let goal = Goal {
            runs: self.items.count(),
            for_ms,
            runs_min: self.runs_min(options),
        };
        let resume_point = ResumePoint {
            runs: self.totals.runs(),
            elapsed_ms: self.resumed_at_ms,
        };
        let mut progress = Progress::new(goal, resume_point, log);
        let left_ms = for_ms.map(|limit_ms| limit_ms.saturating_sub(self.elapsed_ms()));
        let deadline = Deadline::after(left_ms.map(Duration::from_millis));
        let fail_fast_stop = Stop::default();
        if options.fail_fast && self.totals.failures() > 0 {
            fail_fast_stop.set();
        }
        let mut pending = PendingRuns {
            items: self.items,
            done: self.done.clone(),
            number: 0,
        };
        let (recheck, scenarios) = (
            self.spec.recheck_per_mille,
            self.spec.scenarios.len() as u64,
        );
        let guide = Mutex::new(match self.spec.is_guided {
            true => Guide::new(
                &self.spec,
                self.corpus.clone(),
                self.totals.runs(),
                &self.totals.findings.coverage,
            ),
            false => Guide::default(),
        });
        let guide = || guide.lock().unwrap_or_else(PoisonError::into_inner);
        let confirmations = Mutex::new(self.totals.confirmations.clone());
        let confirmations = || confirmations.lock().unwrap_or_else(PoisonError::into_inner);
        let next = || {
            let item = pending.next()?;
            let earlier_seeds = (pending.number - 1) / scenarios;
            let is_admitted = pending.number <= goal.runs_min || deadline.admits(earlier_seeds);
            if !is_admitted || fail_fast_stop.is_set() {
                return None;
            }
            Some(guide().plan(Job {
                item,
                recheck: is_rechecked(item, recheck),
                guidance: None,
                confirmed_bugs: confirmations().skippable(item.scenario),
            }))
        };
        let mut synced_ms = 0;
        let observe = |run: &mut Executed| {
            guide().learn(run);
            confirmations().add(&run.record);
            if options.fail_fast && run.record.failure.is_some() {
                fail_fast_stop.set();
            }
        };
        let mut last = None;
        let result = Pool::new(config.clone(), stop).run_all(next, observe, |run| {
            if let Some(run) = run {
                let failure = run.record.failure.as_ref();
                let is_new = failure.is_some_and(|failure| self.totals.failed.is_new(failure));
                let record = last.insert(self.record_run(dir, run)?);
                if is_new && let Some(failure) = self.describe_failure(record, dir) {
                    progress.announce(&failure);
                    on_failure(&failure);
                }
            }
            let now_ms = self.elapsed_ms();
            if for_ms.is_some_and(|limit_ms| now_ms >= limit_ms.saturating_add(SILENT_OVERTIME_MS))
            {
                progress.announce_overtime();
            }
            if now_ms >= synced_ms + SYNC_EVERY_MS {
                self.journal.sync()?;
                synced_ms = now_ms;
            }
            progress.report(&self.totals, now_ms);
            Ok(())
        });
        progress.finish();
        self.sites = guide().sites();
        result?;
        let notes = Vec::from_iter(self.totals.findings.programs.changes(&self.spec.scenarios));
        self.add_notes(notes, last)?;
        self.journal.sync()
    }

    /// Returns `None` if the run has not failed.
    fn describe_failure(&self, record: &RunRecord, dir: &Path) -> Option<NewFailure> {
        let failure = record.failure.as_ref()?;
        let check = failure.property.as_deref().unwrap_or(&failure.check);
        let mut summary = format!("{check}: {}", failure.message);
        if let Some(behavior) = &failure.behavior {
            summary = format!("{}\n{summary}", behavior.text);
        }
        // The new failure may be one of these.
        summary.extend(
            failure
                .others
                .values()
                .map(|other| format!("\nand: {other}")),
        );
        let command = typed(&self.header_index.command(record, dir)?);
        Some(NewFailure { summary, command })
    }

    /// Completes the record of a run, appends it to the journal and adds it to the totals.
    fn record_run(&mut self, dir: &Path, run: Executed) -> Result<RunRecord, Error> {
        let (mut record, known) = (run.record, &mut self.totals.findings);
        known.keep_new(&mut record.new);
        record.new.programs = known
            .programs
            .unrecorded(&run.uses, &self.spec.scenarios, dir);
        let identity = &self.header_index.identities[record.scenario];
        (self.totals.unexercised).keep_new(identity, &mut record.new.remarks);
        // Write the scenario first, so that a killed campaign can reproduce each journaled failure.
        let describe = || self.header_index.describe(&record, dir);
        let is_notable = self.totals.failed.is_notable(&record, describe);
        if let Some(derived) = record.derived
            && (!record.new.warnings.is_empty() || is_notable)
        {
            derived.write(dir, &run.derived_toml)?;
        }
        if is_notable {
            let name = self.header_index.scenarios[record.scenario].clone();
            self.bases.insert((name, record.seed), run.basis);
        }
        record.at_ms = self.elapsed_ms();
        self.journal.append(&Entry::Run(record.clone().into()))?;
        self.totals.add(&self.header_index, &record)?;
        for warning in &record.new.warnings {
            self.warnings
                .push(self.header_index.describe_warning(&record, warning));
        }
        Ok(record)
    }

    /// Adds warnings about the whole campaign. They become part of the `last` run that this process
    /// journaled, so that a merge shows them too.
    fn add_notes(&mut self, notes: Vec<String>, last: Option<RunRecord>) -> Result<(), Error> {
        self.warnings.extend(notes.clone());
        let Some(mut last) = last.filter(|_| !notes.is_empty()) else {
            return Ok(());
        };
        self.journal.retract(&Entry::Run(last.clone().into()))?;
        self.totals.findings.warnings.extend(notes.clone());
        last.new.notes.extend(notes);
        self.journal.append(&Entry::Run(last.into()))
    }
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
