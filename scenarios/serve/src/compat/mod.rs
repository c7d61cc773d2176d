//! The released functions that take released scenarios and runs. The rest of the crate never uses
//! this module.

pub mod served;
pub mod setup;

use crate::Ready;
use crate::internal as engine;
use crate::sockets::Sockets;
use crate::tree::Nodes;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};
use zabsim_simulator::{Live, RecordedInputs};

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
    sockets: Sockets,
    nodes: Nodes,
    is_over: &dyn Fn(Duration) -> bool,
    (began, sender): (Instant, Sender<ServeEvent>),
) {
    // The receiver is gone only if the program is exiting.
    let on_ready = |ready| drop(sender.send(ServeEvent::Ready(ready)));
    engine::drive(live.as_mut(), sockets, nodes, is_over, began, on_ready);
}

impl Sockets {
    /// Serves until the run ends or `is_over` returns true for the elapsed wall-clock time.
    pub fn serve(&mut self, live: &mut Live<'_>, is_over: &dyn Fn(Duration) -> bool) {
        self.serve_until(live.as_mut(), is_over);
    }
}
