//! The shim's lowest layer: access to the real Linux kernel, the CPU and the program's memory.

pub mod adapter;
pub mod advice;
pub mod arch;
pub mod context;
pub mod continuation;
pub mod cpuid;
pub mod elf;
pub mod fs;
pub mod heap;
pub mod imports;
pub mod lifeline;
pub mod plain;
pub mod reentry;
pub mod rights;
pub mod stash;
pub mod user;

/// A Linux error number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Errno(pub i32);

/// The result of a system call: its return value or an error number.
pub type SysResult<T = usize> = Result<T, Errno>;

/// An internal error for a call that a signal interrupted. After the signal is delivered, the call
/// is restarted, or fails with `EINTR` if the handler lacks `SA_RESTART`. The program never sees
/// this value.
pub const RESTART: Errno = Errno(512);
/// Like [`RESTART`], but the call is restarted even without `SA_RESTART`.
pub const ALWAYS_RESTART: Errno = Errno(513);

/// The page size, in bytes.
pub const PAGE: usize = 4096;

/// Makes a native system call. Arguments are integers or raw pointers, and default to 0.
macro_rules! native {
    ($call:ident $(, $argument:expr)* $(,)?) => {{
        let [a, b, c, d, e, f, ..] = [$($argument as usize,)* 0, 0, 0, 0, 0, 0];
        $crate::preload::sys::arch::syscall($crate::abi::nr::$call, [a, b, c, d, e, f])
    }};
}
pub(crate) use native;

/// Kills the program's native process group.
pub fn kill_program() -> ! {
    loop {
        let _ = native!(kill, 0, crate::abi::SIGKILL);
    }
}

/// Sets the word at `offset`, a constant from [`crate::protocol::watch`], to 1 and kills the
/// program. This reports a failure to the simulator even if the heap is full or not mapped.
pub fn abort_with_flag(offset: usize) -> ! {
    let flag = 1i32;
    let _ = native!(pwrite64, reserved::HEAP, &raw const flag, 4, offset);
    kill_program()
}

/// The descriptors that the shim keeps open in every process.
pub mod reserved {
    /// The lowest reserved descriptor. The program may use all lower numbers.
    pub const FIRST: i32 = 4089;
    /// The sending and receiving ends of the [stash](super::stash).
    pub const STASH: [i32; 2] = [FIRST, 4090];
    /// An unusable file. A duplicate of it occupies the number of each emulated descriptor.
    pub const PLACEHOLDER: i32 = 4091;
    /// The shim's shared library.
    pub const LIBRARY: i32 = 4092;
    /// The file that backs the shim's heap.
    pub const HEAP: i32 = crate::protocol::watch::FILE;
    /// The socket to the simulator.
    pub const LINK: i32 = 4094;
    /// A pipe that is closed when the simulator exits, which makes Linux kill the program.
    pub const LIFELINE: i32 = 4095;
    /// One more than the highest reserved descriptor. It is also the native `RLIMIT_NOFILE`.
    pub const END: u64 = crate::protocol::DESCRIPTORS;
}
