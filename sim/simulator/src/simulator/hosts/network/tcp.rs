//! TCP between simulated hosts, modeled at the level that applications can observe.
//!
//! Each direction of a connection delivers a prefix of what was sent, in order. A partition or a
//! powered-off receiver stalls a direction, as retransmission would, until the fault ends or the
//! sender times out. A sender blocks once [`WINDOW`] bytes are unread. FIN closes one direction,
//! and a segment for a closed socket causes a reset.

use super::timeouts::Timers;
use super::{Delivery, HostId, Network, QueuedEvent, Socket};
use std::collections::VecDeque;
use std::net::SocketAddrV4;
use zabsim_programs::{Input, WINDOW};
use zabsim_types::Time;

/// The first socket number of accepted connections. A process chooses lower numbers for the
/// connections that it opens.
const FIRST_INCOMING_SOCKET: u32 = 1 << 31;

/// The number of low bits in a connection's ID that hold the initiator's host ID.
const HOST_BITS: u32 = 10;
const _: () = assert!(
    crate::spec::limits::PROCESSES_MAX + crate::faults::SERVERS_MAX as usize <= 1 << HOST_BITS
);

/// A receiver reopens the window in steps of at least this many bytes.
const WINDOW_UPDATE_BYTES: u32 = WINDOW as u32 / 4;

/// The time after which connecting to an unassigned address fails, in microseconds.
const NO_ROUTE_US: u64 = 2_000;

/// Whether the socket with this number belongs to an accepted connection, as opposed to one that
/// the host initiated.
pub(crate) fn is_incoming(number: u32) -> bool {
    number >= FIRST_INCOMING_SOCKET
}

/// A connection as seen from one of its ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Flow {
    /// The connection's ID, which is the same at both ends.
    pub(crate) id: u64,
    pub(crate) peer: HostId,
    /// The port of the accepting end.
    pub(crate) port: u16,
}

/// A unit of transmission on a connection.
enum Segment {
    /// A connection request from this source address.
    Syn(SocketAddrV4),
    SynAck,
    Data(Vec<u8>),
    /// A window update: the sender's application has read this many more bytes.
    Window(u32),
    Fin,
    Reset,
}

/// The state of a connection.
pub(super) struct Connection {
    /// The port of the accepting end.
    port: u16,
    /// The initiator's end and the accepting end, in that order.
    ends: [End; 2],
}

/// The state of one end of a connection.
#[derive(Default)]
pub(super) struct End {
    pub(super) host: HostId,
    /// The socket's number on its host. `None` before it is accepted and after it is closed.
    pub(super) number: Option<u32>,
    pub(super) is_established: bool,
    /// Whether a half-open fault drops what this end sends, like a middlebox that has lost its
    /// state for the connection.
    pub(super) is_blackholed: bool,
    pub(super) timers: Timers,
    has_sent_fin: bool,
    has_sent_reset: bool,
    /// The segments in flight from this end, each with its earliest arrival time.
    sent: VecDeque<(Time, Segment)>,
    /// Whether the oldest segment in `sent` is scheduled to arrive or is stalled.
    is_sending: bool,
    /// Bytes that were delivered here and are not known to have been read.
    unread: usize,
    /// Bytes that were read here since the last window update.
    read: u32,
    /// Bytes that were sent from here and still occupy the window.
    in_window: usize,
}

impl Network {
    pub(crate) fn listen(&mut self, host: HostId, port: u16) {
        self.interfaces[host].listeners.insert(port);
    }

    pub(crate) fn unlisten(&mut self, host: HostId, port: u16) {
        self.interfaces[host].listeners.remove(&port);
    }

    pub(crate) fn is_listening(&self, host: HostId, port: u16) -> bool {
        self.interfaces[host].listeners.contains(&port)
    }

    /// Allocates the socket number for a connection that `host` accepts.
    pub(crate) fn next_incoming(&mut self, host: HostId) -> u32 {
        let accepted = &mut self.interfaces[host].accepted;
        *accepted += 1;
        FIRST_INCOMING_SOCKET + (*accepted - 1)
    }

