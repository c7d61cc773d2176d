//! The *account* of a set of runs: what they exercised, and what all of them left untested.
//!
//! Every front end uses this module, so that a pass means the same in each. A front end lists the
//! [`Goal`]s of a test, builds an [`Account`] for each run and merges them. A goal that every run
//! missed is a [`Gap`], and [`Gap::is_error`] decides whether it fails the set. Campaigns store only
//! the missed goals in their journal.
//!
//! This module reads only recorded data, so a replay without the programs gives the same results.

mod acceptance;
mod activity;
mod gap;
mod warnings;

pub use acceptance::{
    CoveredBugs, accepted_uses, add_covered_bugs, covered_bugs, unmatched_entries, wide_entries,
};
pub use activity::Activity;
pub use gap::{Gap, Rule, Severity};
pub use warnings::{ReportedWarnings, Warning, warnings_of};

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::circumstances::describe_use;
use zabsim_types::fault_coverage::FaultCoverage;
use zabsim_types::run::RunReport;

/// The maximum number of names in one list of a summary.
const LISTED_MAX: usize = 8;

/// The connections, faults and properties that one or more runs of the same test exercised.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Account {
    runs: u64,
    /// Whether a run had an unexpected result.
    has_failed: bool,
    /// The goals that every run missed.
    gaps: Vec<Gap>,
    /// The copies of programs that connected to a server or a peer. `None` without programs.
    connected: Option<BTreeSet<String>>,
    /// The number of faults that hit a running program, by kind.
    faults: BTreeMap<String, u64>,
    /// The number of items that each property examined, by the name of its check.
    examined: BTreeMap<String, u64>,
    /// The hits of each coverage mark. Only an assertion that a program declared can have none.
    marks: BTreeMap<String, u64>,
    #[serde(default)]
    coverage: FaultCoverage,
    /// The names of the inferred properties.
    #[serde(default)]
    inferred: BTreeSet<String>,
    /// The number of runs that used each `[[accept]]` entry, by its label.
    #[serde(default)]
    accepted: BTreeMap<String, u64>,
    /// How each entry differs from the first violation that failed a run, by its label.
    #[serde(default)]
    mismatches: BTreeMap<String, String>,
    #[serde(default)]
    covered_bugs: CoveredBugs,
}

impl Account {
    /// Returns the account of one run, which missed `gaps`. `activity` is `None` if the run had no
    /// programs.
    pub fn of_run(report: &RunReport, activity: Option<&Activity>, gaps: Vec<Gap>) -> Account {
        let mut account = Account {
            runs: 1,
            has_failed: !report.as_expected(),
            gaps,
            accepted: accepted_uses(report),
            mismatches: acceptance::mismatches(report),
            covered_bugs: covered_bugs(report),
            ..Account::default()
        };
        if let Some(activity) = activity {
            account.connected = Some(activity.connected.clone());
            account.faults = activity.faults.clone();
            account.examined = activity.examined.clone();
            account.inferred = activity.inferred.clone();
            let marks = report.reached.iter();
            account.marks = marks.map(|it| (it.mark.clone(), it.count)).collect();
        }
        account
    }

    /// Returns the account of a run of which only the `gaps` were stored.
    pub fn of_gaps(gaps: Vec<Gap>) -> Account {
        Account {
            runs: 1,
            gaps,
            ..Account::default()
        }
    }

    /// Adds the aimed faults that the run tried.
    #[must_use]
    pub fn with_coverage(mut self, coverage: &FaultCoverage) -> Account {
        self.coverage.clone_from(coverage);
        self
    }

