//! Carries TCP's segments: segmentation, acknowledgments and loss.
//!
//! Acknowledgments are not queued. A segment counts as acknowledged if the reverse path is open
//! when the segment arrives. If a segment or its acknowledgment is lost, the sender retransmits
//! with exponential backoff (`timeouts.rs`), and later segments wait for that.

use super::segment::{Route, Segment};
use super::{Delivery, Network, QueuedEvent, Socket};
use zabsim_programs::{Control, Input, WINDOW};
use zabsim_types::Time;

/// The payload of a full packet: Ethernet's 1,500 bytes, less the IP and TCP headers with
/// timestamps.
const PACKET_BYTES: usize = 1_448;

/// The number of packets that Linux sends before it waits for an acknowledgment (RFC 6928).
const INITIAL_WINDOW_PACKETS: usize = 10;

/// The range of the time between the two parts of a divided send, in microseconds.
const PART_GAP_US: (u64, u64) = (20, 200);

/// The maximum number of parts per second in which data arrives under a bandwidth limit.
const PARTS_PER_SECOND: u64 = 100;

/// The response to a packet that needs an acknowledgment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Response {
    Acknowledgment,
    /// A middlebox responds with a reset.
    Reset,
    None,
}

impl Network {
    /// Queues a segment for the peer, and returns its sampled arrival time.
    pub(super) fn transmit(&mut self, now: Time, sender: Socket, segment: Segment) -> Time {
        let bytes = match &segment {
            Segment::Data(bytes) => bytes.len(),
            _ => 0,
        };
        let at = self.arrival(now, sender, bytes);
        self.end(sender).sent.push_back((at, segment));
        self.schedule_segment(now, sender);
        at
    }

    /// Sends data, which may arrive in parts that end at packet boundaries. Each part costs the
    /// receiver a step, so a send has at most two parts unless a fault limits the bandwidth.
    pub(super) fn transmit_data(&mut self, now: Time, sender: Socket, mut bytes: Vec<u8>) {
        let (path, route) = (self.path_of(sender), self.route_of(sender));
        let end = self.end(sender);
        end.in_window += bytes.len();
        // A send can share its first packet with the data before it, if that is still in flight.
        if end.sent.is_empty() {
            end.burst = 0;
        }
        let first = PACKET_BYTES - end.burst % PACKET_BYTES;
        end.burst += bytes.len();
        let boundaries = bytes.len().saturating_sub(first).div_ceil(PACKET_BYTES);
        if boundaries == 0 || self.is_gateway(sender.peer()) {
            self.transmit(now, sender, Segment::Data(bytes));
        } else if let (Some(bytes_per_s), Route::Direct) = (self.paths.bandwidth(path), route) {
            let packets = (bytes_per_s / PARTS_PER_SECOND) as usize / PACKET_BYTES;
            let (head, rest) = bytes.split_at(first);
            for part in [head]
                .into_iter()
                .chain(rest.chunks(packets.max(1) * PACKET_BYTES))
            {
                self.transmit(now, sender, Segment::Data(part.to_vec()));
            }
        } else {
            let stream = self.paths.stream(path);
            if boundaries < INITIAL_WINDOW_PACKETS && stream.per_mille(500) {
                self.transmit(now, sender, Segment::Data(bytes));
                return;
            }
            let rest =
                bytes.split_off(first + stream.below(boundaries as u64) as usize * PACKET_BYTES);
            let gap_us = stream.range(PART_GAP_US);
            let at = self.transmit(now, sender, Segment::Data(bytes));
            let second = (at.plus(gap_us), Segment::Data(rest));
            self.end(sender).sent.push_back(second);
        }
    }

    /// Samples the arrival time of a packet with `bytes` of payload.
    pub(super) fn arrival(&mut self, now: Time, sender: Socket, bytes: usize) -> Time {
        match self.route_of(sender) {
            Route::Direct => self.paths.arrival(now, self.path_of(sender), bytes),
            Route::Gateway | Route::Nowhere => now,
        }
    }

    /// Queues an event for the oldest segment of `sender`, unless it has one or must wait for a
    /// retransmission.
    pub(super) fn schedule_segment(&mut self, now: Time, sender: Socket) {
        let end = self.end(sender);
        if let Some(&(at, _)) = end.sent.front()
            && !end.is_scheduled
            && !end.timers.is_stalled()
        {
            end.is_scheduled = true;
            let host = self.queue_of(sender.peer());
            self.schedule(at.max(now), host, QueuedEvent::Segment(sender));
        }
    }

    /// Whether a packet from `sender` reaches the host of its peer, if no middlebox drops it.
    fn is_routable(&self, sender: Socket) -> bool {
        let connection = &self.connections[&sender.connection];
        let [from, to] = [sender, sender.peer()].map(|socket| &connection.ends[socket.side]);
        connection.route != Route::Nowhere
            && self.interfaces[to.host].moves == to.moves
            && !(from.is_blackholed && to.number.is_none())
            && self.is_reachable((from.host, to.host))
    }

