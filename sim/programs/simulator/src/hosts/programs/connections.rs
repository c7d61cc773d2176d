//! Summarizes the TCP connections that programs open to other hosts, for reports.
//!
//! The connections from one host to one port form *periods*. A period lasts while any of its
//! connections is open. After an orderly close, the period continues if another connection opens
//! soon. A client with one connection for each request therefore has few periods. Refused attempts
//! form their own periods.
//!
//! Each period produces an update when it begins and another when it is complete, so a run that
//! halts early still has its open periods. Nothing here affects the run.

use std::collections::VecDeque;
use zabsim_collections::Lookup;
use zabsim_engine::environment::host_event::PeerPeriod;
use zabsim_machine::{Flow, HostId};
use zabsim_types::Time;
use zabsim_types::timeline::ConnectionEnd;

/// The time without a connection after which a period is complete, in microseconds.
const GAP_US: u64 = 1_000_000;

/// The maximum number of periods of one host. Later ones are not recorded.
const PERIODS_MAX: u32 = 1_000;

/// Identifies the connections that can share a period.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Route {
    /// The host that opens the connections.
    host: HostId,
    peer: HostId,
    /// The port on `peer`.
    port: u16,
    is_refused: bool,
}

/// The periods of all programs.
#[derive(Default)]
pub(crate) struct PeerConnections {
    /// The incomplete period of each route, with its number of open connections.
    current: Lookup<Route, (PeerPeriod, u32)>,
    /// The route of each open connection, by its host and socket number.
    sockets: Lookup<(HostId, u32), Route>,
    /// The times at which routes were left without a connection, in order.
    idle: VecDeque<(Time, Route)>,
    /// The number of periods that each host has begun.
    counts: Lookup<HostId, u32>,
    /// The updates that the caller has yet to take, each with its host.
    updates: Vec<(HostId, PeerPeriod)>,
}

impl PeerConnections {
    /// Records the result of a connection attempt of `host` to the host named `peer`. `socket` is
    /// the number of the new connection, or `None` if the peer refused it.
    pub(crate) fn connect(
        &mut self,
        now: Time,
        (host, socket): (HostId, Option<u32>),
        flow: Flow,
        peer: &str,
    ) {
        self.complete_idle(now);
        let route = Route {
            host,
            peer: flow.peer,
            port: flow.port,
            is_refused: socket.is_none(),
        };
        let end = route.is_refused.then_some((now, ConnectionEnd::Refused));
        if let Some((period, open)) = self.current.get_mut(&route) {
            (period.count, period.end) = (period.count.saturating_add(1), end);
            *open += u32::from(socket.is_some());
        } else {
            let count = self.counts.entry(host).or_default();
            if *count == PERIODS_MAX {
                return;
            }
            let period = PeerPeriod {
                index: *count,
                peer: peer.to_owned(),
                port: flow.port,
                count: 1,
                since: now,
                end,
            };
            *count += 1;
            self.updates.push((host, period.clone()));
            self.current
                .insert(route, (period, socket.is_some().into()));
        }
        match socket {
            Some(socket) => _ = self.sockets.insert((host, socket), route),
            None => self.idle.push_back((now, route)),
        }
    }

    /// Records the end of a connection. Ignores a socket that `host` did not open, or that has
    /// already ended.
    pub(crate) fn end(&mut self, now: Time, host: HostId, socket: u32, how: ConnectionEnd) {
        let Some(route) = self.sockets.remove(&(host, socket)) else {
            return;
        };
        let current = self.current.get_mut(&route);
        let (period, open) = current.expect("a period lasts while it has a connection");
        *open -= 1;
        if *open > 0 {
            return;
        }
        period.end = Some((now, how));
        match how {
            ConnectionEnd::Closed | ConnectionEnd::ClosedByPeer => {
                self.idle.push_back((now, route))
            }
            _ => self.complete(route),
        }
    }

    /// Ends the connections of a host whose processes have ended.
    pub(crate) fn stop(&mut self, now: Time, host: HostId) {
        let sockets = self.sockets.in_any_order().map(|(key, _)| *key);
        let own: Vec<(HostId, u32)> = sockets.filter(|(owner, _)| *owner == host).collect();
        for (_, socket) in own {
            self.end(now, host, socket, ConnectionEnd::ProgramEnded);
        }
    }

