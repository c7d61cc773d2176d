//! Decides whether a program is a server of a system, and reads its settings. The processes of a trial
//! decide. Before that, or without the images, names and commands are all that is known.

use super::system::System;
use super::trial::Trial;
use regex::Regex;
use zabsim_simulator::spec::limits::listener::Listener;
use zabsim_simulator::spec::{FileSource, ProgramKind};
use zabsim_simulator::{ProgramSpec, image_configuration};

/// The words in a name that suggest a helper, which may share a server's image or variables.
const HELPER: &str = "(^|[^a-z])(admin|backup|cli|client|connect|console|consumer|exporter|haproxy|\
    init|keeper|manager|producer|proxy|registry|rest|sentinel|setup|tools?|ui|wait|web)($|[^a-z])";

/// The commands that leave the choice of the process to the image: options, or its start script.
const DEFAULT_COMMAND: &str =
    r"^(-|start$)|/etc/(confluent|kafka)/docker/run|(entrypoint|launch|/run)\.sh\W*($|-)";

/// Precedes the name of an executable in a command line.
const COMMAND_START: &str = r#"(?m)(^|[;&|]|-\w*c |exec |gosu \S+ |\.sh |-- )[\s"']*(\S*/)?"#;

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

fn matches(pattern: &Option<String>, text: &str) -> bool {
    pattern.as_ref().is_some_and(|it| regex(it).is_match(text))
}

/// Returns the program's own entrypoint and command as one line, and then the text of any inline
/// script that it names.
fn command_line(program: &ProgramSpec) -> String {
    let common = program.versions(1).remove(0);
    let run = common.command();
    let words = Vec::from_iter(
        common
            .entrypoint
            .iter()
            .flatten()
            .chain(run)
            .map(|it| &**it),
    );
    let scripts = common
        .files
        .iter()
        .filter_map(|(path, source)| match source {
            FileSource::Text(text) if text.starts_with("#!") && words.contains(&&**path) => {
                Some(text)
            }
            _ => None,
        });
    scripts.fold(words.join(" "), |line, script| format!("{line}\n{script}"))
}

/// Returns the program's variables as `NAME=value` lines, followed by its command.
fn settings(program: &ProgramSpec) -> String {
    let variables = (program.environment.iter()).chain(&program.host.layers.common.environment);
    let lines = variables.map(|(name, value)| format!("{name}={value}\n"));
    String::from_iter(lines) + &command_line(program)
}

/// Returns the last part of an image's name. In a local layout, the tag names the image.
fn base_name(image: &str) -> String {
    let mut parts = image
        .rsplit('/')
        .next()
        .unwrap_or_default()
        .split([':', '@']);
    let name = match image.starts_with(['.', '/']) || image.starts_with("oci:") {
        true => parts.next_back(),
        false => parts.next(),
    };
    let name = name.unwrap_or_default().split('.').next();
    name.unwrap_or_default().to_lowercase()
}

pub(super) fn may_be_service(program: &ProgramSpec) -> bool {
    matches!(program.host.kind, None | Some(ProgramKind::Service))
}

impl System {
    /// Returns the client port of the server that `host` has run in the `trial`, if it ran one. If the
    /// server has several ports, the `declared` one or the default is preferred.
    pub(super) fn observed_port(
        &self,
        program: &ProgramSpec,
        host: &str,
        trial: &Trial,
        declared: u16,
    ) -> Option<u16> {
        let runs = |listener: &Listener, pattern: &Option<String>| {
            let command = listener.arguments.join(" ");
            let files = listener.files.iter().map(|(_, text)| &**text);
            let settings = Vec::from_iter(files.chain([&*command])).join("\n");
            matches(pattern, &command) && !matches(&self.unless, &settings)
        };
        let own = trial
            .listeners
            .iter()
            .filter(|listener| listener.host == host);
        let is_server = may_be_service(program)
            && trial.keeps_running(program)
            && own.clone().any(|listener| runs(listener, &self.process));
        let pattern = self.port_process.clone().or(self.process.clone());
        let ports = own
            .filter(|listener| is_server && runs(listener, &pattern))
            .map(|listener| listener.port);
        ports.min_by_key(|port| (*port != declared, *port != self.port, *port))
    }

