//! The host's own DNS server, for resolvers that do not read `/etc/hosts`. It knows the same names
//! as that file, and never fails.

use crate::preload::prelude::*;
use crate::protocol::dns;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The server's address. The generated `/etc/resolv.conf` names it, unless the simulator provides a
/// name server.
pub const SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 53)), 53);

impl Task {
    /// Returns the response to a query, or `None` if the query is malformed.
    pub(super) fn dns_response(&self, query: &[u8]) -> Option<Vec<u8>> {
        dns::respond(query, &self.setup.local_names(), self.setup.ip_family)
    }
}
