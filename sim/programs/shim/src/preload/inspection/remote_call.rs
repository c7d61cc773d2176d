//! Runs a debugger's request on a chosen thread, without ending that thread's wait.
//!
//! A thread that is not scheduled waits inside one of the shim's signal handlers. A native signal
//! nests another handler on top. That handler runs the request as a *remote call*. During the call,
//! its thread counts as the running one, so it may allocate and make intercepted system calls. The
//! scheduler is frozen, and a remote call must not block.
#![allow(
    unsafe_code,
    reason = "the remote call's address passes through a signal"
)]

use crate::preload::kernel::signal::SignalInfo;
use crate::preload::prelude::*;
use crate::preload::sys::arch;
use crate::preload::sys::context::{Context, Stack};
use crate::protocol::inspection::{Reply, Request};
use std::cell::Cell;
use std::mem::{replace, take};
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;

/// The native signal that starts a remote call. gdb passes it on without stopping.
pub const SIGNAL: i32 = SIGPROF;

/// The `si_code` of a signal that carries a value (`SI_QUEUE`).
const QUEUED: i32 = -1;

/// A remote call in progress. It is stored in the heap, because all processes share the heap.
struct RemoteCall {
    request: Request,
    result: Cell<SysResult<Reply>>,
    /// The futex on which the sender waits. It becomes 1 once `result` is set.
    is_done: AtomicU32,
}

/// Handles [`SIGNAL`].
pub unsafe extern "C" fn on_remote_call(_: i32, info: &SignalInfo, context: &mut Context) {
    if info.code != QUEUED {
        return;
    }
    // SAFETY: the sender keeps the call alive, and does not access it, until `is_done` is set.
    let remote_call = unsafe { &*(info.value as *const RemoteCall) };
    let futex = remote_call.is_done.as_ptr();
    // SAFETY: the sender waits in `send_remote_call`, and all other threads are parked.
    let task = &mut unsafe { Task::enter() };
    remote_call
        .result
        .set(task.perform(&remote_call.request, context));
    remote_call.is_done.store(1, SeqCst);
    let _ = native!(futex, futex, FUTEX_WAKE, 1);
}

/// Returns the registers with which the calling thread left the program's code. They are in the
/// outermost signal frame on `stack`, the thread's stack for the shim's signal handlers. A signal
/// frame starts with the address of the *restorer*, the code to which a handler returns.
fn program_context(stack: Stack) -> SysResult<Context> {
    let mut words = (stack.base..stack.base + stack.size).step_by(8).rev();
    let found = words.find_map(|at| {
        user::read::<usize>(at)
            .ok()
            .filter(|word| *word == arch::restorer())?;
        let context: Context = user::read(at + 8).ok()?;
        (context.stack.base == stack.base).then_some(context)
    });
    found.ok_or(EFAULT)
}

impl Task {
    /// Runs `request` on the oldest thread of process `pid` that can receive a native signal.
    pub(super) fn send_remote_call_to_process(
        &mut self,
        pid: Pid,
        request: &Request,
    ) -> SysResult<Reply> {
        let thread = self
            .threads_of(pid)
            .find(|(_, thread)| thread.wait != Wait::Vfork);
        self.send_remote_call(thread.ok_or(ESRCH)?.0, request)
    }

    /// Runs `request` on thread `tid` and waits for the result.
    pub(super) fn send_remote_call(&mut self, tid: Pid, request: &Request) -> SysResult<Reply> {
        let thread = &self.threads[&tid];
        // Linux defers the signals of a thread that is suspended in `vfork`.
        if thread.wait == Wait::Vfork {
            return Err(EBUSY);
        }
        let (pid, native_thread) = (thread.pid, thread.native_id);
        let remote_call = Box::new(RemoteCall {
            request: request.clone(),
            result: Cell::new(Err(ESRCH)),
            is_done: AtomicU32::new(0),
        });
        let running = (replace(&mut self.tid, tid), replace(&mut self.pid, pid));
        // Set aside the files that the thread's blocked call keeps open, because any system call of
        // the remote call would release them.
        let (held_files, call) = (take(&mut self.thread().held_files), self.link.call);
        self.scheduler.frozen = true;
        let info = SignalInfo::new(SIGNAL, QUEUED).with([0, 0], &raw const *remote_call as u64);
        let (info, native_process) = (info.encode(), self.process().native_id);
        let sent = native!(
            rt_tgsigqueueinfo,
            native_process,
            native_thread,
            SIGNAL,
            info.as_ptr()
        );
        while sent.is_ok() && remote_call.is_done.load(SeqCst) == 0 {
            let _ = native!(futex, remote_call.is_done.as_ptr(), FUTEX_WAIT);
        }
        self.scheduler.frozen = false;
        (self.thread().held_files, self.link.call) = (held_files, call);
        (self.tid, self.pid) = running;
        remote_call.result.into_inner()
    }

    /// Performs a remote call on the calling thread. `context` is the interrupted state.
    fn perform(&mut self, request: &Request, context: &Context) -> SysResult<Reply> {
        let channels = match request {
            Request::Backtraces { .. } => {
                let registers = program_context(context.stack)?.registers;
                return Ok(Reply::Data {
                    bytes: self.native_stack(&registers).into_bytes(),
                    is_last: true,
                });
            }
            Request::AllowTracing { .. } => {
                // Yama is the Linux security module that restricts `ptrace`. The call fails if the
                // kernel has no Yama, in which case it is not needed.
                let _ = native!(prctl, PR_SET_PTRACER, native!(getppid)?);
                return Ok(Reply::Done);
            }
            Request::Spawn { command } => self.spawn(command)?,
            // The shim cannot call into a static executable.
            Request::RunPython { .. }
                if self.process().image.load_bias.is_some()
                    && !crate::preload::sys::adapter::is_connected() =>
            {
                return Err(ENOEXEC);
            }
            Request::RunPython { code, .. } => self.run_python(code)?,
            Request::Connect { address, .. } => vec![self.connect_channel(address)?],
            _ => return Err(EINVAL),
        };
        Ok(Reply::Channels { channels })
    }
}
