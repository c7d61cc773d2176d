//! Lets a saved run with programs or real servers replay in another checkout.
//!
//! A program's paths, modification times and bytecode caches affect its run. A saved run therefore
//! records them as its [`Origin`]. A replay finds the current checkout, and shows its files to the
//! programs as a [`Relocation`] describes. That also hides the old checkout, if it still exists.
//! Runs that are not replays see the real paths.

pub(crate) mod bytecode;
mod checkout;
mod machine;

#[doc(hidden)]
pub use bytecode::FILE as BYTECODE_FILE;

use crate::divergence::files::{Version, versions};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs};
use zabsim_engine::spec::Relocation;
use zabsim_engine::spec::limits::HostActivity;
use zabsim_types::{Error, error};

/// The name of the file, in a saved run's directory, that stores the [`Origin`].
pub const FILE: &str = "origin.json";

/// The version of the file's format.
const SCHEMA: u32 = 1;

/// The machine and the checkout in which a run was saved.
#[derive(Serialize, Deserialize)]
pub struct Origin {
    schema: u32,
    /// The properties of the machine that programs can observe.
    machine: machine::Properties,
    /// The real user and group IDs.
    owner: Option<(u32, u32)>,
    /// The value of `{here}`.
    here: PathBuf,
    /// The Git work tree that contains `here`, or else `here` itself.
    checkout: PathBuf,
    /// The other entries of the user's home directory that the run read from, such as `.m2`.
    home_entries: BTreeSet<PathBuf>,
    /// The files of the checkout that the run read, except for `bytecode`.
    files: BTreeMap<PathBuf, SavedFile>,
    bytecode: bytecode::Index,
}

#[derive(Serialize, Deserialize)]
struct SavedFile {
    /// The XXH3 digest of the contents, in hexadecimal.
    xxh3: String,
    /// The modification time, in nanoseconds since 1970.
    modified_ns: u64,
}

fn modified_ns(path: &Path) -> Option<u64> {
    let time = fs::metadata(path).ok()?.modified().ok()?;
    let since_epoch = time.duration_since(std::time::UNIX_EPOCH).ok()?;
    since_epoch.as_nanos().try_into().ok()
}

/// Returns the names and contents of the files that record the origin of a run. Adds the sources of
/// the checkout's bytecode to `activity`, because the run depends on them without reading them.
pub fn record(activity: &mut HostActivity) -> Vec<(String, Vec<u8>)> {
    let here = env::current_dir().unwrap_or_default();
    // The root directory is no project, and cannot move.
    if *activity == HostActivity::default() || here.parent().is_none() {
        return Vec::new();
    }
    let checkout = checkout::containing(&here).to_owned();
    let (mut own, others): (BTreeSet<_>, BTreeSet<_>) =
        (activity.files.iter().cloned()).partition(|path| path.starts_with(&checkout));
    let (bytecode, contents) = bytecode::pack(&own);
    own.retain(|path| !bytecode.contains_key(path));
    own.extend(bytecode.keys().filter_map(|path| bytecode::source(path)));
    activity.files.extend(own.iter().cloned());
    let files = versions(&own).into_iter().filter_map(|(path, version)| {
        let (xxh3, modified_ns) = (version.xxh3, modified_ns(path.as_ref())?);
        Some((path.into(), SavedFile { xxh3, modified_ns }))
    });
    let origin = Origin {
        schema: SCHEMA,
        machine: machine::properties(),
        owner: machine::owner(),
        home_entries: checkout::home_entries(&others, &checkout),
        files: files.collect(),
        here,
        checkout,
        bytecode,
    };
    // JSON cannot store a path that is not UTF-8.
    let Ok(json) = serde_json::to_vec_pretty(&origin) else {
        return Vec::new();
    };
    let mut files = vec![(FILE.into(), json), (bytecode::FILE.into(), contents)];
    files.retain(|(_, bytes)| !bytes.is_empty());
    files
}

impl Origin {
    /// Parses the contents of [`FILE`].
    pub fn parse(json: &str) -> Result<Origin, Error> {
        let origin: Origin = serde_json::from_str(json).map_err(|error| error.to_string())?;
        let is_valid = origin.here.starts_with(&origin.checkout)
            && (origin.home_entries.iter().chain([&origin.checkout]))
                .all(|path| path.is_absolute() && path.parent().is_some());
        match origin.schema {
            SCHEMA if is_valid => Ok(origin),
            SCHEMA => Err("invalid directories".into()),
            schema => Err(error!(
                "saved with schema {schema}; this build reads schema {SCHEMA}"
            )),
        }
    }

    /// Iterates over the paths of the Python caches that the saved run has.
    #[doc(hidden)]
    pub fn bytecode_caches(&self) -> impl Iterator<Item = &Path> {
        self.bytecode.keys().map(PathBuf::as_path)
    }

    /// Compares the origin with this machine. `run` is the absolute path of the saved run.
    ///
    /// # Errors
    /// If a symbolic link would make the replay use a file of the old checkout.
    pub fn relocate(&self, run: &Path) -> Result<Relocation, Error> {
        let mut relocation = Relocation {
            checkout: Some(self.checkout.clone()),
            moves: checkout::moves(self, run),
            owner: self.owner,
            bytecode_file: run.join(bytecode::FILE),
            mismatches: machine::mismatches(&self.machine, &machine::properties()),
            ..Relocation::default()
        };
        // Unless a checkout was found, `{here}` keeps its usual meaning.
        if (self.files.keys()).any(|path| relocation.current_path(path).exists()) {
            relocation.saved_here = Some(self.here.clone());
        }
        let mut unchanged = BTreeSet::new();
        for (path, saved) in &self.files {
            let current = relocation.current_path(path);
            if let Ok(target) = current.canonicalize()
                && relocation.current_path(&target) != target
            {
                return Err(error!(
                    "{current:?} leads to {target:?}, in the checkout that saved the run"
                )
                .hint("point the symbolic link at this checkout"));
            }
            // A changed file keeps its real time, so that no cache of the old contents is valid.
            if Version::of(&current).is_some_and(|version| version.xxh3 == saved.xxh3) {
                unchanged.insert(path);
                if modified_ns(&current) != Some(saved.modified_ns) {
                    (relocation.modified_ns).insert(path.clone(), saved.modified_ns);
                }
            }
        }
        if relocation.bytecode_file.exists() {
            relocation.bytecode.clone_from(&self.bytecode);
        } else if !self.bytecode.is_empty() {
            relocation.mismatches += "bytecode.bin is missing, so Python lacks the caches of the run\n\
                hint: copy that file from the machine that saved the run\n";
        }
        (relocation.bytecode)
            .retain(|path, _| bytecode::source(path).is_some_and(|it| unchanged.contains(&it)));
        Ok(relocation)
    }
}
