//! Finds deadlocks from the futexes that threads wait for. `jvm/monitor.rs` finds those of Java.
//!
//! Only a POSIX mutex records its owner. For other locks, such as Rust's and Python's, the only
//! sign is a *standstill*, in which all threads wait for each other without a timeout.

use super::python;
use crate::preload::calls::futex::CONTENDED_MUTEX;
use crate::preload::kernel::preemption::instrumentation::Runtime;
use crate::preload::prelude::*;

/// The maximum number of threads that a report names.
const THREADS_MAX: usize = 8;

impl Task {
    pub(super) fn report_deadlock(&mut self, threads: String, is_cycle: bool) {
        self.preemptions.deadlocked = Some(self.pid);
        self.queue_event(Event::Deadlock { threads, is_cycle });
    }

    pub(super) fn retract_deadlock(&mut self) {
        if self.preemptions.deadlocked.take().is_some() {
            self.queue_event(Event::DeadlockEnded {});
        }
    }

    /// Retracts a deadlock that includes the running thread, because another thread has woken it.
    pub fn on_futex_woken(&mut self) {
        if self.preemptions.deadlocked.is_some() && std::mem::take(&mut self.thread().is_deadlocked)
        {
            self.retract_deadlock();
        }
    }

    /// Retracts the deadlock of the running process, which has ended while its program continues.
    pub fn forget_deadlock(&mut self) {
        if self.preemptions.deadlocked == Some(self.pid) {
            self.retract_deadlock();
        }
    }

    fn mark_deadlocked(&mut self, tid: Pid) {
        self.threads
            .entry(tid)
            .and_modify(|it| it.is_deadlocked = true);
    }

    /// Reports a deadlock if the running thread closes a cycle by waiting for the futex at
    /// `address` without a timeout.
    pub fn check_lock_order(&mut self, mut address: usize) {
        let (mut tid, mut cycle) = (self.tid, Vec::new());
        while cycle.len() < THREADS_MAX {
            let Some(owner) = self.mutex_owner(address) else {
                return;
            };
            cycle.push((tid, address, owner));
            // A program may use a mutex as a semaphore, so a thread that waits for itself is valid.
            if owner == self.tid && cycle.len() > 1 {
                let waits = cycle.into_iter().map(|(tid, address, owner)| {
                    let (thread, owner) = (self.thread_label(tid), self.thread_label(owner));
                    self.mark_deadlocked(tid);
                    let mutex = self.lock_name(self.pid, address);
                    format!("thread {thread} waits for {mutex}, which thread {owner} holds")
                });
                let threads = Vec::from_iter(waits).join("; ");
                return self.report_deadlock(threads, true);
            }
            let Some(next) = self.awaited_futex(owner) else {
                return;
            };
            (tid, address) = (owner, next);
        }
    }

    fn lock_name(&mut self, pid: Pid, address: usize) -> String {
        let is_native = self.processes[&pid].image.instrumentation.runtime == Runtime::Native;
        match (is_native && !python::is_present(self.reentry()))
            .then(|| self.variable_name(pid, address))
            .flatten()
        {
            Some(name) => format!("`{name}`"),
            None => format!("the lock at {address:#x}"),
        }
    }

    /// Returns the thread that holds the mutex at `address`, or `None` if the memory does not look
    /// like a contended mutex of the running process.
    fn mutex_owner(&self, address: usize) -> Option<Pid> {
        // The rest is the kind, a spin count and, for a robust mutex, two pointers.
        let [word, _, owner, users, kind, _, links @ ..] = user::read::<[i32; 10]>(address).ok()?;
        let is_mutex =
            word == CONTENDED_MUTEX as i32 && users > 0 && kind & 0x7c == 0 && links == [0; 4];
        let is_thread = || {
            self.threads
                .get(&owner)
                .is_some_and(|it| it.pid == self.pid)
        };
        (is_mutex && is_thread()).then_some(owner)
    }

    /// Returns the address of the futex for which a thread waits without a timeout.
    fn awaited_futex(&self, tid: Pid) -> Option<usize> {
        let thread = &self.threads[&tid];
        match thread.wait {
            Wait::Futex((_, address), _) if thread.deadline.is_none() => Some(address),
            _ => None,
        }
    }

    /// Reports a standstill if there is one. Call it when no thread or timer has a deadline.
    pub fn check_standstill(&mut self) {
        let is_futex = |tid: &&Pid| self.awaited_futex(**tid).is_some();
        let mut all = self.threads.iter();
        if self.preemptions.deadlocked.is_some()
            || !all.all(|(tid, thread)| is_futex(&tid) || thread.wait == Wait::Child)
        {
            return;
        }
        let waiting = Vec::from_iter(self.threads.keys().filter(is_futex).copied());
        let waits = waiting.iter().take(THREADS_MAX).filter_map(|tid| {
            let futex = self.lock_name(self.threads[tid].pid, self.awaited_futex(*tid)?);
            Some(format!(
                "thread {} waits for {futex}",
                self.thread_label(*tid)
            ))
        });
        if waiting.len() > 1 {
            let waits = Vec::from_iter(waits);
            waiting.iter().for_each(|tid| self.mark_deadlocked(*tid));
            self.report_deadlock(waits.join("; "), false);
        }
    }
}
