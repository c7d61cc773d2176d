//! Campaigns: unattended runs of many seeds in worker processes.
//!
//! A [`CampaignSpec`] defines a campaign: its scenarios, seeds, shard and build. A *shard* is the
//! share of the seeds that the campaign runs. Each finished run is immediately appended to the
//! *journal*, the file `campaign.jsonl`. Both the remaining work and the summary are derived from
//! the journal. A campaign that is killed at any point can therefore resume without losing or
//! double-counting a run.
//!
//! A campaign whose seeds have no end is *guided*: it derives some runs from earlier ones. Any other
//! campaign runs exactly its seeds. Apart from wall-clock times, its summary then does not depend on
//! workers, run order, resuming or sharding.
//!
//! Runs execute in separate processes because a run may spin, overflow its stack or exhaust memory.
//! [`merge()`] combines shards and separate campaigns.
//!
//! | module | task |
//! | --- | --- |
//! | `header`, `spec`, `seeds` | define the campaign and enumerate its runs |
//! | `lifecycle`, `execution`, `pool`, `worker` | execute runs in supervised processes |
//! | `evaluation`, `record`, `findings`, `journal` | record each run |
//! | `resume`, `program_versions` | rebuild a campaign from its journal |
//! | `header_index`, `totals`, `merge` | aggregate journal lines |
//! | `results`, `baseline` | write the results, and compare them with earlier campaigns |
//! | `failures`, `shrink_runs` | save and shrink the smallest run of each distinct failure |
//! | `guide` | derive runs from earlier runs |
//! | `search` | present a guided campaign as the released search |
//!
//! The seed determines whether a run is executed twice (`--recheck`). After a stop request, the
//! campaign writes its summary first, saves failures for at most ten seconds, and leaves shrinking
//! to `--resume`.

mod baseline;
mod bug_tags;
mod confirmations;
mod control_file;
mod cpu_wait;
mod evaluation;
mod execution;
mod failed_runs;
mod failures;
mod files;
mod findings;
mod guide;
mod header;
mod header_index;
mod hunt;
mod insights;
mod journal;
mod landmark_filter;
mod lifecycle;
mod merge;
mod pool;
mod program_versions;
mod progress;
mod properties;
mod record;
mod results;
mod resume;
mod run_metrics;
pub mod search;
mod seeds;
mod shrink_runs;
mod spec;
pub mod stop;
mod test_failure;
mod totals;
mod unexercised;
mod worker;
mod worker_process;

pub use baseline::Baseline;
pub use failed_runs::saved_run_dir;
pub use files::require_contained_campaign;
pub use header_index::HeaderIndex;
pub use journal::{Entry, read as read_journal};
pub use lifecycle::{run_campaign, run_for_test};
pub use merge::merge as merge_campaigns;
pub use progress::NewFailure;
pub use record::{FailureRecord, RunRecord};
pub use results::{CampaignEnd, Results, Warnings, read_insights, shown_summary};
pub use resume::stored_scenarios;
pub use run_metrics::{Metrics, measure};
pub use search::execution::{remove_passed_search, search_campaign};
pub use spec::parse_scenario;
pub use worker::serve_sharing;

pub use files::{JOURNAL, SUMMARY, WHY, journal_in, read_summary};
pub use hunt::{Catch, Hunt, MAJORITY, RANGES};
pub use journal::without_runs;
pub use seeds::{Seeds, Shard};
pub use shrink_runs::ShrinkRuns;
pub use spec::{CampaignScenario, CorpusSnapshot};
pub use stop::Stop;
pub use test_failure::TestFailure;
pub use worker::serve;

use files::Directory;
use header::Header;
use journal::Journal;
use seeds::{Intervals, Items};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use totals::Totals;
use worker_process::WorkerConfig;
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::corpus::{self, Corpus};
use zabsim_format::format::{Scenario, duration_text};
use zabsim_simulator::recovery::Basis;
use zabsim_support::clock;
use zabsim_types::seed_cycles::SEEDS_PER_FAULT_CYCLE;
use zabsim_types::{Error, error};

