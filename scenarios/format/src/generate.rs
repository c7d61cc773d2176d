//! Generates the concrete scenario for a seed. An ordinary scenario gets its random faults. A fully
//! generated scenario (`generate_all`) also gets its ensemble, environment and workloads.
//!
//! A *branch point* is a time at which a run changes its seed. Until then, the run must equal its
//! *parent*, which is the run that keeps the earlier seed. The seed before the first branch point
//! therefore generates the scenario. Each seed supplies only the faults that start while that seed
//! is in use.

use super::format::Scenario;
use super::{random, situations};
use zabsim_driver::Subject;
use zabsim_driver::edit::{faults_of_seed, relabel, retain_starting_in};
use zabsim_simulator::Stream;
use zabsim_simulator::guide::Strategy;
use zabsim_simulator::spec::{Aim, BranchPoint, Fault, aims_faults};
use zabsim_support::streams;

/// The number of seeds per 1,000 whose fully generated scenario is [`Family::Focused`].
const FOCUSED_PER_MILLE: u32 = 250;

/// A way to generate a whole scenario from a seed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Family {
    /// Sample every setting, workload and fault independently.
    General,
    /// Mutate one of the hand-written [`situations`].
    Situation,
    /// Run one workload on a small ensemble for a few seconds, and disturb its clients often.
    Focused,
    /// Send bursts of requests to an irregular tree, with idle periods in between.
    Bursty,
}

impl Family {
    /// Returns the family of scenarios that `strategy` generates, if it has one.
    #[doc(hidden)]
    pub fn of_strategy(strategy: Strategy) -> Option<Family> {
        match strategy {
            Strategy::Situation => Some(Family::Situation),
            Strategy::Focus => Some(Family::Focused),
            Strategy::Burst => Some(Family::Bursty),
            _ => None,
        }
    }
}

impl Scenario {
    /// Returns the concrete scenario for `seed`, with its random faults appended to the scripted
    /// ones. A fully generated scenario also gets its ensemble and workloads. Only the workloads'
    /// own choices and [aimed faults](Scenario::aims_faults) remain random, and the same seed
    /// reproduces them.
    pub fn generate(&self, seed: u64) -> Scenario {
        self.generate_with(seed, |seed| {
            let mut stream = Stream::new(seed, streams::SWARM_FAMILY, 0);
            match self.may_be_focused() && stream.per_mille(FOCUSED_PER_MILLE) {
                true => random::focused::generate(self, seed),
                false => self.situation_or_general(seed),
            }
        })
    }

    /// Like [`generate`](Scenario::generate), but the result is never focused.
    pub(crate) fn generate_unfocused(&self, seed: u64) -> Scenario {
        self.generate_with(seed, |seed| self.situation_or_general(seed))
    }

    fn situation_or_general(&self, seed: u64) -> Scenario {
        situations::sample(self, seed).unwrap_or_else(|| random::generate_scenario(self, seed))
    }

    /// Like [`generate`](Scenario::generate), but a fully generated scenario uses `family` instead
    /// of the family that the seed selects. [`Family::Focused`] and [`Family::Bursty`] fall back to
    /// [`Family::General`] if the scenario cannot be focused.
    pub fn generate_from(&self, family: Family, seed: u64) -> Scenario {
        self.generate_with(seed, |seed| match family {
            Family::Situation => situations::sample_any(self, seed),
            Family::Focused if self.may_be_focused() => random::focused::generate(self, seed),
            Family::Bursty if self.may_be_focused() => random::bursty::generate(self, seed),
            Family::Focused | Family::Bursty | Family::General => {
                random::generate_scenario(self, seed)
            }
        })
    }

    /// Whether seeds may generate focused scenarios from this one. A focused scenario always has
    /// faults and uses only built-in servers and clients, so this scenario must be fully generated,
    /// have random faults and start no real processes.
    pub fn may_be_focused(&self) -> bool {
        self.generate_all && self.has_random_faults() && !self.has_processes()
    }

    /// Whether the scenario has a fault profile other than `calm`.
    pub fn has_random_faults(&self) -> bool {
        self.random.as_deref().is_some_and(|it| it != "calm")
    }

    /// Implements [`generate`](Scenario::generate). `generate_whole` returns the fully generated
    /// scenario of a seed, without the faults of its profile.
    fn generate_with(&self, seed: u64, generate_whole: impl FnOnce(u64) -> Scenario) -> Scenario {
        let branching = self.plan.branching.clone().for_seed(seed);
        let first_seed = (branching.points.first()).map_or(seed, |point| point.parent_seed);
        let mut generated = match self.generate_all {
            true => generate_whole(first_seed),
            false => self.clone(),
        };
        generated.plan.branching = branching;
        generated.plan.ensemble.has_whole_writes = self.plan.ensemble.has_whole_writes;
        generated.plan.ensemble.rules.release = self.plan.ensemble.rules.release;
        if !self.aims_faults() {
            generated.list_bursts(seed);
        }
        generated.seed = Some(seed);
        generated
    }

    /// Whether a run chooses the random faults from what the programs do.
    pub fn aims_faults(&self) -> bool {
        let profile = self.random.as_deref().filter(|_| !self.generate_all);
        profile.is_some_and(|profile| aims_faults(profile, &self.programs()))
    }

    /// Replaces the profile with the bursts of faults that it generates from `seed` alone.
    pub fn list_bursts(&mut self, seed: u64) {
        if let Some(profile) = self.random.take() {
            let faults = self.random_faults(&profile, &self.plan.branching.points, seed);
            self.plan.faults.extend(faults);
        }
    }

    /// Returns the scenario with the faults that a run has aimed, instead of its profile.
    pub fn with_listed_aims<'a>(&self, aims: impl IntoIterator<Item = &'a Aim>) -> Scenario {
        let mut listed = self.clone();
        (listed.random, listed.fault_selection) = Default::default();
        (aims.into_iter()).for_each(|aim| aim.add_to(&mut listed.plan));
        listed
    }

    /// Generates the faults of each part of the run between `points`. `seed` is the seed after the
    /// last point. Labels get a suffix once the seed has changed, so that they stay unique.
    fn random_faults(&self, profile: &str, points: &[BranchPoint], seed: u64) -> Vec<Fault> {
        let last = BranchPoint::new(u64::MAX, seed);
        let (mut all, mut from_us) = (Vec::new(), 0);
        let (mut previous_seed, mut changes) = (None, 0);
        for part in points.iter().chain([&last]) {
            let seed = part.parent_seed;
            changes += u32::from(previous_seed.replace(seed).is_some_and(|it| it != seed));
            let mut faults = faults_of_seed(self, profile, seed);
            if !points.is_empty() {
                retain_starting_in(&mut faults, from_us..=part.at_us);
            }
            if changes > 0 {
                let suffix = format!("-branch-{changes}");
                faults.iter_mut().for_each(|it| relabel(it, &suffix));
            }
            all.append(&mut faults);
            from_us = part.at_us.saturating_add(1);
        }
        all
    }
}
