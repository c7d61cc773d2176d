//! The x86-64 assembly code of the shim: native system calls, `clone`, thread exit, and memory
//! access that recovers from faults.
#![allow(unsafe_code, reason = "inline assembly")]

use super::{Errno, PAGE, SysResult, abort_with_flag, cpuid};
use crate::abi::errno::*;
use crate::abi::*;
use std::arch::{asm, global_asm};

/// The pseudo system call with which a new thread first enters the shim.
pub const CLONE_CHILD_TRAP: usize = 0x7a01;
/// The pseudo system call with which the parent enters the shim after a native `clone`. The first
/// argument is the result of `clone`.
pub const CLONE_PARENT_TRAP: usize = 0x7a02;

/// The size of the area below the stack pointer that `zabsim_scrub` zeroes.
const SCRUBBED_STACK_BYTES: usize = 128 << 10;

// The gate is the only page from which system calls reach Linux. A new thread starts without
// interception, so it first installs its shim stack (r9 points to a `stack_t`) and enables
// dispatch. Then parent and child both trap, which gives the shim their complete contexts.
//
// The call frame information lets debuggers unwind from the shim into the program. At
// `zabsim_sigreturn`, rsp points to a `ucontext_t`, whose registers start at offset 40. The first
// escape loads the frame address from the saved rsp (DW_CFA_def_cfa_expression), and the others
// locate each register by its DWARF number (DW_CFA_expression). The `nop` is covered too, because
// unwinders look up the byte before a return address.
global_asm!(
    r#"
    .macro zabsim_label name
    .globl \name
    .hidden \name
    \name:
    .endm
    .pushsection .text.zabsim_gate, "ax", @progbits
    .balign 4096
zabsim_label zabsim_gate
    .cfi_startproc
    syscall
    ret
    .cfi_endproc
    .cfi_startproc simple
    .cfi_signal_frame
    .cfi_escape 0x0f, 4, 0x77, 0xa0, 0x01, 0x06
    .set zabsim_offset, 40
    .irp number, 8, 9, 10, 11, 12, 13, 14, 15, 5, 4, 6, 3, 1, 0, 2, 7, 16
    .cfi_escape 0x10, \number, 3, 0x77, (zabsim_offset & 0x7f) | 0x80, zabsim_offset >> 7
    .set zabsim_offset, zabsim_offset + 8
    .endr
    nop
zabsim_label zabsim_sigreturn
    mov rax, {sigreturn}
    syscall
    .cfi_endproc
zabsim_label zabsim_clone
    syscall
    test rax, rax
    jnz 2f
    mov rdi, r9
    xor esi, esi
    mov eax, {sigaltstack}
    syscall
    mov edi, {dispatch}
    mov esi, 1
    lea rdx, [rip + zabsim_gate]
    mov r10d, 4096
    xor r8d, r8d
    mov eax, {prctl}
    syscall
    mov eax, {child}
    jmp zabsim_trap
2:  mov rdi, rax
    mov eax, {parent}
    jmp zabsim_trap
zabsim_label zabsim_wake_and_exit
    mov r12, rsi
    mov dword ptr [rdi], 1
    mov eax, {futex}
    mov esi, {wake}
    mov edx, 1
    syscall
    mov rax, r12
    xor edi, edi
    syscall
    ud2
    .balign 4096
zabsim_trap:
    syscall
    ud2
zabsim_label zabsim_copy
    mov rcx, rdx
    rep movsb
    xor eax, eax
    ret
zabsim_label zabsim_strlen
    mov rax, -1
3:  inc rax
    cmp byte ptr [rdi + rax], 0
    jne 3b
    ret
zabsim_label zabsim_fault
    mov rax, -1
    ret
zabsim_label zabsim_scrub
    lea rdi, [rsp - 8 - {scrubbed}]
    and rdi, -4096
    mov esi, {scrubbed}
    mov edx, {discard}
    mov eax, {madvise}
    call zabsim_gate
    add rdi, rsi
    mov rcx, rsp
    sub rcx, rdi
    xor eax, eax
    rep stosb
    .irp register, edx, r8d, r9d, r10d, r11d
    xor \register, \register
    .endr
    .irp index, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15
    pxor xmm\index, xmm\index
    .endr
    ret
    .popsection
    .purgem zabsim_label
"#,
    sigreturn = const nr::rt_sigreturn,
    sigaltstack = const nr::sigaltstack,
    prctl = const nr::prctl,
    madvise = const nr::madvise,
    discard = const MADV_DONTNEED,
    scrubbed = const SCRUBBED_STACK_BYTES,
    futex = const nr::futex,
    wake = const FUTEX_WAKE,
    dispatch = const PR_SET_SYSCALL_USER_DISPATCH,
    child = const CLONE_CHILD_TRAP,
    parent = const CLONE_PARENT_TRAP,
);

