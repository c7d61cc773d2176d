//! Converts the lines of a campaign's journal.
//!
//! | Data | Place before schema 6 |
//! | --- | --- |
//! | The fields that schemas 4 and 5 added | The object `extras` |
//! | Missed entry N of a checklist | The coverage mark `not-exercised-N` |
//! | Warnings and fault coverage | `warnings.json` and `coverage.json`, for the whole campaign |

use serde_json::{Value, json};
use std::ops::Range;

/// Whether a campaign with this schema may have results outside its journal.
pub fn has_results_in_files(schema: u32) -> bool {
    (3..6).contains(&schema)
}

/// The indexes of a header's marks that stand for the entries of a checklist.
#[derive(Default)]
pub struct SubjectMarks(Range<usize>);

impl SubjectMarks {
    /// Removes those marks from the `names` in a header.
    pub fn take(names: &mut Vec<String>) -> SubjectMarks {
        let first = (names
            .iter()
            .take_while(|name| !name.starts_with("not-exercised")))
        .count();
        let indexes = first..names.len();
        names.truncate(first);
        SubjectMarks(indexes)
    }

    /// Returns the number of entries.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Removes those marks from the `marks` of a run, and iterates over the entries that it missed.
    pub fn take_missed(&self, marks: &mut Vec<(u16, u64)>) -> impl Iterator<Item = usize> {
        let missed = marks.extract_if(.., |(mark, _)| self.0.contains(&usize::from(*mark)));
        missed.map(|(mark, _)| usize::from(mark) - self.0.start)
    }
}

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
