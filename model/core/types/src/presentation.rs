//! The data that reports need to present a violation without parsing its message. It is not part of
//! fingerprints. The JSON and the displayed form of a cause store it in `report-*` context keys.

use crate::{ServerId, Time, Zxid};
use std::collections::BTreeMap;

/// The prefix of the context keys that store a presentation.
pub(crate) const PREFIX: &str = "report-";

/// The details that a report shows about a violation.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Presentation {
    /// A complete explanation, shown instead of the message and the history checker's reason.
    pub summary: Option<String>,
    /// A shorter message for the output of a failed test.
    pub condensed: Option<String>,
    /// The clients that are waiting at the end of a stuck run.
    pub waiting: Vec<WaitingClient>,
    /// Whether the run did not finish within the time that it is allowed after all faults end.
    pub timed_out: bool,
    /// Whether the verdict differs from the one that the scenario expects. If so, reports omit the
    /// first entry of `RunReport::unmet`, because that entry only restates the verdict.
    pub unexpected: bool,
    /// The operations in the diagram of an application history, in order of invocation.
    pub operations: Vec<ShownOperation>,
    /// The names of the hosts that the violation concerns. A *host* runs one copy of a program.
    pub hosts: Vec<String>,
    /// The paths of the znodes that the violation concerns.
    pub paths: Vec<String>,
    /// The server that lacks a transaction, if the violation concerns one.
    pub missing_write: Option<MissingWrite>,
}

/// A server whose log or tree ends before a transaction that it should have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct MissingWrite {
    /// The server that lacks the transaction.
    pub server: ServerId,
    /// The last transaction of the log or tree.
    pub last: Zxid,
    /// The transaction that the log or tree should have. It is newer than `last`.
    pub required: Zxid,
}

/// An operation that helps to explain a violation. It comes from an application history: the calls
/// that the application under test recorded for its own API.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ShownOperation {
    /// The name of the client that invoked it.
    pub client: String,
    /// The name of the client's host. It is empty in runs of earlier releases.
    pub host: String,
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

impl Presentation {
    /// Reads a presentation from the stored context of a cause.
    pub(crate) fn from_context(context: &BTreeMap<String, String>) -> Presentation {
        let get = |key: &str| context.get(&format!("{PREFIX}{key}")).cloned();
        let waiting = (0..context.len()).map_while(|n| {
            let since = get(&format!("wait-{n}-since-ms")).and_then(|ms| ms.parse::<u64>().ok());
            Some(WaitingClient {
                who: get(&format!("wait-{n}-client"))?,
                since: since.and_then(|ms| ms.checked_mul(1_000)).map(Time),
                what: get(&format!("wait-{n}-text"))?,
            })
        });
        let operations = (0..context.len()).map_while(|n| {
            let field = |name: &str| get(&format!("op-{n}-{name}"));
            let time = |name: &str| field(name)?.parse().ok().map(Time);
            Some(ShownOperation {
                client: field("client")?,
                host: field("host").unwrap_or_default(),
                text: field("text")?,
                place: field("place")?,
                from: time("from-us")?,
                until: time("until-us"),
                conflicts: field("conflicts").is_some(),
            })
        });
        let list = |name: &str| (0..).map_while(|n| get(&format!("{name}-{n}"))).collect();
        let missing_write = || {
            let zxid = |key: &str| get(key)?.parse().ok().map(Zxid);
            Some(MissingWrite {
                server: ServerId(get("missing-server")?.parse().ok()?),
                last: zxid("missing-last")?,
                required: zxid("missing-required")?,
            })
        };
        Presentation {
            hosts: list("host"),
            paths: list("path"),
            missing_write: missing_write(),
            summary: get("summary"),
            condensed: get("condensed"),
            waiting: waiting.collect(),
            operations: operations.collect(),
            timed_out: get("timed-out").is_some(),
            unexpected: get("unexpected").is_some(),
        }
    }

    /// Adds this presentation to the stored context of a cause.
    pub(crate) fn write_to(self, context: &mut BTreeMap<String, String>) {
        let mut set = |key: &str, value: Option<String>| {
            if let Some(value) = value {
                context.insert(format!("{PREFIX}{key}"), value);
            }
        };
        set("summary", self.summary);
        set("condensed", self.condensed);
        set("timed-out", self.timed_out.then(|| true.to_string()));
        set("unexpected", self.unexpected.then(|| true.to_string()));
        for (name, values) in [("host", self.hosts), ("path", self.paths)] {
            for (n, value) in values.into_iter().enumerate() {
                set(&format!("{name}-{n}"), Some(value));
            }
        }
        if let Some(missing) = self.missing_write {
            set("missing-server", Some(missing.server.0.to_string()));
            set("missing-last", Some(missing.last.0.to_string()));
            set("missing-required", Some(missing.required.0.to_string()));
        }
        for (n, operation) in self.operations.into_iter().enumerate() {
            let mut field = |name: &str, value| set(&format!("op-{n}-{name}"), value);
            field("client", Some(operation.client));
            field("host", Some(operation.host));
            field("text", Some(operation.text));
            field("place", Some(operation.place));
            field("from-us", Some(operation.from.0.to_string()));
            field("until-us", operation.until.map(|at| at.0.to_string()));
            field("conflicts", operation.conflicts.then(|| true.to_string()));
        }
        for (n, client) in self.waiting.into_iter().enumerate() {
            let since = client.since.map(|since| since.as_ms().to_string());
            set(&format!("wait-{n}-client"), Some(client.who));
            set(&format!("wait-{n}-since-ms"), since);
            set(&format!("wait-{n}-text"), Some(client.what));
        }
    }
}
