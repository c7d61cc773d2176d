//! The native signal handlers, through which intercepted system calls, CPU faults and the
//! watchdog's requests enter the shim.
//!
//! The handlers run on a separate stack for each thread, because a goroutine's stack is too small
//! and musl unmaps a thread's stack before its last call. The program's own signal actions, masks
//! and alternate stacks are emulated and never reach Linux.
#![allow(unsafe_code, reason = "each handler creates a handle")]

use crate::preload::calls::signal::bit;
use crate::preload::inspection::remote_call;
use crate::preload::kernel::signal::SignalInfo;
use crate::preload::preemption::is_agent_call;
use crate::preload::prelude::*;
use crate::preload::sys::arch::{self, CLONE_CHILD_TRAP, CLONE_PARENT_TRAP};
use crate::preload::sys::context::{Action, Context};
use crate::preload::sys::heap::watch_word;
use crate::preload::sys::imports::ADAPTER_CALL;
use crate::protocol::watch;
use std::sync::atomic::Ordering::SeqCst;

/// A signal handler. Only Linux may call one, because it creates a handle.
type Handler = unsafe extern "C" fn(i32, &SignalInfo, &mut Context);

/// Installs the shim's stack and signal handlers, and starts intercepting system calls.
pub fn install(task: &mut Task) -> SysResult {
    let stack = task.allocate_shim_stack()?;
    native!(sigaltstack, &raw const stack)?;
    let handlers: [(&[i32], Handler); 6] = [
        (&[SIGSYS], on_syscall),
        (&[SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP], on_fault),
        // The watchdog uses signals that are ignored by default, and so harmless during `execve`.
        (&[SIGURG], on_stall),
        (&[SIGWINCH], on_lost_process),
        (&[SIGXFSZ], on_file_too_large),
        (&[remote_call::SIGNAL], remote_call::on_remote_call),
    ];
    for (signals, handler) in handlers {
        let action = Action {
            handler: handler as usize,
            flags: SA_SIGINFO | SA_NODEFER | SA_ONSTACK | SA_RESTORER | SA_RESTART,
            restorer: arch::restorer(),
            // Block the watchdog's `SIGURG` during every handler. Threads that are not scheduled
            // wait inside a handler, so only the running thread receives the signal.
            mask: bit(SIGURG),
        };
        for signal in signals {
            native!(rt_sigaction, *signal, &raw const action, 0, 8)?;
        }
    }
    let mask = 0u64;
    native!(rt_sigprocmask, SIG_SETMASK, &raw const mask, 0, 8)?;
    arch::enable_dispatch()
}

/// Handles the `SIGSYS` that Linux raises for each intercepted system call.
unsafe extern "C" fn on_syscall(_: i32, info: &SignalInfo, context: &mut Context) {
    if info.code != SYS_USER_DISPATCH {
        // A seccomp filter has trapped one of the shim's native calls.
        return context.set_result(Err(ENOSYS));
    }
    // SAFETY: the call comes from the program or through a `Reentry`. A thread that is not
    // scheduled only completes a `clone`, and parks first.
    let task = &mut unsafe { Task::enter() };
    let (call, arguments) = context.call();
    let result = match call {
        // The two traps that complete a `clone` can arrive while another thread is running.
        CLONE_CHILD_TRAP => task.finish_clone_in_child(context, arguments[5]),
        CLONE_PARENT_TRAP => {
            task.finish_clone_in_parent(context, arch::decode(arguments[0]), arguments[5])
        }
        ADAPTER_CALL => super::loader::connect_adapter(task, arguments[0], arguments[1]),
        _ => {
            task.cancel_probe(context);
            match is_agent_call(call) {
                true => task.agent_call(call, arguments),
                false => task.syscall(context),
            }
        }
    };
    match (call, result) {
        // The thread now makes the native `clone` in the gate (see `sys/arch.rs`) and traps again.
        (nr::clone | nr::fork | nr::vfork, Ok(_)) => {}
        (nr::rt_sigreturn, _) => resume(task, context, None),
        _ => resume(task, context, Some(result)),
    }
}

/// Returns to the program, or ends it if it spins or has run for too long without blocking.
fn resume(task: &mut Task, context: &mut Context, result: Option<SysResult>) {
    let tid = task.tid;
    let spins = task
        .scheduler
        .spinner
        .take_if(|spinner| *spinner == tid)
        .is_some();
    if spins {
        task.acquire_gil();
    }
    if spins || task.exceeds_busy_limit() {
        task.report_stall(context, |thread| Output::Busy { thread });
    }
    task.return_to_program(context, result);
}

/// Handles a CPU fault. Single-stepping, the shim's accesses to invalid program memory, its
/// breakpoints, `cpuid` and `rdtsc` are handled here. Other faults are delivered to the program.
unsafe extern "C" fn on_fault(signal: i32, info: &SignalInfo, context: &mut Context) {
    // SAFETY: only the scheduled thread runs the program. A fault in the shim is either recovered
    // without using the handle, or ends the program. For single-stepping, see `vdso::read`.
    let task = &mut unsafe { Task::enter() };
    if signal == SIGTRAP && info.code == TRAP_TRACE && task.probe.is_some() {
        return task.continue_probe(context);
    }
    if let Some(recovery) = arch::fault_recovery(context.registers.rip) {
        context.registers.rip = recovery;
        return;
    }
    if signal == SIGSEGV && info.code == SI_KERNEL && task.handle_breakpoint(context) {
        return;
    }
    // Emulating `cpuid` takes no virtual time, so that timing is the same on CPUs that cannot trap
    // the instruction.
    if signal == SIGSEGV && info.code == SI_KERNEL && context.emulate_cpuid() {
        return task.continue_probe(context);
    }
    task.cancel_probe(context);
    if signal == SIGSEGV && info.code == SI_KERNEL && context.emulate_rdtsc(|| task.rdtsc()) {
        return resume(task, context, None);
    }
    if context.interrupted_shim() {
        task.fail(&format!("the shim crashed with signal {signal}"));
    }
    task.deliver_fault(context, *info);
}

/// Handles the watchdog's signal that the running thread has made no system call for a while.
unsafe extern "C" fn on_stall(_: i32, _: &SignalInfo, context: &mut Context) {
    let is_running = native!(gettid) == Ok(watch_word(watch::THREAD).load(SeqCst) as usize);
    if is_running && !arch::is_in_gate(context.registers.rip) {
        // SAFETY: this is the scheduled thread, and the other handlers block the signal. For the
        // vDSO, see `vdso::read`.
        unsafe { Task::enter() }.investigate_stall(context);
    }
}

/// Handles the watchdog's signal that the running process ended outside the shim, for example
/// because its dynamic linker failed. No thread is running, so a waiting thread of the first
/// process cleans up and schedules the next thread.
unsafe extern "C" fn on_lost_process(_: i32, _: &SignalInfo, _: &mut Context) {
    if let word @ 1.. = watch_word(watch::LOST).swap(0, SeqCst) {
        // SAFETY: all remaining threads are parked, and only this one has taken the word.
        let task = &mut unsafe { Task::enter() };
        task.retire_process(word - 1);
        // SAFETY: this thread returns to `park`.
        unsafe { task.schedule(None).unpark(task) };
    }
}

/// Ignores the native `SIGXFSZ`. The native call also fails with `EFBIG`, which makes the
/// dispatcher raise the emulated signal.
extern "C" fn on_file_too_large(_: i32, _: &SignalInfo, _: &mut Context) {}
