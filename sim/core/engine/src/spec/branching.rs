//! Lets runs with different seeds share their beginning.
//!
//! A *branch point* is a time at which a run changes its seed. Runs that agree in everything before
//! a branch point are identical up to it, so they can continue from one checkpoint. A *warm-up* is
//! a fault-free period before the scenario proper, and ends in a branch point.

use serde::{Deserialize, Serialize};
use zabsim_types::seed_cycles;

/// The number of consecutive seeds that share a warm-up, unless the plan sets its seed.
pub const SEEDS_PER_WARM_UP: u64 = 256;

/// The default length of a warm-up in a run without programs, in microseconds.
const WARM_UP_US: u64 = 10_000_000;

/// The seeds that a run uses before its own.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Branching {
    /// The warm-up, or `None` for a cold run, whose faults start with its processes.
    pub warm_up: Option<WarmUp>,
    /// The branch points after the warm-up, in order of time.
    pub points: Vec<BranchPoint>,
}

/// A fault-free period in which the system starts. The times of faults count from its end.
///
/// In a run without programs, the clients start at its end, and the times of operations also count
/// from then. During the warm-up, additional clients send requests to real servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WarmUp {
    /// The seed of the warm-up. `None` derives it from the run's seed; see
    /// [`Branching::for_seed`].
    pub seed: Option<u64>,
    /// The length in microseconds, counted from when all programs are ready. `None` means 0 in a
    /// run with programs, and otherwise 10 seconds.
    pub duration_us: Option<u64>,
}

/// A time at which a run changes its seed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BranchPoint {
    /// The time in microseconds since the faults began. Events at exactly this time precede the
    /// change.
    pub at_us: u64,
    /// The seed before this point. After it, the run uses the next branch point's parent seed, or
    /// its own seed if this is the last point.
    pub parent_seed: u64,
}

impl BranchPoint {
    /// Creates a branch point for a run that uses `parent_seed` until `at_us`.
    pub fn new(at_us: u64, parent_seed: u64) -> BranchPoint {
        BranchPoint { at_us, parent_seed }
    }
}

impl WarmUp {
    /// Returns the length in microseconds.
    pub fn length_us(&self, has_programs: bool) -> u64 {
        let default_us = if has_programs { 0 } else { WARM_UP_US };
        self.duration_us.unwrap_or(default_us)
    }

    /// Returns the time until the warm-up ends, in microseconds. It counts from when all programs
    /// are ready, or from the start of a run without programs.
    #[doc(hidden)]
    pub fn delay_us(&self, has_programs: bool) -> u64 {
        // With programs, a warm-up lasts at least one microsecond. Otherwise `Event::EndWarmUp`
        // would share its time with other events of the programs. Those events would precede
        // `EndWarmUp` in the original run, but follow it in a replay.
        self.length_us(has_programs).max(u64::from(has_programs))
    }
}

impl Branching {
    /// Whether the run uses only its own seed.
    pub fn is_empty(&self) -> bool {
        self.warm_up.is_none() && self.points.is_empty()
    }

    /// Returns the seed that the run with `seed` uses before its first branch point.
    #[doc(hidden)]
    pub fn first_seed(&self, seed: u64) -> u64 {
        self.points.first().map_or(seed, |point| point.parent_seed)
    }

    /// Decides the warm-up of the run with `seed`, unless the warm-up's seed is already set.
    ///
    /// [`SEEDS_PER_WARM_UP`] consecutive seeds get the same warm-up, except that one in
    /// [`super::SEEDS_PER_COLD_RUN`] gets none. For a run with branch points, the `parent_seed` of the
    /// first point decides instead of `seed`.
    pub fn for_seed(mut self, seed: u64) -> Branching {
        let seed = self.first_seed(seed);
        if let Some(warm_up) = self.warm_up.as_mut().filter(|it| it.seed.is_none()) {
            warm_up.seed = Some(seed / SEEDS_PER_WARM_UP);
            if seed_cycles::is_cold(seed) {
                self.warm_up = None;
            }
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a warm-up whose seed is derived from the run's seed.
    fn automatic() -> Branching {
        Branching {
            warm_up: Some(WarmUp::default()),
            points: Vec::new(),
        }
    }

    #[test]
    fn blocks_of_seeds_share_a_warm_up_and_some_seeds_have_none() {
        let warm_up = |seed| automatic().for_seed(seed).warm_up.map(|it| it.seed);
        assert_eq!(warm_up(1), Some(Some(0)));
        assert_eq!(warm_up(255), Some(Some(0)));
        assert_eq!(warm_up(256), Some(Some(1)));
        let cold: Vec<u64> = (1..100).filter(|seed| warm_up(*seed).is_none()).collect();
        assert_eq!(cold, [2, 33, 64, 95]);
        assert_eq!(automatic().for_seed(1).for_seed(2), automatic().for_seed(1));
    }
}
