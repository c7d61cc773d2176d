//! Records the versions of the programs that a campaign has tested in `programs.json`, so that
//! `--resume` does not mix the results of two versions.
//!
//! Workers report what their runs use, which includes modules that only some runs load. Only
//! contents count, and paths below the current directory are relative, so a campaign can resume in
//! a fresh checkout.

use super::insights::{read, write};
use super::spec::{CampaignSpec, parse_scenario};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::path::{Path, PathBuf};
use zabsim_runner::internal::run::commands;
use zabsim_simulator::internal::spec::limits::HostActivity;
use zabsim_simulator::internal::{bytecode_source, file_digest, files_below, machine};

pub(super) const FILE: &str = "programs.json";

/// The directories that describe the machine, which a rescheduled job does not keep.
const MACHINE: [&str; 6] = ["/dev", "/etc", "/proc", "/run", "/sys", "/var/run"];

/// The maximum number of changes that a message names.
const LISTED_MAX: usize = 10;

/// A run's use of something outside its scenario.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(super) enum Use {
    /// The run read this file, or copied this directory.
    Read(String),
    Wrote(String),
    Image(String),
}

/// Lists the uses of a run that this process has executed.
pub(super) fn uses(activity: &HostActivity) -> impl Iterator<Item = Use> {
    let text = |path: &PathBuf| path.to_string_lossy().into_owned();
    let read = activity.files.iter().map(text).map(Use::Read);
    let written = activity.written.iter().map(text).map(Use::Wrote);
    written
        .chain(read)
        .chain(machine::opened_images().into_iter().map(Use::Image))
}

/// The first version of everything that the campaign's runs have used.
#[derive(PartialEq, Default, Serialize, Deserialize)]
pub(super) struct ProgramVersions {
    /// The executables that the commands resolve to, which depend on `PATH`.
    executables: BTreeSet<String>,
    /// The digest of each file. It is `None` for a file that the programs change themselves.
    files: BTreeMap<String, Option<String>>,
    /// The digest of each image, by its reference.
    images: BTreeMap<String, Option<String>>,
}

impl ProgramVersions {
    /// Reads the versions of the campaign in `dir`. There are none before its first run.
    pub(super) fn read(dir: &Path) -> Result<ProgramVersions, String> {
        read(dir, FILE)
    }

    /// Adds the current versions of `uses`, and updates the file in `dir`.
    pub(super) fn add(
        &mut self,
        uses: &[Use],
        spec: &CampaignSpec,
        dir: &Path,
    ) -> Result<(), String> {
        if uses.is_empty() {
            return Ok(());
        }
        if self.executables.is_empty() {
            self.executables = executables(spec);
        }
        let own = dir.canonicalize().unwrap_or_else(|_| dir.into());
        for used in uses {
            match used {
                Use::Read(path) => {
                    let files = files_below(path.as_ref()).into_iter();
                    files
                        .filter(|it| !it.starts_with(&own))
                        .for_each(|it| self.add_file(it));
                }
                Use::Wrote(path) => _ = self.files.insert(relative(path.as_ref()), None),
                Use::Image(reference) => {
                    self.images
                        .entry(relative(reference.as_ref()))
                        .or_insert_with(|| machine::image_id(reference));
                }
            }
        }
        write(dir, FILE, self)
    }

    fn add_file(&mut self, path: PathBuf) {
        // Bytecode and class archives are caches, which may be built again with other contents.
        let name = relative(&bytecode_source(&path).unwrap_or(path));
        if !name.ends_with(".jsa") && !MACHINE.iter().any(|it| Path::new(&name).starts_with(it)) {
            self.files
                .entry(name)
                .or_insert_with_key(|it| file_digest(it.as_ref()));
        }
    }

    /// Names what has changed since the runs used it, or returns `None` if nothing has.
    pub(super) fn changes(&self, spec: &CampaignSpec) -> Option<String> {
        let files = self
            .files
            .iter()
            .filter(|(path, old)| old.is_some() && **old != file_digest(path.as_ref()));
        let images = self
            .images
            .iter()
            .filter(|(name, old)| **old != machine::image_id(name));
        let replaced = &self.executables - &executables(spec);
        let changed =
            BTreeSet::from_iter(files.chain(images).map(|(name, _)| name).chain(&replaced));
        let mut names = Vec::from_iter(changed.iter().take(LISTED_MAX).map(|it| format!("{it:?}")));
        if changed.len() > LISTED_MAX {
            names.push(format!("and {} more", changed.len() - LISTED_MAX));
        }
        (!names.is_empty()).then(|| {
            format!(
                "the programs have changed since the campaign started: {}",
                names.join(", ")
            )
        })
    }
}

fn executables(spec: &CampaignSpec) -> BTreeSet<String> {
    let scenarios = spec.scenarios.iter().flat_map(parse_scenario);
    let resolved = scenarios.flat_map(|it| commands::resolve(&it));
    resolved
        .flat_map(|it| it.commands)
        .map(|it| relative(&it.path))
        .collect()
}

/// Returns `path`, relative to the current directory if it is below that.
fn relative(path: &Path) -> String {
    let here = env::current_dir().ok().filter(|it| it.parent().is_some());
    match here.and_then(|it| path.strip_prefix(it).ok()) {
        Some(rest) => format!("./{}", rest.display()),
        None => path.display().to_string(),
    }
}
