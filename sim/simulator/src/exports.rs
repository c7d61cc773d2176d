//! The engine's items that zabsim's other crates use, through `internal`.

/// The description of a run.
pub mod spec {
    pub use crate::spec::*;
}

pub use crate::directed::error::{Error as TestError, Result as TestResult};
pub use crate::directed::extension::{
    check_at_end, current_process_name, inject_action, inject_numbered,
};
pub use crate::directed::process::ProcessHandle;
pub use crate::directed::raw_connection::RawConnection;
pub use crate::directed::rng::SimRng;
pub use crate::directed::sim::Sim;
pub use crate::directed::task::Task;
pub use crate::directed::{DirectedTest, LocalBody, ProcessFaults, TestCode, run_test};
pub use crate::environment::executor::{BoxFuture, is_inside_runtime};
pub use crate::environment::external::{
    ConnectionId, ExternalInput, ExternalOutput, ExternalSettings, ProgramEnd, ProgramEvent,
    ProgramOrder, RecordedInputs, ServerView,
};
pub use crate::environment::host_event::{ClaimChange, HostEvent};
pub use crate::environment::program::{Program, ProgramContext, Stopping};
pub use crate::environment::release::Release;
pub use crate::environment::scripted_ops::ScriptedOpWatch;
pub use crate::environment::server_status::ServerStatus;
pub use crate::environment::setup_error::SetupError;
pub use crate::environment::starting_tree::StartingTree;
pub use crate::environment::{panics, real_time as wall};
pub use crate::faults::aimed::{AIMED_KINDS, check_site};
pub use crate::faults::{
    DISK_OPS, FAULT_KINDS, Invalid, MESSAGES, NOTES, PROFILES, Part, PlanEntry, SERVERS_MAX,
    fault_free_start_us, generate_faults, generate_host_faults, generate_program_faults, validate,
    validate_entries,
};
pub use crate::record::circumstances::RunCircumstances;
pub use crate::record::downtime::add_application_downtime;
pub use crate::record::recording::{PICTURE, recording_of_saved_run};
pub use crate::record::stored_waits::longest_first;
pub use crate::record::test_record::{TestCheck, TestFinding, TestRecord};
pub use crate::record::trace::TraceLine;
pub use crate::record::unchecked_locks::{declares_claims, unchecked_lock};
pub use crate::record::unclaimed::Unclaimed;
pub use crate::run::account;
pub use crate::run::catalog::{checks, marks};
pub use crate::run::commands::{ResolvedCommand, ResolvedCommands, pin_commands, resolve_commands};
pub use crate::run::context::RunContext;
pub use crate::run::fault_origin::faults_begin;
pub use crate::run::live::{Live, run_live, run_recorded};
pub use crate::run::programs::{
    NOT_EXERCISED, ProgramRun, check_required_holders, fault_free_period, run_with_programs,
};
pub use crate::run::properties::{PropertyCheck, check_properties, property_checks};
pub use crate::run::recovery;
pub use crate::run::{RunOptions, RunOutcome, Runtime, Trace, run};
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use crate::simulator::hosts::{
    directory::{remove_abandoned_run_directories, remove_own_run_directories},
    zookeeper::find_servers,
};
pub use crate::simulator::{Checkpoints, LAST_READS, put_in_order};
pub use crate::spec::limits::opportunity::Opportunity;
pub use crate::spec::programs::readable_line;
pub use crate::spec::programs::{
    COPIES_MAX, ClaimSpec, InvalidProgram, InvalidTarget, Lapse, ProgramSpec, RequiredHolder, WHAT,
    validate_fault_hosts, validate_host_targets, validate_programs,
};
pub use crate::spec::seed::{parse_seed, parse_seeds, seed_text, short_seed};
pub use crate::{debugger, divergence, guide, origin, verification};
pub use zabsim_machine::internal::Stream;
pub use zabsim_types::internal::RANDOM_PREFIX;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use zabsim_programs::on_one_cpu;
pub use zabsim_server::{ConnId, Monitor, NodeState, Rules};

/// Checks that real servers can be started on this platform.
///
/// # Errors
/// Always fails, because real servers require x86-64 Linux with glibc.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn find_servers(_: &spec::RealServerSettings) -> Result<(), String> {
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
