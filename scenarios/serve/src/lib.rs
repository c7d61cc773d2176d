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

use sockets::Sockets;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};
use tree::Nodes;
use zabsim_simulator::{Live, RecordedInputs};
use zabsim_types::ServerId;

/// The default size limit of the recorded client activity, in bytes. Activity past the limit is not
/// checked.
pub const RECORD_BYTES_MAX: u64 = 1 << 30;

/// The virtual time allowed for the first election, in microseconds. The election runs at full
/// speed. If it exceeds this limit, serving starts without a leader, because the scenario is
/// presumably delaying the election on purpose.
const ELECTION_US: u64 = 60_000_000;

/// The state of the ensemble when it starts accepting clients.
pub struct Ready {
    /// The elected leader, or `None` if the scenario prevents an election.
    pub leader: Option<ServerId>,
    /// Wall-clock time that startup took.
    pub after: Duration,
}

/// A message from the run's thread for the user.
pub enum ServeEvent {
    /// Startup finished, or failed with this error.
    Ready(Result<Ready, String>),
    /// A warning to print.
    Warning(String),
    /// The recording reached its size limit. Clients are still served, but no longer recorded.
    RecordFull(RecordedInputs),
}

/// Drives a served run: completes the first election, creates `nodes`, and then serves clients.
/// `is_over` receives the elapsed wall-clock time, and returns true to end serving.
///
/// The result of startup is sent to `sender`, with its duration measured from `began`.
pub fn drive(
    live: &mut Live<'_>,
    mut sockets: Sockets,
    nodes: Nodes,
    is_over: &dyn Fn(Duration) -> bool,
    (began, sender): (Instant, Sender<ServeEvent>),
) {
    while !live.all_serve()
        && !live.is_over()
        && let Some(next) = live.next_at().filter(|at| at.0 < ELECTION_US)
    {
        live.advance(next);
    }
    let loaded = restore::load(live, &nodes);
    sockets.control_sockets.set_tree(nodes);
    let ready = loaded.map(|()| Ready {
        leader: live.leader(),
        after: began.elapsed(),
    });
    let is_ready = ready.is_ok();
    // The receiver is gone only if the program is exiting.
    let _ = sender.send(ServeEvent::Ready(ready));
    if is_ready {
        sockets.serve(live, is_over);
    }
}
