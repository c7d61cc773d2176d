//! The two ways in which the shim's code enters the shim again: intercepted system calls, and calls
//! to the program's libraries.
#![allow(unsafe_code, reason = "inline assembly")]

use super::adapter;
use super::imports::Imports;
use std::arch::asm;
use std::marker::PhantomData;

/// Proof that this thread has no reference into the kernel. It dereferences to the symbols of the
/// running process.
#[derive(Clone, Copy)]
pub struct Reentry<'a>(PhantomData<&'a *mut ()>);

impl Reentry<'_> {
    /// Creates the proof for code that the program has called, and that has no handle.
    ///
    /// # Safety
    /// The thread must have no reference into the kernel while it uses the result.
    pub unsafe fn new() -> Self {
        Self(PhantomData)
    }

    /// Makes a system call that is intercepted like the program's own.
    pub fn syscall(self, number: usize, first: usize, second: usize, third: usize) -> usize {
        let result;
        // SAFETY: the arguments come from the program.
        unsafe {
            asm!("syscall", inlateout("rax") number => result, in("rdi") first, in("rsi") second,
                in("rdx") third, in("r10") 0usize, lateout("rcx") _, lateout("r11") _);
        }
        result
    }
}

impl std::ops::Deref for Reentry<'_> {
    type Target = Imports;

    fn deref(&self) -> &Imports {
        // SAFETY: a preloaded library stays mapped.
        unsafe { &*adapter::imports() }
    }
}
