//! System calls that create, end, identify and configure processes and threads. The program sees
//! simulated process and thread IDs, which are the same in every run.

mod attributes;
mod clone;
mod exec;
mod exit;
mod limits;
mod sanitizers;

use crate::preload::kernel::Kernel;
use crate::preload::kernel::process::Process;
use crate::preload::prelude::*;

impl Kernel {
    /// Returns the ID of the process that `id` refers to. `id` is a process ID, a thread ID, or 0
    /// for the running process.
    pub fn target_pid(&self, id: Pid) -> Pid {
        match id {
            0 => self.pid,
            _ => self.threads.get(&id).map_or(id, |thread| thread.pid),
        }
    }

    /// Returns the process that [`Self::target_pid`] selects.
    pub fn target(&mut self, id: Pid) -> SysResult<&mut Process> {
        let pid = self.target_pid(id);
        self.processes.get_mut(&pid).ok_or(ESRCH)
    }

    pub fn is_alive(&self, pid: Pid) -> bool {
        self.processes
            .get(&pid)
            .is_some_and(|process| !process.zombie)
    }

    pub fn select_processes(&self, filter: impl Fn(Pid, &Process) -> bool) -> Vec<Pid> {
        self.processes
            .iter()
            .filter(|(pid, process)| filter(**pid, process))
            .map(|(pid, _)| *pid)
            .collect()
    }

    /// Returns the parent that the program sees. Orphans appear as children of the first process.
    pub fn visible_parent(&self, pid: Pid) -> Pid {
        if pid == INIT {
            0
        } else {
            self.processes[&pid].parent.max(INIT)
        }
    }
}

impl Task {
    /// Records the native IDs of the running thread and process, and passes them to the watchdog.
    pub fn record_native_ids(&mut self) {
        self.thread().native_id = native!(gettid).unwrap_or(0) as i32;
        self.process().native_id = native!(getpid).unwrap_or(0) as i32;
        self.publish_running();
    }

    pub fn pidfd_open(&mut self, pid: Pid, flags: usize) -> SysResult {
        self.processes
            .get(&pid)
            .ok_or(if pid > 0 { ESRCH } else { EINVAL })?;
        self.open_anonymous(Kind::Process(pid), flags | O_CLOEXEC)
    }

    /// Returns the process that `fd` refers to. `fd` is a `pidfd` or an open `/proc/PID` directory.
    pub fn pidfd_target(&mut self, fd: i32) -> SysResult<Pid> {
        match &self.descriptor(fd)?.kind {
            Kind::Process(pid) => Ok(*pid),
            Kind::Native(file) => {
                let name = file.identity.path.strip_prefix(b"/proc/").ok_or(EBADF)?;
                String::from_utf8_lossy(name).parse().or(Err(EBADF))
            }
            _ => Err(EBADF),
        }
    }
}
