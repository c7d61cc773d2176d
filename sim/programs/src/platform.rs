//! The Linux-specific steps of starting a program, with stand-ins that let the crate compile on
//! other systems.

use std::env::consts::{ARCH, OS};

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(not(target_os = "linux"))]
pub use other::*;

/// Explains why this build cannot run programs.
pub fn unsupported() -> String {
    if cfg!(all(
        target_os = "linux",
        target_arch = "x86_64",
        target_env = "gnu"
    )) {
        "this build of zabsim cannot run unmodified programs because it was cross-compiled \
         without the shim; build it on x86-64 Linux"
            .into()
    } else {
        format!(
            "unmodified programs require x86-64 Linux with glibc, but this build of zabsim is for \
             {ARCH} {OS}; use an x86-64 Linux machine or virtual machine"
        )
    }
}

#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "calls into libc")]
mod linux {
    use rustix::fs::{MemfdFlags, memfd_create};
    use std::fs::File;
    use std::io::{self, Write};
    use std::os::fd::AsRawFd;
    use std::sync::OnceLock;
    use std::time::Duration;

    /// Returns the shim as an in-memory file that the dynamic linker can open.
    pub fn shim() -> io::Result<&'static File> {
        static SHIM: OnceLock<File> = OnceLock::new();
        if let Some(file) = SHIM.get() {
            return Ok(file);
        }
        let mut file = File::from(memfd_create("zabsim", MemfdFlags::CLOEXEC)?);
        file.write_all(zabsim_shim::library().ok_or(io::ErrorKind::Unsupported)?)?;
        Ok(SHIM.get_or_init(|| file))
    }

    /// `struct pollfd`.
    #[repr(C)]
    struct PollFd {
        fd: i32,
        events: i16,
        ready: i16,
    }

    unsafe extern "C" {
        fn personality(persona: u64) -> i32;
        fn poll(entries: *mut PollFd, count: std::ffi::c_ulong, timeout_ms: i32) -> i32;
        fn sched_getscheduler(thread: i32) -> i32;
        fn sched_setscheduler(thread: i32, policy: i32, priority: *const i32) -> i32;
    }

    /// Switches the calling thread from Linux's default scheduling policy to `SCHED_BATCH`, or
    /// back. Returns whether it had the other of those policies, and the change was allowed.
    pub fn set_batch_policy(is_batch: bool) -> bool {
        const SCHED_OTHER: i32 = 0;
        const SCHED_BATCH: i32 = 3;
        let (old, new) = match is_batch {
            true => (SCHED_OTHER, SCHED_BATCH),
            false => (SCHED_BATCH, SCHED_OTHER),
        };
        // SAFETY: Linux reads only the priority from a `struct sched_param`.
        unsafe { sched_getscheduler(0) == old && sched_setscheduler(0, new, &0) == 0 }
    }

    /// Waits until `socket` is readable, or fails with `TimedOut`. A blocking read would cost more,
    /// because Linux also wakes a blocked reader whenever the peer reads.
    pub fn wait_for_data(socket: &impl AsRawFd, timeout: Duration) -> io::Result<()> {
        const POLLIN: i16 = 1;
        let mut entry = PollFd {
            fd: socket.as_raw_fd(),
            events: POLLIN,
            ready: 0,
        };
        // SAFETY: the pointer refers to one valid entry.
        match unsafe { poll(&raw mut entry, 1, timeout.as_millis() as i32) } {
            0 => Err(io::ErrorKind::TimedOut.into()),
            1.. => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// The argument with which `personality` returns the current value without changing it.
    const QUERY: u64 = 0xffff_ffff;
    const ADDR_NO_RANDOMIZE: i32 = 0x4_0000;

    /// Whether this machine lets zabsim disable ASLR for programs.
    pub fn can_disable_aslr() -> bool {
        // SAFETY: a query changes nothing.
        let current = without_random_addresses(|| unsafe { personality(QUERY) });
        current >= 0 && current & ADDR_NO_RANDOMIZE != 0
    }

    /// Disables ASLR for the processes that `start` spawns.
    ///
    /// If a container blocks `personality(2)`, the processes still start, but their addresses vary.
    pub fn without_random_addresses<T>(start: impl FnOnce() -> T) -> T {
        // SAFETY: the personality belongs to this thread, affects only `execve`, and is restored.
        let before = unsafe { personality(QUERY) };
        if before >= 0 {
            // SAFETY: as above.
            unsafe { personality((before | ADDR_NO_RANDOMIZE) as u64) };
        }
        let result = start();
        if before >= 0 {
            // SAFETY: as above.
            unsafe { personality(before as u64) };
        }
        result
    }
}

/// Stand-ins that are never called, because `Program::start` fails earlier on these systems.
#[cfg(not(target_os = "linux"))]
mod other {
    use std::io::{self, ErrorKind};

    pub fn wait_for_data<T>(_: &T, _: std::time::Duration) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    pub fn shim() -> io::Result<&'static std::fs::File> {
        Err(ErrorKind::Unsupported.into())
    }

    pub fn without_random_addresses<T>(start: impl FnOnce() -> T) -> T {
        start()
    }
}
