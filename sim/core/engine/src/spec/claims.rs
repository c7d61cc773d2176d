//! The conditions on *claims*, which are statements that a process holds a resource.

use serde::{Deserialize, Serialize};

/// A resource that must have a holder during fault-free periods.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequiredHolder {
    /// The name of a claim, or the path of a lock or election.
    pub what: String,
    /// How long the resource may have no holder after the faults end or a holder leaves, in
    /// microseconds.
    pub within_us: u64,
}

/// A condition that ends a program's claim without an explicit release.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lapse {
    /// A lease: the claim ends after this many microseconds unless it is renewed.
    AfterUs(u64),
    /// The claim belongs to the program's newest session at the time of the claim. It ends when
    /// that session ends.
    WithSession,
}