    /// Starts a connection attempt from the socket `number`, which is bound to `source_port`.
    pub(crate) fn connect(
        &mut self,
        now: Time,
        host: HostId,
        number: u32,
        source_port: u16,
        to: SocketAddrV4,
    ) {
        let Some(peer) = self.host_at(*to.ip()) else {
            self.schedule(now.plus(NO_ROUTE_US), host, QueuedEvent::NoRoute(number));
            return;
        };
        let interface = &mut self.interfaces[host];
        interface.opened += 1;
        let socket = Socket {
            connection: interface.opened << HOST_BITS | host as u64,
            side: 0,
        };
        interface.sockets.insert(number, socket);
        let from = SocketAddrV4::new(interface.address, source_port);
        let ends = [(host, Some(number)), (peer, None)].map(|(host, number)| End {
            host,
            number,
            ..End::default()
        });
        self.connections.insert(
            socket.connection,
            Connection {
                port: to.port(),
                ends,
            },
        );
        self.end(socket).timers.last_received = now;
        self.arm_timer(now, socket);
        self.transmit(now, socket, Segment::Syn(from));
    }

    /// Returns the connection of the socket `number`, or `None` if the socket is not open.
    pub(crate) fn flow(&self, host: HostId, number: u32) -> Option<Flow> {
        self.socket(host, number).map(|socket| self.flow_of(socket))
    }

    /// Sends data. Like the other socket operations, this does nothing if the network has already
    /// reset the socket.
    pub(crate) fn send(&mut self, now: Time, host: HostId, number: u32, bytes: Vec<u8>) {
        if let Some(socket) = self.socket(host, number) {
            self.end(socket).in_window += bytes.len();
            self.transmit(now, socket, Segment::Data(bytes));
        }
    }

    /// Records that the application read `bytes` bytes.
    pub(crate) fn consume(&mut self, now: Time, host: HostId, number: u32, bytes: u32) {
        let Some(socket) = self.socket(host, number) else {
            return;
        };
        let end = self.end(socket);
        end.unread = end.unread.saturating_sub(bytes as usize);
        end.read += bytes;
        if end.read >= WINDOW_UPDATE_BYTES {
            let update = Segment::Window(std::mem::take(&mut end.read));
            self.transmit(now, socket, update);
        }
    }

    /// Closes the sending direction.
    pub(crate) fn shut_down(&mut self, now: Time, host: HostId, number: u32) {
        if let Some(socket) = self.socket(host, number)
            && !std::mem::replace(&mut self.end(socket).has_sent_fin, true)
        {
            self.transmit(now, socket, Segment::Fin);
        }
    }

    /// Closes a socket. Data that it sent is still delivered.
    pub(crate) fn close(&mut self, now: Time, host: HostId, number: u32) {
        let Some(socket) = self.socket(host, number) else {
            return;
        };
        // A close with unread data must reset the connection, because a blocked sender would
        // otherwise wait forever. The process reports its reads in batches, so a small `unread`
        // count may be data that it has already read. Reset only if the count is large.
        if self.end(socket).unread >= WINDOW / 2 {
            return self.abort(now, host, number);
        }
        self.shut_down(now, host, number);
        self.detach(socket);
    }

    /// Closes a socket with a reset.
    pub(crate) fn abort(&mut self, now: Time, host: HostId, number: u32) {
        if let Some(socket) = self.socket(host, number) {
            self.transmit(now, socket, Segment::Reset);
            self.detach(socket);
        }
    }

    /// Resets the established connections between two hosts and returns how many were reset. If
    /// `half_open` is set, only `host` is notified.
    pub(crate) fn reset(
        &mut self,
        now: Time,
        host: HostId,
        peer: HostId,
        half_open: bool,
    ) -> usize {
        let mut sockets: Vec<Socket> = self.interfaces[host].sockets.values().copied().collect();
        sockets.retain(|socket| {
            self.flow_of(*socket).peer == peer && self.end(*socket).is_established
        });
        for &socket in &sockets {
            for sender in [socket.peer()]
                .into_iter()
                .chain((!half_open).then_some(socket))
            {
                self.lose_tail(sender);
                self.transmit(now, sender, Segment::Reset);
            }
            self.end(socket.peer()).is_blackholed = half_open;
        }
        sockets.len()
    }

