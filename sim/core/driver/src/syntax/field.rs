//! Converts the typed fields of faults and settings to and from TOML.

use super::reader::{FormatError, Table, Value};
use super::target;
use zabsim_engine::spec::fields::Field;
use zabsim_engine::spec::settings::Setting;
use zabsim_engine::spec::{HostTarget, Plan, Target, Unsynced};
use zabsim_types::error;
use zabsim_types::text::{duration as duration_text, quoted};

/// The keywords of a crash's `unsynced` key, which selects what happens to unsynced writes. If a
/// value has several keywords, the first is written.
pub const UNSYNCED: [(&str, Unsynced); 5] = [
    ("random", Unsynced::Drawn),
    ("drawn", Unsynced::Drawn),
    ("lost", Unsynced::Lost),
    ("kept", Unsynced::Kept),
    ("torn", Unsynced::Torn),
];

/// Parses `value` according to the field's type and stores it.
pub fn read(field: Field<'_>, value: &Value<'_>) -> Result<(), FormatError> {
    match field {
        Field::Servers(to) | Field::OtherEnd(to) => *to = target::read(value)?,
        Field::MaybeServers(to) => *to = Some(target::read(value)?),
        Field::Groups(to) => *to = read_groups(value)?,
        Field::Clients(to, _) => *to = read_clients(value)?,
        Field::Programs(to) => *to = programs(value)?.unwrap_or_default(),
        Field::Micros(to) => *to = value.duration_us()?,
        Field::Millis(to) => *to = value.duration_ms()?,
        Field::MaybeMillis(to) if value.duration_us()? == 0 => *to = Some(0),
        Field::MaybeMillis(to) => *to = Some(value.duration_ms()?),
        Field::Range(to) => *to = value.range_us()?,
        Field::Number(to, bounds) => to.set(value.int(*bounds.start(), *bounds.end())?),
        Field::Flag(to) => *to = value.bool()?,
        Field::Unsynced(to) => *to = value.word(&UNSYNCED)?,
        Field::Word(to, words) => to.set(value.keyword(words)?),
        Field::File(to) => *to = Some(value.str()?.into()),
        Field::Date(to) => *to = Some(value.date()?),
        Field::Text(to) => *to = Some(value.str()?.into()),
    }
    Ok(())
}

/// Applies those of the `settings` that `table` has.
pub fn read_settings(
    table: &Table<'_>,
    settings: &[Setting],
    plan: &mut Plan,
) -> Result<(), FormatError> {
    for setting in settings {
        if let Some(value) = table.get(setting.key) {
            read((setting.of)(plan), &value)?;
        }
    }
    Ok(())
}

/// Reads the groups of a partition. Each group is one target or a list of targets.
fn read_groups(value: &Value<'_>) -> Result<Vec<Vec<Target>>, FormatError> {
    let groups: Vec<Vec<Target>> = value
        .list()?
        .iter()
        .map(|group| {
            if group.is_list() {
                group.list()
            } else {
                Ok(vec![*group])
            }
        })
        .map(|members| members?.iter().map(target::read).collect())
        .collect::<Result<_, _>>()?;
    match groups.len() {
        0 | 1 => Err(value.error(
            error!("a partition needs at least two groups")
                .hint("for example, [[\"leader\"], [\"rest\"]]"),
        )),
        _ if groups.iter().any(Vec::is_empty) => Err(value.error("a partition group is empty")),
        _ => Ok(groups),
    }
}

/// Reads a client or a list of clients, or `"any"` as an empty list. Each action defines what an
/// empty list means.
fn read_clients(value: &Value<'_>) -> Result<Vec<u32>, FormatError> {
    let number = |client: &Value<'_>| {
        if !client.is_str() {
            return client.int(1, 10_000);
        }
        let name = client.str()?;
        HostTarget::client_number(name).ok_or_else(|| {
            client.error(error!("invalid client \"{name}\"").hint(
                "use \"any\", a name such as \"c1\", or a list of client numbers, such as [1, 3]",
            ))
        })
    };
    match value.is_str() {
        true if value.str()? == "any" => Ok(Vec::new()),
        true => Ok(vec![number(value)?]),
        false => value.list()?.iter().map(number).collect(),
    }
}

/// Reads one program name or a list of them. Returns `None` if the value refers to clients instead.
pub(super) fn programs(value: &Value<'_>) -> Result<Option<Vec<String>>, FormatError> {
    let names = match value.is_str() {
        true if value.str()? == "any" => return Ok(None),
        true => vec![*value],
        false => value.list()?,
    };
    let is_client = |name: &Value<'_>| {
        !name.is_str() || matches!(target::read(name), Ok(Target::Hosts(HostTarget::Client(_))))
    };
    if names.first().is_none_or(is_client) {
        return Ok(None);
    }
    let names = names.iter().map(|name| name.str().map(String::from));
    names.collect::<Result<_, _>>().map(Some)
}

/// Formats the field's value, or returns `None` if the field is unset.
pub fn write(field: &Field<'_>) -> Option<String> {
    let list = |items: Vec<String>| format!("[{}]", items.join(", "));
    let time = |us: u64| format!("\"{}\"", duration_text(us));
    Some(match field {
        Field::Servers(target) | Field::OtherEnd(target) => target::write(target),
        Field::MaybeServers(target) => target::write(target.as_ref()?),
        Field::Groups(groups) => list(
            groups
                .iter()
                .map(|group| target::write_list(group))
                .collect(),
        ),
        Field::Clients(clients, _) if clients.is_empty() => "\"any\"".into(),
        Field::Clients(clients, _) => format!("{clients:?}"),
        Field::Programs(names) if names.is_empty() => "\"any\"".into(),
        Field::Programs(names) => list(names.iter().map(|name| quoted(name)).collect()),
        Field::Micros(us) => time(**us),
        Field::Millis(ms) => time(u64::from(**ms) * 1_000),
        Field::MaybeMillis(ms) => time(u64::from((**ms)?) * 1_000),
        Field::Range(ends) => range(**ends),
        Field::Number(number, _) => number.get().to_string(),
        Field::Flag(flag) => flag.to_string(),
        Field::Unsynced(unsynced) => quoted(UNSYNCED.iter().find(|(_, one)| one == *unsynced)?.0),
        Field::Word(value, _) => quoted(value.word()),
        Field::File(text) => quoted(text.as_deref()?),
        Field::Date(date) => quoted(&date.as_ref()?.to_string()),
        Field::Text(text) => quoted(text.as_deref()?),
    })
}

/// Formats a range of microseconds as a pair of durations.
pub fn range((low, high): (u64, u64)) -> String {
    format!("[\"{}\", \"{}\"]", duration_text(low), duration_text(high))
}
