//! What the programs of one run did.

use crate::spec::WarningKind;
use std::collections::{BTreeMap, BTreeSet};

/// The connections, faults and examined items of the programs in one run.
#[derive(Debug, Default)]
pub struct Activity {
    /// The copies that connected to a server or communicated with a peer.
    pub connected: BTreeSet<String>,
    /// The number of faults that were active while a tested program was running, by kind.
    pub faults: BTreeMap<String, u64>,
    /// The number of items that each property examined, by the name of its check. The entry
    /// `claims` counts the claims.
    pub examined: BTreeMap<String, u64>,
    /// The names of the inferred properties that the run checked.
    pub inferred: BTreeSet<String>,
    /// Whether a copy of a tested program ended by itself.
    pub has_finished: bool,
    /// Whether the servers have answered a request, which the reference model has then checked.
    pub has_operations: bool,
    /// Whether the servers have rejected writes, and have accepted none.
    pub has_only_rejected_writes: bool,
    /// The kinds of the run's warnings.
    pub warnings: BTreeSet<WarningKind>,
}

impl Activity {
    /// Whether a program made a claim or evaluated an assertion.
    pub fn has_claims_or_assertions(&self) -> bool {
        let counts = ["claims", "assertions"].map(|it| self.examined.get(it));
        counts.into_iter().flatten().any(|count| *count > 0)
    }

    /// Whether any property or claim gave a check something to verify.
    pub fn has_examined(&self) -> bool {
        self.examined.values().any(|count| *count > 0)
    }
}
