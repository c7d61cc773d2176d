//! Thread scheduler. Runs one thread until it blocks. When all threads are blocked, advances
//! virtual time or returns control to the simulator.
//!
//! Every decision is a hash of the seed, the thread and the virtual time. With a random stream
//! instead, one extra log line would change the rest of the schedule.
//!
//! Each thread of the program is a native thread. One that is not scheduled is *parked*: it waits
//! on a futex. A *preemption point* is a place, such as a system call, at which the scheduler may
//! switch threads although the running one has not blocked.
#![allow(unsafe_code, reason = "passes the kernel between threads")]

use super::Task;
use crate::abi::*;
use crate::preload::kernel::clock::Deadline;
use crate::preload::kernel::ids::{FileId, INIT, Pid};
use crate::preload::kernel::process::{Process, Thread, Wait, Woken};
use crate::preload::kernel::random::Random;
use crate::preload::sys::heap::watch_word;
use crate::preload::sys::{arch, native};
use crate::protocol::watch;
use std::mem::take;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;

/// The modeled duration of a system call, in nanoseconds.
pub const CALL_COST: u64 = 5_000;

/// The modeled duration of a clock read, in nanoseconds.
pub const CLOCK_COST: u64 = 100;

/// The number of system calls that take no virtual time, counted from when all threads were last
/// blocked. See [`Task::charge`].
const FREE_CALLS: u32 = 100_000;

/// The virtual time after which a thread that does not block is preempted, in nanoseconds.
pub const TIME_SLICE: u64 = 100_000;

/// Every timeout expires late by this many nanoseconds, which is Linux's default timer slack.
const TIMER_SLACK: u64 = 50_000;

/// The upper bound of the random delay that is added to `TIMER_SLACK`, in nanoseconds.
const TIMER_JITTER: u64 = 10_000;

/// The `decision_hash` kind for the jitter of a timeout.
const JITTER: u64 = 1;

/// The `decision_hash` kind for the choice among runnable threads.
const PRIORITY: u64 = 2;

/// The `decision_hash` kind for a thread's first preemption point at a virtual time. Further points
/// at that time use `PREEMPTION + 1` and so on.
const PREEMPTION: u64 = 3;

/// The value of [`Thread::parking`] that lets the thread run. `arch::wake_and_exit` stores it too.
const RUN: u32 = 1;

/// The value of [`Thread::parking`] that makes the thread save its registers for a checkpoint.
const SAVE: u32 = 2;

/// The value of [`Thread::parking`] that makes the thread take part in copying its process.
const COPY: u32 = 3;

/// A pointer to [`Thread::parking`], which a thread may use while it is not scheduled.
#[derive(Clone, Copy)]
pub struct Parking(*const AtomicU32);

impl Parking {
    /// Points to the word on which `thread` parks.
    pub fn of(thread: &Thread) -> Self {
        Self::at(&thread.parking)
    }

    /// Points to an arbitrary futex word. The word must outlive the thread that waits on it.
    pub fn at(word: &AtomicU32) -> Self {
        Self(word)
    }

    /// Blocks the calling native thread until another thread calls `unpark`. Serves any
    /// `request_save` or `request_copy` in the meantime.
    ///
    /// # Safety
    /// The word must stay allocated until this returns.
    pub unsafe fn park(mut self, task: &mut Task) {
        loop {
            // SAFETY: the word is not freed while its native thread can still wait on it.
            match unsafe { &*self.0 }.swap(0, SeqCst) {
                RUN => return,
                SAVE => task.save_thread(),
                COPY => self = task.copy_thread(self),
                _ => _ = native!(futex, self.0, FUTEX_WAIT),
            }
        }
    }

    /// Blocks until `park` has a command to take.
    ///
    /// # Safety
    /// As for [`Self::park`].
    pub unsafe fn await_command(self) {
        // SAFETY: as in `park`.
        while unsafe { &*self.0 }.load(SeqCst) == 0 {
            _ = native!(futex, self.0, FUTEX_WAIT);
        }
    }

    /// Lets the thread continue from its current or next `park`.
    ///
    /// # Safety
    /// The thread takes over the kernel and the heap. Once it can run, the caller must access
    /// neither until it has returned from `park` itself.
    pub unsafe fn unpark(self, _: &mut Task) {
        self.wake(RUN);
    }

