//! TCP between simulated hosts, modeled at the level that applications can observe. This file has
//! the socket operations and the response to each kind of segment (RFC 9293).
//!
//! Each direction of a connection delivers a prefix of what was sent, in order. A sender blocks
//! once [`WINDOW`] bytes are unread. FIN closes one direction, and a segment for a closed socket
//! causes a reset.

use super::connection::{Connection, End};
use super::segment::{Route, Segment};
use super::{HostId, Network, Socket};
use std::net::SocketAddrV4;
use zabsim_programs::{Input, WINDOW};
use zabsim_types::Time;

/// The first socket number of accepted connections. A process chooses lower numbers for the
/// connections that it opens.
const FIRST_INCOMING_SOCKET: u32 = 1 << 31;

/// The number of low bits in a connection's ID that hold the initiator's host ID.
const HOST_BITS: u32 = 10;

/// The maximum number of hosts in a network.
pub const HOSTS_MAX: usize = 1 << HOST_BITS;

/// A receiver reopens the window in steps of at least this many bytes.
const WINDOW_UPDATE_BYTES: u32 = WINDOW as u32 / 4;

/// Whether the socket with this number belongs to an accepted connection, as opposed to one that
/// the host initiated.
#[inline]
pub fn is_incoming(number: u32) -> bool {
    number >= FIRST_INCOMING_SOCKET
}

impl Network {
    /// Allocates the socket number for a connection that `host` accepts.
    pub fn next_incoming(&mut self, host: HostId) -> u32 {
        let accepted = &mut self.interfaces[host].accepted;
        *accepted += 1;
        FIRST_INCOMING_SOCKET + (*accepted - 1)
    }

    /// Starts a connection attempt from the socket `number`, which is bound to `source_port`.
    pub(super) fn connect(
        &mut self,
        now: Time,
        host: HostId,
        number: u32,
        source_port: u16,
        to: SocketAddrV4,
    ) {
        let (route, peer) = match self.listener_at(host, to) {
            Some(peer) if self.uses_gateway((host, peer), to.port()) => (Route::Gateway, peer),
            Some(peer) => (Route::Direct, peer),
            None => (Route::Nowhere, host),
        };
        let interface = &mut self.interfaces[host];
        interface.opened += 1;
        let socket = Socket {
            connection: interface.opened << HOST_BITS | host as u64,
            side: 0,
        };
        interface.sockets.insert(number, socket);
        let connection = Connection {
            route,
            source_port,
            port: to.port(),
            is_ipv6: interface.connecting_by_ipv6.remove(&number),
            last_packet: now,
            dropped_with_resets: None,
            ends: [(host, Some(number)), (peer, None)].map(|(host, number)| End {
                host,
                moves: self.interfaces[host].moves,
                number,
                ..End::default()
            }),
        };
        self.connections.insert(socket.connection, connection);
        self.start_connect_timer(now, socket);
        self.transmit(now, socket, Segment::Syn);
    }

    /// Sends data. Like the other socket operations, this does nothing if the network has already
    /// reset the socket.
    pub(super) fn send(&mut self, now: Time, host: HostId, number: u32, bytes: Vec<u8>) {
        if let Some(socket) = self.socket(host, number) {
            self.transmit_data(now, socket, bytes);
        }
    }

    /// Records that the application read `bytes` bytes.
    pub(super) fn consume(&mut self, now: Time, host: HostId, number: u32, bytes: u32) {
        if let Some(socket) = self.socket(host, number) {
            self.consume_at(now, socket, bytes);
        }
    }

    pub(super) fn consume_at(&mut self, now: Time, socket: Socket, bytes: u32) {
        let end = self.end(socket);
        end.unread = end.unread.saturating_sub(bytes as usize);
        end.read += bytes;
        if end.read >= WINDOW_UPDATE_BYTES {
            let update = Segment::Window(std::mem::take(&mut end.read));
            self.transmit(now, socket, update);
        }
        self.track_zero_window(now, socket, true);
    }

