//! Concludes a run of a scenario or a Cargo test. Every front end performs these steps.

use super::recovery::Comparison;
use crate::evaluation::accept::losses;
use crate::evaluation::check::Requirements;
use crate::evaluation::circumstances::RunCircumstances;
use crate::evaluation::downtime::add_application_downtime;
use crate::evaluation::final_state::Examiner;
use crate::evaluation::{Evaluation, apply, bugs, checks};
use std::sync::Arc;
use zabsim_engine::run::RunOutcome;
use zabsim_types::run::{Class, Verdict};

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
        examiner.examine(outcome, &bugs::examined_findings(&outcome.report));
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
    bugs::identify(&evaluation, outcome);
    Arc::clone(&evaluation.circumstances)
}
