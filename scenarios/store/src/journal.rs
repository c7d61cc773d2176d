//! Converts the lines of a campaign's journal. Schemas 4 and 5 have their new fields in the object
//! `extras`.

use serde_json::{Value, json};

/// Moves a line's `extras` to their current places. Leaves invalid data for the parser to reject.
pub fn move_extras(line: &mut Value) {
    let content = line
        .as_object_mut()
        .and_then(|object| object.values_mut().next());
    let Some(Value::Object(fields)) = content.filter(|content| content["extras"].is_object())
    else {
        return;
    };
    let Some(Value::Object(extras)) = fields.remove("extras") else {
        return;
    };
    for (key, value) in extras {
        let failure = fields.get_mut("failure").and_then(Value::as_object_mut);
        match (&*key, failure) {
            ("failed_property", Some(failure)) => failure.insert("property".into(), value),
            ("other_failures", Some(failure)) => failure.insert("others".into(), value),
            ("failed_at_startup", Some(failure)) => failure.insert("at_startup".into(), value),
            ("new_states", _) => fields.insert("new".into(), json!({ "states": value })),
            ("downtime_ms", _) => fields.insert("downtime".into(), claim_downtime(value)),
            _ => fields.insert(key, value),
        };
    }
}

/// Converts the longest gap of each claim, in milliseconds, to a run's `downtime`.
fn claim_downtime(mut claims: Value) -> Value {
    for gap in claims
        .as_object_mut()
        .into_iter()
        .flat_map(|object| object.values_mut())
    {
        *gap = json!({ "longest_ms": gap.take() });
    }
    json!({ "claims": claims })
}
