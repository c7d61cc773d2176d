//! The schemas of `[[program]]` and `[server]`.

use super::super::{hints, host};
use super::comments::documented;
use super::shapes::*;
use serde_json::Value;
use zabsim_simulator::internal::spec::{FileSystem, Hint, Requirement};

/// Adds the keys that programs and real servers share.
fn with_host(mut others: Keys) -> Keys {
    others.extend(keys([
        ("run", list(text())),
        ("environment", map(text())),
        ("file_system", keyword(&FileSystem::NAMES)),
        ("directory_sync", flag()),
        ("cpus", integer()),
        ("watchdog", duration()),
    ]));
    others
}

fn claim() -> Value {
    let poll = keys([
        ("run", list(text())),
        ("http", text()),
        ("every", duration()),
    ]);
    let keys = keys([
        ("what from until", text()),
        ("grace within for", duration()),
        ("with_session shared reentrant fencing framework", flag()),
        ("holders", integer()),
        ("poll", table(&[], poll)),
    ]);
    documented("[[program]]", &["from"], keys)
}

fn expectation() -> Value {
    let keys = keys([
        ("prints never_prints znode view data_of children_of", text()),
        ("submitted processed processed_by", text()),
        ("every within", duration()),
        ("each exactly_once", flag()),
        ("children", integer()),
    ]);
    table(&[], keys)
}

pub(super) fn program() -> Value {
    let file = table(&[], keys([("template copy", text())]));
    let ready = keys([("port", integer()), ("line", text()), ("sdk", flag())]);
    let history = keys([("model initial", text()), ("permits", integer())]);
    let level = || keyword(&hints::LEVELS);
    let levels = Hint::ALL
        .iter()
        .map(|hint| (hint.name().to_string(), level()));
    let keys = with_host(keys([
        ("name jaas tls", text()),
        ("copies user memory_mib", integer()),
        ("restart start_timeout stop_timeout", duration()),
        ("setup after volumes logs", list(text())),
        ("protected", flag()),
        ("claims", one_or_more(claim())),
        ("expect", one_or_more(expectation())),
        ("files", map(either(text(), file))),
        ("ready", table(&[], ready)),
        ("history", table(&["model"], history)),
        ("restart_on", keyword(&host::POLICIES)),
        ("kind", keyword(&host::KINDS)),
        ("hints", either(level(), table(&[], levels.collect()))),
        ("require", list(keyword(&Requirement::NAMES))),
    ]));
    documented("[[program]]", &["name", "run"], keys)
}

pub(super) fn server() -> Value {
    let keys = keys([
        ("zookeeper", text()),
        ("configuration", map(text())),
        ("zab", flag()),
    ]);
    documented("[server]", &[], with_host(keys))
}
