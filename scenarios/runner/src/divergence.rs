//! Saves and reads `hosts.json`, a record of what the real processes of a run did and which files
//! they read. Comparing it with a replay explains why the run did not reproduce.

use crate::run::Finished;
use std::path::Path;
use zabsim_reports::RUN_BYTES_MAX;
use zabsim_simulator::RunContext;
use zabsim_simulator::divergence::{compare_relocated, to_json};
use zabsim_simulator::origin::{self, Origin};
use zabsim_simulator::spec::Relocation;
use zabsim_simulator::spec::limits::{Capture, HostActivity};
use zabsim_store::read_bounded;
use zabsim_types::{Error, error};

pub use zabsim_simulator::divergence::FILE;

/// Calls `run` with a context in which `capture` also records the activity of the simulated hosts.
/// Adds [`FILE`] and the origin to the run's files if the run had real processes.
pub fn record(capture: Capture, run: impl FnOnce(RunContext) -> Finished) -> Finished {
    let mut finished = run(RunContext::default().capturing(capture.host_activity()));
    let origin = origin::record(&mut finished.captured.host_activity);
    finished.files.extend(origin);
    if let Some(json) = to_json(std::mem::take(&mut finished.captured.host_activity)) {
        finished.files.insert(FILE.to_string(), json);
    }
    finished
}

/// Compares this machine with the origin of the run whose report is `report_file`. A run that was
/// saved without its origin is not relocated.
pub fn relocation(report_file: &Path) -> Result<Relocation, Error> {
    let Ok(file) = report_file.with_file_name(origin::FILE).canonicalize() else {
        return Ok(Relocation::default());
    };
    read_bounded(&file, RUN_BYTES_MAX, "origin of a run")
        .and_then(|json| Origin::parse(&json))
        .map_err(|reason| reason.within(file.display()))?
        .relocate(file.parent().unwrap_or(&file))
}

/// Describes how the activity of a replay differs from the saved `file`. The text is empty if
/// nothing differs, or if the run was saved without `file`.
pub fn explain(file: &Path, replay: &HostActivity) -> String {
    explain_relocated(file, replay, &Relocation::default())
}

/// Like [`explain`], for a replay with `relocation`.
pub fn explain_relocated(file: &Path, replay: &HostActivity, relocation: &Relocation) -> String {
    if !file.exists() || *replay == HostActivity::default() {
        return String::new();
    }
    read_bounded(file, RUN_BYTES_MAX, "record of hosts")
        .and_then(|saved| {
            compare_relocated(&saved, replay, relocation).map_err(|error| error!("{error}"))
        })
        .unwrap_or_else(|reason| {
            format!("cannot compare the hosts: {}: {reason}\n", file.display())
        })
}
