//! Reads and writes the keys of `[[program]]` that configure its hosts: files, start order,
//! readiness, supervision, limits and security. A *host* is the simulated machine on which one copy
//! of the program runs.

use super::layers::{read_run, write_files};
use super::reader::{FormatError, Table, Value};
use super::texts::write_list;
use super::{duration_text, hints, properties, quoted};
use zabsim_simulator::spec::{
    DeliberateExit, FileSystem, HostOptions, PatternBudget, ProgramKind, Readiness, Requirement,
    RestartPolicy,
};
use zabsim_types::error;

/// The keywords of `restart_on`. The first is the default.
pub(super) const POLICIES: [(&str, RestartPolicy); 5] = [
    ("failure", RestartPolicy::Failure),
    ("success", RestartPolicy::Success),
    ("signal", RestartPolicy::Signal),
    ("always", RestartPolicy::Always),
    ("fault", RestartPolicy::Fault),
];

/// The keywords of `kind`.
pub(super) const KINDS: [(&str, ProgramKind); 4] = [
    ("service", ProgramKind::Service),
    ("job", ProgramKind::Job),
    ("check", ProgramKind::Check),
    ("workload", ProgramKind::Workload),
];

/// Reads the host keys of a `[[program]]`. `budget` limits the total size of the scenario's regular
/// expressions.
pub(super) fn read(
    table: &Table<'_>,
    budget: &mut PatternBudget,
) -> Result<HostOptions, FormatError> {
    let strings = |key| table.list(key, Value::string);
    let flag = |key| table.get(key).map_or(Ok(false), |value| value.bool());
    let timeout = |key| {
        table
            .get(key)
            .map(|value| read_timeout(key, &value))
            .transpose()
    };
    let mut host = HostOptions::default();
    host.setup = strings("setup")?;
    host.after = strings("after")?;
    if let Some(ready) = table.get("ready") {
        host.ready = Some(read_ready(&ready, &mut host, budget)?);
    }
    for port in super::optional_list(table, "ports")? {
        host.ports.push(port.int(1, u16::MAX.into())?);
    }
    host.start_timeout_us = timeout("start_timeout")?;
    host.stop_timeout_us = timeout("stop_timeout")?;
    if let Some(policy) = table.get("restart_on") {
        host.restart_on = policy.word(&POLICIES)?;
    }
    if let Some(exits) = table.get("deliberate_exits") {
        host.deliberate_exits = exits.one_or_more(read_exit)?;
    }
    host.kind = table.optional("kind", |value| value.word(&KINDS))?;
    host.copy_on_write = table.optional("copy_on_write", Value::bool)? != Some(false);
    host.shared_with = table.optional("host", Value::string)?;
    host.protected = flag("protected")?;
    (host.directory_sync, host.file_system) = read_file_system(table)?;
    if let Some(levels) = table.get("hints") {
        hints::read(&levels, &mut host)?;
    }
    host.memory_mib = table.optional("memory_mib", |value| value.int(64, 1 << 20))?;
    (host.cpus, host.watchdog_us) = read_cpu_limits(table)?;
    host.logs = strings("logs")?;
    host.security.jaas = table.optional("jaas", Value::string)?;
    host.security.tls = table.optional("tls", Value::string)?;
    for value in super::optional_list(table, "require")? {
        host.security.require.push(value.word(&Requirement::NAMES)?);
    }
    properties::read(table, &mut host)?;
    Ok(host)
}

/// Reads `cpus` and `watchdog`.
pub(super) fn read_cpu_limits(
    table: &Table<'_>,
) -> Result<(Option<u32>, Option<u64>), FormatError> {
    let cpus = table.get("cpus").map(|value| value.int(1, 64));
    let watchdog = (table.get("watchdog")).map(|value| read_timeout("watchdog", &value));
    Ok((cpus.transpose()?, watchdog.transpose()?))
}

/// Reads `file_system`, and the older `directory_sync`, which selects `"posix"`.
pub(super) fn read_file_system(
    table: &Table<'_>,
) -> Result<(bool, Option<FileSystem>), FormatError> {
    let directory_sync = (table.get("directory_sync")).map_or(Ok(false), |it| it.bool())?;
    let Some(value) = table.get("file_system") else {
        return Ok((directory_sync, None));
    };
    match value.word(&FileSystem::NAMES)? {
        named if directory_sync && named != FileSystem::Posix => Err(value.error(
            error!("`directory_sync = true` selects the file system \"posix\"")
                .hint("remove `directory_sync`"),
        )),
        named => Ok((directory_sync, Some(named))),
    }
}

fn read_timeout(key: &str, value: &Value<'_>) -> Result<u64, FormatError> {
    match value.duration_us()? {
        us @ 1_000..=3_600_000_000 => Ok(us),
        _ => Err(value.error(format!("`{key}` must be between 1ms and 1h"))),
    }
}

