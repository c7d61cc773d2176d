//! The schemas of `[[program]]` and `[server]`.

use super::super::{hints, host};
use super::comments::documented;
use super::shapes::*;
use serde_json::Value;
use zabsim_simulator::spec::{FileSystem, HINTS, Requirement};

/// Returns the keys that a `copy` or an `upgrade` can change.
fn process_keys(is_server: bool) -> Keys {
    let probe = keys([
        ("run headers", list(text())),
        ("path", text()),
        ("port failures successes", integer()),
        ("delay every timeout", duration()),
    ]);
    let mut pod = keys([
        ("namespace subdomain after", text()),
        ("init", list(table(&["image"], container_keys()))),
        ("startup readiness liveness", table(&[], probe)),
        ("pre_stop", list(text())),
        ("pre_stop_delay grace", duration()),
        ("max_unavailable sidecar_after attempts", integer()),
        ("retries_in_new_pod", flag()),
    ]);
    let mut next = container_keys();
    next.extend(keys([("pod", table(&[], pod.clone()))]));
    pod.extend(keys([("rollout", either(text(), table(&["image"], next)))]));
    let mut all = container_keys();
    all.extend(keys([("pod", table(&[], pod))]));
    all.extend(is_server.then(|| ("zookeeper".into(), text())));
    all
}

fn container_keys() -> Keys {
    let file = table(&[], keys([("template copy", text())]));
    let container = keys([
        ("read_only unset groups", list(text())),
        ("init", flag()),
        ("memory_mib millicpus volume_group", integer()),
    ]);
    keys([
        ("container", table(&[], container)),
        ("image working_directory stop_signal hostname", text()),
        ("entrypoint run volumes", list(text())),
        ("environment", map(text())),
        ("files", map(either(text(), file))),
        ("user", either(integer(), text())),
    ])
}

/// Adds the keys that programs and real servers share.
fn with_host(is_server: bool, mut others: Keys) -> Keys {
    others.extend(process_keys(is_server));
    others.extend(keys([
        ("copy", map(table(&[], process_keys(is_server)))),
        ("upgrade", table(&[], process_keys(is_server))),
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
    let ready = keys([
        ("port retries", integer()),
        ("line", text()),
        ("sdk exit pod", flag()),
        ("run", list(text())),
        ("every timeout interval start_period", duration()),
    ]);
    let exit = keys([("code", integer()), ("prints", text())]);
    let history = keys([("model initial", text()), ("permits", integer())]);
    let level = || keyword(&hints::LEVELS);
    let names = HINTS.iter().map(|hint| hint.name());
    let names = names.chain(hints::signal_names());
    let mut levels = table(&[], names.map(|it| (it.into(), level())).collect());
    levels["patternProperties"]["^[a-z-]+:"] = level();
    let keys = with_host(
        false,
        keys([
            ("name host jaas tls", text()),
            ("copies memory_mib", integer()),
            ("restart start_timeout stop_timeout", duration()),
            ("setup after logs", list(text())),
            ("ports", list(integer())),
            ("protected copy_on_write", flag()),
            ("claims", one_or_more(claim())),
            ("expect", one_or_more(expectation())),
            ("deliberate_exits", one_or_more(table(&[], exit))),
            ("ready", table(&[], ready)),
            ("history", table(&["model"], history)),
            ("restart_on", keyword(&host::POLICIES)),
            ("kind", keyword(&host::KINDS)),
            ("hints", either(level(), levels)),
            ("require", list(keyword(&Requirement::NAMES))),
        ]),
    );
    documented("[[program]]", &["name"], keys)
}

pub(super) fn server() -> Value {
    let keys = keys([
        ("quorum_ports", list(integer())),
        ("missing_voters", integer()),
        ("configuration", map(text())),
        ("zab", flag()),
    ]);
    documented("[server]", &[], with_host(true, keys))
}
