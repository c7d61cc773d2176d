//! Counts the uses of `[[accept]]` entries, and warns about those that match no violation. Such an
//! entry may be misspelled, or outlive its bug and later hide another one.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::acceptance::fields_of;
use zabsim_types::circumstances::{Acceptance, Accepted};
use zabsim_types::run::RunReport;
use zabsim_types::text::{quoted, rounded_duration};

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

/// The behaviors that each entry has covered without having their text, by the entry's label.
pub type CoveredBugs = BTreeMap<String, BTreeSet<String>>;

/// Returns the bugs that the entries have covered in one run.
pub fn covered_bugs(report: &RunReport) -> CoveredBugs {
    let entries = report
        .accepted
        .iter()
        .filter(|accepted| !accepted.behaviors.is_empty());
    entries
        .map(|accepted| (label(accepted, report), accepted.behaviors.clone()))
        .collect()
}

/// Adds the bugs of further runs to `all`.
pub fn add_covered_bugs(all: &mut CoveredBugs, more: &CoveredBugs) {
    for (label, bugs) in more {
        all.entry(label.clone())
            .or_default()
            .extend(bugs.iter().cloned());
    }
}

/// Returns a warning for each entry that covers several bugs.
pub fn wide_entries(covered: &CoveredBugs) -> Vec<String> {
    let wide = covered.iter().filter(|(_, bugs)| bugs.len() > 1);
    Vec::from_iter(wide.map(|(label, bugs)| {
        let lines = String::from_iter(
            bugs.iter()
                .map(|bug| format!("\n  behavior = {}", quoted(bug))),
        );
        format!(
            "an [[accept]] entry covers {} bugs: {label}{lines}\n\
             hint: give it the `behavior` that you mean to accept",
            bugs.len()
        )
    }))
}

/// Describes how each entry differs from the run's violation, by label. Empty without a violation.
pub(super) fn mismatches(report: &RunReport) -> BTreeMap<String, String> {
    let describe = |entry: &Acceptance| {
        let (check, found) = (
            &report.violation.as_ref()?.check,
            fields_of(&report.cause()?),
        );
        let behavior = report.behavior.as_ref();
        if *check != entry.property {
            return Some(format!("the violated property is {check}"));
        }
        if let Some((wanted, behavior)) = entry.behavior.as_ref().zip(behavior)
            && !behavior.is_named(wanted)
        {
            return Some(format!("the behavior is {}", quoted(&behavior.text)));
        }
        if let Some(behavior) = behavior.filter(|found| !entry.allows(found)) {
            let text = quoted(&behavior.text);
            return Some(format!(
                "a programming error needs an entry with behavior = {text}"
            ));
        }
        if let Some((bound, us)) = entry
            .at_most_us
            .zip(behavior.and_then(|found| found.duration_us))
            && us > bound
        {
            return Some(format!("the behavior lasts {}", rounded_duration(us)));
        }
        let mut fields = entry.violation.iter();
        let field = fields.find(|(key, value)| found.get(*key) != Some(value));
        Some(match field.map(|(key, _)| (key, found.get(key))) {
            Some((key, Some(value))) => format!("the violation has {key} = {}", quoted(value)),
            Some((key, None)) => format!("the violation has no field {}", quoted(key)),
            None => "the violation has other circumstances".into(),
        })
    };
    let entries = report.accepted.iter();
    BTreeMap::from_iter(
        entries.filter_map(|accepted| Some((label(accepted, report), describe(&accepted.entry)?))),
    )
}

fn label(accepted: &Accepted, report: &RunReport) -> String {
    (accepted.entry).label(report.accepted.iter().map(|other| &other.entry))
}