/// The options of a campaign. When resuming, an option that is `None` keeps its stored value.
#[derive(Clone, Debug)]
pub struct CampaignOptions {
    /// The scenarios to run. Required unless a campaign is resumed.
    pub scenarios: Option<Vec<CampaignScenario>>,
    /// The range of seeds. Defaults to all seeds from 1. If it has no end, some of the runs are
    /// derived from earlier ones.
    pub seeds: Option<Seeds>,
    /// The shard of the seeds to run. Defaults to the whole range.
    pub shard: Option<Shard>,
    /// The number of runs per 1,000 that are executed twice. Defaults to 0.
    pub recheck_per_mille: Option<u32>,
    /// The directory of the corpus, which stores scenarios that reached rarely hit coverage marks.
    /// Fully generated scenarios, such as `swarm`, mutate its entries. The campaign adds the
    /// scenarios that reach new coverage.
    pub corpus: Option<PathBuf>,
    /// The time limit, including time before a resume. Defaults to no limit, or to 60 seconds if
    /// the range of seeds is unbounded.
    pub duration: Option<Duration>,
    /// The number of worker processes.
    pub jobs: usize,
    /// The output directory. `None` selects the next of `campaigns/001`, `002`, …
    pub out: Option<PathBuf>,
    /// Whether to resume the campaign in the output directory.
    pub resume: bool,
    /// Whether to stop starting runs after the first failure.
    pub fail_fast: bool,
    /// The wall-clock limit of one run.
    pub watchdog: Duration,
    /// The address space limit of each worker, in MiB.
    pub memory_mib: u64,
    /// The total time limit for shrinking failures at the end.
    pub shrink_for: Duration,
    /// Worker failures that zabsim's own tests inject.
    pub plants: Vec<TestFailure>,
}

/// The time limit of a campaign or search that has no other limit.
pub const DEFAULT_DURATION: Duration = Duration::from_secs(60);

/// The subdirectory with copies of the scenarios that a campaign added to its corpus.
pub(crate) const DISCOVERIES: &str = "discoveries";

/// Returns the directory with the snapshot of the corpus taken when the campaign started.
pub(crate) fn corpus_snapshot(campaign_dir: &Path, hash: &str) -> PathBuf {
    campaign_dir.join("corpus").join(hash)
}

/// The file name of the shrunk scenario in the directory of a saved run.
pub const MINIMAL: &str = "minimal.toml";

/// The state of a running campaign.
struct Campaign {
    spec: Header,
    /// The number of kinds of events that the guided runs of this process reached.
    sites: usize,
    /// The snapshot of the corpus taken when the campaign started.
    corpus: Option<Corpus>,
    journal: Journal,
    /// All runs of this shard, numbered from 0.
    items: Items,
    /// The numbers of the runs that were already in the journal when this process started.
    done: Intervals,
    totals: Totals,
    header_index: header_index::HeaderIndex,
    /// The campaign time that elapsed before this process resumed it.
    resumed_at_ms: u64,
    /// When this process started or resumed the campaign.
    started: Instant,
    /// The warnings that this process has found, which it prints at the end.
    warnings: Vec<String>,
    /// The inferred properties of the failed runs that may be saved, by scenario and seed. Only this
    /// process's runs have them.
    bases: BTreeMap<(String, u64), Basis>,
}

impl Campaign {
    /// Starts or resumes the campaign in `dir`. Also returns a message for each damaged journal
    /// line.
    fn open(
        options: &CampaignOptions,
        mode: lifecycle::Mode<'_>,
        dir: &Directory,
    ) -> Result<(Campaign, Vec<String>), Error> {
        let path = dir.journal();
        // An edited journal lacks the signature, but still has a header.
        if !options.resume && resume::stored_scenarios(&dir.path).is_empty() {
            outputs::require_replaceable(&path, Kind::Part)?;
        }
        match (path.exists(), options.resume) {
            (true, false) => Err(error!("{} already contains a campaign", dir.path.display())
                .hint("continue it with --resume, or choose another directory with --out")),
            (true, true) => Campaign::resume(options, dir),
            // Even with `--resume` there may be no journal, if the earlier process was killed
            // before it created the journal.
            (false, _) => Campaign::begin(options, mode, dir).map(|begun| (begun, Vec::new())),
        }
    }

