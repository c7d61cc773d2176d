//! Runs a plan from start to verdict. A run has these phases:
//!
//! 1. In the safety phase, the workload runs under faults.
//! 2. The *heal* ends all faults.
//! 3. In the liveness phase, a leader must be established and every connected client must finish or
//!    get its next response, within 60 ticks plus the longest election backoff. Unusually
//!    long timeouts extend that deadline.
//! 4. The servers converge, and the end-of-run checks execute.
//!
//! A run that gets stuck reports what each process is waiting for.
//!
//! Each run has its own OS thread. The madsim async runtime seeds the `HashMap` keys only once per
//! thread, so a reused thread would keep the keys of an earlier run.

mod acceptance;
pub mod account;
pub(crate) mod catalog;
mod certain_failure;
pub(crate) mod commands;
pub(crate) mod context;
mod custom_schemes;
pub(crate) mod fault_origin;
mod history_checks;
mod inspect;
pub(crate) mod live;
mod log_search;
mod lost_ensembles;
pub mod machine;
mod preloading;
pub(crate) mod programs;
pub(crate) mod properties;
pub mod recovery;
mod report;
mod start_date_hint;
mod verdict;

#[cfg(feature = "madsim")]
use crate::environment::executor::Madsim;
use crate::environment::executor::{Bare, Executor};
use crate::environment::external::{ExternalSettings, RecordedInputs};
use crate::environment::panics;
use crate::environment::program::Program;
use crate::environment::real_time;
use crate::environment::server_process::Software;
use crate::environment::software::{BuiltInSoftware, PlaceholderSoftware};
use crate::record::circumstances::RunCircumstances;
use crate::record::redaction::Redaction;
use crate::record::test_record::TestRecord;
use crate::record::trace::TraceLine;
use crate::simulator::{Branches, Ending, NOTIFY_TICKS_MAX, Simulator, TURN_US_MAX, violation_of};
use crate::spec::limits::Captured;
use crate::spec::settings::LIMIT_TICKS_MAX;
use crate::spec::{Ensemble, Plan};
use context::RunContext;
use report::conclude;
use std::collections::BTreeMap;
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use zabsim_model::{CommittedLog, InitialTree, Options};
use zabsim_types::diagnosis;
use zabsim_types::internal::run::RunReport;
use zabsim_types::recording::Recording;
use zabsim_types::{HistoryEvent, Time};

/// The async runtime for client programs. The trace is the same on each.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Runtime {
    /// madsim, with one node per client. It also simulates `Instant`, randomness and hash keys. It
    /// is the default with the `madsim` feature, which `zabsim` enables under `--cfg madsim`.
    #[cfg(feature = "madsim")]
    #[default]
    Madsim,
    /// zabsim's minimal built-in executor.
    #[cfg_attr(not(feature = "madsim"), default)]
    Bare,
}

/// Options that control how a plan runs and what is kept.
#[derive(Default)]
pub struct RunOptions {
    /// The async runtime for client programs.
    pub runtime: Runtime,
    /// Whether to keep the readable trace. The trace hash is always computed.
    pub keep_trace: bool,
    /// Whether to record the run's diagram.
    pub record: bool,
    /// The resources of this execution.
    pub context: RunContext,
}

impl RunOptions {
    /// Returns the same options without the debugger and the checkpoints, which serve one execution.
    fn for_another_execution(&self) -> RunOptions {
        let context = RunContext {
            capture: self.context.capture.clone(),
            debugger: None,
            starting_tree: self.context.starting_tree.clone(),
            secrets: self.context.secrets.clone(),
            machine_problem: self.context.machine_problem.clone(),
            accepted: self.context.accepted.clone(),
            checkpoints: None,
            start_images: self.context.start_images(),
        };
        RunOptions { context, ..*self }
    }
}

