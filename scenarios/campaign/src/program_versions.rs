//! The versions of the programs that a campaign has tested. The journal has them, so that
//! `--resume` does not mix the results of two versions.
//!
//! Workers report what their runs use, which includes modules that only some runs load. Only
//! contents count, and paths below the current directory are relative, so a campaign can resume in
//! a fresh checkout.

use super::spec::{CampaignScenario, parse_scenario};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::path::{Path, PathBuf};
use zabsim_runner::run::commands;
use zabsim_simulator::spec::limits::HostActivity;
use zabsim_simulator::{bytecode_source, file_digest, files_below, machine};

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
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub(super) struct ProgramVersions {
    /// The executables that the commands resolve to, which depend on `PATH`.
    executables: BTreeSet<String>,
    /// The digest of each file. It is `None` for a file that the programs change themselves.
    files: BTreeMap<String, Option<String>>,
    /// The digest of each image, by its reference.
    images: BTreeMap<String, Option<String>>,
}

impl ProgramVersions {
    /// Adds the versions that another run recorded.
    pub(super) fn merge(&mut self, other: &ProgramVersions) {
        self.executables.extend(other.executables.iter().cloned());
        for (all, more) in [
            (&mut self.files, &other.files),
            (&mut self.images, &other.images),
        ] {
            for (name, digest) in more {
                // `None` is the lowest value, so a file that any run changed stays exempt.
                if all.get(name).is_none_or(|known| digest < known) {
                    all.insert(name.clone(), digest.clone());
                }
            }
        }
    }

    /// Returns the current versions of those `uses` that are not recorded yet. Ignores the
    /// campaign's own files, which are in `dir`.
    pub(super) fn unrecorded(
        &self,
        uses: &[Use],
        scenarios: &[CampaignScenario],
        dir: &Path,
    ) -> ProgramVersions {
        let mut new = ProgramVersions::default();
        if uses.is_empty() {
            return new;
        }
        if self.executables.is_empty() {
            new.executables = executables(scenarios);
        }
        let own = dir.canonicalize().unwrap_or_else(|_| dir.into());
        for used in uses {
            match used {
                Use::Read(path) => {
                    let files = files_below(path.as_ref()).into_iter();
                    let names = files
                        .filter(|it| !it.starts_with(&own))
                        .filter_map(source_name);
                    for name in names.filter(|it| !self.files.contains_key(it)) {
                        new.files
                            .entry(name)
                            .or_insert_with_key(|it| file_digest(it.as_ref()));
                    }
                }
                Use::Wrote(path) => _ = new.files.insert(relative(path.as_ref()), None),
                Use::Image(reference) => {
                    let name = relative(reference.as_ref());
                    if !self.images.contains_key(&name) {
                        new.images.insert(name, machine::image_id(reference));
                    }
                }
            }
        }
        new
    }

    /// Names what has changed since the runs used it, or returns `None` if nothing has.
    pub(super) fn changes(&self, scenarios: &[CampaignScenario]) -> Option<String> {
        let files = self
            .files
            .iter()
            .filter(|(path, old)| old.is_some() && **old != file_digest(path.as_ref()));
        let images = self
            .images
            .iter()
            .filter(|(name, old)| **old != machine::image_id(name));
        let replaced = &self.executables - &executables(scenarios);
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

/// Returns the name of the file whose version counts if a run reads `path`, if there is one.
fn source_name(path: PathBuf) -> Option<String> {
    // Bytecode and class archives are caches, which may be built again with other contents.
    let name = relative(&bytecode_source(&path).unwrap_or(path));
    let is_of_machine = MACHINE.iter().any(|it| Path::new(&name).starts_with(it));
    (!name.ends_with(".jsa") && !is_of_machine).then_some(name)
}

fn executables(scenarios: &[CampaignScenario]) -> BTreeSet<String> {
    let scenarios = scenarios.iter().flat_map(parse_scenario);
    let resolved = scenarios.flat_map(|it| it.check_resolved(commands::resolve));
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
