//! The state of a host's TCP ports: listeners with their backlogs, and `TIME_WAIT`.
//!
//! The shim enforces `TIME_WAIT` while its processes run. The network records it too, because it
//! outlasts the processes. Only a power loss or a new address ends it early.

use super::segment::Segment;
use super::{Delivery, HostId, Network, Socket};
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr, SocketAddrV4, SocketAddrV6};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_programs::{Control, Event, Input, TIME_WAIT_NS, ipv6_address};
use zabsim_types::Time;

/// The local address of a socket.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Binding {
    address: SocketAddr,
    /// Whether the socket has `SO_REUSEADDR` or `SO_REUSEPORT`.
    is_reusable: bool,
}

/// The connections to one port that wait for `accept`.
struct Backlog {
    length: u32,
    capacity: u32,
    /// Whether the listener has `SO_REUSEADDR` or `SO_REUSEPORT`.
    is_reusable: bool,
}

/// The TCP ports of one host.
#[derive(Default)]
pub(super) struct Ports {
    /// The ports on which the host listens, by any version of IP.
    listening: LookupSet<u16>,
    /// The last time at which the host began to listen on each port.
    opened_at: Lookup<u16, Time>,
    /// The backlogs, by port and by whether they are for IPv6.
    backlogs: Lookup<(u16, bool), Backlog>,
    /// The sockets in `TIME_WAIT`, oldest first. Each has the end of that state, and its connection
    /// ID unless the connection was within the host.
    time_wait: VecDeque<(Time, Binding, Option<u64>)>,
}

impl Ports {
    pub(super) fn close_listeners(&mut self) {
        self.listening.clear();
        self.backlogs.clear();
    }

    pub(super) fn clear_time_wait(&mut self) {
        self.time_wait.clear();
    }

    fn add_time_wait(&mut self, now: Time, binding: Binding, connection: Option<u64>) {
        while self.time_wait.front().is_some_and(|(end, ..)| *end <= now) {
            self.time_wait.pop_front();
        }
        let end = now.plus(TIME_WAIT_NS / 1_000);
        self.time_wait.push_back((end, binding, connection));
    }
}

impl Network {
    pub(super) fn listen(&mut self, host: HostId, port: u16) {
        self.interfaces[host].ports.listening.insert(port);
    }

    pub(super) fn unlisten(&mut self, host: HostId, port: u16) {
        self.interfaces[host].ports.listening.remove(&port);
    }

    /// Whether a process on `host` listens on this TCP port.
    pub fn is_listening(&self, host: HostId, port: u16) -> bool {
        self.interfaces[host].ports.listening.contains(&port)
    }

    /// Returns the neighbor of `host` that listens on `port`, if any.
    pub fn neighbor_on(&self, host: HostId, port: u16) -> Option<HostId> {
        let mut hosts = self.hosts_at(self.address(host)).iter().copied();
        hosts.find(|it| *it != host && self.is_listening(*it, port))
    }

    /// Returns the host that receives a connection from `sender`. Among neighbors, that is the one
    /// that listens on the port, or has last listened on it.
    pub(super) fn listener_at(&self, sender: HostId, to: SocketAddrV4) -> Option<HostId> {
        let hosts = self.hosts_at(*to.ip()).iter().copied();
        hosts.max_by_key(|host| {
            (
                *host != sender,
                self.interfaces[*host].ports.opened_at.get(&to.port()),
            )
        })
    }

    /// Applies an event of the processes on `host` that concerns its ports or IPv6. Ignores other
    /// events.
    pub fn apply_socket_event(&mut self, now: Time, host: HostId, event: &Event) {
        let ports = &mut self.interfaces[host].ports;
        match *event {
            Event::Backlog {
                port,
                is_ipv6,
                capacity: 0,
                ..
            } => _ = ports.backlogs.remove(&(port, is_ipv6)),
            Event::Backlog {
                port,
                is_ipv6,
                capacity,
                is_reusable,
            } => {
                let length = ports.backlogs.get(&(port, is_ipv6)).map(|it| it.length);
                let backlog = Backlog {
                    length: length.unwrap_or(0),
                    capacity,
                    is_reusable,
                };
                ports.opened_at.insert(port, now);
                ports.backlogs.insert((port, is_ipv6), backlog);
            }
            Event::Dequeued { port, is_ipv6 } => {
                if let Some(backlog) = ports.backlogs.get_mut(&(port, is_ipv6)) {
                    backlog.length = backlog.length.saturating_sub(1);
                }
            }
            Event::TimeWait {
                address,
                is_reusable,
            } => {
                let binding = Binding {
                    address,
                    is_reusable,
                };
                ports.add_time_wait(now, binding, None);
            }
            _ => self.apply_ipv6_event(now, host, event),
        }
    }

