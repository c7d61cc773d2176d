//! Lets external clients continue after the run's record reaches its size limit. The *record*
//! consists of the inputs, history and timeline. Beyond the limit, nothing is recorded or checked,
//! and the simulator keeps only the state that it needs to run. The part that was recorded is
//! replayed and checked separately.

use super::{Simulator, new_checks};
use crate::environment::client_process::{ClientProcess, ExternalClient};
use crate::environment::external::RecordedInputs;
use zabsim_types::{ProgramId, SessionId};

impl Simulator {
    /// Returns the inputs recorded so far and stops recording.
    pub(crate) fn stop_recording(&mut self) -> RecordedInputs {
        let now = self.now;
        let recorded = self.external_mut().take_record(now);
        self.is_recorded = false;
        self.checks_invariants = false;
        self.checks = new_checks(&self.plan);
        self.recorder = None;
        // Free the allocations too, since they may account for most of the memory.
        self.records.history = Vec::new();
        self.log.free_committed();
        recorded
    }

    /// If recording has stopped, drops the data that only a record needs.
    pub(super) fn drop_unrecorded_data(&mut self) {
        if self.is_recorded {
            return;
        }
        let records = &mut self.records;
        records.history.clear();
        records.timeline.clear();
        records.faults.clear();
        records.refused.clear();
        self.log.drop_committed();
        self.external_mut().forget_inputs();
    }

    /// Resets a client of `program` whose session has ended, and returns its index for reuse.
    /// Returns `None` if there is no such client. Also returns `None` while recording, because the
    /// record must keep clients distinct.
    pub(super) fn reuse_ended_client(&mut self, program: Option<ProgramId>) -> Option<usize> {
        if self.is_recorded {
            return None;
        }
        let disrupted: Vec<bool> = (0..self.clients.len())
            .map(|client| self.is_disrupted(client))
            .collect();
        let (log, external) = (&mut self.log, self.external.as_mut()?);
        let is_over = |(index, client): &(usize, &mut ClientProcess)| {
            let known = client.external.as_ref();
            let session = known.map_or(SessionId::NONE, |known| known.session);
            client.link.is_none()
                && known.is_some_and(|known| known.program == program)
                && !disrupted[*index]
                && session != SessionId::NONE
                && !log.is_open(session)
                && external
                    .connections
                    .values()
                    .all(|open| open.client != *index)
        };
        let (index, client) = self.clients.iter_mut().enumerate().find(is_over)?;
        let former = client
            .external
            .replace(Box::new(ExternalClient::new(program)));
        client.open_calls.clear();
        external.by_session.remove(&former?.session);
        Some(index)
    }
}
