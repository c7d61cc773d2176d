//! Emulates sockets. No traffic reaches the real machine's network.
//!
//! Traffic within the host goes directly into the receiver's queue. The simulator carries TCP and
//! UDP to other hosts. The host has one IPv4 address, and IPv6 only on loopback.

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

use crate::preload::kernel::file::FileId;
use std::collections::BTreeMap;

/// The network state that all processes of a host share.
#[derive(Default)]
pub struct Network {
    /// The sockets of connections to other hosts, by connection ID.
    connections: BTreeMap<u32, FileId>,
    /// The ID of the most recent outgoing connection to another host.
    last_connection: u32,
    /// The number of ephemeral ports tried so far, which determines the next one to try.
    ports_allocated: u64,
}