    /// Adds the runs of `other`.
    pub fn merge(&mut self, other: Account) {
        match self.runs {
            0 => self.gaps = other.gaps,
            _ => self.gaps.retain(|gap| other.gaps.contains(gap)),
        }
        self.runs += other.runs;
        self.coverage.merge(other.coverage);
        self.inferred.extend(other.inferred);
        self.has_failed |= other.has_failed;
        add_covered_bugs(&mut self.covered_bugs, &other.covered_bugs);
        for (label, mismatch) in other.mismatches {
            self.mismatches.entry(label).or_insert(mismatch);
        }
        if let Some(connected) = other.connected {
            self.connected.get_or_insert_default().extend(connected);
        }
        for (totals, counts) in [
            (&mut self.faults, other.faults),
            (&mut self.examined, other.examined),
            (&mut self.marks, other.marks),
            (&mut self.accepted, other.accepted),
        ] {
            for (name, count) in counts {
                *totals.entry(name).or_default() += count;
            }
        }
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.runs
    }

    /// Returns the goals that every run missed.
    pub fn gaps(&self) -> &[Gap] {
        &self.gaps
    }

    /// Describes the gaps as errors and warnings. There are none if a run failed, because the
    /// failure may have cut the runs short.
    pub fn conclude(&self, rule: Rule) -> Conclusion {
        let mut conclusion = Conclusion::default();
        if self.has_failed {
            return conclusion;
        }
        for gap in &self.gaps {
            conclusion.add(gap, rule, self.runs);
        }
        let unreached = self.marks.iter().filter(|(_, hits)| **hits == 0);
        let unreached = unreached.map(|(mark, _)| format!("no run hit the assertion {mark}"));
        conclusion.warnings.extend(unreached);
        conclusion
    }

    /// Returns a warning for each `[[accept]]` entry that no run has used, or that covers several bugs.
    pub fn unmatched_entries(&self) -> Vec<String> {
        [
            unmatched_entries(&self.accepted, &self.mismatches),
            wide_entries(&self.covered_bugs),
        ]
        .concat()
    }

    /// Describes what the runs exercised, in a few lines. Returns `None` if they had no programs.
    pub fn summary(&self) -> Option<String> {
        let counted = |counts: &BTreeMap<String, u64>| {
            let mut counts: Vec<_> = counts.iter().collect();
            counts.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
            list(counts.iter().map(|(name, count)| format!("{name} {count}")))
        };
        let coverage = self.coverage.summary();
        let inferred = (!self.inferred.is_empty()).then(|| list(self.inferred.iter().cloned()));
        let accepted = self.accepted.iter();
        let accepted =
            accepted.map(|(label, runs)| format!("Accepted   {}\n", describe_use(label, *runs)));
        let accepted = String::from_iter(accepted);
        Some(format!(
            "Connected  {}\nFaults     {}\nExamined   {}\n{}{accepted}{}{}",
            list(self.connected.as_ref()?.iter().cloned()),
            counted(&self.faults),
            counted(&self.examined),
            inferred.map_or(String::new(), |it| format!("Inferred   {it}\n")),
            coverage.map_or(String::new(), |it| format!("Coverage   {it}\n")),
            (self.coverage.omission()).map_or(String::new(), |it| format!("Not tried  {it}\n"))
        ))
    }
}

/// The messages about what a set of runs left untested. The set fails if there is an error.
#[derive(Debug, Default)]
pub struct Conclusion {
    /// Each error has a `hint:` line.
    pub errors: Vec<String>,
    /// Problems that do not fail the set.
    pub warnings: Vec<String>,
}

impl Conclusion {
    /// Adds a `gap` that all of the `runs` have, as an error or a warning.
    pub fn add(&mut self, gap: &Gap, rule: Rule, runs: u64) {
        let text = gap.describe(runs);
        match gap.is_error(rule, runs) {
            true => self.errors.push(text),
            false => self.warnings.push(text),
        }
    }

    /// Returns the errors followed by the warnings, for a report that has no exit code.
    pub fn messages(self) -> Vec<String> {
        [self.errors, self.warnings].concat()
    }
}

fn list(items: impl ExactSizeIterator<Item = String>) -> String {
    let count = items.len();
    let shown = items.take(LISTED_MAX).collect::<Vec<_>>().join(", ");
    match count {
        0 => "none".to_string(),
        1..=LISTED_MAX => shown,
        _ => format!("{shown} and {} more", count - LISTED_MAX),
    }
}
