//! The state of a program that is becoming a checkpoint.

use super::ids::Pid;
use super::process::Thread;
use std::sync::atomic::AtomicU32;

/// Coordinates the threads while the program freezes, or while a process is copied.
#[derive(Default)]
pub struct Freezer {
    /// The thread that is saving its registers.
    pub current: Pid,
    /// The futex through which that thread reports that it is saved. It is boxed because the
    /// coordinator waits on it while that thread borrows the kernel.
    pub saved: Box<AtomicU32>,
    /// The threads of the copy, in the order of their IDs.
    pub copies: Vec<(Pid, Thread)>,
}
