//! Responds to four-letter words, which are admin commands such as `ruok` and `mntr`. The responses
//! have ZooKeeper 3.9's format, because monitors and clients parse them.
//!
//! Source: `FourLetterCommands`, and the responses of a 3.9.5 ensemble.

use super::statistics::{ConnectionStatistics, Counters};
use std::collections::BTreeMap;
use std::fmt::Write;
use zabsim_simulator::{ConnId, Live, ServerStatus, ServerView};
use zabsim_types::{ServerId, SessionId, ZPath};
use zabsim_wire::Word;

/// The ZooKeeper version that the servers report.
const VERSION: &str = ServerStatus::VERSION;

/// The statistics and settings of one server that the socket layer tracks.
pub(crate) struct Traffic<'a> {
    /// How long the ensemble has been serving.
    pub(crate) uptime_ms: u64,
    /// The server's open connections, including the one that sent the four-letter word.
    pub(crate) connections: Vec<&'a ConnectionStatistics>,
    /// The totals of all connections to this server, open and closed.
    pub(crate) totals: Counters,
    /// The number of open sessions in the whole ensemble.
    pub(crate) global_sessions: usize,
    /// The server's client port.
    pub(crate) port: u16,
    /// ZooKeeper's `tickTime`, in milliseconds.
    pub(crate) tick_ms: u32,
    /// The minimum and maximum session timeout, in milliseconds.
    pub(crate) session_timeout_ms: (u32, u32),
}

/// Returns the response of `server` to `word`. The response is empty if the server is down.
pub(crate) fn respond(
    word: Word,
    server: ServerId,
    live: &Live<'_>,
    traffic: &Traffic<'_>,
) -> String {
    let mut status = live.server_status(server);
    status.connections = traffic.connections.len();
    (status.received, status.sent) = (traffic.totals.received, traffic.totals.sent);
    status.latency_ms = traffic.totals.latency_ms();
    status.outstanding = traffic
        .connections
        .iter()
        .map(|open| open.outstanding())
        .sum();
    let lines = |line: fn(&ConnectionStatistics) -> String| -> String {
        traffic
            .connections
            .iter()
            .map(|open| line(open) + "\n")
            .collect()
    };
    match word {
        _ if !status.is_up => String::new(),
        Word::Ruok => "imok".to_string(),
        // `gtmk` returns the trace mask, and 306 is ZooKeeper's default mask.
        Word::Gtmk => "306".to_string(),
        Word::Envi => format_envi(),
        Word::Isro => status.isro().to_string(),
        _ if status.mode.is_none() => ServerStatus::NOT_SERVING.to_string(),
        Word::Srvr => status.srvr(None),
        Word::Stat => status.srvr(Some(&lines(|open| open.summary() + ")"))),
        Word::Cons => lines(ConnectionStatistics::to_string) + "\n",
        Word::Conf => format_conf(server, live, &status, traffic),
        Word::Srst => "Server stats reset.\n".to_string(),
        Word::Crst => "Connection stats reset.\n".to_string(),
        Word::Mntr => format_mntr(server, live, &status, traffic),
        Word::Dump | Word::Wchs | Word::Wchc | Word::Wchp | Word::Dirs | Word::Hash => {
            format_listing(word, &live.server(server), traffic)
        }
    }
}

/// The response to a word that lists the server's watches, ephemeral nodes or storage.
fn format_listing(word: Word, view: &ServerView, traffic: &Traffic<'_>) -> String {
    match word {
        Word::Dump => format_dump(view, traffic),
        Word::Wchs => {
            let watches = &view.monitor.watches;
            let total: usize = watches.iter().map(|(_, paths)| paths.len()).sum();
            format!(
                "{} connections watching {} paths\nTotal watches:{total}\n",
                watches.len(),
                watchers_by_path(view).len()
            )
        }
        Word::Wchc => {
            let mut text = String::new();
            for (conn, paths) in &view.monitor.watches {
                let _ = writeln!(text, "{:#x}", session_of(view, *conn).0);
                add_paths(&mut text, paths);
            }
            text + "\n"
        }
        Word::Wchp => {
            let mut text = String::new();
            for (path, sessions) in watchers_by_path(view) {
                let _ = writeln!(text, "{path}");
                for session in sessions {
                    let _ = writeln!(text, "\t{:#x}", session.0);
                }
            }
            text + "\n"
        }
        Word::Dirs => format!("datadir_size: {0}\nlogdir_size: {0}\n", view.monitor.bytes),
        Word::Hash => match view.monitor.digest {
            Some(digest) => format!("{:#x}: {digest}\n", view.applied.0),
            None => "\n".to_string(),
        },
        _ => unreachable!("{word} is not a listing"),
    }
}

/// Returns the session of the connection `conn`, or `SessionId::NONE` if the server has no such
/// connection.
fn session_of(view: &ServerView, conn: ConnId) -> SessionId {
    let connections = view.connections.iter();
    let mut matching = connections.filter(|(other, ..)| *other == conn);
    matching
        .next()
        .map_or(SessionId::NONE, |(_, _, session)| *session)
}

/// Appends one tab-indented line for each path.
fn add_paths(text: &mut String, paths: &[ZPath]) {
    for path in paths {
        let _ = writeln!(text, "\t{path}");
    }
}

/// Returns the sessions that watch each path.
fn watchers_by_path(view: &ServerView) -> BTreeMap<&ZPath, Vec<SessionId>> {
    let mut sessions = BTreeMap::<_, Vec<SessionId>>::new();
    for (conn, paths) in &view.monitor.watches {
        for path in paths {
            sessions
                .entry(path)
                .or_default()
                .push(session_of(view, *conn));
        }
    }
    sessions
}

