//! Identifies the versions of the files that a run read, and reports those that changed.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use xxhash_rust::xxh3::Xxh3;

/// Maximum number of bytes of a file that are hashed. The rest of the file is ignored.
const DIGEST_BYTES_MAX: u64 = 1 << 30;

/// The maximum number of files listed for each kind of change.
const LISTED_MAX: usize = 10;

/// File versions by path.
pub(super) type Versions = BTreeMap<String, Version>;

/// For each directory that a run listed, a digest of the names in it.
pub(super) type Listings = BTreeMap<String, u64>;

/// The properties of a file that are compared between two runs.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Version {
    /// The XXH3 digest of the contents, in hexadecimal.
    pub(crate) xxh3: String,
    /// The size of the file.
    bytes: u64,
    /// The modification time, in seconds since the Unix epoch. It can affect a run, because
    /// programs can read it. For example, Python uses it to validate its caches.
    modified_s: u64,
}

impl Version {
    /// Reads the current version of a file. Returns `None` unless `path` is a readable regular
    /// file.
    pub(crate) fn of(path: &Path) -> Option<Version> {
        let metadata = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let mut contents = File::open(path)
            .ok()?
            .take(metadata.len().min(DIGEST_BYTES_MAX));
        let (mut hash, mut buffer) = (Xxh3::new(), [0; 1 << 16]);
        loop {
            match contents.read(&mut buffer) {
                Ok(0) => break,
                Ok(length) => hash.update(&buffer[..length]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return None,
            }
        }
        let modified = metadata.modified().ok()?.duration_since(UNIX_EPOCH);
        Some(Version {
            xxh3: format!("{:016x}", hash.digest()),
            bytes: metadata.len(),
            modified_s: modified.unwrap_or_default().as_secs(),
        })
    }
}

/// Returns the current versions of `paths`. For a directory, returns the versions of all files
/// below it.
pub(crate) fn versions(paths: &BTreeSet<PathBuf>) -> Versions {
    let files = paths.iter().flat_map(|it| files_below(it));
    files
        .filter_map(|it| Some((it.display().to_string(), Version::of(&it)?)))
        .collect()
}

/// Returns a digest of the contents of `path`, or `None` unless it is a readable regular file.
pub fn file_digest(path: &Path) -> Option<String> {
    Version::of(path).map(|it| it.xxh3)
}

/// Returns the files below `path` if it is a directory, except for links, and otherwise `path`.
pub fn files_below(path: &Path) -> Vec<PathBuf> {
    let (mut pending, mut files) = (vec![path.to_owned()], Vec::new());
    while let Some(path) = pending.pop() {
        match fs::read_dir(&path) {
            Ok(entries) => {
                let entries = entries.flatten().map(|entry| entry.path());
                pending.extend(entries.filter(|entry| !entry.is_symlink()));
            }
            Err(_) => files.push(path),
        }
    }
    files
}

/// Lists the files that differ between the saved run and the replay. Changed and missing files come
/// first, because they are the most likely causes. Newly read files and changed modification times
/// follow, because they may be harmless or a consequence of the divergence.
pub(super) fn changes(saved: &Versions, replay: &Versions) -> String {
    let (mut changed, mut missing, mut touched) = (Vec::new(), Vec::new(), Vec::new());
    for (path, old) in saved {
        match replay
            .get(path)
            .cloned()
            .or_else(|| Version::of(Path::new(path)))
        {
            None => missing.push(path),
            Some(new) if (&new.xxh3, new.bytes) != (&old.xxh3, old.bytes) => changed.push(path),
            Some(new) if new.modified_s != old.modified_s => touched.push(path),
            Some(_) => {}
        }
    }
    let added = replay.keys().filter(|path| !saved.contains_key(*path));
    list("changed file", changed)
        + &list("missing file", missing)
        + &list("read only by the replay", added.collect())
        + &list("changed modification time", touched)
}

/// Lists the directories in which the two runs saw different names.
pub(super) fn changed_listings(saved: &Listings, replay: &Listings) -> String {
    let differs = |path: &&String| {
        replay
            .get(*path)
            .is_some_and(|digest| *digest != saved[*path])
    };
    list("changed directory", saved.keys().filter(differs).collect())
}

/// Formats one `kind: path` line for each of the first `LISTED_MAX` paths, and counts the rest.
fn list(kind: &str, paths: Vec<&String>) -> String {
    let mut text = String::new();
    for path in paths.iter().take(LISTED_MAX) {
        text += &format!("{kind}: {path:?}\n");
    }
    if paths.len() > LISTED_MAX {
        text += &format!("  and {} more\n", paths.len() - LISTED_MAX);
    }
    text
}
