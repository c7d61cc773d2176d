//! TCP's timers, with Linux's defaults (tcp(7)): SYN retries, retransmission with exponential
//! backoff (RFC 6298), `TCP_USER_TIMEOUT` and keepalive.

use super::segment::Route;
use super::transmission::Response;
use super::{Delivery, HostId, Network, QueueKey, QueuedEvent, Socket, State};
use zabsim_programs::{Control, Input, RECEIVE_WINDOW};
use zabsim_types::Time;

/// Linux's connect timeout with the default `tcp_syn_retries`, in microseconds.
const CONNECT_US: u64 = 127_000_000;
/// Linux's retransmission timeout with the default `tcp_retries2`, in microseconds.
const RETRANSMIT_US: u64 = 924_600_000;
/// The retransmission timeout of a socket that its process has closed, in microseconds.
const ORPHAN_RETRANSMIT_US: u64 = 102_200_000;
/// The time for which a closed socket still acknowledges probes (`tcp_fin_timeout`), in
/// microseconds.
const FIN_WAIT_US: u64 = 60_000_000;

/// The wait before the first retry of a SYN, in microseconds.
const SYN_RETRY_US: u64 = 1_000_000;
/// The wait before the first retransmission in addition to the round-trip time, in microseconds.
const RETRY_US_MIN: u64 = 200_000;
/// The longest wait between two retransmissions, in microseconds.
const RETRY_US_MAX: u64 = 120_000_000;

/// The time after which ARP gives up on an address, in microseconds.
const ARP_US: u64 = 3_000_000;
/// The time for which hosts use a cached hardware address before ARP checks it (arp(7)), in
/// microseconds.
const ARP_CACHE_US: u64 = 30_000_000;

/// A socket's timeout options, in microseconds. Zero means Linux's default.
#[derive(Clone, Copy, Default)]
pub(super) struct Timeouts {
    /// The time after which a connection attempt fails.
    pub connect_us: u64,
    /// The time for which data may stay unacknowledged, or unsent because the peer's window is
    /// closed (`TCP_USER_TIMEOUT`).
    pub user_us: u64,
    /// The idle time before the first keepalive probe. By default, there are no probes.
    pub idle_us: u64,
    /// The time between two keepalive probes.
    pub interval_us: u64,
    /// The number of unanswered keepalive probes after which the connection fails.
    pub probes: u64,
}

/// The state of a sender that lacks an acknowledgment.
#[derive(Clone, Copy)]
struct Retransmission {
    /// The time of the first loss.
    since: Time,
    /// The time of the next attempt.
    next: Time,
    /// Whether a segment was lost, as opposed to only acknowledgments.
    has_lost_segment: bool,
    /// Whether an attempt has failed. The congestion window then allows no new data.
    has_failed: bool,
}

/// The timer state of one socket.
#[derive(Default)]
pub(super) struct Timers {
    options: Timeouts,
    /// The time of the last packet from the peer, or else of the connection attempt.
    pub(super) last_received: Time,
    /// The time at which the current backoff began.
    backoff_from: Time,
    /// `None` if the peer has acknowledged every segment that was due.
    retransmission: Option<Retransmission>,
    /// The time since which the peer's receive window has been closed, or `None` if it is open.
    zero_window_since: Option<Time>,
    /// The timer's entry in the host's event queue, or `None` if it is not armed.
    queue_key: Option<QueueKey>,
}

impl Timers {
    /// Whether segments must wait for a retransmission to succeed.
    pub(super) fn is_stalled(&self) -> bool {
        self.retransmission
            .is_some_and(|it| it.has_lost_segment || it.has_failed)
    }

    /// Returns the time at which an open connection fails unless the peer responds, or `None` if no
    /// timeout applies.
    fn deadline(&self, is_established: bool) -> Option<Time> {
        let Timeouts {
            connect_us,
            user_us,
            idle_us,
            interval_us,
            probes,
        } = self.options;
        let nonzero_or = |us, default| if us == 0 { default } else { us };
        if !is_established {
            return Some(
                self.last_received
                    .plus(nonzero_or(connect_us, CONNECT_US).min(nonzero_or(user_us, u64::MAX))),
            );
        }
        if let Some(retransmission) = self.retransmission {
            let limit_us = nonzero_or(user_us, RETRANSMIT_US);
            return Some(retransmission.since.plus(limit_us));
        }
        if let Some(since) = self.zero_window_since.filter(|_| user_us > 0) {
            // The timeout counts from the first window probe.
            return Some(since.plus(RETRY_US_MIN + user_us));
        }
        let silence_us =
            nonzero_or(user_us, idle_us + probes * interval_us).max(idle_us + interval_us);
        (idle_us > 0).then(|| self.last_received.plus(silence_us))
    }

    /// Returns the time of the first keepalive probe, or `None` if keepalive is off or the
    /// connection is not established and idle.
    fn first_probe(&self, is_established: bool) -> Option<Time> {
        let is_sending = self.retransmission.is_some()
            || self.zero_window_since.is_some() && self.options.user_us > 0;
        let is_probing = is_established && !is_sending && self.options.idle_us > 0;
        is_probing.then(|| self.last_received.plus(self.options.idle_us))
    }
}

