//! Keeps the reads of a saved run or campaign inside its directory.

use std::fs;
use std::path::Path;
use zabsim_types::{Error, error};

/// Checks that reading the entries `names` of `dir`, and everything below them, stays inside `dir`.
/// Saved runs and campaigns may come from untrusted sources. Missing entries are accepted.
///
/// # Errors
/// Fails at a symbolic link that leads out of `dir`, and at a special file such as a FIFO.
pub fn require_contained(dir: &Path, names: &[&str]) -> Result<(), Error> {
    let Ok(root) = Path::new(".").join(dir).canonicalize() else {
        return Ok(());
    };
    let mut pending = Vec::from_iter(names.iter().map(|name| dir.join(name)));
    while let Some(path) = pending.pop() {
        let Ok(kind) = path.symlink_metadata().map(|it| it.file_type()) else {
            continue;
        };
        let problem = if kind.is_symlink() {
            // A link to a directory is refused too, because this walk would miss the links in it.
            match path.canonicalize() {
                Ok(target) if target.starts_with(&root) && target.is_file() => continue,
                _ => "is a symbolic link, and its target is not a file in the same run or campaign",
            }
        } else if kind.is_dir() {
            let entries = fs::read_dir(&path).into_iter().flatten().flatten();
            pending.extend(entries.map(|entry| entry.path()));
            continue;
        } else if kind.is_file() {
            continue;
        } else {
            "is not a regular file"
        };
        return Err(error!("{} {problem}", path.display())
            .hint("if you trust its source, replace it with a copy of its contents"));
    }
    Ok(())
}