/// The results of a run.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// The report, including the verdict.
    pub report: RunReport,
    /// The history of client-visible events.
    pub history: Vec<HistoryEvent>,
    /// The options of the history checks, which describe the servers and the end of the run.
    pub options: Options,
    /// The committed log against which the history was checked. `None` if there was no such check,
    /// as after a panic or the use of a raw connection.
    pub log: Option<CommittedLog>,
    /// The trace, or `None` unless `keep_trace` was set.
    pub trace: Option<Trace>,
    /// The run's diagram, or `None` unless `record` was set.
    pub recording: Option<Recording>,
    /// The inputs of external clients, from which the run can be replayed. `None` if the run did
    /// not accept external clients.
    pub inputs: Option<RecordedInputs>,
    /// The output of real servers, keyed by file name, such as `s1.log`.
    pub server_logs: BTreeMap<String, Vec<u8>>,
    /// The data that the context's capture left out or collected.
    pub captured: Captured,
    /// The tree that precedes `log`. `None` if the servers started empty. Servers that lose all
    /// their data start from this tree again.
    pub starting_tree: Option<Arc<InitialTree>>,
    /// The events from which the circumstances of a violation are derived.
    pub circumstances: RunCircumstances,
    /// The facts about a test's faults and processes.
    pub test: TestRecord,
    /// The secrets that were removed from `inputs`.
    pub(crate) redaction: Redaction,
}

/// The simulator's events in readable form. `Display` prints one per line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trace {
    /// The events in execution order.
    pub lines: Vec<TraceLine>,
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Runs a plan with a seed. `programs` are assigned to the clients in order, and a client without a
/// program performs only the plan's scripted operations.
///
/// # Panics
/// Panics if [`validate`](crate::validate) rejects the plan, or if there are more programs than
/// clients.
pub fn run(plan: &Plan, seed: u64, programs: Vec<Program>, options: RunOptions) -> RunOutcome {
    assert_clients_for(plan, &programs);
    simulate(
        plan,
        seed,
        options,
        Box::new(move |simulator| {
            simulator.start(programs);
            run_phases(simulator)
        }),
    )
}

/// The external clients of a run.
pub(crate) struct ExternalClients {
    pub(crate) settings: ExternalSettings,
    /// Whether the clients belong to unmodified programs, which the run executes or replays.
    pub(crate) has_programs: bool,
}

/// Like [`run`], but `drive` supplies external clients and determines the length of the safety
/// phase.
pub(crate) fn simulate_live(
    plan: &Plan,
    seed: u64,
    programs: Vec<Program>,
    options: RunOptions,
    external: ExternalClients,
    drive: impl FnOnce(&mut Simulator) + Send + 'static,
) -> RunOutcome {
    assert_clients_for(plan, &programs);
    let mut plan = plan.clone();
    if let Some(configuration) = &external.settings.first_configuration {
        plan.ensemble.rules.first_configuration = Some(configuration.clone());
    }
    simulate_with(
        &plan,
        seed,
        options,
        external.has_programs,
        Box::new(move |simulator| {
            simulator.allow_external(external.settings);
            simulator.start(programs);
            drive(simulator);
            simulator.close_all_external();
            finish(simulator)
        }),
    )
}

fn assert_clients_for(plan: &Plan, programs: &[Program]) {
    assert!(
        programs.len() <= plan.clients as usize,
        "{} programs for {} clients",
        programs.len(),
        plan.clients
    );
}

/// A function that drives a simulation to its end.
type Driver<'a> = Box<dyn FnOnce(&mut Simulator) -> Ending + Send + 'a>;

/// Creates a simulation on its own thread, drives it with `driver`, and runs the final checks.
pub(crate) fn simulate(
    plan: &Plan,
    seed: u64,
    options: RunOptions,
    driver: Driver<'_>,
) -> RunOutcome {
    simulate_with(plan, seed, options, false, driver)
}

