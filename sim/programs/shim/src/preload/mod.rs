//! The part of the shim that runs inside a program and acts as its kernel.
//!
//! Linux turns every system call made outside the shim into a `SIGSYS`
//! (`PR_SET_SYSCALL_USER_DISPATCH`). Each layer imports only from the layers below it:
//!
//! | Layer | Contents |
//! | --- | --- |
//! | `entry` | Process startup, and the traps through which a program enters the shim |
//! | `checkpoint` | Freezes the program between two steps, and restores forks of it |
//! | `images` | Runs the part of a start that is always the same, and pauses |
//! | `inspection` | A debugger's requests between two steps |
//! | `preemption` | Stops threads at sites in the program's code, to expose races |
//! | `calls` | The dispatch table, and one module for each family of system calls |
//! | `prelude` | The names that the layers above have in common |
//! | `task` | A thread's handle to the kernel, the scheduler and the link to the simulator |
//! | `kernel` | The state that all processes share. It has no handle, so it cannot block |
//! | `sys` | Native system calls, registers and memory |
//!
//! The upper layers add methods to the handle. Those methods call each other in both directions,
//! because a thread that blocks also fires the timers and applies the simulator's inputs.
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
mod images;
mod inspection;
mod kernel;
pub mod preemption;
mod prelude;
pub mod sys;
mod task;
