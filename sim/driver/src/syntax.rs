//! The TOML spelling of faults, which scenario files and the scripts of Cargo tests share.

use zabsim_simulator::internal::spec::action_table::Presence;
use zabsim_simulator::internal::spec::fields::Field;
use zabsim_simulator::internal::spec::{
    Action, EventPattern, HostTarget, ProgramFault, Target, Trigger, Unsynced,
};
use zabsim_types::ServerId;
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

/// Formats the field's value, or returns `None` if the field is unset.
pub fn field(field: &Field<'_>) -> Option<String> {
    let list = |items: Vec<String>| format!("[{}]", items.join(", "));
    let time = |us: u64| format!("\"{}\"", duration_text(us));
    Some(match field {
        Field::Servers(target) | Field::OtherEnd(target) => self::target(target),
        Field::MaybeServers(target) => self::target(target.as_ref()?),
        Field::Groups(groups) => list(groups.iter().map(|of| target_list(of)).collect()),
        Field::Clients(clients, _) if clients.is_empty() => "\"any\"".into(),
        Field::Clients(clients, _) => format!("{clients:?}"),
        Field::Programs(names) if names.is_empty() => "\"any\"".into(),
        Field::Programs(names) => list(names.iter().map(|name| quoted(name)).collect()),
        Field::Micros(us) => time(**us),
        Field::Millis(ms) => time(u64::from(**ms) * 1_000),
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

/// Parses a target, except for the bare name of a program. Returns `None` for other text.
pub fn parse_target(text: &str) -> Option<Target> {
    if let Some(hosts) = HostTarget::parse(text) {
        return Some(hosts.into());
    }
    let numbered = |prefix: &str| {
        text.strip_prefix(prefix)?
            .parse::<u8>()
            .ok()
            .filter(|n| *n > 0)
    };
    Some(match text {
        "leader" => Target::Leader,
        "deposed" => Target::Deposed,
        "follower" => Target::AnyFollower,
        "learner" => Target::Learner,
        "sender" => Target::Sender,
        "receiver" => Target::Receiver,
        "majority" => Target::Majority,
        "minority" => Target::Minority,
        "all" => Target::All,
        "rest" => Target::Rest,
        _ => {
            if let Some(n) = numbered("s") {
                Target::Server(ServerId(n))
            } else if let Some(n) = numbered("follower-") {
                Target::Follower(n)
            } else if let Some(n) = numbered("observer-") {
                Target::Observer(n)
            } else {
                Target::Random(numbered("random-")?)
            }
        }
    })
}

/// Formats a target.
pub fn target(target: &Target) -> String {
    match target {
        Target::Server(id) => format!("\"{id}\""),
        Target::Leader => "\"leader\"".into(),
        Target::Deposed => "\"deposed\"".into(),
        Target::Follower(n) => format!("\"follower-{n}\""),
        Target::AnyFollower => "\"follower\"".into(),
        Target::Observer(n) => format!("\"observer-{n}\""),
        Target::Learner => "\"learner\"".into(),
        Target::Sender => "\"sender\"".into(),
        Target::Receiver => "\"receiver\"".into(),
        Target::Majority => "\"majority\"".into(),
        Target::Minority => "\"minority\"".into(),
        Target::All => "\"all\"".into(),
        Target::Rest => "\"rest\"".into(),
        Target::Random(n) => format!("\"random-{n}\""),
        Target::Several(targets) => target_list(targets),
        Target::Hosts(HostTarget::Program(name)) if parse_target(name).is_none() => quoted(name),
        Target::Hosts(hosts) => quoted(&hosts.to_string()),
    }
}

fn target_list(targets: &[Target]) -> String {
    format!(
        "[{}]",
        targets.iter().map(target).collect::<Vec<_>>().join(", ")
    )
}

/// Returns the action for `key` that targets programs, with an empty list of programs. Returns
/// `None` if that fault cannot target programs.
pub fn program_action(key: &str) -> Option<Action> {
    let row = ProgramFault::ROWS.iter().find(|row| row.keys == [key])?;
    Some(Action::Program {
        programs: Vec::new(),
        fault: (row.blank)(),
    })
}

/// Formats an action as the inline table of `do`.
pub fn action(action: &Action) -> String {
    let (name, mut blank, mut action) = (action.key(), action.blank(), action.clone());
    let (fields, mut keys) = (action.fields(), Vec::new());
    for (keyed, default) in fields.iter().zip(blank.fields()) {
        let text = field(&keyed.field);
        if keyed.presence != Presence::Rare || text != field(&default.field) {
            keys.extend(text.map(|text| format!("{} = {text}", keyed.key)));
        }
    }
    let keys = keys.join(", ");
    match fields.first() {
        None => format!("{{ {name} = true }}"),
        Some(first) if first.key == name => format!("{{ {keys} }}"),
        Some(_) => format!("{{ {name} = {{ {keys} }} }}"),
    }
}

/// Appends the lines of a trigger. `notification_key` is `notification` or its former name.
pub fn trigger(trigger: &Trigger, notification_key: &str, out: &mut String) {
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
            keys.push(format!("{key} = {}", self::target(target)));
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