    /// Returns the backlog that would hold the connection of `socket`, or `None` if no socket
    /// listens on its destination.
    fn backlog(&mut self, socket: Socket) -> Option<&mut Backlog> {
        let connection = self.connections.get(&socket.connection)?;
        let [sender, host] = [0, 1].map(|side| connection.ends[side].host);
        // A socket on loopback has a backlog only for neighbors.
        if self.has_neighbors(host)
            && self.address(sender) != self.address(host)
            && !self.is_listening(host, connection.port)
        {
            return None;
        }
        let ports = &mut self.interfaces[host].ports;
        ports
            .backlogs
            .get_mut(&(connection.port, connection.is_ipv6))
    }

    /// Whether the destination drops the SYN of `initiator` because its backlog is full.
    pub(super) fn is_backlog_full(&mut self, initiator: Socket) -> bool {
        !self.is_gateway(initiator.peer())
            && (self.backlog(initiator)).is_some_and(|it| it.length >= it.capacity)
    }

    /// Accepts or refuses the connection whose SYN has arrived at `socket`.
    pub(super) fn handle_syn(&mut self, now: Time, socket: Socket) -> Option<Delivery> {
        let is_new = !self.end(socket).is_established;
        if is_new && self.paths.rejection(self.path_of(socket.peer())).is_some() {
            self.reject(now, socket);
            return None;
        }
        if is_new && self.is_gateway(socket) {
            self.enter_gateway(socket);
            return None;
        }
        let (host, peer) = self.path_of(socket);
        let (own, other) = (self.address(host), self.address(peer));
        let Some(backlog) = self.backlog(socket).filter(|_| is_new) else {
            self.reject(now, socket);
            return None;
        };
        // The shim does not limit or report local connections.
        backlog.length += u32::from(own != other);
        let is_reusable = backlog.is_reusable;
        let flow = self.flow_of(socket);
        let (connection, port) = (self.next_incoming(host), flow.port);
        self.interfaces[host].sockets.insert(connection, socket);
        let state = self.connection(socket);
        let (ip, delivery): (IpAddr, _) = if state.is_ipv6 {
            let from = SocketAddrV6::new(ipv6_address(other), state.source_port, 0, 0);
            let incoming = Control::Ipv6Incoming {
                connection,
                port,
                from,
            };
            (ipv6_address(own).into(), Delivery::Control(incoming))
        } else {
            let from = SocketAddrV4::new(other, state.source_port);
            let incoming = Input::Incoming {
                connection,
                port,
                from,
            };
            (own.into(), Delivery::Input(incoming, Some(flow)))
        };
        let end = self.end(socket);
        (end.number, end.is_established) = (Some(connection), true);
        end.binding = Some(Binding {
            address: SocketAddr::new(ip, port),
            is_reusable,
        });
        self.transmit(now, socket, Segment::SynAck);
        Some(delivery)
    }

    /// Puts an accepted socket that is being closed into `TIME_WAIT`, if it sent the first FIN.
    pub(super) fn begin_time_wait(&mut self, now: Time, socket: Socket) {
        let end = self.end(socket);
        if let (host, Some(binding), true) = (end.host, end.binding, end.has_closed_first) {
            let ports = &mut self.interfaces[host].ports;
            ports.add_time_wait(now, binding, Some(socket.connection));
        }
    }

    /// Ends the `TIME_WAIT` of a closed socket whose connection is reset.
    pub(super) fn end_time_wait(&mut self, socket: Socket) {
        let end = self.end(socket);
        if end.binding.is_some() && std::mem::take(&mut end.has_closed_first) {
            let host = end.host;
            let all = &mut self.interfaces[host].ports.time_wait;
            if let Some(index) = (all.iter()).rposition(|(.., id)| *id == Some(socket.connection)) {
                all.remove(index);
            }
        }
    }

    /// Returns the messages that pass the host's sockets in `TIME_WAIT` to a process that starts at
    /// `now`.
    pub fn time_wait_controls(&self, now: Time, host: HostId) -> Vec<Control> {
        let mut seen = LookupSet::new();
        let newest_first = self.interfaces[host].ports.time_wait.iter().rev();
        newest_first
            .take_while(|(end, ..)| *end > now)
            .filter(|(_, binding, _)| seen.insert(*binding))
            .map(|(end, binding, _)| Control::TimeWait {
                address: binding.address,
                is_reusable: binding.is_reusable,
                remaining_ns: end.since(now) * 1_000,
            })
            .collect()
    }
}
