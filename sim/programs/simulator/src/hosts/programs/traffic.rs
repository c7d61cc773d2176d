//! A summary of the traffic from one program's host to other hosts. A saved run has only this
//! summary, not the payloads.

use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_types::Time;

/// The traffic summary of one host.
#[derive(Default)]
pub(crate) struct Traffic {
    /// The number of bytes sent since the last summary.
    bytes: u64,
    /// A running hash of the sent data and its send times.
    digest: u64,
    /// For each destination (`host:port`), the number of refused connections. The value becomes
    /// `None` once the destination accepts a connection.
    refusals: BTreeMap<String, Option<u32>>,
    /// For each destination whose address no host had, the number of connection attempts, and the
    /// name of the host that had the address before, if any.
    misses: BTreeMap<String, (u32, Option<String>)>,
    /// The TCP ports on which the host has listened.
    pub(crate) ports: BTreeSet<u16>,
    /// Whether another host has reached this one.
    pub(crate) is_contacted: bool,
}

impl Traffic {
    /// Records data that the host sent.
    pub(crate) fn record_send(&mut self, now: Time, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.digest = xxh3_64_with_seed(bytes, self.digest ^ now.0);
    }

    /// Takes the summary of the data sent since the last call, or returns `None` if no data was
    /// sent.
    pub(crate) fn take_summary(&mut self) -> Option<HostEvent> {
        let (bytes, digest) = (std::mem::take(&mut self.bytes), self.digest as u32);
        (bytes > 0).then_some(HostEvent::Traffic { bytes, digest })
    }

    /// Records an accepted connection, and returns whether it is the first to `destination`.
    pub(crate) fn record_connection(&mut self, destination: String) -> bool {
        // The host has resolved the name again.
        let reached = destination.rsplit_once(':').map(|(host, _)| host);
        self.misses
            .retain(|_, (_, former)| former.is_none() || former.as_deref() != reached);
        self.refusals.insert(destination, None) != Some(None)
    }

    /// Records that `destination` refused a connection.
    pub(crate) fn record_refusal(&mut self, destination: String) {
        if let Some(count) = self.refusals.entry(destination).or_insert(Some(0)) {
            *count += 1;
        }
    }

    /// Records an attempt to connect to `destination`, whose address no host has.
    /// `former` names the host that has moved away from it, if any.
    pub(crate) fn record_miss(&mut self, destination: String, former: Option<String>) {
        self.misses.entry(destination).or_insert((0, former)).0 += 1;
    }

    /// Describes the destinations that refused every connection or that do not exist. Omits those
    /// that were `served` at another time, because their port is right. `name` is this host's.
    pub(crate) fn warnings(&self, name: &str, served: &BTreeSet<String>) -> Vec<String> {
        let unserved = self.refusals.iter().filter(|it| !served.contains(it.0));
        let refused = unserved.filter_map(|(to, count)| {
            Some(format!(
                "every connection to {to} was refused ({} in all); check the port, and that a \
                 program was listening",
                (*count)?
            ))
        });
        let missed = self.misses.iter().map(|(to, (count, former))| match former {
            Some(host) => format!(
                "{name} kept using a former address of {host}; resolve the name again after a failure"
            ),
            None => format!(
                "connections to {to} failed because no host had that address ({count} in all); \
                 check the address"
            ),
        });
        refused.chain(missed).collect()
    }
}
