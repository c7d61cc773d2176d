//! Reads and writes `[server]`, which replaces the built-in servers with real ones.

use super::layers::{self, write_environment};
use super::reader::{FormatError, Table, Value};
use super::{duration_text, quoted};
use std::collections::BTreeMap;
use zabsim_simulator::spec::{ProcessSettings, RealServerSettings, ServerProgram};
use zabsim_types::error;

/// Reads `[server]`. Returns `None` if the scenario has no such table and so uses the built-in
/// servers.
pub(super) fn read(
    top: &Table<'_>,
    servers: u32,
) -> Result<Option<RealServerSettings>, FormatError> {
    let Some(value) = top.get("server") else {
        return Ok(None);
    };
    let table = value.table("[server]").map_err(|_| {
        value.error(
            error!("`server` must be a table that specifies what runs on each server").hint(
                "use \
         `servers` to set the number of servers",
            ),
        )
    })?;
    let mut layers = layers::read(&table, servers, true)?;
    let program = match (layers.common.zookeeper.take(), layers.common.run.take()) {
        (Some(_), _) if layers.common.image.is_some() => {
            return Err(table.error("`zookeeper` and `image` cannot be used together"));
        }
        (Some(home), _) => ServerProgram::ZooKeeper(home),
        (None, Some(run)) => ServerProgram::Command(run),
        (None, None) if layers.common.image.is_some() => ServerProgram::Command(Vec::new()),
        (None, None) => {
            return Err(table.error(
                error!("`[server]` needs `zookeeper` or `run`, or `image`").hint(
                    "for example, zookeeper = \
                 \"apache-zookeeper-3.9.5-bin\"",
                ),
            ));
        }
    };
    let (directory_sync, file_system) = super::host::read_file_system(&table)?;
    let (cpus, watchdog_us) = super::host::read_cpu_limits(&table)?;
    let server = RealServerSettings {
        program,
        environment: std::mem::take(&mut layers.common.environment),
        layers,
        quorum_ports: read_ports(&table, "quorum_ports", servers)?,
        missing_voters: (table.optional("missing_voters", |value| value.int(0, 255))?).unwrap_or(0),
        configuration: match table.get("configuration") {
            None => BTreeMap::new(),
            Some(lines) => lines
                .entries()?
                .iter()
                .map(|(key, value)| Ok((key.to_string(), read_setting(key, value)?)))
                .collect::<Result<_, FormatError>>()?,
        },
        speaks_zab: table.get("zab").map_or(Ok(true), |zab| zab.bool())?,
        directory_sync,
        file_system,
        cpus,
        watchdog_us,
    };
    table.finish()?;
    for versions in (1..=servers).map(|id| server.versions(id)) {
        ProcessSettings::validate(&versions).map_err(|(_, reason)| value.error(reason))?;
        if versions.iter().flat_map(|it| &it.volumes).any(|it| {
            !["/", "claim/", "pod/"]
                .iter()
                .any(|start| it.starts_with(start))
        }) {
            return Err(value.error(
                "a server's `volumes` must be private paths of its `image`, such as \"/data\"",
            ));
        }
    }
    Ok(Some(server))
}

/// Reads a list with one port for each server, which is empty if `key` is absent.
pub(super) fn read_ports(
    table: &Table<'_>,
    key: &'static str,
    servers: u32,
) -> Result<Vec<u16>, FormatError> {
    let Some(value) = table.get(key) else {
        return Ok(Vec::new());
    };
    match value.list()? {
        ports if ports.len() == servers as usize => {
            ports.iter().map(|it| it.int(1, u16::MAX.into())).collect()
        }
        _ => Err(value.error(format!(
            "`{key}` must have one port for each of the {servers} servers"
        ))),
    }
}

/// Reads one entry of `configuration`, which becomes a line of the real servers' `zoo.cfg`.
fn read_setting(key: &str, value: &Value<'_>) -> Result<String, FormatError> {
    if ["dataDir", "dataLogDir", "clientPort"].contains(&key) {
        let reason =
            error!("the simulator requires the data directory `data` and the client port 2181")
                .hint("remove this setting");
        return Err(value.error(reason));
    }
    let text = match value.is_str() {
        true => value.str()?,
        false => {
            return Err(
                value.error(error!("a configuration value must be a string").hint(
                    "quote it, as in { snapCount = \
             \"1000\" }",
                )),
            );
        }
    };
    match text.contains(['\n', '\r']) {
        true => Err(value.error("a configuration value must not contain a line break")),
        false => Ok(text.to_string()),
    }
}

pub(super) fn write(server: &RealServerSettings) -> String {
    let mut out = "\n[server]\n".to_string();
    match &server.program {
        ServerProgram::ZooKeeper(home) => out.push_str(&format!("zookeeper = {}\n", quoted(home))),
        ServerProgram::Command(run) if run.is_empty() => {}
        ServerProgram::Command(run) => out += &format!("run = {}\n", super::texts::write_list(run)),
    }
    out += &layers::write(&server.layers);
    if server.missing_voters > 0 {
        out += &format!("missing_voters = {}\n", server.missing_voters);
    }
    if !server.quorum_ports.is_empty() {
        out += &format!("quorum_ports = {:?}\n", server.quorum_ports);
    }
    if !server.speaks_zab {
        out.push_str("zab = false\n");
    }
    if server.directory_sync {
        out.push_str("directory_sync = true\n");
    }
    if let Some(file_system) = server.file_system {
        out.push_str(&format!("file_system = {}\n", quoted(file_system.name())));
    }
    if let Some(cpus) = server.cpus {
        out.push_str(&format!("cpus = {cpus}\n"));
    }
    if let Some(us) = server.watchdog_us {
        out.push_str(&format!("watchdog = {}\n", quoted(&duration_text(us))));
    }
    out.push_str(&write_environment(&server.environment));
    if !server.configuration.is_empty() {
        let lines = server.configuration.iter();
        let lines: Vec<String> = lines
            .map(|(key, value)| format!("{} = {}", quoted(key), quoted(value)))
            .collect();
        out.push_str(&format!("configuration = {{ {} }}\n", lines.join(", ")));
    }
    out
}
