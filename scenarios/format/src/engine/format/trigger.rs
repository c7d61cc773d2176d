//! Reads and writes triggers, which determine when a fault fires or an operation is issued:
//! `at = "5s"`, `after = "label"` with `delay`, or `when = { send = "NEWLEADER", … }`.

use super::key_names::KeyNames;
use super::reader::{FormatError, Table, Value};
use super::target;
use zabsim_driver::internal::syntax;
use zabsim_simulator::internal::spec::{EventPattern, Trigger};
use zabsim_simulator::internal::{DISK_OPS, MESSAGES, NOTES};
use zabsim_types::Time;

/// The event keys of `when`, exactly one of which must be present. `told` is the former name of
/// `notification`.
pub(super) const EVENTS: &[&str] = &[
    "send",
    "receive",
    "disk",
    "note",
    "reply",
    "notification",
    "told",
    "site",
];

/// Reads the trigger from the table of a fault or an operation.
pub(super) fn read(table: &Table<'_>) -> Result<Trigger, FormatError> {
    let (at, when, after) = (table.get("at"), table.get("when"), table.get("after"));
    match (at, when, after) {
        (Some(at), None, None) => Ok(Trigger::At(Time(at.duration_us()?))),
        (None, Some(when), None) => read_pattern(when.table("`when`")?),
        (None, None, Some(after)) => {
            let delay_us = table.get("delay").map_or(Ok(0), |d| d.duration_us())?;
            Ok(Trigger::After {
                label: after.str()?.into(),
                delay_us,
            })
        }
        _ => Err(table.error(format!(
            "{} must have exactly one of the keys `at`, `when`, `after`",
            table.what()
        ))),
    }
}

/// Returns the trigger's `after` value, for locating an error.
pub(super) fn after<'a>(table: &Table<'a>) -> Result<Value<'a>, FormatError> {
    match table.get("when") {
        Some(when) => when.table("`when`")?.require("after"),
        None => table.require("after"),
    }
}

/// Reads the table of `when`, which describes an event to wait for.
fn read_pattern(table: Table<'_>) -> Result<Trigger, FormatError> {
    let given: Vec<_> = EVENTS
        .iter()
        .copied()
        .filter(|kind| table.has(kind))
        .collect();
    let [kind] = given[..] else {
        return Err(table.error(format!(
            "`when` must have exactly one of the keys {}",
            EVENTS.join(", ")
        )));
    };
    let value = table.require(kind)?;
    let filter = |key| table.get(key).map(|v| target::read(&v)).transpose();
    let event = match kind {
        "send" | "receive" => {
            let message = value.word(&keywords(MESSAGES))?.to_string();
            let (from, to) = (filter("from")?, filter("to")?);
            match kind {
                "send" => EventPattern::Send { message, from, to },
                _ => EventPattern::Receive { message, from, to },
            }
        }
        "disk" => {
            let op = value.word(&keywords(DISK_OPS))?.to_string();
            let file = table
                .get("file")
                .map(|v| v.str().map(String::from))
                .transpose()?;
            EventPattern::Disk {
                op,
                file,
                at: filter("server")?,
            }
        }
        "site" => EventPattern::Site {
            site: value.str()?.into(),
            is_before: table.get("before").map_or(Ok(false), |v| v.bool())?,
            at: filter("server")?,
        },
        "note" => EventPattern::Note {
            note: value.word(&notes())?.into(),
            at: filter("server")?,
        },
        _ => {
            let client = value.int(0, i64::from(u16::MAX))?;
            let client = (client > 0).then_some(client);
            match kind {
                "reply" => EventPattern::Reply { client },
                _ => EventPattern::Notified { client },
            }
        }
    };
    let nth = table
        .get("nth")
        .map_or(Ok(1), |v| v.int(1, 1_000_000_000))?;
    let not_before = Time(table.get("not_before").map_or(Ok(0), |v| v.duration_us())?);
    let after = table
        .get("after")
        .map(|v| v.str().map(String::from))
        .transpose()?;
    table.finish()?;
    Ok(Trigger::On {
        event,
        nth,
        not_before,
        after,
    })
}

/// Pairs each name with itself, as [`Value::word`] requires.
fn keywords(names: &[&'static str]) -> Vec<(&'static str, &'static str)> {
    names.iter().map(|name| (*name, *name)).collect()
}

/// The values that `when = { note = … }` accepts: the events that servers report, and the coverage
/// marks.
pub(super) fn notes() -> Vec<(&'static str, &'static str)> {
    let marks = zabsim_simulator::internal::marks();
    let marks = marks.iter().map(|(name, _)| *name);
    keywords(&NOTES.iter().copied().chain(marks).collect::<Vec<_>>())
}

/// Appends the lines of a trigger in the form that `read` accepts.
pub(super) fn write(trigger: &Trigger, names: KeyNames, out: &mut String) {
    syntax::trigger(trigger, names.pick("notification", "told"), out);
}
