//! The released functions that validate a plan, generate its faults or examine a run.

use super::ensemble::RealServerSettings;
use super::faults::Fault;
use super::plan_type::Plan;
use super::program::ProgramSpec;
use zabsim_engine::internal::compat::action::Action;
use zabsim_engine::internal::compat::inputs::{ExternalInput, RecordedInputs};

use crate::internal::{
    self as engine, Invalid, InvalidProgram, InvalidTarget, PropertyCheck, RequiredHolder,
    ResolvedCommands, SetupError,
};
use zabsim_types::internal::released::{Released, all_to_engine, expect_exactly};
use zabsim_types::recording::Recording;
use zabsim_types::run::RunReport;
use zabsim_types::{HistoryEvent, Time};

/// Checks that a plan can run, and returns a message for the first error.
pub fn validate(plan: &Plan) -> Result<(), String> {
    plan.check_extensions()?;
    engine::validate(&plan.to_engine())
}

/// Checks that a plan can run, and returns the first error with its location.
pub fn validate_entries(plan: &Plan) -> Result<(), Invalid> {
    engine::validate_entries(&plan.to_engine())
}

/// Checks the programs' host options and their start order.
///
/// # Errors
/// The first problem that was found.
pub fn validate_programs(programs: &[ProgramSpec]) -> Result<(), InvalidProgram> {
    for (index, program) in programs.iter().enumerate() {
        program.decode_host().map_err(|message| InvalidProgram {
            index,
            key: "environment",
            message,
        })?;
    }
    engine::validate_programs(&all_to_engine(programs))
}

/// Checks that the hosts which `action` names exist and are not protected from it.
///
/// # Errors
/// The first problem that was found.
pub fn validate_host_targets(
    action: &Action,
    programs: &[ProgramSpec],
) -> Result<(), InvalidTarget> {
    engine::validate_host_targets(&action.to_engine(), &all_to_engine(programs))
}

/// Returns the time before which no seed of `profile` generates a fault for `plan`, in
/// microseconds.
pub fn fault_free_start_us(profile: &str, plan: &Plan) -> u64 {
    engine::fault_free_start_us(profile, &plan.to_engine())
}

/// Generates the random faults of a plan's servers and simulated clients. The result depends on the
/// seed, the profile, and the plan's ensemble, clients and duration. The faults are valid for the
/// plan, sorted by time and labeled `random-KIND-BURST`.
///
/// # Panics
/// If the profile is not in `PROFILES`, or the plan lasts more than `RANDOM_FAULT_TICKS_MAX`.
pub fn generate_faults(seed: u64, profile: &str, plan: &Plan) -> Vec<Fault> {
    expect_exactly(&engine::generate_faults(seed, profile, &plan.to_engine()))
}

/// Generates all faults for `programs` and for the simulated machines on which they run. The result
/// has the faults of [`generate_program_faults`], plus machine, disk and network faults.
///
/// # Panics
/// Panics under the same conditions as [`generate_faults`].
pub fn generate_host_faults(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[ProgramSpec],
) -> Vec<Fault> {
    let (plan, programs) = (plan.to_engine(), all_to_engine(programs));
    expect_exactly(&engine::generate_host_faults(
        seed,
        profile,
        &plan,
        &engine::ProgramSpec::outlines(&programs),
    ))
}

/// Generates faults for the named unmodified programs. The faults are valid, are sorted by time,
/// and fall in the same bursts as those of [`generate_faults`].
///
/// # Panics
/// Panics under the same conditions as [`generate_faults`].
pub fn generate_program_faults(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[String],
) -> Vec<Fault> {
    expect_exactly(&engine::generate_program_faults(
        seed,
        profile,
        &plan.to_engine(),
        programs,
    ))
}

/// Returns the virtual time at which faults begin in the run of `plan` with `seed`. `inputs` are
/// the run's recorded inputs, and are empty if it has no programs. Returns `None` if the faults
/// waited for programs that never became ready. The result can be later than the end of the run, if
/// the run failed during its warm-up.
pub fn faults_begin(plan: &Plan, seed: u64, inputs: &[(Time, ExternalInput)]) -> Option<Time> {
    let inputs = Vec::from_iter(inputs.iter().map(|(at, input)| (*at, input.to_engine())));
    engine::faults_begin(&plan.to_engine(), seed, &inputs)
}

/// Returns the start and end of the fault-free period that follows the faults of a run with
/// programs, or `None` if the run was stopped before that period could be evaluated.
///
/// A run stops early once every program has exited. No program can claim a resource after that, so
/// the returned period still has its planned length.
pub fn fault_free_period(
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
    inputs: &RecordedInputs,
) -> Option<(Time, Time)> {
    engine::fault_free_period(&all_to_engine(programs), held, &inputs.to_engine())
}

/// Builds a recording of a saved run without executing it, for builds that cannot reproduce the
/// run.
pub fn recording_of_saved_run(report: &RunReport, history: &[HistoryEvent]) -> Recording {
    engine::recording_of_saved_run(&report.to_engine(), history)
}

/// Returns the path of what looks like a contended lock, if the run checked no lock holders. Such a
/// run would pass even if two clients held that lock. Returns `None` if there is no contended path,
/// or if a check examined any holder.
pub fn unchecked_lock(report: &RunReport, history: &[HistoryEvent]) -> Option<String> {
    engine::unchecked_lock(&report.to_engine(), history)
}

/// Checks that the real servers' program and class path exist, and that zabsim supports their
/// settings.
///
/// # Errors
///
/// Returns a message that names what is missing and explains how to fix it.
pub fn find_servers(settings: &RealServerSettings) -> Result<(), String> {
    engine::find_servers(&settings.to_engine())
}

impl PropertyCheck {
    /// Lists the checks of the properties that `programs` declare. The list omits `never_prints`
    /// expectations, because a correct program may print nothing and so give them no lines to
    /// examine.
    pub fn all(programs: &[ProgramSpec]) -> Vec<PropertyCheck> {
        engine::property_checks(&all_to_engine(programs))
    }

    /// Whether this check is missing from `report`, or examined no items (such as output lines or
    /// operations) in that run.
    pub fn is_idle(&self, report: &RunReport) -> bool {
        !report.to_engine().has_examined(self.name())
    }
}

impl ResolvedCommands {
    /// Resolves the commands as the user's shell would.
    ///
    /// # Errors
    /// If an executable or its interpreter is missing or cannot be simulated.
    pub fn resolve(
        programs: &[ProgramSpec],
        servers: Option<&RealServerSettings>,
    ) -> Result<ResolvedCommands, SetupError> {
        let servers = servers.map(Released::to_engine);
        engine::resolve_commands(&all_to_engine(programs), servers.as_ref())
    }

    /// Adds the saved `environment` to each program and to the servers, so that they inherit
    /// nothing from the current shell. Skips any of them that already sets `PATH`, because such a
    /// process inherits nothing anyway.
    pub fn pin(&self, programs: &mut [ProgramSpec], servers: Option<&mut RealServerSettings>) {
        let mut pinned = all_to_engine(programs);
        let mut pinned_servers = servers.as_deref().map(Released::to_engine);
        engine::pin_commands(self, &mut pinned, pinned_servers.as_mut());
        programs.clone_from_slice(&Vec::from_engine(&pinned));
        if let Some((servers, pinned)) = servers.zip(pinned_servers) {
            servers.environment = pinned.environment;
        }
    }
}
