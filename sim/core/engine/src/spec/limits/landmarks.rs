//! The feedback that a run gives to a guided campaign.
//!
//! A *site* is a kind of event, such as "a synchronizing follower replaces `currentEpoch`". A
//! *state* is a site in a context, such as the roles of the other servers. A *landmark* is the
//! first occurrence of a state in a run. It has enough detail that a later run with the same
//! beginning can fire a fault at exactly that event.

use serde::{Deserialize, Serialize};
use zabsim_types::ServerId;

/// The maximum number of landmarks of one run. Later states are not reported.
pub const LANDMARKS_MAX: usize = 20_000;

/// The first occurrence of a state in a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Landmark {
    /// The hash of the site. It is the same in all runs of one build.
    pub site: u64,
    /// The hash of the state. It is the same in all runs of one build.
    pub state: u64,
    /// The time in microseconds since the faults began.
    pub at_us: u64,
    /// The number of earlier events in the run. It estimates the cost of reaching the landmark.
    pub events_before: u64,
    /// The process in which the event occurred.
    pub process: Process,
    /// The other server that the event involves, if any.
    pub peer: Option<ServerId>,
    /// The type and name of the event.
    pub event: LandmarkEvent,
    /// The position of the event among the equal events at the same time, starting at 1.
    pub nth: u32,
}

/// A process that a fault can target.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Process {
    /// A built-in or real server.
    Server(ServerId),
    /// A built-in client, by its one-based number.
    Client(u32),
    /// A copy of a program, by its index in `ProgramSpec::all_names`.
    Program(u32),
}

/// The event of a landmark. The names are those of `EventPattern`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LandmarkEvent {
    /// A server sends a packet of this type.
    Send(String),
    /// A server is about to receive a packet of this type.
    Receive(String),
    /// A server submits a disk operation.
    Disk {
        /// The name of the operation.
        op: String,
        /// The prefix of the file's name, or `None` for a listing.
        file: Option<String>,
    },
    /// A server emits this note or reaches this coverage mark.
    Note(String),
    /// A program syncs or renames a file. No event trigger matches such an operation, so a fault
    /// must fire at the landmark's time instead.
    ProgramDisk,
    /// Any other event that no trigger matches, such as a request or a log line.
    Other,
}

impl Landmark {
    /// Whether the event is a disk operation of a server or a program.
    pub fn is_disk_step(&self) -> bool {
        matches!(
            self.event,
            LandmarkEvent::Disk { .. } | LandmarkEvent::ProgramDisk
        )
    }
}
