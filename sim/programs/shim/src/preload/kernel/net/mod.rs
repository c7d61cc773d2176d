//! The state of a host's sockets, connections and ports.

pub mod socket;

use super::ids::FileId;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The network state that all processes of a host share.
#[derive(Default)]
pub struct Network {
    /// The sockets of connections to other hosts, by connection ID.
    pub connections: BTreeMap<u32, FileId>,
    /// The ID of the most recent outgoing connection to another host.
    pub last_connection: u32,
    /// The number of ephemeral ports tried so far, which determines the next one to try.
    pub ports_allocated: u64,
    /// The time at which `TIME_WAIT` ends, by local address and by whether the closed socket had
    /// `SO_REUSEADDR` or `SO_REUSEPORT`.
    pub time_wait: BTreeMap<(SocketAddr, bool), u64>,
    /// Whether a reset arrives just before the next send to another host.
    pub fails_next_send: bool,
}
