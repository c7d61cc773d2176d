//! Removes the accepted violations from the results of the declared properties.
//!
//! Most checks stop at their first violation, or report each kind only once. After an accepted one,
//! they therefore examine the rest of the run again.

use crate::record::circumstances::RunCircumstances;
use crate::run::acceptance::ONLY_ACCEPTED;
use zabsim_properties::{Evaluation, Failure};
use zabsim_types::Time;
use zabsim_types::internal::run::{RunReport, Verdict};

/// The name and the result of each check.
pub(super) type Results = Vec<(String, Evaluation)>;

/// The maximum number of times that the rest of a run is examined.
const ROUNDS_MAX: usize = 200;

/// The codes of the violations that a part of a run can prove by itself.
const LOCAL_CODES: [&str; 5] = [
    "forbidden-line",
    "no-progress",
    "too-many-holders",
    "shared-and-exclusive",
    "token-not-increasing",
];

/// Counts the accepted failures of `results` in `report`, and replaces them with later ones that are
/// not accepted. `evaluate_after` checks the properties on the events after a time.
pub(super) fn remove_accepted(
    results: &mut Results,
    report: &mut RunReport,
    circumstances: &RunCircumstances,
    evaluate_after: &dyn Fn(Time) -> Results,
) {
    for (name, result) in results {
        let is_local =
            |it: &Failure| name == "assertions" || LOCAL_CODES.contains(&&*it.diagnosis.cause.code);
        for _ in 0..ROUNDS_MAX {
            let accept = |it: &mut Failure| {
                it.verdict == Verdict::Fail
                    && circumstances.accept(report, name, it.at, &it.diagnosis)
            };
            let accepted = Vec::from_iter(result.failures.extract_if(.., accept));
            if accepted.is_empty() || !result.failures.is_empty() {
                break;
            }
            result.detail = ONLY_ACCEPTED.into();
            let Some(since) = accepted
                .iter()
                .filter(|it| is_local(it))
                .map(|it| it.at)
                .min()
            else {
                break;
            };
            let later = evaluate_after(since).into_iter().filter(|it| it.0 == *name);
            let later = later.flat_map(|it| it.1.failures);
            result.failures = later.filter(|it| is_local(it) && it.at > since).collect();
        }
        // A program that repeats a violation very often has used up the rounds.
        (result.failures).retain(|it| !circumstances.accept(report, name, it.at, &it.diagnosis));
    }
}
