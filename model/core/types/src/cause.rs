//! Violations as data. A check reports a [`Diagnosis`]: a machine-readable [`Cause`] and a
//! human-readable message.
//!
//! Fingerprints (the seed-independent identities of failures) and report logic use only the cause,
//! so messages can be reworded freely.
//!
//! Codes, field names and field values are stable: changing one makes a known failure look new.
//!
//! [`RunReport::cause`](crate::run::RunReport::cause) returns the cause of a run's violation.

mod code;
pub(crate) mod facts;
mod last_output;
pub(crate) mod normalization;
mod phase;

pub use code::Code;
pub use last_output::LastOutput;
pub use normalization::without_copy_number;
pub use phase::EnsemblePhase;

use crate::presentation::{MissingWrite, PREFIX, Presentation};
use crate::text_shape::generalized;
use crate::{ServerId, Time, Zxid};
use facts::{Facts, HostName, Subject, Untyped};
use fnv::FnvHasher;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};
use std::hash::Hasher;

/// Creates a [`Diagnosis`] from a variant of [`Code`] and the arguments of `format!`.
///
/// ```
/// let server = "s2";
/// let found = zabsim_types::diagnosis!(AckNotInLog, "{server} acknowledged too early");
/// assert_eq!(found.with("role", "follower").cause.code.name(), "ack-not-in-log");
/// ```
#[macro_export]
macro_rules! diagnosis {
    ($code:ident, $($message:tt)+) => {
        $crate::cause::Diagnosis::new($crate::cause::Code::$code, ::std::format!($($message)+))
    };
}

/// A machine-readable description of a violation, independent of the wording of its message.
///
/// It displays as `[code field="value"]`, followed by the context after a `|` if there is any.
/// The *context* is everything but the code and the fields. It describes one run only.
/// Two causes are equal if they display alike.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "StoredCause", into = "StoredCause")]
#[non_exhaustive]
pub struct Cause {
    /// The kind of violation.
    pub code: Code,
    /// Values that distinguish failures with the same code, such as the name of a claim. They are
    /// part of the fingerprint, so they must not depend on the seed.
    pub fields: BTreeMap<String, String>,
    /// The ensemble's phase at the time of the violation, once the report has recorded it.
    pub phase: Option<EnsemblePhase>,
    /// The time of the last progress, if the violation is a lack of it.
    pub progress_at: Option<Time>,
    /// The item that was lost or processed twice, if any.
    pub item: Option<String>,
    /// The name of the copy of a program that has failed, if any.
    pub process: Option<String>,
    /// The reason that the program's output gives for its exit. It is empty if there is none, and
    /// `None` for another violation or for a run of the first releases.
    pub reason: Option<String>,
    /// Further values that describe this run only. No code reads them.
    context: BTreeMap<String, String>,
    presentation: Box<Presentation>,
    /// `None` if the cause was read from a form that has no facts.
    pub(crate) facts: Option<Box<Facts>>,
}

/// The JSON form of a [`Cause`]. Its context includes the presentation.
#[derive(Serialize, Deserialize)]
struct StoredCause {
    code: String,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    fields: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    context: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    facts: Option<Box<Facts>>,
}

impl From<Cause> for StoredCause {
    fn from(cause: Cause) -> StoredCause {
        StoredCause {
            context: cause.stored_context(),
            code: cause.code.to_string(),
            fields: cause.fields,
            facts: cause.facts,
        }
    }
}

impl From<StoredCause> for Cause {
    fn from(mut stored: StoredCause) -> Cause {
        let presentation = Box::new(Presentation::from_context(&stored.context));
        stored.context.retain(|key, _| !key.starts_with(PREFIX));
        let mut take = |key| stored.context.remove(key);
        Cause {
            code: Code::from(&*stored.code),
            fields: stored.fields,
            phase: take("phase").map(|word| EnsemblePhase::from_word(&word)),
            progress_at: take("progress-us").and_then(|us| us.parse().ok().map(Time)),
            item: take("item"),
            process: take("process"),
            reason: take("reason"),
            context: stored.context,
            presentation,
            facts: stored.facts,
        }
    }
}

impl PartialEq for Cause {
    fn eq(&self, other: &Cause) -> bool {
        (&self.code, &self.fields) == (&other.code, &other.fields)
            && self.stored_context() == other.stored_context()
    }
}

impl Eq for Cause {}

impl Cause {
    /// Creates a cause without fields.
    pub fn new(code: Code) -> Cause {
        Cause {
            code,
            facts: Some(Box::default()),
            ..Cause::default()
        }
    }

