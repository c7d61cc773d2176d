//! Overrides libstdc++'s `std::random_device`, which prefers `rdseed` to the kernel's generator.
#![allow(unsafe_code, reason = "exports a symbol")]

use crate::abi::nr;
use crate::preload::sys::arch;

// SAFETY: the signature matches `unsigned int std::random_device::_M_getval()`.
#[cfg_attr(preloaded, unsafe(export_name = "_ZNSt13random_device9_M_getvalEv"))]
pub extern "C" fn next_value(_device: usize) -> u32 {
    let mut value = 0u32;
    arch::intercepted_syscall(nr::getrandom, &raw mut value as usize, 4, 0);
    value
}