/// Like [`simulate`]. `has_programs` specifies whether `driver` adds or replays unmodified
/// programs.
fn simulate_with(
    plan: &Plan,
    seed: u64,
    options: RunOptions,
    has_programs: bool,
    driver: Driver<'_>,
) -> RunOutcome {
    if let Err(problem) = crate::faults::validate(plan) {
        panic!("invalid plan '{}': {problem}", plan.name);
    }
    let start_images = options.context.start_images();
    let RunContext {
        capture,
        debugger,
        starting_tree,
        secrets,
        machine_problem,
        accepted,
        checkpoints,
        start_images: _,
    } = options.context;
    let (mut plan, capture) = (plan.clone(), capture.for_new_run());
    let branching = std::mem::take(&mut plan.branching).for_seed(seed);
    let mut branches = Branches::new(&branching, seed, has_programs);
    branches.start_images = start_images;
    let has_processes = has_programs || plan.ensemble.real_servers.is_some();
    if let Some(checkpoints) = checkpoints.as_ref().filter(|_| has_processes) {
        let (execution, checkpoint_use) = checkpoints.begin(&plan, &branching, seed);
        branches.use_cache(execution, checkpoint_use);
    }
    if let Some(start) = &starting_tree {
        let ensemble = &mut plan.ensemble;
        assert!(ensemble.real_servers.is_none(), "real servers start empty");
        ensemble.first_epoch = ensemble.first_epoch.max(start.tree().zxid().epoch() + 1);
    }
    let outcome = on_new_thread(move || {
        let started = real_time::now();
        let software = software(&plan.ensemble);
        let mut simulator = Simulator::new(
            plan,
            branches.first_seed(),
            software,
            executor(options.runtime),
            options.keep_trace,
        );
        simulator.set_branches(branches);
        simulator.recorder.redaction = secrets.map(Redaction::new).unwrap_or_default();
        if let Some(start) = starting_tree {
            simulator.start_from(start);
        }
        if let Some(problem) = machine_problem {
            machine::report_problem(&problem);
            simulator.control.halt_at_limitation("the run", &problem);
        } else {
            // The closure executes a training run. The classes that it loads form the JVM's class data
            // sharing archive, which makes servers start faster.
            simulator.add_real_servers(|plan, program| {
                run(plan, 1, vec![program], RunOptions::default());
            });
        }
        simulator.control.set_debugger(debugger.map(Box::new));
        simulator
            .recorder
            .set_capture(capture.clone(), options.record);
        let ending = catch_panic(&mut simulator, driver);
        let mut outcome = conclude(simulator, ending, accepted, started);
        outcome.captured = capture.update(std::mem::take);
        (outcome.redaction).apply_to_actions(&mut outcome.captured.host_activity);
        outcome
    });
    if let Some(problem) = machine::problem_of(&outcome.report) {
        machine::report_problem(problem);
        // A checkpoint would repeat the problem's effects in later runs.
        checkpoints.iter().for_each(|it| it.clear());
    }
    outcome
}

/// Returns the software to run on the ensemble's servers.
fn software(ensemble: &Ensemble) -> Box<dyn Software> {
    match ensemble.real_servers {
        Some(_) => Box::new(PlaceholderSoftware),
        None => Box::new(BuiltInSoftware),
    }
}

/// Calls `f` on a fresh thread.
fn on_new_thread<T: Send>(f: impl FnOnce() -> T + Send) -> T {
    let result = std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("zabsim run".to_string());
        let thread = thread.spawn_scoped(scope, f);
        thread.expect("the run's thread can be spawned").join()
    });
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Creates the executor for a runtime.
pub(crate) fn executor(runtime: Runtime) -> Box<dyn Executor> {
    match runtime {
        #[cfg(feature = "madsim")]
        Runtime::Madsim => Box::new(Madsim::new()),
        Runtime::Bare => Box::new(Bare::default()),
    }
}

/// Calls `driver` and converts a panic into `Ending::Panicked`.
fn catch_panic(simulator: &mut Simulator, driver: impl FnOnce(&mut Simulator) -> Ending) -> Ending {
    let caught = panics::caught(AssertUnwindSafe(|| driver(simulator)));
    let panicked = |message: String| diagnosis!("panicked", "{message}").with_error(&message);
    caught.unwrap_or_else(|message| Ending::Panicked(panicked(message)))
}

/// Runs the safety phase for its planned duration, and then the remaining phases.
fn run_phases(simulator: &mut Simulator) -> Ending {
    simulator.run_until(simulator.clients_start().plus(simulator.plan.safety_us));
    while let turns @ 1.. = simulator.pending_turns() {
        let deadline = simulator.now.plus(TURN_US_MAX);
        if !run_while(simulator, deadline, 1_000_000, |it| {
            it.pending_turns() == turns
        }) {
            break;
        }
    }
    finish(simulator)
}

