//! Resolves the names and networks of a deployment to its hosts.

use super::programs::ProgramSpec;
use std::collections::BTreeSet;
use zabsim_engine::spec::{Deployment, HostTarget, Target};

/// In an additional name, the placeholder for the name of each host.
const HOST_PLACEHOLDER: &str = "%n";

/// Returns each additional name with the index of each of its hosts. `hosts` and `programs` are
/// as for [`fixed_hosts`].
pub fn aliases(
    deployment: &Deployment,
    hosts: &[String],
    programs: &[ProgramSpec],
) -> Vec<(String, usize)> {
    let aliases = deployment.names.iter().flat_map(|(name, target)| {
        let alias = |host: usize| (name.replace(HOST_PLACEHOLDER, &hosts[host]), host);
        fixed_hosts(target, hosts, programs).into_iter().map(alias)
    });
    aliases.collect()
}

/// Returns the ordered pairs of hosts that share no network. `hosts` and `programs` are as for
/// [`fixed_hosts`].
pub(crate) fn separated(
    deployment: &Deployment,
    hosts: &[String],
    programs: &[ProgramSpec],
) -> BTreeSet<(usize, usize)> {
    let networks = deployment.networks.values();
    let networks = Vec::from_iter(networks.map(|it| fixed_hosts(it, hosts, programs)));
    let members = BTreeSet::from_iter(networks.concat());
    let pairs = members
        .iter()
        .flat_map(|a| members.iter().map(move |b| (*a, *b)));
    BTreeSet::from_iter(
        pairs.filter(|(a, b)| !networks.iter().any(|it| it.contains(a) && it.contains(b))),
    )
}

/// Returns the indexes of the hosts that `target` selects in every run. `hosts` has the names of
/// the servers, followed by those of the copies of `programs`.
pub fn fixed_hosts(target: &Target, hosts: &[String], programs: &[ProgramSpec]) -> Vec<usize> {
    let copies = programs.iter();
    let owners = copies.flat_map(|it| std::iter::repeat_n(&it.name, it.copies as usize));
    let owners = Vec::from_iter(owners);
    let servers = hosts.len() - owners.len();
    let selects = |target: &Target, host: usize| match target {
        Target::Server(id) => host < servers && host + 1 == usize::from(id.0),
        Target::Hosts(HostTarget::Servers) => host < servers,
        Target::Hosts(HostTarget::Programs) => host >= servers,
        Target::Hosts(HostTarget::Program(name)) => {
            host >= servers && [&hosts[host], owners[host - servers]].contains(&name)
        }
        _ => false,
    };
    let members = target.members();
    Vec::from_iter((0..hosts.len()).filter(|host| members.iter().any(|it| selects(it, *host))))
}
