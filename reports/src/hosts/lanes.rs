//! Groups a run's claims, sessions, connections and outages by host. Every list covers the whole
//! run and is sorted by start time.

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::recording::{Connection, Lane, Recording};
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::{ConnectionEnd, HoldEnd, HoldKind, TimelineEvent};
use zabsim_types::{ProcessId, ServerId, SessionId, Time};

/// One *lane* (row) of the host view: a copy of a program, or another holder of a claim.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) claims: Vec<Claim>,
    pub(crate) sessions: Vec<Session>,
    /// The connections that the program opened to other hosts.
    pub(crate) links: Vec<Link>,
    /// The periods in which the network between the program and some servers was blocked.
    pub(crate) cuts: Vec<ServerCut>,
    /// The periods from a failure of the program to its restart.
    pub(crate) down: Vec<Period>,
}

/// A period of virtual time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub(crate) struct Period {
    pub(crate) since: Time,
    pub(crate) until: Time,
}

/// A period in which a host claimed a resource.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(crate) struct Claim {
    /// The name of the resource.
    pub(crate) object: String,
    pub(crate) since: Time,
    /// The time of the release, or the end of the run if there was none.
    pub(crate) until: Time,
    /// Whether the claim is a lease that was never released. Its expiry is not recorded, so it may
    /// have ended before `until`.
    pub(crate) is_open_lease: bool,
}

/// A ZooKeeper session of a program.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(crate) struct Session {
    /// The session ID in hexadecimal, because a JavaScript number cannot hold 64 bits.
    pub(crate) id: String,
    /// The session's connections. There is at least one.
    pub(crate) connections: Vec<ServerConnection>,
    /// When a leader expired the session, or `None` if none did.
    pub(crate) expired: Option<Time>,
    /// When the program learned of the expiry, or `None` if it never did.
    pub(crate) noticed: Option<Time>,
}

/// A period in which a program assumed that its session was connected to a server.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(crate) struct ServerConnection {
    pub(crate) server: ServerId,
    pub(crate) since: Time,
    pub(crate) until: Time,
}

/// A period in which a program had TCP connections to a port of another host, or was refused by it.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(crate) struct Link {
    /// The name of the other host.
    pub(crate) peer: String,
    pub(crate) port: u16,
    /// The number of connections, or of refused attempts.
    pub(crate) count: u32,
    pub(crate) since: Time,
    pub(crate) until: Time,
    /// How the last connection ended.
    pub(crate) end: ConnectionEnd,
}

/// A period in which the paths between a program and some servers were blocked, in at least one
/// direction.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(crate) struct ServerCut {
    pub(crate) servers: BTreeSet<ServerId>,
    pub(crate) since: Time,
    pub(crate) until: Time,
}

/// Returns the programs in the recording's order, followed by any other holders of claims.
pub(crate) fn hosts(report: &RunReport, recording: &Recording) -> Vec<Host> {
    let programs = recording.programs.iter();
    let mut hosts: Vec<Host> = programs.map(|program| named(&program.name)).collect();
    let owners: BTreeMap<ProcessId, usize> = (recording.programs.iter().enumerate())
        .flat_map(|(host, program)| program.clients.iter().map(move |client| (*client, host)))
        .collect();
    add_claims(&mut hosts, report, recording.end);
    add_sessions(&mut hosts, &owners, report, recording);
    add_links(&mut hosts, report);
    add_cuts(&mut hosts, &owners, recording);
    add_downtime(&mut hosts, report, recording.end);
    hosts
}

/// Returns the name of a client's program, or the client's own name if it belongs to no program.
pub(crate) fn client_name(recording: &Recording, client: ProcessId) -> String {
    let mut programs = recording.programs.iter();
    let program = programs.find(|program| program.clients.contains(&client));
    program.map_or_else(|| format!("c{}", client.0), |program| program.name.clone())
}

/// Returns a host with this name and no activity.
fn named(name: &str) -> Host {
    Host {
        name: name.to_string(),
        ..Host::default()
    }
}

/// Maps each host's name to its index.
fn indexes(hosts: &[Host]) -> BTreeMap<String, usize> {
    let names = hosts.iter().map(|host| host.name.clone());
    names.zip(0..).collect()
}

/// Adds each claim to its holder, and appends a host for each holder that is not a program.
fn add_claims(hosts: &mut Vec<Host>, report: &RunReport, run_end: Time) {
    let mut indexes = indexes(hosts);
    let entries = report.timeline.iter();
    for entry in entries.filter(|entry| entry.topic == Topic::Turn) {
        let TimelineEvent::Held {
            kind: HoldKind::Claim,
            object,
            end,
        } = entry.event()
        else {
            continue;
        };
        let host = *indexes.entry(entry.who.clone()).or_insert_with(|| {
            hosts.push(named(&entry.who));
            hosts.len() - 1
        });
        hosts[host].claims.push(Claim {
            object,
            since: entry.at,
            until: match end {
                HoldEnd::Released { after_us } => entry.at.plus(after_us),
                _ => run_end,
            },
            is_open_lease: end == HoldEnd::Lease,
        });
    }
}