    /// Makes the thread save its registers for a checkpoint. In each branch of the checkpoint, the
    /// thread then continues to wait in `park`.
    ///
    /// # Safety
    /// As for [`Self::unpark`].
    pub unsafe fn request_save(self, _: &mut Task) {
        self.wake(SAVE);
    }

    /// Makes the thread call [`Task::copy_thread`], and then continue to wait in `park`.
    ///
    /// # Safety
    /// As for [`Self::unpark`].
    pub unsafe fn request_copy(self, _: &mut Task) {
        self.wake(COPY);
    }

    /// Passes `command`, such as `RUN`, to the parked thread.
    fn wake(self, command: u32) {
        // SAFETY: as in `park`.
        unsafe { &*self.0 }.store(command, SeqCst);
        let _ = native!(futex, self.0, FUTEX_WAKE, 1);
    }
}

impl Task {
    /// Returns the pseudorandom value for one scheduling decision about `thread` at virtual `time`.
    fn decision_hash(&self, kind: u64, thread: Pid, time: u64) -> u64 {
        Random::mix(
            Random::mix(Random::mix(self.setup.seed, kind), thread as u64),
            time,
        )
    }

    /// Blocks the running thread until `wait` is satisfied, `deadline` passes or a signal
    /// interrupts it. Other threads run in the meantime. Returns why the thread was woken.
    pub fn block(&mut self, wait: Wait, deadline: Option<Deadline>) -> Woken {
        if let Wait::Files(files) = &wait {
            let held = files.iter().map(|(file, _)| self.retain(*file)).collect();
            self.release_held_files();
            self.thread().held_files = held;
        }
        let deadline = deadline.map(|exact| {
            let jitter =
                self.decision_hash(JITTER, self.tid, self.virtual_time_of(deadline)) % TIMER_JITTER;
            Deadline {
                at: exact.at.saturating_add(TIMER_SLACK + jitter),
                ..exact
            }
        });
        let (serial, since_ns) = (self.next_serial(), self.now);
        let thread = self.thread();
        thread.untimed_since_ns = deadline.is_none().then_some(since_ns);
        (thread.wait, thread.deadline, thread.wait_serial) = (wait, deadline, serial);
        (thread.yields_on_wake, thread.spin_passes) = (false, 0);
        self.switch(None);
        let now = self.now;
        let thread = self.thread();
        thread.longest_untimed_ns = thread.longest_untimed_ns.max(thread.untimed_ns(now));
        thread.untimed_since_ns = None;
        thread.woken
    }

    /// Releases the files that the running thread's blocking call kept open.
    pub fn release_held_files(&mut self) {
        while let Some(file) = self.thread().held_files.pop() {
            self.release(file);
        }
    }

    /// Wakes all threads that are blocked on `wait`. Each rechecks its own condition.
    pub fn wake_all(&mut self, wait: Wait) {
        for thread in self
            .threads
            .values_mut()
            .filter(|thread| thread.wait == wait)
        {
            thread.wake(Woken::Event);
        }
    }

    /// Runs another thread if one is runnable.
    pub fn yield_now(&mut self) {
        self.switch(Some(self.tid));
    }

    /// Runs the runnable thread with the highest priority, which may be the calling thread.
    pub fn reschedule(&mut self) {
        self.switch(None);
    }

    /// Runs the next thread, and returns when the calling thread is scheduled again. The thread
    /// `yielding` runs only if no other thread can.
    fn switch(&mut self, yielding: Option<Pid>) {
        let (tid, parking) = (self.tid, Parking::of(self.thread()));
        let call = self.link.call;
        let next = self.schedule(yielding);
        if self.tid != tid {
            // SAFETY: this thread parks next.
            unsafe { next.unpark(self) };
            // SAFETY: a thread's entry outlives its native thread.
            unsafe { parking.park(self) };
        }
        self.exit_if_killed();
        self.link.call = call;
    }

    /// Runs the next thread, and ends the calling native thread. `call` is `exit` or `exit_group`.
    pub fn switch_and_exit(&mut self, call: usize) -> ! {
        arch::wake_and_exit(self.schedule(None).0 as usize, call)
    }

