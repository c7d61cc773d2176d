//! [proptest](https://docs.rs/proptest) strategies for faults and ensembles. This module needs the
//! feature `proptest`.
//!
//! Mix [`faults`] into your own operations, and proptest shrinks both together.
//! [`zabsim_core::strategy`] has an example.

pub use zabsim_core::strategy::{Fault, Server, faults};

use crate::testing::{Setup, Sim};
use proptest::prelude::Strategy;

/// Runs `test` once for each seed, with a setup and an input that the seed generates.
///
/// Use [`ensembles`] for `setups`, or `Just(zabsim::ensemble(3))`. After a failure, proptest
/// shrinks both, and zabsim reports and saves only the result. The seed reproduces it, so
/// proptest's regressions file is not needed. A search stops at its first failure.
///
/// # Panics
/// In the same cases as [`simulate`](crate::simulate).
#[track_caller]
pub fn check<I, F, Fut>(
    seeds: impl IntoIterator<Item = u64>,
    setups: impl Strategy<Value = Setup>,
    inputs: I,
    test: F,
) where
    I: Strategy<Value: Clone + Sync>,
    F: Fn(Sim, I::Value) -> Fut + Sync,
    Fut: Future<Output = crate::Result> + 'static,
{
    zabsim_core::strategy::check(seeds, setups.prop_map(|setup| setup.0), inputs, test);
}

/// Generates ensembles with 1, 3 or 5 voters, up to one observer, and session timeouts from 2 to
/// 10 s. They shrink to `ensemble(3)`.
pub fn ensembles() -> impl Strategy<Value = Setup> {
    zabsim_core::strategy::ensembles().prop_map(Setup)
}