    /// Closes the sending direction.
    pub(super) fn shut_down(&mut self, now: Time, host: HostId, number: u32) {
        if let Some(socket) = self.socket(host, number) {
            self.send_fin(now, socket);
        }
    }

    fn send_fin(&mut self, now: Time, socket: Socket) {
        let end = self.end(socket);
        if !std::mem::replace(&mut end.has_sent_fin, true) {
            end.has_closed_first = !end.has_received_fin;
            self.transmit(now, socket, Segment::Fin);
        }
    }

    /// Closes a socket. Data that it sent is still delivered.
    pub(super) fn close(&mut self, now: Time, host: HostId, number: u32) {
        if let Some(socket) = self.socket(host, number) {
            self.close_socket(now, socket);
        }
    }

    pub(super) fn close_socket(&mut self, now: Time, socket: Socket) {
        // A close with unread data must reset the connection, because a blocked sender would
        // otherwise wait forever. The process reports its reads in batches, so a small `unread`
        // count may be data that it has already read. Reset only if the count is large.
        if self.end(socket).unread >= WINDOW / 2 {
            return self.abort_socket(now, socket);
        }
        self.send_fin(now, socket);
        self.begin_time_wait(now, socket);
        self.detach(now, socket);
    }

    /// Closes a socket with a reset.
    pub fn abort(&mut self, now: Time, host: HostId, number: u32) {
        if let Some(socket) = self.socket(host, number) {
            self.abort_socket(now, socket);
        }
    }

    pub(super) fn abort_socket(&mut self, now: Time, socket: Socket) {
        self.send_reset(now, socket);
        self.end_time_wait(socket.peer());
        self.detach(now, socket);
    }

    /// Sends a reset, unless one has been sent. Segments that wait for a retransmission are lost.
    fn send_reset(&mut self, now: Time, sender: Socket) {
        if !std::mem::replace(&mut self.end(sender).has_sent_reset, true) {
            self.cancel_retransmission(sender);
            self.transmit(now, sender, Segment::Reset);
        }
    }

    /// Resets the established connections between two hosts and returns how many were reset. If
    /// `half_open` is set, only `host` is notified.
    pub fn reset(&mut self, now: Time, host: HostId, peer: HostId, half_open: bool) -> usize {
        let mut sockets: Vec<Socket> = self.interfaces[host].sockets.values().copied().collect();
        sockets.retain(|socket| {
            let flow = self.direct_flow(*socket);
            flow.is_some_and(|flow| flow.peer == peer) && self.end(*socket).is_established
        });
        for &socket in &sockets {
            for sender in [socket.peer()]
                .into_iter()
                .chain((!half_open).then_some(socket))
            {
                self.lose_tail(now, sender);
                self.send_reset(now, sender);
            }
            self.end(socket.peer()).is_blackholed = half_open;
        }
        sockets.len()
    }

    /// Lets the connections recover promptly. Call it when all faults end, because the checks that
    /// follow have deadlines.
    ///
    /// Half-open connections respond with resets again. Otherwise an application without a timeout
    /// would never notice the break, because TCP's own timeout is longer than a run. Senders also
    /// retransmit immediately, instead of after a backoff of up to two minutes.
    pub fn clear_blackholes(&mut self, now: Time) {
        for connection in self.connections.values_in_any_order() {
            connection
                .ends
                .iter_mut()
                .for_each(|end| end.is_blackholed = false);
        }
        self.restart_backoffs(now);
        self.resend_windows(now);
    }

    /// Closes a socket without notifying the peer. Segments that wait for a retransmission are
    /// lost, as is a random suffix of those in flight.
    pub(super) fn close_silently(&mut self, now: Time, socket: Socket) {
        self.end(socket).is_discarded = true;
        self.cancel_retransmission(socket);
        self.lose_tail(now, socket);
        self.probe_if_waiting(now, socket.peer());
        self.detach(now, socket);
    }

