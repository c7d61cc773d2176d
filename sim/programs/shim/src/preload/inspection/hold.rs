//! Stops the thread that writes a chosen line or queues a chosen request, so that a debugger can read
//! its stack. The run is abandoned afterward.

use crate::preload::kernel::link::Hold;
use crate::preload::kernel::preemption::sites::SiteIndex;
use crate::preload::prelude::*;

impl Task {
    /// Handles `Control::Hold`, which the simulator repeats in each step.
    pub fn prepare_hold(&mut self, from_ns: u64, skipped: u32, is_request: bool) {
        if self.held_thread().is_none() {
            self.link.hold = Some(Box::new(Hold {
                is_request,
                from_ns,
                skipped,
                thread: None,
            }));
        }
        if let Some(index) = self.preemptions.sites.request_site {
            self.update_arming(index);
        }
    }

    pub(super) fn held_thread(&self) -> Option<Pid> {
        self.link.hold.as_ref()?.thread
    }

    /// Counts lines or requests of the running thread, and returns whether it must stop.
    fn count_toward_hold(&mut self, is_request: bool, count: impl FnOnce() -> usize) -> bool {
        let (now, tid) = (self.now, self.tid);
        let hold = self.link.hold.as_deref_mut();
        match hold.filter(|hold| hold.is_request == is_request && now >= hold.from_ns) {
            None => false,
            // Without later requests, the simulator can verify that the right one is missing.
            Some(hold) if hold.thread.is_some() => is_request,
            Some(hold) => {
                match hold.skipped.checked_sub(count() as u32) {
                    Some(left) => hold.skipped = left,
                    None => hold.thread = Some(tid),
                }
                hold.thread.is_some()
            }
        }
    }

    /// Counts the lines in a write to the console, and returns whether it ends the one to hold.
    pub fn completes_held_line(&mut self, bytes: &[u8]) -> bool {
        self.count_toward_hold(false, || {
            bytes.iter().filter(|byte| **byte == b'\n').count()
        })
    }

    /// Whether a site must be armed, because a request may be held there in this step.
    pub fn may_hold_at(&self, index: SiteIndex) -> bool {
        self.preemptions.sites.request_site == Some(index)
            && (self.link.hold.as_ref())
                .is_some_and(|hold| hold.is_request && hold.from_ns < self.link.horizon_ns)
    }

    /// Counts a pass of a site if it queues a request, and returns whether the thread must stop.
    pub fn queues_held_request(&mut self, index: SiteIndex) -> bool {
        self.may_hold_at(index) && self.count_toward_hold(true, || 1)
    }

    /// Keeps the running thread in its system call until its stack has been read.
    pub fn hold_thread(&mut self) {
        let deadline = self.after(Hold::NS);
        self.block(Wait::Sleep, Some(deadline));
    }
}
