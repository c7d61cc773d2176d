//! Emulates process groups, sessions, scheduling attributes and `prctl`. Scheduling attributes are
//! stored so that the program can read them back, but they do not affect the shim's scheduler.

use crate::preload::prelude::*;
use crate::preload::sys::arch;

/// The size of a thread's name, including the terminating zero byte.
const NAME_SIZE: usize = 16;

impl Task {
    pub fn setpgid(&mut self, id: Pid, group: Pid) -> SysResult {
        let (pid, caller) = (self.target_pid(id), self.pid);
        let group = if group == 0 { pid } else { group };
        let session = self.process().attributes.session;
        let exists = self
            .processes
            .values()
            .any(|other| (other.attributes.group, other.attributes.session) == (group, session));
        let process = self.target(pid)?;
        match group {
            ..0 => return Err(EINVAL),
            _ if pid != caller && process.parent != caller => return Err(ESRCH),
            _ if process.attributes.session != session || (group != pid && !exists) => {
                return Err(EPERM);
            }
            _ => process.attributes.group = group,
        }
        Ok(0)
    }

    pub fn setsid(&mut self) -> SysResult {
        let pid = self.pid;
        let attributes = &mut self.process().attributes;
        if attributes.group == pid {
            return Err(EPERM);
        }
        (attributes.group, attributes.session) = (pid, pid);
        Ok(pid as usize)
    }

    /// Returns the affinity mask that contains every simulated CPU.
    pub fn all_cpus(&self) -> u64 {
        u64::MAX >> (64 - self.setup.processors.clamp(1, 64))
    }

    pub fn sched_getaffinity(&mut self, id: Pid, size: usize, to: usize) -> SysResult {
        if size < 8 {
            return Err(EINVAL);
        }
        user::write(to, self.target(id)?.attributes.affinity).and(Ok(8))
    }

    pub fn sched_setaffinity(&mut self, id: Pid, size: usize, at: usize) -> SysResult {
        let mut mask = 0u64;
        user::copy(&raw mut mask as usize, at, size.min(8))?;
        let (mask, caller) = (mask & self.all_cpus(), self.tid);
        self.target(id)?;
        if mask == 0 {
            return Err(EINVAL);
        }
        // The affinity is stored per process, and only a call for the main thread changes it.
        // Pinning another thread must not reduce the CPU count that the process sees.
        if let Some(process) = self.processes.get_mut(if id == 0 { &caller } else { &id }) {
            process.attributes.affinity = mask;
        }
        Ok(0)
    }

    /// Implements `sched_setscheduler`, or `sched_setparam` if `policy` is `None`.
    pub fn sched_setscheduler(&mut self, id: Pid, policy: Option<usize>, at: usize) -> SysResult {
        let priority: i32 = user::read(at)?;
        let current = &mut self.target(id)?.attributes.policy;
        let policy = policy.unwrap_or(current.0);
        match (policy & !SCHED_RESET_ON_FORK, priority) {
            (SCHED_NORMAL | SCHED_BATCH | SCHED_IDLE, 0) | (SCHED_FIFO | SCHED_RR, 1..=99) => {
                *current = (policy, priority)
            }
            _ => return Err(EINVAL),
        }
        Ok(0)
    }

    /// Implements `setpriority`, or `getpriority` if `new` is `None`.
    pub fn priority(&mut self, which: usize, id: Pid, new: Option<i32>) -> SysResult {
        let process = match which {
            PRIO_PROCESS | PRIO_PGRP => self.target(id)?,
            PRIO_USER => self.process(),
            _ => return Err(EINVAL),
        };
        let Some(nice) = new else {
            // The system call returns 20 minus the nice value, so that its result is positive.
            return Ok((20 - process.attributes.nice) as usize);
        };
        process.attributes.nice = nice.clamp(-20, 19);
        Ok(0)
    }

    pub fn set_thread_name(&mut self, tid: Pid, name: &[u8]) {
        if let Some(thread) = self.threads.get_mut(&tid) {
            thread.name = name[..name.len().min(NAME_SIZE - 1)].to_vec();
            thread.is_named = true;
        }
    }

    pub fn prctl(&mut self, arguments @ [option, value, ..]: [usize; 6]) -> SysResult {
        match option {
            PR_SET_NAME => {
                let had_priority = self.may_be_compiler(self.tid);
                self.set_thread_name(self.tid, &user::string(value)?);
                native!(prctl, option, value)?;
                if had_priority {
                    self.reschedule();
                }
            }
            PR_GET_NAME => {
                user::write(value, [0u8; NAME_SIZE])?;
                user::write_slice(value, &self.thread().name)?;
            }
            PR_SET_PDEATHSIG if value > 64 => return Err(EINVAL),
            PR_SET_PDEATHSIG => self.process().parent_death_signal = value as i32,
            PR_GET_PDEATHSIG => return user::write(value, self.process().parent_death_signal),
            PR_SET_CHILD_SUBREAPER => self.process().is_subreaper = value != 0,
            PR_GET_CHILD_SUBREAPER => {
                return user::write(value, i32::from(self.process().is_subreaper));
            }
            PR_SET_KEEPCAPS => self.credentials().keep_capabilities = value != 0,
            PR_GET_KEEPCAPS => return Ok(self.credentials().keep_capabilities.into()),
            PR_CAPBSET_READ if value > CAP_LAST_CAP => return Err(EINVAL),
            PR_CAPBSET_READ | PR_GET_DUMPABLE | PR_GET_NO_NEW_PRIVS => return Ok(1),
            PR_SET_THP_DISABLE | PR_GET_THP_DISABLE | PR_SET_TIMERSLACK | PR_GET_TIMERSLACK => {
                return arch::syscall(nr::prctl, arguments);
            }
            // These have no observable effect in a simulation.
            PR_SET_DUMPABLE | PR_SET_NO_NEW_PRIVS | PR_SET_PTRACER | PR_SET_VMA | PR_SET_TSC
            | PR_CAPBSET_DROP | PR_CAP_AMBIENT | PR_GET_SECCOMP | PR_GET_SECUREBITS => {}
            _ => return self.unsupported(&format!("prctl option {option}"), EINVAL),
        }
        Ok(0)
    }
}
