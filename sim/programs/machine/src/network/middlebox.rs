//! A middlebox that drops idle TCP connections, as NAT gateways, firewalls and load balancers do.
//! It notifies neither end. It drops later packets, or responds to them with a reset.

use super::connection::Connection;
use super::{HostId, Network, Socket};
use zabsim_types::Time;

/// A middlebox in front of one host.
pub(super) struct Middlebox {
    /// The ID of the fault injection that added it.
    injection: u32,
    host: HostId,
    /// The time at which it was added. Earlier silence does not count.
    since: Time,
    /// The time without a packet after which it drops a connection, in microseconds.
    idle_us: u64,
    /// Whether it responds to the packets of a dropped connection with a reset.
    resets: bool,
}

impl Connection {
    /// Drops the connection if it has been idle for too long. The middleboxes have no timers, so
    /// call this before each packet and before one of them is removed.
    fn drop_if_idle(&mut self, now: Time, middleboxes: &[Middlebox]) {
        if self.dropped_with_resets.is_none() && self.ends[0].is_established {
            let expired = middleboxes.iter().filter(|middlebox| {
                self.ends.iter().any(|end| end.host == middlebox.host)
                    && now.since(self.last_packet.max(middlebox.since)) >= middlebox.idle_us
            });
            let first = expired.min_by_key(|middlebox| middlebox.idle_us);
            self.dropped_with_resets = first.map(|middlebox| middlebox.resets);
        }
    }
}

impl Network {
    /// Starts a fault that drops each connection of `host` that carries no packet for `idle_us`,
    /// until [`restore`](Self::restore) is called with the same `injection` ID. A dropped connection
    /// never recovers. If `resets` is set, its packets cause a reset instead of being lost.
    pub fn drop_idle_connections(
        &mut self,
        now: Time,
        injection: u32,
        host: HostId,
        idle_us: u64,
        resets: bool,
    ) {
        self.middleboxes.push(Middlebox {
            injection,
            host,
            since: now,
            idle_us,
            resets,
        });
    }

    /// Removes the middleboxes of the fault with this injection ID.
    pub(super) fn remove_middleboxes(&mut self, now: Time, injection: u32) {
        if self.middleboxes.iter().any(|it| it.injection == injection) {
            for connection in self.connections.values_in_any_order() {
                connection.drop_if_idle(now, &self.middleboxes);
            }
            self.middleboxes.retain(|it| it.injection != injection);
        }
    }

    /// Passes a packet of `socket` through the middleboxes. Returns `None` if it passes, and
    /// otherwise whether it causes a reset.
    pub(super) fn cross_middlebox(&mut self, now: Time, socket: Socket) -> Option<bool> {
        let connection = self.connections.get_mut(&socket.connection)?;
        connection.drop_if_idle(now, &self.middleboxes);
        connection.last_packet = now;
        connection.dropped_with_resets
    }
}
