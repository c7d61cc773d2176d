//! Connects the hosts to their names: through `/etc/hosts` on bare metal, through each host's
//! embedded DNS server in Docker, and otherwise through the shared one. Also separates the networks
//! and finds the published ports.
//!
//! Real servers can resolve only each other, so that they behave the same in a replay without the
//! programs.

use super::name_server::{Records, Zone};
use super::{Hosts, name_server};
use crate::spec::{aliases, fixed_hosts, separated};
use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::spec::Platform;
use zabsim_machine::{HostId, Impairment};
use zabsim_programs::{Control, Input};
use zabsim_types::Time;

impl Hosts {
    /// Returns the names that `host` can resolve.
    fn zone(&self, host: HostId) -> Zone {
        let (names, programs) = match self.is_server(host) {
            true => (&self.names[..self.servers], &[][..]),
            false => (&self.names[..], &self.programs.specs[..]),
        };
        Zone {
            // A pod resolves other pods only through Services.
            hosts: self.pod(host).map_or(names, |_| &[]).to_vec(),
            aliases: aliases(&self.deployment, names, programs),
            published: Vec::new(),
            ports: Vec::new(),
        }
    }

    /// Blocks the paths between the hosts that share no network.
    pub(super) fn separate_networks(&mut self) {
        /// An injection ID that no fault has, so that nothing restores these paths.
        const PERMANENT: u32 = u32::MAX;
        self.separated = separated(&self.deployment, &self.names, &self.programs.specs);
        // A replay has no programs, so the servers must not depend on this.
        let servers = self.servers;
        self.separated.retain(|(a, b)| *a.max(b) >= servers);
        for path in &self.separated {
            self.network.impair(PERMANENT, *path, Impairment::Block);
        }
    }

    /// Returns each published port with the address to which it leads.
    pub(super) fn published_ports(&self) -> Vec<(SocketAddrV4, SocketAddrV4)> {
        let ports = self.deployment.published_ports.iter();
        Vec::from_iter(ports.filter_map(|(outer, (target, inner))| {
            let host = *fixed_hosts(target, &self.names, &self.programs.specs).first()?;
            Some((
                SocketAddrV4::new(Ipv4Addr::LOCALHOST, *outer),
                SocketAddrV4::new(self.network.address(host), *inner),
            ))
        }))
    }

    /// Returns the current records of all hosts.
    pub(super) fn records(&self, servers: &[ServerProcess]) -> Records {
        let is_docker = self.deployment.platform == Platform::Docker;
        let is_running = |host: HostId| match host.checked_sub(self.servers) {
            None => servers[host].is_up(),
            Some(program) => {
                // Compose starts its containers together, so they resolve each other at once.
                let unit = self.supervisor().units().get(program);
                unit.is_some_and(|it| it.has_process() || is_docker && it.awaits_first_start())
            }
        };
        let needs_process = is_docker || self.deployment.has_pods();
        let record = |host| {
            let is_listed =
                !self.name_server.is_missing(host) && (!needs_process || is_running(host));
            is_listed.then(|| self.network.address(host))
        };
        (0..self.names.len()).map(record).collect()
    }

    /// Returns the records of the hosts that share a network with `host`.
    fn records_for(&self, host: HostId, servers: &[ServerProcess]) -> Records {
        let mut records = self.records(servers);
        for (_, other) in self.separated.range((host, 0)..(host + 1, 0)) {
            records[*other] = None;
        }
        if self.is_server(host) {
            records.truncate(self.servers);
        }
        records
    }

    /// Updates the host's embedded DNS server if a container has started or stopped.
    pub(super) fn refresh_names(&mut self, host: HostId, servers: &[ServerProcess]) {
        if self.deployment.platform != Platform::Docker {
            return;
        }
        let records = self.records_for(host, servers);
        if self.known_records.get(&host) != Some(&records) {
            let names = self.zone(host).table(&records);
            self.known_records.insert(host, records);
            self.machine(host).deliver(Input::Names { names });
        }
    }

    /// Returns the host's own table of names. The shim adds the host's own name.
    pub(super) fn hosts_file(
        &self,
        host: HostId,
        servers: &[ServerProcess],
    ) -> Vec<(String, Ipv4Addr)> {
        if self.deployment.has_dns() {
            return Vec::new();
        }
        self.zone(host).table(&self.records_for(host, servers))
    }

    /// Responds to a query that `host` sent from the address `from`.
    pub(super) fn serve_dns(
        &mut self,
        now: Time,
        host: HostId,
        from: SocketAddrV4,
        query: &[u8],
        servers: &[ServerProcess],
    ) {
        let (mut zone, records) = (self.zone(host), self.records_for(host, servers));
        (zone.published, zone.ports) = self.service_records(now, host);
        let family = self.machine(host).options.ip_family;
        let response = (self.name_server).respond(host, query, (&zone, &records), family);
        if let Some((bytes, delay_us)) = response {
            let ends = (name_server::ADDRESS, from);
            (self.network).respond_to_datagram(now, delay_us, host, ends, bytes);
        }
    }

    /// Gives a host a new address, which the other hosts see at their next lookup.
    pub(super) fn move_host(&mut self, moved: HostId, servers: &[ServerProcess]) {
        for moved in self.network.move_host(moved) {
            if self.has_machine(moved)
                && let Some(container) = self.pods.get_mut(&moved)
            {
                container.exists = false;
                let address = self.network.address(moved);
                // A crash of one container leaves the others running.
                self.machine(moved).control(Control::Address { address });
                self.machine(moved).pod.is_replaced = true;
            }
            let program = moved.checked_sub(self.servers);
            if let Some(instance) = program.and_then(|index| self.programs.instances.get_mut(index))
            {
                instance.has_moved = true;
            }
        }
        for host in 0..self.machines.len() {
            if self.has_machine(host) && (self.is_server(moved) || !self.is_server(host)) {
                let names = self.hosts_file(host, servers);
                self.machine(host).deliver(Input::Names { names });
            }
        }
    }
}
