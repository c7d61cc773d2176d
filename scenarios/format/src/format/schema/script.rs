//! The schemas of a scenario's scripted steps: faults, operations and holds.

use super::super::expect::{FaultOutcome, HoldOutcome};
use super::super::{OPS, spelling, trigger};
use super::comments::documented;
use super::shapes::*;
use serde_json::{Value, json};
use zabsim_simulator::spec::action_table::Presence;
use zabsim_simulator::spec::{Action, ProgramFault};
use zabsim_simulator::{DISK_OPS, MESSAGES};
use zabsim_types::text::{MODES, SYNC_MODES, WATCH_MODES, WATCHES};
use zabsim_workloads::{Recipe, Until};

/// Describes each key that opens one of the `examples`, such as `get` in `do = { get = "/a" }`.
fn describe(mut keys: Keys, examples: &[(&str, &str)]) -> Keys {
    for (key, schema) in &mut keys {
        let opens = |example: &str| example.split(' ').nth(3) == Some(key);
        if let Some((_, about)) = examples.iter().find(|(example, _)| opens(example)) {
            schema["description"] = (*about).into();
        }
    }
    keys
}

fn with_trigger(mut others: Keys) -> Keys {
    let event = keys([
        ("send receive", one_of(MESSAGES.iter().copied())),
        ("disk", one_of(DISK_OPS.iter().copied())),
        ("note", one_of(trigger::notes())),
        ("reply notification told nth", integer()),
        ("site file after", text()),
        ("from to server", target()),
        ("before", flag()),
        ("not_before", duration()),
    ]);
    others.extend(keys([
        ("at delay", duration()),
        ("after", text()),
        ("when", table(&[], describe(event, spelling::TRIGGERS))),
    ]));
    others
}

/// The table `do` of `action`, if the key `name` selects it.
fn action_table(name: &str, about: &[&str], mut action: Action) -> Value {
    let (mut fields, mut required) = (Keys::new(), Vec::new());
    for it in action.fields() {
        fields.insert(it.key.into(), described(of_field(&it.field), it.about));
        required.extend((it.presence == Presence::Required).then_some(it.key));
    }
    let mut schema = if fields.contains_key(name) {
        required.extend((!required.contains(&name)).then_some(name));
        table(&required, fields)
    } else if fields.is_empty() {
        table(&[name], keys([(name, json!({"const": true}))]))
    } else {
        table(&[name], keys([(name, table(&required, fields))]))
    };
    schema["properties"][name]["description"] = about.concat().trim().into();
    schema
}

pub(super) fn fault() -> Value {
    let general = Action::ROWS
        .iter()
        .map(|row| (row.keys, row.about, (row.blank)()));
    let general = general.filter(|(.., action)| !matches!(action, Action::Program { .. }));
    let of_programs = ProgramFault::ROWS.iter().map(|row| {
        let (programs, fault) = (Vec::new(), (row.blank)());
        (row.keys, row.about, Action::Program { programs, fault })
    });
    let actions = general
        .chain(of_programs)
        .flat_map(|(names, about, action)| {
            names
                .iter()
                .map(move |name| action_table(name, about, action.clone()))
        });
    let keys = with_trigger(keys([
        ("do", json!({"anyOf": Vec::from_iter(actions)})),
        ("label", text()),
        ("for", duration()),
        ("generated", flag()),
        ("expect", keyword(&FaultOutcome::KEYWORDS)),
    ]));
    documented("[[fault]]", &["do"], keys)
}

/// The table `do` of an operation. `part` is the schema of each operation in a multi.
fn request(part: Value) -> Value {
    let reconfig = keys([
        ("joining leaving new_members", text()),
        ("from_config", integer()),
    ]);
    let modes = [keyword(&MODES), keyword(&SYNC_MODES), keyword(&WATCH_MODES)];
    let keys = keys([
        // Most operations take a path. Later rows replace the others.
        (&OPS.join(" "), text()),
        ("multi multi_read", list(part)),
        ("reconfig", table(&[], reconfig)),
        ("who_am_i close_session watch with_stat", flag()),
        ("data auth", text()),
        ("version", integer()),
        ("acl", list(text())),
        ("ttl", duration()),
        ("mode", json!({"anyOf": modes})),
        ("kind", keyword(&WATCHES)),
    ]);
    table(&[], describe(keys, spelling::OPERATIONS))
}

pub(super) fn operation() -> Value {
    let result = keys([("data", text()), ("children", list(text()))]);
    let claim = keys([
        ("what", text()),
        ("when_first in_turn", flag()),
        ("for", duration()),
        ("until", keyword(&Until::WORDS)),
    ]);
    let keys = with_trigger(keys([
        ("client", integer()),
        ("do", request(request(json!({"type": "object"})))),
        ("expect", one_or_more(either(text(), table(&[], result)))),
        ("claims", either(text(), table(&["what"], claim))),
        ("releases as_holder_of", text()),
    ]));
    documented("[[op]]", &["client", "do"], keys)
}

pub(super) fn hold() -> Value {
    let keys = keys([
        ("client", integer()),
        ("at for", duration()),
        (&Recipe::ALL.map(|recipe| recipe.word()).join(" "), text()),
        ("expect", one_or_more(keyword(&HoldOutcome::KEYWORDS))),
    ]);
    documented("[[hold]]", &["client", "at", "for"], keys)
}
