//! Handles TCP connections to other hosts, which the simulator carries. Each `on_*` method applies
//! one input from the simulator. Inputs for a connection that is already closed are ignored.

use super::address::Address;
use super::socket::{Packet, Peer, Socket, State};
use crate::preload::kernel::Kernel;
use crate::preload::prelude::*;
use std::net::{SocketAddr, SocketAddrV4};

impl Kernel {
    /// Returns the socket of a connection ID, or `None` if the connection is closed.
    fn connection(&mut self, connection: u32) -> Option<&mut Socket> {
        self.socket(*self.network.connections.get(&connection)?)
            .ok()
    }
}

impl Task {
    /// Assigns a connection ID to socket `id`, and asks the simulator to connect it to `to`.
    pub(super) fn connect_remote(
        mut self,
        id: FileId,
        from: SocketAddrV4,
        to: SocketAddrV4,
    ) -> SysResult<()> {
        self.network.last_connection += 1;
        let connection = self.network.last_connection;
        self.queue_output(Output::Connect {
            connection,
            from,
            to,
        });
        self.attach_connection(id, connection)
    }

    /// Associates socket `id` with a connection ID, and reports any non-default TCP timeouts.
    fn attach_connection(mut self, id: FileId, connection: u32) -> SysResult<()> {
        self.network.connections.insert(connection, id);
        let socket = self.socket(id)?;
        socket.peer = Peer::Remote(connection);
        let timeouts = socket.tcp_timeouts(connection);
        if timeouts != Socket::default().tcp_timeouts(connection) {
            self.queue_event(timeouts);
        }
        Ok(())
    }

    /// Queues a connection from another host for `accept`, or closes it if no listener has room.
    pub fn on_incoming(self, connection: u32, port: u16, from: SocketAddrV4) {
        if self
            .queue_incoming(connection, from.into(), (self.setup.address, port).into())
            .is_err()
        {
            self.queue_output(Output::Close { connection });
        }
    }

    /// Creates the socket for an incoming connection. Fails if no socket listens on `to`, or if the
    /// listener's backlog is full.
    fn queue_incoming(
        mut self,
        connection: u32,
        from: SocketAddr,
        to: SocketAddr,
    ) -> SysResult<()> {
        let listener = self
            .find_receiver(SOCK_STREAM, from, to)
            .ok_or(ECONNREFUSED)?;
        let socket = self.socket(listener)?;
        if socket.unaccepted.len() > socket.backlog {
            return Err(ECONNREFUSED);
        }
        let id = self.queue_connection(listener, Address::Inet(to))?;
        let socket = self.socket(id)?;
        (socket.state, socket.remote) = (State::Connected, Address::Inet(from));
        self.attach_connection(id, connection)
    }

    /// Completes an outgoing connection that the peer has accepted.
    pub fn on_accepted(mut self, connection: u32) {
        if let Some(socket) = self.connection(connection) {
            socket.state = State::Connected;
            socket.edges.wake_both();
        }
    }

    pub fn on_received(mut self, connection: u32, bytes: Vec<u8>) {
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
    pub fn on_ended(mut self, connection: u32) {
        if let Some(socket) = self.connection(connection) {
            socket.read_closed = true;
            socket.edges.read += 1;
        }
    }

    /// Reopens the send window after the peer has read `bytes`.
    pub fn on_taken(mut self, connection: u32, bytes: usize) {
        if let Some(socket) = self.connection(connection) {
            socket.in_flight = socket.in_flight.saturating_sub(bytes);
            socket.edges.write += 1;
        }
    }

    /// Ends a connection or connection attempt. The socket's next call fails with `error`.
    pub fn fail_connection(mut self, connection: u32, error: Errno) {
        if let Some(socket) = self.connection(connection) {
            socket.fail(error);
        }
        self.network.connections.remove(&connection);
    }
}
