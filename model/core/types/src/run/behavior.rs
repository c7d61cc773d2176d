//! The faulty conduct of a host. Such a *behavior* identifies an application's bug.
//!
//! Scenarios and campaigns store the texts of behaviors, so rewording one makes an accepted or known
//! bug look new, unless the behavior keeps its [former text](Behavior::former_text).

use super::stack::Stack;
use crate::Time;
use crate::cause::digest;
use crate::redaction::is_same_text;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The behavior that led to a violation.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Behavior {
    /// One sentence that is the same in every run with this bug.
    pub text: String,
    /// The text that release 0.1.3 gave this behavior, if it differs. Several bugs can share it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_text: Option<String>,
    /// Whether the text says so little that it may describe several bugs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_weak: bool,
    /// Whether work has stopped. That violates different properties in different runs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_stall: bool,
    /// How long a claim was kept wrongly, or the age of a lost item at the fault, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_us: Option<u64>,
    /// Whether that duration is only a lower bound, for example because the run ended early.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_last_longer: bool,
    /// The circumstance that most likely exposed the bug in this run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trigger: Option<String>,
    /// Whether the behavior also occurred without that trigger.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_other_triggers: bool,
    /// The name of the programming error that it consists of, such as `KeyError`, if it is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub programming_error: Option<String>,
    /// The names of the affected claims, if the text omits them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub claims: BTreeSet<String>,
    /// The usual fix, if one is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The evidence that leads to the faulty code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site: Option<Site>,
}

impl Behavior {
    /// Creates a behavior with strong evidence.
    pub fn new(text: String) -> Behavior {
        Behavior {
            text,
            ..Behavior::default()
        }
    }

    /// Returns the ID of the bug, in 16 hexadecimal digits.
    pub fn id(&self) -> String {
        digest([&*self.text])
    }

    /// Iterates over the text, and the former text if there is one.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        [&self.text].into_iter().chain(&self.former_text)
    }

    /// Whether a `stored` text, which any release may have written, names this behavior.
    pub fn is_named(&self, stored: &str) -> bool {
        self.texts().any(|text| is_same_text(text, stored))
    }

    /// Whether the text differs from `earlier` at most from its first quotation of code on, which an
    /// edit can change.
    pub fn may_be_renamed(&self, earlier: &str) -> bool {
        (self.texts()).any(|text| text.split('`').next() == earlier.split('`').next())
    }

    /// Extends the duration by that of `other`, another occurrence of this behavior.
    pub fn add_duration(&mut self, other: &Behavior) {
        self.may_last_longer |=
            other.may_last_longer || self.duration_us.is_some() != other.duration_us.is_some();
        self.duration_us = self.duration_us.max(other.duration_us);
    }

    /// Returns the duration up to which the behavior counts as no worse, in microseconds: the next
    /// number of the series 1, 2, 5, 10, … milliseconds. `None` if no duration bounds it.
    pub fn bound_us(&self) -> Option<u64> {
        let us = self.duration_us.filter(|_| !self.may_last_longer)?;
        let powers = (3..16).map(|exponent| 10u64.pow(exponent));
        let mut bounds = powers.flat_map(|power| [power, 2 * power, 5 * power]);
        Some(bounds.find(|bound| *bound > us).unwrap_or(us))
    }

    /// Returns the behavior without its site, which only a saved run needs.
    pub fn without_site(&self) -> Behavior {
        Behavior {
            site: None,
            ..self.clone()
        }
    }
}

/// The place in a run at which a host showed a behavior.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Site {
    /// The name of the host.
    pub host: String,
    /// The virtual time.
    pub at: Time,
    /// The step of the host at that time.
    pub step: Step,
}

/// A step of a host. Saving a run executes it again to get the stack of a request, a line or a
/// holder.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// It sent a request.
    Request {
        /// The name of the operation, such as `setData`.
        operation: String,
        /// The path.
        path: String,
    },
    /// It printed a line.
    Line {
        /// The line.
        text: String,
        /// The number of lines that the host had printed earlier in the same microsecond.
        earlier: u32,
    },
    /// It raised an exception, which has the first of these stacks.
    Exception(Vec<Stack>),
    /// Its threads were blocked.
    Blocked(Vec<Stack>),
    /// It lacked threads, which have these stacks in a run without faults.
    Ended(Vec<Stack>),
    /// It still held a claim, which it had taken at this site.
    Holding(Box<Site>),
}

impl Site {
    /// Returns the stacks that the run itself has shown.
    pub fn stacks(&self) -> &[Stack] {
        match &self.step {
            Step::Exception(stacks) | Step::Blocked(stacks) | Step::Ended(stacks) => stacks,
            Step::Request { .. } | Step::Line { .. } | Step::Holding(_) => &[],
        }
    }

    /// Describes the step in one line.
    pub fn describe(&self) -> String {
        let Site { host, at, step } = self;
        match step {
            Step::Request { operation, path } => format!("{host} sent {operation} {path} at {at}"),
            Step::Line { text, .. } => format!("{host} printed at {at}: {text}"),
            Step::Exception(stacks) => {
                let error = stacks.first().and_then(|stack| stack.error.as_deref());
                format!("{host} failed at {at}: {}", error.unwrap_or_default())
            }
            Step::Holding(_) => format!("{host} still held its claim at {at}"),
            Step::Blocked(_) => format!("{host} still waits here at {at}"),
            Step::Ended(_) => format!("{host} lacks this thread of a fault-free run at {at}"),
        }
    }
}

/// The code of a bug, as a saved run stores it in `location.json`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Location {
    /// The step to which the stacks belong, in one line. Without stacks, it ends with the reason.
    pub step: String,
    /// The stacks, with source lines. Empty if none could be captured.
    pub stacks: Vec<Stack>,
    /// The code that the last fault of the host had interrupted, if it is known and differs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<Box<Location>>,
}

impl Location {
    /// The name of the file.
    pub const FILE: &str = "location.json";
}

/// Returns the title of a bug: its behavior, followed by the place in the code if that is known.
pub fn title(behavior: &Behavior, location: Option<&Location>) -> String {
    let stacks = match (location, &behavior.site) {
        (Some(location), _) => &location.stacks,
        (None, site) => site.as_ref().map_or(&[][..], Site::stacks),
    };
    let text = &behavior.text;
    match stacks.first().and_then(Stack::location) {
        Some(frame) if text.contains(&format!("`{}`", frame.name())) => match frame.place() {
            Some(place) => format!("{text} ({place})"),
            None => text.clone(),
        },
        Some(frame) => format!("{text}, in {frame}"),
        None => text.clone(),
    }
}
