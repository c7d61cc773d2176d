//! The format-independent representation of a history entry. An entry is one record of a history
//! file: an invocation, a completion, or a whole operation.

use serde_json::Value;

/// The type of an entry, as in Jepsen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// The operation is invoked.
    Invoke,
    /// The operation completed.
    Ok,
    /// The operation failed and had no effect.
    Fail,
    /// The outcome is unknown, or the entry is not a client operation.
    Info,
}

impl Kind {
    const ALL: [Kind; 4] = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];

    /// The name used in histories.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }

    /// Parses a name, matching case exactly.
    pub(super) fn from_exact_name(name: &[u8]) -> Option<Kind> {
        let mut all = Kind::ALL.into_iter();
        all.find(|kind| kind.name().as_bytes() == name)
    }

    /// Parses a name, ignoring case and surrounding whitespace.
    pub(super) fn by_name(name: &str) -> Option<Kind> {
        let mut all = Kind::ALL.into_iter();
        all.find(|kind| kind.name().eq_ignore_ascii_case(name.trim()))
    }
}

/// One entry of a history.
#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    /// The line on which the entry starts, counted from 1.
    pub line: u64,
    /// The process that logged the entry. A client is a non-negative integer. Any other value is a
    /// non-client process, such as Jepsen's fault injector `:nemesis`.
    pub process: Value,
    /// The entry type.
    pub kind: Kind,
    /// The operation's canonical name. May be empty in a completion.
    pub f: String,
    /// The key. `None` if the entry has no key field.
    pub key: Option<Value>,
    /// The argument of an invocation, or the result of a completion.
    pub value: Value,
    /// The error that the entry reports, if any.
    pub error: Option<Value>,
    /// The entry's `index` field, if present.
    pub index: Option<i64>,
    /// The entry's `time` field, if present.
    pub time: Option<i64>,
    /// The times and result, if this one entry records a whole operation. `value` is then the
    /// operation's argument.
    pub whole: Option<Whole>,
}

impl Entry {
    /// The process number. `None` if the process is not a client.
    #[inline]
    pub(super) fn client(&self) -> Option<i64> {
        self.process.as_i64().filter(|process| *process >= 0)
    }
}

/// The times and result of an operation that is recorded as a single entry.
#[derive(Clone, PartialEq, Debug)]
pub struct Whole {
    /// The start time, in billionths of the history's time unit.
    pub call: i128,
    /// The end time in the same unit. `None` if the operation never completed.
    pub end: Option<i128>,
    /// The operation's result.
    pub result: Value,
}

/// The file format of a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// EDN maps.
    Edn,
    /// JSON objects.
    Json,
    /// Log lines of `jepsen.util`.
    Log,
    /// Lines of a process, a type, an operation and a value, as in Jepsen's `history.txt`.
    Text,
    /// The operations of etcd's robustness tests, in JSON.
    Etcd,
    /// CSV with a header row.
    Table,
}

impl Format {
    /// The name shown to users.
    pub fn name(self) -> &'static str {
        match self {
            Format::Edn => "EDN",
            Format::Json => "JSON",
            Format::Log => "log lines of jepsen.util",
            Format::Text => "lines as in Jepsen's history.txt",
            Format::Etcd => "operations of etcd's robustness tests",
            Format::Table => "a table with a heading (CSV)",
        }
    }
}

/// Formats a key, register or account for a message. A string is printed without quotes.
pub fn name(value: &Value) -> String {
    match value {
        Value::String(name) => name.clone(),
        other => other.to_string(),
    }
}

/// Formats a value for a message, truncated to 60 characters.
pub fn brief(value: &Value) -> String {
    const CHARS_MAX: usize = 60;
    let text = value.to_string();
    match text.char_indices().nth(CHARS_MAX) {
        None => text,
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}