    /// Adds a field, which becomes part of the fingerprint.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl fmt::Display) -> Cause {
        self.fields.insert(name.to_owned(), value.to_string());
        self
    }

    /// Adds a digest of the run's other causes as a field. A run with both a known and a new
    /// failure thus gets a new fingerprint. Order and repetition do not matter, and `all` may
    /// include `self`.
    #[must_use]
    pub fn with_other_causes(mut self, all: impl IntoIterator<Item = Cause>) -> Cause {
        let mut others = BTreeSet::new();
        for cause in all {
            others.insert(cause.shape());
            // The run's message lists all of its failures.
            self.add_facts(&cause.facts.as_deref());
        }
        others.remove(&self.shape());
        match others.is_empty() {
            true => self,
            false => self.with(OTHERS, digest(others.iter().map(String::as_str))),
        }
    }

    /// The code and the fields as text, without the context. A fingerprint stores this as its
    /// `shape`.
    pub fn shape(&self) -> String {
        let mut bare = Cause::new(self.code.clone());
        bare.fields.clone_from(&self.fields);
        bare.to_string()
    }

    /// The details that a report shows about the violation.
    #[doc(hidden)]
    pub fn presentation(&self) -> Presentation {
        Presentation::clone(&self.presentation)
    }

    /// Changes the presentation.
    #[must_use]
    #[doc(hidden)]
    pub fn with_presentation(mut self, edit: impl FnOnce(&mut Presentation)) -> Cause {
        edit(&mut self.presentation);
        // Round as the stored form does, so that new and saved runs have the same reports.
        for client in &mut self.presentation.waiting {
            client.since = client.since.map(|since| Time::from_ms(since.as_ms()));
        }
        // A cause from `RunReport::cause` also has the previous presentation in its context.
        self.context.retain(|key, _| !key.starts_with(PREFIX));
        self
    }

    /// The context with the presentation under its `report-*` keys, as it is stored and displayed.
    pub(crate) fn stored_context(&self) -> BTreeMap<String, String> {
        let mut context = self.context.clone();
        for (key, value) in [
            ("phase", self.phase.map(|phase| phase.word().into())),
            ("progress-us", self.progress_at.map(|at| at.0.to_string())),
            ("item", self.item.clone()),
            ("process", self.process.clone()),
            ("reason", self.reason.clone()),
        ] {
            context.extend(value.map(|value| (key.into(), value)));
        }
        self.presentation().write_to(&mut context);
        context
    }

    /// Appends the facts of `subject`.
    pub(crate) fn add_facts(&mut self, subject: &dyn Subject) {
        subject.add_to(self.facts.get_or_insert_default());
    }

    /// Reads the displayed form. Returns `None` for other text, such as the shape of a fingerprint
    /// from before violations had codes.
    pub fn parse(text: &str) -> Option<Cause> {
        let inside = text.strip_prefix('[')?.strip_suffix(']')?;
        let (code, mut rest) = inside.split_at(inside.find(' ').unwrap_or(inside.len()));
        let mut cause = StoredCause {
            code: valid_name(code)?.to_owned(),
            fields: BTreeMap::new(),
            context: BTreeMap::new(),
            facts: None,
        };
        let mut is_context = false;
        while !rest.is_empty() {
            if let Some(context) = rest.strip_prefix(" |") {
                (is_context, rest) = (true, context);
            }
            let (key, quoted) = rest.strip_prefix(' ')?.split_once("=\"")?;
            let (value, after) = quoted.split_once('"')?;
            let values = match is_context {
                true => &mut cause.context,
                false => &mut cause.fields,
            };
            let unescape = |text: String, (c, escape): &(char, &str)| {
                text.replace(escape, c.encode_utf8(&mut [0; 4]))
            };
            let value = ESCAPES.iter().fold(value.to_owned(), unescape);
            values.insert(valid_name(key)?.to_owned(), value);
            rest = after;
        }
        Some(cause.into())
    }
}

/// The FNV-1a hash of `parts`, in 16 hexadecimal digits. Stored fingerprints depend on it.
#[doc(hidden)]
pub fn digest<'a>(parts: impl IntoIterator<Item = &'a str>) -> String {
    let mut hasher = FnvHasher::default();
    for part in parts {
        hasher.write(part.as_bytes());
        hasher.write(&[0]);
    }
    format!("{:016x}", hasher.finish())
}

/// Characters that a displayed value cannot contain literally, each with its escape sequence. `%`
/// comes last so that it is unescaped last.
const ESCAPES: [(char, &str); 3] = [('"', "%22"), ('[', "%5B"), ('%', "%25")];

/// Returns `text` if it is a valid code or field name, which must be in kebab case.
fn valid_name(text: &str) -> Option<&str> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (!text.is_empty() && text.bytes().all(is_allowed)).then_some(text)
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}", self.code)?;
        for (separator, values) in [("", &self.fields), (" |", &self.stored_context())] {
            if !values.is_empty() {
                f.write_str(separator)?;
            }
            for (key, value) in values {
                write!(f, " {key}=\"")?;
                for c in value.chars() {
                    match ESCAPES.iter().find(|(special, _)| *special == c) {
                        Some((_, escape)) => f.write_str(escape)?,
                        None => f.write_char(c)?,
                    }
                }
                f.write_char('"')?;
            }
        }
        f.write_char(']')
    }
}

/// A cause with its message. Create one with [`diagnosis!`](crate::diagnosis).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Diagnosis {
    /// The machine-readable description of the violation.
    pub cause: Cause,
    /// The human-readable description of the violation.
    pub message: String,
}

