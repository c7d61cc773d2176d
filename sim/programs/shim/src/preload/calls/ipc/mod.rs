//! Emulates System V IPC: shared memory, semaphores and message queues. The objects are private to
//! one simulated host, and are destroyed when that host exits or crashes.

mod queues;
mod segments;
mod semaphores;

use crate::preload::prelude::*;

impl Task {
    /// Runs `attempt` until it returns `Some` or fails. Between attempts, blocks until any IPC
    /// object changes.
    pub(super) fn wait_for_ipc(
        &mut self,
        deadline: Option<Deadline>,
        mut attempt: impl FnMut(&mut Self) -> SysResult<Option<usize>>,
    ) -> SysResult {
        loop {
            if let Some(result) = attempt(self)? {
                self.wake_all(Wait::Ipc);
                return Ok(result);
            }
            match self.block(Wait::Ipc, deadline) {
                Woken::Event => {}
                Woken::Timeout => return Err(EAGAIN),
                Woken::Signal => return Err(EINTR),
            }
        }
    }
}
