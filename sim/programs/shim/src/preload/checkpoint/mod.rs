//! The program's side of a *checkpoint*: a frozen program from which any number of identical
//! *branches* can continue. `protocol/checkpoint.rs` describes the messages.
//!
//! `fork` copies only the calling thread. To *freeze* a program, every thread therefore saves its
//! registers on its own stack. One thread of each process stays alive and forks on request, and the
//! others exit. To *thaw* a fork, that thread replaces everything that is still shared with the
//! checkpoint and recreates the other threads.
//!
//! The shim (this library) keeps its heap in shared memory, which `fork` does not copy. The
//! simulator therefore copies that heap once, and gives each branch its own copy. The saved stacks
//! point into the heap, so a frozen program must never change it.

mod copy;
mod freeze;
mod thaw;

use super::sys::{native, reserved};
use crate::abi::MSG_NOSIGNAL;

/// Sends a *status* to the simulator without allocating. A negative status is a negated error
/// number.
fn send_status(socket: i32, status: i32) {
    // A frame starts with the length of its contents, in bytes.
    let frame = [4, status];
    let length = size_of_val(&frame);
    let _ = native!(sendto, socket, frame.as_ptr(), length, MSG_NOSIGNAL);
}

/// Reports to the simulator that the program has stopped changing its heap.
fn report_frozen() {
    send_status(reserved::LINK, 0);
}
