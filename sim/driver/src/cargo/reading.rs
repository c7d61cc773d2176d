//! Reads the values that `syntax` writes. The simulator validates the resulting plan.

use crate::syntax::{UNSYNCED, parse_target, program_action};
use serde_json::{Map, Value};
use zabsim_simulator::internal::parse_seed;
use zabsim_simulator::internal::spec::action_table::Presence;
use zabsim_simulator::internal::spec::fields::Field;
use zabsim_simulator::internal::spec::{Action, EventPattern, Fault, HostTarget, Target, Trigger};
use zabsim_types::Time;
use zabsim_types::internal::implies_generated;
use zabsim_types::text::parse_duration;

/// The longest duration, about a year. Sums of durations then cannot overflow.
const DURATION_US_MAX: u64 = 1 << 45;

pub(super) type Read<T> = Result<T, String>;

/// The entries of a table that have not been read.
pub(super) struct Table(Map<String, Value>);

impl Table {
    pub(super) fn of(value: &Value) -> Read<Table> {
        expect(value.as_object().cloned().map(Table), "a table", value)
    }

    pub(super) fn take(&mut self, key: &str) -> Option<Value> {
        self.0.remove(key)
    }

    pub(super) fn get<T>(&mut self, key: &str, read: fn(&Value) -> Read<T>) -> Read<Option<T>> {
        match self.take(key) {
            Some(value) => read(&value)
                .map(Some)
                .map_err(|it| format!("`{key}`: {it}")),
            None => Ok(None),
        }
    }

    pub(super) fn require<T>(&mut self, key: &str, read: fn(&Value) -> Read<T>) -> Read<T> {
        self.get(key, read)?
            .ok_or_else(|| format!("`{key}` is missing"))
    }

    pub(super) fn finish(self) -> Read<()> {
        self.0
            .keys()
            .next()
            .map_or(Ok(()), |key| Err(format!("unexpected key `{key}`")))
    }
}

fn expect<T>(result: Option<T>, expected: &str, found: &Value) -> Read<T> {
    result.ok_or_else(|| format!("expected {expected}, found {found}"))
}

pub(super) fn text(value: &Value) -> Read<String> {
    expect(value.as_str().map(String::from), "a string", value)
}

pub(super) fn flag(value: &Value) -> Read<bool> {
    expect(value.as_bool(), "true or false", value)
}

pub(super) fn count(value: &Value) -> Read<u32> {
    expect(
        value.as_u64().and_then(|it| it.try_into().ok()),
        "a count",
        value,
    )
}

pub(super) fn micros(value: &Value) -> Read<u64> {
    let us = value
        .as_str()
        .and_then(parse_duration)
        .filter(|it| *it <= DURATION_US_MAX);
    expect(us, "a duration such as \"5s\"", value)
}

pub(super) fn seed(value: &Value) -> Read<u64> {
    value.as_u64().map_or_else(|| parse_seed(&text(value)?), Ok)
}

/// Reads an array, or a single item.
pub(super) fn list<T>(value: &Value, read: fn(&Value) -> Read<T>) -> Read<Vec<T>> {
    let mut items = Vec::new();
    for item in value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
    {
        items.push(read(item)?);
    }
    Ok(items)
}

fn target(value: &Value) -> Read<Target> {
    if value.is_array() {
        return list(value, target).map(Target::Several);
    }
    let name = text(value)?;
    Ok(parse_target(&name).unwrap_or(HostTarget::Program(name).into()))
}

pub(super) fn field(field: Field<'_>, value: &Value) -> Read<()> {
    match field {
        Field::Servers(to) | Field::OtherEnd(to) => *to = target(value)?,
        Field::MaybeServers(to) => *to = Some(target(value)?),
        Field::Groups(to) => *to = list(value, |group| list(group, target))?,
        Field::Clients(..) | Field::Programs(_) if value == "any" => {}
        Field::Clients(to, _) => *to = list(value, count)?,
        Field::Programs(to) => *to = list(value, text)?,
        Field::Micros(to) => *to = micros(value)?,
        Field::Millis(to) => *to = count(&(micros(value)? / 1_000).into())?,
        Field::Range(to) => match list(value, micros)?[..] {
            [min @ max] | [min, max] => *to = (min, max),
            _ => return expect(None, "one or two durations", value),
        },
        Field::Number(to, bounds) => {
            let number = value.as_i64().filter(|it| bounds.contains(it));
            to.set(expect(number, &format!("a number in {bounds:?}"), value)?);
        }
        Field::Flag(to) => *to = flag(value)?,
        Field::Unsynced(to) => {
            let known = UNSYNCED.iter().find(|it| value == it.0);
            *to = expect(known, "random, lost, kept or torn", value)?.1;
        }
        Field::Word(to, words) => {
            let known = words.iter().find(|it| value == **it);
            to.set(expect(known, &words.join(" or "), value)?);
        }
        Field::File(to) => *to = Some(text(value)?),
        Field::Text(to) => *to = Some(text(value)?.into()),
        Field::Date(to) => *to = Some(expect(text(value)?.parse().ok(), "a date", value)?),
    }
    Ok(())
}

