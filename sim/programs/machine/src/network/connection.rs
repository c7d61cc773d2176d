//! The state of TCP connections, which the other files of this directory change.

use super::ports::Binding;
use super::segment::{Route, Segment};
use super::timeouts::Timers;
use super::{HostId, Network, Socket};
use std::collections::VecDeque;
use zabsim_types::Time;

/// A connection as seen from one of its ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Flow {
    /// The connection's ID, which is the same at both ends.
    pub id: u64,
    /// The host at the other end.
    pub peer: HostId,
    /// The port of the accepting end.
    pub port: u16,
}

/// The state of a connection.
pub(super) struct Connection {
    pub(super) route: Route,
    /// The port of the initiator.
    pub(super) source_port: u16,
    /// The port of the accepting end.
    pub(super) port: u16,
    pub(super) is_ipv6: bool,
    /// The time of the last packet in either direction.
    pub(super) last_packet: Time,
    /// `Some` once a middlebox has dropped the connection. The value is whether the middlebox
    /// responds to later packets with a reset.
    pub(super) dropped_with_resets: Option<bool>,
    /// The initiator's end and the accepting end, in that order.
    pub(super) ends: [End; 2],
}

/// The state of one end of a connection.
#[derive(Default)]
pub(super) struct End {
    pub(super) host: HostId,
    /// The host's number of address changes when the connection began. After another change, no
    /// packet reaches this end.
    pub(super) moves: u32,
    /// The socket's number on its host. `None` before it is accepted and after it is closed.
    pub(super) number: Option<u32>,
    pub(super) is_established: bool,
    /// Whether the kernel has discarded this end, so that it retransmits nothing.
    pub(super) is_discarded: bool,
    /// Whether a half-open fault drops what this end sends, like a middlebox that has lost its
    /// state for the connection.
    pub(super) is_blackholed: bool,
    pub(super) timers: Timers,
    /// For an accepted end, the binding that it inherited from its listener.
    pub(super) binding: Option<Binding>,
    pub(super) has_sent_fin: bool,
    pub(super) has_received_fin: bool,
    /// Whether this end sent its FIN before it received one, which leads to `TIME_WAIT`.
    pub(super) has_closed_first: bool,
    /// The time at which the socket was closed, if it was.
    pub(super) closed_at: Time,
    pub(super) has_sent_reset: bool,
    /// Whether this end has responded to a segment with a reset.
    pub(super) has_rejected: bool,
    /// The undelivered segments from this end, each with its earliest arrival time.
    pub(super) sent: VecDeque<(Time, Segment)>,
    /// Whether an event is queued for the oldest segment in `sent`.
    pub(super) is_scheduled: bool,
    /// Bytes of data that were sent since `sent` was last empty.
    pub(super) burst: usize,
    /// Bytes that were delivered here and are not known to have been read.
    pub(super) unread: usize,
    /// Bytes that were read here since the last window update that was not lost.
    pub(super) read: u32,
    /// Bytes that were sent from here and still occupy the window.
    pub(super) in_window: usize,
}

impl Network {
    /// Returns the connection of the socket `number`, or `None` if the socket is not open.
    pub fn flow(&self, host: HostId, number: u32) -> Option<Flow> {
        self.socket(host, number).map(|socket| self.flow_of(socket))
    }

    pub(super) fn socket(&self, host: HostId, number: u32) -> Option<Socket> {
        self.interfaces[host].sockets.get(&number).copied()
    }

    pub(super) fn connection(&mut self, socket: Socket) -> &mut Connection {
        let connection = self.connections.get_mut(&socket.connection);
        connection.expect("the connection has an open end")
    }

    pub(super) fn end(&mut self, socket: Socket) -> &mut End {
        &mut self.connection(socket).ends[socket.side]
    }

    pub(super) fn route_of(&self, socket: Socket) -> Route {
        self.connections[&socket.connection].route
    }

    /// Returns the connection as seen from `socket`.
    pub(super) fn flow_of(&self, socket: Socket) -> Flow {
        Flow {
            id: socket.connection,
            peer: self.path_of(socket).1,
            port: self.connections[&socket.connection].port,
        }
    }

    /// Like `flow_of`, but returns `None` unless the connection leads directly to a host.
    pub(super) fn direct_flow(&self, socket: Socket) -> Option<Flow> {
        (self.route_of(socket) == Route::Direct).then(|| self.flow_of(socket))
    }

    /// Returns the host of `sender` and the host of its peer.
    pub(super) fn path_of(&self, sender: Socket) -> (HostId, HostId) {
        let ends = &self.connections[&sender.connection].ends;
        (ends[sender.side].host, ends[sender.peer().side].host)
    }

    /// Returns the host whose event queue holds the arrivals and timers of `socket`.
    pub(super) fn queue_of(&self, socket: Socket) -> HostId {
        let connection = &self.connections[&socket.connection];
        match connection.route {
            Route::Direct => connection.ends[socket.side].host,
            Route::Gateway | Route::Nowhere => connection.ends[0].host,
        }
    }
}
