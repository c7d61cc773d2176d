//! The phase of the ensemble at the time of a violation.

use serde::{Deserialize, Serialize};

/// The phase of the ensemble's most advanced server when a check failed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EnsemblePhase {
    /// There is no leader.
    Election,
    /// A leader is elected, but still in discovery or synchronization.
    Synchronization,
    /// A leader is established.
    Broadcast,
    /// The run produced no report, or the phase is irrelevant to its check.
    Unknown,
}

impl EnsemblePhase {
    /// The phase's name, as in JSON.
    pub const fn word(self) -> &'static str {
        match self {
            EnsemblePhase::Election => "election",
            EnsemblePhase::Synchronization => "synchronization",
            EnsemblePhase::Broadcast => "broadcast",
            EnsemblePhase::Unknown => "unknown",
        }
    }

    /// The phase with this [`word`](EnsemblePhase::word), or `Unknown` for any other text.
    pub fn from_word(word: &str) -> EnsemblePhase {
        use EnsemblePhase::{Broadcast, Election, Synchronization, Unknown};
        let mut phases = [Election, Synchronization, Broadcast].into_iter();
        phases.find(|phase| phase.word() == word).unwrap_or(Unknown)
    }
}
