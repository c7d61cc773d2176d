//! Handles threads that run without making system calls.
//!
//! The simulator's watchdog interrupts a thread that has *stalled*, which means that it has made no
//! system call for a while. Preempting the thread at that moment would not be deterministic. A spin
//! loop can be preempted safely, because every iteration has the same state. The shim therefore
//! *probes* a stalled thread by single-stepping it, and suspends it if [`LoopSearch`] finds a spin
//! loop.
//!
//! The value of a counting loop's counter would depend on the moment of the interrupt. Such a loop
//! is suspended only if it would otherwise be reported as hung, and the run then gets a warning.

use crate::preload::kernel::loops::{
    CountingLoop, Finding, LoopSearch, MAX_LOOP_LENGTH, Probe, State,
};
use crate::preload::prelude::*;
use crate::preload::sys::context::Context;
use crate::preload::sys::heap::watch_word;
use crate::preload::task::scheduler::TIME_SLICE;
use crate::protocol::watch;
use std::sync::atomic::Ordering::SeqCst;

/// The number of times that a thread over the CPU time limit is preempted instead of being reported
/// as hung. The count covers all threads of the host.
const MAX_FORCED_PREEMPTIONS: u32 = 8;
/// The number of instructions to single-step for each millisecond of a stall.
const STEPS_PER_MS: u32 = 4;
/// The ratio of a spinning thread's next suspension to its earlier ones, during a preemption.
const BACKOFF_FACTOR: u64 = 8;

/// The virtual time that a host's busy waits in Python can take, in nanoseconds.
const BUSY_WAIT_NS_MAX: u64 = 5_000_000_000;

/// The shortest suspension of such a wait, in nanoseconds. A thread that has woken up requests the
/// GIL after 5 ms.
const GIL_REQUEST_NS: u64 = 20_000_000;

impl Task {
    /// Handles the watchdog's signal that the running thread has stalled. Starts a probe, preempts
    /// the thread, or reports a hang.
    pub fn investigate_stall(&mut self, context: &mut Context) {
        // Ignore the signal if the thread has made a call since the watchdog checked. The thread
        // may then be inside the shim's vDSO functions.
        let calls = watch_word(watch::CALLS).load(SeqCst);
        if watch_word(watch::STALLED_AT).load(SeqCst) != calls || self.probe.is_some() {
            return;
        }
        let (next, deadline) = self.scan_threads(Some(self.tid));
        let others_can_run = next.is_some_and(|(tid, _)| tid != self.tid);
        let is_hung = watch_word(watch::HUNG).load(SeqCst) != 0;
        // An interpreter's state rarely repeats, so only the time limit reveals its first busy wait.
        // The run no longer reproduces after that, so later ones need not take as long.
        let waited_ns = self.scheduler.busy_wait_ns;
        let due_ns = if others_can_run {
            0
        } else {
            deadline.saturating_sub(self.now)
        };
        if self.setup.yields_busy_waits
            && (is_hung && self.preempted_until() == 0 || waited_ns > 0)
            && waited_ns.saturating_add(due_ns) < BUSY_WAIT_NS_MAX
            && self.reentry().save_thread.is_some()
        {
            self.scheduler.busy_wait_ns += due_ns + GIL_REQUEST_NS;
            self.warn_of_forced_preemption();
            self.suspend_spinner(context, due_ns + GIL_REQUEST_NS);
        } else if !is_hung {
            let can_be_unblocked = others_can_run
                || deadline.min(self.next_timer()) != u64::MAX
                || self.scheduler.has_cpu_timers
                || self
                    .threads
                    .values()
                    .any(|thread| matches!(thread.wait, Wait::Files(_)));
            if can_be_unblocked {
                // Stepping is slow, so look for long loops only after a long stall, or if the
                // thread probably waits for a preempted one.
                let stalled_ms = watch_word(watch::STALLED_MS).load(SeqCst) as u32;
                let max_steps = match self.preempted_until() {
                    0 => stalled_ms.saturating_mul(STEPS_PER_MS).min(MAX_LOOP_LENGTH),
                    _ => MAX_LOOP_LENGTH,
                };
                self.start_probe(context, LoopSearch::for_spin_loop(max_steps), 0);
            }
        } else if let Some(found) = self.counting_loop.take().filter(|it| it.calls == calls) {
            self.warn_of_forced_preemption();
            self.start_probe(context, LoopSearch::for_counting_loop(found.start), 0);
        } else if let until_ns @ 1.. = self.preempted_until() {
            // The loop may be waiting for the preempted thread, which is not the program's fault.
            self.warn_of_forced_preemption();
            self.suspend_spinner(context, TIME_SLICE + until_ns.saturating_sub(self.now));
        } else if others_can_run
            && self.setup.switches > 0
            && self.scheduler.forced_preemptions < MAX_FORCED_PREEMPTIONS
        {
            // A loop whose registers never repeat may still be waiting for a thread that the shim
            // preempted at random. Such a wait must not be reported as the program's failure.
            self.scheduler.forced_preemptions += 1;
            self.warn_of_forced_preemption();
            self.suspend_spinner(context, TIME_SLICE);
        } else {
            self.report_hung(context);
        }
    }

