//! Explains why a run with programs or real servers did not reproduce.
//!
//! A saved run has a `hosts.json` with digests of the files that its hosts read, and with their
//! actions. A replay collects the same data and compares the two.

mod actions;
mod files;

use crate::run::Finished;
use serde::{Deserialize, Serialize};
use std::path::Path;
use zabsim_format::library::read_bounded;
use zabsim_reports::RUN_BYTES_MAX;
use zabsim_simulator::plan::limits::{Capture, Captured, HostAction, HostActivity};

/// The file's name in the directory of a run.
pub const FILE: &str = "hosts.json";

/// The version of the file's format.
const SCHEMA: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Record {
    schema: u32,
    files: files::Versions,
    listings: files::Listings,
    actions: Vec<HostAction>,
}

/// Calls `run` under `capture`, and adds [`FILE`] to the run's files if it had real processes.
pub fn record(capture: Capture, run: impl FnOnce() -> Finished) -> (Finished, Captured) {
    let (mut finished, mut captured) = capture.host_activity().during(run);
    let activity = std::mem::take(&mut captured.host_activity);
    if activity != HostActivity::default() {
        let record = Record {
            schema: SCHEMA,
            files: files::versions(&activity.files),
            listings: activity.listings,
            actions: activity.actions,
        };
        let json = serde_json::to_vec(&record).expect("all keys are strings");
        finished.left.insert(FILE.to_string(), json);
    }
    (finished, captured)
}

/// Compares the activity of a replay with the saved `file`. Returns one line for each changed file,
/// followed by the first differing action. The text is empty if nothing differs, or if the run was
/// saved without `file`.
pub fn explain(file: &Path, replay: &HostActivity) -> String {
    if !file.exists() || *replay == HostActivity::default() {
        return String::new();
    }
    match read(file) {
        Ok(saved) => {
            files::changes(&saved.files, &files::versions(&replay.files))
                + &files::changed_listings(&saved.listings, &replay.listings)
                + &actions::first_difference(&saved.actions, &replay.actions).unwrap_or_default()
        }
        Err(reason) => format!("cannot compare the hosts: {}: {reason}\n", file.display()),
    }
}

fn read(file: &Path) -> Result<Record, String> {
    let text = read_bounded(file, RUN_BYTES_MAX, "record of hosts")?;
    let record: Record = serde_json::from_str(&text).map_err(|error| error.to_string())?;
    match record.schema {
        SCHEMA => Ok(record),
        other => Err(format!(
            "saved with schema {other}; this build reads schema {SCHEMA}"
        )),
    }
}
