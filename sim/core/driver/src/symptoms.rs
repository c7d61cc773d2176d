//! Identifies the ways in which a run failed. An application's bug is identified by its behavior. Any
//! other failure has only a *symptom*: a fingerprint without the details that vary between the runs of
//! one bug. Files store both as text.

use std::collections::BTreeMap;
use zabsim_types::behavior::Behavior;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::RunReport;
use zabsim_types::symptom::{has_other_failures, symptom, symptom_of};

/// The maximum length of the message of another failure.
const OTHER_CHARS_MAX: usize = 300;

/// The codes with which a check reports that it skipped the rest of its input.
const TRUNCATIONS: [&str; 3] = ["too-many-assertions", "too-many-failures", "unreadable"];

/// The behaviors that led to a run's first failure, and to its others by their symptoms.
pub type Behaviors<'a> = (Option<&'a Behavior>, &'a BTreeMap<String, Behavior>);

/// The identities of one run's failures. Each is the text of a behavior, or else a symptom.
#[derive(Debug)]
pub struct Symptoms<'a> {
    /// The identity of the failure that the run reports, which selects its group.
    pub first: String,
    /// The symptom of each other failure, by its identity.
    pub others: BTreeMap<&'a str, &'a str>,
}

impl<'a> Symptoms<'a> {
    /// Describes a run whose fingerprint has the ID `id`. `others` has the messages of its other
    /// failures, by symptom. If it lacks them, only runs with that ID are known to be alike.
    pub fn new(
        fingerprint: &Fingerprint,
        id: &str,
        others: &'a BTreeMap<String, String>,
        (behavior, other_behaviors): Behaviors<'a>,
    ) -> Self {
        let Fingerprint {
            check,
            shape,
            phase,
        } = fingerprint;
        let first = match behavior {
            Some(behavior) => behavior.text.clone(),
            None => symptom(check, shape, phase.word())
                .filter(|_| !has_other_failures(shape) || !others.is_empty())
                .unwrap_or_else(|| id.into()),
        };
        let identify = |symptom: &'a String| {
            let identity = other_behaviors
                .get(symptom)
                .map_or(symptom, |other| &other.text);
            (*identity != first).then_some((&**identity, &**symptom))
        };
        let others = others.keys().filter_map(identify).collect();
        Symptoms { first, others }
    }
}

/// The parts of a symptom.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Symptom {
    check: String,
    phase: EnsemblePhase,
    code: String,
    fields: BTreeMap<String, String>,
}

impl Symptom {
    /// Parses the stored form, `CHECK PHASE [CAUSE]`. The name of a check can be any text, but a
    /// cause escapes the opening brackets in its values.
    pub fn parse(text: &str) -> Option<Symptom> {
        let (start, shape) = text.split_at(text.rfind('[')?);
        let (check, phase) = start.strip_suffix(' ')?.rsplit_once(' ')?;
        let Cause { code, fields, .. } = Cause::parse(shape)?;
        Some(Symptom {
            check: check.into(),
            phase: EnsemblePhase::from_word(phase),
            code: code.to_string(),
            fields,
        })
    }

    /// Whether two symptoms are equal, apart from the secrets that only one of them masks.
    pub fn is_same(&self, other: &Symptom) -> bool {
        let mut values = self.fields.values().zip(other.fields.values());
        (&self.check, self.phase, &self.code) == (&other.check, other.phase, &other.code)
            && self.fields.keys().eq(other.fields.keys())
            && values.all(|(one, other)| is_same_text(one, other))
    }

    /// Whether the check skipped the rest of its input, which may have further failures.
    pub fn is_truncation(&self) -> bool {
        self.phase == EnsemblePhase::Unknown && TRUNCATIONS.contains(&&*self.code)
    }
}

/// Returns the fingerprint of a run that did not meet its expectations, even if every check passed.
pub fn fingerprint_of(report: &RunReport) -> Fingerprint {
    report.fingerprint().unwrap_or_else(|| unmet(Code::Unmet))
}

/// Returns the fingerprint of a failure without a violation.
pub(crate) fn unmet(code: Code) -> Fingerprint {
    Fingerprint::of_cause("expectation", &Cause::new(code), EnsemblePhase::Unknown)
}

/// Returns the messages of a run's failures other than the one that it reports, by symptom.
pub(crate) fn other_failures(report: &RunReport) -> BTreeMap<String, String> {
    let mut others = BTreeMap::new();
    let failures = report.failures().into_iter();
    let mut failures =
        failures.filter_map(|finding| Some((symptom_of(&finding)?, finding.diagnosis.message)));
    let first = failures.next().map(|(symptom, _)| symptom);
    for (symptom, message) in failures.filter(|(it, _)| Some(it) != first.as_ref()) {
        others
            .entry(symptom)
            .or_insert_with(|| message.chars().take(OTHER_CHARS_MAX).collect());
    }
    others
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_code_makes_a_truncation() {
        let name = "an unknown [unreadable] key";
        for (code, expected) in [("unreadable", true), ("stale-read", false)] {
            let text = symptom(
                name,
                &Cause::new(code.into()).with("key", name).shape(),
                "unknown",
            );
            let parsed = text.as_deref().and_then(Symptom::parse).expect("a symptom");
            assert_eq!((&*parsed.check, parsed.is_truncation()), (name, expected));
        }
    }
}