    /// Runs the thread `next`, and ends the calling native process, which the kernel no longer
    /// lists.
    pub fn retire_native_process(&mut self, next: Pid) -> ! {
        self.set_running(next);
        let parking = Parking::of(self.thread());
        if native!(getpid) != native!(getpgrp) {
            arch::wake_and_exit(parking.0 as usize, nr::exit_group)
        }
        // The simulator takes the exit of the group's leader for that of the program.
        // SAFETY: this thread only waits from now on.
        unsafe { parking.unpark(self) };
        loop {
            let _ = native!(pause);
        }
    }

    /// Selects the next thread, advancing virtual time until one is runnable. The thread `yielding`
    /// is selected only if no other can run. The caller must unpark the selected thread.
    pub fn schedule(&mut self, yielding: Option<Pid>) -> Parking {
        self.link.call = None;
        loop {
            let (next, deadline) = self.scan_threads(yielding);
            let deadline = deadline.min(self.next_timer());
            if let Some((tid, reason)) = next {
                self.set_running(tid);
                self.scheduler.next_tick = deadline.min(self.now.saturating_add(TIME_SLICE));
                let thread = self.thread();
                thread.wake(reason);
                return Parking::of(thread);
            }
            self.scheduler.restart_busy_period();
            if deadline == u64::MAX {
                self.check_standstill();
            }
            if deadline < self.link.horizon_ns {
                self.now = self.now.max(deadline);
                self.fire_timers();
            } else {
                self.end_step(deadline);
            }
        }
    }

    /// Returns the runnable thread with the highest priority and the reason why it can run, or
    /// `None` if all are blocked. Also returns the earliest deadline of the blocked threads, or
    /// `u64::MAX` if they have none. Priorities are pseudorandom, except that `yielding` and a
    /// stalled Java thread have the lowest, and a JIT compiler has the highest.
    pub fn scan_threads(&self, yielding: Option<Pid>) -> (Option<(Pid, Woken)>, u64) {
        let (mut next, mut best_rank, mut deadline) = (None, u64::MAX, u64::MAX);
        let (mut pid, mut process) = (INIT, &self.processes[&INIT]);
        for (&tid, thread) in &self.threads {
            if thread.pid != pid {
                (pid, process) = (thread.pid, &self.processes[&thread.pid]);
            }
            if process.stopped {
                continue;
            }
            let Some(reason) = self.wake_reason(tid, thread, process) else {
                deadline = deadline.min(self.virtual_time_of(thread.deadline));
                continue;
            };
            let rank = if Some(tid) == yielding {
                u64::MAX
            } else if thread.is_in_jvm && process.image.instrumentation.is_stalled(tid) {
                u64::MAX - 1
            } else if thread.is_in_jvm && self.may_be_compiler(tid) {
                0
            } else {
                self.decision_hash(PRIORITY, tid, self.now)
            };
            if rank <= best_rank {
                (next, best_rank) = (Some((tid, reason)), rank);
            }
        }
        (next, deadline)
    }

    /// Returns why a thread can run, or `None` if it is still blocked.
    fn wake_reason(&self, tid: Pid, thread: &Thread, process: &Process) -> Option<Woken> {
        let is_ready = |(file, events): &(FileId, u32)| self.readiness(*file, tid) & events != 0;
        match &thread.wait {
            Wait::Runnable => Some(thread.woken),
            Wait::Vfork => None,
            Wait::Files(files) if files.iter().any(is_ready) => Some(Woken::Event),
            _ if self.has_passed(thread.deadline) => Some(Woken::Timeout),
            _ if process.killed_by.is_some() => Some(Woken::Signal),
            Wait::Disk | Wait::Preempted => None,
            _ if self.deliverable_signals(tid, thread, process) != 0 => Some(Woken::Signal),
            _ => None,
        }
    }