    /// Starts a new campaign: takes a snapshot of the corpus and creates the journal.
    fn begin(
        options: &CampaignOptions,
        mode: lifecycle::Mode<'_>,
        dir: &Directory,
    ) -> Result<Campaign, Error> {
        let path = &dir.journal();
        let scenarios = options.scenarios.clone().ok_or_else(|| {
            error!(
                "{}: the campaign was killed before it started",
                path.display()
            )
            .hint("repeat the original command, including its scenarios")
        })?;
        let seeds = options.seeds.unwrap_or(ALL_SEEDS);
        let mut spec = Header::new(
            scenarios,
            seeds,
            options.shard.unwrap_or(Shard::WHOLE),
            options.recheck_per_mille.unwrap_or(0),
        );
        if spec.items().count() == 0 {
            return Err(error!(
                "shard {} of the seeds {} is empty, so there is nothing to run",
                spec.shard, spec.seeds
            )
            .hint("use more seeds or fewer shards"));
        }
        spec.check_programs()?;
        let default_limit = (seeds.last == u64::MAX).then_some(DEFAULT_DURATION);
        let duration = options.duration.or(default_limit);
        spec.for_ms = duration.map(|d| d.as_millis() as u64);
        let corpus = match &options.corpus {
            Some(corpus) => {
                let corpus = Corpus::read_or_begin(corpus)?;
                corpus.may_grow()?;
                spec.corpus = Some(CorpusSnapshot {
                    dir: corpus.dir().to_path_buf(),
                    hash: corpus.hash(),
                });
                Some(corpus.freeze(&corpus_snapshot(&dir.path, &corpus.hash()))?)
            }
            None => None,
        };
        spec.is_guided = mode.is_guided;
        spec.hosts_report_progress = mode.hosts_report_progress;
        let journal = Journal::begin(path, &spec)?;
        let mut totals = Totals::at(&dir.path);
        corpus
            .iter()
            .for_each(|corpus| totals.exclude_known(corpus));
        Ok(Campaign {
            corpus,
            items: spec.items(),
            done: Intervals::default(),
            header_index: totals.begin(&spec),
            totals,
            spec,
            journal,
            resumed_at_ms: 0,
            sites: 0,
            warnings: Vec::new(),
            bases: BTreeMap::new(),
            started: clock::now(),
        })
    }

    /// Returns the campaign time, which is the wall-clock time that the campaign has run, including
    /// the time before a resume.
    fn elapsed_ms(&self) -> u64 {
        self.resumed_at_ms + self.started.elapsed().as_millis() as u64
    }

    /// Returns the time limit from `options`, or else the stored one. Returns `None` if there is no
    /// limit.
    fn time_limit_ms(&self, options: &CampaignOptions) -> Option<u64> {
        let requested_ms = options.duration.map(|d| d.as_millis() as u64);
        requested_ms.or(self.spec.for_ms)
    }

    /// Returns the number of runs that start even after the time limit. The default limit must not
    /// keep a large system from getting each kind of fault.
    fn runs_min(&self, options: &CampaignOptions) -> u64 {
        let is_default = options.duration.is_none()
            && self.spec.for_ms == Some(DEFAULT_DURATION.as_millis() as u64);
        let mut scenarios = self.spec.scenarios.iter().flat_map(parse_scenario);
        match is_default && scenarios.any(|it| it.aims_faults()) {
            true => SEEDS_PER_FAULT_CYCLE * self.spec.scenarios.len() as u64,
            false => 0,
        }
    }

    /// Returns a remark if a resumed campaign has nothing left to do.
    fn already_finished_remark(&self, options: &CampaignOptions) -> Option<String> {
        let is_complete = self.totals.runs() == self.items.count();
        match self.time_limit_ms(options) {
            _ if !options.resume => None,
            _ if is_complete => Some(format!(
                "the campaign has already finished all {} runs",
                self.totals.runs()
            )),
            _ if self.totals.runs() < self.runs_min(options) => None,
            Some(limit_ms) if self.resumed_at_ms >= limit_ms => Some(format!(
                "the campaign has already finished: its time limit was {}\n\
                 hint: extend it by passing a longer total time with --for",
                duration_text(limit_ms * 1_000)
            )),
            _ => None,
        }
    }

