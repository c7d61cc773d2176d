//! The choices that the search makes, as they appear in a counterexample file.

use serde::{Deserialize, Serialize};
use std::sync::LazyLock;

/// The IDs of the servers.
pub(crate) const SERVERS: [u8; 3] = [1, 2, 3];

/// Returns the position of `server` in an array that has one entry per server.
pub(crate) fn index(server: u8) -> usize {
    usize::from(server - 1)
}

/// Returns the servers other than `server`.
pub(crate) fn others(server: u8) -> impl Iterator<Item = u8> {
    SERVERS.into_iter().filter(move |other| *other != server)
}

/// One transition of the model. A state and a step determine the next state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case")]
pub(crate) enum Step {
    /// `server` receives the oldest message in flight from the server `from`.
    Receive { server: u8, from: u8 },
    /// The oldest pending disk operation of `server` completes.
    Disk { server: u8 },
    /// The application of `server` applies the oldest delivered transaction.
    Apply { server: u8 },
    /// The established leader `server` proposes a transaction.
    Propose { server: u8 },
    /// The looking servers `server` and `with` elect one of themselves. `server` has the lower ID.
    Elect { server: u8, with: u8 },
    /// The looking `server` learns the leader from the other two servers.
    Join { server: u8 },
    /// The link between `server` and `from` ends for `server`, which loses the messages in flight
    /// to it. This counts as a link failure unless `from` has already closed the link.
    Disconnect { server: u8, from: u8 },
    /// The leader `server`, which has no links, times out.
    Timeout { server: u8 },
    /// `server` crashes and restarts. `keeps_unsynced` is whether its unsynced appends survive.
    Crash { server: u8, keeps_unsynced: bool },
}

/// Every step, in the order in which the search tries them. Faults come last, so that the first
/// executions make the most progress.
pub(crate) static STEPS: LazyLock<Vec<Step>> = LazyLock::new(|| {
    let pairs = || {
        SERVERS
            .into_iter()
            .flat_map(|a| others(a).map(move |b| (a, b)))
    };
    let mut steps = Vec::new();
    steps.extend(SERVERS.map(|server| Step::Propose { server }));
    steps.extend(pairs().map(|(server, from)| Step::Receive { server, from }));
    steps.extend(SERVERS.map(|server| Step::Disk { server }));
    steps.extend(SERVERS.map(|server| Step::Apply { server }));
    let ordered_pairs = pairs().filter(|(server, with)| server < with);
    steps.extend(ordered_pairs.map(|(server, with)| Step::Elect { server, with }));
    steps.extend(SERVERS.map(|server| Step::Join { server }));
    steps.extend(pairs().map(|(server, from)| Step::Disconnect { server, from }));
    steps.extend(SERVERS.map(|server| Step::Timeout { server }));
    for keeps_unsynced in [false, true] {
        steps.extend(SERVERS.map(|server| Step::Crash {
            server,
            keeps_unsynced,
        }));
    }
    steps
});

impl Step {
    /// Returns the only server that acts in this step, or `None` for an election.
    pub(crate) fn actor(self) -> Option<u8> {
        match self {
            Step::Elect { .. } | Step::Join { .. } => None,
            Step::Receive { server, .. }
            | Step::Disk { server }
            | Step::Apply { server }
            | Step::Propose { server }
            | Step::Disconnect { server, .. }
            | Step::Timeout { server }
            | Step::Crash { server, .. } => Some(server),
        }
    }
}
