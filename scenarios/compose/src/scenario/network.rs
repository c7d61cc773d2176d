//! Builds `[names]`, `[networks]` and `[published_ports]`, and checks that no service depends on a
//! fixed address.

use super::hosts::Hosts;
use super::ports;
use crate::Result;
use crate::node::Node;
use crate::project::{Project, Service};
use indexmap::{IndexMap, IndexSet};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use zabsim_types::error;

/// Adds the names that Docker would resolve, except those that a host already has. Names are in
/// lowercase, because lookups ignore case.
pub fn add_names(project: &Project, hosts: &Hosts, scenario: &mut Node) -> Result<()> {
    let mut names = IndexMap::<String, (&Node, IndexSet<String>)>::new();
    let mut add = |name: &str, target: String, at| {
        let entry = names.entry(name.trim_end_matches('.').to_lowercase());
        entry.or_insert((at, IndexSet::new())).1.insert(target);
    };
    let (addresses, mut host_names) = (fixed_addresses(project), BTreeMap::new());
    for service in &project.services {
        let (keys, target) = (&service.keys, hosts.target(service));
        host_names.extend(hosts.of(service).into_iter().map(|it| (it, target.clone())));
        for name in service.names.iter().filter(|it| !it.is_empty()) {
            add(name, target.clone(), keys);
        }
        let container = |number| format!("{}-{}-{number}", project.name, service.name);
        match service.copies {
            _ if keys.get("container_name").is_some() => {}
            1 => add(&container(1), target, keys),
            _ => (1..=service.copies)
                .for_each(|it| add(&container(it), format!("{target}-{it}"), keys)),
        }
        for link in keys.items_of("links") {
            if let Some((name, alias)) = link.str()?.split_once(':')
                && let Some(linked) = project.service(name)
            {
                add(alias, hosts.target(linked), link);
            }
        }
        for (name, address) in keys.entries_of("extra_hosts") {
            match address.as_str().and_then(|it| addresses.get(it)) {
                Some((owner, _)) => add(name, hosts.target(owner), address),
                None => project.inputs.ignore(address, "extra_hosts"),
            }
        }
    }
    for (name, (at, targets)) in names {
        match host_names.get(&name) {
            Some(own) if targets.iter().all(|it| it == own) => {}
            None if is_dns_name(&name) => {
                let value = match targets.len() {
                    1 => at.new_text(&targets[0]),
                    _ => at.new_list(targets.iter().map(|it| at.new_text(it))),
                };
                scenario.add("names", at.new_map([(&name, value)]));
            }
            None => project.inputs.ignore(at, &format!("the name {name:?}")),
            Some(_) => {
                return Err(
                    at.error(error!("another host already has the name `{name}`").hint(
                        "rename the service or alias; ZooKeeper's servers are s1, s2 and so on",
                    )),
                );
            }
        }
    }
    Ok(())
}

fn is_dns_name(name: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_".contains(it);
    let is_label = |it: &str| (1..=63).contains(&it.len()) && it.chars().all(is_allowed);
    name.len() <= 253
        && name.split('.').all(is_label)
        && name != "localhost"
        && name.parse::<IpAddr>().is_err()
}

/// Returns the service and the position of each `ipv4_address`.
fn fixed_addresses<'a>(project: &'a Project) -> BTreeMap<&'a str, (&'a Service, &'a Node)> {
    let addresses = project.services.iter().flat_map(|service| {
        let nodes = service
            .keys
            .entries_of("networks")
            .filter_map(|it| it.1.get("ipv4_address"));
        nodes.filter_map(move |node| {
            Some((node.as_str().filter(|it| !it.is_empty())?, (service, node)))
        })
    });
    addresses.collect()
}

/// Fails if a command or variable uses a fixed address.
pub fn check(project: &Project) -> Result<()> {
    let addresses = fixed_addresses(project);
    for service in &project.services {
        let (keys, command) = (&service.keys, service.command_line());
        let texts = keys
            .entries_of("environment")
            .filter_map(|it| it.1.as_str())
            .chain([&*command]);
        let mut words =
            texts.flat_map(|text| text.split(|it: char| !it.is_ascii_digit() && it != '.'));
        if let Some((owner, address)) = words.find_map(|word| addresses.get(word)) {
            return Err(address.unsupported(&format!(
                "zabsim assigns addresses, so use the name `{}` in `{}`",
                owner.name, service.name
            )));
        }
        for (name, at) in keys.entries_of("networks").filter(|it| it.0 != "default") {
            project.definition("networks", name, at)?;
        }
    }
    Ok(())
}

/// Adds the hosts of each network, if two services share none.
pub fn add_networks(project: &Project, hosts: &Hosts, scenario: &mut Node) {
    let memberships = Vec::from_iter(project.services.iter().map(|service| {
        let mut owner = service;
        // `Order` has rejected cycles.
        while let Some(next) = owner.host.as_ref().and_then(|it| project.service(it)) {
            owner = next;
        }
        let mut networks = BTreeSet::from_iter(
            owner
                .keys
                .entries_of("networks")
                .map(|(key, _)| project.first_key("networks", key)),
        );
        networks.extend(networks.is_empty().then_some("default"));
        (service, networks)
    }));
    let distinct = BTreeSet::from_iter(memberships.iter().map(|it| &it.1));
    if distinct
        .iter()
        .all(|a| distinct.iter().all(|b| !a.is_disjoint(b)))
    {
        return;
    }
    for (service, networks) in &memberships {
        let at = service.keys.get("networks").unwrap_or(&service.keys);
        for name in networks {
            let member = at.new_list([at.new_text(hosts.target(service))]);
            scenario.add("networks", at.new_map([(name, member)]));
        }
    }
}

/// Adds the published TCP ports that have a fixed number outside their container.
pub fn add_published_ports(project: &Project, hosts: &Hosts, scenario: &mut Node) {
    for service in &project.services {
        for entry in service.keys.items_of("ports") {
            for (outer, inner) in ports::mappings(entry) {
                let host = entry.new_text(hosts.target(service));
                let target = entry.new_map([("host", host), ("port", entry.new_plain(inner))]);
                scenario.add(
                    "published_ports",
                    entry.new_map([(&outer.to_string(), target)]),
                );
            }
        }
    }
}
