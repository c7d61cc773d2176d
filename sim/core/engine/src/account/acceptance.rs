//! Counts the uses of `[[accept]]` entries, and warns about those that match no violation. Such an
//! entry may be misspelled, or outlive its bug and later hide another one.

use std::collections::BTreeMap;
use zabsim_types::internal::circumstances::{Acceptance, Accepted};
use zabsim_types::internal::run::RunReport;
use zabsim_types::text::quoted;

/// Returns 1 for each `[[accept]]` entry that a run has used and 0 for the others, by label.
pub fn accepted_uses(report: &RunReport) -> BTreeMap<String, u64> {
    let mut uses = BTreeMap::new();
    // An entry for a documented loss is no mistake if no run suffers that loss.
    let is_listed =
        |accepted: &&Accepted| accepted.violations > 0 || accepted.entry.explained_by.is_empty();
    for accepted in report.accepted.iter().filter(is_listed) {
        *uses.entry(label(accepted, report)).or_default() |= u64::from(accepted.violations > 0);
    }
    uses
}

/// Returns a warning for each entry without `uses`. Both maps are keyed by the entry's label.
/// `mismatches` has the entry's difference from a violation, if that is known.
pub fn unmatched_entries(
    uses: &BTreeMap<String, u64>,
    mismatches: &BTreeMap<String, String>,
) -> Vec<String> {
    let unused = uses.iter().filter(|(_, runs)| **runs == 0);
    Vec::from_iter(unused.map(|(label, _)| {
        let mismatch = mismatches.get(label).map(|text| format!("; {text}"));
        format!(
            "an [[accept]] entry matched no violation: {label}{}\n\
             hint: compare it with the entry that `zabsim explain` prints, or remove it if the \
             bug is fixed",
            mismatch.unwrap_or_default()
        )
    }))
}

/// Describes how each entry differs from the run's violation, by label. Empty without a violation.
pub(super) fn mismatches(report: &RunReport) -> BTreeMap<String, String> {
    let describe = |entry: &Acceptance| {
        let found = Acceptance::suggested(&report.violation.as_ref()?.check, report.cause()?, None);
        if entry.property != found.property {
            return Some(format!("the violated property is {}", found.property));
        }
        let mut fields = entry.violation.iter();
        let field = fields.find(|(key, value)| found.violation.get(*key) != Some(value));
        Some(
            match field.map(|(key, _)| (key, found.violation.get(key))) {
                Some((key, Some(value))) => format!("the violation has {key} = {}", quoted(value)),
                Some((key, None)) => format!("the violation has no field {}", quoted(key)),
                None => "the violation has other circumstances".into(),
            },
        )
    };
    let entries = report.accepted.iter();
    BTreeMap::from_iter(
        entries.filter_map(|accepted| Some((label(accepted, report), describe(&accepted.entry)?))),
    )
}

fn label(accepted: &Accepted, report: &RunReport) -> String {
    (accepted.entry).label(report.accepted.iter().map(|other| &other.entry))
}
