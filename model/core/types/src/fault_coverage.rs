//! The faults that a set of runs tried at each site of their programs, and at the servers' disk
//! steps.
//!
//! Each entry holds the lowest seed that qualifies. Merging is therefore idempotent and independent
//! of order, so resumed and overlapping campaigns give the same result.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The row for the faults that fire at a time instead of a site.
pub const ANY_TIME: &str = "any time";

/// The table for the servers' disk steps. No program can have this name.
pub const DISK_STEPS: &str = "disk steps";

/// The maximum number of sites of one program. Generated names can make them unbounded.
pub const SITES_MAX: usize = 500;

/// The destructive kinds of faults that apply to any client of ZooKeeper.
const DESTRUCTIVE_KINDS: [&str; 3] = ["delete-node", "rebuild", "restore"];

/// The sites of each program, by the program's name and then the site's name.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FaultCoverage(pub BTreeMap<String, BTreeMap<String, SiteCoverage>>);

/// The faults that apply to one site.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SiteCoverage {
    /// The lowest seed that reached the site.
    pub first_seed: u64,
    /// The result of each applicable kind of fault.
    pub faults: BTreeMap<String, Trial>,
}

/// The result of one kind of fault at one site. Merging keeps the lesser value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trial {
    /// The run with this seed injected the fault and failed, possibly because of another fault.
    Failed(u64),
    /// The run with this seed injected the fault.
    Tried(u64),
    /// No run injected the fault.
    Untried,
}

impl FaultCoverage {
    /// Adds the runs of `other`.
    pub fn merge(&mut self, other: FaultCoverage) {
        for (program, sites) in other.0 {
            let is_limited = !program.starts_with(DISK_STEPS);
            let known = self.0.entry(program).or_default();
            for (name, site) in sites {
                let merged = known.entry(name).or_insert_with(|| site.clone());
                merged.first_seed = merged.first_seed.min(site.first_seed);
                for (kind, trial) in site.faults {
                    let best = merged.faults.entry(kind).or_insert(trial);
                    *best = trial.min(*best);
                }
            }
            while is_limited && known.len() > SITES_MAX {
                known.pop_last();
            }
        }
    }

    /// Marks the faults of a single run as those of a failed run.
    pub fn mark_failed(&mut self) {
        let sites = self.0.values_mut().flat_map(BTreeMap::values_mut);
        for trial in sites.flat_map(|site| site.faults.values_mut()) {
            if let Trial::Tried(seed) = *trial {
                *trial = Trial::Failed(seed);
            }
        }
    }

    /// Whether any faults were aimed at programs.
    pub fn has_programs(&self) -> bool {
        self.0.keys().any(|it| !it.starts_with(DISK_STEPS))
    }

    /// Describes the destructive faults in one line, if they would apply but were not allowed.
    pub fn omission(&self) -> Option<&'static str> {
        let has_client = self.0.values().any(|it| it.contains_key("connect"));
        let sites = self.0.values().flat_map(BTreeMap::values);
        let mut kinds = sites.flat_map(|it| it.faults.keys());
        (has_client && !kinds.any(|it| DESTRUCTIVE_KINDS.contains(&&**it))).then_some(
            "an operator's destructive actions; set `destructive = true` in [random] to add them",
        )
    }

    /// Describes the coverage in one line. Returns `None` if there is no site.
    pub fn summary(&self) -> Option<String> {
        let sites = || self.0.values().flat_map(BTreeMap::values);
        let trials = || sites().flat_map(|site| site.faults.values());
        let newest = sites().map(|site| site.first_seed).max()?;
        let site = if self.has_programs() {
            "site"
        } else {
            "disk step"
        };
        Some(format!(
            "tried {} of {} pairs of a {site} and a fault; seed {newest} reached the newest {site}",
            trials().filter(|it| **it != Trial::Untried).count(),
            trials().count(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(first_seed: u64, site: &str, trials: [Trial; 2]) -> FaultCoverage {
        let faults = ["cut", "kill"].map(String::from).into_iter().zip(trials);
        let faults = faults.collect();
        let sites = [(site.into(), SiteCoverage { first_seed, faults })];
        FaultCoverage([("app".into(), sites.into())].into())
    }

    #[test]
    fn merging_ignores_order_and_duplicates_and_keeps_failures() {
        let mut runs = [
            run(1, "connect", [Trial::Tried(1), Trial::Untried]),
            run(2, "connect", [Trial::Tried(2), Trial::Untried]),
            run(3, "reconnect", [Trial::Untried, Trial::Tried(3)]),
        ];
        runs[1].mark_failed();
        let merged = |order: &[usize]| {
            let mut all = FaultCoverage::default();
            order.iter().for_each(|at| all.merge(runs[*at].clone()));
            all
        };
        let all = merged(&[0, 1, 2]);
        assert_eq!(all, merged(&[2, 1, 0, 1]));
        assert_eq!(all.0["app"]["connect"].faults["cut"], Trial::Failed(2));
        assert_eq!(
            all.summary().as_deref(),
            Some("tried 2 of 4 pairs of a site and a fault; seed 3 reached the newest site")
        );
    }
}
