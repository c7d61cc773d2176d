//! Handles TCP connections to other hosts, which the simulator carries. Each `on_*` method applies
//! one input from the simulator. Inputs for a connection that is already closed are ignored.

use super::address::as_ipv4;
use crate::preload::kernel::Kernel;
use crate::preload::kernel::net::socket::{Address, Packet, Peer, Socket, State};
use crate::preload::prelude::*;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

impl Kernel {
    /// Returns the socket of a connection ID, or `None` if the connection is closed.
    fn connection(&mut self, connection: u32) -> Option<&mut Socket> {
        self.socket(*self.network.connections.get(&connection)?)
            .ok()
    }
}

impl Task {
    /// Returns the address by which the simulator carries local traffic between neighbors.
    pub(super) fn own_address(&self, port: u16) -> SocketAddr {
        (self.setup.ip_family.first_address(self.setup.address), port).into()
    }

    /// If traffic is from a neighbor and a socket of this `kind` would receive it on loopback,
    /// returns its addresses there. Otherwise returns them unchanged.
    pub(super) fn via_loopback(
        &self,
        kind: usize,
        from: SocketAddr,
        to: SocketAddr,
    ) -> (SocketAddr, SocketAddr) {
        let is_from_neighbor = self.setup.has_neighbors && from == self.own_address(from.port());
        let ips = [
            IpAddr::from(Ipv4Addr::LOCALHOST),
            Ipv6Addr::LOCALHOST.into(),
        ];
        let mut pairs = ips
            .into_iter()
            .map(|ip| ((ip, from.port()).into(), (ip, to.port()).into()));
        let found = pairs
            .find(|&(from, to)| is_from_neighbor && self.find_receiver(kind, from, to).is_some());
        found.unwrap_or((from, to))
    }

    /// Assigns a connection ID to socket `id`, and asks the simulator to connect it to `to`.
    pub(super) fn connect_remote(
        &mut self,
        id: FileId,
        from: SocketAddr,
        to: SocketAddr,
    ) -> SysResult<()> {
        self.network.last_connection += 1;
        let connection = self.network.last_connection;
        if to.is_ipv6() {
            self.queue_event(Event::UsesIpv6 { connection });
        }
        self.queue_output(Output::Connect {
            connection,
            from: as_ipv4(from)?,
            to: as_ipv4(to)?,
        });
        self.attach_connection(id, connection)
    }

    /// Associates socket `id` with a connection ID, and reports any non-default TCP timeouts.
    fn attach_connection(&mut self, id: FileId, connection: u32) -> SysResult<()> {
        self.network.connections.insert(connection, id);
        let socket = self.socket(id)?;
        socket.peer = Peer::Remote(connection);
        let timeouts = socket.tcp_timeouts(connection);
        if timeouts != Socket::default().tcp_timeouts(connection) {
            self.queue_event(timeouts);
        }
        Ok(())
    }

    /// Reports the total backlog on the public addresses of `changed`, which has just started or
    /// stopped listening.
    pub(super) fn report_backlogs(&mut self, changed: &Socket) {
        let Some(port) = changed.local.inet().map(|local| local.port()) else {
            return;
        };
        for address in self.public_ips().map(|ip| SocketAddr::new(ip, port)) {
            let is_reached = |it: &Socket| {
                it.is_bound_to(address)
                    || self.setup.has_neighbors
                        && it.local.inet().is_some_and(|it| it.port() == port)
            };
            if !is_reached(changed) {
                continue;
            }
            let listeners = self
                .sockets()
                .filter(|(_, it)| it.state == State::Listening && is_reached(it));
            // Linux queues one connection more than `listen` requests.
            let capacity = listeners.map(|(_, it)| it.backlog + 1).sum();
            self.queue_event(Event::Backlog {
                port,
                is_ipv6: address.is_ipv6(),
                capacity,
                is_reusable: changed.is_reusable(),
            });
        }
    }

