//! The network in which programs and real servers are deployed: its platform, its IP versions,
//! and the additional names, networks and published ports of its hosts.

use super::fields::Keyword;
use super::programs::ProgramSpec;
use super::{HostTarget, KubernetesService, Target};
use std::collections::{BTreeMap, BTreeSet};

/// Defines an enum whose variants a scenario selects by name.
macro_rules! keywords {
    ($(#[$doc:meta])+ $name:ident { $($(#[$meta:meta])+ $variant:ident = $word:literal,)+ }) => {
        $(#[$doc])+
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
        pub enum $name {
            $($(#[$meta])+ $variant,)+
        }

        impl $name {
            pub(super) const WORDS: &[&str] = &[$($word),+];
        }

        impl Keyword for $name {
            fn word(&self) -> &str {
                match self {
                    $($name::$variant => $word,)+
                }
            }

            fn set(&mut self, word: &str) {
                *self = match word {
                    $($word => $name::$variant,)+
                    _ => panic!("expected one of {:?}, got {word:?}", $name::WORDS),
                };
            }
        }
    };
}

keywords! {
    /// The infrastructure on which the hosts run.
    Platform {
        /// All names are in `/etc/hosts`.
        #[default]
        BareMetal = "bare-metal",
        /// Hosts resolve names through DNS.
        Cloud = "cloud",
        /// Hosts are containers. Each has an embedded DNS server with the names of those that run.
        Docker = "docker",
        /// Hosts are pods, and resolve names through DNS.
        Kubernetes = "kubernetes",
    }
}

keywords! {
    /// The IP versions between hosts.
    IpVersions {
        /// Only IPv4.
        #[default]
        V4 = "ipv4",
        /// Only IPv6.
        V6 = "ipv6",
        /// IPv4 and IPv6.
        Dual = "dual",
    }
}

/// ZooKeeper's default client port.
pub(crate) const CLIENT_PORT: u16 = 2181;

/// In an additional name, the placeholder for the name of each host.
const HOST_PLACEHOLDER: &str = "%n";

/// How hosts find and reach each other.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Deployment {
    /// The infrastructure on which the hosts run.
    pub platform: Platform,
    /// The IP versions between hosts.
    pub ip_family: IpVersions,
    /// Additional names, each with the hosts that it resolves to. In a name, `%n` stands for
    /// the name of each host.
    pub names: BTreeMap<String, Target>,
    /// The client port of each server. A server without an entry has the default port.
    pub client_ports: Vec<u16>,
    /// The hosts of each network. Two hosts that are in networks must share one to communicate.
    pub networks: BTreeMap<String, Target>,
    /// The ports on a client's `localhost` that lead to a port of the first of these hosts.
    pub published_ports: BTreeMap<u16, (Target, u16)>,
    /// The Services of a Kubernetes cluster.
    pub services: Vec<KubernetesService>,
}

impl Deployment {
    /// Returns the client port of the server with this zero-based index.
    pub(crate) fn client_port(&self, server: usize) -> u16 {
        self.client_ports
            .get(server)
            .copied()
            .unwrap_or(CLIENT_PORT)
    }

    /// Whether hosts resolve each other through a DNS server that can fail. Otherwise each host has
    /// its own table of names.
    pub(crate) fn has_dns(&self) -> bool {
        matches!(self.platform, Platform::Cloud | Platform::Kubernetes)
    }

    /// Whether hosts are like pods: a restarted host gets a new address, and a host has names only
    /// while its process runs.
    pub(crate) fn has_pods(&self) -> bool {
        self.platform == Platform::Kubernetes
    }

    /// Keeps the entries for which `keep` returns true. It can change their hosts.
    pub fn retain_targets(&mut self, mut keep: impl FnMut(&mut Target) -> bool) {
        self.names.retain(|_, hosts| keep(hosts));
        self.networks.retain(|_, hosts| keep(hosts));
        self.published_ports.retain(|_, (hosts, _)| keep(hosts));
        for service in &mut self.services {
            service.hosts.take_if(|hosts| !keep(hosts));
        }
    }

    /// Returns each additional name with the index of each of its hosts. `hosts` and `programs` are
    /// as for [`fixed_hosts`].
    pub fn aliases(&self, hosts: &[String], programs: &[ProgramSpec]) -> Vec<(String, usize)> {
        let aliases = self.names.iter().flat_map(|(name, target)| {
            let alias = |host: usize| (name.replace(HOST_PLACEHOLDER, &hosts[host]), host);
            fixed_hosts(target, hosts, programs).into_iter().map(alias)
        });
        aliases.collect()
    }

    /// Returns the ordered pairs of hosts that share no network. `hosts` and `programs` are as for
    /// [`fixed_hosts`].
    pub(crate) fn separated(
        &self,
        hosts: &[String],
        programs: &[ProgramSpec],
    ) -> BTreeSet<(usize, usize)> {
        let networks = self.networks.values();
        let networks = Vec::from_iter(networks.map(|it| fixed_hosts(it, hosts, programs)));
        let members = BTreeSet::from_iter(networks.concat());
        let pairs = members
            .iter()
            .flat_map(|a| members.iter().map(move |b| (*a, *b)));
        BTreeSet::from_iter(
            pairs.filter(|(a, b)| !networks.iter().any(|it| it.contains(a) && it.contains(b))),
        )
    }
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
