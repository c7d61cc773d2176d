//! Chooses the kind, the hosts and the duration of one aimed fault.

use super::kinds::{AimedKind, Length, Scope, Severity, THEMES, Theme, Trait};
use super::site::{Class, Site};
use super::usage::Usage;
use crate::spec::{Plan, TIMEOUT_US_MAX};
use std::collections::BTreeSet;
use zabsim_random::Stream;
use zabsim_types::fault_coverage::ANY_TIME;
use zabsim_types::{ServerId, seed_cycles};

/// The factor by which a seed's favorite kinds are more likely.
const FAVORITE_FACTOR: u64 = 5;

/// The state of the system when a fault is chosen.
pub struct Situation<'a> {
    pub(crate) plan: &'a Plan,
    /// The seed of the current part of the run.
    pub(crate) seed: u64,
    pub(crate) copies: Vec<CopyState>,
    /// The servers that are up.
    pub(crate) servers: Vec<ServerId>,
    pub(crate) leader: Option<ServerId>,
}

impl Situation<'_> {
    pub(super) fn has_holder(&self) -> bool {
        self.copies.iter().any(|copy| !copy.claims.is_empty())
    }
}

/// The state of one copy of a program.
pub struct CopyState {
    /// Whether its program is running and is not paused.
    pub is_running: bool,
    /// Whether it is down, stopping or not ready again.
    pub is_restarting: bool,
    /// Whether its next fsync will fail.
    pub will_fail: bool,
    /// The resources that it claims.
    pub claims: Vec<String>,
    /// The server to which it has a connection, if any.
    pub server: Option<ServerId>,
}

/// A copy of a program or a server, for counting simultaneous failures.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Victim {
    Copy(usize),
    Server(ServerId),
}

/// A kind of fault with its hosts.
pub(super) struct Choice {
    pub(super) kind: &'static AimedKind,
    pub(super) peers: Vec<usize>,
    pub(super) servers: Vec<ServerId>,
    /// The hosts that count as failed while the fault lasts.
    pub(super) victims: Vec<Victim>,
    /// The path of a node to delete, if the kind needs one.
    pub(super) path: Option<String>,
}

/// The inputs of a choice.
pub(super) struct Chooser<'a> {
    pub(super) usage: &'a Usage,
    pub(super) situation: &'a Situation<'a>,
    /// The hosts that have failed and have not recovered.
    pub(super) failed: BTreeSet<Victim>,
    /// The severity that replaces the seed's theme in a run that has reached a goal.
    pub(super) severity_max: Option<Severity>,
    pub(super) stream: &'a mut Stream,
}

/// Removes a random item from `(weight, item)` pairs. Returns `None` if no weight is positive.
pub(super) fn take_weighted<T>(stream: &mut Stream, items: &mut Vec<(u64, T)>) -> Option<T> {
    items.iter().find(|(weight, _)| *weight > 0)?;
    let indexes = Vec::from_iter(items.iter().map(|(weight, _)| *weight).zip(0..));
    Some(items.remove(stream.pick_weighted(&indexes)).1)
}

