//! Drives a served run: the first election, the starting tree, and then the clients.

use crate::serve::sockets::Sockets;
use crate::serve::tree::Nodes;
use crate::serve::{Ready, restore};
use std::time::{Duration, Instant};
use zabsim_simulator::{Live, RecordedInputs};
use zabsim_types::Error;

/// The virtual time allowed for the first election, in microseconds. The election runs at full
/// speed. If it exceeds this limit, serving starts without a leader, because the scenario is
/// presumably delaying the election on purpose.
const ELECTION_US: u64 = 60_000_000;

/// A message from the run's thread for the user.
pub enum ServeEvent {
    /// Startup finished, or failed with this error.
    Ready(Result<Ready, Error>),
    /// A warning to print.
    Warning(String),
    /// The recording reached its size limit. Clients are still served, but no longer recorded.
    RecordFull(RecordedInputs),
}

/// Drives a served run: completes the first election, creates `nodes`, and then serves clients.
/// `is_over` receives the elapsed wall-clock time, and returns true to end serving.
///
/// The result of startup is passed to `on_ready`, with its duration measured from `began`.
pub fn drive(
    live: &mut Live<'_>,
    mut sockets: Sockets,
    nodes: Nodes,
    is_over: &dyn Fn(Duration) -> bool,
    began: Instant,
    on_ready: impl FnOnce(Result<Ready, Error>),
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
    on_ready(ready);
    if is_ready {
        sockets.serve_until(live, is_over);
    }
}
