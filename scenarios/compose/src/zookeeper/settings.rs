//! Converts an ensemble's configuration to top-level keys of a scenario.

use super::{CLIENT_PORT, QUORUM_PORT, Server, numbered};
use crate::Result;
use crate::node::Node;
use crate::project::{Inputs, Service};
use crate::server_settings;

/// A scenario's default `session_timeout`.
const SESSION_TIMEOUT_MS: i64 = 6_000;

/// The keys that ZooKeeper parses with `Integer.decode`, for which a leading zero means octal.
const DECODED: [&str; 5] = [
    "snapcount",
    "globaloutstandinglimit",
    "jutemaxbuffer",
    "znodecontainercheckintervalms",
    "znodecontainermaxneverusedintervalms",
];

enum Kind {
    /// A duration in milliseconds. A value below 1 selects the default.
    Millis,
    /// A number, which is clamped to this minimum and maximum.
    Count(i64, i64),
    /// A flag that only this word turns on.
    Flag(&'static str),
    Text,
}

/// Each setting's key in a scenario and in a server's configuration.
const SETTINGS: [(&str, &str, Kind); 21] = [
    ("tick", "ticktime", Kind::Millis),
    ("init_limit", "initlimit", Kind::Count(1, 1_000_000)),
    ("sync_limit", "synclimit", Kind::Count(1, 1_000_000)),
    ("min_session_timeout", "minsessiontimeout", Kind::Millis),
    ("max_session_timeout", "maxsessiontimeout", Kind::Millis),
    (
        "sweep_interval",
        "znodecontainercheckintervalms",
        Kind::Millis,
    ),
    (
        "unused_container",
        "znodecontainermaxneverusedintervalms",
        Kind::Millis,
    ),
    ("snap_count", "snapcount", Kind::Count(2, 1 << 31)),
    (
        "snap_retain",
        "autopurgesnapretaincount",
        Kind::Count(3, 1_000),
    ),
    (
        "commit_log_count",
        "commitlogcount",
        Kind::Count(500, 1_000_000),
    ),
    (
        "frame_bytes_max",
        "jutemaxbuffer",
        Kind::Count(1_000, 1 << 30),
    ),
    (
        "outstanding_max",
        "globaloutstandinglimit",
        Kind::Count(1, 1 << 31),
    ),
    (
        "host_connections_max",
        "maxclientcnxns",
        Kind::Count(0, 1 << 31),
    ),
    ("skip_acl", "skipacl", Kind::Flag("yes")),
    ("reconfig_enabled", "reconfigenabled", Kind::Flag("true")),
    ("extended_types", "extendedtypesenabled", Kind::Flag("true")),
    ("enforce_quota", "enforcequota", Kind::Flag("true")),
    ("read_only_mode", "readonlymodeenabled", Kind::Flag("true")),
    ("local_sessions", "localsessionsenabled", Kind::Flag("true")),
    (
        "upgrade_local_sessions",
        "localsessionsupgradingenabled",
        Kind::Flag("true"),
    ),
    (
        "super_digest",
        "digestauthenticationprovidersuperdigest",
        Kind::Text,
    ),
];

/// Sets the size of the ensemble, and the settings of its first server.
pub fn apply(servers: &[Server], scenario: &mut Node) -> Result<()> {
    let observers = servers.iter().filter(|it| it.is_observer).count();
    scenario.set("servers", scenario.new_plain(servers.len() - observers));
    let Some(Server { settings, .. }) = servers.first() else {
        return Ok(());
    };
    if servers.iter().any(|it| it.client_port != CLIENT_PORT) {
        let ports = servers.iter().map(|it| scenario.new_plain(it.client_port));
        scenario.set("client_ports", scenario.new_list(ports));
    }
    if observers > 0 {
        scenario.set("observers", settings.new_plain(observers));
    }
    // These two flags are off by default in ZooKeeper, but on in a scenario.
    scenario.set("extended_types", settings.new_plain(false));
    if settings.flag("localsessionsenabled")? == Some(true) {
        scenario.set("upgrade_local_sessions", settings.new_plain(false));
    }
    for (key, source, kind) in SETTINGS {
        let Some(value) = settings.get(source) else {
            continue;
        };
        let value = match kind {
            Kind::Millis if integer(source, value)? < 1 => continue,
            Kind::Millis => value.new_text(format!("{}ms", integer(source, value)?)),
            // Java ignores a system property that is not a number, such as `jute.maxbuffer=4M`.
            Kind::Count(..) if integer(source, value).is_err() => continue,
            Kind::Count(min, max) => value.new_plain(integer(source, value)?.clamp(min, max)),
            Kind::Flag("yes") => value.new_plain(value.str()? == "yes"),
            Kind::Flag(word) => value.new_plain(value.str()?.eq_ignore_ascii_case(word)),
            Kind::Text => value.new_text(value.str()?),
        };
        scenario.set(key, value);
    }
    let tick = settings.require("ticktime")?;
    let shortest_ms = integer("ticktime", tick)?.saturating_mul(2);
    if shortest_ms > SESSION_TIMEOUT_MS {
        scenario.set("session_timeout", tick.new_text(format!("{shortest_ms}ms")));
    }
    let server = |id: u32| {
        let index = servers.iter().position(|it| it.id == id)?;
        Some(settings.new_text(format!("s{}", index + 1)))
    };
    for (_, group) in numbered(settings, "group") {
        let members = group.split(':').filter_map(|id| server(id.parse().ok()?));
        scenario.add("groups", settings.new_list([settings.new_list(members)]));
    }
    for (id, weight) in numbered(settings, "weight") {
        let pair = server(id).map(|it| settings.new_list([it, settings.new_plain(weight)]));
        scenario.add("weights", settings.new_list(pair));
    }
    Ok(())
}

/// Returns `[server]` for at least one server, without the settings of each copy.
pub fn server_table(servers: &[Server], inputs: &Inputs) -> Node {
    let Service { keys, image, .. } = servers[0].service;
    let mut table = keys.new_map([("image", keys.get("image").unwrap_or(keys).new_text(image))]);
    if servers.iter().any(|it| it.quorum_port != QUORUM_PORT) {
        let ports = servers.iter().map(|it| keys.new_plain(it.quorum_port));
        table.set("quorum_ports", keys.new_list(ports));
    }
    let voters = servers.iter().filter(|server| !server.is_observer).count();
    if servers[0].is_observed && servers[0].listed_voters > voters {
        table.set(
            "missing_voters",
            keys.new_plain((servers[0].listed_voters - voters).min(255)),
        );
    }
    if let Some((setting, at)) = servers.iter().find_map(Server::setting_that_hides_log) {
        table.set("zab", at.new_plain(false));
        let warning = format!("{setting} hides ZooKeeper's log, so only its responses are checked");
        inputs.warn(at, warning);
    }
    table
}

/// Parses the value of the numeric setting `key`, which may have any spelling of an image.
pub fn parse_number(key: &str, text: &str) -> Option<i64> {
    let hex = ["0x", "0X", "#"]
        .iter()
        .find_map(|prefix| text.strip_prefix(prefix));
    let is_octal = text.starts_with('0') && DECODED.contains(&&*server_settings::key(key));
    match hex {
        Some(digits) => i64::from_str_radix(digits, 16).ok(),
        None => i64::from_str_radix(text, if is_octal { 8 } else { 10 }).ok(),
    }
}

fn integer(key: &str, value: &Node) -> Result<i64> {
    parse_number(key, value.str()?.trim()).ok_or_else(|| value.expected("a whole number"))
}
