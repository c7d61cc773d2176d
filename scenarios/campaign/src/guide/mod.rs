//! Guides a campaign: derives some of its runs from the states that earlier runs reached.
//!
//! Each run reports its *landmarks*, the first occurrences of abstract states and of code, and its
//! opportunities for aimed faults. A *derived* run repeats an earlier one up to such a point, and
//! then differs. The design follows greybox fuzzers for distributed systems, such as Mallory (Meng
//! et al., CCS 2023) and CrashFuzz (Gao et al., ICSE 2023).
//!
//! A derived run takes the place of one seed, so the journal, shards and merges treat it like any
//! other run. Its scenario contains all of the guide's choices, so a failure reproduces from that
//! file. A resumed campaign knows the faults that it has tried, and finds its landmarks again. With
//! one worker, the whole campaign is deterministic.

mod frontier;
mod planner;
mod yields;

use super::extras::Derived;
use super::pool::Job;
use super::spec::{CampaignSpec, parse_scenario};
use super::worker::{Guidance, RunResult};
use planner::{PlannedRun, Planner};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_format::internal::corpus::Corpus;
use zabsim_format::internal::derive::earliest_branch_us;
use zabsim_format::internal::format::{Scenario, duration_text};
use zabsim_types::internal::fault_coverage::FaultCoverage;

/// The maximum duration of a guided scenario, in multiples of ZooKeeper's `tickTime`. A derived
/// scenario lists all its faults, and must fit in a scenario file.
const DURATION_TICKS_MAX: u64 = 5_000;

/// Verifies that runs can be derived from the scenario with this name.
pub(super) fn check_subject(name: &str, subject: &Scenario) -> Result<(), String> {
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
    Ok(())
}

/// The feedback of one campaign process. The default guides no run.
#[derive(Default)]
pub(super) struct Guide {
    /// The planners of the scenarios that can be guided, by their index in the header.
    planners: BTreeMap<usize, Planner>,
    corpus: Option<Corpus>,
    /// The derived runs that have not finished and their TOML, by scenario index and seed.
    in_flight: BTreeMap<(usize, u64), (PlannedRun, String)>,
}

impl Guide {
    /// Creates the guide of a campaign that has already finished `runs` runs, with `coverage`.
    pub(super) fn new(
        spec: &CampaignSpec,
        corpus: Option<Corpus>,
        runs: u64,
        coverage: &FaultCoverage,
    ) -> Guide {
        // Shards and resumed campaigns must not repeat each other's choices.
        let seed = spec.items().get(runs).map_or(0, |item| item.seed);
        let planners = spec
            .scenarios
            .iter()
            .enumerate()
            .filter_map(|(index, stored)| {
                let subject = parse_scenario(stored).ok()?;
                check_subject(&stored.name, &subject).ok()?;
                Some((index, Planner::new(subject, seed, coverage)))
            });
        Guide {
            planners: planners.collect(),
            corpus,
            in_flight: BTreeMap::new(),
        }
    }

    /// Makes `job` report feedback, and may replace its scenario with a derived one.
    pub(super) fn plan(&mut self, mut job: Job) -> Job {
        if let Some(planner) = self.planners.get_mut(&job.item.scenario) {
            let derived = planner.plan(job.item.seed).map(|run| {
                let toml = run.scenario.to_toml();
                self.in_flight
                    .insert((job.item.scenario, job.item.seed), (run, toml.clone()));
                toml
            });
            let landmarks_from_us = earliest_branch_us(&planner.subject);
            job.guidance = Some(Guidance {
                derived,
                landmarks_from_us,
            });
        }
        job
    }

    /// Takes the feedback out of `result`, and records in it how the run was derived.
    pub(super) fn learn(&mut self, result: &mut RunResult) {
        let Some(planner) = self.planners.get_mut(&result.line.scenario) else {
            return;
        };
        let key = (result.line.scenario, result.line.seed);
        let run = self.in_flight.remove(&key).map(|(run, toml)| {
            let (strategy, id) = (run.strategy, xxh3_64(toml.as_bytes()));
            (result.extras.derived, result.derived_toml) = (Some(Derived { strategy, id }), toml);
            run
        });
        let new_states = planner.learn(run, result, self.corpus.as_ref());
        result.extras.new_states = new_states.into_iter().map(|hash| hash as u32).collect();
    }

    /// Returns the number of kinds of events that the runs have reached.
    pub(super) fn sites(&self) -> usize {
        self.planners
            .values()
            .map(|it| it.frontier.site_count())
            .sum()
    }
}
