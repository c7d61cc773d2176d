//! Counts the results of the programs' properties, and the uses of `[[accept]]` entries.

use super::findings::program_key;
use super::record::RunRecord;
use std::collections::BTreeMap;
use zabsim_simulator::account::{CoveredBugs, add_covered_bugs};
use zabsim_simulator::spec::Signal;
use zabsim_types::insights::{PropertyCounts, PropertyStatus};
use zabsim_types::run::{CheckId, CheckKind};

/// The totals, which do not depend on the order of the runs.
#[derive(Debug, Default)]
pub(super) struct PropertyTotals {
    /// The number of runs that list properties, and their results, by scenario.
    scenarios: BTreeMap<String, (u64, BTreeMap<String, PropertyCounts>)>,
    /// The number of runs that used each entry, by its label.
    pub(super) accepted: BTreeMap<String, u64>,
    pub(super) covered_bugs: CoveredBugs,
}

impl PropertyTotals {
    pub(super) fn add(&mut self, scenario: &str, run: &RunRecord) {
        for (label, uses) in &run.accepted {
            *self.accepted.entry(label.clone()).or_default() += uses;
        }
        add_covered_bugs(&mut self.covered_bugs, &run.covered_bugs);
        if run.properties.is_empty() {
            return;
        }
        let (runs, all) = self.scenarios.entry(scenario.into()).or_default();
        *runs += 1;
        for (name, status) in &run.properties {
            let counts = all.entry(name.clone()).or_default();
            match status {
                PropertyStatus::Held => counts.held += 1,
                PropertyStatus::Failed => counts.failed += 1,
                PropertyStatus::Accepted => counts.accepted += 1,
                PropertyStatus::Warned => counts.warned += 1,
                PropertyStatus::Unchecked(reason) => {
                    counts.reason = counts.reason.take().max(Some(reason.clone()));
                }
                PropertyStatus::NotExercised => {}
            }
        }
    }

    /// Returns the counts by the property's name, which includes its scenario if there are several.
    pub(super) fn counts(&self) -> BTreeMap<String, PropertyCounts> {
        let all = self.scenarios.iter().flat_map(|(scenario, (runs, all))| {
            let program = all.get(CheckId::from(CheckKind::Program).as_str());
            let has_crashed = program.is_some_and(|counts| counts.failed > 0);
            all.iter().map(move |(name, counts)| {
                // The runs in which a program failed have inferred nothing, and may contradict it.
                let is_doubtful =
                    has_crashed && Signal::of(CheckId::from(&**name).family()).is_some();
                let reason = (counts.reason.clone())
                    .or(is_doubtful.then(|| "a program failed in other runs".into()));
                let name = match self.scenarios.len() {
                    1 => name.clone(),
                    _ => program_key(name, scenario),
                };
                let not_exercised = runs - counts.all().iter().sum::<u64>();
                (
                    name,
                    PropertyCounts {
                        not_exercised,
                        reason,
                        ..counts.clone()
                    },
                )
            })
        });
        all.collect()
    }
}
