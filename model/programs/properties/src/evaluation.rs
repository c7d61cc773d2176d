//! The result of checking one property.

use std::collections::BTreeSet;
use zabsim_types::Time;
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::run::Verdict;
use zabsim_types::text::{quoted, short};

/// Maximum number of characters of a program's text in a message.
pub(crate) const EXCERPT_CHARS_MAX: usize = 200;

/// The maximum number of distinct failures that one property finds in the output.
pub const DISTINCT_MAX: usize = 100;

/// The result of checking one property: how much evidence the check examined, and which failures it
/// found.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Evaluation {
    /// The number of items that the check examined, such as lines or operations. Zero means that
    /// the run verified nothing.
    pub examined: u64,
    /// The items that `examined` counts, as a plural noun phrase.
    pub detail: String,
    /// The distinct failures. Empty if the property holds.
    pub failures: Vec<Failure>,
    /// Further violations of the same kinds. They matter only if all `failures` are accepted.
    pub repeats: Vec<Failure>,
}

/// A violation of a property, or the reason why it is undecided.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Failure {
    /// The virtual time at which the failure became certain.
    pub at: Time,
    /// The cause and the message.
    pub diagnosis: Diagnosis,
    /// `Fail` or `Undecided`.
    pub verdict: Verdict,
}

impl Evaluation {
    /// Creates a result without failures.
    pub fn new(examined: usize, detail: impl Into<String>) -> Evaluation {
        Evaluation {
            examined: examined as u64,
            detail: detail.into(),
            failures: Vec::new(),
            repeats: Vec::new(),
        }
    }

    /// Adds violations, each with the time at which it became certain.
    pub(crate) fn failing(mut self, found: impl IntoIterator<Item = (Time, Diagnosis)>) -> Self {
        self.failures.extend(found.into_iter().map(violation));
        self
    }

    /// Adds violations as repeats.
    pub(crate) fn repeating(mut self, found: impl IntoIterator<Item = (Time, Diagnosis)>) -> Self {
        self.repeats.extend(found.into_iter().map(violation));
        self
    }

    /// Adds the first of the violations as a failure, and the others as repeats.
    pub(crate) fn failing_first(self, mut found: impl Iterator<Item = (Time, Diagnosis)>) -> Self {
        self.failing(found.next()).repeating(found)
    }

    /// Adds the first violation with each cause as a failure, and the others as repeats. If there are
    /// too many causes, the last failure reports that.
    pub(crate) fn failing_once_each(self, found: impl Iterator<Item = (Time, Diagnosis)>) -> Self {
        let (mut shapes, mut repeats) = (BTreeSet::new(), Vec::new());
        let mut distinct = found.filter_map(|it| {
            if shapes.insert(it.1.cause.shape()) {
                return Some(it);
            }
            repeats.push(it);
            None
        });
        let listed = self.failing(distinct.by_ref().take(DISTINCT_MAX));
        let message = format!("there are more than {DISTINCT_MAX} distinct failures");
        let excess = distinct.next();
        let excess = excess.map(|(at, _)| (at, Diagnosis::new(Code::TooManyFailures, message)));
        listed.failing(excess).repeating(repeats)
    }

    /// Adds a reason why the property can be neither confirmed nor refuted.
    pub(crate) fn undecided(mut self, at: Time, diagnosis: Diagnosis) -> Self {
        self.failures.push(Failure {
            at,
            diagnosis,
            verdict: Verdict::Undecided,
        });
        self
    }
}

fn violation((at, diagnosis): (Time, Diagnosis)) -> Failure {
    Failure {
        at,
        diagnosis,
        verdict: Verdict::Fail,
    }
}

/// Returns the field by which a violation names a forbidden line.
pub fn line_field(text: &str) -> String {
    zabsim_types::normalized(&excerpt(text))
}

/// Shortens and quotes a program's text for a message.
pub(crate) fn excerpt(text: &str) -> String {
    quoted(&short(text.to_string(), EXCERPT_CHARS_MAX))
}
