//! The features that a seed's remainders select.
//!
//! The lengths of the cycles have no common factor, so consecutive seeds meet every combination of
//! features. The default seed, 1, shows a program undisturbed. Changing a rule changes the runs of
//! seeds.

/// One seed in this many has no random preemptions.
const SEEDS_PER_UNDISTURBED_RUN: u64 = 4;

/// The number of values of `PYTHONHASHSEED` that a host has in a block of seeds.
const HASH_SEEDS_PER_BLOCK: u64 = 5;

/// One seed in this many never ends early.
const SEEDS_PER_COMPLETE_RUN: u64 = 7;

/// One seed in this many loads its classes lazily.
const SEEDS_PER_LAZY_RUN: u64 = 9;

/// The number of consecutive seeds that each favor other kinds of aimed faults.
pub const SEEDS_PER_FAULT_CYCLE: u64 = 11;

/// One seed in this many gets a *cold run*, which has no warm-up, so that faults also occur during
/// startup. This rule does not apply if the plan sets the warm-up's seed. The number is prime, so
/// cold runs are spread over all shards of a campaign.
pub const SEEDS_PER_COLD_RUN: u64 = 31;

/// A block of this many consecutive seeds shares its values of `PYTHONHASHSEED`.
const SEEDS_PER_BLOCK: u64 = 1_024;

/// Whether the run preempts threads at random.
pub fn preempts(seed: u64) -> bool {
    seed % SEEDS_PER_UNDISTURBED_RUN != 1
}

/// Returns the seed from which the run derives `PYTHONHASHSEED`.
pub fn hash_seed(seed: u64) -> u64 {
    seed - seed % SEEDS_PER_BLOCK + seed % HASH_SEEDS_PER_BLOCK
}

/// Whether the run may end once its failure is certain. Some runs continue, so that a known failure
/// in every run of a campaign does not hide a later one.
pub fn may_end_early(seed: u64) -> bool {
    !seed.is_multiple_of(SEEDS_PER_COMPLETE_RUN)
}

/// Whether the run may preload the classes of its JVMs. Otherwise it has its own order of `Set.of`.
/// The default seed does not preload, because a single run gains nothing from an image.
pub fn preloads(seed: u64) -> bool {
    seed % SEEDS_PER_LAZY_RUN != 1
}

/// Returns the index of the theme of the run's aimed faults.
pub fn fault_theme(seed: u64) -> usize {
    (seed % SEEDS_PER_FAULT_CYCLE) as usize
}

/// Whether the run also tests that a standby takes over from a holder that stays down. The
/// remainder is low, so that a test with few seeds has such a run.
pub fn requires_takeover(seed: u64) -> bool {
    seed % SEEDS_PER_FAULT_CYCLE == 3
}

/// Whether the run omits its warm-up. The remainder is low, so that even a short campaign has a
/// cold run.
pub fn is_cold(seed: u64) -> bool {
    seed % SEEDS_PER_COLD_RUN == 2
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn consecutive_seeds_meet_every_combination_of_features() {
        let features = |seed| {
            let flags = [preempts, may_end_early, preloads, is_cold].map(|rule| rule(seed));
            (flags, fault_theme(seed), hash_seed(seed) % SEEDS_PER_BLOCK)
        };
        let combinations = BTreeSet::from_iter((0..4 * 5 * 7 * 9 * 11 * 31).map(features));
        assert_eq!(combinations.len(), 16 * 11 * 5);
        assert_eq!(features(1), ([false, true, false, false], 1, 1));
    }
}
