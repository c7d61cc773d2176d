//! The results that most runs have in common, such as warnings and the faults tried at each site.
//!
//! The journal stores each finding only with the first run that had it, which keeps its lines
//! short. Which run that is depends on scheduling, so only the sum of all findings has a meaning.

use super::program_versions::ProgramVersions;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use zabsim_driver::Remarks;
use zabsim_simulator::account::{ReportedWarnings, Warning};
use zabsim_types::fault_coverage::FaultCoverage;

/// The maximum number of warnings about single runs in a campaign's results.
const WARNINGS_MAX: usize = 100;

/// The findings of a run.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Findings {
    /// The hashes of the states that a guided run reached. They have 32 bits, which JSON tools
    /// preserve. A resumed campaign finds its states again.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) states: BTreeSet<u32>,
    /// The sites that the run reached, and the faults that it tried there.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) coverage: FaultCoverage,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) warnings: Vec<Warning>,
    /// The hosts' reports to the driver. They are new if no earlier run of the scenario had them.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) remarks: Remarks,
    /// Warnings that are shown without the name of the run.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) notes: BTreeSet<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) programs: ProgramVersions,
}

impl Findings {
    /// Adds the findings that another journal has for the same run.
    pub(super) fn merge(&mut self, other: Findings) {
        self.states.extend(other.states);
        self.coverage.merge(other.coverage);
        self.warnings.extend(other.warnings);
        self.warnings
            .sort_by(|one, other| one.message.cmp(&other.message));
        self.warnings.dedup();
        self.remarks.merge(&other.remarks);
        self.notes.extend(other.notes);
        self.programs.merge(&other.programs);
    }
}

/// The sum of a campaign's findings, except for its states and remarks.
#[derive(Debug, Default)]
pub(super) struct FindingTotals {
    pub(super) coverage: FaultCoverage,
    pub(super) programs: ProgramVersions,
    /// The warnings and notes, as they are shown.
    pub(super) warnings: BTreeSet<String>,
    reported: ReportedWarnings,
}

impl FindingTotals {
    /// Adds journaled findings. `describe` returns the text of a warning.
    pub(super) fn add(&mut self, findings: &Findings, describe: impl Fn(&Warning) -> String) {
        self.coverage.merge(findings.coverage.clone());
        self.programs.merge(&findings.programs);
        for warning in &findings.warnings {
            self.reported.insert(warning);
            self.warnings.insert(describe(warning));
        }
        self.warnings.extend(findings.notes.iter().cloned());
        while self.warnings.len() > WARNINGS_MAX {
            self.warnings.pop_last();
        }
    }

    /// Removes the warnings and the coverage that earlier runs had. The rest then counts as known.
    pub(super) fn keep_new(&mut self, findings: &mut Findings) {
        findings.warnings.retain(|it| self.reported.insert(it));
        let tables = &mut findings.coverage.0;
        tables.retain(|program, sites| {
            let Some(known) = self.coverage.0.get(program) else {
                return true;
            };
            sites.retain(|name, site| {
                known.get(name).is_none_or(|known| {
                    site.faults
                        .retain(|kind, trial| known.faults.get(kind).is_none_or(|it| *trial < *it));
                    site.first_seed < known.first_seed || !site.faults.is_empty()
                })
            });
            !sites.is_empty()
        });
        // A table has a maximum size. The sites beyond it would otherwise be new in every run.
        self.coverage.merge(FaultCoverage(tables.clone()));
        for (program, sites) in tables {
            sites.retain(|name, _| self.coverage.0[program].contains_key(name));
        }
    }
}

/// Returns a program's name in the coverage. Programs of different scenarios can have the same name.
pub(super) fn program_key(program: &str, scenario: &str) -> String {
    format!("{program} in {scenario}")
}

/// Whether a field can be omitted from a file.
pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::fault_coverage::{SITES_MAX, SiteCoverage, Trial};

    fn coverage(first_seed: u64) -> FaultCoverage {
        let trials = [
            Trial::Untried,
            Trial::Tried(first_seed),
            Trial::Failed(first_seed),
        ];
        let sites = (first_seed as usize..SITES_MAX + 20).map(|site| {
            let faults = [("kill".into(), trials[site * first_seed as usize % 3])].into();
            (site.to_string(), SiteCoverage { first_seed, faults })
        });
        FaultCoverage([("app".into(), sites.collect())].into())
    }

    #[test]
    fn the_new_coverage_adds_up_to_all_of_it_and_is_never_repeated() {
        let mut totals = FindingTotals::default();
        let mut new_part = |seed| {
            let mut findings = Findings {
                coverage: coverage(seed),
                ..Findings::default()
            };
            totals.keep_new(&mut findings);
            findings.coverage
        };
        let (mut all, mut journaled) = <(FaultCoverage, FaultCoverage)>::default();
        for seed in [6, 4, 5, 3, 1, 2] {
            all.merge(coverage(seed));
            journaled.merge(new_part(seed));
            assert_eq!(journaled, all);
            assert_eq!(new_part(seed).0.values().flatten().count(), 0);
        }
    }
}
