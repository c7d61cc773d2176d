//! Tracks since when servers have been healthy and able to communicate. These are the preconditions
//! of the timed progress checks.
//!
//! A server is *healthy* if it runs, has an intact disk and clock, and uses the ensemble's active
//! configuration. A path is *clear* if no fault cuts, delays or resets its traffic. A check measures
//! a wait only from the last impairment of the servers and paths that the wait depends on, so a
//! fault elsewhere does not suspend it.
//!
//! The time to recover or synchronize depends on the amount of data, which no setting limits. Each
//! half tick of such work therefore counts as an impairment.

use super::observed_ensemble::ObservedEnsemble;
use super::timing::Timing;
use zab::{Configuration, PeerId, PeerSet, Phase, Role};
use zabsim_types::{ServerId, Time};

/// The facts about an instant that only the simulator knows.
#[derive(Clone, Copy)]
pub struct Conditions<'a> {
    /// The active configuration.
    pub config: &'a Configuration,
    /// The servers that use only `config`, and have an intact disk and clock.
    pub intact: PeerSet,
    /// Returns since when the path from one server to another has been clear, or `None` if it is
    /// cut. The time is in the future while a delayed message is in flight.
    pub clear_since: &'a dyn Fn(ServerId, ServerId) -> Option<Time>,
}

/// The times of one server's recent events.
#[derive(Clone, Default)]
pub(super) struct ServerHealth {
    /// The end of the last impairment.
    impaired_until: Time,
    /// Whether the server was not intact in the last [`Conditions`].
    is_unfit: bool,
    /// The duration of the work that has not yet counted as an impairment, in microseconds.
    work_us: u64,
    /// When the server last changed its role or phase.
    pub(super) role_changed_at: Time,
    /// When the server last stopped serving as a leader or learner.
    pub(super) served_until: Time,
    /// When the server last stopped serving as a leader.
    pub(super) led_until: Time,
    /// The start of its first election since it last served or started, if there was one.
    pub(super) looking_since: Option<Time>,
    /// When the server last received a message or vote from each server, by zero-based index.
    heard_at: Vec<Time>,
}

/// The health of all servers, by zero-based index.
#[derive(Clone)]
pub(super) struct Health(Vec<ServerHealth>);

fn index(server: ServerId) -> usize {
    usize::from(server.0) - 1
}

impl Health {
    pub(super) fn new(servers: u8) -> Health {
        let server = ServerHealth {
            heard_at: vec![Time::ZERO; usize::from(servers)],
            ..ServerHealth::default()
        };
        Health(vec![server; usize::from(servers)])
    }

    pub(super) fn impair(&mut self, server: ServerId, until: Time) {
        let health = &mut self.0[index(server)];
        health.impaired_until = health.impaired_until.max(until);
    }

    /// Records disk or pipeline work that lasts from `now` to `until`.
    pub(super) fn on_work(&mut self, timing: &Timing, server: ServerId, now: Time, until: Time) {
        let work_us = &mut self.0[index(server)].work_us;
        *work_us += until.since(now);
        if *work_us > timing.tick_us / 2 {
            *work_us = 0;
            self.impair(server, until);
        }
    }

    #[inline]
    pub(super) fn on_heard(&mut self, server: ServerId, from: ServerId, now: Time) {
        self.0[index(server)].heard_at[index(from)] = now;
    }

    /// Records a new role, or a crash if `role` is `None`. `ensemble` must still have the old role.
    pub(super) fn on_role(
        &mut self,
        ensemble: &ObservedEnsemble,
        server: ServerId,
        role: Option<&Role>,
        now: Time,
    ) {
        let (before, health) = (ensemble.server(server), &mut self.0[index(server)]);
        if before.phase() == Some(Phase::Broadcast) {
            health.served_until = now;
            if before.leads() {
                health.led_until = now;
            }
        }
        health.role_changed_at = now;
        match role.map(|role| role.phase) {
            None | Some(Phase::Broadcast) => health.looking_since = None,
            Some(Phase::Election) => _ = health.looking_since.get_or_insert(now),
            Some(_) => {}
        }
    }

