//! The system calls that configure, send and wait for signals.

use super::{Disposition, UNBLOCKABLE, bit, disposition};
use crate::preload::kernel::signal::SignalInfo;
use crate::preload::prelude::*;
use crate::preload::sys::context::{Action, Context, Stack};

impl Task {
    pub fn sigaction(&mut self, signal: i32, new: usize, old: usize) -> SysResult {
        if !(1..=64).contains(&signal) || (new != 0 && bit(signal) & UNBLOCKABLE != 0) {
            return Err(EINVAL);
        }
        let previous = self.process().actions[signal as usize];
        if let Some(action) = user::read_optional::<Action>(new)? {
            self.process().actions[signal as usize] = action;
            if disposition(self.process(), signal, 0) == Disposition::Ignore {
                self.discard_signals(self.pid, bit(signal));
            }
        }
        user::write_optional(old, previous)
    }

    pub fn sigprocmask(&mut self, how: usize, new: usize, old: usize) -> SysResult {
        let thread = self.thread();
        let previous = thread.mask;
        if let Some(set) = user::read_optional::<u64>(new)? {
            thread.mask = !UNBLOCKABLE
                & match how {
                    SIG_BLOCK => previous | set,
                    SIG_UNBLOCK => previous & !set,
                    SIG_SETMASK => set,
                    _ => return Err(EINVAL),
                };
        }
        user::write_optional(old, previous)
    }

    pub fn sigreturn(&mut self, context: &mut Context) -> SysResult {
        let Ok(mask) = context.leave_handler() else {
            self.exit_process(SIGSEGV)
        };
        self.thread().mask = mask & !UNBLOCKABLE;
        Ok(0)
    }

    pub fn sigaltstack(&mut self, context: &Context, new: usize, old: usize) -> SysResult {
        let previous = self.thread().alternate_stack;
        let in_use = previous.contains(context.registers.rsp);
        if let Some(stack) = user::read_optional::<Stack>(new)? {
            self.thread().alternate_stack = match stack.flags as u32 as usize {
                _ if in_use => return Err(EPERM),
                SS_DISABLE => Stack::default(),
                0 | SS_ONSTACK if stack.size < MINSIGSTKSZ => return Err(ENOMEM),
                0 | SS_ONSTACK => Stack { flags: 0, ..stack },
                _ => return Err(EINVAL),
            };
        }
        let flags = match previous.size {
            0 => SS_DISABLE,
            _ if in_use => SS_ONSTACK,
            _ => 0,
        };
        user::write_optional(old, Stack { flags, ..previous })
    }

    /// Runs `wait` with the signal mask at address `mask`, or with the current mask if the address
    /// is null. If a signal interrupts `wait`, the mask stays in effect until the signal is
    /// delivered.
    pub fn with_mask(
        &mut self,
        mask: usize,
        wait: impl FnOnce(&mut Self) -> SysResult,
    ) -> SysResult {
        let Some(mask) = user::read_optional::<u64>(mask)? else {
            return wait(self);
        };
        let thread = self.thread();
        thread.saved_mask = Some(std::mem::replace(&mut thread.mask, mask & !UNBLOCKABLE));
        let result = wait(self);
        if result != Err(EINTR) {
            self.restore_mask();
        }
        result
    }

    pub fn pause(&mut self) -> SysResult {
        self.block(Wait::Sleep, None);
        Err(EINTR)
    }

    pub fn sigpending(&mut self, to: usize) -> SysResult {
        user::write(to, self.pending_signals(self.tid) & self.thread().mask)
    }

    pub fn sigtimedwait(&mut self, set: usize, to: usize, timeout: usize) -> SysResult {
        let set = user::read::<u64>(set)? & !UNBLOCKABLE;
        let deadline = self.timeout(timeout)?;
        let interrupted = self.pending_signals(self.tid) & set == 0
            && self.block(Wait::Signal(set), deadline) == Woken::Signal;
        let info = self
            .dequeue_signal(set)
            .ok_or(if interrupted { EINTR } else { EAGAIN })?;
        user::write_optional(to, info.encode())?;
        Ok(info.signal as usize)
    }

