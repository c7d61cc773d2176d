//! Lets time pass while a thread spins in machine code, for example on a lock whose holder is
//! preempted. The sites of such loops are armed during every preemption, so the spinning thread
//! stops at the same iteration in every run.

use crate::preload::kernel::preemption::sites::SiteIndex;
use crate::preload::prelude::*;
use crate::preload::task::scheduler::TIME_SLICE;

/// The number of passes after which a spinning thread is suspended, each time for longer.
const PASSES_PER_SUSPENSION: u64 = 100;

impl Task {
    pub(super) fn arm_spin_loops(&mut self, has_stopped_thread: bool) {
        let was_stopped =
            std::mem::replace(&mut self.preemptions.has_stopped_thread, has_stopped_thread);
        if was_stopped != has_stopped_thread {
            for index in self.preemptions.sites.spinning.clone() {
                self.update_arming(index);
            }
        }
    }

    /// Counts the running thread's pass of a site if it is in a spin loop.
    pub(super) fn pass_spin_loop(&mut self, index: SiteIndex) {
        if !self.preemptions.sites.spinning.contains(&index) {
            return;
        }
        // A preempted thread may have been killed.
        let until_ns = self.preempted_until();
        self.arm_spin_loops(until_ns > 0);
        let passes = self.thread().spin_passes + u64::from(until_ns > 0);
        if until_ns > 0 && passes.is_multiple_of(PASSES_PER_SUSPENSION) {
            let longest_ns = TIME_SLICE * (passes / PASSES_PER_SUSPENSION).pow(2);
            let duration_ns = until_ns.saturating_sub(self.now).min(longest_ns);
            self.block(Wait::Sleep, Some(self.after(duration_ns)));
        }
        self.thread().spin_passes = passes;
    }
}
