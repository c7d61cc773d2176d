//! Groups the runs that fail in the same way.

use crate::result::Failure;
use zabsim_types::fingerprint::Fingerprint;

/// The runs with one distinct failure.
#[derive(Clone, Debug)]
pub struct Group {
    fingerprint: Fingerprint,
    /// The seed of the first run.
    pub seed: u64,
    /// The number of runs.
    pub runs: u64,
}

/// The distinct failures of a set.
#[derive(Clone, Default, Debug)]
pub struct Groups(Vec<Group>);

impl Groups {
    /// Adds a failed run, and returns whether it is the first of its group.
    pub fn add(&mut self, seed: u64, failure: &Failure) -> bool {
        let fingerprint = failure.fingerprint.clone();
        if let Some(group) = self.0.iter_mut().find(|it| it.fingerprint == fingerprint) {
            group.runs += 1;
            return false;
        }
        self.0.push(Group {
            fingerprint,
            seed,
            runs: 1,
        });
        true
    }

    /// Returns the groups in the order of their first runs.
    pub fn all(&self) -> &[Group] {
        &self.0
    }
}
