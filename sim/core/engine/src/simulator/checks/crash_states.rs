//! Checks that a server could recover from a power loss between two disk operations.
//!
//! A run has few crashes, but passes through many *crash states*. Each check reads a whole disk, so
//! the run earns a budget as it proceeds. The rare operations that remove or replace data can use all
//! of it, and the frequent ones only a surplus.

use crate::simulator::Checker;
use zab::DiskOp;

/// The budget that a run starts with and keeps for rare operations, in bytes to read.
const RESERVE_BYTES: u64 = 100_000;

/// The budget that each observation of the step checks adds.
const BYTES_PER_OBSERVATION: u64 = 2;

/// The fixed cost of one check, as a number of bytes.
const OVERHEAD_BYTES: u64 = 2_000;

impl Checker<'_> {
    /// Checks one state that a crash could leave before the server's next disk operation completes.
    pub(in crate::simulator) fn check_crash_state(&mut self, server: usize) {
        let (id, disk) = (self.servers[server].id, self.servers.disk(server));
        let reserve = match disk.next_operation() {
            Some(DiskOp::Truncate { .. } | DiskOp::Delete { .. } | DiskOp::Rename { .. }) => {
                RESERVE_BYTES
            }
            Some(DiskOp::Replace { .. }) => RESERVE_BYTES / 2,
            Some(DiskOp::Sync { .. }) => 0,
            _ => return,
        };
        let checks = &mut self.checks;
        if checks.crash_state_bytes >= reserve + BYTES_PER_OBSERVATION * checks.observations {
            return;
        }
        let files = disk.sample_crash_state(self.now);
        let bytes: usize = files.values().map(|it| it.len()).sum();
        checks.crash_state_bytes += OVERHEAD_BYTES + bytes as u64;
        if checks.timed(|it| it.at_crash_state(self.now, id, &files)) {
            self.control.halt_at_violation();
        }
    }
}
