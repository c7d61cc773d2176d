//! The released functions that run a plan, with their options and results.

use super::action::Action;
use super::ambient;
use super::inputs::RecordedInputs;
use super::live::Live;
use super::plan_type::Plan;
use super::program::ProgramSpec;
use crate::directed::sim::Sim;
use crate::directed::{DirectedTest, TestCode, run_test};
use crate::environment::external::ExternalSettings;
use crate::environment::program::Program;
use crate::run::{self as engine, Runtime, Trace};
use crate::spec::programs::RequiredHolder;
use std::collections::BTreeMap;
use std::time::Duration;
use zabsim_model::{CommittedLog, Options};
use zabsim_types::HistoryEvent;
use zabsim_types::internal::released::{Released, all_to_engine};
use zabsim_types::recording::Recording;
use zabsim_types::run::RunReport;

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
    fn into_engine(self) -> engine::RunOptions {
        engine::RunOptions {
            runtime: self.runtime,
            keep_trace: self.keep_trace,
            record: self.draw,
            context: ambient::context(),
        }
    }
}

/// The results of a run.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// The report, including the verdict.
    pub report: RunReport,
    /// The history of client-visible events.
    #[doc(hidden)]
    pub history: Vec<HistoryEvent>,
    /// The options of the history checks, which describe the servers and the end of the run.
    #[doc(hidden)]
    pub options: Options,
    /// The committed log against which the history was checked. `None` if there was no such check,
    /// as after a panic or the use of a raw connection.
    #[doc(hidden)]
    pub log: Option<CommittedLog>,
    /// The trace, or `None` unless `keep_trace` was set.
    #[doc(hidden)]
    pub trace: Option<Trace>,
    /// The run's diagram, or `None` unless `draw` was set.
    #[doc(hidden)]
    pub picture: Option<Recording>,
    /// The inputs of external clients, from which the run can be replayed. `None` if the run did
    /// not accept external clients.
    #[doc(hidden)]
    pub inputs: Option<RecordedInputs>,
    /// The output of real servers, keyed by file name, such as `s1.log`.
    pub server_logs: BTreeMap<String, Vec<u8>>,
}

/// Also passes the captured data to the enclosing `Capture::during`.
impl From<engine::RunOutcome> for RunOutcome {
    fn from(mut outcome: engine::RunOutcome) -> RunOutcome {
        ambient::deliver(std::mem::take(&mut outcome.captured));
        RunOutcome {
            report: Released::from_engine(&outcome.report),
            history: outcome.history,
            options: outcome.options,
            log: outcome.log,
            trace: outcome.trace,
            picture: outcome.recording,
            inputs: Released::from_engine(&outcome.inputs),
            server_logs: outcome.server_logs,
        }
    }
}

impl RunOutcome {
    /// Applies a check of the engine, which changes only the report.
    fn check(&mut self, check: impl FnOnce(&mut engine::RunOutcome)) {
        let mut outcome = engine::RunOutcome {
            report: self.report.to_engine(),
            history: self.history.clone(),
            options: self.options.clone(),
            log: self.log.clone(),
            trace: None,
            recording: None,
            inputs: self.inputs.to_engine(),
            server_logs: self.server_logs.clone(),
            captured: Default::default(),
            circumstances: Default::default(),
            test: Default::default(),
            redaction: Default::default(),
            starting_tree: ambient::starting_tree().map(|start| start.tree().clone()),
        };
        check(&mut outcome);
        self.report = Released::from_engine(&outcome.report);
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
    engine::programs::run_with_programs(&plan, seed, clients, options, run).into()
}

/// Checks that each required resource gets a holder in time after all faults have ended. The
/// required resources are the entries of `held` and the programs' claims that set `within_us`. If a
/// holder is missing, or the run ended too early to tell, a passing verdict changes to a failure.
pub fn check_required_holders(
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
    outcome: &mut RunOutcome,
) {
    let programs = all_to_engine(programs);
    outcome.check(|outcome| engine::programs::check_required_holders(&programs, held, outcome));
}

/// Checks the declared properties of `programs`, and the assertions that they reported through an
/// Antithesis SDK. Appends the results to `outcome.report`, so call it only once for each run.
///
/// # Panics
/// Panics if [`validate_programs`](crate::validate_programs) fails for `programs`.
pub fn check_properties(programs: &[ProgramSpec], outcome: &mut RunOutcome) {
    let programs = all_to_engine(programs);
    outcome.check(|outcome| engine::properties::check_properties(&programs, outcome));
}

impl DirectedTest {
    /// Returns the default plan for a test with `voters` servers. Snapshots are frequent enough for
    /// a short test to cause them, and clients are created on demand.
    pub fn plan(voters: u8) -> Plan {
        Plan::from_engine(&crate::spec::Plan::for_test(voters))
    }

    /// Runs the test to its verdict. If `draw` is set, the outcome includes the data for rendering
    /// the run's diagram.
    ///
    /// # Panics
    /// Panics if [`validate`](crate::validate) rejects the plan.
    pub fn run(self, plan: &Plan, seed: u64, draw: bool) -> RunOutcome {
        let options = RunOptions {
            draw,
            ..RunOptions::default()
        };
        run_test(
            TestCode::Created(self),
            &plan.to_engine(),
            seed,
            None,
            options.into_engine(),
        )
        .into()
    }
}

impl Sim {
    /// Injects any fault that a [`plan`](crate::plan) can contain. `lasts` is its duration, if it
    /// has one. Returns a description of its effect, or `None` if it had no target.
    #[track_caller]
    pub fn fault(
        &self,
        action: Action,
        lasts: Option<Duration>,
    ) -> impl Future<Output = Option<String>> {
        self.inject(
            action.to_engine(),
            lasts,
            Some(std::panic::Location::caller()),
        )
    }
}
