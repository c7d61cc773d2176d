//! Finds the directories of this machine that correspond to those of a saved run.

use super::Origin;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};

fn home() -> Option<PathBuf> {
    env::home_dir().filter(|home| home.is_absolute() && home.parent().is_some())
}

/// Returns `path` and its parents, except for the root directory.
fn parents(path: &Path) -> impl Iterator<Item = &Path> {
    path.ancestors().filter(|it| it.parent().is_some())
}

/// Returns the Git work tree that contains `here`, or else `here` itself.
pub(super) fn containing(here: &Path) -> &Path {
    // A home directory under version control is not a project.
    let is_work_tree = |it: &&Path| it.join(".git").exists() && Some(*it) != home().as_deref();
    parents(here).find(is_work_tree).unwrap_or(here)
}

/// Returns the entries of the home directory that contain one of `files`, but not `checkout`.
pub(super) fn home_entries(files: &BTreeSet<PathBuf>, checkout: &Path) -> BTreeSet<PathBuf> {
    let home = home();
    (files.iter())
        .filter_map(|file| parents(file).find(|it| it.parent() == home.as_deref()))
        .filter(|entry| !checkout.starts_with(entry))
        .map(Path::to_owned)
        .collect()
}

/// Returns the directories of `origin` that have moved, each with its current path. `run` is the
/// directory of the saved run.
pub(super) fn moves(origin: &Origin, run: &Path) -> Vec<(PathBuf, PathBuf)> {
    let here = env::current_dir().unwrap_or_default();
    let checkout = match here == origin.here {
        true => None,
        false => best_match(origin, &here).or_else(|| best_match(origin, run)),
    };
    let missing = origin.home_entries.iter().filter(|old| !old.exists());
    let in_home = missing.filter_map(|old| {
        let new = home()?.join(old.file_name()?).canonicalize().ok()?;
        Some((old.clone(), new))
    });
    let moves = checkout.into_iter().chain(in_home);
    moves.filter(|(old, new)| old != new).collect()
}

/// Finds the directory at or above `start` that has the most of the run's files, if one has any.
/// Returns its old and its current path.
fn best_match(origin: &Origin, start: &Path) -> Option<(PathBuf, PathBuf)> {
    let count = |old: &Path, new: &Path| {
        let names = origin.files.keys().flat_map(|path| path.strip_prefix(old));
        names.filter(|name| new.join(name).exists()).count()
    };
    [&origin.checkout, &origin.here]
        .into_iter()
        .filter_map(|old| {
            // Stay in one work tree, because it may be inside the old checkout.
            let top = parents(start).find(|it| it.join(".git").exists());
            let inside = parents(start).filter(|it| top.is_none_or(|top| it.starts_with(top)));
            let matches = inside.map(|new| (count(old, new), old, new));
            matches.min_by_key(|(count, ..)| Reverse(*count))
        })
        .min_by_key(|(count, ..)| Reverse(*count))
        .filter(|(count, ..)| *count > 0)
        .map(|(_, old, new)| (old.clone(), new.to_owned()))
}
