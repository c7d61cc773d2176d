//! The handle through which a thread accesses the kernel.
#![allow(unsafe_code, reason = "the kernel is at a fixed address")]

use crate::preload::kernel::Kernel;
use crate::preload::sys::heap;
use crate::preload::sys::reentry::Reentry;
use crate::protocol::Setup;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};

/// A thread's handle to the kernel, and the only way to reach it.
///
/// Each entry point creates one handle. Anything that can switch threads or reenter the shim
/// borrows it mutably, so the compiler rejects a reference into the kernel across such a call.
/// Keep an ID instead, and look the object up again.
///
/// The handle is not itself a reference, because other threads change the kernel while it exists.
pub struct Task(PhantomData<*mut Kernel>);

impl Task {
    /// Creates the handle of an entry point.
    ///
    /// # Safety
    /// Whenever the handle is dereferenced, the kernel must be mapped and initialized, no other
    /// thread may run in the shim, and no reference from another handle may be in use.
    pub unsafe fn enter() -> Self {
        Self(PhantomData)
    }

    /// Initializes the kernel, and creates the first handle.
    ///
    /// # Safety
    /// The heap must be mapped, and no handle may exist yet.
    pub unsafe fn boot(setup: Setup) -> Self {
        // SAFETY: the space is reserved for the kernel, and nothing refers to it.
        unsafe {
            (heap::KERNEL as *mut Kernel).write(Kernel::new(setup));
            Self::enter()
        }
    }

    /// Lends the handle to code that may enter the shim again.
    pub fn reentry(&mut self) -> Reentry<'_> {
        // SAFETY: the result borrows the handle mutably.
        unsafe { Reentry::new() }
    }
}

impl Deref for Task {
    type Target = Kernel;
    #[inline(always)]
    fn deref(&self) -> &Kernel {
        // SAFETY: see `enter`. The reference ends before this thread lets another handle be used.
        unsafe { &*(heap::KERNEL as *const Kernel) }
    }
}

impl DerefMut for Task {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut Kernel {
        // SAFETY: as in `deref`.
        unsafe { &mut *(heap::KERNEL as *mut Kernel) }
    }
}
