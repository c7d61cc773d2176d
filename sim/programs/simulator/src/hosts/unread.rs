//! Tracks which TCP connections of a host have unread data or still wait for `accept`. When a
//! process ends, Linux resets those connections, and closes the others with a FIN (RFC 2525, 2.17).
//!
//! Processes run ahead of virtual time, so a read that they have reported may be in the future.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::Time;

/// The connections with unread input, by socket number.
#[derive(Default)]
pub(super) struct Unread {
    /// The connections with input that the processes receive in their next step.
    queued: BTreeSet<u32>,
    /// The connections with input from earlier steps. Each has the time at which all of it is read,
    /// or `None` if no step has read it.
    delivered: BTreeMap<u32, Option<Time>>,
}

impl Unread {
    /// Records that a connection, or data on it, has arrived.
    pub(super) fn arrive(&mut self, connection: u32) {
        self.queued.insert(connection);
    }

    /// Records that a step at `now` passes the queued input to the processes.
    pub(super) fn begin_step(&mut self, now: Time) {
        self.delivered
            .retain(|_, read| read.is_none_or(|at| at > now));
        while let Some(connection) = self.queued.pop_first() {
            self.delivered.insert(connection, None);
        }
    }

    /// Records that the processes read or discard a connection's delivered input at the time `at`.
    pub(super) fn drain(&mut self, connection: u32, at: Time) {
        if let Some(read) = self.delivered.get_mut(&connection) {
            read.get_or_insert(at);
        }
    }

    /// Returns the connections that have unread input at `now`. Some may already be closed.
    pub(super) fn into_connections(mut self, now: Time) -> Vec<u32> {
        self.begin_step(now);
        self.delivered.into_keys().collect()
    }
}
