//! Stops the thread that writes a chosen line, queues a chosen request or changes a chosen file, so
//! that a debugger can read its stack. The run is abandoned afterward.

use crate::preload::kernel::link::{HeldStep, Hold};
use crate::preload::kernel::preemption::sites::SiteIndex;
use crate::preload::prelude::*;
use crate::protocol::FileEvent;

impl Task {
    /// Handles `Control::Hold`, which the simulator repeats in each step.
    pub fn prepare_hold(&mut self, from_ns: u64, skipped: u32, step: HeldStep) {
        if self.held_thread().is_none() {
            self.link.hold = Some(Box::new(Hold {
                step,
                from_ns,
                skipped,
                thread: None,
                is_due: false,
            }));
        }
        if let Some(index) = self.preemptions.sites.request_site {
            self.update_arming(index);
        }
    }

    pub(super) fn held_thread(&self) -> Option<Pid> {
        self.link.hold.as_ref()?.thread
    }

    /// Counts steps of the running thread, and returns whether it must stop.
    fn count_toward_hold(
        &mut self,
        is_chosen: impl FnOnce(&HeldStep) -> bool,
        count: impl FnOnce() -> usize,
    ) -> bool {
        let (now, tid) = (self.now, self.tid);
        let hold = self.link.hold.as_deref_mut();
        match hold.filter(|hold| now >= hold.from_ns && is_chosen(&hold.step)) {
            None => false,
            // Without later requests, the simulator can verify that the right one is missing.
            Some(hold) if hold.thread.is_some() => hold.step == HeldStep::Request,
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
        self.count_toward_hold(
            |step| *step == HeldStep::Line,
            || bytes.iter().filter(|byte| **byte == b'\n').count(),
        )
    }

    /// Whether a site must be armed, because a request may be held there in this step.
    pub fn may_hold_at(&self, index: SiteIndex) -> bool {
        self.preemptions.sites.request_site == Some(index)
            && (self.link.hold.as_ref()).is_some_and(|hold| {
                hold.step == HeldStep::Request && hold.from_ns < self.link.horizon_ns
            })
    }

    /// Counts a pass of a site if it queues a request, and returns whether the thread must stop.
    pub fn queues_held_request(&mut self, index: SiteIndex) -> bool {
        self.may_hold_at(index) && self.count_toward_hold(|step| *step == HeldStep::Request, || 1)
    }

    /// Marks the running thread if `event` is the change to hold.
    pub fn count_file_change(&mut self, event: &FileEvent) {
        let is_chosen = |step: &HeldStep| match (step, event.changed_file()) {
            (HeldStep::File(start), Some(name)) => name.starts_with(start),
            _ => false,
        };
        if self.count_toward_hold(is_chosen, || 1)
            && let Some(hold) = &mut self.link.hold
        {
            hold.is_due = true;
        }
    }

    /// Stops a marked thread. That waits for the end of its call, when no file is borrowed.
    pub fn hold_after_file_change(&mut self) {
        let tid = self.tid;
        if let Some(hold) = &mut self.link.hold
            && hold.thread == Some(tid)
            && std::mem::take(&mut hold.is_due)
        {
            self.hold_thread();
        }
    }

    /// Keeps the running thread in its system call until its stack has been read.
    pub fn hold_thread(&mut self) {
        let deadline = self.after(Hold::NS);
        self.block(Wait::Sleep, Some(deadline));
    }
}