unsafe extern "C" {
    /// Makes a native system call. It is also the start of the gate.
    fn zabsim_gate();
    /// Returns from a native signal handler.
    fn zabsim_sigreturn();
    /// Makes the native `clone`, and then traps in both the parent and the child.
    fn zabsim_clone();
    /// Returns -1 from `zabsim_copy` or `zabsim_strlen` after a fault.
    fn zabsim_fault();
    /// Zeroes the unused stack and the scratch registers. Startup leaves native IDs and times
    /// there, which a program that writes uninitialized padding would copy to its files.
    pub fn zabsim_scrub();
    /// Wakes the waiter of the futex at address `word`, and then makes the system call `call`.
    fn zabsim_wake_and_exit(word: usize, call: usize) -> !;
    /// Copies memory. Returns -1 if an address is invalid.
    pub fn zabsim_copy(to: usize, from: usize, length: usize) -> isize;
    /// Returns the length of a C string, or -1 if its address is invalid.
    pub fn zabsim_strlen(at: usize) -> isize;
}

/// If `instruction` is in `zabsim_copy` or `zabsim_strlen`, returns the address at which to resume
/// after a fault. Otherwise returns `None`.
pub fn fault_recovery(instruction: usize) -> Option<usize> {
    let recovery = zabsim_fault as *const () as usize;
    (zabsim_copy as *const () as usize..recovery)
        .contains(&instruction)
        .then_some(recovery)
}

/// Whether an address is in the gate, the code from which system calls reach Linux.
pub fn is_in_gate(instruction: usize) -> bool {
    (zabsim_gate as *const () as usize..zabsim_copy as *const () as usize).contains(&instruction)
}

/// Returns the address of the code that returns from a native signal handler.
pub fn restorer() -> usize {
    zabsim_sigreturn as *const () as usize
}

/// Returns the address of the code that makes a native `clone`.
pub fn clone_entry() -> usize {
    zabsim_clone as *const () as usize
}

/// Starts intercepting the system calls of this thread.
pub fn enable_dispatch() -> SysResult {
    let gate = zabsim_gate as *const () as usize;
    syscall(
        nr::prctl,
        [
            PR_SET_SYSCALL_USER_DISPATCH,
            PR_SYS_DISPATCH_ON,
            gate,
            PAGE,
            0,
            0,
        ],
    )
}

/// Sets whether `rdtsc` raises `SIGSEGV`. The setting survives `clone` and `execve`.
pub fn trap_rdtsc(on: bool) -> SysResult {
    let mode = if on { PR_TSC_SIGSEGV } else { PR_TSC_ENABLE };
    syscall(nr::prctl, [PR_SET_TSC, mode, 0, 0, 0, 0])
}

/// Makes a native system call.
pub fn syscall(number: usize, a: [usize; 6]) -> SysResult {
    let result: usize;
    // SAFETY: the call affects only the memory that the program or the caller passed to it.
    unsafe {
        asm!("call {gate}", gate = sym zabsim_gate, inlateout("rax") number => result,
            in("rdi") a[0], in("rsi") a[1], in("rdx") a[2], in("r10") a[3], in("r8") a[4],
            in("r9") a[5], lateout("rcx") _, lateout("r11") _);
    }
    let result = decode(result);
    if let Err(ENOSPC | EDQUOT) = result {
        abort_if_disk_is_full(number, a[0]);
    }
    result
}

/// Ends the program after the call `number` found no space, because a simulated disk is full only
/// during a fault. `/dev/full` and oversized extended attributes give that error on any machine.
#[cold]
fn abort_if_disk_is_full(number: usize, first_argument: usize) {
    const MODE: usize = 6;
    let mut stat = [0u32; 36];
    let _ = syscall(
        nr::fstat,
        [first_argument, stat.as_mut_ptr() as usize, 0, 0, 0, 0],
    );
    if stat[MODE] & S_IFMT != S_IFCHR && !(nr::setxattr..=nr::fsetxattr).contains(&number) {
        abort_with_flag(crate::protocol::DISK_FULL);
    }
}

