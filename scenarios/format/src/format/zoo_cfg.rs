//! The `zoo_cfg` key, which takes a scenario's defaults from a real server's configuration.
//!
//! The file uses Java's properties syntax. Keys that cannot affect a simulation, such as paths and
//! ports, are ignored. Any other key either applies or is named in a warning. A serialized
//! scenario contains the values instead of the key.
//!
//! Source: `QuorumPeerConfig` in ZooKeeper 3.9.

use super::SERVERS_MAX;
use super::java_properties::{self, Properties};
use std::path::Path;
use zabsim_compose::parse_number;
use zabsim_simulator::spec::Ensemble;
use zabsim_simulator::spec::settings::LIMIT_TICKS_MAX;
use zabsim_store::read_bounded;
use zabsim_types::access::AccessControl;
use zabsim_types::text::short;
use zabsim_types::visible::visible;
use zabsim_types::{Error, ServerId, error};

/// The maximum size of a configuration file.
const BYTES_MAX: u64 = 1 << 20;

/// The keys, or their prefixes if they end with a period, that apply or cannot affect a simulation.
const ACCEPTED: &str = "\
    tickTime initLimit syncLimit snapCount commitLogCount minSessionTimeout maxSessionTimeout \
    autopurge. znode.container.checkIntervalMs znode.container.maxNeverUsedIntervalMs \
    localSessionsEnabled localSessionsUpgradingEnabled reconfigEnabled jute.maxbuffer \
    globalOutstandingLimit maxClientCnxns secureClientPort secureClientPortAddress \
    DigestAuthenticationProvider.superDigest server. group. weight. dynamicConfigFile version \
    peerType dataDir dataLogDir clientPort clientPortAddress quorumListenOnAllIPs admin. 4lw. \
    metricsProvider. audit. jmx. serverCnxnFactory preAllocSize fsync.warningthresholdms";

/// The keys that do not apply, each with the value whose behavior the simulator has.
const SIMULATED_AS: [(&str, &str); 6] = [
    ("forceSync", "yes"),
    ("leaderServes", "yes"),
    ("syncEnabled", "true"),
    ("electionAlg", "3"),
    ("standaloneEnabled", "false"),
    ("sslQuorum", "false"),
];

/// The flags that any value other than `true` turns off.
const LENIENT_FLAGS: [&str; 3] = [
    "extendedTypesEnabled",
    "enforceQuota",
    "readonlymode.enabled",
];

/// The prefixes of the keys that ZooKeeper reads only as options of the JVM. It adds `zookeeper.`
/// to the keys of a `zoo.cfg`, so there they have no effect.
const JVM_ONLY: [&str; 4] = ["zookeeper.", "jute.", "znode.container.", "readonlymode."];

/// The maximum number of keys that a warning names.
const NAMED_MAX: usize = 30;

/// Whether a line applies, or cannot affect a simulation.
fn is_accepted(key: &str, value: &str) -> bool {
    let is = |word: &str| value.eq_ignore_ascii_case(word);
    // ZooKeeper silently turns a flag off for a value such as `YES`, which looks like the opposite.
    if key == "skipACL" {
        return value == "yes" || is("no") || is("false");
    }
    if LENIENT_FLAGS.contains(&key) {
        return is("true") || is("false");
    }
    let mut accepted = ACCEPTED.split(' ');
    accepted.any(|it| it == key || it.ends_with('.') && key.starts_with(it))
        || SIMULATED_AS.iter().any(|it| it.0 == key && is(it.1))
        || AccessControl::default().configure(key, value)
}

/// Lists keys with their line numbers. Returns `None` if there are none.
fn list_keys<'a>(keys: impl Iterator<Item = (&'a String, &'a (usize, String))>) -> Option<String> {
    let mut names = Vec::from_iter(
        keys.map(|(key, (line, _))| format!("{} (line {line})", visible(&short(key.clone(), 80)))),
    );
    if let Some(more @ 1..) = names.len().checked_sub(NAMED_MAX) {
        names.splice(NAMED_MAX.., [format!("and {more} more")]);
    }
    (!names.is_empty()).then(|| names.join(", "))
}

/// Returns the warnings about the keys of `file` that affect only a real server, or only the
/// simulation.
fn warnings(file: &Path, written: &Properties) -> Vec<String> {
    let (applied, ignored): (Vec<_>, Vec<_>) =
        (written.iter()).partition(|(key, (_, value))| is_accepted(without_prefix(key), value));
    let file = file.display();
    let ignored = list_keys(ignored.into_iter()).map(|keys| {
        format!(
            "{file}: the simulation ignores {keys}\n\
             hint: keys are case-sensitive; a server with these settings may behave differently"
        )
    });
    let is_jvm_only = |key: &str| JVM_ONLY.iter().any(|prefix| key.starts_with(prefix));
    let jvm_only = list_keys(applied.into_iter().filter(|(key, _)| is_jvm_only(key))).map(|keys| {
        format!(
            "{file}: the simulation accepts {keys}, which ZooKeeper ignores in this file\n\
             hint: check that your servers get these settings as -D options of the JVM"
        )
    });
    ignored.into_iter().chain(jvm_only).collect()
}

