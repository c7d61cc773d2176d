//! Reads the descriptions of the systems for which zabsim has a workload.
//!
//! Each file in `systems` starts with a `[system]` table, which this module reads. The rest is a
//! scenario fragment with two programs, a writer and then a reader. In it, the line `# {settings}`
//! stands for the image of the first server and the variables, among them `SERVERS` with each
//! server's `HOST:PORT`. The line `# {ready}` stands for the keys that delay the faults, and
//! `# {functions}` for the shared shell functions.

use serde::Deserialize;
use std::collections::BTreeMap;

/// The systems that are recognized, in the order in which they are tried.
const RECOGNIZED: [&str; 5] = [
    include_str!("systems/clickhouse.toml"),
    include_str!("systems/kafka.toml"),
    include_str!("systems/patroni.toml"),
    include_str!("systems/redis.toml"),
    include_str!("systems/solr.toml"),
];

/// The line between a system's description and its fragment.
const SEPARATOR: &str = "\n# ---\n";

/// The services that a workload uses.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Scope {
    /// The servers of one system, whose image also has the client.
    #[default]
    Servers,
    /// The published ports of all other services.
    PublishedPorts,
}

/// The `[system]` table. A pattern is a regular expression, and an absent one matches nothing. A
/// container's *settings* are its variables as `NAME=value` lines, followed by its command.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct System {
    /// The name in messages.
    pub(super) name: String,
    /// The pattern for a line in which the writer reports that a write was acknowledged.
    pub(super) acknowledgment: String,
    /// The pattern for the last part of the names of the server's images.
    pub(super) image: Option<String>,
    /// The pattern for a command that starts the server.
    pub(super) command: Option<String>,
    /// The pattern for settings that only a server has.
    pub(super) settings: Option<String>,
    /// The pattern for settings that give the server's executable another role. Those of a running
    /// server are its command and its configuration files.
    pub(super) unless: Option<String>,
    /// The default client port.
    pub(super) port: u16,
    /// The pattern that captures another port from the settings. `%h` matches the host's names.
    pub(super) port_setting: Option<String>,
    /// The further variables of the programs, each with the pattern that captures its value from
    /// the first server's settings.
    pub(super) variables: BTreeMap<String, String>,
    /// The pattern for the command line of a running server's process that listens.
    pub(super) process: Option<String>,
    /// The same for the process with the client port, if that is another one.
    pub(super) port_process: Option<String>,
    /// A shell script that runs once in the trial. It prints `member SERVER CLUSTER` for each server
    /// that responds, where any word identifies the cluster, and the [losses](super::losses) that the
    /// system documents for its configuration.
    pub(super) survey: String,
    /// The shell functions that the survey and the programs share.
    pub(super) functions: String,
    #[serde(skip)]
    pub(super) scope: Scope,
    #[serde(skip)]
    pub(super) fragment: &'static str,
}

impl System {
    fn parse(file: &'static str) -> System {
        let (head, fragment) = file.split_once(SEPARATOR).expect("the file has two parts");
        let mut tables: BTreeMap<String, System> = toml::from_str(head).expect("the file is valid");
        let system = tables.remove("system").expect("the file has [system]");
        System { fragment, ..system }
    }

    pub(super) fn recognized() -> impl Iterator<Item = System> {
        RECOGNIZED.into_iter().map(System::parse)
    }

    /// Returns the workload of plain HTTP requests.
    pub(super) fn http() -> System {
        System {
            scope: Scope::PublishedPorts,
            ..System::parse(include_str!("systems/http.toml"))
        }
    }
}
