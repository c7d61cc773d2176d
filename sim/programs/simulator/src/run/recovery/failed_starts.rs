//! Stops restarting a program that cannot start.
//!
//! Its failures look like those of a program that waits for a dependency. A run therefore
//! *abandons* a program only if it also fails to start in a *trial*, which is the scenario without
//! its random faults. The trial omits no start, because a program may count its attempts, succeed
//! by chance, or need a file or a peer that exists only for a while.
//!
//! Most scenarios never need the trial. While its result is unknown, a run abandons any program
//! that keeps failing to start, and is executed again if the trial then disagrees.

use super::control::SEEDS;
use super::execution::Executor;
use crate::run::extra_runs::ExtraRuns;
use crate::run::live::Live;
use crate::run::programs::{Monitor, advance_while};
use std::collections::BTreeSet;
use std::sync::mpsc;
use zabsim_engine::environment::external::{CopyEvent, ProgramEvent, RecordedInputs};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Plan;

/// The longest time for the last starts of a trial, in microseconds.
const LAST_STARTS_US: u64 = 30_000_000;

/// The indices of some copies of programs.
pub(super) type Copies = BTreeSet<usize>;

/// Returns the copies that a run has abandoned.
pub(super) fn abandoned(inputs: &RecordedInputs) -> Copies {
    let events = CopyEvent::all(&inputs.inputs);
    let found = events.filter(|found| *found.event == ProgramEvent::Host(HostEvent::Abandoned));
    found.map(|found| found.copy).collect()
}

/// A trial that may not have been executed yet.
pub(super) struct Trial<'a> {
    executor: &'a Executor<'a>,
    plan: Plan,
    /// The hash of the trial's definition.
    key: u128,
}

impl<'a> Trial<'a> {
    pub(super) fn new(executor: &'a Executor<'a>) -> Trial<'a> {
        let plan = executor.plan_without_random_faults();
        let key = ExtraRuns::key(&(&plan, executor.definition()));
        Trial {
            executor,
            plan,
            key,
        }
    }

    /// Returns the copies that cannot start, or all copies if the trial has not been executed.
    pub(super) fn suspects(&self) -> Copies {
        let cache = &self.executor.options.context.extra_runs;
        let known = cache.with_result(self.key, |slot: &mut Option<Copies>| slot.clone());
        let copies = self.executor.programs.iter().map(|program| program.copies);
        known.unwrap_or_else(|| (0..copies.sum::<u32>() as usize).collect())
    }

    /// Returns the copies that cannot start. Executes the trial, unless that has happened before.
    pub(super) fn unstartable(&self) -> Copies {
        let cache = &self.executor.options.context.extra_runs;
        cache.with_result(self.key, |slot: &mut Option<Copies>| {
            if slot.is_none() {
                let (outcome, copies) =
                    (self.executor)
                        .execute_monitored(&self.plan, SEEDS[0], true, || self.monitor());
                if outcome.report.machine_problem().is_none() {
                    *slot = Some(copies.unwrap_or_default());
                }
            }
            slot.clone().unwrap_or_default()
        })
    }

    fn monitor(&self) -> (Monitor, mpsc::Receiver<Copies>) {
        let (sender, receiver) = mpsc::channel();
        let monitor = Monitor {
            heals_at: None,
            is_rehearsal: false,
            waits_for_jobs: false,
            is_complete: false,
            preloads: Default::default(),
            unstartable: Copies::new(),
            after_recovery: Box::new(move |live| _ = sender.send(try_last_starts(live))),
        };
        (monitor, receiver)
    }
}

/// Returns the copies that still cannot start at the end of a trial.
fn try_last_starts(live: &mut Live<'_>) -> Copies {
    let mut failing = Copies::from_iter(0..live.supervisor().units().len());
    failing.retain(|copy| live.simulator.clients.keeps_failing_to_start(*copy));
    let limit = live.now().plus(LAST_STARTS_US);
    advance_while(live, limit, |live| {
        !failing
            .iter()
            .all(|copy| live.simulator.clients.cannot_start(*copy))
    });
    failing.retain(|copy| live.simulator.clients.cannot_start(*copy));
    failing
}
