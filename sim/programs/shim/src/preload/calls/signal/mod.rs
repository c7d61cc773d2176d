//! Emulates the generation and delivery of signals.
//!
//! Signals are queued in the shim's own state, not in Linux, and are delivered when a thread
//! returns from the shim to the program. Delivery therefore happens at a deterministic point. A
//! signal set is a `u64` with bit `n - 1` for signal `n`.

mod syscalls;

use crate::preload::kernel::process::{Process, Thread};
use crate::preload::kernel::signal::SignalInfo;
use crate::preload::prelude::*;
use crate::preload::sys::context::Context;

/// The handler value `SIG_DFL`.
pub const DEFAULT: usize = 0;
/// The handler value `SIG_IGN`.
pub const IGNORE: usize = 1;
/// The wait status of a process that `SIGCONT` has resumed.
pub const CONTINUED: i32 = 0xffff;

/// Returns the signal set that contains only `signal`.
pub const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

const UNBLOCKABLE: u64 = bit(SIGKILL) | bit(SIGSTOP);
const IGNORED_BY_DEFAULT: u64 = bit(SIGCHLD) | bit(SIGCONT) | bit(SIGURG) | bit(SIGWINCH);
/// The signals whose default action stops the process.
const STOP_SIGNALS: u64 = bit(SIGSTOP) | bit(SIGTSTP) | bit(SIGTTIN) | bit(SIGTTOU);

/// The effect that a signal has on a process.
#[derive(PartialEq)]
enum Disposition {
    Ignore,
    Stop,
    Terminate,
    Handle,
}

/// Returns the effect of `signal`, given the process's current signal actions. The signals in
/// `shielded` have no default action.
fn disposition(process: &Process, signal: i32, shielded: u64) -> Disposition {
    match process.actions[signal as usize].handler {
        IGNORE => Disposition::Ignore,
        DEFAULT if bit(signal) & shielded != 0 => Disposition::Ignore,
        DEFAULT if bit(signal) & IGNORED_BY_DEFAULT != 0 => Disposition::Ignore,
        DEFAULT if bit(signal) & STOP_SIGNALS != 0 => Disposition::Stop,
        DEFAULT => Disposition::Terminate,
        _ => Disposition::Handle,
    }
}

/// Returns the set of signals that appear in `queue`.
fn signal_set(queue: &[SignalInfo]) -> u64 {
    queue.iter().fold(0, |set, info| set | bit(info.signal))
}

/// Returns the signals that would wake a thread.
fn accepted_signals(thread: &Thread) -> u64 {
    match thread.wait {
        Wait::Signal(set) => set | !thread.mask,
        _ => !thread.mask,
    }
}

impl Task {
    /// Returns the signals that Linux discards if process `pid` has no handler, because it is a
    /// container's first process. `abort` ends that process anyway, by a faulting instruction.
    fn shielded_signals(&self, pid: Pid) -> u64 {
        match &self.setup.container {
            Some(container) if pid == INIT && !container.has_init => !(UNBLOCKABLE | bit(SIGABRT)),
            _ => 0,
        }
    }

    /// Iterates over the threads of process `pid` with their IDs, lowest ID first.
    pub fn threads_of(&self, pid: Pid) -> impl Iterator<Item = (Pid, &Thread)> {
        self.threads
            .iter()
            .filter(move |(_, thread)| thread.pid == pid)
            .map(|(tid, thread)| (*tid, thread))
    }

    /// Returns the set of signals that are pending for thread `tid` or for its process.
    pub fn pending_signals(&self, tid: Pid) -> u64 {
        let thread = &self.threads[&tid];
        signal_set(&thread.pending) | signal_set(&self.processes[&thread.pid].pending)
    }

