//! Saves and reads `commands.json`, which records the executables that a run started and the
//! environment that selected them. A replay uses the file to start the same executables.

use serde::{Deserialize, Serialize};
use std::path::Path;
use zabsim_format::format::Scenario;
use zabsim_simulator::{ResolvedCommands, pin_commands, resolve_commands};
use zabsim_store::read_bounded;
use zabsim_types::Error;

/// The file's name in the directory of a run.
pub const FILE: &str = "commands.json";

/// The version of the file's format.
const SCHEMA: u32 = 1;

/// The maximum size of a `commands.json` that is read.
const BYTES_MAX: u64 = 16 << 20;

/// The fixed `PATH` that runs used in the versions of zabsim that did not write `commands.json`.
const FORMER_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// The contents of `commands.json`.
#[derive(Serialize, Deserialize)]
struct File {
    schema: u32,
    #[serde(flatten)]
    resolved: ResolvedCommands,
}

/// Finds the executables that the scenario's programs and real servers would start. Its
/// variables must be resolved.
pub fn resolve(scenario: &Scenario) -> Result<ResolvedCommands, Error> {
    resolve_commands(
        &scenario.programs,
        scenario.plan.ensemble.real_servers.as_ref(),
    )
}

/// The file's contents, or `None` if the scenario starts no process.
pub(crate) fn to_json(scenario: &Scenario) -> Option<Vec<u8>> {
    let resolved = resolve(scenario)
        .ok()
        .filter(|resolved| !resolved.commands.is_empty())?;
    serde_json::to_vec_pretty(&File {
        schema: SCHEMA,
        resolved,
    })
    .ok()
}

/// Returns `scenario` with the environment that is recorded in `file`, so that it starts the same
/// executables from any shell. Returns the scenario unchanged if those executables are not on this
/// machine.
pub fn pinned(scenario: &Scenario, file: &Path) -> Scenario {
    let text = read_bounded(file, BYTES_MAX, "list of commands").ok();
    let recorded = text.and_then(|text| serde_json::from_str::<File>(&text).ok());
    let mut recorded = recorded.map(|file| file.resolved).unwrap_or_else(|| {
        let mut former = ResolvedCommands::default();
        former
            .environment
            .insert("PATH".to_string(), FORMER_PATH.to_string());
        former
    });
    let relocation = &scenario.plan.relocation;
    if let Some(path) = recorded.environment.get_mut("PATH") {
        *path = relocation.current_list(path);
    }
    let mut pinned = scenario.clone();
    pin_commands(
        &recorded,
        &mut pinned.programs,
        pinned.plan.ensemble.real_servers.as_mut(),
    );
    let are_present = recorded
        .commands
        .iter()
        .all(|command| relocation.current_path(&command.path).exists());
    match are_present && pinned.check_resolved(resolve).is_ok() {
        true => pinned,
        false => scenario.clone(),
    }
}
