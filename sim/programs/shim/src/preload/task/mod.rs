//! A thread's access to the kernel, and the operations that pass control to another thread or to
//! the simulator.

// This module must have no children, because they could construct a handle.
mod handle;
pub mod link;
pub mod scheduler;

pub use handle::Task;
