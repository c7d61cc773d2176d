//! The names that recorders give to the fields of an entry.

/// The operation of all entries of etcd's tests: what was asked for is its argument.
pub(super) const ETCD: &str = "etcd";
pub(super) const PROCESS: &[&str] = &["process", "client", "clientid", "client_id", "client-id"];
pub(super) const OPERATION: &[&str] = &["f", "op", "operation", "function"];
pub(super) const VALUE: &[&str] = &["value", "val", "values"];
pub(super) const ERROR: &[&str] = &["error", "err", "exception"];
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
pub(super) const INPUT: &[&str] = &["input", "argument", "arg", "args", "arguments"];
pub(super) const OUTPUT: &[&str] = &["output", "result", "response"];
/// What came back, where that is no time: it is one behind a start without another end.
pub(super) const RETURNED: &[&str] = &["ret", "return"];
pub(super) const KIND: &[&str] = &["type", "status", "outcome"];
/// Every list above.
pub(super) const ALL: &[&[&str]] = &[
    PROCESS, OPERATION, VALUE, ERROR, CALL, END, INPUT, OUTPUT, RETURNED, KIND,
];
