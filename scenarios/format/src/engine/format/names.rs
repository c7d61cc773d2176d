//! Reads and writes `[names]`, the additional names of servers and programs.

use super::reader::{FormatError, Table, Value};
use super::{Scenario, quoted, target};
use std::net::Ipv4Addr;
use zabsim_simulator::internal::ProgramSpec;
use zabsim_simulator::internal::spec::{Deployment, Target};

/// The maximum number of entries. Each lookup visits all names.
const NAMES_MAX: usize = 1_000;

/// Reads `[names]` into a scenario that already has its servers and programs.
pub(super) fn read(top: &Table<'_>, scenario: &mut Scenario) -> Result<(), FormatError> {
    let Some(table) = top.get("names") else {
        return Ok(());
    };
    let entries = table.entries()?;
    if entries.len() > NAMES_MAX {
        return Err(table.error(format!(
            "[names] exceeds the limit of {NAMES_MAX} entries\nhint: use %n for the name of each \
             host, as in \"%n.example.com\""
        )));
    }
    let servers = (1..=scenario.plan.ensemble.servers()).map(|id| format!("s{id}"));
    let hosts = Vec::from_iter(servers.chain(ProgramSpec::all_names(&scenario.programs)));
    for (name, value) in entries {
        let target = read_hosts(name, &value)?;
        for member in target.members() {
            let entry = Deployment {
                names: [(name.to_string(), member.clone())].into(),
                ..Deployment::default()
            };
            let aliases = entry.aliases(&hosts, &scenario.programs);
            if aliases.is_empty() {
                return Err(value.error(format!(
                    "{} is not a fixed host of this scenario\nhint: use a server such as \"s1\", a \
                     program, one of its copies, \"servers\" or \"programs\"",
                    target::write(member)
                )));
            }
            for (alias, _) in aliases {
                check_name(&alias, &hosts).map_err(|reason| {
                    value.error(format!("invalid name {}: {reason}", quoted(&alias)))
                })?;
            }
        }
        (scenario.plan.deployment.names).insert(name.to_string(), target);
    }
    Ok(())
}

/// Reads the hosts of the entry `name`.
fn read_hosts(name: &str, value: &Value<'_>) -> Result<Target, FormatError> {
    match value.is_table() {
        true => Err(value.error(format!(
            "TOML reads a name with dots as a table\nhint: quote it, as in \"{name}.example.com\""
        ))),
        false => target::read(value),
    }
}

/// Checks that resolvers accept `name` (RFC 1035), and that it is not the name of one of `hosts`.
fn check_name(name: &str, hosts: &[String]) -> Result<(), &'static str> {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_allowed);
    if name.len() > 253 || !name.split('.').all(is_label) {
        Err(
            "it is not a DNS name\nhint: use up to 253 lowercase letters, digits, `-` and `_`, with \
             dots between labels of 1 to 63 characters",
        )
    } else if name.parse::<Ipv4Addr>().is_ok() {
        Err("it is an address\nhint: use a name such as \"db.example.com\"")
    } else if name == "localhost" || hosts.iter().any(|host| host == name) {
        Err("a host already has this name\nhint: choose another name")
    } else {
        Ok(())
    }
}

/// Formats `[names]`, or returns an empty string if there are no names.
pub(super) fn write(deployment: &Deployment) -> String {
    let line = |(name, hosts)| format!("{} = {}\n", quoted(name), target::write(hosts));
    let names = deployment.names.iter();
    let lines: String = names
        .map(|(name, hosts)| line((name.as_str(), hosts)))
        .collect();
    match lines.is_empty() {
        true => lines,
        false => format!("\n[names]\n{lines}"),
    }
}