    /// Sends a packet from `sender` now. Returns whether it arrives, and the response.
    pub(super) fn exchange(&mut self, now: Time, sender: Socket) -> (bool, Response) {
        // The servers' network has already carried what a gateway sends.
        let is_carried = self.is_gateway(sender);
        if !is_carried && !self.is_routable(sender) {
            return (false, Response::None);
        }
        let can_respond = is_carried || self.is_routable(sender.peer());
        match (self.cross_middlebox(now, sender), can_respond) {
            (None, true) => (true, Response::Acknowledgment),
            (None, false) => (true, Response::None),
            (Some(true), true) => (false, Response::Reset),
            (Some(_), _) => (false, Response::None),
        }
    }

    /// Delivers or loses the oldest segment of `sender`. Returns the event for the receiving
    /// process, if there is one.
    pub(super) fn segment_arrives(&mut self, now: Time, sender: Socket) -> Option<Delivery> {
        let end = &mut self.connections.get_mut(&sender.connection)?.ends[sender.side];
        end.is_scheduled = false;
        let (at, segment) = end.sent.front()?;
        if *at > now || end.timers.is_stalled() {
            self.schedule_segment(now, sender);
            return None;
        }
        let is_syn = matches!(segment, Segment::Syn);
        let needs_acknowledgment = !matches!(segment, Segment::Window(_) | Segment::Reset);
        let (arrives, response) = self.exchange(now, sender);
        // An application sees a connection only if the whole handshake succeeds.
        if !arrives || is_syn && (response == Response::None || self.is_backlog_full(sender)) {
            self.lose_segment(now, sender, response);
            return None;
        }
        let (_, segment) = self.end(sender).sent.pop_front()?;
        match response {
            _ if !needs_acknowledgment => {}
            Response::Acknowledgment => self.acknowledge(now, sender),
            _ => self.await_retransmission(now, sender, false),
        }
        self.schedule_segment(now, sender);
        let receiver = sender.peer();
        if is_syn {
            return self.handle_syn(now, receiver);
        }
        // Every segment also acknowledges what its sender has received.
        self.acknowledge(now, receiver);
        let (flow, is_gateway) = (self.direct_flow(receiver), self.is_gateway(receiver));
        let path = self.path_of(receiver);
        let input = self.handle_segment(now, receiver, segment)?;
        if let Input::Refused { connection } = input
            && self.paths.rejection(path) == Some(true)
        {
            return Some(Delivery::Control(Control::HostUnreachable { connection }));
        }
        if is_gateway {
            self.deliver_to_gateway(receiver, input);
            return None;
        }
        Some(Delivery::Input(input, flow))
    }

    /// Handles the loss of the oldest segment of `sender`.
    fn lose_segment(&mut self, now: Time, sender: Socket, response: Response) {
        let is_gateway = self.is_gateway(sender);
        let end = self.end(sender);
        match end.sent.front() {
            Some(&(_, Segment::Window(bytes))) if response == Response::None => {
                end.sent.pop_front();
                end.read += bytes;
                self.lost_windows.insert(sender);
                self.schedule_segment(now, sender);
            }
            // A kernel sends a reset only once. A reset from an open end belongs to a fault, which
            // has dropped data and must therefore break the connection.
            Some((_, Segment::Reset)) if end.number.is_none() => {
                end.sent.clear();
                end.has_sent_reset = false;
                self.probe_if_waiting(now, sender.peer());
            }
            _ if end.is_discarded || is_gateway => end.sent.clear(),
            _ => {
                self.await_retransmission(now, sender, true);
                if response == Response::Reset {
                    self.restart_backoff(now, sender);
                }
            }
        }
    }

    /// Makes `socket` retransmit to a peer that has closed silently, if it awaits a response to a
    /// segment or is blocked on a full window. That leads to a timeout or a reset.
    pub(super) fn probe_if_waiting(&mut self, now: Time, socket: Socket) {
        let was_rejected = self.end(socket.peer()).has_rejected;
        let is_gateway = self.is_gateway(socket);
        let end = self.end(socket);
        let probe = match end.is_established {
            _ if end.number.is_none() || is_gateway || !end.sent.is_empty() => return,
            false => Segment::Syn,
            true if was_rejected || end.in_window >= WINDOW / 2 => Segment::Data(Vec::new()),
            true => return,
        };
        end.sent.push_back((now, probe));
        self.await_retransmission(now, socket, true);
    }

    /// Sends the lost window updates again. Call it when a path may have reopened.
    pub(super) fn resend_windows(&mut self, now: Time) {
        for socket in std::mem::take(&mut self.lost_windows) {
            if self.end(socket).number.is_some() {
                self.consume_at(now, socket, 0);
            }
        }
    }
}
