//! The ways in which control passes from a program to the shim.

mod bootstrap;
mod loader;
#[cfg(preloaded)]
mod random_device;
pub mod stall;
mod startup;
mod traps;
mod vdso;
