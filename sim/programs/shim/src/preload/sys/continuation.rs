//! Saves a running thread on its own stack, so that a forked copy of the process can recreate it.
//!
//! Threads are saved only inside the shim's signal handlers. The signal frame therefore already
//! holds the program's registers, floating-point state and signal mask.
#![allow(unsafe_code, reason = "switches stacks")]

use super::context::Stack;
use super::{SysResult, arch, native};
use crate::abi::*;
use std::arch::naked_asm;

/// The `arch_prctl` operation that reads the thread pointer. It is defined in `asm/prctl.h`, which
/// `linux-raw-sys` does not cover.
const ARCH_GET_FS: usize = 0x1003;

/// The `clone` flags of a thread.
const THREAD_FLAGS: usize =
    CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD | CLONE_SYSVSEM | CLONE_SETTLS;

/// The point at which a saved thread continues.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Continuation {
    /// The stack pointer. The callee-saved registers are stored there.
    stack: usize,
    /// The thread pointer.
    tls: usize,
}

/// A function that receives the stack pointer of the saved thread.
type Suspend<'a> = &'a mut dyn FnMut(usize);

extern "C" fn call_suspend(suspend: &mut Suspend<'_>, stack: usize) {
    suspend(stack);
}

/// Pushes the callee-saved registers, and calls `suspend`.
// SAFETY: the function follows the C ABI, and the pushes keep the stack aligned.
#[unsafe(naked)]
extern "C" fn save_registers(suspend: &mut Suspend<'_>) {
    naked_asm!(
        "push rbp", "push rbx", "push r12", "push r13", "push r14", "push r15", "push rax",
        "mov rsi, rsp", "call {suspend}", "jmp {restore}",
        suspend = sym call_suspend,
        restore = sym restore_registers,
    )
}

/// Pops the registers that `save_registers` pushed, and returns to that function's caller.
// SAFETY: this is the second half of `save_registers`, and is only jumped to.
#[unsafe(naked)]
extern "C" fn restore_registers() {
    naked_asm!(
        "pop rax", "pop r15", "pop r14", "pop r13", "pop r12", "pop rbx", "pop rbp", "ret"
    )
}

/// Creates a thread that continues in `restore_registers`, with the stack pointer `stack` and the
/// thread pointer `tls`. Returns the raw result of `clone` to the parent.
// SAFETY: the parent follows the C ABI. The child starts on a stack that `save_registers` prepared.
#[unsafe(naked)]
extern "C" fn clone_thread(flags: usize, stack: usize, tls: usize) -> usize {
    naked_asm!(
        "mov r8, rdx",
        "mov eax, {clone}",
        "syscall",
        "test rax, rax",
        "jz {restore}",
        "ret",
        clone = const nr::clone,
        restore = sym restore_registers,
    )
}

impl Continuation {
    /// Saves the calling thread and passes its continuation to `suspend`. That function may return
    /// only in a forked process.
    ///
    /// `save` returns once in each forked process. The thread that forked returns through
    /// `suspend`. Any other thread returns when [`Continuation::spawn`] recreates it.
    pub fn save(mut suspend: impl FnMut(Self)) {
        let mut tls = 0;
        let (mut shim_stack, mut name) = (Stack::default(), [0u8; 16]);
        let _ = native!(arch_prctl, ARCH_GET_FS, &raw mut tls);
        let _ = native!(sigaltstack, 0, &raw mut shim_stack);
        let _ = native!(prctl, PR_GET_NAME, name.as_mut_ptr());
        let mut suspend: Suspend<'_> = &mut |stack| suspend(Self { stack, tls });
        save_registers(&mut suspend);
        // A recreated thread does not inherit the signal stack, the name or the interception of
        // system calls. Setting the stack fails harmlessly in the thread that forked, because that
        // thread is still using it.
        shim_stack.flags = 0;
        let _ = native!(sigaltstack, &raw const shim_stack);
        let _ = native!(prctl, PR_SET_NAME, name.as_ptr());
        if arch::enable_dispatch().is_err() {
            super::kill_program();
        }
    }

    /// Recreates the saved thread and returns its native ID.
    ///
    /// # Safety
    /// Call it at most once per process, before the calling thread's system calls are intercepted.
    pub unsafe fn spawn(self) -> SysResult {
        arch::decode(clone_thread(THREAD_FLAGS, self.stack, self.tls))
    }
}
