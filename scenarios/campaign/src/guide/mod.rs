//! Connects a campaign to the planner of `zabsim_simulator::guide`.
//!
//! A derived run takes the place of one seed, so the journal, shards and merges treat it like any
//! other run. Its scenario contains all of the guide's choices, so a failure reproduces from that
//! file. A resumed campaign knows the faults that it has tried, and finds its landmarks again. With
//! one worker, the whole campaign is deterministic.

mod subject;

use super::findings::program_key;
use super::header::Header;
use super::record::Derived;
use super::spec::parse_scenario;
use super::worker::{Executed, Guidance, Job};
use std::collections::BTreeMap;
use std::sync::Arc;
use subject::{Run, Subject};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};
use zabsim_format::corpus::Corpus;
use zabsim_format::derive::earliest_branch_us;
use zabsim_format::format::{Scenario, duration_text};
use zabsim_simulator::guide::{Choice, Planner, Strategy};
use zabsim_simulator::spec::WarmUp;
use zabsim_types::fault_coverage::{DISK_STEPS, FaultCoverage};
use zabsim_types::{Error, error};

/// The maximum duration of a guided scenario, in multiples of ZooKeeper's `tickTime`. A derived
/// scenario lists all its faults, and must fit in a scenario file.
const DURATION_TICKS_MAX: u64 = 5_000;

/// Verifies that runs can be derived from the scenario with this name.
pub(super) fn check_subject(name: &str, subject: &Scenario) -> Result<(), Error> {
    if !subject.has_random_faults() {
        return Err(
            error!("{name} has no random faults, but a search adds faults to its runs")
                .hint("add `[random]` with `profile = \"standard\"`, or use `zabsim campaign`"),
        );
    }
    let duration_us_max = DURATION_TICKS_MAX * u64::from(subject.plan.ensemble.tick_ms) * 1_000;
    if subject.plan.safety_us > duration_us_max {
        return Err(error!(
            "{name} is too long to search, because each run repeats the beginning of another"
        )
        .hint(format!(
            "reduce `duration` to at most {}, or use `zabsim campaign`",
            duration_text(duration_us_max)
        )));
    }
    Ok(())
}

/// The search of one scenario.
struct Search {
    subject: Subject,
    /// The result of [`Header::identity`].
    identity: u64,
    planner: Planner<Arc<Run>>,
    /// The only warm-up of derived runs, so that they all continue from one checkpoint. It is that
    /// of the first passing run with a warm-up.
    warm_up: Option<WarmUp>,
    /// The derived runs that have not finished and their IDs, by seed.
    in_flight: BTreeMap<u64, (Choice, Arc<Run>, u64)>,
}

impl Search {
    fn plan(&mut self, seed: u64) -> Guidance {
        let mut guidance = Guidance {
            strategy: Strategy::Generate,
            derived: None,
            landmarks_from_us: earliest_branch_us(&self.subject.scenario),
        };
        if let Some((choice, run)) = self.planner.plan(|it| self.subject.derive(it, seed)) {
            guidance.strategy = choice.strategy;
            let id = match &*run {
                Run::Derived(scenario) => {
                    xxh3_64(guidance.derived.insert(scenario.to_toml()).as_bytes())
                }
                Run::Generated(strategy, ..) => xxh3_64_with_seed(
                    format!("{} {seed}", strategy.name()).as_bytes(),
                    self.identity,
                ),
            };
            self.in_flight.insert(seed, (choice, run, id));
        }
        guidance
    }

    fn learn(&mut self, result: &mut Executed) {
        let (subject, seed) = (&self.subject, result.record.seed);
        let (choice, run) = match self.in_flight.remove(&seed) {
            Some((choice @ Choice { strategy, .. }, run, id)) => {
                result.record.derived = Some(Derived { strategy, id });
                if result.record.failure.is_some() || !result.record.new.warnings.is_empty() {
                    result.derived_toml = subject.scenario_of(&run).to_toml();
                }
                (Some(choice), run)
            }
            None => (None, Run::generated(Strategy::Generate, seed)),
        };
        let as_parent = || {
            let warm_up = subject.scenario.plan.branching.warm_up;
            let own = warm_up.and_then(|_| subject.scenario_of(&run).plan.branching.warm_up);
            own.is_none_or(|own| *self.warm_up.get_or_insert(own) == own)
                .then_some(run)
        };
        let feedback = std::mem::take(&mut result.feedback);
        let new_states = self.planner.learn(seed, choice, feedback, as_parent);
        result.record.new.states = new_states.into_iter().map(|hash| hash as u32).collect();
        let steps = self.planner.take_disk_coverage();
        if !steps.is_empty() {
            let key = program_key(DISK_STEPS, &subject.scenario.plan.name);
            result.record.new.coverage.0.insert(key, steps);
        }
    }
}

/// The searches of one campaign process, by the scenario's index. The default guides no run.
#[derive(Default)]
pub(super) struct Guide(BTreeMap<usize, Search>);

impl Guide {
    /// Creates the guide of a campaign that has already finished `runs` runs, with `coverage`.
    pub(super) fn new(
        spec: &Header,
        corpus: Option<Corpus>,
        runs: u64,
        coverage: &FaultCoverage,
    ) -> Guide {
        // Shards and resumed campaigns must not repeat each other's choices.
        let seed = spec.items().get(runs).map_or(0, |item| item.seed);
        let corpus = corpus.map(Arc::new);
        let searches = (0..).zip(&spec.scenarios).filter_map(|(index, stored)| {
            let (scenario, corpus) = (parse_scenario(stored).ok()?, corpus.clone());
            check_subject(&stored.name, &scenario).ok()?;
            let subject = Subject { scenario, corpus };
            let (mut planner, scenario) = (subject.planner(seed), &subject.scenario);
            for name in scenario
                .programs
                .iter()
                .map(|it| &*it.name)
                .chain([DISK_STEPS])
            {
                if let Some(sites) = coverage.0.get(&program_key(name, &scenario.plan.name)) {
                    planner.add_coverage(name, sites);
                }
            }
            let search = Search {
                subject,
                identity: spec.identity(index)?,
                planner,
                warm_up: None,
                in_flight: BTreeMap::new(),
            };
            Some((index, search))
        });
        Guide(searches.collect())
    }

    /// Makes `job` report feedback, and may replace its scenario with a derived one.
    pub(super) fn plan(&mut self, mut job: Job) -> Job {
        let search = self.0.get_mut(&job.item.scenario);
        job.guidance = search.map(|search| search.plan(job.item.seed));
        job
    }

    /// Takes the feedback out of `result`, and records in it how the run was derived.
    pub(super) fn learn(&mut self, result: &mut Executed) {
        if let Some(search) = self.0.get_mut(&result.record.scenario) {
            search.learn(result);
        }
    }

    /// Returns the number of kinds of events that the runs have reached.
    pub(super) fn sites(&self) -> usize {
        self.0.values().map(|it| it.planner.site_count()).sum()
    }
}