    /// Makes half-open connections respond with resets again. Otherwise an application without a
    /// timeout would never notice the break, because TCP's own timeout is longer than a run.
    pub(crate) fn clear_blackholes(&mut self, now: Time) {
        for connection in self.connections.values_in_any_order() {
            connection
                .ends
                .iter_mut()
                .for_each(|end| end.is_blackholed = false);
        }
        self.retransmit(now);
    }

    pub(super) fn socket(&self, host: HostId, number: u32) -> Option<Socket> {
        self.interfaces[host].sockets.get(&number).copied()
    }

    pub(super) fn end(&mut self, socket: Socket) -> &mut End {
        let connection = self.connections.get_mut(&socket.connection);
        &mut connection.expect("the connection has an open end").ends[socket.side]
    }

    /// Returns the connection as seen from `socket`.
    pub(super) fn flow_of(&self, socket: Socket) -> Flow {
        Flow {
            id: socket.connection,
            peer: self.path_of(socket).1,
            port: self.connections[&socket.connection].port,
        }
    }

    /// Returns the host of `sender` and the host of its peer.
    pub(super) fn path_of(&self, sender: Socket) -> (HostId, HostId) {
        let ends = &self.connections[&sender.connection].ends;
        (ends[sender.side].host, ends[sender.peer().side].host)
    }

    /// Closes a socket without notifying the peer. Stalled segments are lost, as is a random suffix
    /// of those in flight.
    pub(super) fn close_silently(&mut self, now: Time, socket: Socket) {
        // A peer that is blocked on a full window sends a probe, which leads to a timeout or a
        // reset.
        let peer = self.end(socket.peer());
        if peer.number.is_some() && peer.in_window >= WINDOW / 2 {
            self.transmit(now, socket.peer(), Segment::Data(Vec::new()));
        }
        if self.stalled.remove(&socket) {
            let end = self.end(socket);
            end.sent.clear();
            end.is_sending = false;
        }
        self.lose_tail(socket);
        self.detach(socket);
    }

    /// Drops a random suffix of the segments in flight: none, some or all.
    fn lose_tail(&mut self, sender: Socket) {
        let (path, length) = (self.path_of(sender), self.end(sender).sent.len());
        let kept = self.paths.stream(path).below(length as u64 + 1);
        let end = self.end(sender);
        end.sent.truncate(kept as usize);
        end.has_sent_reset = false;
    }

    /// Removes a socket from its host, and frees the connection once both ends are closed.
    fn detach(&mut self, socket: Socket) {
        self.cancel_timer(socket);
        let end = self.end(socket);
        if let (host, Some(number)) = (end.host, end.number.take()) {
            self.interfaces[host].sockets.remove(&number);
        }
        if self.end(socket.peer()).number.is_none() {
            self.connections.remove(&socket.connection);
            self.stalled.remove(&socket);
            self.stalled.remove(&socket.peer());
        }
    }

    /// Queues a segment for the peer, with a sampled arrival time. Repeated resets are dropped.
    fn transmit(&mut self, now: Time, sender: Socket, segment: Segment) {
        let bytes = match &segment {
            Segment::Data(bytes) => bytes.len(),
            Segment::Reset if std::mem::replace(&mut self.end(sender).has_sent_reset, true) => {
                return;
            }
            _ => 0,
        };
        let path = self.path_of(sender);
        let at = self.paths.arrival(now, path, bytes);
        let end = self.end(sender);
        end.sent.push_back((at, segment));
        if !std::mem::replace(&mut end.is_sending, true) {
            self.schedule(at, path.1, QueuedEvent::Segment(sender));
        }
    }

    /// Whether the oldest in-flight segment of `sender` can reach the peer.
    fn can_deliver(&self, sender: Socket) -> bool {
        let ends = &self.connections[&sender.connection].ends;
        let (end, path) = (&ends[sender.side], self.path_of(sender));
        match end.sent.front() {
            // A router rejects new connections to a machine that is off.
            Some((_, Segment::Syn(_))) => self.paths.is_open(path),
            _ if end.is_blackholed && ends[sender.peer().side].number.is_none() => false,
            _ => self.is_reachable(path),
        }
    }

