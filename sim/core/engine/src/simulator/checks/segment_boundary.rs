//! Detects when a run is *quiescent*: nothing that happened so far can affect later events. The
//! history can be split there, and each segment checked independently.

use crate::simulator::Simulator;
use zabsim_types::{HistoryKind, Time};

/// How long a request may still reach a server after its connection broke, in microseconds.
const IN_FLIGHT_US: u64 = 1_000_000;

impl Simulator {
    /// Whether all servers are at the same zxid, and there is no session, held resource, in-flight
    /// request or active fault.
    pub fn is_quiescent(&mut self) -> bool {
        let is_idle = self
            .clients
            .iter()
            .all(|client| client.open_calls.is_empty());
        is_idle
            && self.is_fault_free_and_converged()
            && self.servers.open_sessions().is_empty()
            && !self.clients.have_open_claims()
            && !self.has_lost_a_request_since(Time(self.now.0.saturating_sub(IN_FLIGHT_US)))
    }

    /// Whether a sent request ended with an unknown outcome at or after `since`.
    fn has_lost_a_request_since(&self, since: Time) -> bool {
        let events = self.recorder.history().iter().rev();
        let mut recent = events.take_while(|event| event.time >= since);
        recent.any(|event| matches!(event.kind, HistoryKind::Info { sent: true, .. }))
    }
}
