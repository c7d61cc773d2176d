//! Removes the accepted violations from the result of a declared property.

use crate::record::circumstances::RunCircumstances;
use crate::run::acceptance::ONLY_ACCEPTED;
use zabsim_properties::{Evaluation, Failure};
use zabsim_types::internal::run::{RunReport, Verdict};

/// Counts the accepted failures of the check `name` in `report`, and removes them from `result`. If
/// none is left, the first repeat that is not accepted takes their place.
pub(super) fn remove_accepted(
    name: &str,
    result: &mut Evaluation,
    report: &mut RunReport,
    circumstances: &RunCircumstances,
) {
    let mut counts = |it: &Failure| {
        it.verdict != Verdict::Fail || !circumstances.accept(report, name, it.at, &it.diagnosis)
    };
    let count = result.failures.len();
    result.failures.retain(&mut counts);
    if result.failures.len() < count && result.failures.iter().all(|it| it.verdict != Verdict::Fail)
    {
        result.detail = ONLY_ACCEPTED.into();
        result
            .failures
            .splice(..0, result.repeats.drain(..).find(counts));
    }
}
