//! Detects locks that a run used but whose holders were not checked.

use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::run::{RunReport, Topic, checks_holders};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{
    CallId, CreateMode, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, SessionChange,
    parent_of,
};

/// Returns the path of what looks like a contended lock, if the run checked no lock holders. Such a
/// run would pass even if two clients held that lock. Returns `None` if there is no contended path,
/// or if a check examined any holder.
pub fn unchecked_lock(report: &RunReport, history: &[HistoryEvent]) -> Option<String> {
    let checks = report.checks.iter();
    if checks_holders(checks.map(|check| (&*check.name, check.examined))) {
        return None;
    }
    let mut contention = Contention::default();
    for entry in report
        .timeline
        .iter()
        .filter(|it| it.topic == Topic::Session)
    {
        if let TimelineEvent::SessionOpened {
            client: Some(client),
            ..
        } = entry.event()
        {
            contention.hosts.insert(client, &entry.who);
        }
    }
    let path = history.iter().find_map(|event| contention.observe(event));
    path.map(String::from)
}

/// Finds an ephemeral node whose creation failed because of a rival, or a parent under which rivals
/// created sequential ephemeral nodes. Each session of a program is a client of its own.
#[derive(Default)]
struct Contention<'a> {
    /// The host of each client that belongs to a program.
    hosts: Lookup<ProcessId, &'a str>,
    connected: LookupSet<ProcessId>,
    /// The path of each nonsequential create.
    requests: Lookup<(ProcessId, CallId), &'a str>,
    /// The clients that tried to create each node, or a sequential child of it if the flag is set.
    creators: Lookup<(&'a str, bool), Vec<ProcessId>>,
}

impl<'a> Contention<'a> {
    /// Returns the path for which `event` shows contention, if any.
    fn observe(&mut self, event: &'a HistoryEvent) -> Option<&'a str> {
        let client = event.process;
        let node = match &event.kind {
            HistoryKind::Session { change } => {
                match change {
                    SessionChange::Connected { .. } => _ = self.connected.insert(client),
                    SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => {}
                    _ => _ = self.connected.remove(&client),
                }
                return None;
            }
            HistoryKind::Invoke {
                id,
                request: Op::Create { mode, path, .. },
            } => match mode {
                CreateMode::Ephemeral => {
                    self.requests.insert((client, *id), path);
                    self.add_creator((path, false), client);
                    return None;
                }
                CreateMode::EphemeralSequential => {
                    let queue = (parent_of(path)?, true);
                    self.add_creator(queue, client);
                    queue
                }
                _ => return None,
            },
            HistoryKind::Fail {
                id,
                error: ErrorCode::NodeExists,
                ..
            } => (*self.requests.get(&(client, *id))?, false),
            _ => return None,
        };
        let mut creators = self.creators.get(&node)?.iter();
        creators
            .any(|other| self.is_rival(client, *other))
            .then_some(node.0)
    }

    fn add_creator(&mut self, node: (&'a str, bool), client: ProcessId) {
        let creators = self.creators.entry(node).or_default();
        if !creators.contains(&client) {
            creators.push(client);
        }
    }

    /// Whether `other` is neither `client` nor an earlier session of its host.
    fn is_rival(&self, client: ProcessId, other: ProcessId) -> bool {
        let host = self.hosts.get(&client);
        let is_same_host = host.is_some() && host == self.hosts.get(&other);
        client != other && (!is_same_host || self.connected.contains(&other))
    }
}
