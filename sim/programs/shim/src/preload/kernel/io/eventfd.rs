//! The counter of an `eventfd`.

use crate::abi::errno::*;
use crate::preload::kernel::readiness::{Edges, READABLE, WRITABLE, events_if};
use crate::preload::sys::SysResult;

/// The largest value that the counter can hold, as on Linux.
const MAX_COUNT: u64 = u64::MAX - 1;

/// The state of an `eventfd`.
pub struct EventFd {
    pub count: u64,
    /// Whether a read subtracts 1 instead of resetting the counter (`EFD_SEMAPHORE`).
    pub is_semaphore: bool,
    /// Whether a write has failed since the last read because the counter would overflow. The file
    /// is then reported as not writable, so that the writer blocks.
    pub overflowed: bool,
    /// The wakeup counters for edge-triggered `epoll`.
    pub edges: Edges,
}

impl EventFd {
    /// Returns the poll events that are ready.
    pub fn readiness(&self) -> u32 {
        events_if(self.count > 0, READABLE)
            | events_if(self.count < MAX_COUNT && !self.overflowed, WRITABLE)
    }

    /// Takes the count, or 1 in semaphore mode, and returns it as 8 bytes. Fails with `EAGAIN` if
    /// the counter is 0.
    pub fn read(&mut self) -> SysResult<Vec<u8>> {
        if self.count == 0 {
            return Err(EAGAIN);
        }
        let value = if self.is_semaphore { 1 } else { self.count };
        self.count -= value;
        self.overflowed = false;
        self.edges.write += 1;
        Ok(value.to_ne_bytes().to_vec())
    }

    /// Adds the integer in the first 8 of `bytes` to the counter, and returns the number of bytes
    /// consumed.
    pub fn write(&mut self, bytes: &[u8]) -> SysResult {
        let value = u64::from_ne_bytes(*bytes.first_chunk().ok_or(EINVAL)?);
        if value > MAX_COUNT {
            return Err(EINVAL);
        }
        if value > MAX_COUNT - self.count {
            self.overflowed = true;
            return Err(EAGAIN);
        }
        self.count += value;
        self.edges.read += 1;
        Ok(8)
    }
}
