//! Executes a run with everything that a report needs, and saves it.

use super::run::Finished;
use super::{divergence, host_files, location, saved_recording};
use std::path::{Path, PathBuf};
use zabsim_driver::SetError;
use zabsim_format::format::Scenario;
use zabsim_simulator::RunContext;
use zabsim_simulator::spec::limits::Capture;
use zabsim_types::Error;

/// Executes a run of `scenario` that captures what [`save`] needs, in addition to `capture`. `run`
/// receives whether it must keep a recording.
pub fn record(
    scenario: &Scenario,
    mut capture: Capture,
    run: impl Fn(bool, RunContext) -> Finished,
) -> Finished {
    let records = saved_recording::is_needed(scenario);
    if records {
        capture = saved_recording::bounded(capture);
    }
    divergence::record(capture.host_directories(), |context| run(records, context))
}

/// The optional parts of a saved run.
#[derive(Default)]
pub struct Kept {
    /// The files of the hosts, if the run keeps any.
    pub host_files: Option<host_files::Summary>,
    /// The file with the stacks of the programs, if there is one.
    pub stacks: Option<PathBuf>,
    /// The reasons why parts are missing.
    pub warnings: Vec<String>,
}

/// Saves a run from [`record`] to `dir`, with the files and stacks of its hosts, and the
/// location of its bug.
pub fn save(finished: &mut Finished, dir: &Path) -> Result<Kept, Error> {
    // A saved run is checked again when it is opened, and would then get a verdict.
    if let Some(problem) = finished.report.machine_problem() {
        return Err(SetError::Machine(problem.into()).into());
    }
    saved_recording::add(finished);
    finished.note_remaining_credentials();
    finished.save(dir).map_err(|error| error.to_string())?;
    let (hosts, mut kept) = (finished.captured.host_directories.take(), Kept::default());
    let stacks = host_files::save(dir, &finished.report, hosts.clone()).and_then(|files| {
        kept.host_files = files;
        host_files::save_stacks(dir, &finished.report, hosts)
    });
    match stacks {
        Ok(stacks) => kept.stacks = stacks,
        Err(reason) => kept.warnings.push(reason.to_string()),
    }
    kept.warnings.extend(
        location::save(finished, dir)
            .err()
            .map(|error| error.to_string()),
    );
    kept.warnings.extend(
        kept.host_files
            .as_ref()
            .and_then(|files| files.warning.clone()),
    );
    Ok(kept)
}
