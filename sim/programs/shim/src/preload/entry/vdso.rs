//! Redirects the vDSO, through which programs read clocks without a system call.
//!
//! Hiding the vDSO would be slower, and makes old Go runtimes use the `vsyscall` page, which cannot
//! be intercepted.
#![allow(unsafe_code, reason = "entry points")]

use crate::preload::prelude::*;
use crate::preload::sys::reentry::Reentry;
use crate::preload::sys::{arch, elf};

/// Redirects the functions of the vDSO at address `start`, which is 0 if there is no vDSO.
pub fn patch(start: usize) -> SysResult {
    if start == 0 {
        return Ok(0);
    }
    let header: elf::Header = user::read(start)?;
    let size = header.sections + usize::from(header.section_count) * size_of::<elf::Section>();
    let (symbols, names) = elf::symbols(start, size, elf::DYNAMIC_SYMBOL_TABLE)?;
    native!(mprotect, start, size, PROT_READ | PROT_WRITE | PROT_EXEC)?;
    for symbol in symbols {
        let code = match &user::string(names + symbol.name as usize)?[..] {
            b"__vdso_clock_gettime" => {
                arch::jump_code(read::<{ nr::clock_gettime }> as *const () as usize)
            }
            b"__vdso_gettimeofday" => {
                arch::jump_code(read::<{ nr::gettimeofday }> as *const () as usize)
            }
            b"__vdso_time" => arch::jump_code(read::<{ nr::time }> as *const () as usize),
            b"__vdso_getrandom" => arch::jump_code(getrandom as *const () as usize),
            b"__vdso_getcpu" => arch::syscall_code(nr::getcpu),
            b"__vdso_clock_getres" => arch::syscall_code(nr::clock_getres),
            _ => continue,
        };
        user::write_slice(start + symbol.address, &code)?;
    }
    native!(mprotect, start, size, PROT_READ | PROT_EXEC)
}

/// Replaces the vDSO function for the clock system call `CALL`. It runs on the program's stack,
/// which may be small, so it handles only simple reads and makes an intercepted system call for the
/// rest.
unsafe extern "C" fn read<const CALL: usize>(first: usize, second: usize) -> usize {
    // SAFETY: the scheduled thread calls this from the program's code.
    let task = &mut unsafe { Task::enter() };
    // Signals can interrupt this function. Progress ends a probe and makes the watchdog's signal
    // void, so publish it before borrowing the kernel.
    task.publish_progress();
    // Use a system call for a CPU clock. Reading such a clock here would leave addresses of the
    // shim's heap on the program's stack, and those addresses can differ between runs.
    let is_cpu_clock = CALL == nr::clock_gettime
        && ((first as i32) < 0
            || matches!(first, CLOCK_PROCESS_CPUTIME_ID | CLOCK_THREAD_CPUTIME_ID));
    if is_cpu_clock || !task.try_charge_clock_read() {
        return task.reentry().syscall(CALL, first, second, 0);
    }
    arch::encode(match CALL {
        nr::clock_gettime => task.clock_gettime(first, second),
        nr::gettimeofday => task.gettimeofday(first, second),
        _ => task.time(first),
    })
}

/// Replaces the vDSO's `getrandom` with the intercepted system call. Rejects the query for the
/// generator's parameters, so that callers use the system call directly. glibc makes that query
/// before the shim starts, so glibc's requests still arrive here.
unsafe extern "C" fn getrandom(
    to: usize,
    length: usize,
    flags: u32,
    _state: usize,
    state_size: usize,
) -> usize {
    match state_size {
        usize::MAX => arch::encode(Err(ENOSYS)),
        // SAFETY: the caller is the program.
        _ => unsafe { Reentry::new() }.syscall(nr::getrandom, to, length, flags as usize),
    }
}
