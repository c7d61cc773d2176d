//! The expected outcomes of explicit operations: `expect = "ok"`, `expect = { data = "x" }`, or a
//! list of alternatives. They verify that a scripted scenario produced the sequence of events that
//! it was written for.

use super::quoted;
use super::reader::{FormatError, Value};
use super::texts::write_list;
use std::collections::BTreeMap;
use std::fmt;
use zabsim_simulator::spec::Plan;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{
    CallId, ErrorCode, HistoryEvent, HistoryKind, Op, Reply, diagnosis, error, text,
};

/// An allowed outcome of an explicit operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Allowed {
    /// The operation succeeded.
    Ok,
    /// A `get` returned this data. An empty string also matches a node without data.
    Data(String),
    /// A `children` returned these names, in any order.
    Children(Vec<String>),
    /// The server returned any error.
    Refused,
    /// The server returned this error.
    Error(ErrorCode),
    /// The request was sent but got no response, so it may have taken effect.
    Unknown,
    /// The client never sent the request.
    Unsent,
}

/// The outcome keywords with their descriptions. `NoNode` stands for all error names.
pub const OUTCOMES: &[(&str, &str)] = &[
    ("ok", "the operation succeeded"),
    ("refused", "the server returned any error"),
    (
        "NoNode",
        "the server returned this ZooKeeper error; likewise BadVersion, NodeExists, …",
    ),
    (
        "unknown",
        "the request was sent but got no response, so it may have taken effect",
    ),
    ("unsent", "the client never sent the request"),
];

const KEYWORDS: [(&str, Allowed); 4] = [
    ("ok", Allowed::Ok),
    ("refused", Allowed::Refused),
    ("unknown", Allowed::Unknown),
    ("unsent", Allowed::Unsent),
];

/// Reads the `expect` key of `op`, which is one outcome or a list.
pub(super) fn read(value: &Value<'_>, op: &Op) -> Result<Vec<Allowed>, FormatError> {
    value.one_or_more(|item| match item.is_table() {
        true => read_result(item, op),
        false => read_keyword(item),
    })
}

fn read_keyword(value: &Value<'_>) -> Result<Allowed, FormatError> {
    let errors = ErrorCode::ALL
        .iter()
        .filter(|error| **error != ErrorCode::Ok);
    let errors = errors.map(|error| error.name());
    let words: Vec<_> = KEYWORDS
        .iter()
        .map(|(word, _)| *word)
        .chain(errors)
        .collect();
    let words: Vec<_> = words.iter().map(|word| (*word, *word)).collect();
    let found = value.word(&words)?;
    let word = KEYWORDS.iter().find(|(word, _)| *word == found);
    let error = ErrorCode::ALL.iter().find(|error| error.name() == found);
    let known = word.map(|(_, allowed)| allowed.clone());
    Ok(known.unwrap_or_else(|| Allowed::Error(*error.expect("the keyword names an error"))))
}

/// Reads an expected response, `{ data = … }` or `{ children = … }`.
fn read_result(value: &Value<'_>, op: &Op) -> Result<Allowed, FormatError> {
    let table = value.table("`expect`")?;
    let (data, children) = (table.get("data"), table.get("children"));
    let allowed = match (&data, &children, op) {
        (Some(data), None, Op::GetData { .. }) => Allowed::Data(data.str()?.to_string()),
        (None, Some(children), Op::GetChildren { .. }) => {
            let names = children.list()?;
            let names: Result<Vec<String>, _> =
                names.iter().map(|n| n.str().map(String::from)).collect();
            let mut names = names?;
            names.sort();
            Allowed::Children(names)
        }
        (Some(data), None, _) => {
            return Err(
                data.error(error!("only a `get` returns data").hint("use `expect = \"ok\"`"))
            );
        }
        (None, Some(children), _) => {
            return Err(children
                .error(error!("only `children` returns children").hint("use `expect = \"ok\"`")));
        }
        _ => {
            return Err(table.error(
                error!("an expected result must have either `data` or `children`").hint(
                    "use { data = \
                 \"x\" } or { children = [\"a\", \"b\"] }",
                ),
            ));
        }
    };
    table.finish()?;
    Ok(allowed)
}

/// Formats the value of an `expect` key in the form that `read` accepts.
pub(super) fn write(allowed: &[Allowed]) -> String {
    let words: Vec<String> = allowed.iter().map(format_allowed).collect();
    match words.as_slice() {
        [word] => word.clone(),
        words => format!("[{}]", words.join(", ")),
    }
}

fn format_allowed(allowed: &Allowed) -> String {
    match allowed {
        Allowed::Data(data) => format!("{{ data = {} }}", quoted(data)),
        Allowed::Children(names) => format!("{{ children = {} }}", write_list(names)),
        word => format!("\"{word}\""),
    }
}

impl fmt::Display for Allowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Allowed::Error(error) => f.write_str(error.name()),
            Allowed::Data(data) => write!(f, "data {}", quoted(data)),
            Allowed::Children(names) => write!(f, "children {}", write_list(names)),
            word => {
                let named = KEYWORDS.iter().find(|(_, known)| known == word);
                f.write_str(named.map_or("", |(name, _)| *name))
            }
        }
    }
}

/// The actual outcome of an operation.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Actual<'a> {
    /// The operation's trigger did not fire, or its client had stopped.
    NotInvoked,
    Ok(&'a Reply),
    Error(ErrorCode),
    /// The request was sent, but ended with this client-side error instead of a response.
    Unknown(ErrorCode),
    /// The request ended with this client-side error before it was sent.
    Unsent(ErrorCode),
    /// The request was still in flight at the end of the run.
    Pending,
}