    /// Records which servers are intact. A server that has not read its disk has no configuration
    /// yet, so it keeps its previous state.
    pub(super) fn on_sample(&mut self, ensemble: &ObservedEnsemble, intact: PeerSet, now: Time) {
        for (id, health) in (1..).zip(&mut self.0) {
            let phase = ensemble.server(ServerId(id)).phase();
            if !matches!(phase, None | Some(Phase::Recovery))
                && std::mem::replace(&mut health.is_unfit, !intact.contains(PeerId(id)))
            {
                health.impaired_until = health.impaired_until.max(now);
            }
        }
    }
}

/// Everything that a timed check knows about the servers at one instant.
pub(super) struct Sample<'a> {
    pub(super) now: Time,
    pub(super) timing: &'a Timing,
    pub(super) ensemble: &'a ObservedEnsemble,
    pub(super) health: &'a Health,
    pub(super) conditions: Conditions<'a>,
}

impl Sample<'_> {
    pub(super) fn servers(&self) -> impl Iterator<Item = ServerId> + use<> {
        (1..=self.timing.servers).map(ServerId)
    }

    pub(super) fn times(&self, server: ServerId) -> &ServerHealth {
        &self.health.0[index(server)]
    }

    pub(super) fn phase(&self, server: ServerId) -> Option<Phase> {
        self.ensemble.server(server).phase()
    }

    /// The leader under which `server` serves, which may be itself. `None` if it does not serve.
    pub(super) fn serves_under(&self, server: ServerId) -> Option<ServerId> {
        let role = self.ensemble.server(server).role;
        let leader = role.filter(|role| role.phase == Phase::Broadcast)?.leader?;
        Some(ServerId(leader.0))
    }

    pub(super) fn is_voter(&self, server: ServerId) -> bool {
        self.conditions.config.quorum().is_voter(PeerId(server.0))
    }

    pub(super) fn is_quorum(&self, servers: impl IntoIterator<Item = ServerId>) -> bool {
        let peers = servers.into_iter().map(|server| PeerId(server.0));
        self.conditions.config.is_quorum(peers.collect())
    }

    /// Since when `server` has been healthy, or `None` if it is not.
    pub(super) fn healthy_since(&self, server: ServerId) -> Option<Time> {
        let (seen, health) = (self.ensemble.server(server), self.times(server));
        let is_healthy = seen.up && !seen.paused && !health.is_unfit;
        Some(health.impaired_until).filter(|since| is_healthy && *since <= self.now)
    }

    /// Since when both paths between two servers have been clear, or `None` if they are not.
    pub(super) fn connected_since(&self, one: ServerId, other: ServerId) -> Option<Time> {
        let clear_since = self.conditions.clear_since;
        let since = clear_since(one, other)?.max(clear_since(other, one)?);
        (since <= self.now).then_some(since)
    }

    /// When `server` last received a message or vote from `from`.
    pub(super) fn heard_at(&self, server: ServerId, from: ServerId) -> Time {
        self.times(server).heard_at[index(from)]
    }

    /// When `server` last received a message or vote from a server that is not in `group`.
    pub(super) fn heard_outsider_at(&self, server: ServerId, group: &[ServerId]) -> Time {
        let outsiders = self.servers().filter(|other| !group.contains(other));
        let times = outsiders.map(|other| self.heard_at(server, other));
        times.max().unwrap_or(Time::ZERO)
    }

    /// The longest time from `since` until `server` resends its vote, in microseconds.
    pub(super) fn backoff_us(&self, server: ServerId, since: Time) -> u64 {
        let began = self.times(server).looking_since.unwrap_or(since);
        self.timing.backoff_us(since.since(began))
    }

    /// Whether every server's clock has advanced by more than `limit_us` since `since`.
    pub(super) fn is_overdue(&self, since: Time, limit_us: u64) -> bool {
        self.now > since.plus(self.timing.on_slowest_clock(limit_us))
    }
}
