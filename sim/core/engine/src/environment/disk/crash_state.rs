//! Samples the files that a crash could leave, without changing the disk.

use super::Disk;
use super::file::CrashEffect;
use crate::spec::streams;
use std::collections::BTreeMap;
use zab::{DiskOp, FileName, Payload};
use zabsim_random::Stream;
use zabsim_types::Time;

impl Disk {
    /// Returns the operation that completes next, unless the disk has failed.
    pub(crate) fn next_operation(&self) -> Option<&DiskOp> {
        let next = self.queue.front().filter(|_| self.failed.is_none())?;
        Some(&next.op)
    }

    /// Returns the files after a power loss at `now`, before any queued operation takes effect. The
    /// disk's own random streams do not advance.
    pub(crate) fn sample_crash_state(&mut self, now: Time) -> BTreeMap<FileName, Payload> {
        let mut stream = Stream::new(now.0, streams::DISK_CRASH, 1);
        let mut state = self.durable().clone();
        for (&name, file) in self.files.iter().filter(|it| it.1.unsynced_len() > 0) {
            let mut file = file.clone();
            if !file.crash(name, CrashEffect::Random, &mut stream).vanished {
                state.insert(name, file.durable().into());
            }
        }
        state
    }
}