fn action(value: &Value) -> Read<Action> {
    let mut table = Table::of(value)?;
    let mut rows = Action::ROWS.iter();
    let row =
        rows.find_map(|row| Some((row, *row.keys.iter().find(|it| value.get(**it).is_some())?)));
    let (row, key) = expect(row, "a fault of `zabsim list faults`", value)?;
    let of_programs = program_action(key).filter(|_| !value[key][0].is_number());
    let mut action = of_programs.unwrap_or_else(row.blank);
    match action.fields().first() {
        None => expect(table.require(key, flag)?.then_some(()), "true", value)?,
        Some(first) if first.key == key => {}
        Some(_) => {
            let inner = table.require(key, Table::of)?;
            std::mem::replace(&mut table, inner).finish()?;
        }
    }
    for keyed in action.fields() {
        match table.take(keyed.key) {
            Some(value) => field(keyed.field, &value)?,
            None if keyed.presence == Presence::Required => {
                return Err(format!("`{}` is missing", keyed.key));
            }
            None => {}
        }
    }
    table.finish().map(|()| action)
}

fn when(value: &Value) -> Read<Trigger> {
    let mut it = Table::of(value)?;
    let event = if let Some(message) = it.get("send", text)? {
        let (from, to) = (it.get("from", target)?, it.get("to", target)?);
        EventPattern::Send { message, from, to }
    } else if let Some(message) = it.get("receive", text)? {
        let (from, to) = (it.get("from", target)?, it.get("to", target)?);
        EventPattern::Receive { message, from, to }
    } else if let Some(op) = it.get("disk", text)? {
        let (file, at) = (it.get("file", text)?, it.get("server", target)?);
        EventPattern::Disk { op, file, at }
    } else if let Some(note) = it.get("note", text)? {
        let at = it.get("server", target)?;
        EventPattern::Note { note, at }
    } else if let Some(site) = it.get("site", text)? {
        EventPattern::Site {
            site,
            is_before: it.get("before", flag)? == Some(true),
            at: it.get("server", target)?,
        }
    } else if let Some(client) = it.get("reply", count)? {
        EventPattern::Reply {
            client: (client > 0).then_some(client),
        }
    } else {
        let client = expect(
            it.get("notification", count)?,
            "an event such as `send`",
            value,
        )?;
        EventPattern::Notified {
            client: (client > 0).then_some(client),
        }
    };
    let trigger = Trigger::On {
        event,
        nth: it.get("nth", count)?.unwrap_or(1),
        not_before: Time(it.get("not_before", micros)?.unwrap_or(0)),
        after: it.get("after", text)?,
    };
    it.finish().map(|()| trigger)
}

/// Reads a fault. Its label is empty if it has none.
pub(super) fn fault(value: &Value) -> Read<Fault> {
    let mut it = Table::of(value)?;
    let trigger = if let Some(trigger) = it.get("when", when)? {
        trigger
    } else if let Some(label) = it.get("after", text)? {
        let delay_us = it.get("delay", micros)?.unwrap_or(0);
        Trigger::After { label, delay_us }
    } else {
        Trigger::At(Time(it.require("at", micros)?))
    };
    let label = it.get("label", text)?.unwrap_or_default();
    let mut fault = Fault {
        generated: it
            .get("generated", flag)?
            .unwrap_or(implies_generated(&label)),
        label,
        trigger,
        action: it.require("do", action)?,
        lasts_us: it.get("for", micros)?,
    };
    fault.restore_aim();
    it.finish().map(|()| fault)
}
