//! Hand-written scenarios that reach rare states, from which generated scenarios can start.

use super::scenario::Scenario;
use crate::engine::situations as engine;
use std::sync::LazyLock;
use zabsim_types::internal::released::{Released, expect_exactly};

/// Returns all situations, sorted by name.
pub fn all() -> &'static [Scenario] {
    static ALL: LazyLock<Vec<Scenario>> =
        LazyLock::new(|| engine::all().iter().map(expect_exactly).collect());
    &ALL
}

/// Returns how many of 1,000 seeds that are not focused start with `situation`.
pub fn share(situation: &Scenario) -> u32 {
    engine::share(&situation.to_engine())
}

/// Returns the scenario for `seed` if that seed starts from a situation, and otherwise `None`.
pub fn sample(scenario: &Scenario, seed: u64) -> Option<Scenario> {
    expect_exactly(&engine::sample(&scenario.to_engine(), seed))
}
