//! A minimal DNS server (RFC 1035) for resolvers that do not read `/etc/hosts`. It knows only the
//! IPv4 addresses of simulated hosts.

use crate::preload::prelude::*;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The server's address, which the generated `/etc/resolv.conf` names.
pub const SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 53)), 53);

/// The size of a DNS message's header, in bytes.
const HEADER_BYTES: usize = 12;
/// The header flags of an authoritative response, with recursion desired and available.
const RESPONSE_FLAGS: u16 = 0x8580;
/// The response code `NXDOMAIN`.
const NO_SUCH_NAME: u16 = 3;
/// The type and class of an IPv4 address record.
const TYPE_A_CLASS_IN: [u8; 4] = [0, 1, 0, 1];

impl Task {
    /// Returns the response to a query, or `None` if the query is malformed.
    pub(super) fn dns_response(self, query: &[u8]) -> Option<Vec<u8>> {
        let (mut rest, mut labels) = (query.get(HEADER_BYTES..)?, Vec::new());
        while let length @ 1.. = *rest.split_off_first()? {
            labels.push(rest.split_off(..usize::from(length))?);
        }
        let (name, kind) = (labels.join(&b'.'), rest.split_off(..4)?);
        let own = (self.setup.host.clone(), self.setup.address);
        let mut hosts = [&own].into_iter().chain(&self.setup.names);
        let host = hosts.find(|(host, _)| host.as_bytes().eq_ignore_ascii_case(&name));
        let flags = RESPONSE_FLAGS | if host.is_none() { NO_SUCH_NAME } else { 0 };
        let record = host.filter(|_| kind == TYPE_A_CLASS_IN);
        // The header after the query's ID: the flags, then the numbers of questions, answers,
        // authority records and additional records.
        let header = [flags, 1, record.is_some().into(), 0, 0].map(u16::to_be_bytes);
        let question = &query[HEADER_BYTES..query.len() - rest.len()];
        let mut response = [&query[..2], header.as_flattened(), question].concat();
        if let Some((_, address)) = record {
            // The record's name is a pointer to the name in the question. The TTL is 0 because
            // addresses can change.
            let (pointer, ttl, length) = ([0xc0, HEADER_BYTES as u8], [0; 4], [0, 4]);
            response.extend(
                [
                    &pointer[..],
                    &TYPE_A_CLASS_IN,
                    &ttl,
                    &length,
                    &address.octets(),
                ]
                .concat(),
            );
        }
        Some(response)
    }
}