impl Network {
    /// Applies timeout options to the socket `number` of `host`, if that socket is open.
    pub(super) fn set_timeouts(&mut self, now: Time, host: HostId, number: u32, options: Timeouts) {
        if let Some(socket) = self.socket(host, number) {
            let end = self.end(socket);
            // Silence before keepalive was enabled does not count as unanswered probes.
            if end.is_established {
                end.timers.last_received = now;
            }
            end.timers.options = options;
            self.arm_timer(now, socket);
        }
    }

    pub(super) fn start_connect_timer(&mut self, now: Time, socket: Socket) {
        let timers = &mut self.end(socket).timers;
        (timers.last_received, timers.backoff_from) = (now, now);
        self.arm_timer(now, socket);
    }

    /// Updates the time since which the window of `receiver` has been closed. `has_read` is whether
    /// its application has just read data, which opens the window at least briefly.
    pub(super) fn track_zero_window(&mut self, now: Time, receiver: Socket, has_read: bool) {
        let end = self.end(receiver);
        let is_closed = end.unread > RECEIVE_WINDOW;
        let timers = &mut self.end(receiver.peer()).timers;
        let before = timers.zero_window_since;
        timers.zero_window_since = is_closed.then(|| before.filter(|_| !has_read).unwrap_or(now));
        if timers.options.user_us > 0 && timers.zero_window_since != before {
            self.arm_timer(now, receiver.peer());
        }
    }

    /// Records that `sender` has lost a segment or, if `has_lost_segment` is false, the
    /// acknowledgment of one.
    pub(super) fn await_retransmission(
        &mut self,
        now: Time,
        sender: Socket,
        has_lost_segment: bool,
    ) {
        let end = self.end(sender);
        if end.is_discarded {
            return;
        }
        if let Some(retransmission) = &mut end.timers.retransmission {
            retransmission.has_lost_segment |= has_lost_segment;
            return;
        }
        if end.is_established {
            end.timers.backoff_from = now;
        }
        let next = self.next_attempt(now, sender);
        self.end(sender).timers.retransmission = Some(Retransmission {
            since: now,
            next,
            has_lost_segment,
            has_failed: false,
        });
        self.retransmitting.insert(sender);
        self.arm_timer(now, sender);
    }

    /// Returns when `sender` tries again after a loss at `now`. A SYN is retried after 1, 3, 7…
    /// seconds. Other segments are retried after about 0.2, 0.4, 0.8… seconds, because the first
    /// attempt is a tail loss probe (RFC 8985).
    fn next_attempt(&mut self, now: Time, sender: Socket) -> Time {
        let round_trip_us = self.paths.round_trip_us(self.path_of(sender));
        let end = self.end(sender);
        let elapsed_us = now.since(end.timers.backoff_from);
        let wait_us = match end.is_established {
            true => elapsed_us.max(RETRY_US_MIN + round_trip_us),
            false => elapsed_us + SYN_RETRY_US,
        };
        now.plus(wait_us.min(RETRY_US_MAX))
    }

    /// Records an acknowledgment of everything that the peer of `socket` has received.
    pub(super) fn acknowledge(&mut self, now: Time, socket: Socket) {
        let end = self.end(socket);
        if end.is_established {
            end.timers.last_received = now;
        }
        if (end.timers.retransmission).is_some_and(|it| !it.has_lost_segment) {
            self.resume(now, socket);
        }
    }

    /// Ends the retransmission of `sender`, and sends the segments that waited for it.
    fn resume(&mut self, now: Time, sender: Socket) {
        self.retransmitting.remove(&sender);
        let arrival = self.arrival(now, sender, 0);
        let end = self.end(sender);
        end.timers.retransmission = None;
        if end.is_established {
            end.timers.last_received = now;
        }
        if let Some((at, _)) = end.sent.front_mut() {
            *at = arrival.max(*at);
        }
        self.schedule_segment(now, sender);
        self.arm_timer(now, sender);
    }

    /// Stops retransmitting, and drops the segments that waited for it.
    pub(super) fn cancel_retransmission(&mut self, sender: Socket) {
        self.retransmitting.remove(&sender);
        let end = self.end(sender);
        if end.timers.is_stalled() {
            end.sent.clear();
        }
        end.timers.retransmission = None;
    }

    /// Makes a retransmitting socket try again now, and back off from the start.
    pub(super) fn restart_backoff(&mut self, now: Time, sender: Socket) {
        let timers = &mut self.end(sender).timers;
        if let Some(retransmission) = &mut timers.retransmission {
            // The delay lets the hosts that restart at `now` regain power first.
            (retransmission.next, timers.backoff_from) = (now.plus(1), now);
            self.arm_timer(now, sender);
        }
    }

