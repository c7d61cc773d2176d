//! The `zoo_cfg` key, which takes a scenario's defaults from a real server's configuration.
//!
//! The file uses Java's properties syntax. Keys that cannot affect a simulation, such as paths and
//! ports, are ignored. Any other key either applies or is named in a warning. A serialized
//! scenario contains the values instead of the key.
//!
//! Source: `QuorumPeerConfig` in ZooKeeper 3.9.

use super::SERVERS_MAX;
use crate::internal::text_file::read_bounded;
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_simulator::internal::spec::Ensemble;
use zabsim_simulator::internal::spec::settings::LIMIT_TICKS_MAX;
use zabsim_types::ServerId;
use zabsim_types::text::short;
use zabsim_types::visible::visible;

/// The maximum size of a configuration file.
const BYTES_MAX: u64 = 1 << 20;

/// Each key's line number and value.
type Properties = BTreeMap<String, (usize, String)>;

/// The keys, or their prefixes if they end with a period, that apply or cannot affect a simulation.
const ACCEPTED: &str = "\
    tickTime initLimit syncLimit snapCount commitLogCount minSessionTimeout maxSessionTimeout \
    autopurge. znode.container.checkIntervalMs znode.container.maxNeverUsedIntervalMs \
    localSessionsEnabled localSessionsUpgradingEnabled readonlymode.enabled jute.maxbuffer \
    globalOutstandingLimit extendedTypesEnabled enforceQuota \
    DigestAuthenticationProvider.superDigest server. group. weight. dynamicConfigFile version \
    peerType dataDir dataLogDir clientPort clientPortAddress quorumListenOnAllIPs admin. 4lw. \
    metricsProvider. audit. jmx. serverCnxnFactory preAllocSize fsync.warningthresholdms";

/// The keys that do not apply, each with the value whose behavior the simulator has.
const SIMULATED_AS: [(&str, &str); 9] = [
    ("forceSync", "yes"),
    ("skipACL", "no"),
    ("leaderServes", "yes"),
    ("syncEnabled", "true"),
    ("electionAlg", "3"),
    ("maxClientCnxns", "0"),
    ("reconfigEnabled", "false"),
    ("standaloneEnabled", "false"),
    ("sslQuorum", "false"),
];

/// The maximum number of keys that a warning names.
const NAMED_MAX: usize = 30;

/// Returns the warning about the keys of `file` that may affect a real server but do not apply.
fn ignored_keys_warning(file: &Path, settings: &Properties) -> Option<String> {
    let is_accepted = |key: &str, value: &str| {
        ACCEPTED
            .split(' ')
            .any(|it| it == key || it.ends_with('.') && key.starts_with(it))
            || SIMULATED_AS
                .iter()
                .any(|it| it.0 == key && it.1.eq_ignore_ascii_case(value))
    };
    let ignored = settings
        .iter()
        .filter(|(key, (_, value))| !is_accepted(key, value));
    let mut names = Vec::from_iter(
        ignored
            .map(|(key, (line, _))| format!("{} (line {line})", visible(&short(key.clone(), 80)))),
    );
    if let Some(more @ 1..) = names.len().checked_sub(NAMED_MAX) {
        names.splice(NAMED_MAX.., [format!("and {more} more")]);
    }
    (!names.is_empty()).then(|| {
        format!(
            "{}: the simulation ignores {}\nhint: keys are case-sensitive; a server with these settings may behave differently",
            file.display(),
            names.join(", ")
        )
    })
}

/// Reads a `zoo.cfg`, and the dynamic configuration file that it names. Also returns a warning if
/// the file has keys that do not apply.
pub(super) fn read(file: &Path) -> Result<(Ensemble, Option<String>), String> {
    let load = |file: &Path| {
        let text = read_bounded(file, BYTES_MAX, "server configuration");
        let text = text.map_err(|reason| format!("{}: {reason}", file.display()))?;
        Ok::<_, String>(parse_properties(&text))
    };
    let located = |file: &Path, reason| format!("{}: {reason}", file.display());
    let settings = load(file)?;
    let mut ensemble = match settings.get("dynamicConfigFile") {
        None => read_members(&settings).map_err(|reason| located(file, reason))?,
        Some((_, path)) => {
            // The configured path refers to the server's machine, so prefer a file of the same name
            // next to `zoo.cfg`.
            let copy = file.with_file_name(Path::new(path).file_name().unwrap_or_default());
            let dynamic = if copy.is_file() {
                &copy
            } else {
                Path::new(path)
            };
            let hint = |reason| format!("{reason}\nhint: copy that file next to zoo.cfg");
            read_members(&load(dynamic).map_err(hint)?)
                .map_err(|reason| located(dynamic, reason))?
        }
    };
    apply_settings(&settings, &mut ensemble).map_err(|reason| located(file, reason))?;
    Ok((ensemble, ignored_keys_warning(file, &settings)))
}

/// Parses the text of a `zoo.cfg` that lists the servers directly, without a dynamic configuration
/// file.
pub fn parse_zoo_cfg(text: &str) -> Result<Ensemble, String> {
    let settings = parse_properties(text);
    let mut ensemble = read_members(&settings)?;
    apply_settings(&settings, &mut ensemble).map(|()| ensemble)
}

