//! Sends and delivers UDP and Unix datagrams. The simulator carries UDP datagrams to other hosts,
//! and all other datagrams go directly into the receiver's queue.

use super::address::as_ipv4;
use crate::preload::kernel::net::socket::{Address, Packet, Peer, State};
use crate::preload::prelude::*;
use crate::preload::sys::user::Buffers;
use crate::protocol::WINDOW;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

/// The largest UDP payload in bytes: 65,535 minus the IPv4 and UDP headers.
const MAX_UDP_PAYLOAD: usize = 65507;

impl Task {
    /// Sets the default destination of a datagram socket. `Address::Unnamed` disconnects the
    /// socket.
    pub(super) fn connect_datagram(&mut self, id: FileId, mut to: Address) -> SysResult {
        let mut peer = Peer::None;
        match &mut to {
            Address::Inet(remote) => {
                let (source, target) = self.route(id, *remote)?;
                (self.socket(id)?.local, *remote) = (Address::Inet(source), target);
            }
            Address::Unix(name) => peer = Peer::Local(self.find_unix(SOCK_DGRAM, name)?),
            _ => {}
        }
        let socket = self.socket(id)?;
        socket.state = if to == Address::Unnamed {
            State::Idle
        } else {
            State::Connected
        };
        (socket.remote, socket.peer) = (to, peer);
        Ok(0)
    }

    /// Sends one datagram without blocking. `packet` supplies the destination and metadata. If a
    /// Unix datagram is queued, its passed files are moved out of `packet`.
    pub(super) fn send_datagram(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        packet: &mut Packet,
    ) -> SysResult {
        let socket = self.socket(id)?;
        let limit = if socket.domain == AF_UNIX {
            socket.send_buffer.unwrap_or(WINDOW)
        } else {
            MAX_UDP_PAYLOAD
        };
        if buffers.length > limit {
            return Err(EMSGSIZE);
        }
        let bytes = buffers.gather(0, limit)?;
        let receiver = match (socket.domain, &packet.to, socket.peer) {
            (AF_NETLINK, ..) => return self.netlink_request(id, &bytes),
            (AF_UNIX, Address::Unix(name), _) if socket.kind == SOCK_DGRAM => {
                self.find_unix(SOCK_DGRAM, name)?
            }
            (AF_UNIX, _, Peer::Local(peer)) => peer,
            (AF_UNIX, ..) => return Err(ENOTCONN),
            (_, to, _) => {
                let to = to.inet().or(socket.remote.inet()).ok_or(EDESTADDRREQ)?;
                let sent = match socket.icmp {
                    Some(_) => self.send_ping(id, to, bytes),
                    None => self.send_udp(id, to, bytes),
                };
                return sent.and(Ok(buffers.length));
            }
        };
        let is_peer = self.socket(id)?.peer == Peer::Local(receiver);
        let receiver = self.socket(receiver).or(Err(ECONNREFUSED))?;
        if receiver.used_space() >= limit {
            // A sender's readiness depends only on the queue of its connected peer, so the sender
            // cannot wait for room in any other socket's queue.
            return Err(if is_peer { EAGAIN } else { ENOBUFS });
        }
        receiver.enqueue(Packet {
            bytes,
            ..std::mem::take(packet)
        });
        Ok(buffers.length)
    }

    /// Sends a UDP datagram from socket `id` to another host, the built-in DNS server or a socket
    /// of this host.
    fn send_udp(&mut self, id: FileId, to: SocketAddr, bytes: Vec<u8>) -> SysResult<()> {
        if to.ip() == Ipv4Addr::BROADCAST
            && self
                .socket_ref(id)?
                .integer_option(SOL_SOCKET, SO_BROADCAST)
                == 0
        {
            return Err(EACCES);
        }
        if to.ip().to_canonical().is_multicast() {
            return self.unsupported("sendto for multicast", ENETUNREACH);
        }
        match self.route(id, to)? {
            (from, to) if !self.is_local(to.ip()) => {
                let is_second_version = to.is_ipv6() && self.setup.ip_family.has_ipv4();
                let (from, to) = (as_ipv4(from)?, as_ipv4(to)?);
                self.queue_event(match is_second_version {
                    true => Event::Ipv6Datagram { from, to, bytes },
                    false => Event::Datagram { from, to, bytes },
                })
            }
            (from, to) if to == self.dns_server() => {
                if let Some(response) = self.dns_response(&bytes) {
                    self.deliver_udp(to, from, response);
                }
            }
            (from, to)
                if self.setup.has_neighbors
                    && self.find_receiver(SOCK_DGRAM, from, to).is_none() =>
            {
                let [from, to] =
                    [from, to].map(|it| SocketAddrV4::new(self.setup.address, it.port()));
                self.queue_event(Event::Datagram { from, to, bytes });
            }
            (from, to) => {
                if !self.deliver_udp(from, to, bytes) {
                    self.port_unreachable(from, to);
                }
            }
        }
        Ok(())
    }

    /// Delivers a UDP datagram to a socket of this host. Returns `false` if the port is closed. A
    /// full socket drops the datagram silently.
    pub fn deliver_udp(&mut self, from: SocketAddr, to: SocketAddr, bytes: Vec<u8>) -> bool {
        let (from, to) = self.via_loopback(SOCK_DGRAM, from, to);
        let Some(Ok(socket)) = self
            .find_receiver(SOCK_DGRAM, from, to)
            .map(|id| self.socket(id))
        else {
            return false;
        };
        if socket.used_space() < socket.receive_buffer.unwrap_or(WINDOW) {
            socket.enqueue(Packet {
                bytes,
                from: Address::Inet(from),
                to: Address::Inet(to),
                ..Packet::default()
            });
        }
        true
    }

    /// Handles a datagram from `from` that reached the closed port `to`. If the sending socket is
    /// connected, its next call fails with `ECONNREFUSED`.
    pub fn port_unreachable(&mut self, from: SocketAddr, to: SocketAddr) {
        if let Some(id) = self.find_receiver(SOCK_DGRAM, to, from)
            && let Ok(socket) = self.socket(id)
            && socket.state == State::Connected
        {
            socket.error = Some(ECONNREFUSED);
            socket.edges.wake_both();
        }
    }
}
