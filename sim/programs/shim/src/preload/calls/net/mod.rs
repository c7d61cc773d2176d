//! Emulates sockets. No traffic reaches the real machine's network.
//!
//! Traffic within the host goes directly into the receiver's queue. The simulator carries TCP and
//! UDP to other hosts. The host has an IPv4 address, an IPv6 address or both, and loopback has
//! both.

mod address;
mod ancillary;
mod binding;
mod connection;
mod datagram;
mod dns;
mod interfaces;
mod messages;
mod options;
mod remote;
pub mod socket;
mod table;

pub use address::as_ipv6;

use crate::preload::kernel::file::FileId;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The network state that all processes of a host share.
#[derive(Default)]
pub struct Network {
    /// The sockets of connections to other hosts, by connection ID.
    connections: BTreeMap<u32, FileId>,
    /// The ID of the most recent outgoing connection to another host.
    last_connection: u32,
    /// The number of ephemeral ports tried so far, which determines the next one to try.
    ports_allocated: u64,
    /// The time at which `TIME_WAIT` ends, by local address and by whether the closed socket had
    /// `SO_REUSEADDR` or `SO_REUSEPORT`.
    time_wait: BTreeMap<(SocketAddr, bool), u64>,
}
