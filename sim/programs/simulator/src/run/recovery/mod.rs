//! Checks that what holds without faults holds again after them.
//!
//! A run that has passed its other checks goes through these steps:
//!
//! 1. A short fault-free *control run* shows the steady state, as a list of properties.
//! 2. A property is *suspect* if it does not hold at the end of the run, or if it was lost for long
//!    and came back only after a later fault.
//! 3. A *continuation* executes the run again, without those later faults, until the suspects hold.
//! 4. If that takes more than a minute, a long control run must confirm them, because finite work
//!    may finish. A longer continuation then decides.
//!
//! A run that passes, or fails another check, is therefore the same as without this module. A run
//! that does not recover is replaced by its continuation. The result is recorded as the last input.

mod control;
mod execution;
mod extraction;
mod observation;
mod requirements;
mod series;
mod shared_controls;
mod steady_state;
mod subjects;
mod suspicion;
mod watches;

pub use crate::evaluation::checks::recovery::evidence;
pub use execution::Clients;

use crate::evaluation::accept::losses;
use crate::hosts::Preloads;
use crate::run::options::RunOptions;
use crate::run::preloading;
use crate::run::programs::{ProgramRun, run_with_programs};
use control::Control;
use execution::{Executor, Schedule};
use observation::Observation;
use suspicion::Suspicion;
use zabsim_engine::internal::environment::external::{ExternalInput, RecordedInputs};
use zabsim_engine::internal::environment::host_event::HostEvent;
use zabsim_engine::internal::environment::program::Program;
use zabsim_engine::internal::run::RunOutcome;
use zabsim_engine::internal::spec::{
    Continuation, HintLevel, Inference, InferredProperty, Plan, Signal,
};
use zabsim_types::ProgramId;
use zabsim_types::internal::run::Verdict;

/// The length of the continuation that rules out most slow recoveries, in microseconds.
const PROBE_US: u64 = 60_000_000;

/// The shortest time for which a program must run before a run is compared, in microseconds. If all
/// exit sooner, none is left to recover, and a control run could cost far more than the run itself.
const LIFETIME_US_MIN: u64 = 5_000_000;

/// Where a run gets its inferred properties.
#[derive(Clone, Debug, Default)]
pub enum Basis {
    /// From control runs.
    #[default]
    Control,
    /// From the run itself, which has no faults. They are only listed.
    Itself,
    /// From the saved run that it replays. `None` if that run needed none.
    Saved(Option<Box<Inference>>),
    /// Nowhere, because it replays a run of a release that inferred none.
    Nothing,
}

impl Basis {
    /// Returns the basis for a replay of the run with these inputs.
    pub fn of_saved(inputs: &RecordedInputs) -> Basis {
        match inputs.infers() {
            true => Basis::Saved(inputs.inference().cloned().map(Box::new)),
            false => Basis::Nothing,
        }
    }
}

/// The pending comparison of a run with its control runs.
pub struct Comparison<'a> {
    executor: Executor<'a>,
    seed: u64,
    seen: Observation,
}

/// Like `run_with_programs`, but prepares
/// the comparison. `clients` has the programs of the built-in clients, and a way to create them
/// again.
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
        Basis::Saved(Some(saved)) => saved.continuation.clone(),
        _ => None,
    };
    run.may_end_early &= continuation.is_none();
    if !matches!(basis, Basis::Itself) && preloading::is_allowed(plan, seed, &run.programs) {
        executor.preloads = Control::new(&executor, 0).preloads();
    }
    let (monitor, observations) = continuation
        .map_or(Schedule::Ordinary, Schedule::Replay)
        .monitor(executor.preloads.clone());
    let mut outcome = run_with_programs(plan, seed, clients, options, run, Some(monitor));
    match (basis, observations.try_recv().ok()) {
        (Basis::Control, Some(seen)) => {
            let comparison = Comparison {
                executor,
                seed,
                seen,
            };
            return (outcome, Some(comparison));
        }
        (Basis::Itself, Some(seen)) if outcome.report.verdict() == Verdict::Pass => {
            let found = Inference {
                properties: steady_state::infer(&seen, false),
                ..Inference::default()
            };
            record(&mut outcome, found);
        }
        (Basis::Saved(Some(mut saved)), Some(seen)) => {
            // The programs may have been fixed since the run was saved.
            if saved.continuation.is_some() {
                let properties = Vec::from_iter(saved.losses.iter().map(|it| it.property.clone()));
                let suspicion = seen.final_suspicion(&properties);
                saved.losses = suspicion.map_or_else(Vec::new, |it| seen.losses(&it));
            }
            record(&mut outcome, *saved);
        }
        _ => {}
    }
    (outcome, None)
}

/// Appends `found` to the recorded inputs.
fn record(outcome: &mut RunOutcome, found: Inference) {
    if let Some(inputs) = &mut outcome.inputs {
        let event = HostEvent::Inferred(Box::new(found)).into();
        (inputs.inputs).push((inputs.end, ExternalInput::Program(ProgramId(1), event)));
        outcome.report.inputs = Some(inputs.inputs.len() as u64);
    }
}

