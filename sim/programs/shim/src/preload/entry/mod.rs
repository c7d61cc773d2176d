//! The entry points through which control passes to the shim: process startup, native signal
//! handlers and the vDSO.

mod backtrace;
pub mod bootstrap;
mod loader;
mod probes;
mod random_device;
pub mod stall;
mod startup;
mod traps;
mod vdso;