    fn warn_of_forced_preemption(&mut self) {
        let message =
            "the CPU watchdog preempted a computing thread, so the run may not reproduce".into();
        self.queue_event_once(Event::Warning { message });
    }

    /// Starts single-stepping a thread that has already spent `waited_ns` in its loop.
    fn start_probe(&mut self, context: &mut Context, search: LoopSearch, waited_ns: u64) {
        self.probe = Some(Box::new(Probe {
            search,
            calls: watch_word(watch::CALLS).load(SeqCst),
            waited_ns,
            pushes_flags: context.is_at_pushf(),
        }));
        context.single_step(true);
    }

    pub fn cancel_probe(&mut self, context: &mut Context) {
        if self.probe.is_some() {
            self.probe = None;
            context.single_step(false);
        }
    }

    /// Examines the thread after one instruction, and suspends it if it is in a loop that waits.
    pub fn continue_probe(&mut self, context: &mut Context) {
        let Some(probe) = &mut self.probe else { return };
        // The program must never save the trap flag. It could restore the flag after the probe has
        // ended, and then receive SIGTRAP. HotSpot saves the flags around calls into its runtime.
        if std::mem::replace(&mut probe.pushes_flags, context.is_at_pushf()) {
            context.clear_pushed_trap_flag();
        }
        // Restore the trap flag in case the instruction was `popf`.
        context.single_step(true);
        let (state, calls) = (State::of(context), probe.calls);
        if calls != watch_word(watch::CALLS).load(SeqCst) {
            return self.cancel_probe(context);
        }
        match probe.search.record(&state) {
            Finding::Undecided => {}
            Finding::NoLoop => self.cancel_probe(context),
            Finding::CountingLoop => {
                let start = state;
                self.counting_loop = Some(Box::new(CountingLoop { start, calls }));
                self.cancel_probe(context);
            }
            Finding::SuspendHere => {
                let (waited_ns, next_search) = (probe.waited_ns, probe.search.repeat());
                self.cancel_probe(context);
                if waited_ns > self.setup.busy {
                    return self.report_hung(context);
                }
                // Each probe is expensive, so back off quickly until a preempted thread resumes.
                let preempted_ns = self.preempted_until().saturating_sub(self.now);
                let duration = (waited_ns / 4)
                    .max(preempted_ns.min(waited_ns * BACKOFF_FACTOR))
                    .max(TIME_SLICE);
                self.suspend_spinner(context, duration);
                self.start_probe(context, next_search, waited_ns + duration);
            }
        }
    }

    /// Blocks the running thread for `duration` nanoseconds, which count as its CPU time.
    fn suspend_spinner(&mut self, context: &mut Context, duration: u64) {
        self.publish_progress();
        self.scheduler.slice_cpu += duration;
        self.fire_timers();
        self.block(Wait::Sleep, Some(self.after(duration)));
        self.return_to_program(context, None);
    }

    fn report_hung(&mut self, context: &mut Context) {
        self.report_stall(context, |thread| Output::Hung { thread });
        self.return_to_program(context, None);
    }

    /// Ends the program, and reports the name and stack of the running thread. `reason` builds the
    /// output from the thread's name. Returns if a JVM must run a little longer to supply the
    /// stack.
    pub fn report_stall(&mut self, context: &mut Context, reason: fn(String) -> Output) {
        let reason = reason(String::from_utf8_lossy(&self.thread().name).into_owned());
        if self.request_java_stack(&reason) {
            return;
        }
        let is_in_call = matches!(reason, Output::Busy { .. });
        if !is_in_call {
            context.prepare_unwinding();
        }
        self.queue_output(reason);
        self.flush_report();
        self.scheduler.frozen = true;
        let stack = (self.python_stack()).unwrap_or_else(|| match is_in_call {
            true => self.stack_of_call(&context.registers),
            false => self.native_stack(&context.registers),
        });
        self.finish(Output::Stack { stack })
    }
}
