//! Ends threads and processes, and implements the calls that wait for children. The exit of the
//! host's first process ends the whole program.

use crate::preload::calls::signal::{CONTINUED, IGNORE};
use crate::preload::calls::time::resource_usage;
use crate::preload::kernel::signal::SignalInfo;
use crate::preload::prelude::*;
use crate::preload::sys::context::{Context, Stack};
use std::mem::take;

/// Splits a wait status into `si_code` and `si_status`. The status's low 7 bits are 0 after an
/// exit, 0x7f after a stop, and otherwise the fatal signal. Its second byte is the exit code or the
/// stop signal.
fn decode_status(status: i32) -> (i32, i32) {
    match status & 0x7f {
        _ if status == CONTINUED => (CLD_CONTINUED, SIGCONT),
        0 => (CLD_EXITED, status >> 8),
        0x7f => (CLD_STOPPED, status >> 8),
        signal => (CLD_KILLED, signal),
    }
}

impl Task {
    /// Implements `exit`, which ends the running thread. The last thread also ends its process.
    pub fn exit_thread(&mut self, context: &Context, code: i32) -> ! {
        let tid = self.tid;
        if self.threads_of(self.pid).count() == 1 {
            self.exit_process((code & 0xff) << 8);
        }
        self.release_futexes(tid);
        self.process().image.free_stacks.push(Stack {
            flags: 0,
            ..context.stack
        });
        self.threads.remove(&tid);
        self.switch_and_exit(nr::exit)
    }

    /// Ends the running process with a wait status.
    pub fn exit_process(&mut self, status: i32) -> ! {
        for tid in self.thread_ids() {
            self.release_futexes(tid);
        }
        // Release native file locks before any other process runs.
        for fd in self.process().descriptors.keys() {
            let _ = native!(close, *fd);
        }
        self.retire_process(status);
        self.switch_and_exit(nr::exit_group)
    }

    /// Returns the IDs of the running process's threads.
    pub fn thread_ids(&self) -> Vec<Pid> {
        self.threads_of(self.pid).map(|(tid, _)| tid).collect()
    }

    /// Removes thread `tid` from the thread table, and releases the files that its current call
    /// holds.
    pub fn remove_thread(&mut self, tid: Pid) {
        let Some(thread) = self.threads.remove(&tid) else {
            return;
        };
        for file in thread.held_files {
            self.release(file);
        }
        if tid != self.tid {
            // Leak the futex word, because the native thread waits on it until Linux has killed
            // that thread.
            std::mem::forget(thread.parking);
        }
    }

    /// Wakes the thread that created the running process with `vfork`, if there is one.
    pub(super) fn resume_vfork_parent(&mut self) {
        if let Some(parent) = self.process().vfork_parent.take()
            && let Some(thread) = self.threads.get_mut(&parent)
        {
            thread.wake(Woken::Event);
        }
    }

    /// Turns the running process into a zombie with the wait `status`. Does not access the
    /// process's memory or native descriptors, so it also works if the native process is gone.
    pub fn retire_process(&mut self, status: i32) {
        let pid = self.pid;
        if pid == INIT {
            self.finish(match decode_status(status) {
                (CLD_EXITED, code) => Output::Exited { code },
                (_, signal) => Output::Killed { signal },
            });
        }
        self.forget_deadlock();
        self.resume_vfork_parent();
        self.timers.retain(|(owner, _), _| *owner != pid);
        let process = self.process();
        process.zombie = true;
        process.image = Default::default();
        for file in take(&mut process.descriptors).into_values() {
            self.release(file);
        }
        for tid in self.thread_ids() {
            self.remove_thread(tid);
        }
        self.undo_semaphores();
        self.destroy_unused_segments();
        self.reparent_children();
        self.notify_parent(pid, status);
        // Send a report now, which gives the simulator a chance to reap native zombies.
        self.flush_report();
    }

    /// Moves the running process's children to the nearest subreaper, or orphans them if there is
    /// none. Also sends their parent-death signals.
    fn reparent_children(&mut self) {
        let mut new_parent = self.process().parent;
        while let Some(ancestor) = self.processes.get(&new_parent)
            && !ancestor.is_subreaper
        {
            new_parent = ancestor.parent;
        }
        for pid in self.select_processes(|_, process| process.parent == self.pid) {
            let Ok(child) = self.target(pid) else {
                continue;
            };
            child.parent = new_parent;
            match (child.status, child.parent_death_signal) {
                (Some(status), _) if child.zombie => self.notify_parent(pid, status),
                (_, signal) => self.send_signal(pid, None, SignalInfo::new(signal, SI_USER)),
            }
        }
    }

