//! Executes the fault-free *control runs* of a test, and remembers what they show.
//!
//! A control run has a fixed seed, warm-up and length. All runs of a test therefore share it, and
//! their verdicts do not depend on which of them came first.

use super::execution::{Executor, Schedule};
use super::observation::Observation;
use super::shared_controls::SharedControls;
use super::steady_state::{SteadyState, infer};
use crate::run::properties::check_properties;
use crate::run::{RunOutcome, machine};
use crate::simulator::Preloads;
use crate::spec::{Action, Branching, Expectation, Plan, WarmUp};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use zabsim_types::internal::run::Verdict;

/// The seeds of the short and the long control run. Neither has random preemptions. They differ, so
/// that the long run does not confirm an accident of the short one.
const SEEDS: [u64; 2] = [1, 5];

/// The length of a control run before its recovery period, in microseconds.
const DURATION_US: u64 = 60_000_000;

/// The number of control runs that a process remembers.
const REMEMBERED_MAX: usize = 64;

/// The results of a control run.
#[derive(Default)]
struct Known {
    steady_state: Option<SteadyState>,
    /// `None` unless this process has executed the run.
    preloads: Option<Preloads>,
}

/// The results, which are locked while the run executes.
type Slot = Arc<Mutex<Known>>;

/// The latest control runs, by the hash of their definitions.
static REMEMBERED: Mutex<VecDeque<(u128, Slot)>> = Mutex::new(VecDeque::new());

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A control run that may not have been executed yet.
pub(super) struct Control<'a> {
    executor: &'a Executor<'a>,
    plan: Plan,
    /// The time for which the run continues after its recovery period, in microseconds.
    extension_us: u64,
    /// The hash of the run's definition.
    key: u128,
    slot: Slot,
}

impl<'a> Control<'a> {
    /// Returns the control of the `executor`'s run. It lasts for `extension_us` longer than that
    /// run, or for a fixed time if that is zero.
    pub(super) fn new(executor: &'a Executor<'a>, mut extension_us: u64) -> Control<'a> {
        let mut plan = executor.plan.clone();
        // The scripted operations of built-in clients may wait for a fault's label.
        plan.faults.retain(|it| plan.clients > 0 && !it.generated);
        for fault in &mut plan.faults {
            (fault.action, fault.lasts_us) = (Action::Mark, None);
        }
        // A campaign adds a warm-up if faults wait for programs, but omits it for some seeds.
        let has_startup = executor.programs.iter().any(|it| it.host.delays_faults());
        let warm_up = (plan.branching.warm_up).or(has_startup.then(WarmUp::default));
        plan.branching = Branching {
            warm_up: warm_up.map(|it| WarmUp {
                seed: Some(0),
                ..it
            }),
            points: Vec::new(),
        };
        // Built-in clients stop at the end of the duration, which can change what programs do.
        if plan.clients == 0 {
            if extension_us > 0 {
                extension_us += plan
                    .safety_us
                    .next_multiple_of(DURATION_US)
                    .max(DURATION_US);
            }
            plan.safety_us = DURATION_US;
        }
        let definition = format!("{:?}", (&plan, extension_us, executor.definition()));
        let key = xxhash_rust::xxh3::xxh3_128(definition.as_bytes());
        let mut remembered = lock(&REMEMBERED);
        let known = remembered.iter().position(|it| it.0 == key);
        let entry = known.and_then(|it| remembered.remove(it));
        let (_, slot) = entry.unwrap_or_default();
        remembered.truncate(REMEMBERED_MAX - 1);
        remembered.push_front((key, Arc::clone(&slot)));
        Control {
            executor,
            plan,
            extension_us,
            key,
            slot,
        }
    }

    /// Whether the run has been executed, and has passed.
    pub(super) fn has_passed(&self) -> bool {
        matches!(lock(&self.slot).steady_state, Some(Ok(_)))
    }

    /// Executes the run, unless that has happened before.
    pub(super) fn steady_state(&self) -> SteadyState {
        let mut known = lock(&self.slot);
        if let Some(result) = &known.steady_state {
            return result.clone();
        }
        let mut shared = SharedControls::lock();
        if let Some(result) = shared.as_mut().and_then(|it| it.find(self.key)) {
            return known.steady_state.insert(result).clone();
        }
        let result = self.execute(&mut known);
        if let Some((shared, result)) = shared.as_mut().zip(known.steady_state.as_ref()) {
            shared.add(self.key, result);
        }
        result
    }

    /// Returns the classes that the run's JVMs load. Executes it, unless this process has done so.
    pub(super) fn preloads(&self) -> Preloads {
        let mut known = lock(&self.slot);
        if known.preloads.is_none() {
            _ = self.execute(&mut known);
        }
        known.preloads.clone().unwrap_or_default()
    }

    /// Executes the run. Stores its results in `known`, unless the real machine had a problem.
    fn execute(&self, known: &mut Known) -> SteadyState {
        let schedule = Schedule::Control {
            extension_us: self.extension_us,
        };
        let seed = SEEDS[usize::from(self.extension_us > 0)];
        let (mut outcome, seen) = self.executor.execute(&self.plan, seed, schedule);
        let result = self.evaluate(&mut outcome, seen.as_ref());
        if machine::problem_of(&outcome.report).is_none() {
            known.steady_state = Some(result.clone());
            known.preloads = Some(seen.map(|it| it.preloads).unwrap_or_default());
        }
        result
    }

    fn evaluate(&self, outcome: &mut RunOutcome, seen: Option<&Observation>) -> SteadyState {
        // The other properties may depend on the faults, the duration or the check commands.
        let mut programs = self.executor.programs.to_vec();
        for host in programs.iter_mut().map(|it| &mut it.host) {
            (host.expectations).retain(|it| matches!(it, Expectation::NeverPrints(_)));
            host.history = None;
        }
        check_properties(&programs, outcome);
        let report = &outcome.report;
        if let Some(seen) = seen.filter(|_| report.verdict == Verdict::Pass) {
            return Ok(infer(seen, self.extension_us > 0));
        }
        let reason = report
            .violation
            .as_ref()
            .map(|it| it.message.lines().next());
        Err(format!(
            "recovery was not checked, because a run without faults ends as {} after {} s: {}",
            report.verdict.word(),
            report.virtual_ms / 1_000,
            reason.flatten().unwrap_or("the programs did not start")
        ))
    }
}
