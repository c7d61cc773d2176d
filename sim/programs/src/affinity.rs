//! Keeps the simulator and its programs on one CPU.
//!
//! The simulator and its programs hand control to each other thousands of times per virtual second.
//! A handoff between two CPUs needs an interrupt and refills the caches, which costs more than the
//! work between two handoffs. Programs do not see the restriction, because the shim emulates their
//! CPU affinity.
//!
//! A thread that wakes the next one is about to block. Under the default scheduling policy, the
//! woken thread would first preempt it, which costs another context switch. `SCHED_BATCH` prevents
//! that.

use crate::platform::set_batch_policy;
use rustix::process::Pid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

/// Calls `run`, with the calling thread and everything that it starts confined to its current CPU.
///
/// This saves CPU time, but programs can no longer run in parallel. Linux chooses the CPU, so
/// callers in several processes spread over the idle ones. If the machine forbids the setting,
/// `run` is called anyway.
pub fn on_one_cpu<T>(run: impl FnOnce() -> T) -> T {
    /// Restores the thread's previous CPUs and policy when dropped, even if `run` panics.
    struct Restore {
        allowed: CpuSet,
        has_changed_policy: bool,
    }
    impl Drop for Restore {
        fn drop(&mut self) {
            let _ = sched_setaffinity(None, &self.allowed);
            if self.has_changed_policy {
                set_batch_policy(false);
            }
        }
    }
    let (allowed, cpu) = (sched_getaffinity(None), sched_getcpu());
    let _restore = allowed
        .ok()
        .filter(|_| cpu < CpuSet::MAX_CPU)
        .map(|allowed| {
            let mut current = CpuSet::new();
            current.set(cpu);
            let _ = sched_setaffinity(None, &current);
            Restore {
                allowed,
                has_changed_policy: set_batch_policy(true),
            }
        });
    run()
}

/// Sets the CPU affinity of `process` to the calling thread's. A process that is forked from a
/// checkpoint would otherwise keep the checkpoint's affinity.
pub fn share_with(process: Pid) {
    let _ = sched_getaffinity(None).and_then(|own| sched_setaffinity(Some(process), &own));
}
