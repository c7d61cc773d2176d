//! The items of this crate and of the engine that other crates use.

pub use crate::evaluation::behavior::SourceLines;
pub use crate::evaluation::check::Requirements;
pub use crate::evaluation::checks::holders::fault_free_period;
pub use crate::evaluation::circumstances::RunCircumstances;
pub use crate::evaluation::final_state::Examiner;
pub use crate::evaluation::remove_accepted;
pub use crate::evaluation::unclaimed::Unclaimed;
pub use crate::run::conclusion::conclude;
pub use crate::run::extra_runs::ExtraRuns;
pub use crate::spec::programs::declares_claims;
pub use crate::stack_text::{Printed, read_stacks};
pub use zabsim_engine::directed::process::ProcessHandle;
pub use zabsim_engine::directed::raw_connection::RawConnection;
pub use zabsim_engine::directed::rng::SimRng;
pub use zabsim_engine::directed::sim::Sim;
pub use zabsim_engine::directed::task::Task;
pub use zabsim_engine::environment::executor::{BoxFuture, is_inside_runtime};
pub use zabsim_engine::environment::external::{
    ConnectionId, CopyEvent, ExternalInput, ExternalOutput, ExternalSettings, Injected, ProgramEnd,
    ProgramEvent, ProgramOrder, RecordedInputs, ServerView,
};
pub use zabsim_engine::environment::host_event::{ClaimChange, HostEvent};
pub use zabsim_engine::environment::program::{Program, ProgramContext, Stopping};
pub use zabsim_engine::environment::scripted_ops::ScriptedOpWatch;
pub use zabsim_engine::environment::server_status::ServerStatus;
pub use zabsim_engine::environment::starting_tree::StartingTree;
pub use zabsim_engine::environment::{panics, real_time as wall};
pub use zabsim_engine::faults::aimed::{AIMED_KINDS, check_site, file_of_site};
pub use zabsim_engine::faults::{
    DISK_OPS, FAULT_KINDS, Invalid, MESSAGES, NOTES, PROFILES, Part, PlanEntry, SERVERS_MAX,
    fault_free_start_us, generate_faults, generate_host_faults, generate_program_faults, validate,
    validate_entries,
};
pub use zabsim_engine::record::recording::{PICTURE, recording_of_saved_run};
pub use zabsim_engine::record::redaction::{Redaction, Tokens};
pub use zabsim_engine::record::test_record::TestRecord;
pub use zabsim_engine::record::trace::TraceLine;
pub use zabsim_engine::record::unchecked_locks::unchecked_lock;
pub use zabsim_engine::record::vacancy::first_vacancy;
pub use zabsim_types::release::Release;
/// What a set of runs exercised.
pub mod account {
    pub use crate::run::account::*;
    pub use zabsim_engine::account::*;
}
pub use crate::checkpoints::Checkpoints;
pub use crate::evaluation::checks::properties::{PropertyCheck, property_checks};
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use crate::hosts::directory::{remove_abandoned_run_directories, remove_own_run_directories};
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use crate::hosts::zookeeper::{find_servers, server_releases};
pub use crate::run::catalog::checks;
pub use crate::run::commands::{ResolvedCommand, ResolvedCommands, pin_commands, resolve_commands};
pub use crate::run::context::RunContext;
pub use crate::run::fault_origin::faults_begin;
pub use crate::run::host_sources::{HostFile, HostView};
pub use crate::run::live::{Live, run_live, run_recorded};
pub use crate::run::programs::ProgramRun;
pub use crate::run::{RunOptions, recovery, run, run_test};
pub use crate::spec::programs::{
    COPIES_MAX, ClaimSpec, InvalidProgram, InvalidTarget, ProgramSpec, WHAT, validate_fault_hosts,
    validate_host_targets, validate_programs,
};
pub use zabsim_engine::directed::DirectedTest;
pub use zabsim_engine::run::catalog::marks;
pub use zabsim_engine::run::{NOT_EXERCISED, RunOutcome, Runtime, Trace};
pub use zabsim_engine::simulator::{LAST_READS, put_in_order};
pub use zabsim_engine::spec::limits::opportunity::Opportunity;
pub use zabsim_engine::spec::lines::readable_line;
pub use zabsim_engine::spec::seed::{parse_seed, parse_seeds, seed_text, short_seed};
pub use zabsim_engine::spec::{Lapse, ProgramOutline, RequiredHolder};
pub use zabsim_engine::{guide, verification};
pub use zabsim_machine::Stream;
pub use zabsim_types::RANDOM_PREFIX;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use zabsim_programs::on_one_cpu;
pub use zabsim_server::{ConnId, Monitor, NodeState, Rules};

/// Checks that real servers can be started on this platform.
///
/// # Errors
/// Returns no release, because real servers require x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn server_releases(_: &crate::spec::RealServerSettings) -> Vec<Option<Release>> {
    Vec::new()
}

/// Always fails, because real servers require x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn find_servers(_: &crate::spec::RealServerSettings) -> Result<(), zabsim_types::Error> {
    Err("`[server]` requires Linux on x86-64 with glibc".into())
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
