//! Detects when a run is *quiescent*: nothing that happened so far can affect later events. The
//! history can be split there, and each segment checked independently.

use crate::simulator::Inspector;
use crate::simulator::recorder::Recorder;
use zabsim_types::{HistoryKind, Time};

/// How long a request may still reach a server after its connection broke, in microseconds.
const IN_FLIGHT_US: u64 = 1_000_000;

impl Recorder {
    /// Whether a sent request ended with an unknown outcome at or after `since`.
    fn has_lost_a_request_since(&self, since: Time) -> bool {
        let events = self.history().iter().rev();
        let mut recent = events.take_while(|event| event.time >= since);
        recent.any(|event| matches!(event.kind, HistoryKind::Info { sent: true, .. }))
    }
}

impl Inspector<'_> {
    /// Whether all servers are at the same zxid, and there is no session, held resource, in-flight
    /// request or active fault.
    pub fn is_quiescent(&self) -> bool {
        let is_idle = self
            .clients
            .iter()
            .all(|client| client.open_calls.is_empty());
        is_idle
            && self.servers.is_fault_free_and_converged(self.faults)
            && self.servers.open_sessions().is_empty()
            && !self.clients.have_open_claims()
            && !self
                .recorder
                .has_lost_a_request_since(Time(self.now.0.saturating_sub(IN_FLIGHT_US)))
    }
}