/// Parses Java's properties syntax.
fn parse_properties(text: &str) -> Properties {
    let (mut found, text) = (Properties::new(), text.replace("\r\n", "\n"));
    let mut lines = (1..).zip(text.split(['\n', '\r']).map(str::trim));
    while let Some((number, line)) = lines.next() {
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        let mut line = line.to_owned();
        while line.ends_with('\\') && !line.ends_with("\\\\") {
            line.pop();
            line += lines.next().map_or("", |(_, next)| next);
        }
        let end = line.find(['=', ':', ' ', '\t']).unwrap_or(line.len());
        let value = line[end..].trim_start();
        let value = value.strip_prefix(['=', ':']).unwrap_or(value).trim();
        // A real server turns each unknown key into a system property by adding the prefix
        // `zookeeper.`. Remove that prefix, so that a key may be written with or without it.
        let key = line[..end].trim_start_matches("zookeeper.");
        found.insert(key.to_owned(), (number, value.replace('\\', "")));
    }
    found
}

/// Reads the `server.N`, `group.N` and `weight.N` keys. Voters are renumbered from 1.
fn read_members(settings: &Properties) -> Result<Ensemble, String> {
    let with_prefix = |prefix: &'static str| {
        let entries = settings.iter();
        entries.filter_map(move |(key, (line, value))| {
            Some((key.strip_prefix(prefix)?, *line, value.as_str()))
        })
    };
    let (mut voters, mut observers) = (Vec::new(), 0);
    for (id, line, value) in with_prefix("server.") {
        let address = value.split(';').next().unwrap_or_default().trim();
        let is_address = address.matches(':').count() >= 2;
        let Some(id) = id.parse::<u64>().ok().filter(|_| is_address) else {
            return Err(format!(
                "line {line}: invalid server\nhint: write server.1=HOST:2888:3888"
            ));
        };
        match address.to_lowercase().ends_with(":observer") {
            true => observers += 1,
            false => voters.push(id),
        }
    }
    if voters.len() + observers > SERVERS_MAX as usize || voters.is_empty() && observers > 0 {
        return Err(format!("expected 1 to {SERVERS_MAX} servers, with a voter"));
    }
    voters.sort_unstable();
    let voter = |id: &str, line: usize| {
        let index = voters.iter().position(|it| Ok(*it) == id.trim().parse());
        let server = index.map(|index| ServerId(index as u8 + 1));
        server.ok_or_else(|| format!("line {line}: server {id:?} is not a voter"))
    };
    let mut ensemble = Ensemble::of(voters.len().max(1) as u8);
    ensemble.observers = observers as u8;
    for (_, line, value) in with_prefix("group.") {
        let group = value.split(':').map(|id| voter(id, line));
        ensemble.groups.push(group.collect::<Result<_, _>>()?);
    }
    for (id, line, value) in with_prefix("weight.") {
        let weight = value.parse().ok().filter(|weight| *weight <= 1_000);
        let weight = weight.ok_or_else(|| format!("line {line}: invalid weight {value:?}"))?;
        ensemble.weights.insert(voter(id, line)?, weight);
    }
    Ok(ensemble)
}

/// Copies the timeouts, limits and feature flags from `settings` to `ensemble`. Fails if a value is
/// out of range, or if the file does not look like a `zoo.cfg`.
fn apply_settings(settings: &Properties, ensemble: &mut Ensemble) -> Result<(), String> {
    if !settings.contains_key("tickTime") && !settings.contains_key("dataDir") {
        return Err("neither tickTime nor dataDir is set\nhint: specify a zoo.cfg".to_owned());
    }
    let number =
        |key: &str, default: u32, min: u32, max: u32| {
            let Some((line, value)) = settings.get(key) else {
                return Ok(default);
            };
            let hex = value.strip_prefix("0x");
            let found = hex.map_or(value.parse(), |digits| u32::from_str_radix(digits, 16));
            found.ok().filter(|found| (min..=max).contains(found)).ok_or_else(|| {
            format!("line {line}: invalid {key} {value:?}\nhint: use a number from {min} to {max}")
        })
        };
    let flag = |key: &str| (settings.get(key)).is_some_and(|it| it.1.eq_ignore_ascii_case("true"));
    ensemble.tick_ms = number("tickTime", 3_000, 1, 3_600_000)?;
    ensemble.init_limit = number("initLimit", ensemble.init_limit, 1, LIMIT_TICKS_MAX)?;
    ensemble.sync_limit = number("syncLimit", ensemble.sync_limit, 1, LIMIT_TICKS_MAX)?;
    ensemble.snap_count = number("snapCount", ensemble.snap_count, 0, u32::MAX)?.max(2);
    ensemble.snap_retain = number("autopurge.snapRetainCount", 3, 0, 1_000)?.max(3);
    ensemble.commit_log_count = number("commitLogCount", 500, 1, 1_000_000)?;
    ensemble.sweep_interval_ms = number("znode.container.checkIntervalMs", 60_000, 1, 86_400_000)?;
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
    ensemble.local_sessions = flag("localSessionsEnabled");
    ensemble.upgrade_local_sessions =
        !ensemble.local_sessions || flag("localSessionsUpgradingEnabled");
    ensemble.read_only_mode = flag("readonlymode.enabled");
    let rules = &mut ensemble.rules;
    rules.frame_bytes_max = number("jute.maxbuffer", 0xf_ffff, 1_000, 1 << 30)? as usize;
    rules.outstanding_max = number("globalOutstandingLimit", 1_000, 1, u32::MAX)?;
    rules.unused_container_ms = number("znode.container.maxNeverUsedIntervalMs", 0, 0, 1 << 30)?;
    rules.extended_types = flag("extendedTypesEnabled");
    rules.enforce_quota = flag("enforceQuota");
    let digest = settings.get("DigestAuthenticationProvider.superDigest");
    rules.super_digest = digest.map(|(_, digest)| digest.as_str().into());
    Ok(())
}