    /// Resumes the stalled directions that have become usable.
    pub(super) fn retransmit(&mut self, now: Time) {
        for sender in self.stalled.clone() {
            if self.can_deliver(sender) {
                self.stalled.remove(&sender);
                self.end(sender).timers.stalled_since = None;
                self.arm_timer(now, sender);
                let path = self.path_of(sender);
                let at = self.paths.arrival(now, path, 0);
                self.schedule(at, path.1, QueuedEvent::Segment(sender));
            }
        }
    }

    /// Delivers the oldest in-flight segment of `sender`, or stalls it if the peer is unreachable.
    /// Returns the event for the receiving process, if there is one.
    pub(super) fn segment_arrives(&mut self, now: Time, sender: Socket) -> Option<Delivery> {
        self.connections.get(&sender.connection)?;
        let is_due = self
            .end(sender)
            .sent
            .front()
            .is_some_and(|(at, _)| *at <= now);
        if is_due && !self.can_deliver(sender) {
            self.stalled.insert(sender);
            self.end(sender).timers.stalled_since = Some(now);
            self.arm_timer(now, sender);
            return None;
        }
        let (_, receiver) = self.path_of(sender);
        let end = self.end(sender);
        let segment = if is_due { end.sent.pop_front() } else { None };
        end.is_sending = !end.sent.is_empty();
        if let Some(&(at, _)) = end.sent.front() {
            self.schedule(at.max(now), receiver, QueuedEvent::Segment(sender));
        }
        let flow = self.flow_of(sender.peer());
        let input = self.handle_segment(now, sender.peer(), segment?.1)?;
        Some(Delivery::Input(input, Some(flow)))
    }

    /// Applies a segment that has arrived at `socket`. Returns the input for the socket's process,
    /// if there is one.
    fn handle_segment(&mut self, now: Time, socket: Socket, segment: Segment) -> Option<Input> {
        let end = self.end(socket);
        end.timers.last_received = now;
        let Some(connection) = end.number else {
            return self.handle_without_socket(now, socket, &segment);
        };
        Some(match segment {
            Segment::Syn(_) => unreachable!("SYN is the first segment"),
            Segment::SynAck => {
                end.is_established = true;
                self.arm_timer(now, socket);
                Input::Accepted { connection }
            }
            Segment::Data(bytes) => {
                end.unread += bytes.len();
                Input::Received { connection, bytes }
            }
            Segment::Window(bytes) => {
                end.in_window = end.in_window.saturating_sub(bytes as usize);
                Input::Taken { connection, bytes }
            }
            Segment::Fin => Input::Ended { connection },
            Segment::Reset => {
                let was_established = end.is_established;
                self.detach(socket);
                match was_established {
                    true => Input::Reset { connection },
                    false => Input::Refused { connection },
                }
            }
        })
    }

    /// Handles a segment for an end that is closed or not yet accepted.
    fn handle_without_socket(
        &mut self,
        now: Time,
        socket: Socket,
        segment: &Segment,
    ) -> Option<Input> {
        let (host, port) = (self.end(socket).host, self.flow_of(socket).port);
        let end = self.end(socket);
        // After an orderly close, the kernel finishes the shutdown for the process. The peer's
        // remaining window updates, FIN or SYN-ACK therefore cause no reset.
        let is_closing = end.has_sent_fin;
        match *segment {
            Segment::Syn(from) if self.is_listening(host, port) => {
                let connection = self.next_incoming(host);
                self.interfaces[host].sockets.insert(connection, socket);
                let end = self.end(socket);
                (end.number, end.is_established) = (Some(connection), true);
                self.transmit(now, socket, Segment::SynAck);
                return Some(Input::Incoming {
                    connection,
                    port,
                    from,
                });
            }
            Segment::Reset => {}
            Segment::Window(_) | Segment::Fin | Segment::SynAck if is_closing => {}
            _ => self.transmit(now, socket, Segment::Reset),
        }
        None
    }
}
