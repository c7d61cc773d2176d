//! The result of checking one property.

use zabsim_types::Time;
use zabsim_types::cause::Diagnosis;
use zabsim_types::internal::run::Verdict;
use zabsim_types::text::{quoted, short};

/// Maximum number of characters of a program's text in a message.
pub(crate) const EXCERPT_CHARS_MAX: usize = 200;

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
        }
    }

    /// Adds violations, each with the time at which it became certain.
    pub(crate) fn failing(mut self, found: impl IntoIterator<Item = (Time, Diagnosis)>) -> Self {
        let failure = |(at, diagnosis)| Failure {
            at,
            diagnosis,
            verdict: Verdict::Fail,
        };
        self.failures.extend(found.into_iter().map(failure));
        self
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

/// Shortens and quotes a program's text for a message.
pub(crate) fn excerpt(text: &str) -> String {
    quoted(&short(text.to_string(), EXCERPT_CHARS_MAX))
}
