//! System call handlers, grouped by family. Each is a method of `Task`.
//!
//! A handler that is named after a system call implements that call as its man page describes.
//! Pointer arguments are `usize` addresses in the program's memory, usually named `at` for an input
//! and `to` for an output.

mod dispatch;
pub mod fs;
pub mod futex;
mod inputs;
mod io;
mod ipc;
mod layout;
mod memory;
mod net;
mod path_calls;
mod process;
pub mod signal;
mod spinning;
mod system;
mod time;
mod unsupported;
