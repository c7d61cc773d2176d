//! The names that history files use for fields and operations. Test tools name the same field
//! differently, so each list holds the accepted names of one field.

/// The operation name given to all entries of etcd's tests. The request is the argument.
pub(super) const ETCD: &str = "etcd";
/// Fields that identify the client process.
pub(super) const PROCESS: &[&str] = &["process", "client", "clientid", "client_id", "client-id"];
/// Fields that hold the operation's name.
pub(super) const OPERATION: &[&str] = &["f", "op", "operation", "function"];
/// Fields that hold the argument in an invocation, and the result in a completion.
pub(super) const VALUE: &[&str] = &["value", "val", "values"];
/// Fields that hold an error.
pub(super) const ERROR: &[&str] = &["error", "err", "exception"];
/// Fields that hold the start time of an operation that is recorded as a single entry.
pub(super) const CALL: &[&str] = &[
    "call",
    "start",
    "start_time",
    "start-time",
    "call_time",
    "call-time",
    "invoked",
    "begin",
];
/// Fields that hold the end time of an operation that is recorded as a single entry.
pub(super) const END: &[&str] = &[
    "return",
    "end",
    "end_time",
    "end-time",
    "return_time",
    "return-time",
    "completed",
    "finish",
    "finish_time",
    "finish-time",
    "stop",
    "stop_time",
    "stop-time",
];
/// Fields that hold the operation's argument.
pub(super) const INPUT: &[&str] = &["input", "argument", "arg", "args", "arguments"];
/// Fields that hold the operation's result.
pub(super) const OUTPUT: &[&str] = &["output", "result", "response"];
/// Fields that usually hold a result. In an entry with a start time, such a field counts as the
/// result only if another field holds the end time.
pub(super) const RETURNED: &[&str] = &["ret", "return"];
/// Fields that hold the entry type or the outcome.
pub(super) const KIND: &[&str] = &["type", "status", "outcome"];
/// Boolean fields that say whether the operation succeeded.
pub(super) const SUCCESS: &[&str] = &["ok", "ok?", "success", "success?", "succeeded"];
/// Every list above.
pub(super) const ALL: &[&[&str]] = &[
    PROCESS, OPERATION, VALUE, ERROR, CALL, END, INPUT, OUTPUT, RETURNED, KIND, SUCCESS,
];

/// Alternative operation names, each with its canonical name.
const SYNONYMS: &[(&str, &str)] = &[
    ("r", "read"),
    ("w", "write"),
    ("compare-and-set", "cas"),
    ("compare_and_set", "cas"),
    ("compareandset", "cas"),
    ("compare-and-swap", "cas"),
    ("compare_and_swap", "cas"),
    ("compareandswap", "cas"),
    ("lock", "acquire"),
    ("try-lock", "acquire"),
    ("try_lock", "acquire"),
    ("trylock", "acquire"),
    ("try-acquire", "acquire"),
    ("try_acquire", "acquire"),
    ("tryacquire", "acquire"),
    ("offer", "enqueue"),
    ("poll", "dequeue"),
    ("unlock", "release"),
    ("enq", "enqueue"),
    ("deq", "dequeue"),
    ("increment", "inc"),
    ("decrement", "dec"),
];

/// The canonical name of an operation.
pub(super) fn operation(name: &str) -> String {
    let name = name.trim().to_ascii_lowercase();
    let known = SYNONYMS.iter().find(|(other, _)| *other == name);
    known.map_or(name, |(_, known)| (*known).to_owned())
}
