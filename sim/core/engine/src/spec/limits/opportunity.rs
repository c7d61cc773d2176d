//! The feedback that a run with aimed faults gives to a guided campaign.

use serde::{Deserialize, Serialize};

/// The types of sites, which differ in the faults that apply to them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Class {
    /// No site: the fault fires at a time.
    Timed,
    /// A request that changes ZooKeeper's state.
    Update,
    /// Any other request, or a handshake.
    Read,
    /// A watch notification, or the start of a claim.
    Event,
    /// A file operation.
    Disk,
    /// A send to another program.
    Send,
}

/// The event from which a copy is recovering. The code that sends a request for the first time after
/// that is rarely tested, so the request is a site of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Recovery {
    /// The process has replaced its session.
    NewSession,
    Restart,
}

impl Recovery {
    /// Returns the name of `site` in the coverage, during this recovery.
    pub(crate) fn qualify(self, site: &str) -> String {
        match self {
            Recovery::NewSession => format!("{site} in a new session"),
            Recovery::Restart => format!("{site} after a restart"),
        }
    }
}

/// A moment of a run at which a fault could fire. Kinds are indices in `AIMED_KINDS`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Opportunity {
    /// The time in microseconds since the faults began.
    pub(crate) at_us: u64,
    pub(crate) program: String,
    /// The copy of the program.
    pub(crate) host: String,
    pub(crate) site: String,
    pub(crate) class: Class,
    /// Set if the site is a request that the copy sends for the first time in a recovery.
    #[serde(default)]
    pub(crate) recovery: Option<Recovery>,
    /// A hash of the copy's previous site, and of whether it holds a claim.
    pub(crate) context: u64,
    /// The kind of the fault that the copy is suffering or recovering from, if any.
    pub(crate) previous: Option<usize>,
    /// The kinds that can fire.
    pub(crate) kinds: Vec<usize>,
    /// The kind that fired, if any.
    pub(crate) fired: Option<usize>,
    /// Whether the faults test that the program acts only while it has its session.
    #[serde(default)]
    pub(crate) is_critical: bool,
}