/// The response to `conf`: the server's settings and the ensemble's membership.
fn format_conf(
    server: ServerId,
    live: &Live<'_>,
    status: &ServerStatus,
    traffic: &Traffic<'_>,
) -> String {
    let ensemble = live.ensemble();
    let mut text = format!("clientPort={}\nsecureClientPort=-1\n", traffic.port);
    text += "dataDir=/zabsim/data/version-2\ndataDirSize=0\n";
    text += "dataLogDir=/zabsim/data/version-2\ndataLogSize=0\n";
    let (min, max) = traffic.session_timeout_ms;
    let _ = writeln!(text, "tickTime={}", traffic.tick_ms);
    let _ = writeln!(text, "maxClientCnxns={}", ensemble.rules.connections_max);
    let _ = writeln!(text, "minSessionTimeout={min}\nmaxSessionTimeout={max}");
    let _ = writeln!(text, "clientPortListenBacklog=-1\nserverId={}", server.0);
    if !matches!(status.mode, Some("standalone" | "read-only")) {
        let _ = writeln!(text, "initLimit={}", ensemble.init_limit);
        let _ = writeln!(text, "syncLimit={}", ensemble.sync_limit);
        text += "electionAlg=3\nelectionPort=3888\nquorumPort=2888\n";
        let peer_type = u8::from(status.mode == Some("observer"));
        let _ = write!(
            text,
            "peerType={peer_type}\nmembership: \n{}",
            live.membership(server)
        );
    }
    text
}

/// The response to `envi`: the version, and fixed values for the host and Java environment.
fn format_envi() -> String {
    let mut text = format!("Environment:\nzookeeper.version={VERSION}\n");
    for (key, value) in [
        ("host.name", "localhost"),
        ("java.version", "0"),
        ("java.vendor", "zabsim"),
        ("os.name", "zabsim"),
    ] {
        let _ = writeln!(text, "{key}={value}");
    }
    text
}

/// The response to `mntr`: one line for each monitoring metric.
fn format_mntr(
    server: ServerId,
    live: &Live<'_>,
    status: &ServerStatus,
    traffic: &Traffic<'_>,
) -> String {
    let (monitor, mode) = (live.server(server).monitor, status.mode.unwrap_or_default());
    let watches: usize = monitor.watches.iter().map(|(_, paths)| paths.len()).sum();
    let ephemerals: usize = monitor
        .ephemerals
        .iter()
        .map(|(_, paths)| paths.len())
        .sum();
    let (min, average, max) = status.latency_ms;
    let mut text = String::new();
    let mut add = |key: &str, value: &dyn std::fmt::Display| {
        let _ = writeln!(text, "zk_{key}\t{value}");
    };
    add("version", &VERSION);
    add("server_state", &mode);
    let peer_state = match mode {
        "leader" => Some("leading - broadcast"),
        "follower" => Some("following - broadcast"),
        "observer" => Some("observing - broadcast"),
        _ => None,
    };
    if let Some(state) = peer_state {
        let members = live.membership(server);
        add("peer_state", &state);
        add(
            "quorum_size",
            &members
                .lines()
                .filter(|line| line.starts_with("server."))
                .count(),
        );
    }
    add("avg_latency", &format_args!("{average:?}"));
    add("max_latency", &max);
    add("min_latency", &min);
    add("packets_received", &status.received);
    add("packets_sent", &status.sent);
    add("num_alive_connections", &status.connections);
    add("outstanding_requests", &status.outstanding);
    add("znode_count", &status.node_count);
    add("watch_count", &watches);
    add("ephemerals_count", &ephemerals);
    add("approximate_data_size", &monitor.bytes);
    add("global_sessions", &traffic.global_sessions);
    add("uptime", &traffic.uptime_ms);
    if mode == "leader" {
        let servers = (1..=live.ensemble().servers() as u8).map(ServerId);
        let modes: Vec<_> = servers
            .filter_map(|other| live.server_status(other).mode)
            .collect();
        let count = |wanted: &str| modes.iter().filter(|mode| **mode == wanted).count();
        add("learners", &(count("follower") + count("observer")));
        add("synced_followers", &count("follower"));
        add("synced_non_voting_followers", &0);
        add("synced_observers", &count("observer"));
        add("pending_syncs", &0);
        for key in [
            "last_proposal_size",
            "min_proposal_size",
            "max_proposal_size",
        ] {
            add(key, &-1);
        }
    }
    text
}

/// The response to `dump`: the server's sessions, ephemeral nodes and connections.
fn format_dump(view: &ServerView, traffic: &Traffic<'_>) -> String {
    let (sessions, owners) = (&view.connections, &view.monitor.ephemerals);
    let mut text = format!(
        "SessionTracker dump:\nSession Sets (1)/({}):\n",
        sessions.len()
    );
    for (_, _, session) in sessions {
        let _ = writeln!(text, "\t{:#x}", session.0);
    }
    let _ = writeln!(
        text,
        "ephemeral nodes dump:\nSessions with Ephemerals ({}):",
        owners.len()
    );
    for (session, paths) in owners {
        let _ = writeln!(text, "{:#x}:", session.0);
        add_paths(&mut text, paths);
    }
    let _ = writeln!(
        text,
        "Connections dump:\nConnections Sets (1)/({}):",
        sessions.len()
    );
    for open in traffic
        .connections
        .iter()
        .filter(|open| open.session != SessionId::NONE)
    {
        let _ = writeln!(
            text,
            "\tip: /{} sessionId: {:#x}",
            open.peer, open.session.0
        );
    }
    text
}
