//! Saves the files and thread stacks of a failed run's hosts.

pub use crate::internal::host_files::{DIRECTORY, Summary, copy_saved, dump_stacks};

use super::run::Finished;
use crate::internal::host_files as engine;
use std::path::{Path, PathBuf};
use zabsim_simulator::plan::limits::HostDirectories;
use zabsim_types::Time;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

/// Removes the hosts' files that an earlier run left in `dir`. Then copies this run's hosts' files
/// there, unless the run passed as expected. Returns `None` if there was nothing to keep.
///
/// # Errors
/// Fails if [`DIRECTORY`] cannot be replaced. The saved run stays valid, so the caller should
/// report the error as a warning.
pub fn save(
    dir: &Path,
    report: &RunReport,
    hosts: Option<HostDirectories>,
) -> Result<Option<Summary>, String> {
    engine::save(dir, &report.to_engine(), hosts)
}

/// Returns the default time at which to stop a run for inspection. It is one millisecond before the
/// violation, or before the end of the run if there is no violation.
pub fn default_stop(report: &RunReport) -> Time {
    engine::default_stop(&report.to_engine())
}

/// Adds the stacks to the run that is saved in `dir`, if it had a violation and real processes.
/// `run_again` must execute the same run as `finished`. Call [`save`] first.
///
/// Returns the file, or `None` if no process was running or the second execution ended early.
///
/// # Errors
/// Fails if the file cannot be written. The saved run stays valid.
pub fn save_stacks(
    dir: &Path,
    finished: &Finished,
    run_again: impl FnOnce() -> Finished,
) -> Result<Option<PathBuf>, String> {
    engine::save_stacks(dir, &finished.into(), |context| {
        if let Some(debugger) = context.debugger {
            debugger.during(run_again);
        }
    })
}
