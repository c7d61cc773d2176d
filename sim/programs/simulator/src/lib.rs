//! Runs unmodified programs, real servers and external clients in a simulated ZooKeeper ensemble.
//!
//! `zabsim-engine` has the event loop, the built-in servers and clients, and the faults. This crate
//! attaches *hosts* to it, which are simulated machines with real processes, and checks what their
//! programs did. A *plan* describes the ensemble,
//! clients and faults of a run. A run is a function of its plan, its seed and the recorded inputs of
//! any external clients.
//!
//! Each module depends only on those listed below it:
//!
//! | file or directory | contents |
//! | --- | --- |
//! | `exports.rs` | the interface for the other crates |
//! | `run` | one run with hosts or external clients (start reading here) |
//! | `checkpoints` | the cache of the hosts' checkpoints |
//! | `hosts` | the hosts' state, and the driver that connects it to the engine |
//! | `wire.rs` | attaches the wire codec to the engine |
//! | `debugger.rs` | the interface through which `zabsim debug` stops a run |
//! | `origin` | where a run was saved, to replay it in another checkout |
//! | `divergence` | what hosts read and did, to explain a replay that diverges |
//! | `evaluation` | the checks of programs, and the acceptance of their findings |
//! | `stack_text` | reads the stacks that programs print |
//! | `spec` | the description of programs and their secrets |

#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")),
    allow(
        dead_code,
        unused_imports,
        reason = "the support for programs and real servers is unused on other platforms"
    )
)]

mod checkpoints;
pub mod debugger;
pub mod divergence;
mod evaluation;
mod exports;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod hosts;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
#[path = "hosts/unsupported.rs"]
mod hosts;
pub mod origin;
mod run;
pub mod spec;
mod stack_text;

mod wire;

pub use divergence::files::{file_digest, files_below};
pub use exports::*;
pub use origin::bytecode::source as bytecode_source;
pub use run::account::startup::has_failed_at_startup;
pub use run::commands::image_configuration;
pub use run::machine;
pub use zabsim_machine::unsynced_us_max;
