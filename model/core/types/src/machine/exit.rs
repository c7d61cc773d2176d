//! The ways in which a program can end.

use serde::{Deserialize, Serialize};

/// How an unmodified program ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProgramEnd {
    /// The program exited with this code.
    Exited(i32),
    /// The program was killed by this signal.
    Killed(i32),
    /// The program could not start or continue, for this reason.
    Failed(String),
    /// The program stopped making progress. The text describes where it is stuck.
    Hung(String),
}
