//! Working directories for the programs of a run.
//!
//! A program may read or hash the path of its directory, so a different path could change the run.
//! Consecutive runs therefore reuse the same directory, and only concurrent runs get different
//! ones. A run owns its directory through a file lock, which the kernel releases even if the
//! process is killed. The next run removes whatever a killed run left behind.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_engine::spec::limits::CHANGES_SUFFIX;
use zabsim_programs::{empty_directory, machine_problem, remove_directory};
use zabsim_types::{Error, error};

/// Maximum number of concurrent runs.
const RUNS_MAX: u32 = 1_000;

/// Number of attempts to remove the directory of an interrupted run. An attempt fails if a program
/// that has not exited yet adds a file.
const REMOVAL_ATTEMPTS: u32 = 10;

/// The subdirectory of a run's directory that holds the volumes, which hosts can share. It cannot
/// collide with a host's directory, because no hostname contains an underscore.
pub(super) const VOLUMES: &str = "_volumes";

/// Returns the subdirectory of a run's directory that holds the temporary files of `host`.
pub(super) fn scratch_name(host: &str) -> String {
    format!("{host}.tmp")
}

/// Returns the subdirectory of a run's directory that holds `host`'s copies of the machine's files.
pub(super) fn changes_name(host: &str) -> String {
    format!("{host}{CHANGES_SUFFIX}")
}

/// The directories that this process has locked.
static OWNED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// A directory that one run owns exclusively. If the run takes a checkpoint, the checkpoint keeps
/// the directory, and the runs that continue from it use the directory one at a time.
#[derive(Debug)]
pub(crate) struct RunDirectory {
    path: PathBuf,
    /// Holds the lock until it is dropped.
    _lock: File,
}

impl RunDirectory {
    /// Locks the first free directory and empties it.
    pub(crate) fn take() -> Result<RunDirectory, Error> {
        let user = rustix::process::geteuid().as_raw();
        let home = home(user);
        let creation_error = |error: io::Error| {
            let problem = format!(
                "cannot create a directory in {}: {error}; check TMPDIR",
                home.display()
            );
            machine_problem::report(&problem);
            format!("cannot be started: {problem}")
        };
        for number in 0..RUNS_MAX {
            let path = home.join(format!("{number:03}"));
            if let Some(directory) =
                RunDirectory::lock(&home, path, user).map_err(creation_error)?
            {
                return Ok(directory);
            }
        }
        Err(error!(
            "cannot be started: {RUNS_MAX} runs are already using {}",
            home.display()
        ))
    }

