//! IP addresses of individual clients, for `ip` ACLs and `whoAmI`.
//!
//! Client N's address is stored in [`Options::identities`] under the scheme `ip@N`. All connections
//! share that list, but no ACL can name the scheme, so the entry grants nothing to other clients.

use crate::checks::Options;
use std::net::Ipv4Addr;
use zabsim_types::{Id, ProcessId};

const PREFIX: &str = "ip@";

impl Options {
    /// Specifies the IP address that servers see for `client`, instead of the shared one. This adds
    /// an entry to [`identities`](Self::identities) that applies to that client only.
    pub fn set_client_address(&mut self, client: ProcessId, address: Ipv4Addr) {
        let scheme = format!("{PREFIX}{}", client.0);
        self.identities.push(Id::new(&scheme, &address.to_string()));
    }

    /// The addresses that [`set_client_address`](Self::set_client_address) specified.
    pub fn client_addresses(&self) -> impl Iterator<Item = (ProcessId, Ipv4Addr)> {
        self.identities.iter().filter_map(parse)
    }
}

/// Parses an `ip@N` identity into its client and address. Returns `None` for other identities.
pub(crate) fn parse(id: &Id) -> Option<(ProcessId, Ipv4Addr)> {
    let client = id.scheme.strip_prefix(PREFIX)?.parse().ok()?;
    Some((ProcessId(client), id.id.parse().ok()?))
}
