//! Translates the `operations.json` files of etcd's robustness tests, which hold Porcupine
//! operations with etcd requests and responses.

use super::calls::etcd::{kind, list, number};
use super::calls::{CallOutcome, RawCall};
use super::entry::brief;
use super::error::InputError;
use super::keys::Group;
use super::parts::{ModelAction, Part, part, translate_each};
use crate::linear::models::etcd::{
    Answer, Condition, Etcd, EtcdAction, Range, Request, Step, StepResult,
};
use serde_json::Value;
use std::rc::Rc;
use zabsim_types::{Error, error};

/// Translates the calls of one etcd store.
pub(super) fn store(group: &Group<'_>) -> Result<Part<Etcd>, InputError> {
    let actions = translate_each(group, |call| translate_call(&call))?;
    Ok(part(String::new(), Etcd::default(), actions))
}

/// Translates one call. Returns `None` if the call failed and had no effect.
fn translate_call(call: &RawCall) -> Result<Option<ModelAction<EtcdAction>>, InputError> {
    if call.fate == CallOutcome::Refused {
        return Ok(None);
    }
    let known = call.fate == CallOutcome::Ok;
    let request = parse_request(&call.argument).map_err(|what| InputError::new(call.line, what))?;
    let answer = known.then(|| Rc::new(parse_response(&request, &call.result)));
    let request = Rc::new(request);
    Ok(Some((EtcdAction { request, answer }, known)))
}

/// Returns the error for a request or step (`what`) whose `Type` is not among the `known` types.
fn unknown_type_error<T>(what: &str, value: &Value, known: &str) -> Result<T, Error> {
    let found = brief(&value["Type"]);
    Err(error!("invalid {what} `Type` `{found}`; expected {known}"))
}

/// Converts a JSON key to text. Null becomes the empty string.
fn to_text(value: &Value) -> Rc<str> {
    match value {
        Value::String(text) => text.as_str().into(),
        Value::Null => "".into(),
        other => other.to_string().into(),
    }
}

fn parse_request(input: &Value) -> Result<Request, Error> {
    let lease = |kind: &str| number(&input[kind]["LeaseID"]);
    Ok(match kind(input).as_str() {
        "range" => Request::Read(parse_range(&input["Range"])),
        "txn" => {
            let txn = &input["Txn"];
            let steps = |name: &str| -> Result<Vec<Step>, Error> {
                list(&txn[name]).iter().map(parse_step).collect()
            };
            let conditions = list(&txn["Conditions"]).iter().map(|condition| Condition {
                key: to_text(&condition["Key"]),
                // A condition on the version does not constrain the revision.
                modified: match number(&condition["ExpectedVersion"]) {
                    0 => Some(number(&condition["ExpectedRevision"])),
                    _ => None,
                },
                version: Some(number(&condition["ExpectedVersion"])).filter(|version| *version > 0),
            });
            Request::Transaction {
                conditions: conditions.collect(),
                then: steps("OperationsOnSuccess")?,
                otherwise: steps("OperationsOnFailure")?,
            }
        }
        "leasegrant" => Request::Grant(lease("LeaseGrant")),
        "leaserevoke" => Request::Revoke(lease("LeaseRevoke")),
        "defragment" | "compact" => Request::Other,
        _ => {
            let known = "range, txn, leaseGrant, leaseRevoke, defragment or compact";
            return unknown_type_error("request", input, known);
        }
    })
}

fn parse_range(range: &Value) -> Range {
    // Before 2023, a range was a single key or a key prefix.
    let is_legacy_format = range["Start"].is_null();
    let start = to_text(&range[if is_legacy_format { "Key" } else { "Start" }]);
    let end = match is_legacy_format && range["WithPrefix"] == true {
        true => format!("{start}{}", char::MAX).into(),
        false => to_text(&range["End"]),
    };
    Range {
        start,
        end: (!end.is_empty()).then_some(end),
        limit: number(&range["Limit"]).max(0) as usize,
        is_old: number(&range["Revision"]) != 0,
    }
}

fn parse_step(step: &Value) -> Result<Step, Error> {
    // Older files store the arguments next to `Type` instead of in a nested object.
    let arguments_of = |name: &str| match &step[name] {
        Value::Null => step,
        arguments => arguments,
    };
    Ok(match kind(step).trim_end_matches("-operation") {
        "range" => Step::Read(parse_range(arguments_of("Range"))),
        "put" => {
            let put = arguments_of("Put");
            let value = put["Value"].to_string().into();
            Step::Put(to_text(&put["Key"]), value, number(&put["LeaseID"]))
        }
        "delete" => Step::Delete(to_text(&arguments_of("Delete")["Key"])),
        _ => {
            return unknown_type_error(
                "step",
                step,
                "range-operation, put-operation or delete-operation",
            );
        }
    })
}

/// Parses `output`, the response to `request`. Omits the results of a partial response and of a
/// read at a past revision, because the model cannot verify them.
fn parse_response(request: &Request, output: &Value) -> Answer {
    let revision = number(&output["Revision"]);
    let is_complete = output["PartialResponse"] != true;
    let (failed, results) = match request {
        Request::Read(range) if is_complete && !range.is_old => {
            (None, Some(vec![parse_step_result(&output["Range"])]))
        }
        Request::Transaction { .. } if is_complete && !output["Txn"].is_null() => {
            let txn = &output["Txn"];
            let results = list(&txn["Results"]).iter().map(parse_step_result);
            (txn["Failure"].as_bool(), Some(results.collect()))
        }
        _ => (None, None),
    };
    Answer {
        revision,
        failed,
        results,
    }
}

/// Parses the result of one range read, put or delete.
fn parse_step_result(result: &Value) -> StepResult {
    let keys = list(&result["KVs"]).iter().map(|key_value| {
        let value = key_value["Value"].to_string().into();
        (
            to_text(&key_value["Key"]),
            value,
            number(&key_value["ModRevision"]),
        )
    });
    StepResult {
        keys: keys.collect(),
        count: number(&result["Count"]),
        deleted: number(&result["Deleted"]),
    }
}
