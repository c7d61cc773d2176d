//! Writes and removes output files. zabsim replaces only what it wrote.
//!
//! `ownership` decides whether an existing file may be replaced, and every function here asks it.
//! A command also calls [`require_replaceable`] before its work starts. A file carries its mark in
//! its contents (`signatures`), or in the manifest of its directory (`manifest`).

mod atomic;
mod manifest;
mod ownership;
mod signatures;

pub use atomic::{replace_atomically, temporary_path};
pub use manifest::MANIFEST;
pub use ownership::Refusal;
pub use signatures::Kind;

use manifest::Manifest;
use std::fs;
use std::path::{Path, PathBuf};
use zabsim_types::{Error, error, write_error};

/// Fails unless `file` is missing, or is an output of this kind that zabsim may replace.
pub fn require_replaceable(file: &Path, kind: Kind) -> Result<(), Refusal> {
    ownership::decide(file, Some(kind), &Manifest::read(parent(file)))
}

/// Like [`require_replaceable`], for a file that only `--force` replaces. `alternative` completes
/// the hint "choose another".
pub fn require_new(file: &Path, kind: Kind, force: bool, alternative: &str) -> Result<(), Error> {
    require_replaceable(file, kind)?;
    match exists(file) && !force {
        true => Err(error!("{} already exists", file.display())
            .hint(format!("choose another {alternative}, or pass --force"))),
        false => Ok(()),
    }
}

/// Fails unless `directory` is missing, or has only files that zabsim may replace, at any depth.
pub fn require_replaceable_tree(directory: &Path) -> Result<(), Refusal> {
    let mut decisions = decide_tree(directory, None).into_iter();
    decisions.try_for_each(|decision| decision.map(drop))
}

/// Whether anything has this path, including a symbolic link without a target.
pub fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Writes `file` atomically, unless [`require_replaceable`] refuses that.
pub fn write(file: &Path, kind: Kind, contents: impl AsRef<[u8]>) -> Result<(), Error> {
    write_with(file, kind, |temporary| fill(temporary, contents.as_ref()))
}

/// Like [`write()`], with a function that creates the file at a temporary path.
pub fn write_with(
    file: &Path,
    kind: Kind,
    create: impl FnOnce(&Path) -> Result<(), Error>,
) -> Result<(), Error> {
    require_replaceable(file, kind)?;
    replace_atomically(file, |temporary| {
        create(temporary)?;
        // The manifest changes first, so that it covers the file wherever the process is killed.
        match kind {
            Kind::Part => manifest::add(file, temporary),
            _ => Ok(()),
        }
    })
}

/// Writes `file` atomically if it does not [exist](exists). Suits a file whose name is a hash of
/// its contents.
pub fn write_if_missing(file: &Path, contents: impl AsRef<[u8]>) -> Result<(), Error> {
    match exists(file) {
        true => Ok(()),
        false => replace_atomically(file, |temporary| fill(temporary, contents.as_ref())),
    }
}

/// Marks a [`Kind::Part`] that the caller has just written.
pub fn mark(file: &Path) -> Result<(), Error> {
    manifest::add(file, file)
}

/// Removes `file` if zabsim may replace it. A file that remains is no error.
pub fn remove(file: &Path, kind: Kind) {
    if require_replaceable(file, kind).is_ok() {
        let _ = fs::remove_file(file);
    }
}

/// Removes the files below `directory` that zabsim may replace, and the directories that this
/// empties. Other files remain.
pub fn remove_tree(directory: &Path) {
    let (mut removable, mut kept) = (Vec::new(), Vec::new());
    for decision in decide_tree(directory, None) {
        match decision {
            Ok(file) => removable.push(file),
            Err(refusal) => kept.push(refusal.path),
        }
    }
    for file in removable {
        // An edited file would look like the output of an earlier release without its manifest.
        let is_needed =
            file.ends_with(MANIFEST) && kept.iter().any(|other| parent(other) == parent(&file));
        if !is_needed && fs::remove_file(&file).is_ok() {
            let parents = file.ancestors().skip(1);
            let mut parents = parents.take_while(|path| path.starts_with(directory));
            let _ = parents.try_for_each(fs::remove_dir);
        }
    }
}

/// Returns each file below `directory`, or the reason to keep it. `inherited` is the manifest of a
/// parent that also lists the files in its subdirectories.
fn decide_tree(directory: &Path, inherited: Option<&Manifest>) -> Vec<Result<PathBuf, Refusal>> {
    match directory.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => {}
        Ok(_) => return vec![Err(Refusal::of_non_directory(directory))],
        Err(_) => return Vec::new(),
    }
    let own = inherited.is_none().then(|| Manifest::read(directory));
    let manifest = inherited.or(own.as_ref()).expect("one of them is set");
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.sort();
    let mut decisions = Vec::new();
    for path in paths {
        if path.is_dir() && !path.is_symlink() {
            let covering = manifest.covers_subdirectories().then_some(manifest);
            decisions.extend(decide_tree(&path, covering));
        } else {
            decisions.push(ownership::decide(&path, None, manifest).map(|()| path));
        }
    }
    decisions
}

fn fill(file: &Path, contents: &[u8]) -> Result<(), Error> {
    fs::write(file, contents).map_err(|error| write_error::describe(&error))
}

fn parent(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}