/// Adds the programs' sessions. `owners` maps a client to the index of its host.
fn add_sessions(
    hosts: &mut [Host],
    owners: &BTreeMap<ProcessId, usize>,
    report: &RunReport,
    recording: &Recording,
) {
    // A leader can be deposed before an expiry commits. The next leader then expires the session
    // again, so only the last expiry counts.
    let mut expired: BTreeMap<SessionId, Time> = BTreeMap::new();
    let mut noticed: BTreeMap<SessionId, Time> = BTreeMap::new();
    for entry in &report.timeline {
        match entry.event() {
            TimelineEvent::LeaderExpiredSession { session, .. } => {
                expired.insert(session, entry.at);
            }
            TimelineEvent::SessionExpired { session } => {
                noticed.entry(session).or_insert(entry.at);
            }
            _ => {}
        }
    }
    let mut sessions: BTreeMap<(usize, SessionId), Vec<&Connection>> = BTreeMap::new();
    for connection in &recording.connections {
        if let Some(&host) = owners.get(&connection.client) {
            let key = (host, connection.session);
            sessions.entry(key).or_default().push(connection);
        }
    }
    for ((host, id), connections) in sessions {
        let noticed = noticed.get(&id).copied();
        // Ignore an expiry that did not commit. That is the case if the session reconnected
        // afterward and the program was never notified of an expiry.
        let took_effect =
            |at: &Time| noticed.is_some() || connections.iter().all(|open| open.since <= *at);
        let expired = expired.get(&id).copied().filter(took_effect);
        let connections = connections.iter().map(|open| ServerConnection {
            server: open.server,
            since: open.since,
            until: open.until.unwrap_or(recording.end),
        });
        hosts[host].sessions.push(Session {
            id: id.to_string(),
            connections: connections.collect(),
            expired,
            noticed,
        });
    }
    for host in hosts {
        host.sessions
            .sort_by_key(|session| session.connections[0].since);
    }
}

/// Adds the programs' connections to other hosts.
fn add_links(hosts: &mut [Host], report: &RunReport) {
    let indexes = indexes(hosts);
    let entries = report.timeline.iter();
    for entry in entries.filter(|entry| entry.topic == Topic::Connection) {
        if let TimelineEvent::PeerConnections {
            peer,
            port,
            count,
            duration_us,
            end,
        } = entry.event()
            && let Some(&host) = indexes.get(&entry.who)
        {
            hosts[host].links.push(Link {
                peer,
                port,
                count,
                since: entry.at,
                until: entry.at.plus(duration_us),
                end,
            });
        }
    }
}

/// Adds the cuts between programs and servers. The recording has a separate cut for each client,
/// server and direction. A host's cuts with the same period are merged. `owners` maps a client to
/// the index of its host.
fn add_cuts(hosts: &mut [Host], owners: &BTreeMap<ProcessId, usize>, recording: &Recording) {
    let mut cuts: BTreeMap<(usize, Time, Time), BTreeSet<ServerId>> = BTreeMap::new();
    for cut in &recording.cuts {
        if let (Lane::Client(client), Lane::Server(server))
        | (Lane::Server(server), Lane::Client(client)) = (cut.from, cut.to)
            && let Some(&host) = owners.get(&client)
        {
            let key = (host, cut.since, cut.until);
            cuts.entry(key).or_default().insert(server);
        }
    }
    for ((host, since, until), servers) in cuts {
        let cuts = &mut hosts[host].cuts;
        // A client that the program creates during a cut gets a shorter copy of that cut. Skip such
        // copies.
        let is_copy = |last: &ServerCut| until <= last.until && servers.is_subset(&last.servers);
        if !cuts.last().is_some_and(is_copy) {
            cuts.push(ServerCut {
                servers,
                since,
                until,
            });
        }
    }
}

/// Adds the periods from a program's failure to its restart, or else to `end`.
fn add_downtime(hosts: &mut [Host], report: &RunReport, end: Time) {
    let indexes = indexes(hosts);
    let mut failed_at: Vec<Option<Time>> = vec![None; hosts.len()];
    let entries = report.timeline.iter();
    let entries = entries.filter(|entry| entry.topic == Topic::Process);
    // Earlier releases stored the start of a program as an untyped entry. If the run has no
    // `ProgramStarted` event, treat every untyped process entry as a start.
    let mut events = entries.clone().map(|entry| entry.event());
    let start = events.find(|event| *event == TimelineEvent::ProgramStarted);
    let start = start.unwrap_or(TimelineEvent::Other);
    for entry in entries {
        let Some(&host) = indexes.get(&entry.who) else {
            continue;
        };
        let (event, until) = (entry.event(), entry.at);
        if matches!(event, TimelineEvent::ProgramFailed { .. }) {
            failed_at[host].get_or_insert(entry.at);
        } else if event == start
            && let Some(since) = failed_at[host].take().filter(|since| *since < until)
        {
            hosts[host].down.push(Period { since, until });
        }
    }
    for (host, since) in hosts.iter_mut().zip(failed_at) {
        let until = end;
        host.down.extend(since.map(|since| Period { since, until }));
    }
}
