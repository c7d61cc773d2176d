//! UDP between simulated hosts. Each datagram has its own latency, so datagrams can overtake each
//! other. Partitions drop them, and a fault can drop and duplicate them at random.

use super::{Delivery, HostId, Network, QueuedEvent, State};
use std::net::SocketAddrV4;
use zabsim_programs::Control;
use zabsim_types::Time;

/// The port to which the shim sends an ICMP echo.
const ECHO_PORT: u16 = 0;

impl Network {
    /// Starts a fault that drops and duplicates datagrams, until [`restore`](Self::restore) is
    /// called with the same `injection` ID. `lost` and `duplicated` are rates per 1,000 datagrams.
    pub fn disturb_datagrams(&mut self, injection: u32, lost: u32, duplicated: u32) {
        self.datagram_faults.push((injection, lost, duplicated));
    }

    /// Sends a datagram from `host`. It is dropped if no host has the address or the path is
    /// blocked.
    pub(super) fn send_datagram(
        &mut self,
        now: Time,
        host: HostId,
        source_port: u16,
        to: SocketAddrV4,
        bytes: Vec<u8>,
    ) {
        let from = SocketAddrV4::new(self.address(host), source_port);
        if to.port() == ECHO_PORT {
            return self.echo(now, host, (from, to), bytes);
        }
        for peer in self.hosts_at(*to.ip()).to_vec() {
            let copies = match from.ip() == to.ip() {
                true => usize::from(peer != host),
                false if self.paths.is_open((host, peer)) => self.sample_copies((host, peer)),
                false => 0,
            };
            for bytes in std::iter::repeat_n(bytes.clone(), copies) {
                let at = self.paths.arrival(now, (host, peer), bytes.len());
                self.schedule(
                    at,
                    peer,
                    QueuedEvent::Packet(host, Control::Datagram { from, to, bytes }),
                );
            }
        }
    }

    /// Returns a datagram to its sender `host`, if the machine at `to` can be reached and respond.
    fn echo(
        &mut self,
        now: Time,
        host: HostId,
        (from, to): (SocketAddrV4, SocketAddrV4),
        bytes: Vec<u8>,
    ) {
        if let Some(peer) = self.host_at(*to.ip())
            && self.is_reachable((host, peer))
        {
            let received_at = self.paths.arrival(now, (host, peer), bytes.len());
            let at = self.paths.arrival(received_at, (peer, host), bytes.len());
            let (from, to) = (to, from);
            let reply = Control::Datagram { from, to, bytes };
            self.schedule(at, host, QueuedEvent::Packet(peer, reply));
        }
    }

    /// Returns a response to a datagram that `host` sends at `now` to a service that is not a host.
    /// The response takes a round trip and `delay_us`. Both directions use the host's path to
    /// itself, which no other traffic uses.
    pub fn respond_to_datagram(
        &mut self,
        now: Time,
        delay_us: u64,
        host: HostId,
        (from, to): (SocketAddrV4, SocketAddrV4),
        bytes: Vec<u8>,
    ) {
        let path = (host, host);
        for bytes in std::iter::repeat_n(bytes, self.sample_copies(path)) {
            let served_at = self.paths.arrival(now, path, 0).plus(delay_us);
            let at = self.paths.arrival(served_at, path, bytes.len());
            let response = Control::Datagram { from, to, bytes };
            self.schedule(at, host, QueuedEvent::Packet(host, response));
        }
    }

    /// Samples how many copies of a datagram the active faults let through on `path`.
    fn sample_copies(&mut self, path: (HostId, HostId)) -> usize {
        let (stream, mut copies) = (self.paths.stream(path), 1);
        for &(_, lost, duplicated) in &self.datagram_faults {
            if stream.per_mille(lost) {
                return 0;
            }
            copies += usize::from(stream.per_mille(duplicated));
        }
        copies
    }

    /// Delivers a packet to a running host. A host without a process responds to a datagram with an
    /// ICMP "port unreachable" error.
    pub(super) fn packet_arrives(
        &mut self,
        now: Time,
        (sender, host): (HostId, HostId),
        packet: Control,
    ) -> Option<Delivery> {
        if !self.is_reachable((sender, host)) {
            return None;
        }
        if self.interfaces[host].state == State::Running {
            return Some(Delivery::Control(packet));
        }
        if let Control::Datagram { from, to, .. } = packet {
            self.reject_datagram(now, host, from, to);
        }
        None
    }

    /// Sends an ICMP "port unreachable" error for a datagram that `host` could not deliver.
    pub(super) fn reject_datagram(
        &mut self,
        now: Time,
        host: HostId,
        from: SocketAddrV4,
        to: SocketAddrV4,
    ) {
        // A neighbor may have received the datagram.
        if self.has_neighbors(host) {
            return;
        }
        for sender in self.hosts_at(*from.ip()).to_vec() {
            let at = self.paths.arrival(now, (host, sender), 0);
            let error = Control::PortUnreachable { from, to };
            self.schedule(at, sender, QueuedEvent::Packet(host, error));
        }
    }
}
