//! Decides whether a program's threads are deadlocked. The program can still end a cycle, for
//! example by interrupting a thread, so a deadlock counts only if it lasts until the program ends.

use super::{Instance, Report};
use crate::spec::ProgramKind;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_types::Time;

/// The time for which a program's deadlock must have lasted, in microseconds.
const DEADLOCK_US_MIN: u64 = 5_000_000;

impl Instance {
    /// Records that the `threads` wait for each other in a cycle, or else that all threads wait.
    pub(crate) fn observe_deadlock(&mut self, now: Time, threads: String, is_cycle: bool) {
        // A service may wait for a signal, but a job must finish without one.
        let is_job = matches!(
            self.options.kind,
            Some(ProgramKind::Job | ProgramKind::Check)
        );
        if is_cycle || is_job {
            self.deadlock.get_or_insert((now, threads));
        }
    }

    pub(crate) fn end_deadlock(&mut self) {
        self.deadlock = None;
    }

    /// Reports the program's deadlock if it has one. Call it when the program fails or is killed.
    pub(super) fn confirm_deadlock(&mut self, now: Time) -> Option<Report> {
        let (since, threads) = self.deadlock.take()?;
        (now.since(since) >= DEADLOCK_US_MIN)
            .then(|| HostEvent::Deadlocked { since, threads }.into())
    }
}
