//! The DNS server of a cloud deployment, and its faults.
//!
//! The server is not a host, so only the faults in this file and datagram loss affect it. Each host
//! has its own random stream, so one host's lookups never change what another host observes.

use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_collections::Lookup;
use zabsim_engine::environment::host_event::CloudFault;
use zabsim_engine::spec::streams;
use zabsim_machine::{HostId, Stream};
use zabsim_programs::{IpFamily, dns};

/// The server's address.
pub(super) const ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 0, 255, 53), 53);

/// The address of each host, by host ID. It is `None` for a host that has no records.
pub(super) type Records = Vec<Option<Ipv4Addr>>;

/// A name with an address, and with the host that has this address unless it is virtual.
pub(super) type Published = (String, Option<HostId>, Ipv4Addr);

/// The names that a host can resolve.
pub(super) struct Zone {
    /// The own names of the hosts with the lowest IDs.
    pub(super) hosts: Vec<String>,
    /// The additional names of those hosts, with one entry for each name and host.
    pub(super) aliases: Vec<(String, HostId)>,
    /// The addresses of the Services and their pods.
    pub(super) published: Vec<Published>,
    pub(super) ports: Vec<dns::ServiceRecord>,
}

impl Zone {
    /// Lists the names of the hosts that have `records`, followed by their aliases.
    pub(super) fn table(&self, records: &Records) -> Vec<(String, Ipv4Addr)> {
        let aliases = self.aliases.iter().map(|(alias, host)| (alias, *host));
        let entries = self.hosts.iter().zip(0..).chain(aliases);
        let table = entries.filter_map(|(name, host)| Some((name.clone(), records[host]?)));
        table.collect()
    }
}

/// One firing of a fault.
struct Injection {
    id: u32,
    hosts: Vec<HostId>,
    fault: CloudFault,
    /// The records at the start of the fault.
    records: Records,
}

/// The active faults of DNS, and its random streams.
pub(super) struct NameServer {
    seed: u64,
    streams: Lookup<HostId, Stream>,
    /// The active faults, oldest first.
    injections: Vec<Injection>,
}

impl NameServer {
    pub(super) fn new(seed: u64) -> NameServer {
        NameServer {
            seed,
            streams: Lookup::new(),
            injections: Vec::new(),
        }
    }

    /// Starts a fault that lasts until [`restore`](Self::restore) is called with the same `id`.
    /// `records` are the current records.
    pub(super) fn inject(
        &mut self,
        id: u32,
        hosts: &[HostId],
        fault: CloudFault,
        records: Records,
    ) {
        self.injections.push(Injection {
            id,
            hosts: hosts.to_vec(),
            fault,
            records,
        });
    }

    pub(super) fn restore(&mut self, id: u32) {
        self.injections.retain(|injection| injection.id != id);
    }

    /// Whether a fault has removed the records of `host`.
    pub(super) fn is_missing(&self, host: HostId) -> bool {
        let mut injections = self.injections.iter();
        injections.any(|it| it.fault == CloudFault::DnsMissing && it.hosts.contains(&host))
    }

    /// Returns the response to a query from `host`, and the delay that faults add to it in
    /// microseconds. Returns `None` if there is no response.
    pub(super) fn respond(
        &mut self,
        host: HostId,
        query: &[u8],
        (zone, current): (&Zone, &Records),
        family: IpFamily,
    ) -> Option<(Vec<u8>, u64)> {
        let injections = || self.injections.iter().filter(|it| it.hosts.contains(&host));
        let stale = injections().find(|it| it.fault == CloudFault::DnsStale);
        let records = stale.map_or(current, |it| &it.records);
        let mut table = zone.table(records);
        let stream = (self.streams.entry(host))
            .or_insert_with(|| Stream::new(self.seed, streams::DNS, host as u64));
        let mut delay_us = 0;
        for injection in injections() {
            match injection.fault {
                CloudFault::DnsUnreachable => return None,
                CloudFault::DnsSlow(extra_us) => delay_us += stream.range(extra_us),
                _ => {}
            }
        }
        // Vary the order of a name's addresses, as servers do to spread load. The hosts' own names
        // stay first, for reverse lookups.
        let own_names = records.iter().take(zone.hosts.len()).flatten().count();
        stream.shuffle(&mut table[own_names..]);
        for (name, owner, address) in &zone.published {
            let old = stale.zip(*owner).and_then(|(it, owner)| it.records[owner]);
            table.push((name.clone(), old.unwrap_or(*address)));
        }
        let response = dns::respond_with_services(query, (&table, &zone.ports), family)?;
        Some((response, delay_us))
    }
}
