//! Source locations for errors that are found after parsing, when the whole scenario is validated.
//! An error points at the offending key rather than at its table, which may start much earlier.

use super::action::ACTIONS;
use super::reader::{FormatError, Table, Value};
use super::trigger::EVENTS;
use zabsim_simulator::{Part, PlanEntry};
use zabsim_types::Error;

/// The source locations of a scenario's parsed list entries.
pub(super) struct SourceLocations<'a> {
    pub(super) file: &'a str,
    pub(super) faults: Vec<Value<'a>>,
    pub(super) ops: Vec<Value<'a>>,
    pub(super) workloads: Vec<Value<'a>>,
    pub(super) holds: Vec<Value<'a>>,
}

impl<'a> SourceLocations<'a> {
    /// Builds an error located at the given part of an entry, or without a line if `entry` is
    /// `None`.
    pub(super) fn error(&self, entry: Option<PlanEntry>, message: Error) -> FormatError {
        let location = entry.and_then(|entry| match entry {
            PlanEntry::Fault(index, part) => {
                let fault = self.faults.get(index)?;
                Some(part_of(fault, "[[fault]]", part).unwrap_or(*fault))
            }
            PlanEntry::Op(index, part) => {
                let op = self.ops.get(index)?;
                Some(part_of(op, "[[op]]", part).unwrap_or(*op))
            }
        });
        match location {
            Some(location) => location.error(message),
            None => FormatError {
                file: self.file.into(),
                line: 0,
                message,
            },
        }
    }
}

/// Returns the value of `key` in the table `entry`, or the table itself if the key is missing.
/// `what` is the name of the table in errors.
pub(super) fn in_table<'a>(entry: &Value<'a>, what: &'static str, key: &'static str) -> Value<'a> {
    let table = entry.table(what).ok();
    table.and_then(|table| table.get(key)).unwrap_or(*entry)
}

/// Returns the value that specifies `part` of a fault or operation. `what` names the entry's table.
fn part_of<'a>(entry: &Value<'a>, what: &'static str, part: Part) -> Option<Value<'a>> {
    let table = entry.table(what).ok()?;
    match part {
        Part::Label => table.get("label"),
        Part::Trigger => match table.get("when") {
            Some(when) => Some(first_of(&when.table("`when`").ok()?, EVENTS).unwrap_or(when)),
            None => first_of(&table, &["at", "after"]),
        },
        Part::Action => {
            let action = table.get("do")?;
            Some(first_of(&action.table("`do`").ok()?, ACTIONS).unwrap_or(action))
        }
        Part::Lasts => table.get("for"),
        Part::Client => table.get("client"),
    }
}

/// Returns the value of the first of `keys` that is present.
fn first_of<'a>(table: &Table<'a>, keys: &[&'static str]) -> Option<Value<'a>> {
    let key = keys.iter().find(|key| table.has(key))?;
    table.get(key)
}
