//! Connects the shim to a program that has its own dynamic linker and C library, as in an image.
//!
//! That linker cannot load the shim, which needs the machine's glibc. It preloads the *adapter*
//! (`build/adapter.rs`), a library without dependencies. The adapter passes the program's symbols
//! to the shim, and exports the shim's symbols to the program.

use super::imports::{Imports, OWN};
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};

/// The path at which programs see the adapter.
pub const PATH: &str = "/dev/zabsim.so";

pub const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/adapter.so"));

/// The adapter's imports, or null if this process has no adapter.
static ADAPTED: AtomicPtr<Imports> = AtomicPtr::new(std::ptr::null_mut());

/// Returns the address of the running process's symbols.
pub(super) fn imports() -> *const Imports {
    let adapted = ADAPTED.load(Relaxed);
    if adapted.is_null() {
        &raw const OWN
    } else {
        adapted
    }
}

/// Uses the adapter's imports at this address from now on.
pub fn connect(imports: usize) {
    ADAPTED.store(imports as *mut Imports, Relaxed);
}

pub fn is_connected() -> bool {
    !ADAPTED.load(Relaxed).is_null()
}
