//! Gives the caller of a run access to the files of its hosts after the run has ended.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zabsim_types::Time;

/// The end of the name of the directory with a host's copies of the machine's files.
pub const CHANGES_SUFFIX: &str = ".changes";

/// The thread stacks of one host.
#[derive(Clone, Debug)]
pub struct HostStacks {
    /// The host's name.
    pub name: String,
    /// The time of the stacks.
    pub at: Time,
    /// Whether a fault had paused the host.
    pub is_paused: bool,
    /// The stacks of all processes, or `None` if the host had none.
    pub text: Option<String>,
}

/// Owns the directories and processes of a finished run.
pub trait Remains: Debug + Send + Sync + RefUnwindSafe {
    /// Dumps the stacks of the processes, and kills them. A later call returns the same.
    fn stacks(&self) -> Vec<HostStacks>;
}

/// The directories of a finished run's programs, real servers and volumes.
///
/// Dropping the last clone of this value deletes the directories. Drop it before the next run, so
/// that the next run reuses the same paths.
#[derive(Clone, Debug)]
pub struct HostDirectories {
    root: PathBuf,
    names: Vec<String>,
    /// Deletes `root` when it is dropped.
    owner: Arc<dyn Remains>,
}

impl HostDirectories {
    /// Creates a handle to the directories `names` in `root`. `owner` must keep `root` in existence
    /// until `owner` is dropped.
    #[doc(hidden)]
    pub fn new(root: PathBuf, names: Vec<String>, owner: Arc<dyn Remains>) -> HostDirectories {
        HostDirectories { root, names, owner }
    }

    /// Returns the stacks of each host at the end of the run. The processes must run for that, so
    /// copy their files first.
    #[doc(hidden)]
    pub fn take_stacks(&self) -> Vec<HostStacks> {
        self.owner.stacks()
    }

    /// Returns the parent of the directories.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the names of the directories in [`root`](Self::root): `NAME` for a host's own files,
    /// `NAME.tmp` for its temporary files, `NAME.changes` for its copies of the machine's files, and
    /// `_volumes` for the volumes.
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