impl Chooser<'_> {
    /// Returns the seed's theme. A user who lists the kinds gets all of them with every seed.
    fn theme(&self) -> Theme {
        match (
            self.severity_max,
            self.usage.selection.kinds.included.is_empty(),
        ) {
            (Some(severity), _) => (severity, &[]),
            (None, true) => THEMES[seed_cycles::fault_theme(self.situation.seed)],
            (None, false) => (Severity::Process, &[]),
        }
    }

    /// Whether a fault may outlast the timeout of a session.
    pub(super) fn allows_expiry(&self) -> bool {
        self.theme().0 > Severity::Connection
    }

    /// Samples the copy for a timed fault, and prefers holders. Returns `None` if none is running.
    pub(super) fn copy(&mut self) -> Option<usize> {
        let states = self.situation.copies.iter().zip(&self.usage.copies);
        let has_holder = self.situation.has_holder();
        let weights = states.map(|(state, usage)| match state.claims.is_empty() {
            _ if !state.is_running => 0,
            false => 6 * self.usage.copies.len() as u64,
            true if !usage.traits.contains(&Trait::Machine) => 1,
            true if !has_holder && self.usage.is_latest_writer(usage) => 8,
            true => 3,
        });
        take_weighted(self.stream, &mut weights.zip(0..).collect())
    }

    /// Samples a fault for `copy` at `site`, and prefers kinds that are untried there.
    /// `goal` is the only allowed kind, if any. Returns `None` if no fault is possible now.
    pub(super) fn fault(
        &mut self,
        copy: usize,
        site: Option<&Site>,
        goal: Option<&AimedKind>,
    ) -> Option<Choice> {
        let (name, class) = site.map_or((ANY_TIME, Class::Timed), |it| (&it.name, it.class));
        let (own, (mut severity_max, favorites)) = (&self.usage.copies[copy], self.theme());
        // Without a session, the intermediate limit would only waste the seed.
        if severity_max == Severity::Session && !own.traits.contains(&Trait::Ensemble) {
            severity_max = Severity::Process;
        }
        let tried = &self.usage.programs[own.program].1.get(name)?.tried;
        // The most common mistake is a holder that outlives its session, so try that early.
        let favors_expiry = site.is_none()
            && !self.situation.copies[copy].claims.is_empty()
            && (severity_max == Severity::Session || favorites.is_empty());
        let kinds = self.usage.kinds(copy, class);
        let kinds = kinds
            .filter(|kind| goal.map_or(kind.severity <= severity_max, |it| it.name == kind.name));
        let mut kinds = Vec::from_iter(kinds.map(|kind| {
            let tries = tried.iter().filter(|name| **name == kind.name).count() as u64;
            let weight = 60 * kind.weight(class);
            let is_overdue = favors_expiry && kind.length == Length::Expiry && tries == 0;
            match is_overdue || favorites.contains(&kind.name) {
                true => (weight * FAVORITE_FACTOR, kind),
                false => (weight.div_ceil(1 + tries), kind),
            }
        }));
        loop {
            let kind = take_weighted(self.stream, &mut kinds)?;
            let choice = self.hosts(kind, copy, site);
            if choice.as_ref().is_some_and(|it| self.is_within_limit(it)) {
                return choice;
            }
        }
    }

    fn is_within_limit(&self, choice: &Choice) -> bool {
        let new = choice.victims.iter().filter(|it| !self.failed.contains(it));
        let count = self.failed.len() + new.count();
        (self.usage.selection.failures_max).is_none_or(|max| count <= max as usize)
    }

    /// Selects the hosts for `kind`. Returns `None` if no host is eligible.
    fn hosts(
        &mut self,
        kind: &'static AimedKind,
        copy: usize,
        site: Option<&Site>,
    ) -> Option<Choice> {
        let receiver = site.and_then(|site| site.peer);
        let (usage, situation) = (self.usage, self.situation);
        let mut choice = Choice {
            kind,
            peers: Vec::new(),
            servers: Vec::new(),
            victims: vec![Victim::Copy(copy)],
            path: None,
        };
        match kind.scope {
            Scope::Host => {
                if kind.needs.contains(&Trait::Ensemble)
                    && !kind.needs.contains(&Trait::Destructive)
                {
                    situation.copies[copy].server?;
                }
                choice.peers.extend(receiver);
                if kind.name == "delete-node" {
                    choice.path = Some(self.path(copy, site)?);
                }
            }
            Scope::Ensemble => {
                (situation.servers.len() == usage.servers.len()).then_some(())?;
                choice.servers.clone_from(&situation.servers);
                choice.victims = vec![Victim::Server(*choice.servers.first()?)];
            }
            Scope::Fault => return None,
            Scope::Links => {
                choice.peers.extend(&usage.copies[copy].peers);
                if self.stream.per_mille(500) {
                    let random = *self.stream.pick(&choice.peers);
                    choice.peers = vec![receiver.unwrap_or(random)];
                }
            }
            Scope::Replicas => {
                let others = (0..usage.copies.len()).filter(|other| *other != copy);
                let group_of = |copy: usize| usage.copies[copy].group;
                (choice.peers).extend(others.filter(|it| group_of(*it) == group_of(copy)));
            }
            Scope::Copies | Scope::Programs => {
                let others = usage.copies.iter().enumerate().filter(|(index, other)| {
                    *index != copy
                        && situation.copies[*index].is_running
                        && usage.is_target(*index)
                        && other.traits.contains(&Trait::Machine)
                        && (kind.scope == Scope::Programs
                            || other.group == usage.copies[copy].group)
                });
                choice.peers.extend(others.map(|(index, _)| index));
                choice.peers.first()?;
                (choice.victims).extend(choice.peers.iter().copied().map(Victim::Copy));
            }
            Scope::Server | Scope::Follower | Scope::Leader | Scope::Quorum => {
                choice.servers = self.servers(kind.scope, copy)?;
                choice.victims = choice.servers.iter().copied().map(Victim::Server).collect();
            }
        }
        Some(choice)
    }

    /// Selects a node that `copy` uses, and prefers the one that `site` names.
    fn path(&mut self, copy: usize, site: Option<&Site>) -> Option<String> {
        let paths = self.usage.paths(copy);
        let named = site.and_then(|it| it.name.split_once(' ')).map(|it| it.1);
        let named = named.filter(|it| paths.contains(it));
        let path = named.or_else(|| (!paths.is_empty()).then(|| *self.stream.pick(&paths)));
        path.map(String::from)
    }

    /// Selects the servers of `scope`. Returns `None` if they are down or not allowed.
    fn servers(&mut self, scope: Scope, copy: usize) -> Option<Vec<ServerId>> {
        let Situation { plan, copies, .. } = self.situation;
        let mut servers = self.situation.servers.clone();
        servers.retain(|id| self.usage.servers.contains(id));
        self.stream.shuffle(&mut servers);
        let mut count = 1;
        match scope {
            Scope::Leader => servers.retain(|id| Some(*id) == self.situation.leader),
            Scope::Follower => {
                let leader = self.situation.leader?;
                servers.retain(|id| *id != leader);
                servers.sort_by_key(|id| !copies.iter().any(|it| it.server == Some(*id)));
            }
            Scope::Quorum => {
                servers.retain(|id| id.0 <= plan.ensemble.voters);
                count = usize::from(plan.ensemble.voters) / 2 + 1;
            }
            _ => servers.retain(|id| copies[copy].server.is_none_or(|own| own == *id)),
        }
        servers.get(..count).map(<[_]>::to_vec)
    }

    /// Samples one of the timeouts of `copy`, in microseconds. If it has none, uses those of the
    /// other copies, and then the scenario's `session_timeout`.
    pub(super) fn timeout_us(&mut self, copy: usize) -> u64 {
        let mut known = Vec::from_iter(self.usage.copies[copy].timeouts_us.iter().copied());
        if known.is_empty() {
            known.extend(self.usage.copies.iter().flat_map(|it| &it.timeouts_us));
        }
        if known.is_empty() {
            known.push(u64::from(self.situation.plan.session_timeout_ms) * 1_000);
        }
        TIMEOUT_US_MAX.min(*self.stream.pick(&known))
    }

    /// Samples a duration for a host with this timeout, in microseconds.
    pub(super) fn duration_us(&mut self, length: Length, timeout_us: u64) -> u64 {
        let ensemble = &self.situation.plan.ensemble;
        let tick_us = u64::from(ensemble.tick_ms) * 1_000;
        let percent = |min: u64, max: u64| (timeout_us * min / 100, timeout_us * max / 100);
        // A server expires sessions only once per tick, and another host needs time to take over.
        let expired_us = timeout_us + 2 * tick_us;
        let beyond = (
            expired_us + timeout_us / 10,
            expired_us + timeout_us * 7 / 10,
        );
        // A client reconnects after two thirds of its timeout. It may have been idle for a third.
        let (unnoticed, noticed) = (percent(2, 25), percent(40, 70));
        let range = match length {
            Length::Instant | Length::Shutdown => return 0,
            Length::Survived | Length::Timeout if !self.allows_expiry() => {
                self.stream.pick_weighted(&[(2, unnoticed), (1, noticed)])
            }
            Length::Survived => *(self.stream).pick(&[unnoticed, noticed, (noticed.1, expired_us)]),
            Length::Expiry => {
                let much_longer = (beyond.1, expired_us + 2 * timeout_us);
                self.stream.pick_weighted(&[(6, beyond), (1, much_longer)])
            }
            Length::Timeout => {
                let length =
                    (self.stream).pick_weighted(&[(1, Length::Survived), (2, Length::Expiry)]);
                return self.duration_us(length, timeout_us);
            }
            Length::Downtime => {
                (self.stream).pick_weighted(&[(3, (100_000, 2_000_000)), (1, beyond)])
            }
            Length::Lag => {
                let limit_us = timeout_us.min(tick_us * u64::from(ensemble.sync_limit));
                (limit_us / 4, limit_us * 3 / 4)
            }
            Length::Background => percent(50, 200),
            Length::Storm => percent(300, 400),
        };
        self.stream.range(range).max(1)
    }
}
