//! The host's own DNS server, which never fails. It serves the resolvers that do not read
//! `/etc/hosts`, and stands for Docker's embedded server.

use crate::preload::prelude::*;
use crate::protocol::dns;
use std::net::SocketAddr;

impl Task {
    /// Returns the server's address. The generated `/etc/resolv.conf` names it, unless the
    /// simulator provides a name server.
    pub(super) fn dns_server(&self) -> SocketAddr {
        let last = if self.setup.has_embedded_dns { 11 } else { 53 };
        ([127, 0, 0, last], 53).into()
    }

    /// Returns the response to a query, or `None` if it is malformed. Reports an unknown name.
    pub(super) fn dns_response(&mut self, query: &[u8]) -> Option<Vec<u8>> {
        let response = dns::respond(query, &self.setup.local_names(), self.setup.ip_family)?;
        if let Some(name) = dns::unknown_name(&response) {
            self.queue_event_once(Event::UnknownName { name });
        }
        Some(response)
    }
}
