//! Reads and describes the JSON operations that etcd's robustness tests record.

use crate::intake::entry::brief;
use crate::intake::json::integer;
use serde_json::Value;

/// The `Type` of a request or transaction step, trimmed and in lower case.
pub(in crate::intake) fn kind(value: &Value) -> String {
    let kind = value["Type"].as_str().unwrap_or_default();
    kind.trim().to_ascii_lowercase()
}

/// The elements of a JSON array. Any other value counts as an empty array.
pub(in crate::intake) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The integer in `value`, or 0 if there is none.
pub(in crate::intake) fn number(value: &Value) -> i64 {
    integer(value).unwrap_or(0)
}

/// Returns short descriptions of the request `input` and the response `output`, for messages.
pub(in crate::intake) fn describe(input: &Value, output: &Value) -> (String, String) {
    let value = |value: &Value| match value["Value"].as_str() {
        Some(text) if !text.is_empty() => format!("{text:?}"),
        _ => format!("#{}", value["Hash"]),
    };
    let range = |range: &Value| {
        let end = match range["End"].as_str() {
            None | Some("") => String::new(),
            Some(end) => format!("..{end:?}"),
        };
        format!("get {}{end}", range["Start"])
    };
    let step = |step: &Value| match kind(step).as_str() {
        "put-operation" => format!(
            "put {} {}",
            step["Put"]["Key"],
            value(&step["Put"]["Value"])
        ),
        "delete-operation" => format!("delete {}", step["Delete"]["Key"]),
        _ => range(&step["Range"]),
    };
    let steps = |name: &str| {
        let steps: Vec<String> = list(&input["Txn"][name]).iter().map(step).collect();
        steps.join(", ")
    };
    let request_text = match kind(input).as_str() {
        "range" => range(&input["Range"]),
        "txn" => {
            let conditions = list(&input["Txn"]["Conditions"]).iter().map(|condition| {
                match &condition["ExpectedVersion"] {
                    version if number(version) > 0 => {
                        format!("{} has version {version}", condition["Key"])
                    }
                    _ => format!(
                        "{} has revision {}",
                        condition["Key"], condition["ExpectedRevision"]
                    ),
                }
            });
            let conditions: Vec<String> = conditions.collect();
            match conditions.is_empty() {
                true => steps("OperationsOnSuccess"),
                false => format!(
                    "if {}: {}; else: {}",
                    conditions.join(" and "),
                    steps("OperationsOnSuccess"),
                    steps("OperationsOnFailure")
                ),
            }
        }
        _ => brief(input),
    };
    let keys = |result: &Value| {
        let keys = list(&result["KVs"]).iter().map(|key_value| {
            format!(
                "{} = {} at revision {}",
                key_value["Key"],
                value(&key_value["Value"]),
                key_value["ModRevision"]
            )
        });
        keys.collect::<Vec<String>>()
    };
    let mut result_text = match kind(input).as_str() {
        "range" if list(&output["Range"]["KVs"]).is_empty() => vec!["nothing".to_owned()],
        "range" => keys(&output["Range"]),
        _ => list(&output["Txn"]["Results"])
            .iter()
            .flat_map(keys)
            .collect(),
    };
    if output["Txn"]["Failure"] == true {
        result_text.insert(0, "the condition did not hold".to_owned());
    }
    result_text.push(format!("at revision {}", output["Revision"]));
    (request_text, result_text.join(", "))
}
