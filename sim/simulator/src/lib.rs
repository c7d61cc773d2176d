//! A deterministic discrete-event simulator for a ZooKeeper ensemble.
//!
//! The simulator owns the network, disks, clocks and processes, injects faults from a plan, and
//! checks the protocol's invariants after every step. A *plan* describes the ensemble, clients and
//! faults of a run. A run is a function of its plan, its seed and the recorded inputs of any
//! external clients.
//!
//! Each module depends only on those listed below it:
//!
//! | file or directory | contents |
//! | --- | --- |
//! | `compat` | the released types and functions, which convert to and from the engine's |
//! | `exports.rs` | the engine's interface for the other crates |
//! | `verification` | decides from variations of a failure whether it is fixed |
//! | `guide` | chooses the runs of a search from the results of earlier ones |
//! | `directed` | runs driven by an async test |
//! | `run.rs`, `run` | one run from plan to verdict (start reading here) |
//! | `simulator` | the event loop and its subsystems, such as servers, clients, hosts and faults |
//! | `debugger.rs` | the interface through which `zabsim debug` stops a run |
//! | `origin` | where a run was saved, to replay it in another checkout |
//! | `divergence` | what hosts read and did, to explain a replay that diverges |
//! | `record` | the trace and its hash, the recording, the committed log and the timeline |
//! | `faults` | fault kinds, triggers, targets, random generation and the damage budget |
//! | `environment` | network, disks, clocks, and server and client processes |
//! | `spec.rs`, `spec` | the description of a run, with its random faults already generated |

#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")),
    allow(
        dead_code,
        unused_imports,
        reason = "the support for programs and real servers is unused on other platforms"
    )
)]

mod compat;
#[doc(hidden)]
pub mod debugger;
mod directed;
#[doc(hidden)]
pub mod divergence;
mod environment;
mod exports;
mod faults;
#[doc(hidden)]
pub mod guide;
#[doc(hidden)]
pub mod origin;
mod record;
mod run;
mod simulator;
mod spec;
#[doc(hidden)]
pub mod verification;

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
}

#[doc(hidden)]
pub use compat::debugging;
pub use compat::functions::{
    fault_free_period, fault_free_start_us, faults_begin, find_servers, generate_faults,
    generate_host_faults, generate_program_faults, recording_of_saved_run, unchecked_lock,
    validate, validate_entries, validate_host_targets, validate_programs,
};
pub use compat::inputs::{ExternalInput, ProgramEvent, RecordedInputs};
pub use compat::live::Live;
pub use compat::plan;
pub use compat::program::ProgramSpec;
pub use compat::run::{
    RunOptions, RunOutcome, check_properties, check_required_holders, run, run_live, run_recorded,
    run_with_programs,
};
pub use internal::{
    BoxFuture, COPIES_MAX, Checkpoints, ClaimChange, ClaimSpec, ConnId, ConnectionId, DISK_OPS,
    DirectedTest, ExternalOutput, ExternalSettings, FAULT_KINDS, HostEvent, Invalid,
    InvalidProgram, InvalidTarget, LAST_READS, Lapse, MESSAGES, Monitor, NOT_EXERCISED, NOTES,
    NodeState, PICTURE, PROFILES, Part, PlanEntry, Program, ProgramContext, ProgramEnd,
    ProgramOrder, PropertyCheck, RANDOM_PREFIX, RawConnection, RequiredHolder, ResolvedCommand,
    ResolvedCommands, Rules, Runtime, SERVERS_MAX, ScriptedOpWatch, ServerStatus, ServerView,
    SetupError, Sim, StartingTree, Stopping, Stream, Task, Trace, TraceLine, Unclaimed, WHAT,
    checks, longest_first, marks, on_one_cpu, panics, parse_seed, parse_seeds, put_in_order,
    remove_abandoned_run_directories, remove_own_run_directories, seed_text, short_seed, wall,
};

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::{
    DirectedTest as Directed, RequiredHolder as HeldInCalm,
    check_required_holders as hold_to_claims, generate_faults as draw_faults,
    generate_program_faults as draw_program_faults, recording_of_saved_run as picture_of_saved,
    unchecked_lock as unjudged_lock,
};