fn read_exit(value: &Value<'_>) -> Result<DeliberateExit, FormatError> {
    let table = value.table("`deliberate_exits`")?;
    let code = table.optional("code", |value| value.int(1, 255))?;
    let prints = table.optional("prints", Value::str)?;
    table.finish()?;
    Ok(DeliberateExit::new(code, prints))
}

/// Reads `ready`, the condition under which a program counts as started. The keys that keep a
/// health check running go to `host`.
fn read_ready(
    value: &Value<'_>,
    host: &mut HostOptions,
    budget: &mut PatternBudget,
) -> Result<Readiness, FormatError> {
    let table = value.table("`ready`")?;
    if let Some(run) = table.get("run") {
        let time = |key, default_us| {
            table
                .get(key)
                .map_or(Ok(default_us), |it| read_timeout(key, &it))
        };
        let (every_us, timeout_us) = (time("every", 1_000_000)?, time("timeout", 30_000_000)?);
        let (retries, interval) = (table.get("retries"), table.get("interval"));
        host.health_start_us = table.optional("start_period", Value::duration_us)?;
        table.finish()?;
        if let Some(interval) = interval {
            if retries.is_none() {
                return Err(
                    interval.error(error!("`interval` requires `retries`").hint("add retries = 3"))
                );
            }
            host.health_every_us = Some(read_timeout("interval", &interval)?);
        }
        host.health_retries = retries.map_or(Ok(0), |it| it.int(0, u32::MAX.into()))?;
        return read_run(&run).map(|run| Readiness::Command {
            run,
            every_us,
            timeout_us,
        });
    }
    for (key, readiness) in [("exit", Readiness::Exit), ("pod", Readiness::Pod)] {
        if table.get(key).map_or(Ok(false), |it| it.bool())? {
            return table.finish().and(Ok(readiness));
        }
    }
    let keys = (table.get("port"), table.get("line"), table.get("sdk"));
    table.finish()?;
    match keys {
        (None, None, Some(sdk)) if sdk.bool()? => Ok(Readiness::Sdk),
        (Some(port), None, None) => port.int(1, u16::MAX.into()).map(Readiness::Port),
        (None, Some(line), None) => {
            budget
                .admit(line.str()?)
                .map_err(|error| line.error(error.to_string()))?;
            line.string().map(Readiness::Line)
        }
        _ => Err(value.error(
            "`ready` needs either `port` or `line`, or `run`, or `sdk = true`, or `exit = true`",
        )),
    }
}

/// Formats the keys that differ from their defaults.
pub(super) fn write(host: &HostOptions) -> String {
    let list = |items: &[String]| items.first().map(|_| write_list(items));
    let time = |us: Option<u64>| us.map(|us| quoted(&duration_text(us)));
    let flag = |is_set: bool| is_set.then(|| "true".to_string());
    let policy = POLICIES[1..]
        .iter()
        .find(|(_, policy)| *policy == host.restart_on);
    let kind = KINDS.iter().find(|(_, kind)| Some(*kind) == host.kind);
    let name = |one: &Requirement| Requirement::NAMES.iter().find(|(_, known)| known == one);
    let require = host.security.require.iter().filter_map(name);
    let require: Vec<String> = require.map(|(name, _)| name.to_string()).collect();
    let keys = [
        ("setup", list(&host.setup)),
        ("after", list(&host.after)),
        ("ready", host.ready.as_ref().map(|it| write_ready(it, host))),
        (
            "ports",
            host.ports.first().map(|_| format!("{:?}", host.ports)),
        ),
        ("start_timeout", time(host.start_timeout_us)),
        ("stop_timeout", time(host.stop_timeout_us)),
        ("restart_on", policy.map(|(word, _)| quoted(word))),
        ("deliberate_exits", write_exits(&host.deliberate_exits)),
        ("kind", kind.map(|(word, _)| quoted(word))),
        ("volumes", list(&host.volumes)),
        (
            "copy_on_write",
            (!host.copy_on_write).then(|| "false".into()),
        ),
        ("host", host.shared_with.as_deref().map(quoted)),
        ("protected", flag(host.protected)),
        ("directory_sync", flag(host.directory_sync)),
        ("file_system", host.file_system.map(|it| quoted(it.name()))),
        ("hints", hints::write(host)),
        ("user", host.user.map(|id| id.to_string())),
        ("memory_mib", host.memory_mib.map(|mib| mib.to_string())),
        ("cpus", host.cpus.map(|count| count.to_string())),
        ("watchdog", time(host.watchdog_us)),
        ("logs", list(&host.logs)),
        ("jaas", host.security.jaas.as_deref().map(quoted)),
        ("tls", host.security.tls.as_deref().map(quoted)),
        ("require", list(&require)),
        (
            "history",
            host.history.as_ref().map(properties::write_history),
        ),
        ("expect", properties::write_expectations(&host.expectations)),
    ];
    let lines = keys
        .into_iter()
        .filter_map(|(key, value)| Some(format!("{key} = {}\n", value?)));
    String::from_iter(lines) + &write_files(&host.files)
}

