//! The activity of a run's real processes. Comparing it with a replay explains why a run did not
//! reproduce. A *host* is the simulated machine of one program or real server.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The maximum number of actions that a [`HostActivity`] keeps.
pub const HOST_ACTIONS_MAX: usize = 200_000;

/// The inputs and effects of a run's programs and real servers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct HostActivity {
    /// The files on the real machine that hosts read or executed, and the files or directories that
    /// were copied to hosts.
    pub files: BTreeSet<PathBuf>,
    /// The paths on the real machine that hosts changed.
    pub written: BTreeSet<PathBuf>,
    /// For each directory on the real machine that a host listed, a digest of the names in the
    /// first listing.
    pub listings: BTreeMap<String, u64>,
    /// The name of each host that ran in an image, with the digest of that image.
    pub images: BTreeSet<(String, String)>,
    /// The first [`HOST_ACTIONS_MAX`] actions. Each host's actions are in order of time.
    pub actions: Vec<HostAction>,
}

/// An effect of a host's processes on the console, the network or the disk.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HostAction {
    /// The virtual time, in microseconds.
    pub at_us: u64,
    /// The host's name.
    pub host: String,
    /// The system call that caused the action. `None` for the effect of an input, a timer or a
    /// signal.
    pub call: Option<String>,
    /// A description, which includes a digest of any data that was sent.
    pub what: String,
}

impl HostAction {
    /// Creates an action from its fields.
    #[doc(hidden)]
    pub fn new(at_us: u64, host: String, call: Option<String>, what: String) -> HostAction {
        HostAction {
            at_us,
            host,
            call,
            what,
        }
    }
}
