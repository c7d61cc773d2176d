//! Takes control of a process after `execve`, before any of the program's code runs.
#![allow(unsafe_code, reason = "entry points, and calls into glibc")]
#![cfg_attr(
    not(preloaded),
    allow(dead_code, reason = "only the shared library has entry points")
)]

use super::{bootstrap, kubelet, loader, probes, traps, vdso};
use crate::preload::prelude::*;
use crate::preload::sys::plain::plain;
use crate::preload::sys::{abort_with_flag, arch, cpuid, fs, heap, imports};

/// Makes the dynamic linker call `constructor` when it preloads the shim.
#[cfg(preloaded)]
#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: unsafe extern "C" fn() = constructor;

// SAFETY: the arguments pass through unchanged, and the push keeps the stack aligned.
#[unsafe(naked)]
unsafe extern "C" fn constructor() {
    std::arch::naked_asm!("push 0", "call {}", "pop rax", "jmp {}", sym start_preloaded, sym arch::zabsim_scrub)
}

#[cfg(preloaded)]
std::arch::global_asm!(
    ".globl zabsim_start",
    "zabsim_start:",
    "mov rdi, rsp",
    "and rsp, -16",
    "call {}",
    sym start_as_executable
);

plain! {
    /// The public part of the dynamic linker's `struct link_map`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    struct Library {
        base: usize,
        name: usize,
        dynamic_section: usize,
        next: usize,
    }
}

unsafe extern "C" {
    static environ: usize;
    /// The start of `struct r_debug`: a version and the first [`Library`].
    static _r_debug: [usize; 2];
    safe fn getauxval(kind: usize) -> usize;
}

/// Runs when the shim itself is the executable. Without arguments, creates a simulated host. With
/// arguments, loads a program into which the shim cannot be preloaded. `stack` is the initial stack
/// pointer.
unsafe extern "C" fn start_as_executable(stack: usize) -> ! {
    if user::read::<usize>(stack) == Ok(1) {
        // SAFETY: this is the first code of the host.
        unsafe { bootstrap::run(|task| _ = attach(task, stack)) };
    }
    // SAFETY: the scheduled thread has executed this file, and `attach` first maps the kernel.
    let task = &mut unsafe { Task::enter() };
    let argument_count = attach(task, stack);
    match loader::load(task, stack, argument_count) {
        Ok((entry, stack)) => {
            probes::start(task);
            kubelet::start(task);
            arch::start_program(entry, stack)
        }
        // Linux also kills a process whose executable turns out to be malformed this late.
        Err(ENOEXEC) => task.exit_process(SIGSEGV),
        Err(Errno(error)) => task.fail(&format!(
            "the shim cannot load an executable (errno {error})"
        )),
    }
}

/// Runs when the shim is preloaded, before the constructors of all other libraries.
unsafe extern "C" fn start_preloaded(_count: i32, arguments: usize, environment: usize) {
    // SAFETY: the process is starting, and has no handle yet.
    unsafe { imports::buffer_lines() };
    // SAFETY: as in `start_as_executable`.
    let task = &mut unsafe { Task::enter() };
    attach(task, arguments - 8);
    if adopt_glibc(task, environment).is_err() {
        task.fail("the shim does not support this version of glibc");
    }
    probes::start(task);
    kubelet::start(task);
    arch::clear_wide_registers();
}

/// Connects the process to the host's emulated kernel, and starts intercepting its system calls.
/// Returns the number of the program's arguments.
fn attach(task: &mut Task, stack: usize) -> usize {
    if heap::map().is_err() {
        abort_with_flag(crate::protocol::watch::HEAP_UNMAPPED);
    }
    if !task.link.started {
        task.begin_step();
        task.process().started = task.read_clock(Clock::Monotonic);
    }
    let argument_count = task.finish_exec();
    task.process().image.stack_start = stack;
    if traps::install(task).is_err() {
        task.fail(
            "syscall user dispatch is unavailable; it requires Linux 5.11 or newer, \
             outside gVisor and user-mode emulators",
        );
    }
    if vdso::patch(getauxval(AT_SYSINFO_EHDR)).is_err() {
        task.fail("the shim cannot patch the vDSO, which this kernel seals");
    }
    if arch::trap_rdtsc(true).is_err() {
        let message = "PR_SET_TSC is blocked; a program that uses rdtsc may not reproduce".into();
        task.queue_event_once(Event::Warning { message });
    }
    // Do not warn if this fails, because many virtual machines lack CPUID faulting.
    let _ = cpuid::trap(true);
    let _ = user::write_slice(getauxval(AT_RANDOM), &task.entropy.bytes(16));

    // Move the main thread's robust list, which the dynamic linker registered natively, into the
    // emulated kernel. Also clear the native `set_tid_address`.
    let (mut list, mut size) = (0usize, 0usize);
    let _ = native!(get_robust_list, 0, &raw mut list, &raw mut size);
    task.thread().robust_list = list;
    let _ = native!(set_robust_list, 0, 24);
    let _ = native!(set_tid_address, 0);
    argument_count
}

/// Replaces the native values that glibc's dynamic linker stored before interception started: the
/// thread ID, the stack canary and the pointer guard. Also hides the shim's environment variables,
/// and reports the loaded libraries.
fn adopt_glibc(task: &mut Task, environment: usize) -> SysResult<()> {
    let cached_id = arch::glibc_thread_id_address();
    if user::read(cached_id) == Ok(task.thread().native_id) {
        user::write(cached_id, task.tid)?;
        task.thread().clear_tid = cached_id;
    }

    // The canary and the pointer guard came from native random bytes, and the program copies them
    // to many places on its stack, so they must be made deterministic.
    //
    // SAFETY: `environ` is null until libc's constructor has run, and the callers of this function
    // are the dynamic linker and the shim, which have no canaries.
    unsafe {
        if environ == 0 {
            arch::set_glibc_guards(task.entropy.next() << 8, task.entropy.next());
        }
    }

    // Hide the two variables that the shim's `execve` appended. The auxiliary vector must directly
    // follow the environment, so the two freed words become an `AT_IGNORE` entry.
    let count = user::pointers(environment)?
        .len()
        .checked_sub(2)
        .ok_or(EINVAL)?;
    user::write(environment + count * 8, [0, AT_IGNORE, 0])?;

    // SAFETY: the dynamic linker has finished loading, and no other thread exists.
    let mut next = unsafe { _r_debug[1] };
    while let Some(library) = user::read_optional::<Library>(next)? {
        if library.base == getauxval(AT_BASE) {
            task.process().image.linker = library.base..library.dynamic_section;
        }
        let name = user::string(library.name)?;
        task.reject_old_library(&name);
        if task.setup.report_reads && fs::stat_at(AT_FDCWD, &name, 0).is_ok() {
            task.report_read(&task.visible_path(&name));
        }
        next = library.next;
    }
    Ok(())
}
