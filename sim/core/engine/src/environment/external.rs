//! Types for external clients, which connect to a run while it is in progress.
//!
//! Everything that enters a run (an opened or closed connection, a frame, a control command) is an
//! *input*, recorded with its virtual time. A run is a function of the source code, scenario, seed
//! and recorded inputs, so `run_recorded` reproduces the run from them.
//!
//! An external client is one session, on any number of connections. Its requests, responses and
//! watch events are in the history, so all history checks apply. Its connections use the simulated
//! network, so the scenario's faults affect them.
//!
//! This module uses no sockets, threads or wall clock. A *driver* supplies the inputs.
//! `zabsim serve` reads them from sockets in real time. Unmodified programs produce them in virtual
//! time, including their output and exit status ([`ProgramEvent`]). Between inputs, the driver
//! calls `Live::advance`. The size of these steps does not affect the run.

use super::host_event::{HostEvent, HostOrder};
use crate::spec::{Action, Aim, Inference, Lapse};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use zabsim_server::{ConnId, Monitor};
use zabsim_types::authentication::VERIFIED_DIGEST;
pub use zabsim_types::machine::ProgramEnd;
use zabsim_types::{
    ClaimEnd, ClientFrame, Op, ProgramId, ServerFrame, ServerId, SessionId, Time, Zxid,
};

/// The result of a fault or command that a test or an operator has requested.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Injected {
    /// It took effect, or waits for a crash. The text describes the effect.
    Applied(String),
    /// Every effect was refused. The text has the reasons.
    Refused(String),
}

/// Identifies an external connection. IDs start at 1 and follow the order of opening.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ConnectionId(pub u32);

/// Settings for a run with external clients.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ExternalSettings {
    /// Minimum and maximum one-way latency between an external client and a server, in
    /// microseconds.
    pub link_us: (u64, u64),
    /// Minimum and maximum session timeout that servers grant, in milliseconds. `None` means the
    /// default of 2 to 20 ticks.
    pub session_timeout_ms: Option<(u32, u32)>,
    /// The servers' clock reading at the start of the run, in microseconds since the Unix epoch.
    /// `None` means the default start time.
    pub clock_start_us: Option<u64>,
    /// The initial contents of `/zookeeper/config`, including the servers' client addresses. `None`
    /// means the plan's configuration.
    pub first_configuration: Option<Arc<str>>,
    /// Approximate limit on the saved size of requests and responses, in bytes. They are all kept
    /// until the run ends. Reaching the limit ends the safety phase, in which clients run and
    /// faults are injected.
    pub record_bytes_max: u64,
}

/// An input to a run from an external client or from the controller of the run.
#[derive(Clone, PartialEq, Debug)]
pub enum ExternalInput {
    /// A client opens a connection to this server. The connection gets the next [`ConnectionId`].
    Open(ServerId),
    /// A client sends a frame.
    Frame(ConnectionId, ClientFrame),
    /// A client closes its connection. Frames that it sent earlier still arrive.
    Close(ConnectionId),
    /// The controller injects a fault, with an optional duration.
    Fault(Action, Option<Duration>),
    /// The controller expires a session.
    Expire(SessionId),
    /// Adds a line to the timeline, such as the start or end of a test.
    Note(String),
    /// An unmodified program opens a connection to this server. The connection gets the next
    /// [`ConnectionId`].
    Connect(ProgramId, ServerId),
    /// An unmodified program does something other than talk to a server.
    Program(ProgramId, ProgramEvent),
    /// A holder makes or releases a claim: a statement that it holds a lock, lease or leadership.
    Claim {
        /// The claimed resource.
        what: Arc<str>,
        /// The holder's name.
        who: Arc<str>,
        /// When the claim ends, or `None` to release it now.
        end: Option<ClaimEnd>,
        /// Time allowed for the holder to notice that it lost the claim, in microseconds. `None`
        /// means the default.
        grace_us: Option<u64>,
    },
    /// All faults end. The external clients keep running.
    Heal,
}

