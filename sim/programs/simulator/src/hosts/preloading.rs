//! Chooses the classes that a JVM loads in advance. The choice depends only on the warm-up or the
//! rehearsal, so it is the same with and without a checkpoint.

use super::launch::{HASH_SEED, set};
use super::loaded_classes::Classes;
use super::{Host, Hosts};
use crate::spec::ProgramKind;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use zabsim_programs::{AGENT_CLASS, Standby};

/// The standbys of a host, and the value of [`HASH_SEED`] in the environment that they expect.
type Preload = (Vec<Standby>, String);

/// One entry for each copy of each program, which is `None` if the copy has no JVM.
#[derive(Clone, Default)]
pub(crate) struct Preloads(Arc<[Option<Preload>]>);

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

/// Whether an agent may transform a JVM's `classes` as they load. It can come from a manifest, or
/// attach itself. The agent of zabsim's JUnit extension transforms none.
fn has_java_agent(host: &Host, classes: &Classes) -> bool {
    classes.contains_key(AGENT_CLASS)
        && !host
            .launch
            .command
            .iter()
            .any(|it| JavaAgent::parse(it) == Some(JavaAgent::JunitExtension))
}

impl Hosts {
    /// Ends the run before a program changes a file that outlasts it.
    pub(crate) fn protect_outside_files(&mut self) {
        for host in self.program_hosts() {
            self.machine(host).options.protects_outside_files = true;
        }
    }

    /// Returns the standbys for the JVMs that have run. Call it when no host will start again.
    pub(crate) fn take_preloads(&mut self) -> Preloads {
        self.preload_classes();
        let preloads = self.program_hosts().map(|host| {
            let machine = self.machine(host);
            let mut variables = machine.launch.environment.iter();
            let hash_seed = variables.find(|it| it.0 == HASH_SEED)?.1.clone();
            let standbys = std::mem::take(&mut machine.options.standbys);
            (!standbys.is_empty()).then_some((standbys, hash_seed))
        });
        Preloads(preloads.collect())
    }

    /// Makes every start use the `preloads` of another run of the same programs.
    pub(crate) fn use_preloads(&mut self, preloads: &Preloads) {
        for (host, preload) in self.program_hosts().zip(&*preloads.0) {
            if let Some((standbys, hash_seed)) = preload {
                let machine = self.machine(host);
                machine.options.standbys.clone_from(standbys);
                set(&mut machine.launch, HASH_SEED.into(), hash_seed.clone());
            }
        }
    }

    /// Gives each host a standby for each of its `java` commands. The largest one gets the classes
    /// of all copies of the program, because a restart may change its role. A check command has not
    /// run yet, so it gets those of all programs.
    pub(super) fn preload_classes(&mut self) {
        let servers = self.machines.len() - self.programs.instances.len();
        // The result is `None` for a server.
        let program_of =
            |host: usize| Some(self.programs.instances[host.checked_sub(servers)?].spec);
        let mut loaded: BTreeMap<_, Classes> = BTreeMap::new();
        for (host, machine) in self.machines.iter_mut().enumerate() {
            let Some(machine) = machine else { continue };
            let mut commands = std::mem::take(&mut machine.classes).0;
            commands.retain(|it| !has_java_agent(machine, &it.classes) && !it.installs_code);
            commands.sort_by_key(|it| it.classes.len());
            let largest = commands
                .last()
                .into_iter()
                .flat_map(|it| it.classes.clone());
            loaded.entry(program_of(host)).or_default().extend(largest);
            let standbys = commands.into_iter().map(|it| Standby {
                invocation: it.invocation,
                classes: it.classes.into_iter().collect(),
            });
            machine.options.standbys = standbys.collect();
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
            let (options, classes) = (&mut machine.options, Vec::from_iter(classes));
            if is_java_check && !classes.is_empty() {
                options.standbys = vec![Standby::default()];
            }
            if options.pause_before.is_some() {
                (options.standbys, options.preloaded_classes) = (Vec::new(), classes);
            } else if let Some(largest) = options.standbys.last_mut() {
                largest.classes = classes;
            }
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
