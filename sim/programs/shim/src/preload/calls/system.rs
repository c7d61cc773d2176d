//! Implements `uname`, `sysinfo` and `getrandom`. The results depend only on the host's
//! configuration, its seed and the simulated state, not on the real machine.

use crate::preload::prelude::*;

/// The kernel release that the program sees (`uname -r`).
pub const KERNEL_RELEASE: &str = "5.15.0-zabsim";
/// The kernel version that the program sees (`uname -v`).
pub const KERNEL_VERSION: &str = "#1 SMP";
/// The maximum number of random bytes that one call returns. Linux has a similar limit.
pub const MAX_RANDOM_BYTES: usize = 32 << 20;

/// `struct sysinfo`.
#[repr(C)]
#[derive(Default)]
struct SystemInfo {
    uptime: u64,
    loads: [u64; 3],
    total_memory: u64,
    free_memory: u64,
    buffers_and_swap: [u64; 4],
    threads: u64,
    high_memory: [u64; 2],
    memory_unit: u64,
}

impl Task {
    pub fn uname(&self, to: usize) -> SysResult {
        let values = [
            "Linux",
            &self.setup.host,
            KERNEL_RELEASE,
            KERNEL_VERSION,
            "x86_64",
            "(none)",
        ];
        user::write(
            to,
            values.map(|value| {
                // Each field of `struct utsname` has room for 64 bytes and a terminator.
                let (mut field, length) = ([0u8; 65], value.len().min(64));
                field[..length].copy_from_slice(&value.as_bytes()[..length]);
                field
            }),
        )
    }

    pub fn sysinfo(&self, to: usize) -> SysResult {
        let info = SystemInfo {
            uptime: self.read_clock(Clock::Monotonic) / SECOND,
            total_memory: self.setup.memory_bytes,
            free_memory: self.setup.memory_bytes / 2,
            threads: self.threads.len() as u64,
            memory_unit: 1,
            ..SystemInfo::default()
        };
        user::write(to, info)
    }

    pub fn getrandom(&mut self, to: usize, length: usize, flags: usize) -> SysResult {
        if flags & !(GRND_NONBLOCK | GRND_RANDOM | GRND_INSECURE) != 0 {
            return Err(EINVAL);
        }
        user::write_slice(to, &self.entropy.bytes(length.min(MAX_RANDOM_BYTES)))
    }
}