    /// Creates, locks and empties the directory `path` inside `home`, which must belong to `user`.
    /// Returns `None` if another run holds the lock.
    fn lock(home: &Path, path: PathBuf, user: u32) -> io::Result<Option<RunDirectory>> {
        loop {
            // Check the owner and mode of `home`. Another user who could write to it could redirect
            // this run's paths with symlinks.
            create_private(home)?;
            let found = match fs::symlink_metadata(home) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                found => found?,
            };
            if !found.is_dir() || found.uid() != user || found.mode() & 0o022 != 0 {
                let reason = "it already exists, and other users can write to it";
                return Err(io::Error::other(reason));
            }
            // Between any two steps, another run may finish and remove its directory.
            match create_private(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                result => result?,
            }
            let lock = match File::open(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                lock => lock?,
            };
            match lock.try_lock() {
                Err(fs::TryLockError::WouldBlock) => return Ok(None),
                Err(fs::TryLockError::Error(error)) => return Err(error),
                Ok(()) => {}
            }
            // The previous owner may have removed the directory before this run got the lock. If
            // so, `path` no longer refers to the locked inode.
            let current_inode = fs::metadata(&path).map(|found| found.ino());
            if current_inode.ok() != Some(lock.metadata()?.ino()) {
                continue;
            }
            empty_directory(&path)?;
            let mut owned = OWNED.lock().unwrap_or_else(PoisonError::into_inner);
            owned.push(path.clone());
            return Ok(Some(RunDirectory { path, _lock: lock }));
        }
    }

    /// Empties the directory for the next run that continues from its checkpoint.
    pub(super) fn reuse(self: &Arc<Self>) -> Result<Arc<Self>, Error> {
        let emptied = empty_directory(&self.path);
        emptied
            .map_err(|error| error!("cannot empty {}: {error}", self.path.display()))
            .inspect_err(|error| machine_problem::report(&error.to_string()))?;
        Ok(Arc::clone(self))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

/// Returns the parent of the directories of `user`'s runs.
fn home(user: u32) -> PathBuf {
    // Use the canonical path, so that it is a prefix of the file paths that programs report, which
    // are canonical.
    let temporary = std::env::temp_dir();
    let temporary = temporary.canonicalize().unwrap_or(temporary);
    temporary.join(format!("zabsim-{user}"))
}

/// Removes the directories of this process's runs and checkpoints. Call this only directly before
/// the process exits or calls `exec`. This function never unlocks the list of directories, so a
/// thread that later takes or releases a directory blocks forever.
///
/// A run that is still executing may recreate a part of its directory. Call
/// [`remove_abandoned_run_directories`] once its threads have ended.
pub fn remove_own_run_directories() {
    let owned = OWNED.lock().unwrap_or_else(PoisonError::into_inner);
    for path in owned.iter() {
        let _ = (0..REMOVAL_ATTEMPTS).any(|_| remove_directory(path).is_ok());
    }
    std::mem::forget(owned);
}

/// Removes the run directories that no process has locked.
pub fn remove_abandoned_run_directories() {
    let user = rustix::process::geteuid().as_raw();
    let home = home(user);
    for entry in fs::read_dir(&home).into_iter().flatten().flatten() {
        let name = entry.file_name();
        if name.to_str().is_some_and(|it| it.parse::<u32>().is_ok()) {
            // Dropping the locked directory removes it.
            let remove = || RunDirectory::lock(&home, entry.path(), user).map(drop);
            let _ = (0..REMOVAL_ATTEMPTS).any(|_| remove().is_ok());
        }
    }
    let _ = fs::remove_dir(home);
}

/// Creates a directory that only this user can access, unless it already exists.
fn create_private(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

impl Drop for RunDirectory {
    fn drop(&mut self) {
        // A run whose hosts could not be set up has not checked the disk yet.
        machine_problem::check_space(&self.path, machine_problem::FREE_BYTES_MIN);
        // If the removal fails, the next run cleans up.
        let _ = remove_directory(&self.path);
        let mut owned = OWNED.lock().unwrap_or_else(PoisonError::into_inner);
        owned.retain(|path| *path != self.path);
        if let Some(home) = self.path.parent() {
            // The removal fails harmlessly while other runs have directories in the parent.
            let _ = fs::remove_dir(home);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_can_start_while_another_removes_their_parent_directory() {
        let name = format!("zabsim-test-{}", std::process::id());
        let home = &std::env::temp_dir().join(name);
        let user = rustix::process::geteuid().as_raw();
        std::thread::scope(|scope| {
            for name in ["a", "b"] {
                scope.spawn(move || {
                    for _ in 0..2_000 {
                        RunDirectory::lock(home, home.join(name), user).unwrap();
                    }
                });
            }
        });
    }

    #[test]
    fn a_run_directory_is_exclusive_and_empty() {
        let [first, second] =
            [RunDirectory::take(), RunDirectory::take()].map(|taken| taken.unwrap());
        assert_ne!(first.path, second.path);
        assert_eq!(
            first.path.as_os_str().len(),
            second.path.as_os_str().len(),
            "the length affects memory addresses"
        );
        let path = first.path.clone();
        fs::create_dir(path.join("left")).unwrap();
        // Simulate a killed process.
        let RunDirectory { _lock: lock, .. } = &first;
        lock.unlock().unwrap();
        std::mem::forget(first);
        let again = RunDirectory::lock(
            path.parent().unwrap(),
            path.clone(),
            rustix::process::geteuid().as_raw(),
        );
        let again = again.unwrap().unwrap();
        assert_eq!(fs::read_dir(&path).unwrap().count(), 0);
        drop(again);
        assert!(!path.exists());
    }
}