/// Runs the phases that follow the safety phase, and returns how the run ended.
pub(crate) fn finish(simulator: &mut Simulator) -> Ending {
    if let Some(ending) = simulator.control.early_ending() {
        return ending;
    }
    // The driver of a run with external clients may have healed the faults already.
    if !simulator.faults.are_healed() {
        simulator.heal();
    }
    match settle(simulator) {
        Ending::Finished { .. } if simulator.servers.backend().start_final_reads(simulator) => {
            settle(simulator)
        }
        // A run that was cut short by the history limit is not stuck. Its clients may be waiting
        // for scripted operations whose time the run never reached.
        Ending::Stuck(_) if simulator.history_limit_violation().is_some() => {
            Ending::LivenessWaived("the run ended early at the history limit".to_string())
        }
        ending => ending,
    }
}

/// Waits for the clients to finish and then for the servers to converge. Call it after all faults
/// have been healed.
fn settle(simulator: &mut Simulator) -> Ending {
    let tick_us = u64::from(simulator.plan.ensemble.tick_ms) * 1_000;
    let limit_us =
        (LIVENESS_TICKS + NOTIFY_TICKS_MAX) * tick_us + long_timeouts_us(&simulator.plan);
    let deadline = (simulator.now).plus(limit_us.max(simulator.pod_recovery_us()));
    if !run_while(simulator, deadline, tick_us / 2, |simulator| {
        !simulator.all_finished()
    }) && let Some(problem) = simulator.diagnose_stuck()
    {
        let ending = match simulator.blocked_reconfiguration() {
            Some(reason) => Ending::LivenessWaived(reason),
            None => Ending::Stuck(problem),
        };
        return simulator.control.early_ending().unwrap_or(ending);
    }
    // Let in-flight messages arrive and the servers catch up.
    let deadline = deadline.plus(LIVENESS_TICKS * tick_us);
    // A client that has finished may still be connected, and the checks expect its watch events.
    let settled = run_while(simulator, deadline, tick_us / 2, |simulator| {
        let mut servers = 0..simulator.servers.len() as u32;
        !simulator.has_settled()
            || servers.any(|server| simulator.net.has_notification_in_flight(server))
    }) || simulator.has_settled();
    if let Some(ending) = simulator.control.early_ending() {
        return ending;
    }
    if !settled {
        let found = diagnosis!(
            "servers-disagree",
            "all clients finished, but the servers did not converge"
        );
        let found = found.with_presentation(|presentation| presentation.timed_out = true);
        return Ending::Stuck(simulator.with_server_waits(found));
    }
    Ending::Finished {
        all_returned: simulator
            .clients
            .iter()
            .all(|client| !client.runs_program()),
    }
}

/// The number of ticks within which an ensemble must serve again after all faults end.
const LIVENESS_TICKS: u64 = 60;

/// The longest timeout that [`LIVENESS_TICKS`] allows for, in ticks.
const USUAL_TIMEOUT_TICKS: u64 = 20;

/// Returns the additional time that recovery may take because the plan's timeouts are unusually
/// long, in microseconds. A server can wait twice: for a lost peer, and then for a new one.
fn long_timeouts_us(plan: &Plan) -> u64 {
    let ensemble = &plan.ensemble;
    let tick_us = u64::from(ensemble.tick_ms) * 1_000;
    let limit_us = |key: &str, ticks: u32| {
        let configured = ensemble.configured_number(key);
        u64::from(configured.unwrap_or(ticks).min(LIMIT_TICKS_MAX)) * tick_us
    };
    let session_us = u64::from(ensemble.granted_timeout_ms(plan.session_timeout_ms)) * 1_000;
    let timeouts_us = [
        limit_us("initLimit", ensemble.init_limit),
        limit_us("syncLimit", ensemble.sync_limit),
        session_us,
    ];
    timeouts_us
        .iter()
        .map(|us| 2 * us.saturating_sub(USUAL_TIMEOUT_TICKS * tick_us))
        .sum()
}

/// Advances by `step_us` at a time while `unfinished` holds. Returns `true` once it no longer
/// holds, or `false` if the run reaches the deadline or halts first.
fn run_while(
    simulator: &mut Simulator,
    deadline: Time,
    step_us: u64,
    unfinished: impl Fn(&mut Simulator) -> bool,
) -> bool {
    while unfinished(simulator) {
        if simulator.control.is_halted() || simulator.now >= deadline {
            return false;
        }
        simulator.run_until(simulator.now.plus(step_us));
    }
    true
}
