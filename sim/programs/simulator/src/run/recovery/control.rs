//! Executes the fault-free *control runs* of a test, and remembers what they show.
//!
//! A control run has a fixed seed, warm-up and length. All runs of a test therefore share it, and
//! their verdicts do not depend on which of them came first.

use super::execution::{Executor, Schedule};
use super::observation::Observation;
use super::shared_controls::SharedControls;
use super::steady_state::{ControlResult, SteadyState, infer};
use crate::evaluation::behavior::Examination;
use crate::evaluation::check::Requirements;
use crate::evaluation::checks::programming_error::is_programming_error;
use crate::evaluation::final_state::Examiner;
use crate::evaluation::{Evaluation, apply, checks};
use crate::hosts::Preloads;
use crate::run::extra_runs::ExtraRuns;
use crate::run::preloading;
use crate::spec::Expectation;
use crate::spec::ProgramKind;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Blocker;
use zabsim_engine::spec::{Action, Plan};
use zabsim_types::run::Verdict;
use zabsim_types::{
    cause::{Cause, Code},
    run::CheckKind,
};

/// The seeds of the short and the long control run. Neither has random preemptions. They differ, so
/// that the long run does not confirm an accident of the short one.
pub(super) const SEEDS: [u64; 2] = [1, 5];

/// The length of a control run before its recovery period, in microseconds.
const DURATION_US: u64 = 60_000_000;

/// A control run that may not have been executed yet.
pub(super) struct Control<'a> {
    executor: &'a Executor<'a>,
    plan: Plan,
    /// The time for which the run continues after its recovery period, in microseconds.
    extension_us: u64,
    /// The hash of the run's definition.
    key: u128,
}

impl<'a> Control<'a> {
    /// Returns the control of the `executor`'s run. It lasts for `extension_us` longer than that
    /// run, or for a fixed time if that is zero.
    pub(super) fn new(executor: &'a Executor<'a>, mut extension_us: u64) -> Control<'a> {
        let mut plan = executor.plan_without_random_faults();
        // The scripted operations of built-in clients may wait for a fault's label.
        plan.faults.retain(|_| plan.clients > 0);
        for fault in &mut plan.faults {
            (fault.action, fault.lasts_us) = (Action::Mark, None);
        }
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
        let key = ExtraRuns::key(&(&plan, extension_us, executor.definition()));
        Control {
            executor,
            plan,
            extension_us,
            key,
        }
    }

    fn cache(&self) -> &ExtraRuns {
        &self.executor.options.context.extra_runs
    }

    /// Returns the result if this process or another has executed the run, and it has passed.
    pub(super) fn known_state(&self) -> Option<SteadyState> {
        let recall = |slot: &mut Option<ControlResult>| {
            if slot.is_none() {
                *slot = SharedControls::lock(self.cache())?.find(self.key);
            }
            slot.clone()?.ok()
        };
        self.cache().with_result(self.key, recall)
    }

    /// Executes the run, unless that has happened before.
    pub(super) fn steady_state(&self) -> ControlResult {
        self.cache()
            .with_result(self.key, |slot| self.execute_once(slot))
    }

    fn execute_once(&self, slot: &mut Option<ControlResult>) -> ControlResult {
        if let Some(known) = &*slot {
            return known.clone();
        }
        let mut shared = SharedControls::lock(self.cache());
        if let Some(known) = shared.as_mut().and_then(|it| it.find(self.key)) {
            return slot.insert(known).clone();
        }
        let is_long = self.extension_us > 0;
        let schedule = Schedule::Control {
            extension_us: self.extension_us,
        };
        let seed = SEEDS[usize::from(is_long)];
        let (mut outcome, seen) = self.executor.execute(&self.plan, seed, schedule);
        let result = self.evaluate(&mut outcome, seen.as_ref());
        if outcome.report.machine_problem().is_none() {
            shared.iter_mut().for_each(|it| it.add(self.key, &result));
            *slot = Some(result.clone());
        }
        result
    }

    /// Returns the classes that the JVMs load in a rehearsal of this run.
    pub(super) fn preloads(&self) -> Preloads {
        self.cache().with_result(self.key, |slot| {
            if slot.is_none() && !preloading::may_start_jvm(&self.executor.programs) {
                *slot = Some(Preloads::default());
            } else if slot.is_none() {
                let (outcome, preloads) = self.executor.rehearse(&self.plan, SEEDS[0]);
                if outcome.report.machine_problem().is_none() {
                    *slot = Some(preloads.unwrap_or_default());
                }
            }
            slot.clone().unwrap_or_default()
        })
    }

    fn evaluate(&self, outcome: &mut RunOutcome, seen: Option<&Observation>) -> ControlResult {
        // The other properties may depend on the faults, the duration or the check commands.
        let mut programs = self.executor.programs.to_vec();
        for host in programs.iter_mut().map(|it| &mut it.host) {
            (host.expectations).retain(|it| matches!(it, Expectation::NeverPrints(_)));
            host.history = None;
        }
        let required = Requirements {
            programs: &programs,
            ..Requirements::default()
        };
        apply(
            &[checks::properties::CHECK],
            &required,
            outcome,
            Examiner::default(),
        );
        let report = &outcome.report;
        let cause = report.cause().unwrap_or_default();
        // A job may assert that it has seen the scripted faults.
        let needs_script = self
            .executor
            .plan
            .faults
            .iter()
            .any(|fault| !fault.generated)
            && report.violates(CheckKind::Program)
            && !cause
                .fields
                .get("error")
                .is_some_and(|error| is_programming_error(error))
            && programs.iter().any(|program| {
                program.host.kind == Some(ProgramKind::Job)
                    && cause.fields.get("program") == Some(&program.name)
            });
        if let Some(seen) = seen.filter(|_| report.verdict == Verdict::Pass || needs_script) {
            let evaluation = Evaluation::of(outcome);
            let dumps = (self.extension_us > 0)
                .then(|| evaluation.processes.dump())
                .flatten();
            let habits = dumps.map(|dumps| Examination::new(&evaluation, outcome).habits(&dumps));
            return Ok(SteadyState {
                habits: habits.unwrap_or_default(),
                properties: infer(seen, self.extension_us > 0),
                threads: seen.lasting_threads(),
                successes: seen.successes(),
                contenders: seen.contenders(),
                rare_intervals: seen.rare_intervals(),
            });
        }
        let (seconds, violation) = (report.virtual_ms / 1_000, report.violation.as_ref());
        let reason = violation.and_then(|violation| violation.message.lines().next());
        let reason = reason.unwrap_or("the programs did not start");
        Err(match report.verdict {
            Verdict::Pass | Verdict::Undecided => unchecked(format!(
                "recovery was not checked, because a run without faults ends after {seconds} s: {reason}"
            )),
            verdict => Blocker {
                verdict,
                cause: (cause.fields.iter()).fold(
                    Cause::new(Code::FailsWithoutFaults).with("code", cause.code.name()),
                    |all, (key, value)| all.with(key, value),
                ),
                message: format!(
                    "a run without faults ends as {} after {seconds} s: {reason}\n\
                     hint: to see that run, remove the faults and set `duration = \"{seconds}s\"`",
                    verdict.word()
                ),
            },
        })
    }
}

/// Returns the blocker of a run that zabsim could not simulate for long enough.
pub(super) fn unchecked(problem: String) -> Blocker {
    Blocker {
        verdict: Verdict::Undecided,
        cause: Cause::new(Code::RecoveryUnchecked),
        message: problem
            + "\nhint: make the programs do less work per second, or set `strict = false`",
    }
}
