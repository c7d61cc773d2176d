//! Checks that the programs of a run have recovered, after its declared expectations.

use zabsim_simulator::internal::RunOutcome;
use zabsim_simulator::internal::recovery::{Comparison, check_recovery};
use zabsim_types::internal::run::Verdict;

/// Whether the run has continued to confirm a loss. The declared expectations do not apply to it,
/// because it has skipped faults and check commands.
pub(super) fn is_continuation(outcome: &RunOutcome) -> bool {
    let inference = outcome.inputs.as_ref().and_then(|it| it.inference());
    inference.is_some_and(|it| it.continuation.is_some())
}

/// Checks the inferred properties if the run has violated nothing else, and settles its verdict.
pub(super) fn evaluate(
    expected: Verdict,
    comparison: Option<Comparison<'_>>,
    outcome: &mut RunOutcome,
) {
    let report = &outcome.report;
    let has_passed = report.verdict == Verdict::Pass
        || report.cause().is_some_and(|it| it.code == "wrong-verdict");
    check_recovery(comparison.filter(|_| has_passed), outcome);
    if !is_continuation(outcome) {
        return;
    }
    let report = &mut outcome.report;
    report.as_expected = report.verdict == expected;
    if let Some(cause) = report.cause().filter(|_| !report.as_expected) {
        report.set_cause(cause.with_presentation(|shown| shown.unexpected = true));
        let (verdict, expected) = (report.verdict.word(), expected.word());
        report.unmet = vec![format!("the verdict is {verdict}, expected {expected}")];
    }
}
