//! The released functions that run a plan, with their options and results.

use super::ambient;
use super::live::Live;
use super::plan_type::Plan;
use super::program::ProgramSpec;
use crate::evaluation::apply;
use crate::evaluation::check::{Check, Requirements};
use crate::evaluation::checks::{holders, properties};
use crate::run as engine;
use zabsim_engine::internal::compat::ambient::starting_tree;
use zabsim_engine::internal::compat::inputs::RecordedInputs;
use zabsim_engine::internal::compat::outcome::RunOutcome;
use zabsim_engine::internal::environment::external::ExternalSettings;
use zabsim_engine::internal::environment::program::Program;
use zabsim_engine::internal::run::RunOutcome as EngineOutcome;
use zabsim_engine::internal::run::Runtime;
use zabsim_engine::internal::spec::RequiredHolder;
use zabsim_types::internal::released::{Released, all_to_engine};

/// Options that control how a plan runs and what is kept.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    /// The async runtime for client programs.
    pub runtime: Runtime,
    /// Whether to keep the readable trace. The trace hash is always computed.
    pub keep_trace: bool,
    /// Whether to record the run's diagram.
    pub draw: bool,
}

impl RunOptions {
    pub(super) fn into_engine(self) -> engine::RunOptions {
        engine::RunOptions {
            runtime: self.runtime,
            keep_trace: self.keep_trace,
            record: self.draw,
            context: ambient::context(),
        }
    }
}

/// Runs a plan with a seed. `programs` are assigned to the clients in order, and a client without a
/// program performs only the plan's scripted operations.
///
/// # Panics
/// Panics if [`validate`](crate::validate) rejects the plan, or if there are more programs than
/// clients.
pub fn run(plan: &Plan, seed: u64, programs: Vec<Program>, options: RunOptions) -> RunOutcome {
    engine::run(&plan.to_engine(), seed, programs, options.into_engine()).into()
}

/// Like [`run`](crate::run), but `drive` supplies external clients. When `drive` returns, their
/// connections close, all faults are healed (unless [`Live::heal`] already did so), and the checks
/// execute. [`RunOutcome::inputs`] contains the recorded inputs.
///
/// # Panics
/// Panics under the same conditions as [`run`](crate::run).
pub fn run_live(
    plan: &Plan,
    seed: u64,
    programs: Vec<Program>,
    options: RunOptions,
    settings: ExternalSettings,
    drive: impl FnOnce(&mut Live<'_>) + Send + 'static,
) -> RunOutcome {
    let (plan, options) = (plan.to_engine(), options.into_engine());
    engine::live::run_live(&plan, seed, programs, options, settings, |live| {
        drive(&mut live.into())
    })
    .into()
}

/// Reproduces a run with external clients from its recorded inputs.
///
/// # Panics
/// Panics under the same conditions as [`run`](crate::run).
pub fn run_recorded(
    plan: &Plan,
    seed: u64,
    programs: Vec<Program>,
    options: RunOptions,
    recorded: RecordedInputs,
) -> RunOutcome {
    let (plan, options, inputs) = (
        plan.to_engine(),
        options.into_engine(),
        recorded.to_engine(),
    );
    drop(recorded);
    engine::live::run_recorded(&plan, seed, programs, options, inputs).into()
}

/// Like [`run`](crate::run), but also runs unmodified programs. `held` lists resources that must
/// have a holder after the faults end. The programs keep running for long enough that
/// [`check_required_holders`] can check this.
///
/// # Panics
/// Panics under the same conditions as [`run`](crate::run), or if `validate_programs` fails.
pub fn run_with_programs(
    plan: &Plan,
    seed: u64,
    clients: Vec<Program>,
    options: RunOptions,
    programs: Vec<ProgramSpec>,
    held: &[RequiredHolder],
) -> RunOutcome {
    let (plan, options, programs) = (
        plan.to_engine(),
        options.into_engine(),
        programs.to_engine(),
    );
    let run = engine::programs::ProgramRun {
        programs,
        held,
        aimed: None,
        may_end_early: false,
    };
    engine::programs::run_with_programs(&plan, seed, clients, options, run, None).into()
}

/// Checks that each required resource gets a holder in time after all faults have ended. The
/// required resources are the entries of `held` and the programs' claims that set `within_us`. If a
/// holder is missing, or the run ended too early to tell, a passing verdict changes to a failure.
pub fn check_required_holders(
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
    outcome: &mut RunOutcome,
) {
    apply_check(holders::CHECK, programs, held, outcome);
}

/// Checks the declared properties of `programs`, and the assertions that they reported through an
/// Antithesis SDK. Appends the results to `outcome.report`, so call it only once for each run.
///
/// # Panics
/// Panics if [`validate_programs`](crate::validate_programs) fails for `programs`.
pub fn check_properties(programs: &[ProgramSpec], outcome: &mut RunOutcome) {
    let earlier = outcome.report.violation.clone();
    apply_check(properties::CHECK, programs, &[], outcome);
    outcome.report.as_expected &= outcome.report.violation == earlier;
}

/// Applies a check of the engine, which changes only the report.
fn apply_check(
    check: Check,
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
    released: &mut RunOutcome,
) {
    let mut outcome = EngineOutcome {
        report: released.report.to_engine(),
        history: released.history.clone(),
        options: released.options.clone(),
        log: released.log.clone(),
        trace: None,
        recording: None,
        inputs: released.inputs.to_engine(),
        server_logs: released.server_logs.clone(),
        captured: Default::default(),
        evaluation: None,
        test: Default::default(),
        redaction: Default::default(),
        starting_tree: starting_tree().map(|start| start.tree().clone()),
    };
    let required = Requirements {
        programs: &all_to_engine(programs),
        held,
        ..Requirements::default()
    };
    apply(&[check], &required, &mut outcome, Default::default());
    let as_expected = released.report.as_expected;
    released.report = Released::from_engine(&outcome.report);
    // Callers can set this themselves.
    released.report.as_expected = as_expected;
}
