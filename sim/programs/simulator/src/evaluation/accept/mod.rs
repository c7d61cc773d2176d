//! Removes the findings that a scenario's `[[accept]]` entries cover.

pub(crate) mod losses;

use super::Evaluation;
use super::behavior::Examination;
use super::final_state::Examiner;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use zabsim_engine::run::RunOutcome;
use zabsim_types::Time;
use zabsim_types::behavior::Behavior;
use zabsim_types::circumstances::{Acceptance, Accepted};
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::{CheckKind, Class, Finding, ONLY_ACCEPTED};

/// The number of an entry's violations in one run whose behaviors are compared.
const COMPARED_MAX: u64 = 20;

/// Returns the index of the first of `entries` that covers `finding`. `behavior` is called only if
/// an entry needs it.
fn entry_for(
    entries: &[Accepted],
    evaluation: &Evaluation,
    finding: &Finding,
    behavior: impl FnOnce() -> Option<Behavior>,
) -> Option<usize> {
    let (check, cause, run) = (
        &finding.check,
        &finding.diagnosis.cause,
        &evaluation.circumstances,
    );
    // A sanitizer's report about a real server is no failure of the application.
    if finding.class < Class::Exit && check.kind != CheckKind::OneHolder {
        return None;
    }
    let circumstances = LazyCell::new(|| run.of_violation(check, finding.at, cause));
    let behavior = LazyCell::new(behavior);
    entries.iter().position(|Accepted { entry, .. }| {
        entry.covers((check, cause), || &circumstances, || behavior.as_ref())
            && run.explains_loss(entry, cause)
    })
}

/// Whether `entry`, which has covered `behavior`, may cover other bugs too. It then has only a
/// circumstance, or the behavior's former text.
fn is_wide(entry: &Acceptance, behavior: &str) -> bool {
    match &entry.behavior {
        Some(text) => !is_same_text(text, behavior),
        None => entry.when.is_some(),
    }
}

/// Counts a violation that `accepted` covers. A wide entry also keeps its behavior.
fn add_use(
    accepted: &mut Accepted,
    finding: &Finding,
    behavior: impl FnOnce() -> Option<Behavior>,
) {
    let entry = &accepted.entry;
    if (entry.when.is_some() || entry.behavior.is_some()) && accepted.violations < COMPARED_MAX {
        let strong = behavior().filter(|found| !found.is_weak && is_wide(entry, &found.text));
        (accepted.behaviors).extend(strong.map(|behavior| behavior.text));
    }
    accepted.add(finding.violation());
}

/// Describes how a lost item exceeds the entries for documented losses, if its property has any.
fn describe_excess(
    entries: &[Accepted],
    evaluation: &Evaluation,
    finding: &Finding,
) -> Option<String> {
    let cause = &finding.diagnosis.cause;
    let own = entries.iter().map(|accepted| &accepted.entry);
    let mut own =
        own.filter(|entry| entry.property == *finding.check && !entry.explained_by.is_empty());
    let late = own.clone().filter_map(|entry| {
        let (age_us, event) = evaluation.circumstances.age_of_loss(entry, cause)?;
        Some((age_us, event, entry.at_most_us?))
    });
    let age_us = finding.at.since(cause.submission()?);
    match late.min() {
        Some((age_us, event, bound_us)) => Some(format!(
            "; it was {} old when {event}, but only losses of {} are accepted",
            Time(age_us),
            Time(bound_us)
        )),
        None => own.next().map(|_| {
            format!(
                "; it was {} old at the end, and no accepted cause followed it",
                Time(age_us)
            )
        }),
    }
}

/// Returns the findings that the run's scenario does not accept. Counts the others in its report, and
/// updates the lines of their checks.
pub fn remove_accepted(
    outcome: &mut RunOutcome,
    findings: Vec<Finding>,
    examiner: Examiner<'_>,
) -> Vec<Finding> {
    if (outcome.report.accepted.iter()).any(|accepted| accepted.entry.behavior.is_some()) {
        examiner.examine(outcome, &findings);
    }
    let (evaluation, mut entries) = (
        Evaluation::of(outcome),
        std::mem::take(&mut outcome.report.accepted),
    );
    let mut accepted_checks = BTreeSet::new();
    let mut kept = {
        let examination = LazyCell::new(|| Examination::new(&evaluation, outcome));
        Finding::filter(findings, |finding| {
            let behavior = || examination.behavior(finding);
            let Some(entry) = entry_for(&entries, &evaluation, finding, behavior) else {
                return false;
            };
            let accepted = &mut entries[entry];
            let program = finding.diagnosis.cause.fields.get("program");
            (accepted.ended).extend(program.filter(|_| finding.class == Class::Exit).cloned());
            add_use(accepted, finding, behavior);
            accepted_checks.insert(finding.check.clone());
            true
        })
    };
    for finding in &mut kept {
        let excess = describe_excess(&entries, &evaluation, finding);
        finding.diagnosis.message.extend(excess);
    }
    let report = &mut outcome.report;
    report.accepted = entries;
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
