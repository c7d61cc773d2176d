//! Compares failures by the first thing that went wrong.
//!
//! A fingerprint also covers a run's other failures, and details that keep the shrinker from
//! drifting to a different failure. Both vary between the runs of one bug. A *symptom* omits them.

use crate::cause::Code;
pub use crate::cause::normalization::without_numbers;
use crate::redaction::is_same_text;

use crate::cause::{Cause, OTHERS};
use crate::fingerprint::{EnsemblePhase, Fingerprint};
use crate::run::Finding;

/// The fields that depend on when a fault fired, by the code of their cause.
const INCIDENTAL_FIELDS: [(Code, &str); 3] = [
    (Code::NoProgress, "printed"),
    (Code::OverlappingClaims, "overlap"),
    (Code::Vacant, "held"),
];

/// Returns the symptom of a violation of `check`, or `None` if `shape` is not a cause. One bug shows
/// in several phases of the ensemble, so `broadcast` stands for each of them.
pub fn symptom(check: &str, shape: &str, phase: &str) -> Option<String> {
    let phase = match EnsemblePhase::from_word(phase) {
        EnsemblePhase::Unknown => EnsemblePhase::Unknown.word(),
        _ => EnsemblePhase::Broadcast.word(),
    };
    Some(format!(
        "{check} {phase} {}",
        essential(Cause::parse(shape)?).shape()
    ))
}

/// Returns the symptom of an application's finding.
pub fn symptom_of(finding: &Finding) -> Option<String> {
    symptom(
        &finding.check,
        &finding.diagnosis.cause.shape(),
        EnsemblePhase::Unknown.word(),
    )
}

/// Returns `cause` with only the fields that belong to its symptom.
pub fn essential(mut cause: Cause) -> Cause {
    let code = cause.code.clone();
    (cause.fields)
        .retain(|name, _| name != OTHERS && !INCIDENTAL_FIELDS.contains(&(code.clone(), name)));
    // Numbered resources, such as shards, share their code.
    if let Some(claim) = cause.fields.get_mut("claim") {
        *claim = without_numbers(claim, '0');
    }
    if code == Code::OverlappingClaims {
        let mut holders = ["first", "second"].map(|it| cause.fields.remove(it).unwrap_or_default());
        holders.sort();
        cause = cause.with("holders", holders.join(" "));
    }
    cause
}

/// Whether a run that failed with `shape` had other failures too.
pub fn has_other_failures(shape: &str) -> bool {
    Cause::parse(shape).is_some_and(|it| it.fields.contains_key(OTHERS))
}

/// Whether two fingerprints are equal, apart from an application's other failures.
pub fn has_same_first_failure(one: &Fingerprint, other: &Fingerprint) -> bool {
    let first = |it: &Fingerprint| {
        let mut cause = Cause::parse(&it.shape).filter(|_| it.ignores_phase())?;
        cause.fields.remove(OTHERS);
        Some(cause.shape())
    };
    let shapes = first(one).zip(first(other));
    one.is_same(other)
        || one.check == other.check && shapes.is_some_and(|(one, other)| is_same_text(&one, &other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_phase_of_the_ensemble_is_no_part_of_a_symptom() {
        let of = |phase| symptom("agreement", "[differs]", phase);
        assert_eq!(of("election"), of("synchronization"));
    }

    #[test]
    fn numbered_claims_have_the_same_symptom() {
        for code in ["overlapping-claims", "vacant"] {
            let of = |claim: &str| essential(Cause::new(code.into()).with("claim", claim));
            assert_eq!(of("shard 1"), of("shard 23"));
            assert_ne!(of("shard 1"), of("lease 1"));
        }
    }
}
