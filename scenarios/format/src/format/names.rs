//! Reads and writes `[names]`, `[networks]`, `[published_ports]` and `[[service]]`, which determine
//! how hosts reach each other.

use super::reader::{FormatError, Table, Value};
use super::{Scenario, pod, quoted, target};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::num::NonZeroU16;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::{Deployment, Platform, Target, aliases, fixed_hosts};
use zabsim_types::{Error, error};

/// The maximum number of entries in a table. Each lookup visits all names.
const ENTRIES_MAX: usize = 1_000;

/// Reads the tables into a scenario that already has its servers and programs.
pub(super) fn read(top: &Table<'_>, scenario: &mut Scenario) -> Result<(), FormatError> {
    let servers = (1..=scenario.plan.ensemble.servers()).map(|id| format!("s{id}"));
    let (programs, deployment) = (&scenario.programs, &mut scenario.plan.deployment);
    let hosts = Vec::from_iter(servers.chain(ProgramSpec::all_names(programs)));
    let read_fixed = |name: &str, value: &Value<'_>| {
        let target = read_hosts(name, value)?;
        let mut members = target.members().into_iter();
        match members.find(|it| fixed_hosts(it, &hosts, programs).is_empty()) {
            Some(member) => Err(value.error(
                error!(
                    "{} is not a fixed host of this scenario",
                    target::write(member)
                )
                .hint(
                    "use a server such as \"s1\", a \
                 program, one of its copies, \"servers\" or \"programs\"",
                ),
            )),
            None => Ok(target.clone()),
        }
    };
    for (name, value) in entries(top, "names")? {
        let entry = Deployment {
            names: [(name.to_string(), read_fixed(name, &value)?)].into(),
            ..Deployment::default()
        };
        for (alias, _) in aliases(&entry, &hosts, programs) {
            check_name(&alias, &hosts).map_err(|reason| {
                value.error(format!("invalid name {}: {reason}", quoted(&alias)))
            })?;
        }
        deployment.names.extend(entry.names);
    }
    for (name, value) in entries(top, "networks")? {
        (deployment.networks).insert(name.into(), read_fixed(name, &value)?);
    }
    for value in super::optional_list(top, "service")? {
        if deployment.platform != Platform::Kubernetes {
            return Err(value.error(
                error!("a Service needs its platform").hint("set platform = \"kubernetes\""),
            ));
        }
        let service = pod::read_service(&value, |it| read_fixed("hosts", it))?;
        deployment.services.push(service);
    }
    for (key, value) in entries(top, "published_ports")? {
        let outer = key.parse::<NonZeroU16>().map_err(|_| {
            value.error(format!("invalid port {}; allowed: 1 to 65535", quoted(key)))
        })?;
        let table = value.table("a published port")?;
        let host = read_fixed(key, &table.require("host")?)?;
        let inner = table.require("port")?.int(1, u16::MAX.into())?;
        table.finish()?;
        deployment
            .published_ports
            .insert(outer.get(), (host, inner));
    }
    Ok(())
}

/// Returns the entries of the table `key`, or none if it is absent.
fn entries<'a>(
    top: &Table<'a>,
    key: &'static str,
) -> Result<Vec<(&'a str, Value<'a>)>, FormatError> {
    let Some(table) = top.get(key) else {
        return Ok(Vec::new());
    };
    match table.entries()? {
        entries if entries.len() <= ENTRIES_MAX => Ok(entries),
        _ => Err(table.error(
            error!("[{key}] exceeds the limit of {ENTRIES_MAX} entries").hint(
                (match key {
                    "names" => "use %n for the name of each host, as in \"%n.example.com\"",
                    _ => "remove those that the test does not need",
                })
                .to_string(),
            ),
        )),
    }
}

/// Reads the hosts of the entry `name`.
fn read_hosts(name: &str, value: &Value<'_>) -> Result<Target, FormatError> {
    match value.is_table() {
        true => Err(value.error(
            error!("TOML reads a name with dots as a table")
                .hint(format!("quote it, as in \"{name}.example.com\"")),
        )),
        false => target::read(value),
    }
}

/// Checks that resolvers accept `name` (RFC 1035), and that it is not the name of one of `hosts`.
fn check_name(name: &str, hosts: &[String]) -> Result<(), Error> {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_allowed);
    if name.len() > 253 || !name.split('.').all(is_label) {
        Err(error!("it is not a DNS name").hint(
            "use up to 253 lowercase letters, digits, `-` and `_`, with \
             dots between labels of 1 to 63 characters",
        ))
    } else if name.parse::<Ipv4Addr>().is_ok() {
        Err(error!("it is an address").hint("use a name such as \"db.example.com\""))
    } else if name == "localhost" || hosts.iter().any(|host| host == name) {
        Err(error!("a host already has this name").hint("choose another name"))
    } else {
        Ok(())
    }
}

/// Formats the tables that have entries.
pub(super) fn write(deployment: &Deployment) -> String {
    let lines = |entries: &BTreeMap<String, Target>| {
        let line =
            |(name, hosts): (&String, _)| format!("{} = {}\n", quoted(name), target::write(hosts));
        String::from_iter(entries.iter().map(line))
    };
    let published = deployment
        .published_ports
        .iter()
        .map(|(outer, (host, port))| {
            format!(
                "{outer} = {{ host = {}, port = {port} }}\n",
                target::write(host)
            )
        });
    let tables = [
        ("names", lines(&deployment.names)),
        ("networks", lines(&deployment.networks)),
        ("published_ports", published.collect()),
    ];
    let tables = tables.into_iter().filter(|it| !it.1.is_empty());
    String::from_iter(tables.map(|(key, lines)| format!("\n[{key}]\n{lines}")))
        + &String::from_iter(deployment.services.iter().map(pod::write_service))
}
