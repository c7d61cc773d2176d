//! Saves and reads `commands.json`, which records the executables that a run started and the
//! environment that selected them. A replay uses the file to start the same executables.

pub use crate::engine::run::commands::FILE;

use crate::engine::run::commands as engine;
use std::path::Path;
use zabsim_format::format::Scenario;
use zabsim_simulator::{ResolvedCommands, SetupError};
use zabsim_types::internal::released::{Released, expect_exactly};

/// Finds the executables that the scenario's programs and real servers would start.
pub fn resolve(scenario: &Scenario) -> Result<ResolvedCommands, SetupError> {
    engine::resolve(&scenario.to_engine())
}

/// Returns `scenario` with the environment that is recorded in `file`, so that it starts the same
/// executables from any shell. Returns the scenario unchanged if those executables are not on this
/// machine.
pub fn pinned(scenario: &Scenario, file: &Path) -> Scenario {
    expect_exactly(&engine::pinned(&scenario.to_engine(), file))
}