/// An event of an unmodified program, other than traffic to the servers.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProgramEvent {
    /// The program starts or restarts under this name. First starts occur in program ID order.
    Starts(String),
    /// The program prints a line to stdout. The text excludes the line terminator.
    Prints(String),
    /// The program prints a line to stderr. The text excludes the line terminator.
    PrintsError(String),
    /// The program tries to connect to this address and is refused, because the address is not
    /// simulated.
    Misses(String),
    /// The program claims a resource with the line that it just printed.
    Claims {
        /// The claimed resource.
        what: Arc<str>,
        /// The output line that made the claim.
        line: Arc<str>,
        /// Time allowed for the program to notice that it lost the claim, in microseconds. `None`
        /// means the default.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        grace_us: Option<u64>,
        /// The condition that ends the claim implicitly, or `None` if there is none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lapse: Option<Lapse>,
    },
    /// The program releases its claim on this resource.
    Releases(Arc<str>),
    /// The program ends and will not restart.
    Ends(ProgramEnd),
    /// The program ends and will restart.
    Stops(ProgramEnd),
    /// An event of the program's host. Saved inputs store it as a line of its own kind.
    #[serde(skip)]
    Host(HostEvent),
}

impl From<HostEvent> for ProgramEvent {
    fn from(event: HostEvent) -> ProgramEvent {
        ProgramEvent::Host(event)
    }
}

/// An instruction to the driver of an unmodified program, issued when a fault starts or ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramOrder {
    /// Kill the process and report [`ProgramEvent::Stops`].
    Kill,
    /// Restart the process in its previous working directory, unless it is running.
    Start,
    /// Pause the process.
    Pause,
    /// Resume the process.
    Resume,
    /// Move the process's wall clock by this many microseconds (backward if negative).
    MoveClock(i64),
    /// Resolve this server's hostname to a new address, and refuse connections to the old one.
    NewAddress(ServerId),
}

impl HostOrder {
    /// Converts the order for a caller that runs its own programs. Returns `None` if such a caller
    /// has no equivalent order.
    pub(crate) fn for_external_driver(self) -> Option<ProgramOrder> {
        Some(match self {
            HostOrder::Crash(_) => ProgramOrder::Kill,
            HostOrder::Start => ProgramOrder::Start,
            HostOrder::Pause => ProgramOrder::Pause,
            HostOrder::Resume => ProgramOrder::Resume,
            HostOrder::MoveClock(by_us) => ProgramOrder::MoveClock(by_us),
            HostOrder::ServerMoved(server) => ProgramOrder::NewAddress(server),
            _ => return None,
        })
    }
}

/// An output of a run for the client end of an external connection.
#[derive(Clone, PartialEq, Debug)]
pub enum ExternalOutput {
    /// A server sent a frame.
    Frame(ConnectionId, ServerFrame),
    /// The connection was closed or refused. No more frames follow.
    Closed(ConnectionId),
    /// The connection was reset, and in-flight frames were lost.
    Broken(ConnectionId),
}

/// The timed inputs of a run. With the scenario and the seed, they reproduce the run.
#[derive(Clone, PartialEq, Debug)]
pub struct RecordedInputs {
    /// The run's settings for external clients.
    pub settings: ExternalSettings,
    /// The inputs with their virtual times, in order.
    pub inputs: Vec<(Time, ExternalInput)>,
    /// The virtual time at which the external clients' phase ended.
    pub end: Time,
}

/// A point-in-time view of a server, for monitoring.
#[derive(Clone, PartialEq, Debug)]
pub struct ServerView {
    /// Whether the server process is running.
    pub is_up: bool,
    /// The server's mode: `leader`, `follower`, `observer`, `read-only` or `standalone`. `None`
    /// means that it is not serving clients.
    pub mode: Option<&'static str>,
    /// The zxid of the last transaction applied to the data tree.
    pub applied: Zxid,
    /// Statistics of the data tree and the watches.
    pub monitor: Monitor,
    /// The external connections that have a session. Each entry has the server's ID for the
    /// connection, the connection's external ID, and the session.
    pub connections: Vec<(ConnId, ConnectionId, SessionId)>,
}

