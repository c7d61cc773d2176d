//! Connects the hosts to their names: through `/etc/hosts` on bare metal, and otherwise through the
//! DNS server. Also applies the faults of a cloud network.
//!
//! Real servers can resolve only each other, so that they behave the same in a replay without the
//! programs.

use crate::environment::host_event::CloudFault;
use crate::simulator::Simulator;
use crate::simulator::hosts::name_server::{self, Records, Zone};
use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_machine::internal::HostId;
use zabsim_programs::Input;

impl Simulator {
    /// Returns the names that `host` can resolve.
    fn zone(&self, host: HostId) -> Zone {
        let hosts = self.hosts.as_ref().expect("the run has hosts");
        let (names, programs) = match self.is_server(host) {
            true => (&hosts.names[..self.servers.len()], &[][..]),
            false => (&hosts.names[..], &hosts.programs.specs[..]),
        };
        Zone {
            hosts: names.to_vec(),
            aliases: self.plan.deployment.aliases(names, programs),
        }
    }

    /// Returns the current records of all hosts.
    fn records(&self) -> Records {
        let hosts = self.hosts.as_ref().expect("the run has hosts");
        let is_running = |host: HostId| match host.checked_sub(self.servers.len()) {
            None => self.servers[host].is_up(),
            Some(program) => (hosts.programs.units.get(program)).is_some_and(|it| it.has_process()),
        };
        let has_pods = self.plan.deployment.has_pods();
        let record = |host| {
            let is_listed = !hosts.name_server.is_missing(host) && (!has_pods || is_running(host));
            is_listed.then(|| hosts.network.address(host))
        };
        (0..hosts.names.len()).map(record).collect()
    }

    /// Returns the entries of the host's `/etc/hosts`. The shim adds the host's own name.
    pub(super) fn hosts_file(&self, host: HostId) -> Vec<(String, Ipv4Addr)> {
        if self.plan.deployment.has_dns() {
            return Vec::new();
        }
        self.zone(host).table(&self.records())
    }

    /// Responds to a query that `host` sent from the address `from`.
    pub(super) fn serve_dns(&mut self, host: HostId, from: SocketAddrV4, query: &[u8]) {
        let (now, zone, records) = (self.now, self.zone(host), self.records());
        let family = self.host(host).options.ip_family;
        let hosts = self.hosts();
        let response = (hosts.name_server).respond(host, query, (&zone, &records), family);
        if let Some((bytes, delay_us)) = response {
            let ends = (name_server::ADDRESS, from);
            (hosts.network).respond_to_datagram(now, delay_us, host, ends, bytes);
        }
    }

    /// Gives a host a new address, which the other hosts see at their next lookup.
    pub(in crate::simulator) fn move_host(&mut self, moved: HostId) {
        let Some(hosts) = &mut self.hosts else { return };
        for moved in hosts.network.move_host(moved) {
            let program = moved.checked_sub(self.servers.len());
            if let Some(unit) = program.and_then(|index| hosts.programs.units.get_mut(index)) {
                unit.has_moved = true;
            }
        }
        for host in 0..hosts.machines.len() {
            if self.has_machine(host) && (self.is_server(moved) || !self.is_server(host)) {
                let names = self.hosts_file(host);
                self.host(host).deliver(Input::Names { names });
            }
        }
    }

    /// Applies a fault to `hosts`, until [`Self::restore_host_paths`] is called with the same
    /// `injection` ID.
    pub(in crate::simulator) fn start_cloud_fault(
        &mut self,
        injection: u32,
        hosts: &[HostId],
        fault: CloudFault,
    ) {
        if let CloudFault::DropIdle { idle_us, resets } = fault {
            self.change_network(|network, now| {
                for &host in hosts {
                    network.drop_idle_connections(now, injection, host, idle_us, resets);
                }
            });
        } else if self.hosts.is_some() {
            let records = self.records();
            (self.hosts().name_server).inject(injection, hosts, fault, records);
        }
    }
}