    /// Checks that the process exists, the signal is valid, and the signal queue has room.
    fn check_signal(&self, pid: Pid, signal: i32) -> SysResult<()> {
        let process = self.processes.get(&pid).ok_or(ESRCH)?;
        let queued = || {
            process.pending.len()
                + self
                    .threads_of(pid)
                    .map(|(_, thread)| thread.pending.len())
                    .sum::<usize>()
        };
        match signal {
            SIGRTMIN..=64 if queued() as u64 >= process.attributes.limits[RLIMIT_SIGPENDING][0] => {
                Err(EAGAIN)
            }
            0..=64 => Ok(()),
            _ => Err(EINVAL),
        }
    }

    /// Reads the `siginfo_t` of `sigqueue` and similar calls.
    pub fn queued_info(&self, signal: i32, at: usize) -> SysResult<SignalInfo> {
        let mut info = user::read_optional(at)?.unwrap_or(self.signal_info(signal, SI_USER));
        info.signal = signal;
        Ok(info)
    }

    pub fn kill(&mut self, target: Pid, info: SignalInfo) -> SysResult {
        let own_group = self.process().attributes.group;
        let target = self
            .threads
            .get(&target)
            .map_or(target, |thread| thread.pid);
        let targets = self.select_processes(|pid, process| match target {
            1.. => pid == target,
            0 => process.attributes.group == own_group,
            -1 => pid != INIT && pid != self.pid,
            _ => -process.attributes.group == target,
        });
        self.check_signal(*targets.first().ok_or(ESRCH)?, info.signal)?;
        for pid in targets {
            self.send_own_signal(pid, None, info);
        }
        Ok(0)
    }

    /// Sends a signal from this process. Only a sender outside a container, such as the kubelet,
    /// can kill or stop its process 1.
    fn send_own_signal(&mut self, pid: Pid, tid: Option<Pid>, info: SignalInfo) {
        let is_outside = self.stop_hook.is_some_and(|it| it.pid == self.pid);
        let is_forced = !is_outside && matches!(info.signal, SIGKILL | SIGSTOP);
        if !(is_forced && pid == INIT && self.setup.container.is_some()) {
            self.send_signal(pid, tid, info);
        }
    }

    /// Sends a signal to a thread. If `pid` is `None`, as for `tkill`, its process is not checked.
    pub fn tgkill(&mut self, pid: Option<Pid>, tid: Pid, info: SignalInfo) -> SysResult {
        let owner = self
            .threads
            .get(&tid)
            .ok_or(if tid > 0 { ESRCH } else { EINVAL })?
            .pid;
        if pid.is_some_and(|pid| pid != owner) {
            return Err(ESRCH);
        }
        self.check_signal(owner, info.signal)?;
        self.send_own_signal(owner, Some(tid), info);
        Ok(0)
    }

    pub fn signalfd(&mut self, fd: i32, set: usize, flags: usize) -> SysResult {
        let set = user::read::<u64>(set)? & !UNBLOCKABLE;
        if fd == -1 {
            return self.open_anonymous(Kind::Signals(set), flags);
        }
        let Kind::Signals(current) = &mut self.descriptor(fd)?.kind else {
            return Err(EINVAL);
        };
        *current = set;
        Ok(fd as usize)
    }

    /// Dequeues signals as `struct signalfd_siginfo` records.
    pub fn read_signalfd(&mut self, set: u64, capacity: usize) -> SysResult<Vec<u8>> {
        /// The size of one record, in bytes.
        const SIZE: usize = 128;
        let mut bytes = Vec::new();
        while bytes.len() + SIZE <= capacity
            && let Some(info) = self.dequeue_signal(set)
        {
            // The 32-bit words in use are `ssi_signo` (0), `ssi_code` (2), `ssi_pid` (3), `ssi_uid`
            // (4), `ssi_tid` (6), `ssi_overrun` (8), `ssi_status` (10), `ssi_int` (11) and
            // `ssi_ptr` (12 and 13).
            let mut record = [0u32; SIZE / 4];
            (record[0], record[2]) = (info.signal as u32, info.code as u32);
            match info.code {
                SI_TIMER => [record[6], record[8]] = info.source,
                _ => [record[3], record[4]] = info.source,
            }
            let (low, high) = (info.value as u32, (info.value >> 32) as u32);
            match info.code {
                1.. => record[10] = low,
                _ => record[11..14].copy_from_slice(&[low, low, high]),
            }
            bytes.extend_from_slice(record.map(u32::to_ne_bytes).as_flattened());
        }
        match capacity {
            ..SIZE => Err(EINVAL),
            _ if bytes.is_empty() => Err(EAGAIN),
            _ => Ok(bytes),
        }
    }
}
