//! Connects the shim to a program that has its own dynamic linker and C library, as in an image.
//!
//! That linker cannot load the shim, which needs the machine's glibc. It preloads the *adapter*
//! (`build/adapter.rs`), a library without dependencies. The adapter passes the program's symbols
//! to the shim, and exports the shim's symbols to the program.
#![allow(unsafe_code, reason = "the adapter passes an address")]

use super::imports::{Imports, OWN};
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};

/// The path at which programs see the adapter.
pub const PATH: &str = "/dev/zabsim.so";

pub const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/adapter.so"));

/// The adapter's imports, or null if this process has no adapter.
static ADAPTED: AtomicPtr<Imports> = AtomicPtr::new(std::ptr::null_mut());

/// Dereferences to the symbols of the running process.
pub struct Api;
pub const API: Api = Api;

impl std::ops::Deref for Api {
    type Target = Imports;

    fn deref(&self) -> &Imports {
        // SAFETY: a preloaded library stays mapped.
        unsafe { ADAPTED.load(Relaxed).as_ref() }.unwrap_or(&OWN)
    }
}

/// Uses the adapter's imports at this address from now on.
pub fn connect(imports: usize) {
    ADAPTED.store(imports as *mut Imports, Relaxed);
}

pub fn is_connected() -> bool {
    !ADAPTED.load(Relaxed).is_null()
}
