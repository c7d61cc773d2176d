//! Saves the files and thread stacks of a failed run's hosts.

pub use crate::engine::host_files::{DIRECTORY, Summary, copy_saved};

use super::run::Finished;
use crate::engine::host_files as engine;
use std::path::{Path, PathBuf};
use zabsim_simulator::debugging as released;
use zabsim_simulator::internal::debugger::{Debugger, HostState, StoppedRun};
use zabsim_simulator::internal::stopped_run_to_engine;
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

/// Returns the stacks of the host named `only`, or of all hosts for `None`. This kills their
/// processes, so the caller must abandon the run.
pub fn dump_stacks(run: &mut dyn released::StoppedRun, only: Option<&str>) -> String {
    engine::dump_stacks(&mut stopped_run_to_engine(run), only)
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
    let finished: crate::engine::run::Finished = finished.into();
    if !finished.generated.has_processes() || !engine::stacks::needs_stacks(&finished.report) {
        return Ok(None);
    }
    let (sender, receiver) = std::sync::mpsc::channel();
    let on_stop = move |run: &mut dyn StoppedRun| {
        let is_up = |state| !matches!(state, HostState::Down | HostState::Exiting);
        if run.hosts().into_iter().any(|(_, state)| is_up(state)) {
            let _ = sender.send((run.inputs().to_vec(), engine::dump_stacks(run, None)));
        }
        None
    };
    Debugger::new(engine::default_stop(&finished.report), Box::new(on_stop)).during(run_again);
    let Ok((inputs, mut stacks)) = receiver.try_recv() else {
        return Ok(None);
    };
    if (finished.inputs.as_ref()).is_some_and(|saved| !saved.inputs.starts_with(&inputs)) {
        let warning = "warning: these stacks are from a second execution, which differed from the \
                       saved run\n\n";
        stacks.insert_str(0, warning);
    }
    engine::stacks::add_file(dir, &stacks).map(Some)
}
