//! Decides what skipped runs mean: some give a warning, and a test with no other runs is skipped.

use crate::host_lines::Skip;

/// The skipped runs of a test. The one with the lowest seed supplies the reason.
#[derive(Default, Debug)]
pub struct Skips {
    count: u64,
    lowest: Option<(u64, Skip)>,
}

impl Skips {
    /// Adds a skipped run.
    pub fn add(&mut self, seed: u64, skip: &Skip) {
        self.count += 1;
        if self
            .lowest
            .as_ref()
            .is_none_or(|(lowest, _)| seed < *lowest)
        {
            self.lowest = Some((seed, skip.clone()));
        }
    }

    /// Returns the number of skipped runs.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the skip if all of the test's `runs` were skipped.
    pub fn of_all(&self, runs: u64) -> Option<&Skip> {
        let (_, skip) = self.lowest.as_ref()?;
        (self.count == runs).then_some(skip)
    }

    /// Returns a warning if only some of the test's `runs` were skipped.
    pub fn warning(&self, runs: u64) -> Option<String> {
        let (count, (_, skip)) = (self.count, self.lowest.as_ref()?);
        (count < runs).then(|| format!("skipped {count} of {runs} seeds: {}", skip.reason))
    }
}
