//! Chooses the classes that a JVM loads in advance if it starts after the warm-up. The choice
//! depends only on the warm-up, so it is the same with and without a checkpoint.

use super::{Host, Hosts};
use crate::spec::ProgramKind;
use std::collections::BTreeMap;
use std::path::Path;

/// An agent that a `java` command loads.
#[derive(PartialEq, Eq, Debug)]
enum JavaAgent {
    /// The agent of zabsim's JUnit extension, which declares itself with the option `zabsim`.
    JunitExtension,
    Other,
}

impl JavaAgent {
    /// Parses `-javaagent:JAR[=OPTIONS]`. Returns `None` for any other argument.
    fn parse(argument: &str) -> Option<JavaAgent> {
        Some(
            match argument.strip_prefix("-javaagent:")?.split_once('=') {
                Some((_, "zabsim")) => JavaAgent::JunitExtension,
                _ => JavaAgent::Other,
            },
        )
    }
}

/// Whether an agent may transform the host's classes as they load. It can come from a manifest, or
/// attach itself. The agent of zabsim's JUnit extension transforms none.
fn has_java_agent(host: &Host) -> bool {
    host.classes
        .iter()
        .any(|(name, _)| name == "sun.instrument.InstrumentationImpl")
        && !host
            .launch
            .command
            .iter()
            .any(|it| JavaAgent::parse(it) == Some(JavaAgent::JunitExtension))
}

impl Hosts {
    /// Gives each host the classes that all copies of its program have loaded, because a restart
    /// may change its role. A check command has not run yet, so it gets those of all programs.
    pub(super) fn preload_classes(&mut self) {
        let servers = self.machines.len() - self.programs.instances.len();
        // The result is `None` for a server.
        let program_of =
            |host: usize| Some(self.programs.instances[host.checked_sub(servers)?].spec);
        let mut loaded: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for (host, machine) in self.machines.iter_mut().enumerate() {
            let unmodified = machine.iter_mut().filter(|it| !has_java_agent(it));
            let classes = unmodified.flat_map(|it| it.classes.drain(..));
            loaded.entry(program_of(host)).or_default().extend(classes);
        }
        for (host, machine) in self.machines.iter_mut().enumerate() {
            let Some(machine) = machine else { continue };
            let own = program_of(host);
            let is_java_check = own.map(|it| &self.programs.specs[it]).is_some_and(|spec| {
                // The manifest of a JAR can name an agent.
                spec.host.kind == Some(ProgramKind::Check)
                    && spec.run.iter().all(|it| it != "-jar")
                    && spec
                        .run
                        .first()
                        .is_some_and(|it| Path::new(it).ends_with("java"))
                    && !spec.host.layers.has_image()
            });
            let sources = loaded
                .iter()
                .filter(|(it, _)| **it == own || is_java_check && it.is_some());
            let classes = BTreeMap::from_iter(sources.flat_map(|(_, classes)| classes.clone()));
            machine.options.preloaded_classes = classes.into_iter().collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::JavaAgent;

    #[test]
    fn only_its_own_option_identifies_the_junit_agent() {
        for (argument, expected) in [
            (
                "-javaagent:/a/b.jar=zabsim",
                Some(JavaAgent::JunitExtension),
            ),
            ("-javaagent:b.jar=skip=c.jar=zabsim", Some(JavaAgent::Other)),
            ("-javaagent:b.jar", Some(JavaAgent::Other)),
            ("-Downer.of.jar=zabsim", None),
        ] {
            assert_eq!(JavaAgent::parse(argument), expected, "{argument}");
        }
    }
}
