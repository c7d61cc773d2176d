//! The circumstances of a violation, and the entries that accept a violation in them.
//!
//! A *circumstance* is one thing that happened to a program, such as `app was paused`. Its text has
//! no time, number or copy, so it is the same in every run. Scenarios and campaigns store these
//! texts, so rewording one makes an accepted or known failure look new.

use super::Violation;
use crate::cause::digest;
use crate::redaction::is_same_text;
use crate::text::{duration, quoted};
use crate::{Error, error};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The circumstance of a violation that preceded all faults.
pub const NO_FAULT: &str = "no fault had fired";

/// The item of [`Acceptance::explained_by`] that every fault satisfies.
pub const ANY_FAULT: &str = "any fault";

/// The key of [`Acceptance::violation`] for the code of a violation.
pub(crate) const CODE: &str = "code";

/// The circumstances of one violation.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Circumstances {
    /// The circumstances, the most telling first. Empty unless an application's property failed.
    pub texts: Vec<String>,
    /// Whether the only text is a cause in itself, such as the name of an exception.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_decisive: bool,
}

impl Circumstances {
    /// Whether the violation has no circumstances, because it is not an application's.
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    /// Whether `text` is one of the circumstances.
    pub fn contains(&self, text: &str) -> bool {
        self.texts.iter().any(|own| is_same_text(own, text))
    }

    /// Returns the circumstance that is a cause in itself, if there is one.
    pub fn decisive(&self) -> Option<&str> {
        self.texts
            .first()
            .filter(|_| self.is_decisive)
            .map(|it| &**it)
    }
}

/// Returns the short form in which campaigns count a circumstance. JSON tools preserve 32 bits.
pub fn circumstance_hash(text: &str) -> u32 {
    u32::from_str_radix(&digest([text])[8..], 16).expect("a digest is hexadecimal")
}

/// An `[[accept]]` entry: violations that do not fail a run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    /// The name of the violated check.
    pub property: String,
    /// The code and the fields that the violation must have. It may have further fields.
    #[serde(default)]
    pub violation: BTreeMap<String, String>,
    /// The text of the behavior that must have led to the violation. `None` means any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behavior: Option<String>,
    /// The upper bound of that behavior's duration, in microseconds. `None` means no bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_most_us: Option<u64>,
    /// The circumstance that the violation must have. `None` means any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    /// The circumstances of which one must follow the submission of a lost item, or [`ANY_FAULT`].
    /// Empty if the entry has no such condition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explained_by: Vec<String>,
    /// The reason why the violation is acceptable.
    pub reason: String,
}

impl Acceptance {
    /// Checks that no text is blank.
    pub fn validate(&self) -> Result<(), Error> {
        let texts = [
            ("property", Some(&self.property)),
            ("behavior", self.behavior.as_ref()),
            ("when", self.when.as_ref()),
            ("reason", Some(&self.reason)),
        ];
        let is_blank = |text: &String| text.trim().is_empty();
        match texts.iter().find(|it| it.1.is_some_and(is_blank)) {
            Some((key, _)) => Err(error!("`{key}` of [[accept]] is empty")
                .hint("paste the lines that `zabsim explain` prints, and write your reason")),
            None => Ok(()),
        }
    }

    /// Names the entry in one line. The name has the violation's fields if another of `all` entries
    /// differs only in them.
    pub fn label<'a>(&self, mut all: impl Iterator<Item = &'a Acceptance>) -> String {
        let Acceptance {
            property,
            violation,
            behavior,
            when,
            reason,
            ..
        } = self;
        let is_ambiguous = all.any(|it| {
            (&it.property, &it.when, &it.reason) == (property, when, reason)
                && it.violation != *violation
        });
        let fields = is_ambiguous.then(|| format!(" {}", self.inline_table()));
        let when = when.as_ref().map(|it| format!(" when {it}"));
        let behavior = behavior.as_ref().map(|text| format!(" if {text}"));
        let bound = (self.at_most_us).map(|us| format!(" for at most {}", duration(us)));
        let conditions = String::from_iter([fields, behavior, bound, when].into_iter().flatten());
        format!("{property}{conditions} ({reason})")
    }

    /// Formats the entry as in a scenario file.
    pub fn to_toml(&self) -> String {
        let mut text = format!("[[accept]]\nproperty = {}\n", quoted(&self.property));
        if !self.violation.is_empty() {
            text += &format!("violation = {}\n", self.inline_table());
        }
        text.extend(
            (self.behavior.iter()).map(|behavior| format!("behavior = {}\n", quoted(behavior))),
        );
        text.extend((self.at_most_us).map(|us| format!("at_most = \"{}\"\n", duration(us))));
        if !self.explained_by.is_empty() {
            let texts = Vec::from_iter(self.explained_by.iter().map(|it| quoted(it)));
            text += &format!("explained_by = [{}]\n", texts.join(", "));
        }
        text.extend(
            self.when
                .iter()
                .map(|when| format!("when = {}\n", quoted(when))),
        );
        text + &format!("reason = {}\n", quoted(&self.reason))
    }

    /// Formats the violation's code and fields as TOML.
    fn inline_table(&self) -> String {
        let is_bare = |key: &str| {
            !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        };
        let mut fields = Vec::from_iter(&self.violation);
        fields.sort_by_key(|it| it.0 != CODE);
        let fields = Vec::from_iter(fields.into_iter().map(|(key, value)| {
            let key = if is_bare(key) { key } else { &quoted(key) };
            format!("{key} = {}", quoted(value))
        }));
        format!("{{ {} }}", fields.join(", "))
    }
}

/// The violations of one run that an `[[accept]]` entry has covered.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Accepted {
    /// The entry.
    pub entry: Acceptance,
    /// The number of violations, which is 0 if the run did not use the entry.
    pub violations: u64,
    /// The first of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<Violation>,
    /// The programs that they ended for good.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub ended: BTreeSet<String>,
    /// The texts of their behaviors, if the entry has only a circumstance or a former text.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub behaviors: BTreeSet<String>,
}

impl Accepted {
    /// Returns an entry without violations.
    pub fn unused(entry: Acceptance) -> Accepted {
        Accepted {
            entry,
            violations: 0,
            first: None,
            ended: BTreeSet::new(),
            behaviors: BTreeSet::new(),
        }
    }

    /// Counts a violation.
    pub fn add(&mut self, violation: Violation) {
        self.violations += 1;
        self.first.get_or_insert(violation);
    }
}

/// Describes in how many `runs` the entry with this [`label`](Acceptance::label) was used.
pub fn describe_use(label: &str, runs: u64) -> String {
    match runs {
        0 => format!("unused: {label}"),
        1 => format!("in 1 run: {label}"),
        _ => format!("in {runs} runs: {label}"),
    }
}
