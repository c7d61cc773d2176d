//! Runs unmodified programs, real servers and external clients in a simulated ZooKeeper ensemble.
//!
//! `zabsim-engine` has the event loop, the built-in servers and clients, and the faults. This crate
//! attaches *hosts* to it, which are simulated machines with real processes, and checks what their
//! programs did. It also has the released API for running a plan. A *plan* describes the ensemble,
//! clients and faults of a run. A run is a function of its plan, its seed and the recorded inputs of
//! any external clients.
//!
//! Each module depends only on those listed below it:
//!
//! | file or directory | contents |
//! | --- | --- |
//! | `compat` | the released types and functions, which convert to and from the engine's |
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
mod compat;
#[doc(hidden)]
pub mod debugger;
#[doc(hidden)]
pub mod divergence;
mod evaluation;
mod exports;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod hosts;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
#[path = "hosts/unsupported.rs"]
mod hosts;
#[doc(hidden)]
pub mod origin;
mod run;
mod spec;
mod stack_text;

mod wire;

/// The interface for zabsim's other crates. Any release can change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::compat::ambient;
    pub use crate::compat::debugging::stopped_run_to_engine;
    pub use crate::divergence::files::{file_digest, files_below};
    pub use crate::exports::*;
    pub use crate::origin::bytecode::source as bytecode_source;
    pub use crate::run::account::startup::has_failed_at_startup;
    pub use crate::run::commands::image_configuration;
    pub use crate::run::machine;
    pub use zabsim_machine::internal::unsynced_us_max;
}

pub use compat::directed::DirectedTest;
pub use compat::functions::{
    fault_free_period, fault_free_start_us, faults_begin, find_servers, generate_faults,
    generate_host_faults, generate_program_faults, recording_of_saved_run, unchecked_lock,
    validate, validate_entries, validate_host_targets, validate_programs,
};
pub use compat::live::Live;
pub use compat::plan;
pub use compat::program::ProgramSpec;
pub use compat::run::{
    RunOptions, check_properties, check_required_holders, run, run_live, run_recorded,
    run_with_programs,
};
#[doc(hidden)]
pub use compat::{debugging, verification};
pub use internal::{
    BoxFuture, COPIES_MAX, Checkpoints, ClaimChange, ClaimSpec, ConnId, ConnectionId, DISK_OPS,
    ExternalOutput, ExternalSettings, FAULT_KINDS, HostEvent, Invalid, InvalidProgram,
    InvalidTarget, LAST_READS, Lapse, MESSAGES, Monitor, NOT_EXERCISED, NOTES, NodeState, PICTURE,
    PROFILES, Part, PlanEntry, Program, ProgramContext, ProgramEnd, ProgramOrder, PropertyCheck,
    RANDOM_PREFIX, RawConnection, RequiredHolder, ResolvedCommand, ResolvedCommands, Rules,
    Runtime, SERVERS_MAX, ScriptedOpWatch, ServerStatus, ServerView, SetupError, Sim, StartingTree,
    Stopping, Stream, Task, Trace, TraceLine, Unclaimed, WHAT, checks, longest_first, marks,
    on_one_cpu, panics, parse_seed, parse_seeds, put_in_order, remove_abandoned_run_directories,
    remove_own_run_directories, seed_text, short_seed, wall,
};
pub use zabsim_engine::internal::compat::inputs::{ExternalInput, ProgramEvent, RecordedInputs};
pub use zabsim_engine::internal::compat::outcome::RunOutcome;
#[doc(hidden)]
pub use zabsim_engine::internal::guide;

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::{
    DirectedTest as Directed, RequiredHolder as HeldInCalm,
    check_required_holders as hold_to_claims, generate_faults as draw_faults,
    generate_program_faults as draw_program_faults, recording_of_saved_run as picture_of_saved,
    unchecked_lock as unjudged_lock,
};
