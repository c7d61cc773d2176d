//! Saves the Python bytecode caches that a run read from its checkout. Another checkout has other
//! caches or none, and compiling a module gives a different run than loading its cache.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The name of the file, in a saved run's directory, that has the concatenated caches.
#[doc(hidden)]
pub const FILE: &str = "bytecode.bin";

/// The offset and length of each cache in [`FILE`].
pub(super) type Index = BTreeMap<PathBuf, (u64, u64)>;

/// Returns the source file of a bytecode cache, or `None` if `path` is not such a cache.
pub fn source(path: &Path) -> Option<PathBuf> {
    let directory = path.parent().filter(|it| it.ends_with("__pycache__"))?;
    let name = path.file_name()?.to_str()?.strip_suffix(".pyc")?;
    Some(directory.with_file_name(format!("{}.py", name.split('.').next()?)))
}

/// Concatenates the caches among `paths`.
pub(super) fn pack(paths: &BTreeSet<PathBuf>) -> (Index, Vec<u8>) {
    let (mut index, mut contents) = (Index::new(), Vec::new());
    for path in paths.iter().filter(|path| source(path).is_some()) {
        if let Ok(bytes) = fs::read(path) {
            index.insert(path.clone(), (contents.len() as u64, bytes.len() as u64));
            contents.extend(bytes);
        }
    }
    (index, contents)
}
