//! Whether the run is at rest: then what comes next can be judged without what was before.

use super::World;
use zabsim_types::{HistoryKind, Time};

/// A request whose connection broke may reach a server for so long.
const UNDER_WAY_US: u64 = 1_000_000;

impl World {
    /// Whether nobody has a session or claims anything, nothing is under way, no fault is at work, and all servers have applied the same.
    pub(crate) fn is_at_rest(&mut self) -> bool {
        let is_idle = self
            .clients
            .iter()
            .all(|client| client.open_calls.is_empty());
        is_idle
            && self.is_calm()
            && self.log.all_open().is_empty()
            && !self.claims.are_any()
            && !self.has_lost_a_request_since(Time(self.now.0.saturating_sub(UNDER_WAY_US)))
    }

    fn has_lost_a_request_since(&self, since: Time) -> bool {
        let events = self.records.history.iter().rev();
        let mut late = events.take_while(|event| event.time >= since);
        late.any(|event| matches!(event.kind, HistoryKind::Info { sent: true, .. }))
    }
}
