//! Recognizes the ways in which history files report the outcome of an operation.
//!
//! Jepsen uses the entry type. Other test tools use a flag (`"ok": false`), a status word
//! (`"status": "aborted"`) or the return value (`tryLock` returns false).

use super::entry::Kind;
use super::fields::SUCCESS;
use serde_json::Value;

/// Status words for an operation that took effect.
const SUCCEEDED: &str = "ok success succeeded successful done complete completed committed commit \
    applied acquired granted released return returned pass passed ack acked true yes";
/// Status words for an operation that definitely had no effect.
const REJECTED: &str = "fail failed failure false no abort aborted rollback rolled-back rejected \
    refused denied conflict mismatch cas-failed cas-mismatch precondition-failed busy full empty \
    not-found not-acquired";
/// Status words for an operation that may or may not have taken effect.
const INDETERMINATE: &str = "info unknown indeterminate timeout timed-out timedout error err \
    exception crash crashed pending canceled cancelled lost";

/// Whether `value` is one of the space-separated `words`, ignoring case and word separators.
fn is_one_of(words: &str, value: &Value) -> bool {
    /// Longer strings cannot be status words, so they are not compared.
    const WORD_BYTES_MAX: usize = 24;
    let Some(text) = value.as_str().filter(|text| text.len() <= WORD_BYTES_MAX) else {
        return false;
    };
    let text = text.trim().trim_start_matches(':').replace(['_', ' '], "-");
    words
        .split(' ')
        .any(|word| word.eq_ignore_ascii_case(&text))
}

/// The outcome that a status field reports. `None` if the value is not recognized.
pub(super) fn outcome_of_status(status: &Value) -> Option<Kind> {
    const HTTP_SUCCESS: std::ops::Range<i64> = 200..300;
    match status {
        Value::Bool(true) => Some(Kind::Ok),
        Value::Bool(false) => Some(Kind::Fail),
        Value::Number(code) => HTTP_SUCCESS.contains(&code.as_i64()?).then_some(Kind::Ok),
        _ if is_one_of(SUCCEEDED, status) => Some(Kind::Ok),
        _ if is_one_of(REJECTED, status) => Some(Kind::Fail),
        _ if is_one_of(INDETERMINATE, status) => Some(Kind::Info),
        _ => None,
    }
}

/// The outcome that a Boolean field such as `ok` reports. `None` if the value is not recognized.
pub(super) fn outcome_of_flag(flag: &Value) -> Option<Kind> {
    // PostgreSQL exports Booleans as `t` and `f`; SQLite and MySQL as 1 and 0.
    match flag.as_i64() {
        Some(0) => Some(Kind::Fail),
        Some(1) => Some(Kind::Ok),
        _ if is_one_of("f n 0", flag) => Some(Kind::Fail),
        _ if is_one_of("t y 1", flag) => Some(Kind::Ok),
        _ => outcome_of_status(flag),
    }
}

/// The outcome of an operation that reported `error` without saying whether it took effect.
pub(super) fn outcome_of_error(error: &Value) -> Kind {
    match is_one_of(REJECTED, error) {
        true => Kind::Fail,
        false => Kind::Info,
    }
}

/// The outcome that a result such as `{"ok": false}` reports. `None` if it reports none.
pub(super) fn outcome_of_result_map(result: &Value) -> Option<Kind> {
    let mut outcome = None;
    for (name, value) in result.as_object()? {
        let is = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
        if is(&["unknown"]) && *value == true {
            return Some(Kind::Info);
        }
        if is(SUCCESS) || is(&["acquired", "locked", "released", "swapped", "applied"]) {
            outcome = outcome_of_flag(value).or(outcome);
        }
    }
    outcome
}

/// Whether `result` is `false`, also in a format that stores it as text.
pub(super) fn is_false(result: &Value) -> bool {
    *result == false || is_one_of("false", result)
}

/// Whether `result`, returned by operation `f`, means that the operation had no effect.
pub(super) fn is_rejection(f: &str, result: &Value) -> bool {
    // These operations may return the previous value, which can be any string or map.
    let may_return_data = matches!(f, "write" | "put" | "append");
    match result {
        Value::Bool(succeeded) => !succeeded,
        Value::String(_) if may_return_data => is_one_of("false fail failed", result),
        // A try-lock with a time limit reports that it gave up.
        Value::String(_) if f == "acquire" && is_one_of("timeout timed-out", result) => true,
        // PostgreSQL exports the result of a failed try-lock as `f`.
        Value::String(_) if matches!(f, "acquire" | "release") && is_one_of("f n", result) => true,
        Value::String(_) => is_one_of(REJECTED, result),
        Value::Object(_) => outcome_of_result_map(result) == Some(Kind::Fail),
        _ => false,
    }
}
