//! TCP's timers: the connect timeout, the retransmission timeout and keepalive.

use super::{Delivery, HostId, Network, QueueKey, QueuedEvent, Socket};
use zabsim_programs::{Control, Input};
use zabsim_types::Time;

/// Linux's connect timeout with the default `tcp_syn_retries`, in microseconds.
const CONNECT_US: u64 = 127_000_000;
/// Linux's retransmission timeout with the default `tcp_retries2`, in microseconds.
const RETRANSMIT_US: u64 = 924_600_000;

/// A socket's timeout options, in microseconds. Zero means Linux's default.
#[derive(Clone, Copy, Default)]
pub(crate) struct Timeouts {
    /// The time after which a connection attempt fails.
    pub(crate) connect_us: u64,
    /// The time for which sent data may stay unacknowledged (`TCP_USER_TIMEOUT`).
    pub(crate) user_us: u64,
    /// The idle time before the first keepalive probe. By default, there are no probes.
    pub(crate) idle_us: u64,
    /// The time between two keepalive probes.
    pub(crate) interval_us: u64,
    /// The number of unanswered keepalive probes after which the connection fails.
    pub(crate) probes: u64,
}

/// The timer state of one socket.
#[derive(Default)]
pub(super) struct Timers {
    options: Timeouts,
    /// The time of the last segment from the peer, or else of the connection attempt.
    pub(super) last_received: Time,
    /// The time since which sent segments have been undeliverable, or `None` if they are being
    /// delivered.
    pub(super) stalled_since: Option<Time>,
    /// The timer's entry in the host's event queue, or `None` if it is not armed.
    queue_key: Option<QueueKey>,
}

impl Timers {
    /// Returns the time at which the connection fails unless the peer responds, or `None` if no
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
        if let Some(since) = self.stalled_since {
            return Some(since.plus(nonzero_or(user_us, RETRANSMIT_US)));
        }
        let silence_us =
            nonzero_or(user_us, idle_us + probes * interval_us).max(idle_us + interval_us);
        (idle_us > 0).then(|| self.last_received.plus(silence_us))
    }

    /// Returns the time of the first keepalive probe, or `None` if keepalive is off or the
    /// connection is not established and idle.
    fn first_probe(&self, is_established: bool) -> Option<Time> {
        let is_probing = is_established && self.stalled_since.is_none() && self.options.idle_us > 0;
        is_probing.then(|| self.last_received.plus(self.options.idle_us))
    }
}

impl Network {
    /// Applies timeout options to the socket `number` of `host`, if that socket is open.
    pub(crate) fn set_timeouts(&mut self, now: Time, host: HostId, number: u32, options: Timeouts) {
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

    pub(super) fn cancel_timer(&mut self, socket: Socket) {
        let end = self.end(socket);
        if let (host, Some(queue_key)) = (end.host, end.timers.queue_key.take()) {
            self.interfaces[host].event_queue.remove(&queue_key);
        }
    }

    /// Sets an open socket's timer to its next probe or deadline.
    pub(super) fn arm_timer(&mut self, now: Time, socket: Socket) {
        self.cancel_timer(socket);
        let end = self.end(socket);
        let (host, timers) = (end.host, &end.timers);
        let probe = timers
            .first_probe(end.is_established)
            .map(|first| match first > now {
                true => first,
                false => now.plus(timers.options.interval_us.max(1)),
            });
        let next = probe
            .into_iter()
            .chain(timers.deadline(end.is_established))
            .min();
        if let Some(at) = next.filter(|_| end.number.is_some()) {
            let queue_key = self.schedule(at.max(now), host, QueuedEvent::Timer(socket));
            self.end(socket).timers.queue_key = Some(queue_key);
        }
    }

    /// Performs a keepalive probe or times the connection out. Returns the error for the process if
    /// the connection fails.
    pub(super) fn timer_expires(&mut self, now: Time, socket: Socket) -> Option<Delivery> {
        let has_round_trip = [socket, socket.peer()]
            .into_iter()
            .all(|end| self.is_reachable(self.path_of(end)));
        let (flow, has_peer) = (
            self.flow_of(socket),
            self.end(socket.peer()).number.is_some(),
        );
        let end = self.end(socket);
        let connection = end.number?;
        let is_due = |at: Option<Time>| at.is_some_and(|at| at <= now);
        if is_due(end.timers.first_probe(end.is_established))
            && has_round_trip
            && !end.is_blackholed
        {
            if !has_peer {
                self.close_silently(now, socket);
                return Some(Delivery::Input(Input::Reset { connection }, Some(flow)));
            }
            end.timers.last_received = now;
        } else if is_due(end.timers.deadline(end.is_established)) {
            self.close_silently(now, socket);
            return Some(Delivery::Control(Control::TimedOut { connection }));
        }
        self.arm_timer(now, socket);
        None
    }
}