    /// Whether either end of a socket's connection has sent a reset.
    pub fn is_reset(&mut self, host: HostId, number: u32) -> bool {
        self.socket(host, number).is_some_and(|socket| {
            self.end(socket).has_sent_reset || self.end(socket.peer()).has_sent_reset
        })
    }

    /// Lets the connections among the first `hosts` hosts break at any byte. Others break only
    /// between two segments.
    pub fn break_inside_writes(&mut self, hosts: usize) {
        self.splitting_hosts = hosts;
    }

    /// Drops a random suffix of the data in flight: none, some or all.
    fn lose_tail(&mut self, now: Time, sender: Socket) {
        let (path, length) = (self.path_of(sender), self.end(sender).sent.len());
        let mut kept = self.paths.stream(path).below(length as u64 + 1) as usize;
        let may_split = path.0.max(path.1) < self.splitting_hosts;
        let mut stream = self.paths.split_stream(now, sender.connection);
        let end = self.end(sender);
        if may_split && let Some((_, Segment::Data(bytes))) = end.sent.get_mut(kept) {
            bytes.truncate(stream.below(bytes.len().max(1) as u64) as usize);
            kept += usize::from(!bytes.is_empty());
        }
        end.sent.truncate(kept);
        end.has_sent_reset = false;
    }

    /// Removes a socket from its host, and frees the connection once both ends are closed.
    fn detach(&mut self, now: Time, socket: Socket) {
        let is_gateway = self.is_gateway(socket);
        if !is_gateway && self.route_of(socket) == Route::Gateway {
            self.leave_gateway(socket);
        }
        let end = self.end(socket);
        end.closed_at = now;
        if let (host, Some(number), false) = (end.host, end.number.take(), is_gateway) {
            self.interfaces[host].sockets.remove(&number);
        }
        if self.end(socket.peer()).number.is_some() {
            return self.arm_timer(now, socket);
        }
        for end in [socket, socket.peer()] {
            self.cancel_timer(end);
            self.retransmitting.remove(&end);
            self.lost_windows.remove(&end);
        }
        self.connections.remove(&socket.connection);
    }

    /// Applies a segment other than a SYN that has arrived at `socket`. Returns the input for the
    /// socket's process, if there is one.
    pub(super) fn handle_segment(
        &mut self,
        now: Time,
        socket: Socket,
        segment: Segment,
    ) -> Option<Input> {
        let end = self.end(socket);
        end.timers.last_received = now;
        let Some(connection) = end.number else {
            match segment {
                Segment::Reset => {}
                // After an orderly close, the kernel finishes the shutdown for the process.
                Segment::Window(_) | Segment::Fin | Segment::SynAck
                    if end.has_sent_fin && !end.is_discarded => {}
                _ => self.reject(now, socket),
            }
            return None;
        };
        Some(match segment {
            Segment::Syn => unreachable!("`handle_syn` handles SYNs"),
            Segment::SynAck => {
                end.is_established = true;
                self.arm_timer(now, socket);
                Input::Accepted { connection }
            }
            Segment::Data(bytes) => {
                end.unread += bytes.len();
                self.track_zero_window(now, socket, false);
                Input::Received { connection, bytes }
            }
            Segment::Window(bytes) => {
                end.in_window = end.in_window.saturating_sub(bytes as usize);
                Input::Taken { connection, bytes }
            }
            Segment::Fin => {
                end.has_received_fin = true;
                Input::Ended { connection }
            }
            Segment::Reset => {
                let was_established = end.is_established;
                end.is_discarded = true;
                self.cancel_retransmission(socket);
                self.detach(now, socket);
                match was_established {
                    true => Input::Reset { connection },
                    false => Input::Refused { connection },
                }
            }
        })
    }

    /// Responds with a reset to a segment for which `socket` has no open end.
    pub(super) fn reject(&mut self, now: Time, socket: Socket) {
        self.end(socket).has_rejected = true;
        self.end_time_wait(socket);
        self.send_reset(now, socket);
    }
}
