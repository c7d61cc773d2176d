//! Executes a run on the engine, with this crate's extension attached.

use super::extension::HostExtension;
use super::machine;
use super::options::RunOptions;
use crate::hosts::{CheckpointUse, HostResources};
use crate::wire::DigestMd5;
use zabsim_engine::directed::{self, DirectedTest, TestCode};
use zabsim_engine::environment::external::ExternalSettings;
use zabsim_engine::environment::program::Program;
use zabsim_engine::run as engine;
use zabsim_engine::run::{RunOutcome, assert_clients_for, finish, simulate};
use zabsim_engine::simulator::Simulator;
use zabsim_engine::spec::Plan;

/// Runs a plan with a seed. `programs` are assigned to the clients in order, and a client without a
/// program performs only the plan's scripted operations.
///
/// # Panics
/// Panics if [`validate`](crate::validate) rejects the plan, or if there are more programs than
/// clients.
pub fn run(plan: &Plan, seed: u64, programs: Vec<Program>, options: RunOptions) -> RunOutcome {
    with_extension(plan, seed, options, false, |options, resources| {
        drop(resources);
        engine::run(plan, seed, programs, options)
    })
}

/// Runs an async test to its verdict.
///
/// # Panics
/// Panics if `validate` rejects the plan.
pub fn run_test(test: DirectedTest, plan: &Plan, seed: u64, options: RunOptions) -> RunOutcome {
    with_extension(plan, seed, options, false, |options, resources| {
        drop(resources);
        directed::run_test(TestCode::Created(test), plan, seed, None, options)
    })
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
    drive: impl FnOnce(&mut Simulator, HostResources) + Send + 'static,
) -> RunOutcome {
    assert_clients_for(plan, &programs);
    let mut plan = plan.clone();
    if let Some(configuration) = &external.settings.first_configuration {
        plan.ensemble.rules.first_configuration = Some(configuration.clone());
    }
    with_extension(
        &plan,
        seed,
        options,
        external.has_programs,
        |options, resources| {
            let driver = move |simulator: &mut Simulator| {
                simulator.allow_external(external.settings, &DigestMd5);
                simulator.start(programs);
                drive(simulator, resources);
                simulator.client_context().close_all_external();
                finish(simulator)
            };
            simulate(&plan, seed, options, Box::new(driver))
        },
    )
}

/// Calls `execute`, which must run `plan` with `seed` and the options that it receives. It also
/// receives the resources for adding programs. `has_programs` specifies whether it adds or replays
/// any.
fn with_extension(
    plan: &Plan,
    seed: u64,
    options: RunOptions,
    has_programs: bool,
    execute: impl FnOnce(engine::RunOptions, HostResources) -> RunOutcome,
) -> RunOutcome {
    let (start_images, context) = (options.context.start_images(), options.context);
    let has_processes = has_programs || plan.ensemble.real_servers.is_some();
    let cache = context.checkpoints.as_ref().filter(|_| has_processes);
    let (execution, checkpoint_use) = cache
        .map(|cache| cache.begin(plan, &plan.branching.clone().for_seed(seed), seed))
        .unzip();
    let hold = (context.debugger.as_ref()).and_then(|debugger| debugger.hold.clone());
    let (stops, variable) = context
        .debugger
        .map(|debugger| (debugger.stops, debugger.variable))
        .unzip();
    let resources = HostResources {
        checkpoint_use: checkpoint_use.unwrap_or(CheckpointUse::None),
        start_images,
        variable: variable.flatten(),
        hold,
    };
    let extension = HostExtension {
        has_programs,
        resources: Some(resources.clone()),
        execution,
        secrets: context.secrets,
        machine_problem: context.machine_problem,
        accepted: context.accepted,
        claims: context.claims,
        source_lines: context.source_lines,
        keeps_hosts: context.capture.keeps_host_directories,
        train: |plan, program| _ = run(plan, 1, vec![program], RunOptions::default()),
    };
    let options = engine::RunOptions {
        runtime: options.runtime,
        keep_trace: options.keep_trace,
        record: options.record,
        capture: context.capture,
        starting_tree: context.starting_tree,
        stops,
        watchdog: None,
        extension: Some(Box::new(extension)),
    };
    let outcome = execute(options, resources);
    if let Some(problem) = outcome.report.machine_problem() {
        machine::report_problem(problem);
        // A checkpoint would repeat the problem's effects in later runs.
        context.checkpoints.iter().for_each(|cache| cache.clear());
    }
    outcome
}
