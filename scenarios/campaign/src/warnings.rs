//! Stores a campaign's warnings in `warnings.json`, from which its summary and its HTML report show
//! them. The journal does not have the warnings of single runs, so `--resume` and `merge` take
//! those from this file.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;
use zabsim_format::internal::library::read_bounded;
use zabsim_support::atomic_file::replace;
use zabsim_support::internal::require_contained;
use zabsim_types::visible::visible_json;

pub(super) const FILE: &str = "warnings.json";

/// The maximum size of the file, in bytes.
const BYTES_MAX: u64 = 64 << 20;

/// The maximum number of stored warnings about single runs.
const RUNS_MAX: usize = 100;

/// The warnings of a campaign.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Warnings {
    /// The warnings about what all runs of a scenario left untested.
    untested: Vec<String>,
    /// The scenarios that tested nothing, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untested_scenarios: Vec<String>,
    /// The hints and host warnings, each with the scenario and seed of a run that had it.
    runs: BTreeSet<String>,
}

impl Warnings {
    /// Reads the warnings of the campaign in `dir`. A campaign without the file has none.
    pub fn read(dir: &Path) -> Result<Warnings, String> {
        require_contained(dir, &[FILE])?;
        let file = dir.join(FILE);
        if !file.exists() {
            return Ok(Warnings::default());
        }
        let text = read_bounded(&file, BYTES_MAX, "list of warnings");
        let parsed = text.and_then(|text| serde_json::from_str(&text).map_err(|it| it.to_string()));
        parsed.map_err(|reason| format!("{}: {reason}\nhint: delete this file", file.display()))
    }

    /// Returns the given warnings, with those about single runs of the campaigns in `dirs`.
    pub(super) fn combine<'a>(
        (untested, untested_scenarios): (Vec<String>, Vec<String>),
        dirs: impl IntoIterator<Item = &'a Path>,
    ) -> Result<Warnings, String> {
        let mut warnings = Warnings {
            untested,
            untested_scenarios,
            runs: BTreeSet::new(),
        };
        for dir in dirs {
            warnings.add_runs(Warnings::read(dir)?.runs);
        }
        Ok(warnings)
    }

    /// Adds warnings about single runs.
    pub(super) fn add_runs(&mut self, warnings: impl IntoIterator<Item = String>) {
        self.runs.extend(warnings);
        while self.runs.len() > RUNS_MAX {
            self.runs.pop_last();
        }
    }

    /// Writes the file in `dir`, unless there never were any warnings.
    pub(super) fn write(&self, dir: &Path) -> Result<(), String> {
        let file = dir.join(FILE);
        if self.messages().is_empty() && !file.exists() {
            return Ok(());
        }
        let json = serde_json::to_string_pretty(self).map_err(|error| error.to_string())?;
        replace(&file, &(visible_json(&json) + "\n"))
    }

    /// Returns all warnings. Each may have several lines.
    pub fn messages(&self) -> Vec<String> {
        self.untested_scenarios
            .iter()
            .chain(&self.untested)
            .chain(&self.runs)
            .cloned()
            .collect()
    }
}
