//! Gives the caller of a run access to the files of its hosts after the run has ended.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The directories of a finished run's programs, real servers and volumes.
///
/// Dropping the last clone of this value deletes the directories. Drop it before the next run, so
/// that the next run reuses the same paths.
#[derive(Clone, Debug)]
pub struct HostDirectories {
    root: PathBuf,
    names: Vec<String>,
    /// Deletes `root` when it is dropped.
    _owner: Arc<dyn Debug + Send + Sync + RefUnwindSafe>,
}

impl HostDirectories {
    /// Creates a handle to the directories `names` in `root`. `owner` must keep `root` in existence
    /// until `owner` is dropped.
    pub(crate) fn new(
        root: PathBuf,
        names: Vec<String>,
        owner: Arc<impl Debug + Send + Sync + RefUnwindSafe + 'static>,
    ) -> HostDirectories {
        HostDirectories {
            root,
            names,
            _owner: owner,
        }
    }

    /// Returns the parent of the directories.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the names of the directories in [`root`](Self::root): `NAME` for a host's own files,
    /// `NAME.tmp` for its temporary files, and `_volumes` for the volumes.
    pub fn names(&self) -> &[String] {
        &self.names
    }
}

impl PartialEq for HostDirectories {
    fn eq(&self, other: &HostDirectories) -> bool {
        self.root == other.root && self.names == other.names
    }
}

impl Eq for HostDirectories {}
