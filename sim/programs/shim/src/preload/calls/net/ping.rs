//! ICMP echo over IPv4, for `ping` in a container.
//!
//! The sender builds the reply itself, and sends it as a datagram to port 0, from which the
//! simulator returns every datagram unchanged.

use super::address::as_ipv4;
use crate::preload::prelude::*;
use std::net::{Ipv4Addr, SocketAddr};

const ECHO_REQUEST: u8 = 8;
const ICMP_HEADER_BYTES: usize = 8;
const IP_HEADER_BYTES: usize = 20;

/// Stores the Internet checksum (RFC 1071) of `bytes` at the offset `at`.
fn store_checksum(bytes: &mut [u8], at: usize) {
    bytes[at..at + 2].fill(0);
    let word = |pair: &[u8]| u32::from(pair[0]) << 8 | u32::from(*pair.get(1).unwrap_or(&0));
    let mut sum: u32 = bytes.chunks(2).map(word).sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    bytes[at..at + 2].copy_from_slice(&(!sum as u16).to_be_bytes());
}

/// Returns the IP header of an ICMP message of `length` bytes.
fn ip_header(from: Ipv4Addr, to: Ipv4Addr, length: usize) -> Vec<u8> {
    let [high, low] = ((IP_HEADER_BYTES + length) as u16).to_be_bytes();
    let fixed = [0x45, 0, high, low, 0, 0, 0, 0, 64, IPPROTO_ICMP as u8, 0, 0];
    let mut header = [&fixed[..], &from.octets(), &to.octets()].concat();
    store_checksum(&mut header, 10);
    header
}

impl Task {
    /// Sends the ICMP `message` from socket `id`. Only an echo request has an effect.
    pub(super) fn send_ping(
        &mut self,
        id: FileId,
        to: SocketAddr,
        mut message: Vec<u8>,
    ) -> SysResult<()> {
        let (from, to) = self.route(id, (to.ip(), 0).into())?;
        if message.len() < ICMP_HEADER_BYTES || message[0] != ECHO_REQUEST {
            return Ok(());
        }
        message[0] = 0;
        store_checksum(&mut message, 2);
        if let (SocketAddr::V4(from), SocketAddr::V4(to)) = (from, to)
            && self.socket_ref(id)?.icmp == Some(SOCK_RAW)
        {
            message.splice(..0, ip_header(*to.ip(), *from.ip(), message.len()));
        }
        if self.is_local(to.ip()) {
            self.deliver_udp(to, from, message);
        } else {
            self.queue_event(Event::Datagram {
                from: as_ipv4(from)?,
                to: as_ipv4(to)?,
                bytes: message,
            });
        }
        Ok(())
    }
}
