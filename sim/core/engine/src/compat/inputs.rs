//! The released inputs of a run. A released [`ProgramEvent`] encodes a host's event as an address.

use super::action::Action;
use crate::environment::external::{self as engine, ConnectionId, ExternalSettings, ProgramEnd};
use crate::environment::host_event::HostEvent;
use crate::spec::Lapse;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use zabsim_types::internal::released::Released;
use zabsim_types::{ClaimEnd, ClientFrame, ProgramId, ServerId, SessionId, Time};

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

impl Released for ExternalInput {
    type Engine = engine::ExternalInput;

    fn to_engine(&self) -> engine::ExternalInput {
        match self {
            ExternalInput::Fault(action, lasts) => {
                engine::ExternalInput::Fault(action.to_engine(), *lasts)
            }
            ExternalInput::Program(program, event) => {
                engine::ExternalInput::Program(*program, event.to_engine())
            }
            ExternalInput::Open(server) => engine::ExternalInput::Open(*server),
            ExternalInput::Frame(connection, frame) => {
                engine::ExternalInput::Frame(*connection, frame.clone())
            }
            ExternalInput::Close(connection) => engine::ExternalInput::Close(*connection),
            ExternalInput::Expire(session) => engine::ExternalInput::Expire(*session),
            ExternalInput::Note(text) => engine::ExternalInput::Note(text.clone()),
            ExternalInput::Connect(program, server) => {
                engine::ExternalInput::Connect(*program, *server)
            }
            ExternalInput::Claim {
                what,
                who,
                end,
                grace_us,
            } => engine::ExternalInput::Claim {
                what: what.clone(),
                who: who.clone(),
                end: *end,
                grace_us: *grace_us,
            },
            ExternalInput::Heal => engine::ExternalInput::Heal,
        }
    }

    fn from_engine(engine: &engine::ExternalInput) -> ExternalInput {
        match engine {
            engine::ExternalInput::Fault(action, lasts) => {
                ExternalInput::Fault(Released::from_engine(action), *lasts)
            }
            engine::ExternalInput::Program(program, event) => {
                ExternalInput::Program(*program, Released::from_engine(event))
            }
            engine::ExternalInput::Open(server) => ExternalInput::Open(*server),
            engine::ExternalInput::Frame(connection, frame) => {
                ExternalInput::Frame(*connection, frame.clone())
            }
            engine::ExternalInput::Close(connection) => ExternalInput::Close(*connection),
            engine::ExternalInput::Expire(session) => ExternalInput::Expire(*session),
            engine::ExternalInput::Note(text) => ExternalInput::Note(text.clone()),
            engine::ExternalInput::Connect(program, server) => {
                ExternalInput::Connect(*program, *server)
            }
            engine::ExternalInput::Claim {
                what,
                who,
                end,
                grace_us,
            } => ExternalInput::Claim {
                what: what.clone(),
                who: who.clone(),
                end: *end,
                grace_us: *grace_us,
            },
            engine::ExternalInput::Heal => ExternalInput::Heal,
        }
    }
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
}

/// The prefix that marks a `ProgramEvent::Misses` as a JSON-encoded host event. No address starts
/// with it. This encoding is needed because `ProgramEvent` was released as an exhaustive enum and
/// cannot gain a variant.
const MARKER: char = '\0';

impl From<HostEvent> for ProgramEvent {
    fn from(event: HostEvent) -> ProgramEvent {
        let json = serde_json::to_string(&event).expect("host events contain no maps");
        ProgramEvent::Misses(format!("{MARKER}{json}"))
    }
}

impl HostEvent {
    /// Decodes the host event that `event` was converted from. Returns `None` for an ordinary
    /// program event.
    pub fn of(event: &ProgramEvent) -> Option<HostEvent> {
        match event {
            ProgramEvent::Misses(text) => serde_json::from_str(text.strip_prefix(MARKER)?).ok(),
            _ => None,
        }
    }
}

impl Released for ProgramEvent {
    type Engine = engine::ProgramEvent;

    fn to_engine(&self) -> engine::ProgramEvent {
        if let Some(event) = HostEvent::of(self) {
            return event.into();
        }
        match self.clone() {
            ProgramEvent::Starts(name) => engine::ProgramEvent::Starts(name),
            ProgramEvent::Prints(line) => engine::ProgramEvent::Prints(line),
            ProgramEvent::PrintsError(line) => engine::ProgramEvent::PrintsError(line),
            ProgramEvent::Misses(address) => engine::ProgramEvent::Misses(address),
            ProgramEvent::Releases(what) => engine::ProgramEvent::Releases(what),
            ProgramEvent::Ends(end) => engine::ProgramEvent::Ends(end),
            ProgramEvent::Stops(end) => engine::ProgramEvent::Stops(end),
            ProgramEvent::Claims {
                what,
                line,
                grace_us,
                lapse,
            } => engine::ProgramEvent::Claims {
                what,
                line,
                grace_us,
                lapse,
            },
        }
    }

    fn from_engine(engine: &engine::ProgramEvent) -> ProgramEvent {
        match engine.clone() {
            engine::ProgramEvent::Starts(name) => ProgramEvent::Starts(name),
            engine::ProgramEvent::Prints(line) => ProgramEvent::Prints(line),
            engine::ProgramEvent::PrintsError(line) => ProgramEvent::PrintsError(line),
            engine::ProgramEvent::Misses(address) => ProgramEvent::Misses(address),
            engine::ProgramEvent::Releases(what) => ProgramEvent::Releases(what),
            engine::ProgramEvent::Ends(end) => ProgramEvent::Ends(end),
            engine::ProgramEvent::Stops(end) => ProgramEvent::Stops(end),
            engine::ProgramEvent::Claims {
                what,
                line,
                grace_us,
                lapse,
            } => ProgramEvent::Claims {
                what,
                line,
                grace_us,
                lapse,
            },
            engine::ProgramEvent::Host(event) => event.into(),
        }
    }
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

impl Released for RecordedInputs {
    type Engine = engine::RecordedInputs;

    fn to_engine(&self) -> engine::RecordedInputs {
        let inputs = self.inputs.iter();
        engine::RecordedInputs {
            settings: self.settings.clone(),
            inputs: inputs.map(|(at, input)| (*at, input.to_engine())).collect(),
            end: self.end,
        }
    }

    fn from_engine(engine: &engine::RecordedInputs) -> RecordedInputs {
        let inputs = engine.inputs.iter();
        RecordedInputs {
            settings: engine.settings.clone(),
            inputs: inputs
                .map(|(at, input)| (*at, Released::from_engine(input)))
                .collect(),
            end: engine.end,
        }
    }
}
