//! The network in which programs and real servers are deployed: its platform, its IP versions,
//! and the additional names, networks and published ports of its hosts.

use super::fields::Keyword;
use super::{KubernetesService, Target};
use std::collections::BTreeMap;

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
pub const CLIENT_PORT: u16 = 2181;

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
    pub fn client_port(&self, server: usize) -> u16 {
        self.client_ports
            .get(server)
            .copied()
            .unwrap_or(CLIENT_PORT)
    }

    /// Whether hosts resolve each other through a DNS server that can fail. Otherwise each host has
    /// its own table of names.
    pub fn has_dns(&self) -> bool {
        matches!(self.platform, Platform::Cloud | Platform::Kubernetes)
    }

    /// Whether hosts are like pods: a restarted host gets a new address, and a host has names only
    /// while its process runs.
    pub fn has_pods(&self) -> bool {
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
}
