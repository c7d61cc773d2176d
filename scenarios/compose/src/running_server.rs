//! Reads the configuration of a ZooKeeper server from its running process. It replaces the one that
//! `zookeeper::configuration` reconstructs for a deployment that has not run.

use crate::node::Node;
use crate::server_settings::{DEFAULTS, assign};
use std::collections::BTreeMap;

/// The main classes of ZooKeeper's servers.
const MAIN_CLASSES: [&str; 2] = [
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
    "org.apache.zookeeper.server.ZooKeeperServerMain",
];

/// The setting whose value may be a secret, and so must keep its reference to a variable.
const SECRET: &str = "digestauthenticationprovidersuperdigest";

/// The running servers, by the scenario's `hostname`, or else by the name of their program.
pub type RunningServers = BTreeMap<String, RunningServer>;

/// The process of a ZooKeeper server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunningServer {
    /// The `KEY=VALUE` of each system property.
    properties: Vec<String>,
    /// The text of `zoo.cfg`, followed by that of its dynamic file.
    configuration: String,
    /// The text of `myid`, if there is such a file.
    id: Option<String>,
    /// Whether no other process of its container listens. A container that also runs a broker, for
    /// example, must remain a program.
    pub is_alone: bool,
}

impl RunningServer {
    /// Describes a JVM with these `options` and arguments. `files` has the path and the text of the
    /// files that they name, directly or not. Returns `None` if the process is no ZooKeeper server.
    pub fn of<'a>(
        options: impl Iterator<Item = &'a str>,
        files: &[(String, String)],
    ) -> Option<Self> {
        let words = Vec::from_iter(options);
        let (options, arguments) =
            words.split_at(words.iter().position(|word| MAIN_CLASSES.contains(word))?);
        let read = |path: &str| Some(files.iter().find(|(other, _)| other == path)?.1.clone());
        let mut configuration = match arguments {
            [_, file] => read(file)?,
            [_, port, _, rest @ ..] => {
                format!(
                    "clientPort={port}\n{}",
                    String::from_iter(rest.first().map(|ms| format!("tickTime={ms}")))
                )
            }
            _ => return None,
        };
        let mut settings = Node::default().new_map([]);
        assign(&mut settings, configuration.lines(), &Node::default());
        let dynamic = settings.text("dynamicconfigfile").and_then(read);
        configuration.extend(dynamic.map(|text| format!("\n{text}")));
        let properties = options
            .iter()
            .filter_map(|option| option.strip_prefix("-D"));
        Some(RunningServer {
            properties: properties.map(String::from).collect(),
            id: settings
                .text("datadir")
                .and_then(|directory| read(&format!("{directory}/myid"))),
            configuration,
            is_alone: true,
        })
    }

    /// Returns the settings in the form of `declared`, which are those in the deployment's files.
    pub(crate) fn settings(&self, declared: &Node) -> Node {
        let mut settings = declared.new_map([]);
        assign(&mut settings, DEFAULTS.split(' '), declared);
        assign(
            &mut settings,
            self.properties.iter().map(String::as_str),
            declared,
        );
        assign(&mut settings, self.configuration.lines(), declared);
        let id = self.id.as_ref().map(|id| declared.new_text(id.trim()));
        settings.set("myid", id.unwrap_or_default());
        settings.set(SECRET, declared.get(SECRET).cloned().unwrap_or_default());
        settings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_overrides_the_properties_and_leads_to_the_members_and_the_id() {
        let files = [
            (
                "/z.cfg",
                "# tickTime=1\ndataDir=/d\nsnapCount = 7\ndynamicConfigFile=/m",
            ),
            ("/m", "server.4=a:1:2;3"),
            ("/d/myid", "4\n"),
        ];
        let files = files.map(|(path, text)| (path.into(), text.into()));
        let command = [
            "java",
            "-Dzookeeper.snapCount=5",
            "-Djute.maxbuffer=9",
            MAIN_CLASSES[0],
            "/z.cfg",
        ];
        let server = RunningServer::of(command.into_iter(), &files).expect("a server");
        let settings = server.settings(&Node::default());
        let found = ["ticktime", "snapcount", "jutemaxbuffer", "server4", "myid"]
            .map(|key| settings.text(key));
        assert_eq!(found, ["3000", "7", "9", "a:1:2;3", "4"].map(Some));
        assert_eq!(
            RunningServer::of(["java", "kafka.Kafka", "/z.cfg"].into_iter(), &files),
            None
        );
    }
}
