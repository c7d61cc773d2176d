//! Reads and writes triggers, which determine when a fault fires or an operation is issued:
//! `at = "5s"`, `after = "label"` with `delay`, or `when = { send = "NEWLEADER", … }`.

use super::reader::{FormatError, Table, Value};
use super::target;
use zabsim_engine::faults::{DISK_OPS, MESSAGES, NOTES};
use zabsim_engine::spec::{EventPattern, Target, Trigger};
use zabsim_types::Time;
use zabsim_types::text::{duration as duration_text, quoted};

/// The event keys of `when`, exactly one of which must be present. `told` is the former name of
/// `notification`.
pub const EVENTS: &[&str] = &[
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
pub fn read(table: &Table<'_>) -> Result<Trigger, FormatError> {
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
pub fn after<'a>(table: &Table<'a>) -> Result<Value<'a>, FormatError> {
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
            let message = value.keyword(MESSAGES)?.to_string();
            let (from, to) = (filter("from")?, filter("to")?);
            match kind {
                "send" => EventPattern::Send { message, from, to },
                _ => EventPattern::Receive { message, from, to },
            }
        }
        "disk" => {
            let op = value.keyword(DISK_OPS)?.to_string();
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
            // A test's own code can reach further marks.
            note: match value.is_in_script() {
                true => value.str()?.into(),
                false => value.keyword(&notes())?.into(),
            },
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

/// The values that `when = { note = … }` accepts: the events that servers report, and the coverage
/// marks.
pub fn notes() -> Vec<&'static str> {
    let marks = zabsim_engine::run::catalog::marks();
    let marks = marks.iter().map(|(name, _)| *name);
    NOTES.iter().copied().chain(marks).collect()
}

/// Appends the lines of a trigger. `notification_key` is `notification` or its former name.
pub fn write(trigger: &Trigger, notification_key: &str, out: &mut String) {
    match trigger {
        Trigger::At(at) => out.push_str(&format!("at = \"{}\"\n", duration_text(at.0))),
        Trigger::After { label, delay_us } => {
            out.push_str(&format!(
                "after = {}\ndelay = \"{}\"\n",
                quoted(label),
                duration_text(*delay_us)
            ));
        }
        Trigger::On {
            event,
            nth,
            not_before,
            after,
        } => {
            let mut keys = pattern_keys(event, notification_key);
            if *nth != 1 {
                keys.push(format!("nth = {nth}"));
            }
            if not_before.0 != 0 {
                keys.push(format!("not_before = \"{}\"", duration_text(not_before.0)));
            }
            if let Some(after) = after {
                keys.push(format!("after = {}", quoted(after)));
            }
            out.push_str(&format!("when = {{ {} }}\n", keys.join(", ")));
        }
    }
}

/// Formats an event pattern as the `key = value` entries of `when`.
fn pattern_keys(event: &EventPattern, notification_key: &str) -> Vec<String> {
    let mut keys = Vec::new();
    let filter = |key: &str, target: &Option<Target>, keys: &mut Vec<String>| {
        if let Some(target) = target {
            keys.push(format!("{key} = {}", target::write(target)));
        }
    };
    match event {
        EventPattern::Send { message, from, to } => {
            keys.push(format!("send = {}", quoted(message)));
            filter("from", from, &mut keys);
            filter("to", to, &mut keys);
        }
        EventPattern::Receive { message, from, to } => {
            keys.push(format!("receive = {}", quoted(message)));
            filter("from", from, &mut keys);
            filter("to", to, &mut keys);
        }
        EventPattern::Disk { op, file, at } => {
            keys.push(format!("disk = {}", quoted(op)));
            if let Some(file) = file {
                keys.push(format!("file = {}", quoted(file)));
            }
            filter("server", at, &mut keys);
        }
        EventPattern::Note { note, at } => {
            keys.push(format!("note = {}", quoted(note)));
            filter("server", at, &mut keys);
        }
        EventPattern::Site {
            site,
            is_before,
            at,
        } => {
            keys.push(format!("site = {}", quoted(site)));
            keys.extend(is_before.then(|| "before = true".to_string()));
            filter("server", at, &mut keys);
        }
        EventPattern::Reply { client } => keys.push(format!("reply = {}", client.unwrap_or(0))),
        EventPattern::Notified { client } => {
            keys.push(format!("{notification_key} = {}", client.unwrap_or(0)));
        }
    }
    keys
}
