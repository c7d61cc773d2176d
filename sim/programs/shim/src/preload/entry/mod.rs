//! The entry points through which control passes to the shim: process startup, native signal
//! handlers and the vDSO.

mod backtrace;
mod bootstrap;
mod calls;
mod kubelet;
mod launcher;
mod loader;
mod probe_requests;
mod probes;
mod random_device;
mod stall;
mod standbys;
mod startup;
mod traps;
mod vdso;