impl Comparison<'_> {
    /// Records the inferred properties of a run that has passed its other checks, and their losses.
    /// Replaces `outcome` if a continuation fails.
    pub(super) fn compare(self, outcome: &mut RunOutcome) {
        if requirements::requires_recovery(&self.executor, outcome)
            && self.seen.lifetime_us() >= LIFETIME_US_MIN
        {
            let mut found = Inference::default();
            found.obstacle = self.try_to_compare(&mut found, outcome).err();
            record(outcome, found);
        }
    }

    fn properties_of(&self, control: &Control<'_>) -> Result<Vec<InferredProperty>, String> {
        let mut properties = control.steady_state()?;
        let Executor { programs, held, .. } = &self.executor;
        requirements::apply_settings(&mut properties, programs, held);
        Ok(properties)
    }

    fn try_to_compare(
        &self,
        found: &mut Inference,
        outcome: &mut RunOutcome,
    ) -> Result<(), String> {
        if let Some(name) = requirements::lost_program(&self.executor, outcome) {
            return Err(format!(
                "recovery was not checked, because an accepted failure ended {name}; \
                 set `restart` to check it"
            ));
        }
        found.properties = self.properties_of(&Control::new(&self.executor, 0))?;
        let at_the_end = self.seen.final_suspicion(&found.properties);
        let hidden = self.seen.hidden_suspicion(&found.properties);
        for suspicion in at_the_end.into_iter().chain(hidden) {
            let Some((continued, seen, suspicion)) = self.confirm(suspicion)? else {
                continue;
            };
            // The skipped faults may include the one that undoes an upgrade.
            if !requirements::requires_recovery(&self.executor, &continued)
                || requirements::lost_program(&self.executor, &continued).is_some()
            {
                continue;
            }
            let mut losses = seen.losses(&suspicion);
            let entries = &outcome.report.accepted;
            (found.accepted).extend(losses::remove_accepted(&mut losses, &continued, entries));
            if losses
                .iter()
                .any(|it| it.property.level == HintLevel::Error)
            {
                found.losses = losses;
                found.continuation = Some(Continuation {
                    skips_faults_from: suspicion.skips_faults.then_some(suspicion.at),
                    end: seen.end,
                });
                *outcome = continued;
                break;
            }
            found.losses.extend(losses);
        }
        Ok(())
    }

    /// Returns the full continuation, with the suspects that the long control run has confirmed.
    /// Returns `None` if no suspect remains before that.
    fn confirm(
        &self,
        mut suspicion: Suspicion,
    ) -> Result<Option<(RunOutcome, Observation, Suspicion)>, String> {
        let control = Control::new(&self.executor, suspicion.patience_us());
        // If the control run is known, the probe is needed only to tell whether a job has stalled.
        let known = control.has_passed().then(|| self.properties_of(&control));
        let known = known.transpose()?;
        if known.is_none_or(|it| !suspicion.completions(&it).is_empty()) {
            let probe = self.execute_continuation(&suspicion, PROBE_US);
            if probe.is_ok_and(|(_, seen)| seen.losses(&suspicion).is_empty()) {
                return Ok(None);
            }
        }
        let mut limit_us = suspicion.patience_us();
        self.restrict(&mut suspicion, &control)?;
        // The long run can raise a level, for example because it sees a rare notification recur.
        if suspicion.patience_us() > limit_us {
            limit_us = suspicion.patience_us();
            self.restrict(&mut suspicion, &Control::new(&self.executor, limit_us))?;
        }
        if suspicion.properties.is_empty() {
            return Ok(None);
        }
        let (outcome, seen) = self.execute_continuation(&suspicion, limit_us)?;
        Ok(Some((outcome, seen, suspicion)))
    }

    /// Keeps the suspects that the long run `control` shows too.
    fn restrict(&self, suspicion: &mut Suspicion, control: &Control<'_>) -> Result<(), String> {
        let mut lasting = control.steady_state()?;
        let jobs = lasting.iter().filter(|it| it.signal == Signal::Completion);
        let jobs = jobs.map(|it| it.subject.clone()).collect();
        requirements::apply_settings(&mut lasting, &self.executor.programs, self.executor.held);
        suspicion.restrict_to(&lasting, jobs);
        Ok(())
    }

    fn execute_continuation(
        &self,
        suspicion: &Suspicion,
        limit_us: u64,
    ) -> Result<(RunOutcome, Observation), String> {
        let schedule = Schedule::Continuation {
            suspicion: suspicion.clone(),
            limit_us,
        };
        let (outcome, seen) = (self.executor).execute(self.executor.plan, self.seed, schedule);
        let report = &outcome.report;
        match seen.filter(|_| report.verdict() != Verdict::Undecided) {
            Some(seen) => Ok((outcome, seen)),
            None => Err(format!(
                "{} may be lost, but the run cannot continue for long enough to confirm that: {}",
                suspicion.properties[0].name(),
                (report.violation.as_ref()).map_or("it ends early", |it| &it.message)
            )),
        }
    }
}
