//! Saves and reads `hosts.json`, a record of what the real processes of a run did and which files
//! they read. Comparing it with a replay explains why the run did not reproduce.

pub use crate::engine::divergence::{FILE, explain};

use super::run::Finished;
use zabsim_simulator::divergence::to_json;
use zabsim_simulator::plan::limits::{Capture, Captured};

/// Calls `run` while `capture` records the activity of the simulated hosts. Adds [`FILE`] to the
/// run's files if the run had real processes.
pub fn record(capture: Capture, run: impl FnOnce() -> Finished) -> (Finished, Captured) {
    let (mut finished, mut captured) = capture.host_activity().during(run);
    if let Some(json) = to_json(std::mem::take(&mut captured.host_activity)) {
        finished.left.insert(FILE.to_string(), json);
    }
    (finished, captured)
}