    /// Reports that socket `id` has left its listener's queue, if it came from another host.
    pub(super) fn report_dequeued(&mut self, id: FileId) {
        if let Ok(socket) = self.socket_ref(id)
            && let (Some(local), Some(remote)) = (socket.local.inet(), socket.remote.inet())
            && !self.is_local(remote.ip())
        {
            let (port, is_ipv6) = (local.port(), local.is_ipv6());
            self.queue_event(Event::Dequeued { port, is_ipv6 });
        }
    }

    /// Reports that socket `id` has no unread data, if that is so and it leads to another host. The
    /// simulator needs this to choose between a FIN and a reset when it kills the program.
    pub(super) fn report_if_drained(&mut self, id: FileId) {
        if self.setup.has_simulator
            && let Ok(socket) = self.socket_ref(id)
            && let Peer::Remote(connection) = socket.peer
            && socket.queue.is_empty()
        {
            self.queue_event(Event::Drained { connection });
        }
    }

    /// Queues a connection from another host for `accept`, or resets it if no socket listens.
    pub fn on_incoming(&mut self, connection: u32, port: u16, from: SocketAddr) {
        let own = self
            .public_ips()
            .find(|own| own.is_ipv4() == from.is_ipv4());
        if own.is_none_or(|own| {
            self.queue_incoming(connection, from, (own, port).into())
                .is_err()
        }) {
            self.queue_event(Event::Aborted { connection });
            self.queue_output(Output::Close { connection });
        }
    }

    /// Creates the socket for an incoming connection. Fails if no socket listens on `to`.
    fn queue_incoming(
        &mut self,
        connection: u32,
        from: SocketAddr,
        to: SocketAddr,
    ) -> SysResult<()> {
        let (from, to) = self.via_loopback(SOCK_STREAM, from, to);
        let listener = self
            .find_receiver(SOCK_STREAM, from, to)
            .ok_or(ECONNREFUSED)?;
        let id = self.queue_connection(listener, Address::Inet(to))?;
        let socket = self.socket(id)?;
        (socket.state, socket.remote) = (State::Connected, Address::Inet(from));
        self.attach_connection(id, connection)
    }

    /// Completes an outgoing connection that the peer has accepted.
    pub fn on_accepted(&mut self, connection: u32) {
        if let Some(socket) = self.connection(connection) {
            socket.state = State::Connected;
            socket.edges.wake_both();
        }
    }

    pub fn on_received(&mut self, connection: u32, bytes: Vec<u8>) {
        if let Some(socket) = self.connection(connection)
            && !bytes.is_empty()
        {
            socket.enqueue(Packet {
                bytes,
                ..Packet::default()
            });
        }
    }

    /// Handles the peer's shutdown of its sending side.
    pub fn on_ended(&mut self, connection: u32) {
        if let Some(socket) = self.connection(connection) {
            socket.read_closed = true;
            socket.edges.read += 1;
        }
    }

    /// Reopens the send window after the peer has read `bytes`.
    pub fn on_taken(&mut self, connection: u32, bytes: usize) {
        if let Some(socket) = self.connection(connection) {
            socket.in_flight = socket.in_flight.saturating_sub(bytes);
            socket.edges.write += 1;
        }
    }

    /// Resets the connection of a socket that is about to send, if a fault waits for that.
    pub(super) fn inject_send_error(&mut self, id: FileId) -> SysResult<()> {
        let socket = self.socket_ref(id)?;
        if let (Peer::Remote(connection), State::Connected) = (socket.peer, socket.state)
            && std::mem::take(&mut self.network.fails_next_send)
        {
            self.fail_connection(connection, ECONNRESET);
            self.queue_event(Event::Aborted { connection });
            self.queue_output(Output::Close { connection });
        }
        Ok(())
    }

    /// Ends a connection or connection attempt. The socket's next call fails with `error`.
    pub fn fail_connection(&mut self, connection: u32, error: Errno) {
        if let Some(socket) = self.connection(connection) {
            // Linux reports a reset that follows the peer's FIN as a broken pipe.
            let is_broken_pipe = error == ECONNRESET && socket.read_closed && !socket.write_closed;
            socket.fail(if is_broken_pipe { EPIPE } else { error });
        }
        self.network.connections.remove(&connection);
    }
}