    /// Returns the reason why the campaign ended early, or `None` if it did not.
    fn early_end_reason(
        &self,
        options: &CampaignOptions,
        stop: &Stop,
        broken: Option<&str>,
    ) -> Option<String> {
        let is_complete = self.totals.runs() == self.items.count();
        let is_past_time_limit = self
            .time_limit_ms(options)
            .is_some_and(|limit_ms| self.elapsed_ms() >= limit_ms);
        match broken {
            Some(reason) => Some(reason.to_string()),
            None if stop.is_set() => Some("interrupted by a signal".to_string()),
            None if options.fail_fast
                && self.totals.failures() > 0
                && !is_complete
                && !is_past_time_limit =>
            {
                Some("stopped at the first failure (--fail-fast)".to_string())
            }
            None => None,
        }
    }

    /// Writes the summary, saves the failed runs, and writes the summary again. The first write
    /// ensures that there is a summary even if saving fails.
    fn write_results(
        &self,
        dir: &Directory,
        config: &WorkerConfig,
        stop: &Stop,
        cut_short: Option<String>,
    ) -> CampaignEnd {
        let mut ended = CampaignEnd {
            results: self
                .totals
                .results(self.elapsed_ms(), cut_short.clone(), &dir.path),
            dir: dir.path.clone(),
            remarks: Vec::new(),
            broken: None,
        };
        let written = ended.results.write(&dir.path, "").and_then(|()| {
            ended.remarks = self.save_failures(dir, config, stop)?;
            self.update_results(&mut ended, cut_short)
        });
        ended.broken = written.err().map(|error| error.to_string());
        ended
    }

    /// Writes the results again, so that they refer to the runs that are now saved or shrunk.
    fn update_results(
        &self,
        ended: &mut CampaignEnd,
        cut_short: Option<String>,
    ) -> Result<(), Error> {
        let wall_ms = ended.results.summary.wall_ms;
        ended.results = self.totals.results(wall_ms, cut_short, &ended.dir);
        ended.results.write(&ended.dir, "")
    }

    /// Generates the concrete scenario for `seed`.
    fn generate(&self, stored: &CampaignScenario, seed: u64) -> Result<Scenario, Error> {
        Ok(generate(
            &parse_scenario(stored)?,
            self.corpus.as_ref(),
            seed,
        ))
    }

    /// Adds the scenarios that reached new coverage to the corpus, and copies them to the
    /// campaign's directory. This happens only at the end of the campaign, so that no run depends
    /// on the results of other runs.
    fn add_to_corpus(&self, dir: &Directory) -> Result<(), Error> {
        let Some(stored_corpus) = &self.spec.corpus else {
            return Ok(());
        };
        for found in self.totals.discoveries() {
            let generated = self.generate(self.scenario(&found.scenario)?, found.seed)?;
            let reached: Vec<String> = found.reached.iter().map(|mark| mark.to_string()).collect();
            corpus::add(&dir.path.join(DISCOVERIES), &generated, reached.clone())?;
            corpus::add(&stored_corpus.dir, &generated, reached)?;
        }
        Ok(())
    }

    /// Removes the entries that this campaign added to the corpus when it last ended. The resumed
    /// campaign may find smaller entries for the same coverage, and must leave the same corpus as
    /// an uninterrupted campaign would.
    fn remove_corpus_additions(&self, dir: &Directory) -> Result<(), Error> {
        let discoveries = dir.path.join(DISCOVERIES);
        let Some(stored_corpus) = &self.spec.corpus else {
            return Ok(());
        };
        if !discoveries.is_dir() {
            return Ok(());
        }
        corpus::undo_additions(
            &stored_corpus.dir,
            &discoveries,
            &corpus_snapshot(&dir.path, &stored_corpus.hash),
        )
    }

    /// Returns the scenario with this name in the header.
    fn scenario(&self, name: &str) -> Result<&CampaignScenario, Error> {
        let found = self.spec.scenarios.iter().find(|it| it.name == name);
        Ok(found.ok_or("the run's scenario is not in the journal's header")?)
    }
}

/// Generates the concrete scenario for `seed`, using the corpus if there is one.
fn generate(scenario: &Scenario, corpus: Option<&Corpus>, seed: u64) -> Scenario {
    match corpus {
        Some(corpus) => scenario.generate_with_corpus(corpus, seed),
        None => scenario.generate(seed),
    }
}

/// The unbounded range of seeds, starting at 1.
const ALL_SEEDS: Seeds = Seeds {
    first: 1,
    last: u64::MAX,
};
