//! Decides whether a service is a ZooKeeper server, and which image's conventions it follows.

use crate::Result;
use crate::project::{Inputs, Service};

/// A family of images with the same variables and defaults.
#[derive(Clone, Copy, PartialEq)]
pub enum Flavor {
    Official,
    Bitnami,
    Confluent,
    Debezium,
    Wurstmeister,
    /// The server in a Kafka distribution, such as Strimzi's.
    Kafka,
    Other,
}

/// Parts of commands that start a server in any image.
const START_COMMANDS: [&str; 9] = [
    "zkServer.sh start",
    "start-foreground",
    "zookeeper-server-start",
    "QuorumPeerMain",
    "ZooKeeperServerMain",
    "zookeeper_run.sh",
    "zookeeper/run.sh",
    "start-zk.sh",
    "pulsar zookeeper",
];

const ID_VARIABLES: [&str; 5] = [
    "ZK_MYID",
    "MYID",
    "ZOO_MY_ID",
    "ZOO_SERVER_ID",
    "ZOOKEEPER_SERVER_ID",
];

fn contains_any(text: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| text.contains(part))
}

pub fn starts_server(command: &str) -> bool {
    // A container that also runs a broker must remain a program.
    contains_any(command, &START_COMMANDS) && !command.contains("kafka-server-start")
}

/// Returns the last part of an image's name or path, without its tag or extension.
fn base_name(image: &str) -> &str {
    let last = image.rsplit('/').next().unwrap_or_default();
    last.split([':', '@', '.']).next().unwrap_or_default()
}

/// Whether the name of the service's image suggests a server.
pub fn has_server_image(service: &Service) -> bool {
    let name = if service.keys.get("image").is_some() {
        base_name(&service.image)
    } else {
        &service.name
    };
    let name = name.trim_end_matches(|it: char| it.is_ascii_digit() || "-_".contains(it));
    name.ends_with("zookeeper") && !contains_any(name, &["kafka", "exporter", "wait", "init"])
}

/// Whether a user would expect the service to be a server, judging only by names.
pub fn resembles_server(service: &Service) -> bool {
    let name = service
        .name
        .trim_end_matches(|it: char| !it.is_alphabetic());
    ["zookeeper", "zoo", "zk"].contains(&name) || has_server_image(service)
}

/// Returns `None` if the service is not a server. Inspects the image only if the service's own
/// keys do not decide. `runs_server` is whether a trial has found a server and no other listener.
pub fn recognize(service: &Service, inputs: &Inputs, runs_server: bool) -> Result<Option<Flavor>> {
    let has = |names: &[&str]| names.iter().any(|it| service.variable(it).is_some());
    // Variables alone are weak evidence, because clients often share an `env_file` with servers.
    let names = format!("{} {}", service.name, base_name(&service.image));
    let has_server_name = contains_any(&names, &["zoo", "zk"])
        && !contains_any(
            &names,
            &["exporter", "cli", "ui", "web", "navigator", "kafka"],
        );
    let is_configured = has(&ID_VARIABLES)
        && has(&["ZOO_SERVERS", "ZOOKEEPER_SERVERS"])
        && !names.contains("kafka")
        || has_server_name && (has(&ID_VARIABLES) || has(&["ZOOKEEPER_CLIENT_PORT"]));
    let is_likely = is_configured || has_server_image(service);
    let mut command = service.command_line();
    let is_server = match service.keys.flag("x-zabsim.zookeeper")? {
        Some(stated) => stated,
        None if runs_server && service.copies == 1 && !command.contains("kafka-server-start") => {
            true
        }
        None if command.is_empty() && !is_likely => {
            let image = inputs.image(&service.image).unwrap_or_default();
            command = image.command.join(" ");
            // All of Confluent's images have the same command.
            let is_component = image
                .environment
                .contains(&("COMPONENT".into(), "zookeeper".into()));
            starts_server(&command) || is_component && command.contains("confluent")
        }
        None => {
            let is_default =
                ["", "start"].contains(&&*command) || command.contains("/etc/confluent/docker/run");
            starts_server(&command) || is_likely && is_default
        }
    };
    let mentions = |word| service.image.contains(word) || command.contains(word);
    let flavors = [
        (mentions("zookeeper-server-start"), Flavor::Kafka),
        (mentions("bitnami"), Flavor::Bitnami),
        (
            mentions("cp-zookeeper") || mentions("confluent"),
            Flavor::Confluent,
        ),
        (mentions("debezium/"), Flavor::Debezium),
        (mentions("wurstmeister/"), Flavor::Wurstmeister),
        (
            mentions("library/")
                || service.image.split([':', '@']).next() == Some("zookeeper")
                || has(&["ZOO_MY_ID"]),
            Flavor::Official,
        ),
    ];
    Ok(is_server.then(|| {
        flavors
            .iter()
            .find(|it| it.0)
            .map_or(Flavor::Other, |it| it.1)
    }))
}
