//! An entry of a history, whatever the format.

use serde_json::Value;

/// What an entry says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// An operation is called.
    Invoke,
    /// It returned.
    Ok,
    /// It returned without having happened.
    Fail,
    /// Nobody knows what became of it; or this is a note.
    Info,
}

impl Kind {
    const ALL: [Kind; 4] = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];

    /// As histories name it.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }

    /// By its name, letter for letter.
    pub(super) fn spelled(name: &[u8]) -> Option<Kind> {
        let mut all = Kind::ALL.into_iter();
        all.find(|kind| kind.name().as_bytes() == name)
    }

    /// By its name, in capitals or not.
    pub(super) fn by_name(name: &str) -> Option<Kind> {
        let mut all = Kind::ALL.into_iter();
        all.find(|kind| kind.name().eq_ignore_ascii_case(name.trim()))
    }
}

/// An entry of a history.
#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    /// Its line.
    pub line: u64,
    /// Who: a number mostly.
    pub process: Value,
    /// What it says.
    pub kind: Kind,
    /// The operation.
    pub f: String,
    /// The key that it is about, where the format has one.
    pub key: Option<Value>,
    /// Its argument, or its result.
    pub value: Value,
    /// Whether it names an error.
    pub error: Option<Value>,
    /// Its number in the history, where there are numbers.
    pub index: Option<i64>,
    /// Its time, where there is one.
    pub time: Option<i64>,
    /// Where one entry is a whole operation, with its argument as the value: what became of it.
    pub whole: Option<Whole>,
}

impl Entry {
    /// Its process, if that is a client: what others say is a note.
    #[inline]
    pub(super) fn client(&self) -> Option<i64> {
        self.process.as_i64().filter(|process| *process >= 0)
    }
}

/// What became of an operation that is one entry.
#[derive(Clone, PartialEq, Debug)]
pub struct Whole {
    /// When it was called and when it ended, in billionths of whatever the history counts in.
    pub call: i128,
    /// `None`: it did not end.
    pub end: Option<i128>,
    /// Its result.
    pub result: Value,
}

/// How a history is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// Maps of EDN.
    Edn,
    /// Objects of JSON.
    Json,
    /// Log lines of `jepsen.util`.
    Log,
    /// Lines of a process, a type, an operation and a value, as in Jepsen's `history.txt`.
    Text,
    /// The operations of etcd's robustness tests, in JSON.
    Etcd,
    /// Lines of cells below a heading that names the columns: CSV.
    Table,
}

impl Format {
    /// What a person calls it.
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

/// What a key, a register or an account is called: a text without its quotes.
pub fn name(value: &Value) -> String {
    match value {
        Value::String(name) => name.clone(),
        other => other.to_string(),
    }
}

/// The beginning of a value, for messages.
pub fn brief(value: &Value) -> String {
    const LETTERS: usize = 60;
    let text = value.to_string();
    match text.char_indices().nth(LETTERS) {
        None => text,
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}
