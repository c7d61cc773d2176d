//! Where programs of a run write. A program may look at its path, and hash it: so a run has the same folder as the one before, unless
//! several runs go on side by side. Whose folder is whose is known by locks, which end with their process however that ends: what one
//! leaves behind that was killed, the next one takes away.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

/// Runs side by side at most.
const FOLDERS_MAX: u32 = 1_000;

/// A folder that nobody else has.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    /// Locked as long as this is open.
    _lock: File,
}

impl Folder {
    /// Takes the first one that is free, and empties it.
    pub(crate) fn take() -> Result<Folder, String> {
        let user = rustix::process::geteuid().as_raw();
        let home = std::env::temp_dir().join(format!("zabsim-{user}"));
        let cannot = |error: io::Error| {
            format!(
                "cannot be started: its folder cannot be made in {}: {error}; TMPDIR may name another place",
                home.display()
            )
        };
        for number in 0..FOLDERS_MAX {
            let path = home.join(format!("{number:03}"));
            if let Some(folder) = Folder::lock(&home, path, user).map_err(cannot)? {
                return Ok(folder);
            }
        }
        Err(format!(
            "cannot be started: {FOLDERS_MAX} runs have their folders in {}",
            home.display()
        ))
    }

    fn lock(home: &Path, path: PathBuf, user: u32) -> io::Result<Option<Folder>> {
        loop {
            // What others may write to could be led elsewhere.
            make(home)?;
            let found = fs::symlink_metadata(home)?;
            if !found.is_dir() || found.uid() != user || found.mode() & 0o022 != 0 {
                let why = "it is there already, and others may write to it";
                return Err(io::Error::other(why));
            }
            // Between any two steps another run may end, which takes its folder away.
            match make(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                made => made?,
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
            let is_still_there = fs::metadata(&path).map(|found| found.ino());
            if is_still_there.ok() != Some(lock.metadata()?.ino()) {
                continue;
            }
            for left in fs::read_dir(&path)? {
                let left = left?;
                match left.file_type()?.is_dir() {
                    true => fs::remove_dir_all(left.path())?,
                    false => fs::remove_file(left.path())?,
                }
            }
            return Ok(Some(Folder { path, _lock: lock }));
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

fn make(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        made => made,
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // What cannot be taken away now, the next run will.
        let _ = fs::remove_dir_all(&self.path);
        if let Some(home) = self.path.parent() {
            // Others may have theirs there.
            let _ = fs::remove_dir(home);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_one_runs_alone_and_empty() {
        let [first, second] =
            [Folder::take(), Folder::take()].map(|taken| taken.expect("it is free"));
        assert_ne!(first.path, second.path);
        assert_eq!(
            first.path.as_os_str().len(),
            second.path.as_os_str().len(),
            "where things lie in memory depends on it"
        );
        let path = first.path.clone();
        fs::create_dir(path.join("left")).expect("it is ours");
        // As if its process had been killed.
        let Folder { _lock: lock, .. } = &first;
        lock.unlock().expect("it was locked");
        std::mem::forget(first);
        let again = Folder::lock(
            path.parent().expect("it has one"),
            path.clone(),
            rustix::process::geteuid().as_raw(),
        );
        let again = again.expect("it is ours").expect("it is free again");
        assert_eq!(fs::read_dir(&path).expect("it is there").count(), 0);
        drop(again);
        assert!(!path.exists());
    }
}
