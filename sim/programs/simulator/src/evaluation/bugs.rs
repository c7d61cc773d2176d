//! Identifies each bug among the findings of a run.
//!
//! Reports store a run's other failures by their symptoms. If two bugs have the same symptom, the
//! later one gets the ID of its behavior as a further field, so that a known bug cannot hide it.

use super::Evaluation;
use super::behavior::Examination;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use zabsim_engine::run::RunOutcome;
use zabsim_types::behavior::Behavior;
use zabsim_types::run::{CheckKind, Finding, Role, RunReport};
use zabsim_types::symptom::symptom_of;

/// The maximum number of a run's symptoms that get a behavior.
const SYMPTOMS_MAX: usize = 100;

/// The maximum number of findings with one symptom that get a behavior.
const OCCURRENCES_MAX: usize = 50;

/// Returns the indexes of the findings that get a behavior, in ascending order. Of too many with
/// one symptom, it selects those after the longest gaps, because a bug often fails in bursts.
fn examined(findings: &[Finding]) -> Vec<usize> {
    let mut by_symptom = BTreeMap::<_, Vec<_>>::new();
    for (index, finding) in findings.iter().enumerate() {
        // A program that never starts or finishes after another one's exit shows no further bug.
        let is_consequence =
            finding.role == Role::Repeat && finding.check.kind == CheckKind::Program;
        if finding.is_applications() && !is_consequence {
            let onset = finding.diagnosis.cause.submission().unwrap_or(finding.at);
            by_symptom
                .entry(symptom_of(finding))
                .or_default()
                .push((onset, index));
        }
    }
    let mut groups = Vec::from_iter(by_symptom.into_values());
    groups.sort_by_key(|group| group[0].1);
    let mut selected = Vec::new();
    for mut group in groups.into_iter().take(SYMPTOMS_MAX) {
        selected.push(group[0].1);
        group.sort();
        selected.push(group[0].1);
        let gaps = group
            .array_windows()
            .map(|[(earlier, _), (later, index)]| (Reverse(later.since(*earlier)), *index));
        let mut gaps = Vec::from_iter(gaps);
        gaps.sort();
        selected.extend(
            gaps.into_iter()
                .take(OCCURRENCES_MAX)
                .map(|(_, index)| index),
        );
    }
    selected.sort();
    selected.dedup();
    selected
}

/// Returns the run's violation, followed by the other findings that get a behavior.
pub(crate) fn examined_findings(report: &RunReport) -> Vec<Finding> {
    let others = examined(report.findings())
        .into_iter()
        .map(|index| report.findings()[index].clone());
    report
        .failures()
        .into_iter()
        .take(1)
        .chain(others)
        .collect()
}

/// Sets the behaviors of the run's failures. Each is extended by all of its occurrences, because an
/// entry that accepts the bug must cover them.
pub(crate) fn identify(evaluation: &Evaluation, outcome: &mut RunOutcome) {
    let Some(first) = outcome.report.failures().into_iter().next() else {
        return;
    };
    let (examination, findings) = (
        Examination::new(evaluation, outcome),
        outcome.report.findings(),
    );
    let own = examination.behavior(&first);
    let mut bugs = BTreeMap::from_iter(own.clone().map(|bug| (bug.text.clone(), bug)));
    // The index of each finding with the text of its behavior, and whether it is the first with
    // that.
    let (decisive, mut occurrences) = (Finding::decisive(findings), Vec::new());
    for index in examined(findings) {
        let finding = &findings[index];
        let Some(found) = examination.behavior(finding) else {
            continue;
        };
        let text = found.text.clone();
        match bugs.get_mut(&text) {
            Some(known) => {
                extend(known, found, finding, evaluation);
                occurrences.push((index, text, false));
            }
            // `first` is that finding too, but only to the millisecond.
            None if decisive.is_some_and(|decisive| std::ptr::eq(decisive, finding)) => {}
            None => {
                bugs.insert(text.clone(), found);
                occurrences.push((index, text, true));
            }
        }
    }
    let (report, mut others) = (&mut outcome.report, BTreeMap::new());
    let first_symptom = symptom_of(&first);
    for (index, text, is_new) in occurrences {
        if is_new {
            let symptom = symptom_of(&report.findings()[index]);
            let is_taken = symptom == first_symptom
                || symptom.is_some_and(|symptom| others.contains_key(&symptom));
            report.set_apart(index, is_taken.then(|| bugs[&text].id()));
        }
        let finding = &report.findings()[index];
        let symptom = symptom_of(finding).filter(|_| finding.role != Role::Repeat);
        if let Some(symptom) = symptom.filter(|symptom| Some(symptom) != first_symptom.as_ref()) {
            others
                .entry(symptom)
                .or_insert_with(|| bugs[&text].without_site());
        }
    }
    (report.behavior, report.other_behaviors) =
        (own.and_then(|own| bugs.remove(&own.text)), others);
}

/// Adds another occurrence to `bug`: the behavior `found` of `finding`.
fn extend(bug: &mut Behavior, found: Behavior, finding: &Finding, evaluation: &Evaluation) {
    bug.add_duration(&found);
    bug.claims.extend(found.claims);
    // Only the entry for weak evidence requires the trigger.
    bug.has_other_triggers |= bug.is_weak
        && bug.trigger.as_ref().is_some_and(|trigger| {
            let (check, cause) = (&finding.check, &finding.diagnosis.cause);
            !(evaluation
                .circumstances
                .of_violation(check, finding.at, cause))
            .contains(trigger)
        });
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::run::Class;
    use zabsim_types::{Time, diagnosis};

    #[test]
    fn the_start_of_each_burst_is_examined() {
        let times = (0..300).map(|index| index + 10_000 * (index / 100));
        let finding = |at_ms| {
            Finding::new(
                "items:app",
                Class::Property,
                Time::from_ms(at_ms),
                diagnosis!(ProcessedTwice, "again"),
            )
        };
        let examined = examined(&Vec::from_iter(times.map(finding)));
        assert!(
            [0, 100, 200].iter().all(|index| examined.contains(index)),
            "{examined:?}"
        );
        assert_eq!(examined.len(), 1 + OCCURRENCES_MAX);
    }
}
