//! The IP network between hosts: addresses, TCP (start with `tcp.rs`) and UDP (`udp.rs`).
//!
//! This is a state machine without I/O. The caller reports what processes do with their sockets,
//! and calls [`Network::receive`] for a host when [`Network::next_at`] is due. The network also
//! models the hosts' kernels, so it keeps working while a process is paused.
//!
//! Each path (one direction between two hosts) has its own random stream, and each host numbers its
//! own connections. Traffic between two hosts therefore never changes what a third host observes.

mod connection;
mod gateway;
mod ipv6;
mod middlebox;
mod operations;
mod paths;
mod ports;
mod segment;
mod tcp;
#[cfg(test)]
mod tests;
mod timeouts;
mod transmission;
mod udp;

pub use connection::Flow;
pub use gateway::{GatewayInput, GatewayOutput};
pub use tcp::{HOSTS_MAX, is_incoming};

use paths::Paths;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::Ipv4Addr;
use timeouts::Timeouts;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_programs::{Control, Input};
use zabsim_types::Time;
use zabsim_types::machine::Impairment;

/// The index of a host. Servers come first, then the copies of programs.
pub type HostId = usize;

/// Something that the network passes to a host's processes.
#[derive(Debug, PartialEq)]
pub enum Delivery {
    /// An event on a TCP connection. The flow is `None` for a connection to a server's client port.
    Input(Input, Option<Flow>),
    /// A datagram, an ICMP error or a timeout.
    Control(Control),
}

/// One end of a TCP connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Socket {
    /// The connection's ID.
    connection: u64,
    /// 0 for the initiator, and 1 for the accepting end.
    side: usize,
}

impl Socket {
    /// Returns the other end of the connection.
    fn peer(self) -> Socket {
        Socket {
            side: 1 - self.side,
            ..self
        }
    }
}

/// An entry in a host's event queue.
enum QueuedEvent {
    /// The oldest segment that this socket sent arrives.
    Segment(Socket),
    /// This socket's timer expires.
    Timer(Socket),
    /// A datagram or an ICMP error from this host arrives.
    Packet(HostId, Control),
    /// Like `Packet`, but by IPv6 between dual-stack hosts.
    Ipv6Packet(HostId, Control),
}

/// The time of a queued event, and a sequence number that breaks ties.
type QueueKey = (Time, u64);

/// A host's network stack.
struct Interface {
    address: Ipv4Addr,
    state: State,
    /// The time of the latest power loss.
    powered_off_at: Time,
    /// The number of times that the address has changed.
    moves: u32,
    /// Whether the host learns from ARP that no machine has an address. `None` until it matters.
    uses_arp: Option<bool>,
    ports: ports::Ports,
    /// The numbers of the sockets that are about to connect by IPv6.
    connecting_by_ipv6: LookupSet<u32>,
    /// The pending inputs for the gateways of the host's connections, by socket number.
    gateway_inputs: VecDeque<(u32, GatewayInput)>,
    /// The open sockets, by the number that the host's processes use.
    sockets: BTreeMap<u32, Socket>,
    /// The number of connections that this host has initiated.
    opened: u64,
    /// The number of connections that this host has accepted.
    accepted: u32,
    /// The host's pending arrivals and timers, in time order.
    event_queue: BTreeMap<QueueKey, QueuedEvent>,
}

/// The state of a host, which determines how it responds to packets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// The machine is up and has a process.
    Running,
    /// The machine is up, but has no process.
    Idle,
    /// The machine has crashed and has not restarted.
    PoweredOff,
}

