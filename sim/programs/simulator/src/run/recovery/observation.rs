//! The signals that a run has shown. A *host* is one copy of a program.

use super::final_threads::Threads;
use super::series::{Period, Series, Sighting, intersection};
use super::subjects::Subjects;
use crate::evaluation::checks::recovery::ANY_REQUEST;
use crate::evaluation::index::Host;
use crate::evaluation::index::activity::Activity;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::spec::{InferredProperty, Signal};
use zabsim_model::TxnKind;
use zabsim_types::redaction::may_stand_for;
use zabsim_types::{SessionId, Time};

/// The signals of a run up to some time, and the faults that may have disturbed them.
#[derive(Default)]
pub(super) struct Observation {
    /// The sightings of each subject.
    pub(super) series: BTreeMap<(Signal, String), Series>,
    /// The notifications of each subject of [`Signal::Watch`].
    pub(super) notifications: BTreeMap<String, Series>,
    /// The subjects of [`Signal::Watch`] with which a host waits for another copy's ephemeral node.
    pub(super) contended: BTreeSet<String>,
    pub(super) hosts: Vec<Host>,
    /// The subjects of [`Signal::Watch`] with a node that is sequential or does not exist.
    pub(super) transient: BTreeSet<String>,
    pub(super) subjects: Subjects,
    /// The periods in which faults were active.
    pub(super) faults: Vec<Period>,
    /// The times at which a program started or opened a session, each with its host.
    pub(super) starts: Vec<(Time, usize)>,
    /// The times at which a program ended, each with its host, in order.
    pub(super) exits: Vec<(Time, usize)>,
    /// The time at which a holder was killed for good, and its host.
    pub(super) killed: Option<(Time, usize)>,
    /// The hosts that have found an ephemeral node of each subject taken.
    pub(super) rivals: BTreeMap<String, BTreeSet<usize>>,
    /// The host of each role that a persistent node now assigns, by the node's top directory.
    pub(super) assignments: BTreeMap<String, Vec<usize>>,
    /// The longest time that an abandoned session takes to expire, in microseconds.
    pub(super) expiry_us: u64,
    /// The time at which the faults began.
    pub(super) origin: Time,
    /// The time at which all faults ended.
    pub(super) healed: Time,
    /// The time of the observation.
    pub(super) end: Time,
    /// The number of each named member.
    pub(super) members: BTreeMap<String, usize>,
    pub(super) threads: Threads,
    /// Each host's latest request with each subject.
    pub(super) attempts: BTreeMap<(String, usize), Attempt>,
    /// Whether a fault has moved a program's wall clock.
    pub(super) has_clock_jump: bool,
    /// Whether an operator has deleted nodes, which the programs may be unable to create again.
    pub(super) has_lost_nodes: bool,
}

/// A host's latest request with one subject.
#[derive(Default)]
pub(super) struct Attempt {
    pub(super) at: Time,
    /// The number of consecutive requests up to this one that have missed their nodes.
    pub(super) misses: u32,
}

/// The periods in which each session was connected.
pub(super) type Connections = BTreeMap<SessionId, Vec<Period>>;

impl Observation {
    /// Returns the longest time from a host's first start to its final exit, in microseconds.
    pub(super) fn lifetime_us(&self) -> u64 {
        let processes = self.series.iter().filter(|it| it.0.0 == Signal::Process);
        let lifetimes = processes.flat_map(|it| &it.1.sightings).map(|it| it.period);
        lifetimes.map(|it| it.1.since(it.0)).max().unwrap_or(0)
    }

    /// Returns the last two thirds of the time from the start of the faults to `end`. That excludes
    /// the startup.
    pub(super) fn window_until(&self, end: Time) -> Period {
        (self.origin.plus(end.since(self.origin) / 3), end)
    }

    /// Returns a saved property with the subject that this run has for it, if that is masked.
    pub(super) fn unmasked(&self, saved: &InferredProperty) -> InferredProperty {
        let mut subjects = self
            .series
            .keys()
            .filter(|(signal, _)| *signal == saved.signal);
        let own = subjects.find(|(_, subject)| may_stand_for(&saved.subject, subject));
        InferredProperty {
            subject: own.map_or(&saved.subject, |(_, subject)| subject).clone(),
            ..saved.clone()
        }
    }

    /// Iterates over the hosts that run one of `programs`.
    pub(super) fn copies_of<'a>(&'a self, programs: &'a [String]) -> impl Iterator<Item = usize> {
        (0..self.hosts.len()).filter(|host| programs.contains(&self.hosts[*host].program))
    }

    /// Adds a sighting of a member on a host.
    pub(super) fn add(
        &mut self,
        subject: (Signal, String),
        (member, host): (usize, usize),
        period: Period,
    ) -> &mut Sighting {
        let sightings = &mut self.series.entry(subject).or_default().sightings;
        sightings.push(Sighting::new(member, host, period));
        sightings.last_mut().expect("it was just added")
    }

    /// Returns the number of the member with this name.
    pub(super) fn member(&mut self, name: String) -> usize {
        let next = self.members.len();
        *self.members.entry(name).or_insert(next)
    }

    /// Returns the subject for all requests of the program on `host`.
    pub(super) fn any_request(&self, host: usize) -> (Signal, String) {
        let program = &self.hosts[host].program;
        (Signal::Requests, format!("{ANY_REQUEST}{program}"))
    }
}

/// Returns the path and the host of each ephemeral node, for each period in which it existed and its
/// session was connected.
pub(super) fn owned_nodes<'a>(
    activity: &Activity<'a>,
    connections: &Connections,
) -> Vec<(&'a str, usize, Period)> {
    // The log has no times, so a transaction gets that of the latest request up to it.
    let calls = activity.calls.iter();
    let times = BTreeMap::from_iter(calls.filter_map(|call| Some((call.txn?.zxid, call.at))));
    let time_of = |zxid| (times.range(..=zxid).next_back()).map_or(Time::ZERO, |(_, at)| *at);
    let mut owned = Vec::new();
    for node in activity.nodes() {
        let Some((id, session)) = node
            .owner
            .and_then(|it| activity.sessions.get_key_value(&it))
        else {
            continue;
        };
        let (connected, created) = (&connections[id], time_of(node.created));
        let is_connected = connected.last().is_some_and(|it| it.1 == activity.end);
        let deletion = (node.removal).filter(|it| it.what != TxnKind::CloseSession || is_connected);
        let removed = deletion.map_or(activity.end, |it| time_of(it.zxid).max(created));
        let periods = (connected.iter()).filter_map(|it| intersection(*it, (created, removed)));
        owned.extend(periods.map(|period| (node.path, session.host, period)));
    }
    owned
}
