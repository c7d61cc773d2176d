//! A search: runs whose scenarios are derived from the rare states that earlier runs reached.
//!
//! A campaign's runs are independent, so it can be sharded, resumed and merged. A search gives that
//! up for feedback. Each run reports its *landmarks*, the first occurrences of abstract states
//! (`zabsim_simulator::internal::spec::limits::Landmark`). Later runs return to a rare landmark and
//! differ from there on. The design follows greybox fuzzers for distributed systems, such as
//! Mallory (Meng et al., CCS 2023), and CrashFuzz (Gao et al., ICSE 2023).
//!
//! Every run has a *concrete* scenario, which lists its seed and all its faults. A failure
//! therefore reproduces from that scenario's file. With one worker, the whole search is
//! deterministic.
//!
//! | module | task |
//! | --- | --- |
//! | `planner` | choose each run |
//! | `frontier`, `strategy` | select a state, and a way to continue from it |
//! | `findings`, `summary` | keep and report the results |

mod findings;
mod frontier;
mod planner;
mod strategy;
mod summary;

pub use strategy::Strategy;
pub use summary::{SearchFailure, SearchSummary, StrategyTotals};

use super::journal::RunLine;
use super::pool::{self, Job};
use super::seeds::Item;
use super::worker::DerivedRun;
use super::worker_process::WorkerConfig;
use super::{CampaignScenario, Stop};
use crate::spec::parse_scenario;
use findings::Findings;
use planner::{PlannedRun, Planner};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use zabsim_format::internal::derive::earliest_branch_us;
use zabsim_format::internal::format::{Scenario, duration_text};
use zabsim_simulator::internal::ProgramSpec;
use zabsim_simulator::internal::account::ReportedWarnings;
use zabsim_simulator::internal::spec::limits::Landmark;
use zabsim_support::atomic_file::replace;
use zabsim_support::clock;

/// The interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The maximum duration of the searched scenario, in multiples of ZooKeeper's `tickTime`. A derived
/// scenario lists all its faults, and must fit in a scenario file.
const DURATION_TICKS_MAX: u64 = 5_000;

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

/// Searches until a limit is reached or a signal arrives. Returns the results, and warnings for the
/// user. Progress messages go to `log`.
pub fn search(
    options: &SearchOptions,
    log: &mut dyn Write,
) -> Result<(SearchSummary, Vec<String>), String> {
    let subject = parse_scenario(&options.scenario)?;
    check_subject(&options.scenario.name, &subject)?;
    let stop = Stop::on_signals()?;
    let config = WorkerConfig {
        scenarios: Vec::new(),
        corpus: None,
        jobs: options.jobs,
        watchdog: options.watchdog,
        memory_mib: options.memory_mib,
        test_failures: Vec::new(),
        has_checkpoints: options.has_checkpoints,
    };
    let state = Mutex::new(Search {
        options,
        started: clock::now(),
        landmarks_from_us: earliest_branch_us(&subject),
        has_processes: subject.has_processes(),
        planner: Planner::new(subject, options.first_seed),
        runs_started: 0,
        in_flight: BTreeMap::new(),
        summary: SearchSummary::default(),
        findings: Findings::new(&options.out),
        write_error: None,
    });
    let lock = || state.lock().unwrap_or_else(PoisonError::into_inner);
    let (mut remarks, mut reported) = (Vec::new(), ReportedWarnings::default());
    let mut logged_at = clock::now();
    let observe = |line: &RunLine, landmarks| lock().record(line, landmarks);
    let result = pool::run_all(
        &config,
        &stop,
        || lock().next_job(),
        observe,
        |run| {
            let warnings = run.into_iter().flat_map(|run| run.warnings);
            remarks.extend(
                warnings
                    .filter(|it| reported.insert(it))
                    .map(|it| it.message),
            );
            if logged_at.elapsed() >= PROGRESS_INTERVAL {
                logged_at = clock::now();
                let _ = writeln!(log, "{}", lock().summary.status());
            }
            lock().write_error.take().map_or(Ok(()), Err)
        },
    );

    let search = state.into_inner().unwrap_or_else(PoisonError::into_inner);
    let (mut summary, findings) = (search.summary, search.findings);
    summary.is_interrupted = stop.is_set() || result.is_err();
    if summary.failures.is_empty() {
        result?;
        if summary.states == 0 {
            remarks.push(NO_STATES.to_string());
        }
        return Ok((summary, remarks));
    }
    // Report the failures even after an error.
    remarks.extend(result.err());
    let failures = &mut summary.failures;
    remarks.extend(findings.save(failures, &config, &stop));
    remarks.extend(findings.shrink(failures, (&config, &stop), options.shrink_for, log));
    remarks.extend(replace(&options.out.join("summary.txt"), &summary.to_string()).err());
    Ok((summary, remarks))
}