impl Actual<'_> {
    /// The stable name of this kind of outcome, for fingerprints.
    fn code(self) -> &'static str {
        match self {
            Actual::NotInvoked => "not-invoked",
            Actual::Ok(_) => "ok",
            Actual::Error(error) => error.name(),
            Actual::Unknown(_) | Actual::Pending => "unknown",
            Actual::Unsent(_) => "unsent",
        }
    }

    fn satisfies(self, allowed: &Allowed) -> bool {
        match (self, allowed) {
            (Actual::Ok(_), Allowed::Ok) | (Actual::Error(_), Allowed::Refused) => true,
            (Actual::Ok(Reply::Data { data, .. }), Allowed::Data(text)) => {
                data.as_deref().unwrap_or_default() == text.as_bytes()
            }
            (Actual::Ok(Reply::Children { names, .. }), Allowed::Children(expected)) => {
                let mut names: Vec<&str> = names.iter().map(|name| &**name).collect();
                names.sort_unstable();
                names == *expected
            }
            (Actual::Error(found), Allowed::Error(error)) => found == *error,
            // A request that is still pending at the end of the run also has an unknown outcome.
            (Actual::Unknown(_) | Actual::Pending, Allowed::Unknown) => true,
            (Actual::Unsent(_), Allowed::Unsent) => true,
            _ => false,
        }
    }
}

impl fmt::Display for Actual<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Actual::NotInvoked => {
                f.write_str("not invoked (its trigger did not fire, or its client had stopped)")
            }
            Actual::Ok(Reply::Data { data, .. }) => write!(f, "data {}", text::data(data)),
            Actual::Ok(Reply::Children { names, .. }) => {
                let names: Vec<String> = names.iter().map(|name| name.to_string()).collect();
                write!(f, "children {}", write_list(&names))
            }
            Actual::Ok(_) => f.write_str("ok"),
            Actual::Error(error) => f.write_str(error.name()),
            Actual::Unknown(error) => write!(f, "unknown ({})", error.name()),
            Actual::Unsent(error) => write!(f, "unsent ({})", error.name()),
            Actual::Pending => f.write_str("pending (no response)"),
        }
    }
}

/// Describes each operation whose outcome is not allowed. `expected` is parallel to `plan.ops`, and
/// an empty list allows any outcome.
pub fn unmet(plan: &Plan, expected: &[Vec<Allowed>], history: &[HistoryEvent]) -> Vec<String> {
    let wrong = wrong_outcomes(plan, expected, history).into_iter();
    wrong.map(|found| found.message).collect()
}

/// Returns a diagnosis for each scripted operation whose outcome is not among the `expected` ones.
pub fn wrong_outcomes(
    plan: &Plan,
    expected: &[Vec<Allowed>],
    history: &[HistoryEvent],
) -> Vec<Diagnosis> {
    let mut unmet = Vec::new();
    // Index the history only if some operation has an expectation. A shrunk scenario can have
    // thousands of operations without one.
    let expectations = expected.iter().enumerate();
    let mut calls = None;
    for (index, allowed) in expectations.filter(|(_, allowed)| !allowed.is_empty()) {
        let calls = calls.get_or_insert_with(|| last_events(history));
        let found = actual_outcome(calls.get(&plan.op_call(index)).copied());
        if allowed.iter().any(|a| found.satisfies(a)) {
            continue;
        }
        let allowed: Vec<String> = allowed.iter().map(Allowed::to_string).collect();
        let op = text::op(&plan.ops[index].op);
        let wrong = diagnosis!(
            WrongOpOutcome,
            "op-{} (client {}, {op}) ended as {found}, expected {}",
            index + 1,
            plan.ops[index].client,
            allowed.join(" or ")
        );
        unmet.push(wrong.with("op", op).with("outcome", found.code()));
    }
    unmet
}

/// The last event of each call: its completion, or its invocation if it never completed.
fn last_events(history: &[HistoryEvent]) -> BTreeMap<CallId, &HistoryKind> {
    let mut last = BTreeMap::new();
    for event in history {
        if let HistoryKind::Invoke { id, .. }
        | HistoryKind::Ok { id, .. }
        | HistoryKind::Fail { id, .. }
        | HistoryKind::Info { id, .. } = &event.kind
        {
            last.insert(*id, &event.kind);
        }
    }
    last
}

/// Derives an operation's outcome from its last history event, which is `None` if it has no events.
fn actual_outcome(last_event: Option<&HistoryKind>) -> Actual<'_> {
    match last_event {
        None => Actual::NotInvoked,
        Some(HistoryKind::Ok { result, .. }) => reply_outcome(result),
        Some(HistoryKind::Fail { error, .. }) => Actual::Error(*error),
        Some(HistoryKind::Info {
            error, sent: true, ..
        }) => Actual::Unknown(*error),
        Some(HistoryKind::Info { error, .. }) => Actual::Unsent(*error),
        Some(_) => Actual::Pending,
    }
}

/// Converts a reply to an outcome. A failed multi counts as the error of its failing operation.
fn reply_outcome(reply: &Reply) -> Actual<'_> {
    let Reply::MultiFailed { errors } = reply else {
        return Actual::Ok(reply);
    };
    let first_error = errors.iter().find(|error| **error != ErrorCode::Ok);
    Actual::Error(first_error.copied().unwrap_or(ErrorCode::SystemError))
}
