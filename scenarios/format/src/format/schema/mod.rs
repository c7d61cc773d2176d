//! The JSON Schema of scenario files, with which editors complete and check keys.
//!
//! The schema accepts every scenario that the parser accepts. It checks keys, types and keywords,
//! but no rule that involves several keys. Settings, faults and keywords come from the parser's
//! tables, and descriptions from the reference.

mod comments;
mod hosts;
mod script;
mod shapes;

use super::expect::VERDICTS;
use comments::documented;
use serde_json::Value;
use shapes::*;
use zabsim_simulator::spec::Plan;
use zabsim_simulator::spec::settings::{ENVIRONMENT, SETTINGS, Setting};
use zabsim_simulator::{AIMED_KINDS, PROFILES, checks, marks};
use zabsim_types::text::SYNC_MODES;
use zabsim_workloads::{MIXED, WorkloadKind};

/// Returns the schema, in draft 7 of JSON Schema.
pub fn json_schema() -> Value {
    let seed = || either(integer(), text());
    let warm_up = keys([("seed", seed()), ("duration", duration())]);
    let branch = keys([("parent_seed", seed()), ("at", duration())]);
    let accept = keys([
        ("property when reason", text()),
        ("explained_by", list(text())),
        ("violation", map(text())),
    ]);
    let published = keys([("host", text()), ("port", integer())]);
    let mut top = keys([
        ("name about release tree zoo_cfg", text()),
        ("extends upgrade", one_or_more(text())),
        ("namespace", text()),
        ("seed", seed()),
        ("strict wire varied_clients", flag()),
        ("servers observers joiners clients", integer()),
        ("duration", duration()),
        ("read_only_clients client_ports", list(integer())),
        ("bugs", list(text())),
        ("groups", list(list(text()))),
        ("weights", list(list(either(text(), integer())))),
        ("environment climate", table(&[], settings(ENVIRONMENT))),
        ("names networks", map(one_or_more(text()))),
        ("published_ports", map(table(&["host", "port"], published))),
        ("service", list(service())),
        ("variables", map(variable())),
        ("workload", list(workload())),
        ("program", list(hosts::program())),
        ("server", hosts::server()),
        ("fault", list(script::fault())),
        ("op", list(script::operation())),
        ("hold", list(script::hold())),
        ("random", random()),
        ("warm_up", documented("[warm_up]", &[], warm_up)),
        (
            "branch",
            list(documented("[[branch]]", &["at", "parent_seed"], branch)),
        ),
        ("expect", expectations()),
        (
            "accept",
            one_or_more(documented("[[accept]]", &["property", "reason"], accept)),
        ),
    ]);
    top.extend(settings(SETTINGS));
    let mut schema = documented("", &[], top);
    // Only a scenario that extends another can omit its name and its programs' commands.
    let commands = ["run", "image", "copy"].map(|key| serde_json::json!({ "required": [key] }));
    schema["anyOf"] = serde_json::json!([
        { "required": ["name"], "properties": { "program": { "items": { "anyOf": commands } } } },
        { "required": ["extends"] },
    ]);
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["title"] = "zabsim scenario".into();
    schema
}

fn settings(rows: &[Setting]) -> Keys {
    let mut plan = Plan::of(3, 3);
    let rows = rows.iter().map(|row| {
        (
            row.key.to_string(),
            described(of_field(&(row.of)(&mut plan)), row.about),
        )
    });
    rows.collect()
}

fn service() -> Value {
    let port = keys([("name", text()), ("port target", integer())]);
    let keys = keys([
        ("name namespace address", text()),
        ("hosts", one_or_more(text())),
        ("publish_unready", flag()),
        ("ports", list(table(&["port"], port))),
    ]);
    documented("[[service]]", &["name"], keys)
}

fn variable() -> Value {
    let keys = keys([
        ("name", text()),
        ("dotenv env_file file manifest raw", one_or_more(text())),
        ("with", map(text())),
        ("secret", flag()),
        ("checksum", integer()),
    ]);
    table(&[], keys)
}

fn workload() -> Value {
    let keys = keys([
        (
            "kind",
            one_of(WorkloadKind::ALL.iter().map(|kind| kind.name())),
        ),
        ("ops", list(keyword(MIXED))),
        ("keys", integer()),
        ("clients", list(integer())),
        ("think every hold", one_or_more(duration())),
        ("sync", keyword(&SYNC_MODES)),
    ]);
    documented("[[workload]]", &["kind"], keys)
}

fn random() -> Value {
    let kind = || one_of(AIMED_KINDS.iter().map(|kind| kind.name));
    let goal = keys([
        ("site target", text()),
        ("after", duration()),
        ("kind", kind()),
    ]);
    let keys = keys([
        (
            "profile",
            one_of(PROFILES.iter().map(|(name, _)| *name).chain(["none"])),
        ),
        ("generate_all whole destructive", flag()),
        ("kinds exclude_kinds", list(kind())),
        ("targets exclude_targets", list(text())),
        ("max_failures", integer()),
        (
            "goals",
            list(table(&["site", "target", "after", "kind"], goal)),
        ),
    ]);
    documented("[random]", &["profile"], keys)
}

fn expectations() -> Value {
    let held = table(&["what"], keys([("what", text()), ("within", duration())]));
    let keys = keys([
        ("verdict", one_of(VERDICTS.map(|verdict| verdict.word()))),
        (
            "data_loss every_trigger processed_once worked_on_once",
            flag(),
        ),
        ("reach", list(keyword(&marks()))),
        ("examine", list(keyword(&checks()))),
        ("held", one_or_more(either(text(), held))),
        ("tree", map(either(flag(), text()))),
        ("downtime", map(duration())),
        ("expired_sessions", integer()),
    ]);
    documented("[expect]", &[], keys)
}
