//! Concludes a run of a scenario or a Cargo test. Every front end performs these steps.

use super::recovery::Comparison;
use crate::evaluation::accept::losses;
use crate::evaluation::check::Requirements;
use crate::evaluation::circumstances::RunCircumstances;
use crate::evaluation::downtime::add_application_downtime;
use crate::evaluation::{Evaluation, apply, checks};
use std::sync::Arc;
use zabsim_engine::internal::run::RunOutcome;
use zabsim_types::internal::run::{Class, Verdict};

/// Performs the checks that need the test's requirements. `check_expectations` adds those of a
/// front end. A `comparison` may replace the outcome by that of a continuation. Returns the events
/// from which the circumstances of a violation are derived.
pub fn conclude(
    required: &Requirements<'_>,
    comparison: Option<Comparison<'_>>,
    outcome: &mut RunOutcome,
    check_expectations: impl FnOnce(&mut RunOutcome),
) -> Arc<RunCircumstances> {
    // A continuation skips faults and check commands, so the declared requirements do not apply.
    let is_continuation = |outcome: &RunOutcome| {
        (outcome.inference()).is_some_and(|found| found.continuation.is_some())
    };
    if !is_continuation(outcome) && outcome.report.machine_problem().is_none() {
        apply(checks::OF_TESTS, required, outcome);
        add_application_downtime(required, outcome);
        check_expectations(outcome);
        // A test that expects a failure may get it from the comparison.
        let report = &outcome.report;
        let may_recover = report.verdict() == Verdict::Pass
            || required.verdict != Verdict::Pass && report.class() == Some(Class::Expectation);
        if let Some(comparison) = comparison.filter(|_| may_recover) {
            comparison.compare(outcome);
        }
    }
    losses::count(outcome);
    apply(&[checks::recovery::CHECK], required, outcome);
    if is_continuation(outcome) {
        add_application_downtime(required, outcome);
        let unmet = outcome.report.mark_unexpected(required.verdict);
        outcome.report.unmet.extend(unmet);
    }
    let circumstances = Arc::clone(&Evaluation::of(outcome).circumstances);
    circumstances.add_to_report(&mut outcome.report);
    circumstances
}