    /// Returns the signals that thread `tid` must handle now. A signal that was sent to the whole
    /// process is delivered to the oldest thread that accepts it.
    pub fn deliverable_signals(&self, tid: Pid, thread: &Thread, process: &Process) -> u64 {
        if thread.pending.is_empty() && process.pending.is_empty() {
            return 0;
        }
        let older = self
            .threads_of(thread.pid)
            .take_while(|(other, _)| *other != tid);
        let shared = older.fold(signal_set(&process.pending), |set, (_, other)| {
            set & !accepted_signals(other)
        });
        (signal_set(&thread.pending) | shared) & accepted_signals(thread)
    }

    /// Sends a signal to a process, or to its thread `tid`. Invalid signals are ignored.
    pub fn send_signal(&mut self, pid: Pid, tid: Option<Pid>, info: SignalInfo) {
        let signal = info.signal;
        if !(1..=64).contains(&signal) || !self.is_alive(pid) {
            return;
        }
        if signal == SIGCONT {
            self.discard_signals(pid, STOP_SIGNALS);
            self.set_stopped(pid, None);
        } else if bit(signal) & STOP_SIGNALS != 0 {
            self.discard_signals(pid, bit(SIGCONT));
        }
        let is_unblocked = self
            .threads_of(pid)
            .any(|(id, thread)| tid.is_none_or(|tid| tid == id) && thread.mask & bit(signal) == 0);
        let shielded = self.shielded_signals(pid);
        let kernel = &mut **self;
        let Some(process) = kernel.processes.get_mut(&pid) else {
            return;
        };
        match disposition(process, signal, shielded) {
            Disposition::Ignore if is_unblocked => {}
            Disposition::Stop if is_unblocked => self.set_stopped(pid, Some(signal)),
            Disposition::Terminate if is_unblocked && (!process.stopped || signal == SIGKILL) => {
                process.killed_by.get_or_insert(signal);
                process.stopped = false;
            }
            _ => {
                let queue = match tid.map(|tid| kernel.threads.get_mut(&tid)) {
                    Some(Some(thread)) => &mut thread.pending,
                    Some(None) => return,
                    None => &mut process.pending,
                };
                if signal >= SIGRTMIN || signal_set(queue) & bit(signal) == 0 {
                    queue.push(info);
                    kernel.signals_sent += 1;
                }
            }
        }
    }

    pub fn signal_group(&mut self, group: Pid, signal: i32) {
        for pid in self.select_processes(|_, process| process.attributes.group == group) {
            self.send_signal(pid, None, SignalInfo::new(signal, SI_KERNEL));
        }
    }

    /// Sends a signal to the running thread.
    pub fn raise(&mut self, signal: i32) {
        self.send_signal(self.pid, Some(self.tid), self.signal_info(signal, SI_USER));
    }

    /// Describes a signal that the running process sends.
    pub fn signal_info(&self, signal: i32, code: i32) -> SignalInfo {
        SignalInfo::new(signal, code).with([self.pid as u32, self.owner()[0]], 0)
    }

    /// Removes the signals in `set` from the queues of a process and its threads.
    fn discard_signals(&mut self, pid: Pid, set: u64) {
        let kernel = &mut **self;
        let threads = kernel
            .threads
            .values_mut()
            .filter(|thread| thread.pid == pid);
        let shared = kernel
            .processes
            .get_mut(&pid)
            .map(|process| &mut process.pending);
        for queue in threads.map(|thread| &mut thread.pending).chain(shared) {
            queue.retain(|info| bit(info.signal) & set == 0);
        }
    }

    /// Stops a process with `signal`, or resumes the process if `signal` is `None`.
    fn set_stopped(&mut self, pid: Pid, signal: Option<i32>) {
        if let Some(process) = self.processes.get_mut(&pid)
            && process.stopped != signal.is_some()
            && process.killed_by.is_none()
        {
            process.stopped = signal.is_some();
            // The wait status of a stopped process has the signal in its second byte and 0x7f in
            // its first.
            self.notify_parent(pid, signal.map_or(CONTINUED, |signal| signal << 8 | 0x7f));
        }
    }

