//! Creates a simulation on its own thread, drives it, and concludes it.

use super::options::{RunOptions, executor};
use super::outcome::RunOutcome;
use super::phases::run_phases;
use super::report::conclude;
use super::watchdog::Watchdog;
use crate::environment::program::Program;
use crate::environment::server_process::Software;
use crate::environment::software::{BuiltInSoftware, PlaceholderSoftware};
use crate::environment::{panics, real_time};
use crate::simulator::{Branches, Ending, Simulator};
use crate::spec::{Ensemble, Plan};
use std::panic::AssertUnwindSafe;
use zabsim_types::diagnosis;

/// Runs a plan with a seed. `programs` are assigned to the clients in order, and a client without a
/// program performs only the plan's scripted operations.
///
/// # Panics
/// Panics if `validate` rejects the plan, or if there are more programs than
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

/// Panics if there are more `programs` than the plan has clients.
pub fn assert_clients_for(plan: &Plan, programs: &[Program]) {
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
pub fn simulate(plan: &Plan, seed: u64, mut options: RunOptions, driver: Driver<'_>) -> RunOutcome {
    if let Err(problem) = crate::faults::validate(plan) {
        panic!("invalid plan '{}': {problem}", plan.name);
    }
    let mut extension = options.extension.take();
    assert!(
        extension.is_some() || plan.ensemble.real_servers.is_none() && !plan.client_options.wire,
        "real servers and the wire codec need an extension"
    );
    let (mut plan, capture) = (plan.clone(), options.capture.for_new_run());
    let branching = std::mem::take(&mut plan.branching).for_seed(seed);
    let has_programs = extension
        .as_ref()
        .is_some_and(|extension| extension.has_programs());
    if let Some(start) = &options.starting_tree {
        let ensemble = &mut plan.ensemble;
        assert!(ensemble.real_servers.is_none(), "real servers start empty");
        ensemble.first_epoch = ensemble.first_epoch.max(start.tree().zxid().epoch() + 1);
    }
    on_new_thread(options.watchdog.take(), move || {
        let started = real_time::now();
        let software = software(&plan.ensemble);
        let branches = Branches::new(&branching, seed, has_programs);
        let mut simulator = Simulator::new(
            plan,
            branches.first_seed(),
            software,
            executor(options.runtime),
            options.keep_trace,
        );
        simulator.set_branches(branches);
        if let Some(start) = options.starting_tree {
            simulator
                .servers
                .start_from(&simulator.plan, &mut simulator.checks, start);
        }
        if let Some(extension) = &mut extension {
            extension.attach(&mut simulator);
        }
        simulator.stops = options.stops.map(Box::new);
        simulator.recorder.set_capture(capture, options.record);
        let caught = panics::caught(AssertUnwindSafe(|| driver(&mut simulator)));
        let ending = caught.unwrap_or_else(|message| {
            Ending::Panicked(diagnosis!(Panicked, "{message}").with_error(&message))
        });
        let mut outcome = conclude(simulator, ending, extension.as_deref(), started);
        (outcome.redaction).apply_to_actions(&mut outcome.captured.host_activity);
        outcome
    })
}

/// Returns the software to run on the ensemble's servers.
fn software(ensemble: &Ensemble) -> Box<dyn Software> {
    match ensemble.real_servers {
        Some(_) => Box::new(PlaceholderSoftware),
        None => Box::new(BuiltInSoftware),
    }
}

/// Calls `f` on a fresh thread.
fn on_new_thread<T: Send>(watchdog: Option<Watchdog>, f: impl FnOnce() -> T + Send) -> T {
    let result = std::thread::scope(|scope| {
        let (is_running, end) = std::sync::mpsc::channel();
        let thread = std::thread::Builder::new().name("zabsim run".to_string());
        let thread = thread.spawn_scoped(scope, || {
            let _is_running = is_running;
            f()
        });
        let thread = thread.expect("the run's thread can be spawned");
        watchdog.inspect(|watchdog| watchdog.watch(&end));
        thread.join()
    });
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
