//! What the real processes of a run did, for comparison with another execution of that run.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The maximum number of actions that a [`HostActivity`] keeps.
pub const HOST_ACTIONS_MAX: usize = 200_000;

/// The inputs and effects of a run's programs and real servers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct HostActivity {
    /// The machine's files that hosts read or executed, and the files or directories copied to them.
    pub files: BTreeSet<PathBuf>,
    /// A digest of the names in each of the machine's directories, when a host first listed it.
    pub listings: BTreeMap<String, u64>,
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
    /// The system call that caused it. `None` for the effect of an input, a timer or a signal.
    pub call: Option<String>,
    /// A description, which includes a digest of any data that was sent.
    pub what: String,
}