/// Converts the raw return value of a system call to a result.
pub fn decode(result: usize) -> SysResult {
    match result as isize {
        // Linux returns an error as its negated number, which is at most 4095.
        error @ -4095..0 => Err(Errno(-error as i32)),
        _ => Ok(result),
    }
}

/// Converts a result to the raw return value of a system call.
pub fn encode(result: SysResult) -> usize {
    result.unwrap_or_else(|error| -error.0 as usize)
}

/// Wakes the thread that waits on the futex at address `word`, then makes the system call `call`,
/// which is `exit` or `exit_group`. Does not touch the stack, which the woken thread may reuse
/// immediately.
pub fn wake_and_exit(word: usize, call: usize) -> ! {
    // SAFETY: nothing that belongs to this thread is used afterward.
    unsafe { zabsim_wake_and_exit(word, call) }
}

/// Returns the address at which glibc caches the ID of this thread.
pub fn glibc_thread_id_address() -> usize {
    /// The offset of `tid` in glibc's `struct pthread`.
    const OFFSET: usize = 0x2d0;
    let thread: usize;
    // SAFETY: the ABI stores the thread pointer at its own address.
    unsafe { asm!("mov {}, fs:0", out(reg) thread) };
    thread + OFFSET
}

/// Replaces glibc's stack canary and pointer guard.
///
/// # Safety
/// No active frame may have a canary, and no mangled pointer may exist yet.
pub unsafe fn set_glibc_guards(canary: u64, pointer: u64) {
    // SAFETY: the ABI reserves these two words of the thread control block.
    unsafe { asm!("mov fs:0x28, {}", "mov fs:0x30, {}", in(reg) canary, in(reg) pointer) };
}

/// Zeroes the AVX and AVX-512 registers, which `zabsim_scrub` does not cover. glibc's `memcpy`
/// leaves the shim's data in them, and the dynamic linker later saves them on the program's stack.
pub fn clear_wide_registers() {
    /// An `xsave` area whose header marks every register as being in its initial state. The
    /// CPU may read the space of any requested component, and the last one ends at byte 2,688.
    #[repr(C, align(64))]
    struct InitialState([u32; 672]);
    static INITIAL_STATE: InitialState = {
        let mut words = [0; 672];
        // `xrstor` also loads MXCSR from this word, so it holds the default value.
        words[6] = 0x1f80;
        InitialState(words)
    };
    /// The `xsave` components of AVX (2) and AVX-512 (5 to 7). The CPU ignores those that it lacks.
    const COMPONENTS: u32 = 0b1110_0100;
    if cpuid::has_xsave() {
        // SAFETY: the area is valid, and the C ABI lets a call change all vector registers.
        unsafe {
            asm!("xrstor [{}]", in(reg) &raw const INITIAL_STATE, in("eax") COMPONENTS,
                in("edx") 0, clobber_abi("C"));
        }
    }
}

/// Starts a loaded program with the registers that Linux would provide.
pub fn start_program(entry: usize, stack: usize) -> ! {
    clear_wide_registers();
    // SAFETY: the caller has mapped the program and built its initial stack.
    unsafe {
        asm!("mov rsp, rdi", "push rsi", "xor ebx, ebx", "xor ebp, ebp", "jmp {}", sym zabsim_scrub,
            in("rdi") stack, in("rsi") entry, in("r12") 0usize, in("r13") 0usize,
            in("r14") 0usize, in("r15") 0usize, options(noreturn))
    }
}

/// Returns machine code for `mov rax, target; jmp rax`.
pub fn jump_code(target: usize) -> Vec<u8> {
    [&[0x48, 0xb8][..], &target.to_le_bytes(), &[0xff, 0xe0]].concat()
}

/// Returns machine code for `mov eax, number; syscall; ret`.
pub fn syscall_code(number: usize) -> Vec<u8> {
    [
        &[0xb8][..],
        &(number as u32).to_le_bytes(),
        &[0x0f, 0x05, 0xc3],
    ]
    .concat()
}