fn without_prefix(key: &str) -> &str {
    key.trim_start_matches("zookeeper.")
}

/// Removes the prefix `zookeeper.` from the keys. A key that never had it takes precedence.
fn without_prefixes(written: &Properties) -> Properties {
    let mut settings = Properties::new();
    for (key, entry) in written {
        let plain = without_prefix(key);
        settings.insert(plain.into(), written.get(plain).unwrap_or(entry).clone());
    }
    settings
}

/// Reads a `zoo.cfg`, and the dynamic configuration file that it names. Also returns warnings about
/// the keys that a real server treats differently.
pub(super) fn read(file: &Path) -> Result<(Ensemble, Vec<String>), Error> {
    let located = |file: &Path, reason| format!("{}: {reason}", file.display());
    let load = |file: &Path| {
        let text = read_bounded(file, BYTES_MAX, "server configuration");
        let parsed = text.and_then(|text| java_properties::parse(&text));
        parsed.map_err(|reason| located(file, reason))
    };
    let written = load(file)?;
    let settings = without_prefixes(&written);
    let mut ensemble = match settings.get("dynamicConfigFile") {
        None => read_members(&settings).map_err(|reason| located(file, reason))?,
        Some((_, path)) => {
            // The configured path refers to the server's machine, so prefer a file of the same name
            // next to `zoo.cfg`.
            let copy = file.with_file_name(path.rsplit(['/', '\\']).next().unwrap_or_default());
            let dynamic = if copy.is_file() {
                &copy
            } else {
                Path::new(path)
            };
            let hint = |reason| error!("{reason}\nhint: copy that file next to zoo.cfg");
            read_members(&load(dynamic).map_err(hint)?)
                .map_err(|reason| located(dynamic, reason))?
        }
    };
    apply_settings(&settings, &mut ensemble).map_err(|reason| located(file, reason))?;
    Ok((ensemble, warnings(file, &written)))
}

/// Parses the text of a `zoo.cfg` that lists the servers directly, without a dynamic configuration
/// file.
pub fn parse_zoo_cfg(text: &str) -> Result<Ensemble, Error> {
    let settings = without_prefixes(&java_properties::parse(text)?);
    let mut ensemble = read_members(&settings)?;
    apply_settings(&settings, &mut ensemble).map(|()| ensemble)
}

/// Whether the value of a `server.N` key describes an observer. `None` if the value is invalid.
fn is_observer(server: &str) -> Option<bool> {
    let mut is_observer = false;
    for address in server.split(';').next()?.split('|') {
        // An IPv6 address in brackets contains colons.
        let after_brackets = address.rsplit(']').next()?;
        let mut fields = after_brackets.trim().split_terminator(':');
        // The host and two ports precede the role.
        fields.nth(2)?;
        match fields.next() {
            Some(role) if role.eq_ignore_ascii_case("observer") => is_observer = true,
            Some(role) if !role.eq_ignore_ascii_case("participant") => return None,
            _ => {}
        }
    }
    Some(is_observer)
}

/// Reads the `server.N`, `group.N` and `weight.N` keys. Voters are renumbered from 1.
fn read_members(settings: &Properties) -> Result<Ensemble, Error> {
    let with_prefix = |prefix: &'static str| {
        let entries = settings.iter();
        entries.filter_map(move |(key, (line, value))| {
            Some((key.strip_prefix(prefix)?, *line, value.as_str()))
        })
    };
    let (mut voters, mut observers) = (Vec::new(), 0);
    for (id, line, value) in with_prefix("server.") {
        match id.parse::<u64>().ok().zip(is_observer(value)) {
            Some((_, true)) => observers += 1,
            Some((id, false)) => voters.push(id),
            None => {
                return Err(error!("line {line}: invalid server")
                    .hint("write server.1=HOST:2888:3888, optionally followed by :observer"));
            }
        }
    }
    if voters.len() + observers > SERVERS_MAX as usize || voters.is_empty() && observers > 0 {
        return Err(error!("expected 1 to {SERVERS_MAX} servers, with a voter"));
    }
    voters.sort_unstable();
    let voter = |id: &str, line: usize| {
        let index = voters.iter().position(|it| Ok(*it) == id.trim().parse());
        let server = index.map(|index| ServerId(index as u8 + 1));
        server.ok_or_else(|| error!("line {line}: server {id:?} is not a voter"))
    };
    let mut ensemble = Ensemble::of(voters.len().max(1) as u8);
    ensemble.observers = observers as u8;
    for (_, line, value) in with_prefix("group.") {
        let group = value.split(':').map(|id| voter(id, line));
        ensemble.groups.push(group.collect::<Result<_, _>>()?);
    }
    for (id, line, value) in with_prefix("weight.") {
        let weight = value.parse().ok().filter(|weight| *weight <= 1_000);
        let weight = weight.ok_or_else(|| error!("line {line}: invalid weight {value:?}"))?;
        ensemble.weights.insert(voter(id, line)?, weight);
    }
    Ok(ensemble)
}