    /// Whether `program`, whose variables are resolved, seems to run a server of this system.
    pub(super) fn is_server(&self, program: &ProgramSpec) -> bool {
        let Some(image) = &program.host.layers.common.image else {
            return false;
        };
        let (name, command, settings) =
            (base_name(image), command_line(program), settings(program));
        let starts_server = |command: &str| {
            let pattern = self.command.as_ref();
            let pattern = pattern.map(|it| format!(r#"{COMMAND_START}({it})([\s"']|$)"#));
            matches(&pattern, command)
        };
        let is_helper = regex(HELPER).is_match(&format!("{name} {}", program.name));
        let is_likely = matches(&self.image, &name) || matches(&self.settings, &settings);
        if !may_be_service(program) || matches(&self.unless, &settings) {
            false
        } else if !command.is_empty() && !regex(DEFAULT_COMMAND).is_match(&command) {
            starts_server(&command)
        } else {
            let own = || image_configuration(image).map(|it| [it.entrypoint, it.command].concat());
            starts_server(&command)
                || !is_helper && (is_likely || own().is_some_and(|it| starts_server(&it.join(" "))))
        }
    }

    /// Returns the client port of a server, whose variables are resolved and which has these
    /// `names`.
    pub(super) fn port_of(&self, program: &ProgramSpec, names: &[String]) -> u16 {
        let names = Vec::from_iter(names.iter().map(|it| regex::escape(it))).join("|");
        let pattern = self.port_setting.as_ref();
        let pattern = pattern.map(|it| it.replace("%h", &format!("(?i:{names})")));
        let found = pattern.and_then(|it| capture(&it, &settings(program))?.parse().ok());
        found.unwrap_or(self.port)
    }

    /// Returns the variables that the workload gets from a server. They keep their references.
    pub(super) fn variables_of(&self, program: &ProgramSpec) -> Vec<(String, String)> {
        // A chart may pass the credentials only to the init container that writes the configuration.
        let init = program
            .host
            .layers
            .common
            .pod
            .iter()
            .flat_map(|pod| &pod.init);
        let earlier = init.flat_map(|container| &container.environment);
        let earlier = String::from_iter(earlier.map(|(name, value)| format!("\n{name}={value}")));
        let (all, settings) = (self.variables.iter(), settings(program) + &earlier);
        let found = all.filter_map(|(name, it)| Some((name.clone(), capture(it, &settings)?)));
        found.collect()
    }
}

/// Returns the first group that `pattern` captures in `text`.
fn capture(pattern: &str, text: &str) -> Option<String> {
    let groups = regex(&format!("(?m){pattern}")).captures(text)?;
    Some(groups.iter().skip(1).flatten().next()?.as_str().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_format::format::Scenario;

    fn program(name: &str, image: &str, command: &str, variable: &str) -> ProgramSpec {
        let mut text = format!("name = 'test'\n[[program]]\nname = '{name}'\nimage = '{image}'\n");
        if !command.is_empty() {
            text += &format!("run = [{command:?}]\n");
        }
        if let Some((name, value)) = variable.split_once('=') {
            text += &format!("environment.{name} = {value:?}\n");
        }
        Scenario::parse("test", &text).unwrap().programs.remove(0)
    }

    #[test]
    fn servers_are_told_from_their_helpers() {
        for (name, image, command, variable, expected) in [
            ("broker", "./i/cp-kafka.tar", "", "", "Kafka"),
            ("broker", "./i:custom", "", "KAFKA_CFG_NODE_ID=1", "Kafka"),
            (
                "broker",
                "./i:strimzi",
                "sh -c bin/kafka-server-start.sh a",
                "",
                "Kafka",
            ),
            (
                "quorum",
                "./i:kafka",
                "",
                "KAFKA_PROCESS_ROLES=controller",
                "",
            ),
            (
                "topics",
                "./i:cp-kafka",
                "kafka-topics --create",
                "KAFKA_BROKER_ID=ignored",
                "",
            ),
            ("connect", "./i:cp-kafka-connect", "", "", ""),
            (
                "metrics",
                "./i:kafka-exporter",
                "--kafka.server=kafka:9092",
                "",
                "",
            ),
            ("cache", "./i:redis", "--appendonly yes", "", "Redis"),
            (
                "cache",
                "./i:custom",
                "sh -c 'sleep 1 && redis-server /a.conf'",
                "",
                "Redis",
            ),
            (
                "monitor",
                "./i:redis",
                "redis-server /a.conf --sentinel",
                "",
                "",
            ),
            (
                "seed",
                "./i:redis",
                "redis-cli -h redis-server ping",
                "",
                "",
            ),
            ("cache", "./i:redis-commander", "", "", ""),
            ("store", "./i:clickhouse-server", "", "", "ClickHouse"),
            (
                "shell",
                "./i:clickhouse-server",
                "clickhouse-client --host clickhouse-server",
                "",
                "",
            ),
            ("search", "./i:solr", "solr-precreate books", "", "Solr"),
            ("collection", "./i:solr", "solr create -c books", "", ""),
            ("database", "./i:spilo-15", "", "", "Patroni"),
            (
                "balancer",
                "./i:patroni",
                "haproxy",
                "PATRONI_SCOPE=demo",
                "",
            ),
            ("database", "./i:postgres", "", "", ""),
        ] {
            let program = program(name, image, command, variable);
            let found = System::recognized().find(|it| it.is_server(&program));
            assert_eq!(
                found.unwrap_or_default().name,
                expected,
                "{image} {command}"
            );
        }
    }

    #[test]
    fn a_mounted_script_counts_as_the_command() {
        let is_server = |script: &str| {
            let mut broker = program("broker", "./i:kafka", "/setup.sh", "");
            let file = FileSource::Text(format!("#!/bin/sh\nexport A=1\nexec {script}\n"));
            broker.host.files.push(("/setup.sh".into(), file));
            System::recognized().any(|it| it.is_server(&broker))
        };
        assert!(is_server("/entrypoint.sh /run.sh"));
        assert!(!is_server("kafka-topics.sh --create"));
    }

    #[test]
    fn ports_and_passwords_come_from_the_settings() {
        let system = |name: &str| System::recognized().find(|it| it.name == name).unwrap();
        let listeners = "KAFKA_ADVERTISED_LISTENERS=OUT://localhost:9092, IN://Broker:29092";
        let broker = program("broker", "./i:kafka", "", listeners);
        assert_eq!(system("Kafka").port_of(&broker, &["broker".into()]), 29092);
        let cache = program(
            "cache",
            "./i:redis",
            "--port 7000 --requirepass {variable:A}",
            "",
        );
        assert_eq!(system("Redis").port_of(&cache, &[]), 7000);
        let password = ("REDISCLI_AUTH".into(), "{variable:A}".into());
        assert_eq!(system("Redis").variables_of(&cache), [password]);
    }
}