/// The network stacks of all hosts, and the paths and connections between them.
pub struct Network {
    interfaces: Vec<Interface>,
    /// The hosts with each address. Programs that share a machine are *neighbors*.
    by_address: Lookup<Ipv4Addr, Vec<HostId>>,
    paths: Paths,
    /// The TCP connections that have an open end, by ID.
    connections: Lookup<u64, connection::Connection>,
    /// The sockets that lack an acknowledgment.
    retransmitting: BTreeSet<Socket>,
    /// The sockets whose last window update was lost.
    lost_windows: BTreeSet<Socket>,
    /// Timeout options that a process set on a socket before connecting, by (host, socket number).
    /// They are applied when the socket connects.
    early_timeouts: Lookup<(HostId, u32), Timeouts>,
    /// The sockets whose next close sends a reset instead of a FIN, as (host, socket number).
    aborting: LookupSet<(HostId, u32)>,
    middleboxes: Vec<middlebox::Middlebox>,
    /// The client port of each server that programs reach through gateways.
    gateways: Vec<u16>,
    /// The number of hosts, from the first, whose mutual connections can break inside a segment.
    splitting_hosts: usize,
    /// The active datagram faults, as (injection ID, lost per 1,000, duplicated per 1,000).
    datagram_faults: Vec<(u32, u32, u32)>,
    /// Whether the datagrams and ICMP errors that are queued now use IPv6.
    is_sending_ipv6: bool,
    /// The sequence number in the latest [`QueueKey`].
    last_sequence: u64,
    /// The hosts whose event queues gained an entry since the last `take_changed`.
    changed: Vec<HostId>,
}

impl Network {
    /// Creates a network without hosts. `latency_us` is the range of one-way latencies.
    pub fn new(seed: u64, latency_us: (u64, u64)) -> Network {
        Network {
            interfaces: Vec::new(),
            by_address: Lookup::new(),
            paths: Paths::new(seed, latency_us),
            connections: Lookup::new(),
            retransmitting: BTreeSet::new(),
            lost_windows: BTreeSet::new(),
            early_timeouts: Lookup::new(),
            aborting: LookupSet::new(),
            middleboxes: Vec::new(),
            gateways: Vec::new(),
            splitting_hosts: 0,
            datagram_faults: Vec::new(),
            is_sending_ipv6: false,
            last_sequence: 0,
            changed: Vec::new(),
        }
    }

    /// Adds a host, which gets the next ID.
    pub fn add_host(&mut self, address: Ipv4Addr) {
        self.by_address
            .entry(address)
            .or_default()
            .push(self.interfaces.len());
        self.interfaces.push(Interface {
            address,
            state: State::Idle,
            powered_off_at: Time::ZERO,
            moves: 0,
            uses_arp: None,
            ports: ports::Ports::default(),
            connecting_by_ipv6: LookupSet::new(),
            gateway_inputs: VecDeque::new(),
            sockets: BTreeMap::new(),
            opened: 0,
            accepted: 0,
            event_queue: BTreeMap::new(),
        });
    }

    /// Returns the host's current address.
    #[inline]
    pub fn address(&self, host: HostId) -> Ipv4Addr {
        self.interfaces[host].address
    }

    /// Returns the first host that has `address`, if any.
    pub fn host_at(&self, address: Ipv4Addr) -> Option<HostId> {
        self.hosts_at(address).first().copied()
    }

    fn hosts_at(&self, address: Ipv4Addr) -> &[HostId] {
        self.by_address.get(&address).map_or(&[], Vec::as_slice)
    }

    fn has_neighbors(&self, host: HostId) -> bool {
        self.hosts_at(self.address(host)).len() > 1
    }

    /// Returns the host that had `address` before it moved, if there is one.
    pub fn former_host_at(&self, address: Ipv4Addr) -> Option<HostId> {
        let [net, moves, group, id] = address.octets();
        self.interfaces.iter().position(|interface| {
            let current = interface.address.octets();
            current == [net, current[1], group, id] && u32::from(moves) < interface.moves
        })
    }

    /// Moves a host and its neighbors to their next address, and returns them. For example,
    /// 10.1.0.3 follows 10.0.0.3.
    pub fn move_host(&mut self, host: HostId) -> Vec<HostId> {
        let [net, moves, group, id] = self.address(host).octets();
        let address = Ipv4Addr::new(net, moves % u8::MAX + 1, group, id);
        let moved = self
            .by_address
            .remove(&self.address(host))
            .unwrap_or_default();
        for host in &moved {
            let interface = &mut self.interfaces[*host];
            (interface.address, interface.moves) = (address, interface.moves + 1);
            interface.ports.clear_time_wait();
        }
        self.by_address.insert(address, moved.clone());
        moved
    }

