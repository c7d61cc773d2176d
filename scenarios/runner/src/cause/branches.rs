//! Builds the branches of a run, and executes them with a [`Runner`]. A *branch* equals the run up
//! to a *moment*, the time of its branch point, and then continues with a new seed.
//!
//! Branches get the seeds 1, 2, 3 and so on in the order in which they are requested, so the
//! outcomes do not depend on the runner's parallelism. Seeds that the run itself uses are skipped.

use super::statistics::Counts;
use crate::run::fingerprint::Fingerprint;
use crate::shrink::{Attempt, Runner};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use zabsim_driver::{Job, in_order};
use zabsim_format::format::Scenario;
use zabsim_simulator::spec::BranchPoint;
use zabsim_types::symptom::has_same_first_failure;

/// Returns a scenario whose runs equal the run of `scenario` with `seed` until `at_us`, and then
/// follow their own seed. The time counts from when the faults begin.
pub(super) fn branched(scenario: &Scenario, seed: u64, at_us: u64) -> Scenario {
    let mut branching = scenario.plan.branching.clone().for_seed(seed);
    let points = &mut branching.points;
    // Drop the branch points at or after `at_us`. The parent seed of the first dropped point is the
    // seed that the run uses at `at_us`.
    let kept = points.partition_point(|point| point.at_us < at_us);
    let parent_seed = points.get(kept).map_or(seed, |point| point.parent_seed);
    points.truncate(kept);
    points.push(BranchPoint::new(at_us, parent_seed));
    let mut out = scenario.clone();
    out.plan.branching = branching;
    out
}

/// One branch that the user can run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Example {
    /// The scenario, which includes the branch point and the branch's seed.
    pub scenario: Scenario,
    /// The time of the branch point, in milliseconds since the faults began.
    pub at_ms: u64,
    /// Whether the branch has the original failure.
    pub fails: bool,
}

/// Executes the branches of one failed run.
pub(super) struct Branches<'a> {
    scenario: &'a Scenario,
    seed: u64,
    fingerprint: &'a Fingerprint,
    runner: &'a dyn Runner,
    /// The parent seeds of the run's own branch points.
    parent_seeds: Vec<u64>,
    /// The seed of the latest branch, or 0 before the first.
    last_seed: u64,
    /// One branch for each sampled moment, by the moment's time in milliseconds. The value is the
    /// branch's seed and whether it has the original failure. The first branch with that failure is
    /// kept, or else the first branch.
    examples: BTreeMap<u64, (u64, bool)>,
}

impl<'a> Branches<'a> {
    /// Prepares to branch from the run of `scenario` with `seed`, which fails with `fingerprint`.
    pub(super) fn new(
        scenario: &'a Scenario,
        seed: u64,
        fingerprint: &'a Fingerprint,
        runner: &'a dyn Runner,
    ) -> Branches<'a> {
        let points = &scenario.plan.branching.points;
        Branches {
            scenario,
            seed,
            fingerprint,
            runner,
            parent_seeds: points.iter().map(|point| point.parent_seed).collect(),
            last_seed: 0,
            examples: BTreeMap::new(),
        }
    }

    /// Runs `runs` new branches at each of `times_ms`, and returns each moment's outcomes. Returns
    /// `None` if a branch was interrupted or could not be executed.
    pub(super) fn sample(&mut self, times_ms: &[u64], runs: u64) -> Option<Vec<Counts>> {
        let scenarios: Vec<Scenario> = times_ms
            .iter()
            .map(|at_ms| self.scenario_at(*at_ms))
            .collect();
        // Keep the branches of a moment together, so that each worker reuses its checkpoint.
        let mut jobs: Vec<(usize, u64)> = Vec::new();
        for moment in 0..times_ms.len() {
            jobs.extend((0..runs).map(|_| (moment, self.next_seed())));
        }
        let outcomes = self.execute(&scenarios, &jobs)?;
        let mut counts = vec![Counts::default(); times_ms.len()];
        for ((moment, seed), outcome) in jobs.into_iter().zip(outcomes) {
            counts[moment] = counts[moment] + outcome;
            let branch = (seed, outcome.failed > 0);
            let example = self.examples.entry(times_ms[moment]).or_insert(branch);
            if branch.1 && !example.1 {
                *example = branch;
            }
        }
        Some(counts)
    }

    /// Returns a branch at the sampled moment `preferred_ms`. Without a preference, returns the
    /// earliest branch with the original failure, or else a branch at the last moment. Returns
    /// `None` if there is no such branch.
    pub(super) fn example(&self, preferred_ms: Option<u64>) -> Option<Example> {
        let earliest_failure = || self.examples.iter().find(|(_, (_, fails))| *fails);
        let (&at_ms, &(seed, fails)) = match preferred_ms {
            Some(at_ms) => self.examples.get_key_value(&at_ms),
            None => earliest_failure().or(self.examples.last_key_value()),
        }?;
        let mut scenario = self.scenario_at(at_ms);
        scenario.seed = Some(seed);
        Some(Example {
            scenario,
            at_ms,
            fails,
        })
    }

    /// Returns the scenario that branches `at_ms` milliseconds after the faults began.
    fn scenario_at(&self, at_ms: u64) -> Scenario {
        branched(self.scenario, self.seed, at_ms * 1_000)
    }

    /// Returns a new seed. Skips the seeds that the run itself uses, because they would reproduce a
    /// part of the run.
    fn next_seed(&mut self) -> u64 {
        loop {
            self.last_seed += 1;
            let seed = self.last_seed;
            if seed != self.seed && !self.parent_seeds.contains(&seed) {
                return seed;
            }
        }
    }

    /// Executes `jobs`, each an index into `scenarios` and a seed. Returns their outcomes in the
    /// same order, or `None` unless all of them finished.
    fn execute(&self, scenarios: &[Scenario], jobs: &[(usize, u64)]) -> Option<Vec<Counts>> {
        let (runner, wanted) = (self.runner, self.fingerprint);
        let pending = jobs.iter().take_while(|_| !runner.is_over());
        let mut pending = pending.map(|&(moment, seed)| -> Job<'_, Attempt> {
            Box::new(move |worker| runner.attempt(worker.index(), &scenarios[moment], seed, None))
        });
        let mut outcomes = Vec::new();
        in_order(runner.count(), &mut pending, &mut |attempt| {
            outcomes.push(match attempt {
                Attempt::Shows(run) if has_same_first_failure(&run.fingerprint, wanted) => {
                    Counts::new(1, 1, 0)
                }
                Attempt::Shows(_) => Counts::new(1, 0, 1),
                Attempt::Otherwise(_) => Counts::new(1, 0, 0),
                Attempt::NoRun => return ControlFlow::Break(()),
            });
            ControlFlow::Continue(())
        });
        (outcomes.len() == jobs.len()).then_some(outcomes)
    }
}
