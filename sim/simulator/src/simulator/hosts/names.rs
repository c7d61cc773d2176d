//! Connects the hosts to their names: through `/etc/hosts` on bare metal, and otherwise through the
//! DNS server.
//!
//! Real servers can resolve only each other, so that they behave the same in a replay without the
//! programs.

use super::name_server::{Records, Zone};
use super::{Hosts, name_server};
use crate::environment::server_process::ServerProcess;
use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_machine::internal::HostId;
use zabsim_programs::Input;
use zabsim_types::Time;

impl Hosts {
    /// Returns the names that `host` can resolve.
    fn zone(&self, host: HostId) -> Zone {
        let (names, programs) = match self.is_server(host) {
            true => (&self.names[..self.servers], &[][..]),
            false => (&self.names[..], &self.programs.specs[..]),
        };
        Zone {
            hosts: names.to_vec(),
            aliases: self.deployment.aliases(names, programs),
        }
    }

    /// Returns the current records of all hosts.
    pub(super) fn records(&self, servers: &[ServerProcess]) -> Records {
        let is_running = |host: HostId| match host.checked_sub(self.servers) {
            None => servers[host].is_up(),
            Some(program) => {
                (self.supervisor().units().get(program)).is_some_and(|it| it.has_process())
            }
        };
        let has_pods = self.deployment.has_pods();
        let record = |host| {
            let is_listed = !self.name_server.is_missing(host) && (!has_pods || is_running(host));
            is_listed.then(|| self.network.address(host))
        };
        (0..self.names.len()).map(record).collect()
    }

    /// Returns the entries of the host's `/etc/hosts`. The shim adds the host's own name.
    pub(super) fn hosts_file(
        &self,
        host: HostId,
        servers: &[ServerProcess],
    ) -> Vec<(String, Ipv4Addr)> {
        if self.deployment.has_dns() {
            return Vec::new();
        }
        self.zone(host).table(&self.records(servers))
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
        let (zone, records) = (self.zone(host), self.records(servers));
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