    /// Returns the `siginfo_t` that describes the wait `status` of the child `pid`.
    fn child_info(&self, pid: Pid, signal: i32, status: i32) -> SignalInfo {
        let (code, value) = decode_status(status);
        let [uid, _] = self.processes[&pid].attributes.credentials.owner();
        SignalInfo::new(signal, code).with([pid as u32, uid], value as u64)
    }

    /// Records the wait `status` of a process that has exited, stopped or continued. Signals its
    /// parent and wakes the threads that wait for children.
    pub fn notify_parent(&mut self, pid: Pid, status: i32) {
        let Ok(child) = self.target(pid) else { return };
        child.status = Some(status);
        let (parent, exited) = (child.parent, child.zombie);
        let signal = if exited { child.exit_signal } else { SIGCHLD };
        let action = self
            .processes
            .get(&parent)
            .map(|parent| parent.actions[SIGCHLD as usize]);
        if action.is_some_and(|action| exited || action.flags & SA_NOCLDSTOP == 0) {
            self.send_signal(parent, None, self.child_info(pid, signal, status));
        }
        if exited
            && action
                .is_none_or(|action| action.handler == IGNORE || action.flags & SA_NOCLDWAIT != 0)
        {
            self.processes.remove(&pid);
        }
        self.wake_all(Wait::Child);
    }

    /// Waits for a child that `kind` and `id` select, as in `waitid`. Returns its wait status and
    /// `siginfo_t`, which are both zero if `WNOHANG` finds no change. Writes the child's resource
    /// usage to the address `usage`.
    fn wait_for_child(
        &mut self,
        kind: usize,
        id: Pid,
        options: usize,
        usage: usize,
    ) -> SysResult<(i32, SignalInfo)> {
        let group = if id == 0 {
            self.process().attributes.group
        } else {
            id
        };
        let is_wanted = |status: &i32| {
            0 != options
                & match decode_status(*status).0 {
                    CLD_STOPPED => WSTOPPED,
                    CLD_CONTINUED => WCONTINUED,
                    _ => WEXITED,
                }
        };
        loop {
            let children = self.select_processes(|pid, process| {
                process.parent == self.pid
                    && match kind {
                        P_PID => pid == id,
                        P_PGID => process.attributes.group == group,
                        _ => true,
                    }
            });
            children.first().ok_or(ECHILD)?;
            for pid in children {
                let child = &self.processes[&pid];
                let Some(status) = child.status.filter(is_wanted) else {
                    continue;
                };
                let (info, cpu) = (
                    self.child_info(pid, SIGCHLD, status),
                    child.cpu + child.children_cpu,
                );
                if options & WNOWAIT == 0 && child.zombie {
                    self.process().children_cpu += cpu;
                    self.processes.remove(&pid);
                } else if options & WNOWAIT == 0 {
                    self.target(pid)?.status = None;
                }
                user::write_optional(usage, resource_usage(cpu))?;
                return Ok((status, info));
            }
            if options & WNOHANG != 0 {
                self.advance(crate::preload::task::scheduler::CALL_COST);
                return Ok(Default::default());
            }
            if self.block(Wait::Child, None) == Woken::Signal {
                return Err(RESTART);
            }
        }
    }

    pub fn wait4(&mut self, target: Pid, to: usize, options: usize, usage: usize) -> SysResult {
        let kind = match target {
            _ if options & (WEXITED | WNOWAIT) != 0 => return Err(EINVAL),
            -1 => P_ALL,
            1.. => P_PID,
            _ => P_PGID,
        };
        let (status, info) =
            self.wait_for_child(kind, target.wrapping_abs(), options | WEXITED, usage)?;
        if info.signal != 0 {
            user::write_optional(to, status)?;
        }
        Ok(info.source[0] as usize)
    }

    pub fn waitid(
        &mut self,
        kind: usize,
        id: i32,
        to: usize,
        options: usize,
        usage: usize,
    ) -> SysResult {
        let (kind, id) = match kind {
            _ if options & (WEXITED | WSTOPPED | WCONTINUED) == 0 => return Err(EINVAL),
            P_ALL | P_PID | P_PGID => (kind, id),
            P_PIDFD => (P_PID, self.pidfd_target(id)?),
            _ => return Err(EINVAL),
        };
        user::write_optional(to, self.wait_for_child(kind, id, options, usage)?.1)
    }
}
