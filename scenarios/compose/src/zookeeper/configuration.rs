//! Reconstructs a server's configuration from its variables, its mounted files and the defaults of
//! its image.

use super::recognize::Flavor;
use crate::Result;
use crate::node::Node;
use crate::project::{Project, Service};
use crate::server_settings::{DEFAULTS, assign, key};
use std::path::Path;

pub fn read(service: &Service, flavor: Flavor, project: &Project) -> Result<Node> {
    let mut settings = service.keys.new_map([]);
    let (prefixes, defaults): (&[&str], _) = match flavor {
        Flavor::Official => (&["ZOO_"], "tickTime=2000 initLimit=5 syncLimit=2"),
        Flavor::Bitnami => (&["ZOO_CFG_", "ZOO_"], "tickTime=2000"),
        Flavor::Confluent => (&["ZOOKEEPER_"], ""),
        Flavor::Debezium => (&[""], "tickTime=2000"),
        Flavor::Wurstmeister => (&[], "tickTime=2000"),
        Flavor::Kafka => (&[], ""),
        Flavor::Other => (&["ZOO_", "ZOOKEEPER_", "ZK_"], "tickTime=2000"),
    };
    let file = mounted_file(service, project)?;
    assign(&mut settings, DEFAULTS.split(' '), &service.keys);
    match &file {
        Some(file) => assign(&mut settings, file.str()?.lines(), file),
        None => assign(&mut settings, defaults.split(' '), &service.keys),
    }
    for (name, value) in service.keys.entries_of("environment") {
        let text = value.as_str().unwrap_or_default();
        if name.ends_with("JVMFLAGS") || name.ends_with("_OPTS") || name.ends_with("_OPTIONS") {
            let options = text
                .split_whitespace()
                .filter_map(|it| it.trim_matches(['"', '\'']).strip_prefix("-D"));
            assign(&mut settings, options, value);
        }
        match prefixes
            .iter()
            .find_map(|it| name.strip_prefix(it))
            .or((name == "MYID").then_some(name))
        {
            _ if text.is_empty() => {}
            Some("MY_ID" | "MYID" | "SERVER_ID" | "ID") => settings.set("myid", value.clone()),
            // Images generate a configuration file only if none is mounted.
            _ if file.is_some() => {}
            Some("TLS_QUORUM_ENABLE") => settings.set("sslquorum", value.clone()),
            Some("PORT" | "PORT_NUMBER") => settings.set("clientport", value.clone()),
            Some("SERVERS" | "CFG_EXTRA") if text.contains('=') => {
                assign(&mut settings, text.split_whitespace(), value)
            }
            Some("SERVERS") => {
                let servers = text
                    .split([',', ';', ' ', '\n'])
                    .filter(|it| it.contains(':'));
                for (server, position) in servers.zip(1..) {
                    let (server, id) = server.split_once("::").unwrap_or((server, ""));
                    settings.set(
                        &format!("server{}", id.parse().unwrap_or(position)),
                        value.new_text(server),
                    );
                }
            }
            Some("SERVER_COUNT") => {
                for id in 1..=value.number()?.min(255) {
                    settings.set(
                        &format!("server{id}"),
                        value.new_text(format!("zookeeper-{id}:2888:3888")),
                    );
                }
            }
            Some(name) => settings.set(&key(name), value.clone()),
            None => {}
        }
    }
    Ok(settings)
}

/// Returns the text of the mounted configuration file, followed by its dynamic configuration.
fn mounted_file(service: &Service, project: &Project) -> Result<Option<Node>> {
    let command = service.command_line();
    let mut words = command
        .split([' ', '\n', ';', '"', '\''])
        .filter(|it| !it.contains('='));
    let named = words.rfind(|it| it.ends_with(".cfg") || it.ends_with(".properties"));
    for name in
        named
            .into_iter()
            .chain(["conf/zoo.cfg", "zookeeper/zoo.cfg", "zookeeper.properties"])
    {
        if let Some(file) = read_mounted(name, service, project)? {
            let mut settings = file.new_map([]);
            assign(&mut settings, file.str()?.lines(), &file);
            let dynamic = settings
                .text("dynamicconfigfile")
                .map(|it| read_mounted(it, service, project));
            let dynamic = dynamic.transpose()?.flatten().unwrap_or(file.new_text(""));
            return Ok(Some(
                file.new_text([file.str()?, dynamic.str()?].join("\n")),
            ));
        }
    }
    Ok(None)
}

/// Reads the mounted file whose path in the container ends with `suffix`.
fn read_mounted(suffix: &str, service: &Service, project: &Project) -> Result<Option<Node>> {
    let suffix = Path::new(suffix.trim_start_matches("./"));
    let name = suffix.file_name().unwrap_or_default();
    for section in ["volumes", "configs", "secrets"] {
        for (target, mount) in service.keys.entries_of(section) {
            let (target, mut source) =
                (Path::new(target), mount.text("source").unwrap_or_default());
            if section != "volumes" {
                let definition = project.definition(section, source, mount)?;
                match definition.text("file") {
                    Some(file) => source = file,
                    None if target.ends_with(suffix) => {
                        return Ok(definition.get("content").cloned());
                    }
                    None => continue,
                }
            } else if mount.text("type") != Some("bind") {
                continue;
            }
            let source = Path::new(source);
            for (target, source) in [(target, source), (&target.join(name), &source.join(name))] {
                if target.ends_with(suffix) && source.is_file() {
                    return Ok(Some(mount.new_text(project.inputs.read(source, mount)?)));
                }
            }
        }
    }
    Ok(None)
}
