//! A directory of scenarios that reached new coverage, which later seeds mutate.

pub use crate::engine::corpus::{Corpus, undo_additions};

use super::scenario::Scenario;
use std::collections::BTreeSet;
use std::path::Path;
use zabsim_types::internal::released::{Released, expect_exactly};

impl Corpus {
    /// Generates the concrete scenario for `seed`, either from scratch or by mutating an entry. The
    /// corpus is used only if `scenario` is fully generated.
    pub fn draw(&self, scenario: &Scenario, seed: u64) -> Scenario {
        expect_exactly(&scenario.to_engine().generate_with_corpus(self, seed))
    }
}

/// Adds a generated scenario and the marks that it reached to the corpus in `dir`.
pub fn add(dir: &Path, generated: &Scenario, reached: Vec<String>) -> Result<(), String> {
    crate::engine::corpus::add(dir, &generated.to_engine(), reached)
}

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::undo_additions as take_back;

impl Corpus {
    #[doc(hidden)]
    pub fn copy_some(&self, dir: &Path, seeds: &BTreeSet<u64>) -> Result<(), String> {
        self.copy_entries(dir, seeds)
    }
}
