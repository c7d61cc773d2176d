//! Generates `/proc/net/tcp` and `/proc/net/tcp6`, which health checks read through `netstat`.

use crate::preload::kernel::net::socket::{Address, State};
use crate::preload::prelude::*;
use std::net::IpAddr;

const HEADER: &str = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";

/// Formats an address of a socket in `domain` as little-endian words and a port, in hexadecimal.
fn hexadecimal(address: &Address, domain: usize) -> String {
    let octets = match address.inet().map(|it| it.ip()) {
        Some(IpAddr::V4(ip)) => ip.to_ipv6_mapped().octets(),
        Some(IpAddr::V6(ip)) => ip.octets(),
        None => [0; 16],
    };
    let words = octets[if domain == AF_INET { 12 } else { 0 }..]
        .as_chunks()
        .0
        .iter();
    let ip = String::from_iter(words.map(|it| format!("{:08X}", u32::from_le_bytes(*it))));
    format!("{ip}:{:04X}", address.inet().map_or(0, |it| it.port()))
}

impl Task {
    /// Lists the TCP sockets of `domain`, without a final newline.
    pub fn tcp_table(&self, domain: usize) -> String {
        let sockets = self
            .sockets()
            .filter(|(_, it)| it.is_tcp() && it.domain == domain);
        let rows = sockets.filter_map(|(id, socket)| {
            let state = match socket.state {
                State::Connected => 1,
                State::Connecting => 2,
                State::Listening => 10,
                _ => return None,
            };
            let [local, remote] = [&socket.local, &socket.remote].map(|it| hexadecimal(it, domain));
            Some(format!(
                "{local} {remote} {state:02X} 00000000:00000000 00:00000000 00000000 0 0 {id} 1"
            ))
        });
        rows.enumerate().fold(HEADER.into(), |all, (slot, row)| {
            format!("{all}\n{slot:4}: {row}")
        })
    }
}
