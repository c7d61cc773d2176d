//! Removes the findings that a scenario's `[[accept]]` entries cover.

pub(crate) mod losses;

use super::circumstances::RunCircumstances;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use zabsim_types::internal::circumstances::Accepted;
use zabsim_types::internal::run::{CheckKind, Class, Finding, ONLY_ACCEPTED, RunReport};

/// Returns the index of the first of `entries` that covers `finding`.
fn entry_for(entries: &[Accepted], run: &RunCircumstances, finding: &Finding) -> Option<usize> {
    let (check, cause) = (&finding.check, &finding.diagnosis.cause);
    // A sanitizer's report about a real server is no failure of the application.
    if finding.class < Class::Exit && check.kind != CheckKind::OneHolder {
        return None;
    }
    let circumstances = LazyCell::new(|| run.of_violation(check, finding.at, cause));
    entries.iter().position(|Accepted { entry, .. }| {
        entry.covers(check, cause, || &circumstances)
            && run.explains_loss(&entry.explained_by, cause)
    })
}

/// Returns the findings that no entry of `report` covers. Counts the others there, and updates the
/// lines of their checks.
pub(super) fn filter(
    report: &mut RunReport,
    circumstances: &RunCircumstances,
    findings: Vec<Finding>,
) -> Vec<Finding> {
    let mut accepted_checks = BTreeSet::new();
    let kept = Finding::filter(findings, |finding| {
        let Some(entry) = entry_for(&report.accepted, circumstances, finding) else {
            return false;
        };
        let accepted = &mut report.accepted[entry];
        let program = finding.diagnosis.cause.fields.get("program");
        (accepted.ended).extend(program.filter(|_| finding.class == Class::Exit).cloned());
        accepted.add(finding.violation().into());
        accepted_checks.insert(finding.check.clone());
        true
    });
    for check in &mut report.checks {
        if accepted_checks.contains(&check.name) {
            let first = kept.iter().find(|finding| finding.check == check.name);
            check.ok = first.is_none();
            check.detail = first
                .map_or(ONLY_ACCEPTED, |first| &first.diagnosis.message)
                .into();
        }
    }
    kept
}