    /// Removes the lowest pending signal in `set`.
    fn dequeue_signal(&mut self, set: u64) -> Option<SignalInfo> {
        if set == 0 {
            return None;
        }
        let take = |queue: &mut Vec<SignalInfo>| {
            let lowest = (signal_set(queue) & set).trailing_zeros() as i32 + 1;
            let index = queue.iter().position(|info| info.signal == lowest)?;
            Some(queue.remove(index))
        };
        let mut info =
            take(&mut self.thread().pending).or_else(|| take(&mut self.process().pending))?;
        if info.code == SI_TIMER {
            info.source[1] = self.collect_overruns(info.source[0] as i32);
        }
        Some(info)
    }

    /// Ends the running process if it has received a fatal signal.
    pub fn exit_if_killed(&mut self) {
        if let Some(signal) = self.process().killed_by {
            self.exit_process(signal);
        }
    }

    /// Stores the `result` of a system call, if there was one, and delivers pending signals.
    pub fn return_to_program(&mut self, context: &mut Context, result: Option<SysResult>) {
        self.link.call = None;
        let mut restart = false;
        match result {
            Some(Err(RESTART)) => restart = true,
            Some(Err(ALWAYS_RESTART)) => context.restart_call(),
            Some(result) => context.set_result(result),
            None => {}
        }
        while !self.scheduler.frozen {
            let (thread, process) = (&self.threads[&self.tid], &self.processes[&self.pid]);
            if process.stopped || process.killed_by.is_some() {
                self.exit_if_killed();
                self.yield_now();
                continue;
            }
            let has_saved_mask = thread.saved_mask.is_some();
            let Some(info) =
                self.dequeue_signal(self.deliverable_signals(self.tid, thread, process))
            else {
                if !has_saved_mask {
                    break;
                }
                self.restore_mask();
                continue;
            };
            let shielded = self.shielded_signals(self.pid);
            match disposition(self.process(), info.signal, shielded) {
                Disposition::Ignore => {}
                Disposition::Stop => self.set_stopped(self.pid, Some(info.signal)),
                Disposition::Terminate => self.exit_process(info.signal),
                Disposition::Handle => {
                    if std::mem::take(&mut restart) {
                        match self.process().actions[info.signal as usize].flags & SA_RESTART {
                            0 => context.set_result(Err(EINTR)),
                            _ => context.restart_call(),
                        }
                    }
                    self.run_handler(context, info);
                }
            }
        }
        if restart {
            context.restart_call();
        }
        self.update_instrumentation();
    }

    /// Restores the signal mask that a call such as `ppoll` replaced temporarily.
    fn restore_mask(&mut self) {
        let thread = self.thread();
        thread.mask = thread.saved_mask.take().unwrap_or(thread.mask);
    }

    /// Delivers a signal that the current instruction caused. It cannot be blocked or ignored.
    pub fn deliver_fault(&mut self, context: &mut Context, info: SignalInfo) {
        let is_blocked = self.thread().mask & bit(info.signal) != 0;
        if is_blocked || disposition(self.process(), info.signal, 0) != Disposition::Handle {
            let stack = self.native_stack(&context.registers);
            self.queue_event(crate::protocol::Event::Crashed { stack });
            self.exit_process(info.signal);
        }
        self.run_handler(context, info);
    }

    /// Makes the thread resume in the program's handler for a signal. Kills the process if the
    /// signal frame cannot be written.
    fn run_handler(&mut self, context: &mut Context, info: SignalInfo) {
        let slot = &mut self.process().actions[info.signal as usize];
        let action = *slot;
        if action.flags & SA_RESETHAND != 0 {
            slot.handler = DEFAULT;
        }
        let thread = self.thread();
        let previous = thread.saved_mask.take().unwrap_or(thread.mask);
        let own = if action.flags & SA_NODEFER == 0 {
            bit(info.signal)
        } else {
            0
        };
        thread.mask |= (action.mask | own) & !UNBLOCKABLE;
        if context
            .enter_handler(&action, info.encode(), thread.alternate_stack, previous)
            .is_err()
        {
            self.exit_process(SIGSEGV);
        }
    }
}
