//! Serves a simulated ensemble over TCP, for `zabsim serve`. Virtual time follows the wall clock
//! or, in tests, advances on request.
//!
//! Client input is recorded, so that the run can be checked and reproduced. A separate HTTP port,
//! the control API, accepts commands such as injecting a fault.

mod admin;
mod command_parser;
mod connection;
mod control;
pub mod control_sockets;
mod drive;
mod four_letter_words;
pub mod http;
pub mod limits;
mod pace;
mod restore;
pub mod served;
pub mod setup;
pub mod sockets;
mod statistics;
mod stepped_clock;
#[cfg(test)]
mod tests;
pub mod tree;

pub use drive::{ServeEvent, drive};

use std::time::Duration;
use zabsim_types::ServerId;

/// The default size limit of the recorded client activity, in bytes. Activity past the limit is not
/// checked.
pub const RECORD_BYTES_MAX: u64 = 1 << 30;

/// The state of the ensemble when it starts accepting clients.
pub struct Ready {
    /// The elected leader, or `None` if the scenario prevents an election.
    pub leader: Option<ServerId>,
    /// Wall-clock time that startup took.
    pub after: Duration,
}
