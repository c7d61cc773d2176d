//! The differences between this machine and the one that saved a run.

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};

/// Makes the current checkout look like the one in which a run was saved. The default changes
/// nothing. Paths are those of the saved run unless noted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Relocation {
    /// The working directory in which the run was saved, or `None` for the current one.
    pub saved_here: Option<PathBuf>,
    /// The root of the checkout in which the run was saved, if it is known.
    pub checkout: Option<PathBuf>,
    /// The directories that have moved, each with its current path.
    pub moves: Vec<(PathBuf, PathBuf)>,
    /// The real user and group that saved the run.
    pub owner: Option<(u32, u32)>,
    /// The saved modification times of the files of which only that time has changed.
    pub modified_ns: BTreeMap<PathBuf, u64>,
    /// The offsets and lengths of the saved bytecode caches whose sources are unchanged.
    pub bytecode: BTreeMap<PathBuf, (u64, u64)>,
    /// The current path of the file that has the contents of `bytecode`.
    pub bytecode_file: PathBuf,
    /// A real directory in which the hosts leave results that zabsim reads, such as coverage data.
    /// Changes to its files are never copied.
    pub results: Option<PathBuf>,
    /// Lines that describe the differences that zabsim cannot hide.
    pub mismatches: String,
}

/// Replaces the directory `from` at the start of `path` with `to`. If `to` is inside `from`, a path
/// in `to` is already translated.
fn translate(path: &Path, from: &Path, to: &Path) -> Option<PathBuf> {
    let rest = path.to_str()?.strip_prefix(from.to_str()?)?;
    let is_translated = to.starts_with(from) && path.starts_with(to);
    (path.starts_with(from) && !is_translated).then(|| format!("{}{rest}", to.display()).into())
}

impl Relocation {
    /// Returns this machine's path for a path of the saved run.
    pub fn current_path(&self, saved: impl AsRef<Path>) -> PathBuf {
        let saved = saved.as_ref();
        let current = (self.moves.iter()).find_map(|(old, new)| translate(saved, old, new));
        current.unwrap_or_else(|| saved.into())
    }

    /// Translates a colon-separated list of the saved run's paths.
    pub fn current_list(&self, list: &str) -> String {
        let current = |path| self.current_path(path).display().to_string();
        Vec::from_iter(list.split(':').map(current)).join(":")
    }

    /// Returns the value of `{here}` that programs see.
    pub fn here(&self) -> PathBuf {
        (self.saved_here.clone()).unwrap_or_else(|| env::current_dir().unwrap_or_default())
    }

    /// Names the checkout that a replay uses, unless the run was saved in the working directory.
    pub fn note(&self) -> Option<String> {
        let (saved, current) = (self.here(), self.current_path(self.here()));
        (saved != env::current_dir().unwrap_or_default()).then(|| match saved == current {
            true => format!("using the files in {current:?}, where the run was saved"),
            false => format!("using the files in {current:?}; the run was saved in {saved:?}"),
        })
    }

    /// Whether programs see other paths or modification times than they would in a new run.
    pub fn is_needed(&self) -> bool {
        self.note().is_some() || !self.moves.is_empty() || !self.modified_ns.is_empty()
    }

    /// Whether a replay sees the file as the saved run did, although the real file may differ.
    pub fn restores(&self, saved: &Path) -> bool {
        self.modified_ns.contains_key(saved) || self.bytecode.contains_key(saved)
    }
}

impl Relocation {
    /// Translates a colon-separated list of this machine's paths to those of the saved run.
    pub fn saved_list(&self, list: &str) -> String {
        let saved = |current: &str| {
            let mut moves = self.moves.iter();
            let saved = moves.find_map(|(old, new)| translate(current.as_ref(), new, old));
            saved.map_or_else(|| current.into(), |path| path.display().to_string())
        };
        Vec::from_iter(list.split(':').map(saved)).join(":")
    }

    /// Returns the modification time that replaces a file's real one, in nanoseconds since 1970.
    pub fn saved_time_ns(&self, saved: &str) -> Option<u64> {
        self.modified_ns.get(Path::new(saved)).copied()
    }
}
