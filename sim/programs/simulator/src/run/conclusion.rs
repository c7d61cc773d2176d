//! Concludes a run of a scenario or a Cargo test. Every front end performs these steps.

use super::recovery::Comparison;
use crate::evaluation::accept::losses;
use crate::evaluation::behavior::Examination;
use crate::evaluation::check::Requirements;
use crate::evaluation::circumstances::RunCircumstances;
use crate::evaluation::downtime::add_application_downtime;
use crate::evaluation::final_state::Examiner;
use crate::evaluation::{Evaluation, apply, checks};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_engine::run::RunOutcome;
use zabsim_types::behavior::Behavior;
use zabsim_types::run::{Class, Finding, Verdict};
use zabsim_types::symptom::symptom_of;

/// The maximum number of a run's other failures that get a behavior, and of the repetitions of each.
const OTHERS_MAX: usize = 100;

/// Performs the checks that need the test's requirements. `check_expectations` adds those of a
/// front end. A `comparison` may replace the outcome by that of a continuation. Returns the events
/// from which the circumstances of a violation are derived.
pub fn conclude(
    required: &Requirements<'_>,
    mut comparison: Option<Comparison<'_>>,
    outcome: &mut RunOutcome,
    check_expectations: impl FnOnce(&mut RunOutcome, Examiner<'_>),
) -> Arc<RunCircumstances> {
    if let Some(comparison) = &mut comparison {
        comparison.is_strict = required.is_strict;
    }
    // A continuation skips faults and check commands, so the declared requirements do not apply.
    let is_continuation = |outcome: &RunOutcome| {
        (outcome.inference()).is_some_and(|found| found.continuation.is_some())
    };
    let habits = || comparison.as_ref()?.habits();
    let examiner = Examiner {
        habits: comparison.is_some().then_some(&habits),
    };
    if !is_continuation(outcome) && outcome.report.machine_problem().is_none() {
        apply(checks::OF_TESTS, required, outcome, examiner);
        add_application_downtime(required, outcome);
        check_expectations(outcome, examiner);
        examiner.examine(outcome, &outcome.report.failures());
        let dumps = (comparison.as_ref()).and_then(|pending| pending.dump_if_suspect(outcome));
        Evaluation::of(outcome).processes.release();
        // A test that expects a failure may get it from the comparison.
        let report = &outcome.report;
        let may_recover = report.verdict == Verdict::Pass
            || required.verdict != Verdict::Pass && report.class() == Some(Class::Expectation);
        if let Some(comparison) = comparison.as_ref().filter(|_| may_recover) {
            comparison.compare(outcome, dumps.as_ref());
        }
    }
    losses::count(outcome);
    apply(
        &[checks::recovery::CHECK],
        required,
        outcome,
        Examiner::default(),
    );
    if is_continuation(outcome) {
        add_application_downtime(required, outcome);
        let unmet = outcome.report.mark_unexpected(required.verdict);
        outcome.report.unmet.extend(unmet);
    }
    let evaluation = Evaluation::of(outcome);
    evaluation.processes.release();
    evaluation.circumstances.add_to_report(&mut outcome.report);
    add_behaviors(&evaluation, outcome);
    Arc::clone(&evaluation.circumstances)
}

/// Identifies the bugs of the run's failures.
fn add_behaviors(evaluation: &Evaluation, outcome: &mut RunOutcome) {
    let failures = outcome.report.failures();
    let Some((first, others)) = failures.split_first() else {
        return;
    };
    let examination = Examination::new(evaluation, outcome);
    let describe = |finding: &Finding| {
        let behavior = examination.behavior(finding)?;
        Some(with_repetitions(
            behavior,
            finding,
            &failures,
            (evaluation, &examination),
        ))
    };
    let (mut behavior, mut by_symptom) = (describe(first), BTreeMap::new());
    let mut seen = BTreeSet::from([symptom_of(first)]);
    for other in others
        .iter()
        .filter(|other| seen.insert(symptom_of(other)))
        .take(OTHERS_MAX)
    {
        if let Some((symptom, found)) = symptom_of(other).zip(describe(other)) {
            if let Some(first) = behavior.as_mut().filter(|first| first.text == found.text) {
                first.claims.extend(found.claims.clone());
                first.add_duration(&found);
            }
            by_symptom.insert(symptom, found.without_site());
        }
    }
    (outcome.report.behavior, outcome.report.other_behaviors) = (behavior, by_symptom);
}

/// Extends the `behavior` of `finding` by its repetitions among `failures`, because an entry that
/// accepts the bug must cover those too.
fn with_repetitions(
    mut behavior: Behavior,
    finding: &Finding,
    failures: &[Finding],
    (evaluation, examination): (&Evaluation, &Examination<'_>),
) -> Behavior {
    if behavior.duration_us.is_none() && !behavior.is_weak {
        return behavior;
    }
    let (symptom, code) = (symptom_of(finding), &finding.diagnosis.cause.code);
    let alike = failures
        .iter()
        .filter(|other| other.diagnosis.cause.code == *code);
    for other in alike
        .filter(|other| symptom_of(other) == symptom)
        .skip(1)
        .take(OTHERS_MAX)
    {
        if let Some(found) = examination
            .behavior(other)
            .filter(|found| found.text == behavior.text)
        {
            behavior.add_duration(&found);
            let (check, cause) = (&other.check, &other.diagnosis.cause);
            behavior.has_other_triggers |= behavior.trigger.as_ref().is_some_and(|trigger| {
                !(evaluation
                    .circumstances
                    .of_violation(check, other.at, cause))
                .contains(trigger)
            });
        }
    }
    behavior
}
