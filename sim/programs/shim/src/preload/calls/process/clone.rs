//! Creates threads and processes.
//!
//! The native `clone` must run on the program's stack, so the shim first returns into the gate (the
//! code in `sys/arch.rs` whose system calls are not intercepted). Parent and child then trap again
//! to finish the call.

use crate::preload::kernel::process::{Process, Thread};
use crate::preload::prelude::*;
use crate::preload::sys::context::{Context, Registers, Stack};
use crate::preload::task::scheduler::Parking;
use std::rc::Rc;

/// The flags that create namespaces, which the shim does not support.
const NAMESPACE_FLAGS: usize = CLONE_NEWNS
    | CLONE_NEWCGROUP
    | CLONE_NEWUTS
    | CLONE_NEWIPC
    | CLONE_NEWUSER
    | CLONE_NEWPID
    | CLONE_NEWNET;
/// The flags that the shim implements itself and does not pass to Linux.
const EMULATED_FLAGS: usize =
    CLONE_PARENT_SETTID | CLONE_CHILD_CLEARTID | CLONE_CHILD_SETTID | CLONE_PIDFD;

/// The state of a `clone` in progress. It is reference-counted, and the parent and the child each
/// own one reference.
#[repr(C)]
#[derive(Clone, Copy)]
struct CloneState {
    /// The stack on which the shim handles the child's calls. The gate expects it at offset 0.
    stack: Stack,
    flags: usize,
    /// The parent's registers at the time of the call.
    registers: Registers,
    /// The parent's thread ID, and the futex on which it waits to be scheduled.
    parent: (Pid, Parking),
    /// The child's thread ID, and the futex on which it waits to be scheduled.
    child: (Pid, Parking),
    /// The `parent_tid` address argument of `clone`.
    parent_tid: usize,
    /// The `child_tid` address argument of `clone`.
    child_tid: usize,
}

#[allow(unsafe_code, reason = "the record's address passes through a register")]
impl CloneState {
    /// Copies the record at `address`.
    fn read(address: usize) -> Self {
        // SAFETY: the caller's reference keeps the record alive, and it is never modified.
        unsafe { *(address as *const Self) }
    }

    /// Drops one reference. The caller must be the scheduled thread.
    fn release(address: usize) {
        // SAFETY: each side releases its reference once.
        unsafe { Rc::decrement_strong_count(address as *const Self) }
    }
}

impl Task {
    /// Creates the simulated thread or process, and sets up `context` to make the native `clone`
    /// when the shim returns.
    pub fn start_clone(
        &mut self,
        context: &mut Context,
        [flags, stack, parent_tid, child_tid, tls, _]: [usize; 6],
    ) -> SysResult {
        let is_thread = flags & CLONE_THREAD != 0;
        if flags & NAMESPACE_FLAGS != 0 {
            return self.unsupported("clone with namespaces", EPERM);
        }
        // The shim tracks descriptors and the working directory per process. A new thread must
        // therefore share both with its parent, and a new process must share neither.
        let shared = flags & (CLONE_FILES | CLONE_FS);
        if shared != if is_thread { CLONE_FILES | CLONE_FS } else { 0 }
            || (!is_thread && flags & (CLONE_VM | CLONE_VFORK) == CLONE_VM)
        {
            return self.unsupported("clone with partly shared resources", EINVAL);
        }
        let alive = self.select_processes(|_, process| !process.zombie).len();
        if self.threads.len() >= self.setup.threads as usize
            || (!is_thread && alive >= self.setup.processes as usize)
        {
            self.report_fixed_limit("zabsim's limit on processes and threads");
            return Err(EAGAIN);
        }
        if self.threads.len() as u64 >= self.process().attributes.limits[RLIMIT_NPROC][0] {
            return Err(EAGAIN);
        }
        let shim_stack = if is_thread {
            self.allocate_shim_stack()?
        } else {
            context.stack
        };
        let child = self.last_pid + 1;
        if flags & CLONE_PARENT_SETTID != 0 {
            user::write(parent_tid, child)?;
        }
        self.last_pid = child;
        match is_thread {
            true => self.process().image.instrumentation.on_new_thread(),
            false => self.copy_process(child, flags),
        }
        let parent = &self.threads[&self.tid];
        let thread = Thread {
            pid: if is_thread { self.pid } else { child },
            name: parent.name.clone(),
            is_in_jvm: parent.is_in_jvm && is_thread,
            is_second: self.tid == self.pid,
            started_ns: self.now,
            mask: parent.mask,
            alternate_stack: if is_thread {
                Stack::default()
            } else {
                parent.alternate_stack
            },
            clear_tid: if flags & CLONE_CHILD_CLEARTID != 0 {
                child_tid
            } else {
                0
            },
            ..Thread::default()
        };
        let record = Rc::new(CloneState {
            stack: Stack {
                flags: 0,
                ..shim_stack
            },
            flags,
            registers: context.registers,
            parent: (self.tid, Parking::of(parent)),
            child: (child, Parking::of(&thread)),
            parent_tid,
            child_tid,
        });
        self.threads.insert(child, thread);
        if flags & CLONE_VFORK != 0 {
            // Linux suspends the parent, so the child must run next.
            self.thread().wait = Wait::Vfork;
            self.set_running(child);
            // SAFETY: the child cannot run before the native `clone`, after which the parent parks.
            #[allow(unsafe_code, reason = "passes the kernel to the child")]
            unsafe {
                record.child.1.unpark(self)
            };
        }
        // Add a second reference, so that the parent and the child each own one.
        std::mem::forget(Rc::clone(&record));
        let native_flags = flags & !EMULATED_FLAGS | if is_thread { 0 } else { CLONE_PARENT };
        context.start_clone(native_flags, stack, tls, Rc::into_raw(record) as usize);
        Ok(0)
    }

