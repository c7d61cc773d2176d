//! Decides whether earlier campaigns had the cause of a known failure.
//!
//! Another sample of runs can name one cause by another circumstance. A cause is therefore also known
//! if each of its runs has a known circumstance, unless its own predictor never occurred before.

use std::collections::BTreeSet;
use zabsim_types::internal::circumstances::circumstance_hash;
use zabsim_types::internal::insights::{CauseEvidence, FailureCause};

/// The causes that earlier campaigns found for one symptom.
#[derive(Default)]
pub(super) struct KnownCauses {
    circumstances: BTreeSet<Option<String>>,
    /// The hashes of all circumstances of their runs.
    seen: BTreeSet<u32>,
}

impl KnownCauses {
    pub(super) fn add(&mut self, cause: &FailureCause) {
        self.circumstances.insert(cause.circumstance.clone());
        self.seen.extend(&cause.seen);
    }

    pub(super) fn contains(&self, cause: &FailureCause) -> bool {
        let has_known = |texts: &Vec<String>| {
            let mut known = self.circumstances.iter();
            known.any(|it| it.as_ref().is_none_or(|it| texts.contains(it)))
        };
        let hash = cause.circumstance.as_deref().map(circumstance_hash);
        let has_new_predictor = cause.evidence != CauseEvidence::None
            && hash.is_some_and(|it| !self.seen.contains(&it));
        self.circumstances.contains(&cause.circumstance)
            || !has_new_predictor
                && !cause.members.is_empty()
                && cause.members.iter().all(has_known)
    }
}
