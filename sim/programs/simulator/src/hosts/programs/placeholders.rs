//! The placeholders in a program's commands, environment and files.

use crate::hosts::launch::{HOST_DIRECTORY, check_placeholders, expand, pod, relocate};
use crate::spec::programs::ProgramSpec;
use regex::{Captures, Regex};
use std::env;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::LazyLock;
use zabsim_engine::spec::Relocation;
use zabsim_types::{Error, error};

/// The placeholder for the host's own address.
pub(super) const HOST_ADDRESS: &str = "{host.address}";

/// Matches `{hosts:PROGRAM}`, `{hosts:PROGRAM:PORT}` and `{hosts:PROGRAM:FORMAT}`, which list the
/// hostnames of a program's copies. In a format, `%n` is a copy's hostname and `%i` its one-based
/// index. A match that starts with `$` is shell syntax and is left alone.
static HOST_LIST: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\$?\{hosts:([a-z0-9][a-z0-9-]*)(?::([^{}]+))?\}").expect("the pattern is valid")
});

/// The values of the placeholders for one copy of a program.
pub(crate) struct Placeholders<'a> {
    /// The fixed placeholders, each with its value.
    pub(crate) values: Vec<(&'static str, String)>,
    /// All programs of the scenario, for `{hosts:…}`.
    programs: &'a [ProgramSpec],
}

impl<'a> Placeholders<'a> {
    /// Computes the values for the copy with this name and one-based index. `ports` has the client
    /// port of each ZooKeeper server.
    pub(crate) fn new(
        programs: &'a [ProgramSpec],
        ports: &[u16],
        (name, index): (&str, u32),
        address: IpAddr,
    ) -> Self {
        let servers: Vec<_> = (1..)
            .zip(ports)
            .map(|(id, port)| format!("s{id}:{port}"))
            .collect();
        let here = env::current_dir().unwrap_or_default();
        let mut values = vec![
            ("{servers}", servers.join(",")),
            ("{name}", name.to_string()),
            ("{here}", here.display().to_string()),
            ("{host.index}", index.to_string()),
            (HOST_ADDRESS, address.to_string()),
            ("{host.directory}", HOST_DIRECTORY.to_string()),
        ];
        if programs.iter().any(|program| program.host.layers.has_pod()) {
            values.extend(pod::identity(address));
        }
        Placeholders { values, programs }
    }

    /// Returns the placeholders for checks before a run, when the host does not exist yet. `copy`
    /// is the name and one-based index of the copy.
    pub(crate) fn before_run(programs: &'a [ProgramSpec], copy: (&str, u32)) -> Self {
        Placeholders::new(programs, &[], copy, Ipv4Addr::UNSPECIFIED.into())
    }

    /// Gives `{here}` the value that it had in the saved run, if this run is a replay.
    pub(crate) fn relocated(mut self, relocation: &Relocation) -> Self {
        relocate(&mut self.values, relocation);
        self
    }

    /// Replaces all placeholders in `text` by their values.
    pub(crate) fn expand(&self, text: &str) -> String {
        expand(&self.expand_lists(text), &self.values)
    }

    /// Expands only the `{hosts:…}` placeholders.
    pub(super) fn expand_lists(&self, text: &str) -> String {
        let list = |found: &Captures<'_>| {
            self.host_list(found)
                .unwrap_or_else(|| found[0].to_string())
        };
        HOST_LIST.replace_all(text, list).into_owned()
    }

    /// Expands one match of `HOST_LIST`. Returns `None` for an unknown program or a shell variable.
    fn host_list(&self, found: &Captures<'_>) -> Option<String> {
        let program = self
            .programs
            .iter()
            .find(|program| program.name == found[1]);
        let names = program.filter(|_| !found[0].starts_with('$'))?.names();
        let entry = |(index, name): (u32, String)| match found.get(2).map(|format| format.as_str())
        {
            None => name,
            Some(format) if format.contains('%') => format
                .replace("%n", &name)
                .replace("%i", &index.to_string()),
            Some(port) => format!("{name}:{port}"),
        };
        Some((1..).zip(names).map(entry).collect::<Vec<_>>().join(","))
    }

    /// Checks that `text` has no misspelled placeholder. `owner` names the program in the error.
    pub(crate) fn check(&self, owner: &str, text: &str) -> Result<(), Error> {
        let mut lists = HOST_LIST
            .captures_iter(text)
            .filter(|found| !found[0].starts_with('$'));
        if let Some(found) = lists.find(|found| self.host_list(found).is_none()) {
            let known: Vec<&str> = self.programs.iter().map(|program| &*program.name).collect();
            return Err(
                error!("unknown program in {{hosts:{}}} for {owner}", &found[1])
                    .hint(format!("the programs are {}", known.join(", "))),
            );
        }
        check_placeholders(owner, &[text.to_string()], &self.values)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_are_listed_in_any_format() {
        let programs = [ProgramSpec {
            name: "db".into(),
            run: Vec::new(),
            copies: 2,
            environment: Vec::new(),
            restart_us: None,
            claims: Vec::new(),
            host: Default::default(),
        }];
        let address = IpAddr::from([10, 0, 1, 2]);
        let placeholders = Placeholders::new(&programs, &[2181; 2], ("db-2", 2), address);
        for (text, expected) in [
            ("{servers}/root", "s1:2181,s2:2181/root"),
            (
                "{name} {host.index} {host.address} {host.directory}",
                "db-2 2 10.0.1.2 /host",
            ),
            ("{hosts:db}", "db-1,db-2"),
            ("x://{hosts:db:70}", "x://db-1:70,db-2:70"),
            ("{hosts:db:%i@%n:9}", "1@db-1:9,2@db-2:9"),
            (
                "${hosts:0:2} {lbrace}hosts:db} f'{index}'",
                "${hosts:0:2} {hosts:db} f'{index}'",
            ),
        ] {
            assert_eq!(placeholders.expand(text), expected);
            assert_eq!(placeholders.check("db", text), Ok(()));
        }
        for typo in ["{hosts:bd}", "{host.id}", "app {host.adress}"] {
            assert!(placeholders.check("db", typo).is_err(), "{typo}");
        }
    }
}
