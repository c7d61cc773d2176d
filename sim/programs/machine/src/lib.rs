//! Models of a *host*, the simulated Linux machine of a program or real server.
//!
//! Each model is a state machine. Its caller passes the virtual time with each input, and asks for
//! the results. No model reads a clock, runs a process or depends on the simulator.
//!
//! | module | inputs | results |
//! | --- | --- | --- |
//! | `supervisor` | exits, readiness, timers and faults | starts, signals and kills |
//! | `network` | socket operations and faults | TCP and UDP deliveries |
//! | `disk` | file operations and crashes | the files that a crash leaves |
//!
//! Only the disk performs I/O, because a host's real files are its page cache.

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod disk;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod network;
pub mod supervisor;
mod writeback;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use crate::{
    disk::{Disk, Files, Loss, create_for_host, renumber},
    network::{
        Delivery, Flow, GatewayInput, GatewayOutput, HOSTS_MAX, HostId, Network, is_incoming,
    },
};
pub use writeback::unsynced_us_max;
pub use zabsim_random::{Stream, reseed_streams};
pub use zabsim_types::machine::{FileSystem, Impairment, ProgramEnd, Unsynced};
