//! The handle through which a thread accesses the kernel.

pub mod link;
pub mod scheduler;

use super::kernel::Kernel;
use super::sys::heap;
use crate::protocol::internal::Setup;
use std::ops::{Deref, DerefMut};

/// The running thread's handle to the kernel.
///
/// Other threads change the kernel while this thread is blocked. A method that takes the handle by
/// value may block, so do not hold a reference into the kernel across such a call.
#[derive(Clone, Copy)]
pub struct Task;

#[allow(unsafe_code, reason = "the kernel is at a fixed address")]
impl Task {
    /// Initializes the kernel. The heap must be mapped.
    pub fn boot(setup: Setup) -> Self {
        let kernel = Kernel::new(setup);
        // SAFETY: the space is reserved for the kernel, and no other thread exists yet.
        unsafe { (heap::KERNEL as *mut Kernel).write(kernel) };
        Self
    }
}

#[allow(unsafe_code, reason = "the kernel is at a fixed address")]
impl Deref for Task {
    type Target = Kernel;
    #[inline(always)]
    fn deref(&self) -> &Kernel {
        // SAFETY: `boot` has run, and only the scheduled thread accesses the kernel.
        unsafe { &*(heap::KERNEL as *const Kernel) }
    }
}

#[allow(unsafe_code, reason = "the kernel is at a fixed address")]
impl DerefMut for Task {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut Kernel {
        // SAFETY: as in `deref`.
        unsafe { &mut *(heap::KERNEL as *mut Kernel) }
    }
}