    /// Creates the state of the process `child` as a copy of the running process.
    fn copy_process(&mut self, child: Pid, flags: usize) {
        self.report_fork();
        let parent = &self.processes[&self.pid];
        let process = Process {
            parent: if flags & CLONE_PARENT != 0 {
                parent.parent
            } else {
                self.pid
            },
            address_space: if flags & CLONE_VM != 0 {
                parent.address_space
            } else {
                child
            },
            attributes: parent.attributes.clone(),
            image: parent.image.clone(),
            descriptors: parent.descriptors.clone(),
            actions: parent.actions.clone(),
            vfork_parent: (flags & CLONE_VFORK != 0).then_some(self.tid),
            exit_signal: (flags & CSIGNAL) as i32,
            started: self.read_clock(Clock::Monotonic),
            ..Process::default()
        };
        for file in process.descriptors.values() {
            self.retain(*file);
        }
        self.processes.insert(child, process);
        self.apply_cpu_limit(child);
    }

    /// Waits until the child is scheduled, and then completes its side of the call. `address` is
    /// the address of the `CloneState`.
    #[allow(unsafe_code, reason = "parks on a raw futex word")]
    pub fn finish_clone_in_child(&mut self, context: &mut Context, address: usize) -> SysResult {
        let record = CloneState::read(address);
        // SAFETY: a thread's entry outlives its native thread.
        unsafe { record.child.1.park(self) };
        CloneState::release(address);
        context.finish_clone(record.registers);
        self.record_native_ids();
        if record.flags & CLONE_CHILD_SETTID != 0 {
            let _ = user::write(record.child_tid, self.tid);
        }
        Ok(0)
    }

    /// Completes the parent's side of the call, and removes the simulated child if the native
    /// `result` is an error. `address` is the address of the `CloneState`.
    #[allow(unsafe_code, reason = "parks on a raw futex word")]
    pub fn finish_clone_in_parent(
        &mut self,
        context: &mut Context,
        result: SysResult,
        address: usize,
    ) -> SysResult {
        let record = CloneState::read(address);
        let child = record.child.0;
        if result.is_ok() && record.flags & CLONE_VFORK != 0 {
            // SAFETY: a thread's entry outlives its native thread.
            unsafe { record.parent.1.park(self) };
        }
        CloneState::release(address);
        context.finish_clone(record.registers);
        let Ok(native_id) = result else {
            // The child does not exist, so release its reference too.
            CloneState::release(address);
            self.set_running(record.parent.0);
            self.thread().wake(Woken::Event);
            if result == Err(EAGAIN) {
                crate::preload::sys::abort_with_flag(crate::protocol::NO_PROCESSES);
            }
            self.threads.remove(&child);
            self.timers.retain(|(pid, _), _| *pid != child);
            for file in self
                .processes
                .remove(&child)
                .unwrap_or_default()
                .descriptors
                .into_values()
            {
                self.release(file);
            }
            return result;
        };
        // A `vfork` child has recorded its own IDs, and a standby may have replaced it since.
        if record.flags & CLONE_VFORK == 0 {
            if let Some(thread) = self.threads.get_mut(&child) {
                thread.native_id = native_id as i32;
            }
            if let Some(process) = self.processes.get_mut(&child) {
                process.native_id = native_id as i32;
            }
        }
        if record.flags & CLONE_PIDFD != 0 {
            let fd = self.open_anonymous(Kind::Process(child), O_CLOEXEC);
            let _ = user::write(record.parent_tid, fd.map_or(-1, |fd| fd as i32));
        }
        Ok(child as usize)
    }
}