impl Diagnosis {
    /// Creates a diagnosis without fields.
    pub fn new(code: Code, message: String) -> Diagnosis {
        let cause = Cause::new(code);
        Diagnosis { cause, message }
    }

    /// Adds a field, which becomes part of the fingerprint.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl fmt::Display) -> Diagnosis {
        self.cause = self.cause.with(name, value);
        self
    }

    /// Adds the field `error`: the text of a panic or of a lower layer's error, without the
    /// numbers, paths and names that vary between runs.
    #[must_use]
    pub fn with_error(mut self, error: impl fmt::Display) -> Diagnosis {
        let error = error.to_string();
        self.cause.add_facts(&Untyped(&error));
        self.with("error", generalized(&error))
    }

    /// Sets [`Cause::progress_at`].
    #[must_use]
    pub fn with_progress(mut self, at: Time) -> Diagnosis {
        self.cause.progress_at = Some(at);
        self
    }

    /// Sets [`Cause::item`].
    #[must_use]
    pub fn with_item(mut self, item: impl fmt::Display) -> Diagnosis {
        self.cause.item = Some(item.to_string());
        self
    }

    /// Sets [`Cause::process`].
    #[must_use]
    pub fn with_process(mut self, name: impl fmt::Display) -> Diagnosis {
        self.cause.process = Some(name.to_string());
        self
    }

    /// Sets [`Cause::reason`].
    #[must_use]
    pub fn with_reason(mut self, reason: String) -> Diagnosis {
        self.cause.reason = Some(reason);
        self
    }

    /// Adds a value that is displayed, but is not part of the fingerprint.
    #[must_use]
    pub fn with_context(mut self, name: &str, value: impl fmt::Display) -> Diagnosis {
        let context = &mut self.cause.context;
        context.insert(name.to_owned(), value.to_string());
        self
    }

    /// Replaces the message with `wrap(message)`, and keeps the cause.
    #[must_use]
    pub fn map_message(mut self, wrap: impl FnOnce(&str) -> String) -> Diagnosis {
        self.message = wrap(&self.message);
        self
    }

    /// Changes the presentation of the cause.
    #[must_use]
    pub fn with_presentation(mut self, edit: impl FnOnce(&mut Presentation)) -> Diagnosis {
        self.cause = self.cause.with_presentation(edit);
        self
    }

    /// Adds a name to [`Presentation::hosts`].
    #[must_use]
    pub fn about_host(mut self, name: &str) -> Diagnosis {
        self.cause.add_facts(&HostName(name));
        self.with_presentation(|shown| shown.hosts.push(name.to_owned()))
    }

    /// Adds a path to [`Presentation::paths`].
    #[must_use]
    pub fn about_path(mut self, path: &str) -> Diagnosis {
        self.cause.add_facts(&path);
        self.with_presentation(|shown| shown.paths.push(path.to_owned()))
    }

    /// Records that the log or tree of `server` ends with `last`, but should have `required`. Does
    /// nothing unless `required` is the newer one.
    #[must_use]
    pub fn about_missing_write(self, server: ServerId, last: Zxid, required: Zxid) -> Diagnosis {
        self.with_presentation(|shown| {
            shown.missing_write = (last < required).then_some(MissingWrite {
                server,
                last,
                required,
            });
        })
    }
}

/// The field that [`Cause::with_other_causes`] adds.
pub(crate) const OTHERS: &str = "others";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::presentation::WaitingClient;

    #[test]
    fn the_shape_has_the_fields_but_not_the_context() {
        let found = Diagnosis::new("overlap".into(), "".into()).with("claim", "cache");
        let cause = found.with_context("phase", "election").cause;
        assert_eq!(cause.shape(), "[overlap claim=\"cache\"]");
    }

    #[test]
    fn a_presentation_survives_storage_and_is_not_in_the_shape() {
        let client = |n| WaitingClient::new(format!("c{n}"), Some(Time::from_ms(n)), "\"[".into());
        let shown = Presentation {
            condensed: Some("two\nlines".into()),
            waiting: (0..12).map(client).collect(),
            timed_out: true,
            hosts: (0..12).map(|n| format!("app-{n}")).collect(),
            paths: vec!["/a b".into()],
            missing_write: Some(MissingWrite {
                server: ServerId(2),
                last: Zxid::ZERO,
                required: Zxid::new(3, 4),
            }),
            ..Presentation::default()
        };
        let cause = Cause::new("stuck".into()).with_presentation(|empty| *empty = shown.clone());
        let stored = Cause::parse(&cause.to_string()).expect("the displayed cause parses");
        assert_eq!(stored.presentation(), shown);
        assert_eq!(stored.shape(), "[stuck]");
    }

    #[test]
    fn other_text_is_not_a_cause() {
        for text in ["", "[]", "[…]", "no end", "[a b]", "[a b=\"c]", "[a |]"] {
            assert_eq!(Cause::parse(text), None, "{text}");
        }
    }
}