    /// Makes `tid` the running thread, and charges the elapsed CPU time to the previous one.
    pub fn set_running(&mut self, tid: Pid) {
        if tid == self.tid {
            return;
        }
        let kernel = &mut **self;
        let used = take(&mut kernel.scheduler.slice_cpu);
        if let Some(thread) = kernel.threads.get_mut(&kernel.tid) {
            thread.cpu += used;
            thread.preemption_point = kernel.scheduler.preemption_point;
        }
        if let Some(process) = kernel.processes.get_mut(&kernel.pid) {
            process.cpu += used;
        }
        self.tid = tid;
        let thread = self.thread();
        (self.pid, self.scheduler.preemption_point) = (thread.pid, thread.preemption_point);
        self.publish_running();
    }

    /// Publishes which native thread is running to the *watchdog*, the part of the simulator that
    /// detects hung programs.
    pub fn publish_running(&mut self) {
        watch_word(watch::PROCESS).store(self.process().native_id, SeqCst);
        watch_word(watch::THREAD).store(self.thread().native_id, SeqCst);
    }

    /// Tells the watchdog that the program is not hung.
    pub fn publish_progress(&self) {
        watch_word(watch::CALLS).fetch_add(1, SeqCst);
    }

    /// Accounts for work that counts as `calls` system calls and takes `cost` nanoseconds.
    ///
    /// Virtual time normally advances only while all threads are blocked, so logging does not
    /// change timing. Sustained activity does take time, so that busy-wait loops make progress.
    pub fn charge(&mut self, calls: u32, cost: u64) {
        let scheduler = &mut self.scheduler;
        scheduler.slice_cpu += cost;
        scheduler.busy_calls = scheduler.busy_calls.saturating_add(calls);
        if scheduler.busy_calls > FREE_CALLS {
            self.advance(cost);
        }
        if self.scheduler.has_cpu_timers {
            self.fire_timers();
        }
    }

    /// Advances virtual time while the thread runs. Other threads and the simulator may run too.
    pub fn advance(&mut self, duration: u64) {
        if !self.scheduler.frozen {
            self.scheduler.busy_time_ns += duration;
        }
        self.pass_time(duration);
    }

    /// Advances virtual time like [`Task::advance`], but for I/O, so the thread is not busy.
    pub fn pass_time(&mut self, duration: u64) {
        if self.scheduler.frozen {
            return;
        }
        self.now += duration;
        if self.now >= self.link.horizon_ns {
            self.end_step(self.now);
        }
        if self.now >= self.scheduler.next_tick {
            self.fire_timers();
            self.yield_now();
        }
    }

    /// Whether the program has exceeded its limit on virtual time without all threads blocking.
    pub fn exceeds_busy_limit(&self) -> bool {
        self.scheduler.busy_time_ns > self.setup.busy && !self.scheduler.frozen
    }

    /// Returns the index of the running thread's next preemption point, and whether the thread will
    /// be preempted there.
    fn next_preemption_point(&self) -> (u64, bool) {
        let (time, index) = self.scheduler.preemption_point;
        let index = if time == self.now {
            (index + 1).max(PREEMPTION)
        } else {
            PREEMPTION
        };
        (
            index,
            self.decision_hash(index, self.tid, self.now) % 1000 < self.setup.switches.into(),
        )
    }

    /// Switches threads at the rate `Setup::switches`. Unlike a preemption at a site, this takes no
    /// virtual time.
    pub fn preemption_point(&mut self) {
        if self.setup.switches == 0 || self.scheduler.frozen {
            return;
        }
        let (index, preempts) = self.next_preemption_point();
        self.scheduler.preemption_point = (self.now, index);
        if preempts {
            self.yield_now();
        }
    }

    /// Accounts for a clock read in the vDSO, and returns `true`. If the read could switch threads
    /// or fire timers, does nothing and returns `false`. The caller must then make a system call.
    pub fn try_charge_clock_read(&mut self) -> bool {
        let (scheduler, after) = (&self.scheduler, self.now + CLOCK_COST);
        let is_due = after >= self.link.horizon_ns || after >= scheduler.next_tick;
        if (scheduler.busy_calls >= FREE_CALLS && is_due)
            || scheduler.has_cpu_timers
            || self.startup.python.is_some()
            || (self.setup.switches > 0 && self.next_preemption_point().1)
        {
            return false;
        }
        self.preemption_point();
        self.charge(1, CLOCK_COST);
        true
    }
}