    pub(super) fn restart_backoffs(&mut self, now: Time) {
        for sender in self.retransmitting.clone() {
            self.restart_backoff(now, sender);
        }
    }

    pub(super) fn cancel_timer(&mut self, socket: Socket) {
        if let Some(queue_key) = self.end(socket).timers.queue_key.take() {
            let host = self.queue_of(socket);
            self.interfaces[host].event_queue.remove(&queue_key);
        }
    }

    /// Returns the time at which `socket` gives up, or `None` if no timeout applies.
    fn deadline(&mut self, socket: Socket) -> Option<Time> {
        let end = self.end(socket);
        match end.number {
            Some(_) => end.timers.deadline(end.is_established),
            None => Some(end.timers.retransmission?.since.plus(ORPHAN_RETRANSMIT_US)),
        }
    }

    /// Sets a socket's timer to its next retransmission, probe or deadline.
    pub(super) fn arm_timer(&mut self, now: Time, socket: Socket) {
        self.cancel_timer(socket);
        let deadline = self.deadline(socket);
        let end = self.end(socket);
        let timers = &end.timers;
        let probe = timers
            .first_probe(end.is_established && end.number.is_some())
            .map(|first| match first > now {
                true => first,
                false => now.plus(timers.options.interval_us.max(1)),
            });
        let attempt = timers.retransmission.map(|it| it.next);
        if let Some(at) = [probe, attempt, deadline].into_iter().flatten().min() {
            let host = self.queue_of(socket);
            let queue_key = self.schedule(at.max(now), host, QueuedEvent::Timer(socket));
            self.end(socket).timers.queue_key = Some(queue_key);
        }
    }

    /// Retransmits, performs a keepalive probe or times the connection out. Returns the error for
    /// the process if the connection fails.
    pub(super) fn timer_expires(&mut self, now: Time, socket: Socket) -> Option<Delivery> {
        let is_due = |at: Option<Time>| at.is_some_and(|at| at <= now);
        let peer = self.end(socket.peer());
        let is_in_fin_wait =
            !peer.is_discarded && !peer.has_sent_reset && now.since(peer.closed_at) < FIN_WAIT_US;
        let is_peer_gone = peer.number.is_none() && peer.sent.is_empty() && !is_in_fin_wait;
        let end = self.end(socket);
        let is_attempt = is_due(end.timers.retransmission.map(|it| it.next));
        let is_probe = is_due((end.timers).first_probe(end.is_established && end.number.is_some()));
        let response = (is_attempt || is_probe).then(|| self.exchange(now, socket).1);
        let flow = self.direct_flow(socket);
        let reset = |connection| Delivery::Input(Input::Reset { connection }, flow);
        match response {
            Some(Response::Reset) => return self.fail(now, socket).map(reset),
            Some(Response::Acknowledgment) if is_probe && is_peer_gone => {
                return self.fail(now, socket).map(reset);
            }
            Some(Response::Acknowledgment) if is_probe => {
                self.end(socket).timers.last_received = now;
            }
            Some(Response::Acknowledgment) => self.resume(now, socket),
            Some(Response::None) if is_attempt => {
                if self.has_arp_failed(now, socket) {
                    let connection = self.fail(now, socket)?;
                    return Some(Delivery::Control(Control::HostUnreachable { connection }));
                }
                let next = self.next_attempt(now, socket);
                if let Some(retransmission) = &mut self.end(socket).timers.retransmission {
                    (retransmission.next, retransmission.has_failed) = (next, true);
                }
            }
            _ => {}
        }
        if is_due(self.deadline(socket)) {
            let connection = self.fail(now, socket)?;
            return Some(Delivery::Control(Control::TimedOut { connection }));
        }
        self.arm_timer(now, socket);
        None
    }

    /// Closes a socket that has failed. Returns its number, unless its process has closed it.
    fn fail(&mut self, now: Time, socket: Socket) -> Option<u32> {
        let number = self.end(socket).number;
        self.close_silently(now, socket);
        number
    }

    /// Whether a connection attempt fails now because no machine responds to ARP requests for its
    /// address. Only a host on the same Ethernet segment learns of that. Behind a router or in a
    /// cloud network, the attempt usually times out. Each host samples which case applies to it.
    fn has_arp_failed(&mut self, now: Time, socket: Socket) -> bool {
        let ((host, peer), route) = (self.path_of(socket), self.route_of(socket));
        let has_moved = self.end(socket.peer()).moves != self.interfaces[peer].moves;
        let machine = &self.interfaces[peer];
        let is_long_off = machine.state == State::PoweredOff
            && now.since(machine.powered_off_at) >= ARP_CACHE_US + ARP_US;
        let is_absent = route == Route::Nowhere || has_moved || is_long_off;
        let end = self.end(socket);
        let has_waited = !end.is_established && now.since(end.timers.last_received) >= ARP_US;
        is_absent
            && has_waited
            && *self.interfaces[host]
                .uses_arp
                .get_or_insert_with(|| self.paths.stream((host, host)).per_mille(500))
    }
}
