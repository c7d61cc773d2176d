//! The checks of programs. `check.rs` explains how to add one.

pub(crate) mod hints;
pub(crate) mod holders;
mod masked_exits;
pub(crate) mod programming_error;
pub(crate) mod properties;
pub(crate) mod recovery;
mod restarts;
mod session_storms;
mod start_date;
mod virtual_threads;

use super::check::Check;
use zabsim_types::run::CheckId;

/// The checks of every execution, including control runs. They know no requirements.
pub(crate) const OF_EXECUTIONS: &[Check] = &[hints::CHECK, start_date::CHECK];

/// The checks of each run of a scenario or a Cargo test, in the order of their findings' classes.
pub(crate) const OF_TESTS: &[Check] = &[
    session_storms::CHECK,
    restarts::CHECK,
    masked_exits::CHECK,
    properties::CHECK,
    holders::CHECK,
    virtual_threads::CHECK,
];

/// Iterates over the name and the description of each kind of property.
pub(crate) fn properties() -> impl Iterator<Item = (&'static str, &'static str)> {
    OF_TESTS.iter().flat_map(|check| check.properties).copied()
}

/// Whether `check` is one of the [`properties`].
pub(crate) fn is_property(check: &CheckId) -> bool {
    properties().any(|(name, _)| name == check.family())
}
