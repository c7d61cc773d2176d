//! IP addresses of individual clients, for `ip` ACLs and `whoAmI`.
//!
//! Client N's address is stored in [`Options::identities`] as an identity with the scheme `ip@N`.
//! That list applies to all connections. An `ip@N` entry nevertheless grants nothing to other
//! clients, because no valid ACL uses that scheme.

use crate::checks::Options;
use std::net::Ipv4Addr;
use zabsim_types::{Id, ProcessId};

/// The start of the scheme that marks one client's address. The client's number follows.
const PREFIX: &str = "ip@";

impl Options {
    /// Sets the IP address that servers see for `client`, in place of the address that all clients
    /// share. Adds an entry to [`identities`](Self::identities) that applies only to `client`.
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