/// The warning for a search that had nothing to derive runs from.
const NO_STATES: &str = "no run reached a state at which the search could inject a fault\n\
    hint: increase `duration`";

/// Verifies that the scenario with this name can be searched.
fn check_subject(name: &str, subject: &Scenario) -> Result<(), String> {
    if !subject.has_random_faults() {
        return Err(format!(
            "{name} has no random faults, but a search adds faults to its runs\n\
             hint: add `[random]` with `profile = \"standard\"`, or use `zabsim campaign`"
        ));
    }
    let duration_us_max = DURATION_TICKS_MAX * u64::from(subject.plan.ensemble.tick_ms) * 1_000;
    if subject.plan.safety_us > duration_us_max {
        return Err(format!(
            "{name} is too long to search, because each run repeats the beginning of another\n\
             hint: reduce `duration` to at most {}, or use `zabsim campaign`",
            duration_text(duration_us_max)
        ));
    }
    ProgramSpec::check_all(&subject.programs).map_err(|error| error.to_string())
}

/// The state of a running search, which the workers' supervisor threads share.
struct Search<'a> {
    options: &'a SearchOptions,
    started: Instant,
    /// The time from which runs collect landmarks, in microseconds.
    landmarks_from_us: u64,
    /// Whether the scenario has programs or real servers.
    has_processes: bool,
    planner: Planner,
    runs_started: u64,
    /// The runs that have started and not finished, by seed.
    in_flight: BTreeMap<u64, PlannedRun>,
    summary: SearchSummary,
    findings: Findings,
    /// The error from writing a failure's scenario, if any. The main thread takes it and ends the
    /// search.
    write_error: Option<String>,
}

impl Search<'_> {
    /// Returns the next run, or `None` if the search has reached a limit. There is always a first
    /// run, so that a search cannot pass without testing anything.
    fn next_job(&mut self) -> Option<Job> {
        let options = self.options;
        let is_over = (options.runs_max).is_some_and(|max| self.runs_started >= max)
            || (options.duration).is_some_and(|limit| self.started.elapsed() >= limit)
            || options.fail_fast && !self.summary.failures.is_empty();
        if is_over && self.runs_started > 0 {
            return None;
        }
        let seed = options.first_seed.wrapping_add(self.runs_started);
        self.runs_started += 1;
        let run = self.planner.plan(seed);
        let derived = DerivedRun {
            scenario: CampaignScenario {
                name: options.scenario.name.clone(),
                toml: run.scenario.to_toml(),
            },
            landmarks_from_us: self.landmarks_from_us,
            has_processes: self.has_processes,
            may_use_checkpoint: self.has_processes && options.has_checkpoints,
        };
        self.in_flight.insert(seed, run);
        Some(Job {
            item: Item { scenario: 0, seed },
            recheck: false,
            derived: Some(derived),
        })
    }

    /// Adds a finished run to the planner, the summary and, if it failed, the findings.
    fn record(&mut self, line: &RunLine, mut landmarks: Vec<Landmark>) {
        let run = self.in_flight.remove(&line.seed);
        let run = run.expect("a finished run has started");
        // Discard a failed run's landmarks, because runs that continue from them would mostly have
        // the same failure.
        if line.failure.is_some() {
            landmarks.clear();
        }
        let new_states = self.planner.learn(&run, line.events, landmarks);
        let summary = &mut self.summary;
        summary.count_run(run.strategy, new_states, line);
        (summary.states, summary.sites) = self.planner.frontier.size();
        summary.wall_ms = self.started.elapsed().as_millis() as u64;
        if let Some(failure) = &line.failure
            && let Err(reason) = self.findings.add(summary, (&run, line), failure)
        {
            self.write_error = Some(reason);
        }
    }
}
