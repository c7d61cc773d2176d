//! Situations: hand-written scenarios that reach rare states. They are starting points for `swarm`,
//! the scenario that generates everything from the seed.
//!
//! Each file in `scenarios/situations` combines settings, load and faults that matter only
//! together. If these were sampled independently, they would coincide in one run out of thousands.
//! Some seeds of `swarm` therefore start from a situation and mutate it slightly. A situation lists
//! the coverage marks that it targets under `reach`.
//!
//! Some other seeds generate a *focused* scenario, which is a short run of one workload. The shares
//! in this module are fractions of the seeds that are not focused.

use super::format::Scenario;
use super::mutation;
use std::sync::LazyLock;
use zabsim_simulator::{RANDOM_PREFIX, Stream};
use zabsim_support::streams;

/// Name and TOML text of each situation, sorted by name.
static SITUATIONS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/situations.rs"));

/// The number of seeds per 1,000 that start from a given situation. The goal is to reach the
/// situation's state in 20 runs per 1,000. The share is higher than the goal because a mutation can
/// keep a run from reaching that state.
const SHARE_PER_MILLE: u32 = 24;
/// The number of seeds per 1,000 for a situation that targets a coverage mark. It is higher because
/// only some of those runs reach the mark.
const MARK_SHARE_PER_MILLE: u32 = 36;
/// The number of mutations to apply to a situation is picked uniformly from this list. The numbers
/// are low so that the situation's state is usually still reached.
const MUTATION_COUNTS: [u64; 5] = [0, 0, 0, 1, 2];
/// The number of situation runs per 1,000 that also get random faults.
const RANDOM_FAULTS_PER_MILLE: u32 = 200;

/// Returns all situations, sorted by name.
pub fn all() -> &'static [Scenario] {
    &ALL
}

/// The parsed situations.
static ALL: LazyLock<Vec<Scenario>> = LazyLock::new(|| {
    let read = |(name, text): &(&str, &str)| Scenario::parse(name, text);
    let all = SITUATIONS.iter().map(read);
    all.map(|situation| situation.expect("valid input"))
        .collect()
});

/// The situations with every fault marked and labeled as generated. A scripted fault
/// that never fires is reported as a problem, but a generated one is not.
static WITH_RANDOM_LABELS: LazyLock<Vec<Scenario>> = LazyLock::new(|| {
    let mut all = ALL.clone();
    for fault in all.iter_mut().flat_map(|one| &mut one.plan.faults) {
        fault.generated = true;
        let before = fault.trigger.predecessor_mut();
        for label in [Some(&mut fault.label), before].into_iter().flatten() {
            label.insert_str(0, RANDOM_PREFIX);
        }
    }
    all
});

/// Returns how many of 1,000 seeds that are not focused start with `situation`.
pub fn share(situation: &Scenario) -> u32 {
    match situation.expect.reach.is_empty() {
        true => SHARE_PER_MILLE,
        false => MARK_SHARE_PER_MILLE,
    }
}

/// Returns the scenario for `seed` if that seed starts from a situation, and otherwise `None`.
pub fn sample(scenario: &Scenario, seed: u64) -> Option<Scenario> {
    sample_among(scenario, seed, 1_000)
}

/// Returns a scenario for `seed` that starts from a situation.
pub(crate) fn sample_any(scenario: &Scenario, seed: u64) -> Scenario {
    sample_among(scenario, seed, all().iter().map(share).sum()).expect("the shares cover all seeds")
}

/// Selects a situation for `seed` and mutates it. Each situation is selected with the probability
/// [`share`] / `total`. Returns `None` if none is selected.
fn sample_among(scenario: &Scenario, seed: u64, total: u32) -> Option<Scenario> {
    let all: Vec<&Scenario> = WITH_RANDOM_LABELS.iter().collect();
    let mut stream = Stream::new(seed, streams::SWARM_SITUATION, 0);
    let (sample, mut end) = (stream.below(total.into()) as u32, 0);
    let situation = all.iter().find(|one| {
        end += share(one);
        sample < end
    })?;
    let from = mutation::begin(situation, scenario);
    let changes = *stream.pick(&MUTATION_COUNTS);
    let mutated = mutation::mutate(from, &all, changes, &mut stream);
    let mut out = mutation::finish(mutated, scenario, seed);
    out.plan.about.clone_from(&situation.plan.about);
    let has_random_faults = stream.per_mille(RANDOM_FAULTS_PER_MILLE);
    out.random = scenario.random.clone().filter(|_| has_random_faults);
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library;
    use std::collections::BTreeMap;

    /// Seeds without a situation are needed to find the states that no situation anticipates.
    #[test]
    fn situations_leave_at_least_a_fifth_to_general_scenarios() {
        assert!(all().iter().map(share).sum::<u32>() <= 800);
    }

    #[test]
    fn each_situation_occurs_with_its_share_of_seeds() {
        let swarm = library::find(library::GENERATOR).expect("a library scenario");
        let mut found: BTreeMap<String, u32> = BTreeMap::new();
        for scenario in (0..10_000).filter_map(|seed| sample(&swarm, seed)) {
            *found.entry(scenario.plan.about).or_default() += 1;
        }
        for situation in all() {
            let (generated, expected) = (found[&situation.plan.about], 10 * share(situation));
            assert!(
                generated.abs_diff(expected) < expected / 5,
                "{}: {generated}",
                situation.plan.name
            );
        }
    }

    #[test]
    fn situations_are_concrete_and_valid() {
        for situation in all() {
            let name = &situation.plan.name;
            assert!(
                !situation.generate_all && situation.random.is_none(),
                "{name}"
            );
            assert!(!situation.plan.about.is_empty(), "{name}");
            zabsim_simulator::validate(&situation.plan)
                .unwrap_or_else(|reason| panic!("{name}: {reason}"));
        }
    }
}
