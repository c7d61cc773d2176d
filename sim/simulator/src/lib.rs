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
//! | `directed` | runs driven by an async test |
//! | `run.rs`, `run` | one run from plan to verdict (start reading here) |
//! | `simulator` | the event loop and its subsystems, such as servers, clients, hosts and faults |
//! | `debugging.rs` | the interface through which `zabsim debug` stops a run |
//! | `divergence` | what hosts read and did, to explain a replay that diverges |
//! | `record` | the trace and its hash, the recording, the committed log and the timeline |
//! | `faults` | fault kinds, triggers, targets, random generation and the damage budget |
//! | `environment` | network, disks, clocks, and server and client processes |
//! | `plan` | the description of a run, with its random faults already generated |

#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")),
    allow(
        dead_code,
        unused_imports,
        reason = "the support for programs and real servers is unused on other platforms"
    )
)]

#[doc(hidden)]
pub mod debugging;
mod directed;
#[doc(hidden)]
pub mod divergence;
mod environment;
mod faults;
pub mod plan;
mod record;
mod run;
mod simulator;

pub use directed::DirectedTest;
pub use directed::raw_connection::RawConnection;
pub use directed::sim::{Sim, Task};
pub use environment::executor::BoxFuture;
pub use environment::external::{
    ConnectionId, ExternalInput, ExternalOutput, ExternalSettings, ProgramEnd, ProgramEvent,
    ProgramOrder, RecordedInputs, ServerView,
};
pub use environment::host_event::{ClaimChange, HostEvent};
pub use environment::program::{Program, ProgramContext, Stopping};
pub use environment::scripted_ops::ScriptedOpWatch;
pub use environment::server_status::ServerStatus;
pub use environment::setup_error::SetupError;
pub use environment::starting_tree::StartingTree;
pub use environment::{panics, real_time as wall};
pub use faults::{
    DISK_OPS, FAULT_KINDS, Invalid, MESSAGES, NOTES, PROFILES, Part, PlanEntry, RANDOM_PREFIX,
    SERVERS_MAX, fault_free_start_us, generate_faults, generate_host_faults,
    generate_program_faults, validate, validate_entries,
};
pub use plan::programs::{
    COPIES_MAX, ClaimSpec, InvalidProgram, InvalidTarget, Lapse, ProgramSpec, RequiredHolder, WHAT,
    validate_host_targets, validate_programs,
};
pub use plan::random::Stream;
pub use plan::seed::{parse_seed, parse_seeds, seed_text, short_seed};
pub use record::recording::{PICTURE, recording_of_saved_run};
pub use record::stored_waits::longest_first;
pub use record::trace::TraceLine;
pub use record::unchecked_locks::unchecked_lock;
pub use record::unclaimed::Unclaimed;
pub use run::catalog::{checks, marks};
pub use run::commands::{ResolvedCommand, ResolvedCommands};
pub use run::fault_origin::faults_begin;
pub use run::live::{Live, run_live, run_recorded};
pub use run::programs::{
    NOT_EXERCISED, check_required_holders, fault_free_period, run_with_programs,
};
pub use run::properties::{PropertyCheck, check_properties};
pub use run::{RunOptions, RunOutcome, Runtime, Trace, run};
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use simulator::hosts::{
    directory::{remove_abandoned_run_directories, remove_own_run_directories},
    zookeeper::find_servers,
};
pub use simulator::{Checkpoints, LAST_READS, put_in_order};

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use zabsim_programs::on_one_cpu;
pub use zabsim_server::{ConnId, Monitor, NodeState, Rules};

/// Checks that real servers can be started on this platform.
///
/// # Errors
/// Always fails, because real servers require x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn find_servers(_: &plan::RealServerSettings) -> Result<(), String> {
    Err("`[server]` requires Linux on x86-64 with glibc".to_string())
}

/// Does nothing, because runs have directories only on x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn remove_own_run_directories() {}

/// Does nothing, because runs have directories only on x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn remove_abandoned_run_directories() {}

/// Only calls `run`, because real processes require x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn on_one_cpu<T>(run: impl FnOnce() -> T) -> T {
    run()
}

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::{
    DirectedTest as Directed, RequiredHolder as HeldInCalm,
    check_required_holders as hold_to_claims, generate_faults as draw_faults,
    generate_program_faults as draw_program_faults, recording_of_saved_run as picture_of_saved,
    unchecked_lock as unjudged_lock,
};