    /// Completes all periods at the end of the run. Open connections remain without an end.
    pub(crate) fn finish(&mut self) {
        self.sockets.clear();
        for (route, (period, _)) in std::mem::take(&mut self.current).into_any_order() {
            self.updates.push((route.host, period));
        }
    }

    /// Takes the periods that began or were completed since the last call, each with its host.
    pub(crate) fn take_updates(&mut self, now: Time) -> Vec<(HostId, PeerPeriod)> {
        self.complete_idle(now);
        std::mem::take(&mut self.updates)
    }

    /// Completes the periods that have had no connection for [`GAP_US`].
    fn complete_idle(&mut self, now: Time) {
        while let Some(&(since, route)) = self.idle.front()
            && since.plus(GAP_US) <= now
        {
            self.idle.pop_front();
            // The entry is stale if the route has had another connection or attempt since then.
            let end = self.current.get(&route).and_then(|(period, _)| period.end);
            if end.is_some_and(|(at, _)| at == since) {
                self.complete(route);
            }
        }
    }

    /// Ends the current period of `route`, and queues its final update.
    fn complete(&mut self, route: Route) {
        if let Some((period, _)) = self.current.remove(&route) {
            self.updates.push((route.host, period));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ConnectionEnd::{Closed, ProgramEnded, Refused, Reset};

    /// Connects host 0 to port 80 of host 1.
    fn connect(all: &mut PeerConnections, ms: u64, socket: Option<u32>) {
        let flow = Flow {
            id: 0,
            peer: 1,
            port: 80,
        };
        all.connect(Time::from_ms(ms), (0, socket), flow, "web");
    }

    /// A period as its start, its number of connections and its end. Times are in milliseconds.
    type Summary = (u64, u32, Option<(u64, ConnectionEnd)>);

    /// The latest update of each period at the time `ms`.
    fn periods(mut all: PeerConnections, ms: u64) -> Vec<Summary> {
        let mut periods = Vec::new();
        for (_, period) in all.take_updates(Time::from_ms(ms)) {
            period.store_in(&mut periods);
        }
        let summary = |period: PeerPeriod| {
            let end = period.end.map(|(at, how)| (at.as_ms(), how));
            (period.since.as_ms(), period.count, end)
        };
        periods.into_iter().map(summary).collect()
    }

    #[test]
    fn a_period_ends_after_a_gap_or_a_reset() {
        let mut all = PeerConnections::default();
        for (ms, how) in [(0, Closed), (900, Closed), (3_000, Reset), (3_100, Closed)] {
            connect(&mut all, ms, Some(1));
            all.end(Time::from_ms(ms + 10), 0, 1, how);
        }
        connect(&mut all, 3_200, Some(1));
        let expected = [
            (0, 2, Some((910, Closed))),
            (3_000, 1, Some((3_010, Reset))),
            (3_100, 1, None),
        ];
        assert_eq!(periods(all, 9_000), expected);
    }

    #[test]
    fn a_period_lasts_until_its_last_connection_ends() {
        let mut all = PeerConnections::default();
        connect(&mut all, 0, None);
        connect(&mut all, 500, None);
        connect(&mut all, 600, Some(1));
        connect(&mut all, 700, Some(2));
        all.end(Time::from_ms(800), 0, 1, Reset);
        all.end(Time::from_ms(800), 0, 1, Closed);
        all.stop(Time::from_ms(4_000), 1);
        all.stop(Time::from_ms(5_000), 0);
        let expected = [
            (0, 2, Some((500, Refused))),
            (600, 2, Some((5_000, ProgramEnded))),
        ];
        assert_eq!(periods(all, 5_000), expected);
    }

    #[test]
    fn the_number_of_periods_is_bounded() {
        let mut all = PeerConnections::default();
        for ms in 0..2 * u64::from(PERIODS_MAX) {
            connect(&mut all, ms, Some(1));
            all.end(Time::from_ms(ms), 0, 1, Reset);
        }
        all.finish();
        assert_eq!(periods(all, 9_000).len(), PERIODS_MAX as usize);
    }
}
