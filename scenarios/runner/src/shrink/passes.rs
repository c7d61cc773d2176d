//! Connects scenario files to the driver's shrinker, and removes their parts other than faults.

use super::runner::{Attempt, Runner};
use super::{branching, expectations, explicit, simplify};
use zabsim_driver::Job;
use zabsim_driver::shrink::{FailingRun, Found, Passes, SEEDS, Shrinker, Simplification, Trials};
use zabsim_format::edit::remove;
use zabsim_format::format::Scenario;
use zabsim_types::fingerprint::Fingerprint;

/// Scenarios that this runner executes.
pub(super) struct Scenarios<'a>(pub(super) &'a dyn Runner);

impl Trials<Scenario> for Scenarios<'_> {
    fn threads(&self) -> usize {
        self.0.count()
    }

    fn prepare<'a>(
        &'a self,
        candidate: &'a Scenario,
        seed: u64,
        wanted: &'a Fingerprint,
    ) -> Job<'a, Option<FailingRun>> {
        Box::new(move |worker| {
            match self
                .0
                .attempt(worker.index(), candidate, seed, Some(wanted))
            {
                Attempt::Shows(failure) => Some(*failure),
                Attempt::Otherwise(_) | Attempt::NoRun => None,
            }
        })
    }

    fn presume(&self, bug: Option<&str>) {
        self.0.presume(bug);
    }

    fn is_over(&self) -> bool {
        self.0.is_over()
    }
}

impl Passes<Scenario> for Scenarios<'_> {
    fn is_worth_trying(&self, old: &Scenario, new: &Scenario) -> bool {
        let differs = (&new.plan, &new.workloads, &new.holds, &new.programs)
            != (&old.plan, &old.workloads, &old.holds, &old.programs)
            || expectations::count(new) != expectations::count(old);
        differs && zabsim_simulator::validate(&new.plan).is_ok()
    }

    fn begin(&self, shrinker: &mut Shrinker<'_, Scenario>) {
        if self.0.has_checkpoints() {
            shrinker.try_one(SEEDS, |best| {
                branching::with_warm_up(&best.scenario, best.seed)
            });
            shrinker.try_one(1, |best| {
                branching::with_branch_point(&best.scenario, best.seed)
            });
        }
        // A run with programs is expensive, and the known seed is the most likely to fail again.
        if !shrinker.best.scenario.programs.is_empty()
            && expectations::count(&shrinker.best.scenario) == 0
        {
            shrinker.remove_faults(|_| 1);
        }
        // Remove irrelevant expectations first, so that the search cannot drift to a scenario that
        // misses a different expectation in a similar way.
        shrinker.remove_chunks(|_| 1, expectations::count, expectations::without);
        // If data loss is allowed, a few wiped disks can imitate any bug. Most failures do not need
        // that permission, so try to remove it before the search can exploit it.
        shrinker.try_one(SEEDS, |best| Some(without_data_loss(&best.scenario)));
    }

    fn explicit_candidates(&self, best: &Found<Scenario>) -> Vec<Scenario> {
        explicit::explicit_candidates(&best.scenario, &best.failure.history)
    }

    fn remove_parts(&self, shrinker: &mut Shrinker<'_, Scenario>, seeds: fn(usize) -> u64) {
        shrinker.remove_chunks(seeds, |s| s.plan.clients as usize, remove::without_clients);
        shrinker.try_candidates(seeds(1), &|best, at| {
            remove::with_fewer_copies(&best.scenario, at)
        });
        shrinker.try_candidates(seeds(1), &|best, at| {
            let workloads = best.scenario.workloads.len();
            (at < workloads).then(|| Some(remove::without_workload(&best.scenario, at)))
        });
        shrinker.try_candidates(seeds(1), &|best, at| {
            let sizes = remove::fewer_servers(&best.scenario.plan);
            let size = *sizes.get(at)?;
            Some(Some(remove::with_servers(&best.scenario, size)))
        });
        shrinker.try_one(seeds(1), |best| remove::with_fewer_joiners(&best.scenario));
        shrinker.remove_chunks(seeds, |s| s.plan.ops.len(), remove::without_ops);
        shrinker.remove_chunks(seeds, |s| s.holds.len(), remove::without_holds);
        // A fault that waits for the nth event needs n operations, so reduce n as they are removed.
        shrinker.remove_chunks(seeds, |s| s.plan.ops.len(), remove::without_ops_and_events);
        shrinker.try_candidates(seeds(1), &|best, at| {
            remove::with_client_reassigned(&best.scenario, at).map(Some)
        });
    }

    fn simplifications(&self, scenario: &Scenario) -> Vec<Simplification<Scenario>> {
        simplify::simplifications(scenario)
    }
}

/// Returns the scenario without permission to lose data.
fn without_data_loss(scenario: &Scenario) -> Scenario {
    let mut out = scenario.clone();
    out.plan.data_loss_allowed = false;
    out
}
