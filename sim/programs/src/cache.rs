//! The user's cache of compiled code, which concurrent processes share.
//!
//! An entry ends with a checksum, so one that is incomplete or damaged is built again. A cache that
//! cannot be used only costs time.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::{env, io};
use xxhash_rust::xxh3::xxh3_64;

/// The size to which the cache is trimmed.
const BYTES_MAX: u64 = 256 << 20;

/// A process trims the cache at its first write, and again after this many.
const WRITES_PER_TRIM: u32 = 1_000;

static PROBLEMS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Records why something could not be built or cached.
pub fn report(problem: String) {
    PROBLEMS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(problem);
}

/// Takes the problems that were reported since the last call.
pub fn take_problems() -> BTreeSet<String> {
    std::mem::take(&mut PROBLEMS.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Returns the entry `key`, or else stores and returns the result of `build`.
pub(crate) fn get_or_build(
    key: u128,
    build: impl FnOnce() -> io::Result<Vec<u8>>,
) -> io::Result<Vec<u8>> {
    static WRITES: AtomicU32 = AtomicU32::new(0);
    let directory = directory();
    let (path, is_private) = (
        directory.join(format!("{key:032x}.entry")),
        make_private(&directory),
    );
    if is_private.is_ok()
        && let Ok(entry) = fs::read(&path)
        && let Some((contents, checksum)) = entry.split_last_chunk()
        && xxh3_64(contents) == u64::from_le_bytes(*checksum)
    {
        return Ok(contents.to_vec());
    }
    let contents = build()?;
    let stored = is_private.and_then(|()| {
        if WRITES
            .fetch_add(1, Ordering::Relaxed)
            .is_multiple_of(WRITES_PER_TRIM)
        {
            trim(&directory, "entry", BYTES_MAX);
        }
        // A rename does not write through a link. `trim` removes the file if the process is killed.
        let temporary = directory.join(format!("{}-{key:032x}.entry", std::process::id()));
        let entry = [&contents[..], &xxh3_64(&contents).to_le_bytes()].concat();
        fs::write(&temporary, entry)?;
        match fs::rename(&temporary, path) {
            // Another thread has stored the same entry.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            renamed => renamed,
        }
    });
    if let Err(error) = stored {
        report(format!(
            "cannot cache compiled code in {} ({error}), so programs start more slowly; set \
             XDG_CACHE_HOME to another directory",
            directory.display()
        ));
    }
    Ok(contents)
}

/// Returns a private subdirectory of the cache, whose contents the caller manages.
pub fn subdirectory(name: &str) -> io::Result<PathBuf> {
    let (parent, path) = (directory(), directory().join(name));
    let created = make_private(&parent).and_then(|()| make_private(&path));
    created.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
    Ok(path)
}

/// Returns the cache's directory. A user without a home directory gets a temporary one.
pub(crate) fn directory() -> PathBuf {
    let user = rustix::process::geteuid().as_raw();
    let home = || env::home_dir().filter(|it| it.metadata().is_ok_and(|it| it.uid() == user));
    let chosen = env::var_os("XDG_CACHE_HOME")
        .map(PathBuf::from)
        .filter(|it| it.is_absolute());
    match chosen.or_else(|| Some(home()?.join(".cache"))) {
        Some(parent) => parent.join("zabsim"),
        None => env::temp_dir().join(format!("zabsim-cache-{user}")),
    }
}

/// Creates `directory` if necessary, and verifies that no other user can put code into it.
fn make_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let found = directory.symlink_metadata()?;
    match found.uid() == rustix::process::geteuid().as_raw() && found.mode() & 0o022 == 0 {
        true => Ok(()),
        false => Err(io::Error::other(
            "it is a link, or other users can write to it",
        )),
    }
}

/// Whether `path` is a regular file with `extension`, whose name ends with the hash of a key.
fn is_entry(path: &Path, extension: &str) -> bool {
    const HASH_DIGITS_MIN: usize = 16;
    let stem = path.file_stem().unwrap_or_default().as_encoded_bytes();
    let digits = stem
        .iter()
        .rev()
        .take_while(|byte| byte.is_ascii_hexdigit());
    digits.count() >= HASH_DIGITS_MIN
        && path.extension().is_some_and(|found| found == extension)
        && path.symlink_metadata().is_ok_and(|found| found.is_file())
}

/// Removes the least recently used entries with `extension` until the others fit in `bytes_max`.
pub fn trim(directory: &Path, extension: &str, bytes_max: u64) {
    let paths = fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path());
    let paths = paths.filter(|path| is_entry(path, extension));
    let mut files = Vec::from_iter(paths.filter_map(|path| Some((path.metadata().ok()?, path))));
    files.sort_by_key(|(it, _)| std::cmp::Reverse(it.atime().max(it.mtime())));
    let mut bytes = 0;
    for (metadata, path) in files {
        bytes += metadata.len().next_multiple_of(metadata.blksize().max(1));
        if bytes > bytes_max {
            let _ = fs::remove_file(path);
        }
    }
}
