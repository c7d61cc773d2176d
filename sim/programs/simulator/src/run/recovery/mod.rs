//! Checks that what holds without faults holds again after them.
//!
//! A run that has passed its other checks goes through these steps:
//!
//! 1. A short fault-free *control run* shows the steady state, as a list of properties.
//! 2. A property is *suspect* if it does not hold at the end of the run, or if it was lost for long
//!    and came back only after a later fault. So is rare work that fails, or whose program has lost a
//!    thread.
//! 3. A *continuation* executes the run again, without those later faults, until the suspects hold.
//! 4. If that takes more than a minute, a long control run must confirm them, because finite work
//!    may finish. A longer continuation then decides.
//!
//! Some seeds then also test that a standby takes over (`takeover.rs`).
//!
//! A campaign omits the last two steps for a bug that it has already confirmed (`recognition.rs`).
//!
//! A run that passes, or fails another check, is therefore the same as without this module. A run
//! that does not recover is replaced by its continuation. The result is recorded as the last input.

mod assignments;
mod comparison;
mod control;
mod excuses;
mod execution;
mod extraction;
mod failed_starts;
mod final_threads;
mod observation;
mod rare_work;
mod recognition;
mod requirements;
mod series;
mod shared_controls;
mod steady_state;
mod subjects;
mod suspicion;
mod takeover;
mod threads;
mod watches;

pub use crate::evaluation::checks::recovery::evidence;
pub use comparison::Comparison;
pub use execution::Clients;
use suspicion::{Suspicion, patience_us};
use zabsim_engine::spec::hints::HintLevel;

use crate::hosts::Preloads;
use crate::run::options::RunOptions;
use crate::run::preloading;
use crate::run::programs::{ProgramRun, run_with_programs};
use control::Control;
use execution::{Executor, Schedule};
use failed_starts::{Copies, Trial, abandoned};
use serde::{Deserialize, Serialize};
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::environment::program::Program;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{Inference, Plan};
use zabsim_types::run::Verdict;

/// Where a run gets its inferred properties.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub enum Basis {
    /// From control runs.
    #[default]
    Control,
    /// From the run itself, which has no faults. They are only listed.
    Itself,
    /// From the saved run that it replays, or `None` if that run needed none. The set has the
    /// copies of programs that the run has abandoned.
    Saved(Option<Box<Inference>>, Copies),
    /// Nowhere, because it replays a run of a release that inferred none.
    Nothing,
}

impl Basis {
    /// Returns the basis for a replay of the run with these inputs.
    pub fn of_saved(inputs: &RecordedInputs) -> Basis {
        match inputs.infers() {
            true => Basis::Saved(inputs.inference().cloned().map(Box::new), abandoned(inputs)),
            false => Basis::Nothing,
        }
    }
}

/// Like `run_with_programs`, but prepares the comparison. `clients` has the programs of the built-in
/// clients, and a way to create them again.
pub fn run_for_comparison<'a>(
    plan: &'a Plan,
    seed: u64,
    (clients, new_clients): (Vec<Program>, Clients<'a>),
    options: RunOptions,
    mut run: ProgramRun<'a>,
    basis: Basis,
) -> (RunOutcome, Option<Comparison<'a>>) {
    let mut executor = Executor {
        plan,
        programs: run.programs.clone(),
        held: run.held,
        aimed: run.aimed.clone(),
        may_end_early: run.may_end_early,
        options: options.for_another_execution(),
        clients: new_clients,
        preloads: Preloads::default(),
    };
    (executor.options.context.checkpoints).clone_from(&options.context.checkpoints);
    let continuation = match &basis {
        Basis::Nothing => {
            let outcome = run_with_programs(plan, seed, clients, options, run, None);
            return (outcome, None);
        }
        Basis::Saved(Some(saved), _) => saved.continuation.clone(),
        _ => None,
    };
    run.may_end_early &= continuation.is_none();
    if !matches!(basis, Basis::Itself) && preloading::is_allowed(plan, seed, &run.programs) {
        executor.preloads = Control::new(&executor, 0).preloads();
    }
    let context = &options.context;
    if basis == Basis::Control && !context.confirmed_bugs.is_empty() {
        // The recognition of those bugs needs it while the run still has its processes.
        _ = Control::new(&executor, 0).steady_state();
    }
    let may_abandon = basis == Basis::Control
        && run.may_end_early
        && context.fails_at_every_violation()
        && context.debugger.is_none();
    let trial = may_abandon.then(|| Trial::new(&executor));
    let unstartable = match &basis {
        Basis::Saved(_, abandoned) => abandoned.clone(),
        _ => trial.as_ref().map(Trial::suspects).unwrap_or_default(),
    };
    let (monitor, observations) = continuation
        .map_or(Schedule::Ordinary { unstartable }, Schedule::Replay)
        .monitor(executor.preloads.clone());
    let mut outcome = run_with_programs(plan, seed, clients, options, run, Some(monitor));
    let mut seen = observations.try_recv().ok();
    let abandoned = outcome.inputs.as_ref().map(abandoned).unwrap_or_default();
    let trial = trial.filter(|_| !abandoned.is_empty());
    if let Some(unstartable) = trial.map(|trial| trial.unstartable())
        && !abandoned.is_subset(&unstartable)
    {
        (outcome, seen) = executor.execute(plan, seed, Schedule::Ordinary { unstartable });
    }
    match (basis, seen) {
        (Basis::Control, Some(seen)) => {
            let comparison = Comparison {
                executor,
                seed,
                seen,
                is_strict: true,
            };
            return (outcome, Some(comparison));
        }
        (Basis::Itself, Some(seen)) if outcome.report.verdict == Verdict::Pass => {
            let found = Inference {
                properties: steady_state::infer(&seen, false),
                ..Inference::default()
            };
            outcome.set_inference(found);
        }
        (Basis::Saved(Some(mut saved), _), Some(seen)) => {
            // The programs may have been fixed since the run was saved.
            if saved
                .blocker
                .as_ref()
                .is_some_and(|blocker| blocker.verdict != Verdict::Undecided)
            {
                let states = [0, patience_us(HintLevel::Error)].into_iter();
                let mut states =
                    states.map(|extension_us| Control::new(&executor, extension_us).steady_state());
                saved.blocker = states.find_map(Result::err);
            }
            if saved.continuation.is_some() {
                let properties = Vec::from_iter(
                    saved
                        .losses
                        .iter()
                        .map(|loss| seen.unmasked(&loss.property)),
                );
                let mut suspicion = seen.final_suspicion(&properties);
                // Finite work is over by the end of a continuation, even if it has recovered.
                let finite = (saved.losses.iter()).filter(|loss| loss.property.until.is_some());
                if let (Some(suspicion), Some(due)) =
                    (&mut suspicion, finite.map(|loss| loss.due).max())
                {
                    suspicion.at = due;
                }
                // So is a stall that has ended with an exit.
                let due = saved
                    .losses
                    .iter()
                    .map(|loss| loss.due)
                    .max()
                    .unwrap_or_default();
                if properties
                    .iter()
                    .any(|property| seen.late_exit(property, due).is_some())
                {
                    suspicion = Suspicion::new(properties, due);
                }
                saved.losses = suspicion.map_or_else(Vec::new, |it| seen.losses(&it));
            }
            outcome.set_inference(*saved);
        }
        (Basis::Saved(Some(saved), _), None)
            if saved.continuation.is_none() && saved.departures.is_some() =>
        {
            outcome.set_inference(*saved);
        }
        _ => {}
    }
    (outcome, None)
}
