//! Lets external clients continue after the run's record reaches its size limit. The *record*
//! consists of the inputs, history and timeline. Beyond the limit, nothing is recorded or checked,
//! and the simulator keeps only the state that it needs to run. The part that was recorded is
//! replayed and checked separately.

use crate::environment::external::RecordedInputs;
use crate::simulator::Simulator;
use crate::simulator::clients::Clients;
use crate::simulator::recorder::Recorder;
use crate::simulator::servers::Servers;

impl Recorder {
    /// If recording has stopped, drops the data that only a record needs.
    pub(in crate::simulator) fn drop_unrecorded_data(
        &mut self,
        servers: &mut Servers,
        clients: &mut Clients,
    ) {
        if self.is_recording {
            return;
        }
        let records = &mut self.records;
        records.history.clear();
        records.timeline.clear();
        records.faults.clear();
        records.refused.clear();
        servers.drop_committed();
        clients.forget_inputs();
    }
}

impl Simulator {
    /// Returns the inputs recorded so far and stops recording.
    pub fn stop_recording(&mut self) -> RecordedInputs {
        let recorded = self.clients.take_inputs(self.now);
        self.recorder.is_recording = false;
        self.checks.disable();
        self.checks.reset(&self.plan);
        self.recorder.diagram = None;
        // Free the allocations too, since they may account for most of the memory.
        self.recorder.records.history = Vec::new();
        self.recorder.api_log.close();
        self.servers.free_committed();
        recorded
    }
}
