//! Overrides libstdc++'s `std::random_device`, which prefers `rdseed` to the kernel's generator.
#![allow(unsafe_code, reason = "exports a symbol")]

use crate::abi::nr;
use crate::preload::sys::reentry::Reentry;

// SAFETY: the signature matches `unsigned int std::random_device::_M_getval()`.
#[cfg_attr(preloaded, unsafe(export_name = "_ZNSt13random_device9_M_getvalEv"))]
pub unsafe extern "C" fn next_value(_device: usize) -> u32 {
    let mut value = 0u32;
    // SAFETY: the caller is the program.
    unsafe { Reentry::new() }.syscall(nr::getrandom, &raw mut value as usize, 4, 0);
    value
}
