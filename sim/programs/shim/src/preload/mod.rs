//! The part of the shim that runs inside a program and acts as its kernel.
//!
//! Linux turns every system call made outside the shim into a `SIGSYS`
//! (`PR_SET_SYSCALL_USER_DISPATCH`). The layers, from the top:
//!
//! - `entry`: process startup, and the traps through which a program enters the shim.
//! - `checkpoint`: freezes the program between two steps, and restores forks of it.
//! - `inspection`: a debugger's requests between two steps.
//! - `preemption`: stops threads at sites in the program's code, to expose races.
//! - `calls`: the dispatch table, and one module for each family of system calls.
//! - `kernel`: the state that all processes share, the scheduler and the link to the simulator.
//!   That state includes the pipes, timers and other objects that `calls` defines, so these two
//!   layers import each other.
//! - `sys`: native system calls, registers and memory. It depends on none of the above.
//!
//! Three rules apply everywhere:
//!
//! - Only the scheduled thread may allocate or access the kernel. There are no locks.
//! - The heap is shared between processes, but the shim's code has a different address in each.
//!   Kernel state must not contain function pointers, trait objects or references to constants.
//! - Thread-local storage is unavailable, because a static program owns the thread pointer.
//!
//! *Native* refers to the real Linux kernel, and *visible* to what the program sees. A *host* is
//! the simulated computer that runs one program and its child processes. The *machine* is the real
//! computer.

mod calls;
mod checkpoint;
mod entry;
mod inspection;
mod kernel;
mod preemption;
pub mod sys;

/// The names that nearly every system call handler uses.
mod prelude {
    pub use super::kernel::Task;
    pub use super::kernel::clock::{Clock, Deadline, MILLISECOND, SECOND};
    pub use super::kernel::file::{FileId, Kind, READABLE, WRITABLE};
    pub use super::kernel::process::{INIT, Pid, Wait, Woken};
    pub(crate) use super::sys::native;
    pub use super::sys::{ALWAYS_RESTART, Errno, RESTART, SysResult, reserved, user};
    pub use crate::abi::{errno::*, *};
    pub use crate::protocol::{Event, Output};
}
