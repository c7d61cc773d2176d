//! The data that reports need to present a violation without parsing its message. It is stored in
//! [`Cause::context`], so it is not part of fingerprints.

use crate::Time;
use crate::cause::{Cause, Diagnosis};

/// The prefix of the context keys that this module owns.
const PREFIX: &str = "report-";

/// How to present a violation.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Presentation {
    /// A complete explanation, shown instead of the message and the history checker's reason.
    pub summary: Option<String>,
    /// A shorter message for the output of a failed test.
    pub condensed: Option<String>,
    /// The clients that are waiting at the end of a stuck run.
    pub waiting: Vec<WaitingClient>,
    /// Whether the run reached the deadline that follows its last fault.
    pub timed_out: bool,
    /// Whether the verdict differs from the one that the scenario expects. If so, reports omit the
    /// first entry of `RunReport::unmet`, because that entry only restates the verdict.
    pub unexpected: bool,
    /// The operations in the diagram of an application history, in order of invocation.
    pub operations: Vec<ShownOperation>,
}

/// An operation that helps to explain a violation. It comes from an application history: the calls
/// that the application under test recorded for its own API.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ShownOperation {
    /// The name of the client that invoked it.
    pub client: String,
    /// The request and its result.
    pub text: String,
    /// Its position in the merged history of all clients, in the form that the violation's message
    /// uses.
    pub place: String,
    /// The time of its invocation.
    pub from: Time,
    /// The time of its completion, or `None` if its outcome is unknown.
    pub until: Option<Time>,
    /// Whether it is part of the contradiction, rather than context.
    pub conflicts: bool,
}

/// A client that is waiting at the end of a stuck run.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct WaitingClient {
    /// The client's name, such as `c5`.
    pub who: String,
    /// When the wait began, if that is known. It is stored in whole milliseconds.
    pub since: Option<Time>,
    /// A description, such as `has waited to hold /locks/ledger since 8.547s`.
    pub what: String,
}

impl WaitingClient {
    /// Creates a waiting client.
    pub fn new(who: String, since: Option<Time>, what: String) -> WaitingClient {
        WaitingClient { who, since, what }
    }
}

impl Cause {
    /// Reads the presentation from the context.
    pub fn presentation(&self) -> Presentation {
        let get = |key: &str| self.context.get(&format!("{PREFIX}{key}")).cloned();
        let waiting = (0..self.context.len()).map_while(|n| {
            let since = get(&format!("wait-{n}-since-ms")).and_then(|ms| ms.parse::<u64>().ok());
            Some(WaitingClient {
                who: get(&format!("wait-{n}-client"))?,
                since: since.and_then(|ms| ms.checked_mul(1_000)).map(Time),
                what: get(&format!("wait-{n}-text"))?,
            })
        });
        let operations = (0..self.context.len()).map_while(|n| {
            let field = |name: &str| get(&format!("op-{n}-{name}"));
            let time = |name: &str| field(name)?.parse().ok().map(Time);
            Some(ShownOperation {
                client: field("client")?,
                text: field("text")?,
                place: field("place")?,
                from: time("from-us")?,
                until: time("until-us"),
                conflicts: field("conflicts").is_some(),
            })
        });
        Presentation {
            summary: get("summary"),
            condensed: get("condensed"),
            waiting: waiting.collect(),
            operations: operations.collect(),
            timed_out: get("timed-out").is_some(),
            unexpected: get("unexpected").is_some(),
        }
    }

    /// Changes the presentation in the context.
    #[must_use]
    pub fn with_presentation(mut self, edit: impl FnOnce(&mut Presentation)) -> Cause {
        let mut shown = self.presentation();
        edit(&mut shown);
        self.context.retain(|key, _| !key.starts_with(PREFIX));
        let mut set = |key: &str, value: Option<String>| {
            if let Some(value) = value {
                self.context.insert(format!("{PREFIX}{key}"), value);
            }
        };
        set("summary", shown.summary);
        set("condensed", shown.condensed);
        set("timed-out", shown.timed_out.then(|| true.to_string()));
        set("unexpected", shown.unexpected.then(|| true.to_string()));
        for (n, operation) in shown.operations.into_iter().enumerate() {
            let mut field = |name: &str, value| set(&format!("op-{n}-{name}"), value);
            field("client", Some(operation.client));
            field("text", Some(operation.text));
            field("place", Some(operation.place));
            field("from-us", Some(operation.from.0.to_string()));
            field("until-us", operation.until.map(|at| at.0.to_string()));
            field("conflicts", operation.conflicts.then(|| true.to_string()));
        }
        for (n, client) in shown.waiting.into_iter().enumerate() {
            let since = client.since.map(|since| since.as_ms().to_string());
            set(&format!("wait-{n}-client"), Some(client.who));
            set(&format!("wait-{n}-since-ms"), since);
            set(&format!("wait-{n}-text"), Some(client.what));
        }
        self
    }
}

impl Diagnosis {
    /// Changes the presentation of the cause.
    #[must_use]
    pub fn with_presentation(mut self, edit: impl FnOnce(&mut Presentation)) -> Diagnosis {
        self.cause = self.cause.with_presentation(edit);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_presentation_survives_storage_and_is_not_in_the_shape() {
        let client = |n| WaitingClient::new(format!("c{n}"), Some(Time::from_ms(n)), "\"[".into());
        let shown = Presentation {
            condensed: Some("two\nlines".into()),
            waiting: (0..12).map(client).collect(),
            timed_out: true,
            ..Presentation::default()
        };
        let cause = Cause::new("stuck").with_presentation(|empty| *empty = shown.clone());
        let stored = Cause::parse(&cause.to_string()).expect("the displayed cause parses");
        assert_eq!(stored.presentation(), shown);
        assert_eq!(stored.shape(), "[stuck]");
    }
}