fn write_exits(exits: &[DeliberateExit]) -> Option<String> {
    let tables = exits.iter().map(|exit| {
        let code = exit.code.map(|it| format!("code = {it}"));
        let prints = (exit.prints.as_ref()).map(|it| format!("prints = {}", quoted(it)));
        format!(
            "{{ {} }}",
            Vec::from_iter(code.into_iter().chain(prints)).join(", ")
        )
    });
    (!exits.is_empty()).then(|| format!("[{}]", Vec::from_iter(tables).join(", ")))
}

fn write_ready(ready: &Readiness, host: &HostOptions) -> String {
    match ready {
        Readiness::Port(port) => format!("{{ port = {port} }}"),
        Readiness::Command {
            run,
            every_us,
            timeout_us,
        } => {
            let [every, timeout] = [*every_us, *timeout_us].map(|us| quoted(&duration_text(us)));
            let mut keys = format!(
                "run = {}, every = {every}, timeout = {timeout}",
                write_list(run)
            );
            if host.health_retries > 0 || host.health_every_us.is_some() {
                keys += &format!(", retries = {}", host.health_retries);
            }
            if let Some(us) = host.health_every_us {
                keys += &format!(", interval = {}", quoted(&duration_text(us)));
            }
            if let Some(us) = host.health_start_us {
                keys += &format!(", start_period = {}", quoted(&duration_text(us)));
            }
            format!("{{ {keys} }}")
        }
        Readiness::Exit => "{ exit = true }".to_string(),
        Readiness::Pod => "{ pod = true }".to_string(),
        Readiness::Sdk => "{ sdk = true }".to_string(),
        Readiness::Line(pattern) => format!("{{ line = {} }}", quoted(pattern)),
        other => unreachable!("{other:?} has no scenario syntax"),
    }
}

#[cfg(test)]
mod tests {
    use crate::format::Scenario;
    use std::collections::BTreeSet;
    use zabsim_simulator::spec::{Action, HostTarget};

    const CLUSTER: &str = r#"
        name = "cluster"
        servers = 0
        random = { profile = "swarm" }

        [[program]]
        name = "store"
        run = ["store"]
        protected = true
        ready = { line = '^up "\d"' }

        [[program]]
        name = "fragile"
        run = ["fragile"]
        ready = { run = ["check"], retries = 3, interval = "30s" }
        ports = [80, 443]

        [[program]]
        name = "leader"
        run = ["node"]
        environment = { A = "b" }
        files = { "a/b.conf" = "x\n", c = { template = "c.in" }, d = { copy = "d" } }
        setup = ["init"]
        after = ["store"]
        ready = { port = 80 }
        start_timeout = "5m"
        stop_timeout = "1s"
        restart = "1s"
        restart_on = "always"
        deliberate_exits = [{ code = 3 }, { code = 1, prints = '^lost "\d"' }]
        kind = "service"
        volumes = ["shared"]
        directory_sync = true
        hints = { herd = "off", lost-watch = "error" }
        user = 0
        memory_mib = 512
        cpus = 8
        watchdog = "9s"
        jaas = "jaas.conf"
        tls = "certs"
        require = ["x509", "sasl"]
    "#;

    /// The round trip also verifies the generated faults, because the parser rejects a fault that
    /// targets a protected program or needs servers.
    #[test]
    fn settings_and_random_faults_survive_a_round_trip() {
        let (scenario, mut keys) = (
            Scenario::parse("cluster", CLUSTER).unwrap(),
            BTreeSet::new(),
        );
        for seed in 1..=60 {
            let generated = scenario.generate(seed);
            assert_eq!(
                Scenario::parse("again", &generated.to_toml()).as_ref(),
                Ok(&generated)
            );
            for fault in &generated.plan.faults {
                keys.insert(fault.action.key());
                if let Action::DiskFull { target } | Action::FsyncError { target } = &fault.action {
                    assert_eq!(
                        target.as_hosts(),
                        Some(&HostTarget::Program("leader".into()))
                    );
                }
            }
        }
        for key in [
            "crash",
            "restart",
            "partition",
            "one_way",
            "disk_full",
            "election_loss",
        ] {
            assert!(keys.contains(key), "{key}: {keys:?}");
        }
    }
}
