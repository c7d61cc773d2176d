//! Keeps the files of a failed run's hosts in `hosts/`, next to `run.json`. A *host* is the
//! simulated machine of a program or real server.
//!
//! Files are copied after the run has ended, so keeping them cannot change the run. Only regular
//! files are copied, and symbolic links are never followed. An index lists each file that was kept,
//! truncated or omitted. An existing `hosts/` is replaced only if its index lists all of its files,
//! so a file that zabsim did not write is never removed.

mod index;
mod listing;
mod log_files;
mod selection;
pub(crate) mod stacks;
#[cfg(test)]
mod tests;

pub use log_files::{LogFile, log_files};
pub use stacks::{STACKS_FILE, default_stop, dump_stacks, save_stacks};

use index::{Index, KeptFile, OmittedFile};
use listing::Listing;
use selection::{Limits, Selected};
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use zabsim_driver::outputs;
use zabsim_simulator::spec::limits::{CHANGES_SUFFIX, HostDirectories};
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::{Error, counted, error};

/// The subdirectory of a saved run that holds the hosts' files.
pub const DIRECTORY: &str = "hosts";

/// The limits for the files of all hosts of one run together.
const LIMITS: Limits = Limits {
    bytes: 64 << 20,
    files: 10_000,
};

/// The result of [`save`]. `Display` prints the directory and the counts on one line.
#[derive(Debug)]
pub struct Summary {
    directory: PathBuf,
    files: usize,
    truncated: usize,
    omitted: usize,
    /// Describes the first file that could not be copied. `None` if there was no such file.
    pub warning: Option<String>,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let directory = self.directory.display();
        write!(f, "{directory} ({}", counted(self.files as u64, "file"))?;
        if self.truncated + self.omitted > 0 {
            let (truncated, omitted, index) = (self.truncated, self.omitted, index::FILE);
            write!(f, "; {truncated} truncated, {omitted} omitted, see {index}")?;
        }
        write!(f, ")")
    }
}

/// Removes the hosts' files that an earlier run left in `dir`. Then copies this run's hosts' files
/// there. If the run passed as expected, those are only its copies of the machine's files. Returns
/// `None` if there was nothing to keep.
///
/// # Errors
/// Fails if [`DIRECTORY`] cannot be replaced. The saved run stays valid, so the caller should
/// report the error as a warning.
pub fn save(
    dir: &Path,
    report: &RunReport,
    hosts: Option<HostDirectories>,
) -> Result<Option<Summary>, Error> {
    let target = dir.join(DIRECTORY);
    remove_earlier(&target)?;
    let has_failed = report.verdict != Verdict::Pass || !report.as_expected();
    let Some(hosts) = hosts else {
        return Ok(None);
    };
    // A program's changes to real files exist nowhere else, so even a passing run keeps them.
    let mut names = hosts.names().to_vec();
    names.retain(|name| has_failed || name.ends_with(CHANGES_SUFFIX));
    keep(hosts.root(), &names, &target, LIMITS)
}

/// Copies the hosts' files of the saved run in `from` to the saved run in `to`. Does nothing if
/// `from` has none, or if `to` already has a [`DIRECTORY`].
///
/// # Errors
/// Fails at the first file that cannot be copied.
pub fn copy_saved(from: &Path, to: &Path) -> Result<(), Error> {
    let (source, target) = (from.join(DIRECTORY), to.join(DIRECTORY));
    if Index::read(&source).is_none() || target.symlink_metadata().is_ok() {
        return Ok(());
    }
    fs::create_dir_all(to)
        .and_then(|()| create_private_directory(&target))
        .map_err(|error| error!("cannot create {}: {error}", target.display()))?;
    for file in Listing::of(&source, &[""]).files {
        let original = source.join(&file.path);
        copy_range(&original, &target.join(&file.path), 0, file.bytes)
            .map_err(|error| error!("cannot copy {}: {error}", original.display()))?;
    }
    Ok(())
}

/// Removes `target` if an earlier [`keep`] wrote it. Fails, and removes nothing, if other files
/// were added to it since.
fn remove_earlier(target: &Path) -> Result<(), Error> {
    if Index::read(target).is_none() {
        return Ok(());
    }
    outputs::require_replaceable_tree(target)?;
    let name = target.display();
    fs::remove_dir_all(target).map_err(|error| {
        error!("cannot remove {name}: {error}").hint("delete it, and save the run again")
    })
}

/// Copies the directories `names` of `root` into the new directory `target`. Returns `None`, and
/// creates nothing, if they have no regular files.
fn keep(
    root: &Path,
    names: &[String],
    target: &Path,
    limits: Limits,
) -> Result<Option<Summary>, Error> {
    let Listing { files, mut skipped } = Listing::of(root, names);
    if files.is_empty() {
        return Ok(None);
    }
    create_private_directory(target).map_err(|error| {
        error!(
            "cannot keep the hosts' files in {}: {error}",
            target.display()
        )
        .hint("save the run to another directory")
    })?;
    let selected = selection::select(root, files, limits, &mut skipped);
    // Write the index first, so that a later save can replace an interrupted copy.
    let mut index = Index::new(selected.iter().map(kept_file).collect(), skipped);
    index.write(target).inspect_err(|_| {
        let _ = fs::remove_dir(target);
    })?;
    let mut warning = None;
    for file in &selected {
        let (from, to) = (root.join(&file.path), target.join(&file.path));
        if let Err(error) = copy_range(&from, &to, file.skipped_bytes, file.bytes) {
            warning.get_or_insert_with(|| format!("cannot keep {}: {error}", to.display()));
            index.omit(OmittedFile::new(&file.path, error));
        }
    }
    if warning.is_some() {
        index.write(target)?;
    }
    let truncated = index.files.iter().filter(|file| file.skipped_bytes > 0);
    Ok(Some(Summary {
        directory: target.to_path_buf(),
        files: index.files.len(),
        truncated: truncated.count(),
        omitted: index.omitted.len(),
        warning,
    }))
}

/// Creates a directory that only its owner can enter. A host may have kept its keys in a private
/// directory, and the copies must not become readable by other users.
fn create_private_directory(path: &Path) -> io::Result<()> {
    #[cfg(unix)]
    {
        use std::os::unix::fs::DirBuilderExt;
        fs::DirBuilder::new().mode(0o700).create(path)
    }
    #[cfg(not(unix))]
    fs::create_dir(path)
}

fn kept_file(file: &Selected) -> KeptFile {
    KeptFile {
        path: file.path.to_string_lossy().into_owned(),
        bytes: file.bytes,
        skipped_bytes: file.skipped_bytes,
    }
}

/// Copies `bytes` bytes at `offset` of the file `from` to the new file `to`, and creates its parent
/// directories. Leaves no partial file after an error.
fn copy_range(from: &Path, to: &Path, offset: u64, bytes: u64) -> io::Result<()> {
    let mut source = File::open(from)?;
    source.seek(SeekFrom::Start(offset))?;
    if let Some(parent) = to.parent() {
        fs::create_dir_all(parent)?;
    }
    let mut options = File::options();
    options.write(true).create_new(true);
    // A private file, such as a key, stays private. The copy is never setuid.
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
        options.mode((source.metadata()?.mode() & 0o755) | 0o600);
    }
    let mut copy = options.open(to)?;
    let copied = io::copy(&mut source.take(bytes), &mut copy);
    if copied.is_err() {
        let _ = fs::remove_file(to);
    }
    copied.map(drop)
}
