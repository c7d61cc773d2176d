//! Reads the recorded inputs of a saved run.

pub use crate::engine::run::inputs::FILE;

use std::path::Path;
use zabsim_simulator::RecordedInputs;
use zabsim_types::internal::released::exactly;

/// Reads an input file. Fails unless it has `count` inputs, the number in the run's report.
pub fn read(file: &Path, count: u64) -> Result<RecordedInputs, String> {
    let inputs = crate::engine::run::inputs::read(file, count)?;
    exactly(&inputs).map_err(|error| format!("{}: {error}", file.display()))
}