/// A recorded event of one copy of a program.
#[derive(Clone, Copy)]
pub struct CopyEvent<'a> {
    /// The virtual time.
    pub at: Time,
    /// The position among the run's inputs.
    pub position: usize,
    /// The index of the copy among those of all programs.
    pub copy: usize,
    /// The event.
    pub event: &'a ProgramEvent,
}

impl<'a> CopyEvent<'a> {
    /// Iterates over the programs' events among `inputs`, in time order.
    pub fn all(inputs: &'a [(Time, ExternalInput)]) -> impl DoubleEndedIterator<Item = Self> {
        (inputs.iter().enumerate()).filter_map(|(position, (at, input))| match input {
            ExternalInput::Program(id, event) => Some(CopyEvent {
                at: *at,
                position,
                copy: (id.0 as usize).wrapping_sub(1),
                event,
            }),
            _ => None,
        })
    }

    /// Returns the line of stdout or stderr, if the event is one.
    pub fn line(self) -> Option<&'a str> {
        match self.event {
            ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => Some(line),
            _ => None,
        }
    }
}

impl RecordedInputs {
    /// Iterates over the programs' events, in time order.
    pub fn events(&self) -> impl DoubleEndedIterator<Item = CopyEvent<'_>> {
        CopyEvent::all(&self.inputs)
    }

    /// Iterates over the events of the programs' hosts, with their times.
    pub fn host_events(&self) -> impl Iterator<Item = (Time, &HostEvent)> {
        self.events().filter_map(|recorded| match recorded.event {
            ProgramEvent::Host(event) => Some((recorded.at, event)),
            _ => None,
        })
    }

    /// Returns the time at which all faults ended, or `None` if the run stopped earlier.
    pub fn healed_at(&self) -> Option<Time> {
        let mut inputs = self.inputs.iter();
        inputs.find_map(|(at, input)| matches!(input, ExternalInput::Heal).then_some(*at))
    }

    /// Whether the inputs come from the hosts of programs, which a replay can execute again.
    pub fn are_from_hosts(&self) -> bool {
        (self.host_events()).any(|(_, event)| matches!(event, HostEvent::Declared { .. }))
    }

    /// Whether the run aimed its random faults. The runs of earlier releases did not.
    pub fn aims_faults(&self) -> bool {
        (self.host_events()).any(|(_, event)| *event == HostEvent::AimsFaults)
    }

    /// Whether the run was to be compared with a fault-free run. Those of earlier releases were not.
    pub fn infers(&self) -> bool {
        (self.host_events()).any(|(_, event)| *event == HostEvent::Infers)
    }

    /// Returns the result of that comparison, or `None` if there was none.
    pub fn inference(&self) -> Option<&Inference> {
        match self.inputs.last()? {
            (_, ExternalInput::Program(_, ProgramEvent::Host(HostEvent::Inferred(it)))) => Some(it),
            _ => None,
        }
    }

    /// Whether the run had secrets, and kept them out of these inputs. The runs of earlier releases
    /// did not.
    pub fn masks_secrets(&self) -> bool {
        self.inputs.iter().any(|(_, input)| match input {
            ExternalInput::Program(_, ProgramEvent::Host(HostEvent::MasksSecrets)) => true,
            ExternalInput::Frame(
                _,
                ClientFrame::Request {
                    op: Op::AddAuth { scheme, .. },
                    ..
                },
            ) => &**scheme == VERIFIED_DIGEST,
            _ => false,
        })
    }

    /// Iterates over the aimed faults, each with the time at which the run chose it.
    pub fn aims(&self) -> impl Iterator<Item = (Time, &Aim)> {
        self.host_events().filter_map(|(at, event)| match event {
            HostEvent::Aimed(aim) => Some((at, &**aim)),
            _ => None,
        })
    }
}