/// Copies the timeouts, limits and feature flags from `settings` to `ensemble`. Fails if a value is
/// out of range, or if the file does not look like a `zoo.cfg`.
fn apply_settings(settings: &Properties, ensemble: &mut Ensemble) -> Result<(), Error> {
    if !settings.contains_key("tickTime") && !settings.contains_key("dataDir") {
        return Err(error!("neither tickTime nor dataDir is set").hint("specify a zoo.cfg"));
    }
    let number = |key: &str, default: u32, min: u32, max: u32| {
        let Some((line, value)) = settings.get(key) else {
            return Ok(default);
        };
        let found = parse_number(key, value).and_then(|found| u32::try_from(found).ok());
        let found = found.filter(|found| (min..=max).contains(found));
        found.ok_or_else(|| {
            error!("line {line}: invalid {key} {value:?}")
                .hint(format!("use a number from {min} to {max}"))
        })
    };
    // No run is large or long enough to tell a value above `max` from `max`.
    let capped = |key: &str, default: u32, min: u32, max: u32| {
        number(key, default, min, i32::MAX as u32).map(|found| found.min(max))
    };
    let flag = |key: &str| (settings.get(key)).is_some_and(|it| it.1.eq_ignore_ascii_case("true"));
    let strict_flag = |key: &str| match settings.get(key) {
        Some((line, value)) if !flag(key) && !value.eq_ignore_ascii_case("false") => {
            Err(error!("line {line}: invalid {key} {value:?}").hint("use true or false"))
        }
        _ => Ok(flag(key)),
    };
    ensemble.tick_ms = number("tickTime", 3_000, 1, 3_600_000)?;
    ensemble.init_limit = number("initLimit", ensemble.init_limit, 1, LIMIT_TICKS_MAX)?;
    ensemble.sync_limit = number("syncLimit", ensemble.sync_limit, 1, LIMIT_TICKS_MAX)?;
    ensemble.snap_count = number("snapCount", ensemble.snap_count, 0, u32::MAX)?.max(2);
    ensemble.snap_retain = capped("autopurge.snapRetainCount", 3, 0, 1_000)?.max(3);
    ensemble.commit_log_count = capped("commitLogCount", 500, 0, 1_000_000)?.max(500);
    ensemble.sweep_interval_ms = capped("znode.container.checkIntervalMs", 60_000, 1, 86_400_000)?;
    // The value -1 selects the default.
    let bound_us = |key: &str| match settings.get(key) {
        Some((_, value)) if value == "-1" => Ok(0),
        _ => number(key, 0, 1, i32::MAX as u32).map(|ms| u64::from(ms) * 1_000),
    };
    let (min_ms, max_ms) = ensemble.session_timeouts_ms();
    let unless_default = |us: u64, default_ms: u32| {
        if us == u64::from(default_ms) * 1_000 {
            0
        } else {
            us
        }
    };
    ensemble.min_session_timeout_us = unless_default(bound_us("minSessionTimeout")?, min_ms);
    ensemble.max_session_timeout_us = unless_default(bound_us("maxSessionTimeout")?, max_ms);
    ensemble.local_sessions = strict_flag("localSessionsEnabled")?;
    ensemble.upgrade_local_sessions =
        strict_flag("localSessionsUpgradingEnabled")? || !ensemble.local_sessions;
    ensemble.reconfig_enabled = flag("reconfigEnabled");
    ensemble.read_only_mode = flag("readonlymode.enabled");
    let mut access = AccessControl::ZOOKEEPER;
    for (key, (_, value)) in settings {
        access.configure(key, value);
    }
    ensemble.skip_acl = access.skip_acl;
    // Without such a key, the servers may still get their providers as options of the JVM.
    if settings.keys().any(|key| key.starts_with("authProvider.")) {
        ensemble.set_providers(access);
    }
    ensemble.host_connections_max = number("maxClientCnxns", 0, 0, i32::MAX as u32)?;
    let rules = &mut ensemble.rules;
    rules.frame_bytes_max = capped("jute.maxbuffer", 0xf_ffff, 1_000, 1 << 30)? as usize;
    rules.outstanding_max = number("globalOutstandingLimit", 1_000, 1, u32::MAX)?;
    let unused = "znode.container.maxNeverUsedIntervalMs";
    rules.unused_container_ms =
        (settings.contains_key(unused)).then_some(capped(unused, 0, 0, 1 << 30)?);
    rules.extended_types = flag("extendedTypesEnabled");
    rules.enforce_quota = flag("enforceQuota");
    let digest = settings.get("DigestAuthenticationProvider.superDigest");
    rules.super_digest = digest.map(|(_, digest)| digest.as_str().into());
    Ok(())
}