    /// Records that a process starts on `host`. If the host had lost power, the next
    /// retransmissions of its peers cause resets.
    pub fn start(&mut self, now: Time, host: HostId) {
        if std::mem::replace(&mut self.interfaces[host].state, State::Running) == State::PoweredOff
        {
            self.resend_windows(now);
        }
    }

    /// Closes the sockets of a host whose processes have ended. If `loses_power` is set, its peers
    /// are not notified, and its most recently sent data may be lost.
    pub fn stop(&mut self, now: Time, host: HostId, loses_power: bool) {
        for (number, socket) in self.interfaces[host].sockets.clone() {
            match loses_power {
                true => self.close_silently(now, socket),
                false => self.close(now, host, number),
            }
        }
        if loses_power {
            // The kernel was still retransmitting for these sockets, which are already closed.
            for socket in self.retransmitting.clone() {
                if self.end(socket).host == host {
                    self.close_silently(now, socket);
                }
            }
            self.discard_gateways(host);
            self.interfaces[host].ports.clear_time_wait();
            self.interfaces[host].powered_off_at = now;
        }
        self.early_timeouts.retain(|(owner, _), _| *owner != host);
        self.aborting.retain(|(owner, _)| *owner != host);
        let interface = &mut self.interfaces[host];
        interface.ports.close_listeners();
        interface.connecting_by_ipv6.clear();
        interface.state = if loses_power {
            State::PoweredOff
        } else {
            State::Idle
        };
    }

    /// Applies a fault to the path from one host to another. The fault lasts until
    /// [`restore`](Self::restore) is called with the same `injection` ID.
    pub fn impair(&mut self, injection: u32, path: (HostId, HostId), impairment: Impairment) {
        self.paths.impair(injection, path, impairment);
    }

    /// Ends all effects of the fault with this injection ID.
    pub fn restore(&mut self, now: Time, injection: u32) {
        for sender in self.retransmitting.clone() {
            if self.paths.is_stalled_by(injection, self.path_of(sender)) {
                self.restart_backoff(now, sender);
            }
        }
        self.paths.restore(injection);
        self.datagram_faults.retain(|(by, ..)| *by != injection);
        self.remove_middleboxes(now, injection);
        self.resend_windows(now);
    }

    /// Returns the time of the host's next arrival or timer, if there is one.
    #[inline]
    pub fn next_at(&self, host: HostId) -> Option<Time> {
        self.interfaces[host]
            .event_queue
            .first_key_value()
            .map(|((at, _), _)| *at)
    }

    /// Takes the hosts for which [`next_at`](Self::next_at) may have become earlier.
    #[inline]
    pub fn take_changed(&mut self) -> Vec<HostId> {
        std::mem::take(&mut self.changed)
    }

    /// Returns the next delivery for `host` that is due at `now`, if any.
    pub fn receive(&mut self, now: Time, host: HostId) -> Option<Delivery> {
        loop {
            let first = self.interfaces[host].event_queue.first_entry();
            let delivery = match first.filter(|entry| entry.key().0 <= now)?.remove() {
                QueuedEvent::Segment(sender) => self.segment_arrives(now, sender),
                QueuedEvent::Timer(socket) => self.timer_expires(now, socket),
                QueuedEvent::Packet(sender, packet) => {
                    self.packet_arrives(now, (sender, host), packet)
                }
                QueuedEvent::Ipv6Packet(sender, packet) => {
                    self.ipv6_packet_arrives(now, (sender, host), packet)
                }
            };
            if delivery.is_some() {
                return delivery;
            }
        }
    }

    /// Adds an event to the queue of `host`, and returns the key with which to cancel it.
    fn schedule(&mut self, at: Time, host: HostId, due: QueuedEvent) -> QueueKey {
        let due = match due {
            QueuedEvent::Packet(sender, packet) if self.is_sending_ipv6 => {
                QueuedEvent::Ipv6Packet(sender, packet)
            }
            due => due,
        };
        self.last_sequence += 1;
        self.interfaces[host]
            .event_queue
            .insert((at, self.last_sequence), due);
        self.changed.push(host);
        (at, self.last_sequence)
    }

    /// Whether the path is open and the receiving host has power.
    pub fn is_reachable(&self, (from, to): (HostId, HostId)) -> bool {
        self.interfaces[to].state != State::PoweredOff && self.paths.is_open((from, to))
    }
}
