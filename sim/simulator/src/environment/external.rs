//! Clients from outside of a run: connections that a program on this machine opens, while the run goes on.
//!
//! *Clients from outside* are actors of the world beside its servers and its own clients. What comes in (a connection is
//! opened, a frame, a connection is closed, a command of whoever controls the run) is an *input* with its virtual time, and is
//! recorded. A run is a function of source, scenario, seed and recorded inputs: [`run_recorded`](crate::run_recorded) makes the same run of them
//! again. Such clients stand in the history with sessions, requests, answers and watch events, so that all checks of histories
//! judge what they were told; a client is a session, on however many connections. Their connections lie in the same network as
//! all others, so that the scenario's faults reach them. Nothing here knows a socket, a thread or the wall clock: `zabsim serve`
//! brings sockets to this place, in step with the wall clock, and users' own programs bring their connections in virtual time.
//! What such a program prints, and how it ends, comes in here too ([`ProgramEvent`]).
//!
//! Between two inputs the driver lets the run go on with [`Live::advance`](crate::Live::advance), in steps of any length: the run is the same.

use crate::plan::Action;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use zabsim_server::{ConnId, Monitor};
use zabsim_types::{
    ClaimEnd, ClientFrame, ProgramId, ServerFrame, ServerId, SessionId, Time, Zxid,
};

/// A connection from outside: counted from 1 in the order in which they were opened.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ConnectionId(pub u32);

/// What an ensemble does otherwise where clients from outside use it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ExternalSettings {
    /// One way between such a client and a server, in microseconds: least and most.
    pub link_us: (u64, u64),
    /// Least and most session timeout that servers grant, in milliseconds; `None`: 2 and 20 ticks, as ever.
    pub session_timeout_ms: Option<(u32, u32)>,
    /// What the servers' clocks read when the run begins, in microseconds since 1970; `None`: as in all other runs.
    pub clock_start_us: Option<u64>,
    /// What `/zookeeper/config` holds before the first reconfiguration, with the addresses at which clients reach the servers;
    /// `None`: what the plan says.
    pub first_configuration: Option<Arc<str>>,
    /// The clients' time is over when their requests and answers take so many bytes in a saved run, roughly. All of them are kept
    /// until the end.
    pub record_bytes_max: u64,
}

/// What programs' calendars and servers' clocks show when a run begins: the first of January 2026, in microseconds since 1970.
pub(crate) const CALENDAR_US: u64 = 1_767_225_600_000_000;

/// Something that came into a run from outside.
#[derive(Clone, PartialEq, Debug)]
pub enum ExternalInput {
    /// A connection to that server is opened. It gets the next [`ConnectionId`].
    Open(ServerId),
    /// A client says something.
    Frame(ConnectionId, ClientFrame),
    /// A client closes its connection. What it said before still arrives.
    Close(ConnectionId),
    /// A fault strikes, for so long: whoever controls the run asked for it.
    Fault(Action, Option<Duration>),
    /// A session expires now, by whoever controls the run.
    Expire(SessionId),
    /// The timeline gets a line: the name of a test that begins, or ends.
    Note(String),
    /// A user's program opens a connection to that server. It gets the next [`ConnectionId`].
    Connect(ProgramId, ServerId),
    /// A user's program does something that is for no server.
    Program(ProgramId, ProgramEvent),
    /// Somebody claims to hold something from now on, or releases it.
    Claim {
        /// What is held.
        what: Arc<str>,
        /// Who holds it.
        who: Arc<str>,
        /// Until when; `None`: it is released now.
        end: Option<ClaimEnd>,
        /// How many microseconds it may take to notice what it could not know, where not as usual.
        grace_us: Option<u64>,
    },
    /// The world heals, and clients from outside go on.
    Heal,
}

/// What a user's program does beside its connections.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProgramEvent {
    /// It starts, under this name. Programs start in the order of their numbers, and may do so again.
    Starts(String),
    /// It prints a line to its standard output; here without its end.
    Prints(String),
    /// The same to its standard errors.
    PrintsError(String),
    /// It looks for somebody at this address who is not simulated, and is refused.
    Misses(String),
    /// It holds something from now on, as the line says that it has just printed.
    Claims {
        /// What is held.
        what: Arc<str>,
        /// The line.
        line: Arc<str>,
        /// How many microseconds it may take to notice what it could not know, where not as usual.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        grace_us: Option<u64>,
        /// What ends it without a word.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lapse: Option<Lapse>,
    },
    /// It holds that no longer.
    Releases(Arc<str>),
    /// It is over.
    Ends(ProgramEnd),
    /// It has ended so, and will start again.
    Stops(ProgramEnd),
}

/// What ends a program's claim although the program says nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lapse {
    /// So many microseconds, unless it is claimed anew before: a lease.
    AfterUs(u64),
    /// The end of the newest session that the program has when it claims.
    WithSession,
}

/// What whoever runs a user's program is to do with its process: a fault strikes it, or is over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramOrder {
    /// Kill it, and say so by [`ProgramEvent::Stops`].
    Kill,
    /// Start it again in the folder that it had, unless it runs.
    Start,
    /// Let it run no further.
    Pause,
    /// Let it go on.
    Resume,
    /// Set its calendar ahead by so many microseconds, or back.
    MoveClock(i64),
    /// Let the name of that server stand for another address, and refuse connections to the old one.
    NewAddress(ServerId),
}

/// How a user's program ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProgramEnd {
    /// By itself, with this exit code.
    Exited(i32),
    /// By this signal.
    Killed(i32),
    /// It could not be run, or not any further, and why.
    Failed(String),
    /// It did nothing any more, and where it stood.
    Hung(String),
}

/// Something that the run has for whoever is at the other end of a connection.
#[derive(Clone, PartialEq, Debug)]
pub enum ExternalOutput {
    /// A server says something.
    Frame(ConnectionId, ServerFrame),
    /// The connection is closed, or was never accepted. Nothing more comes by it.
    Closed(ConnectionId),
    /// The connection breaks at the client's end: what was under way to it is lost.
    Broken(ConnectionId),
}

/// What came into a run from outside, and when: with the scenario and the seed, all that it takes to make the run again.
#[derive(Clone, PartialEq, Debug)]
pub struct RecordedInputs {
    /// How the ensemble was set up.
    pub settings: ExternalSettings,
    /// In order.
    pub inputs: Vec<(Time, ExternalInput)>,
    /// When the clients' time was over.
    pub end: Time,
}

/// A server at one moment, for those who look after it.
#[derive(Clone, PartialEq, Debug)]
pub struct ServerView {
    /// Whether there is a process.
    pub is_up: bool,
    /// What it is in the ensemble: `leader`, `follower`, `observer`, `read-only`, or `standalone` where it is the only one; `None`: it
    /// serves nobody.
    pub mode: Option<&'static str>,
    /// The last transaction in its tree.
    pub applied: Zxid,
    /// Its tree and its watches.
    pub monitor: Monitor,
    /// Its connections from outside that have a session, with the connection's name at the server.
    pub connections: Vec<(ConnId, ConnectionId, SessionId)>,
}
