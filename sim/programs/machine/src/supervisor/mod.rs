//! Supervises programs: start order, setup, readiness, health, exits, restarts and graceful stops.
//! Each copy of a program is a *unit*, and has a [`Policy`].
//!
//! This is a state machine without I/O. The caller has these duties:
//!
//! 1. Pass each event to [`Supervisor::step`].
//! 2. Perform the effects in order. If one needs a response, perform the effects of that response
//!    before the next one.
//! 3. Pass [`Input::Timer`] when [`Unit::next_at`] is due. A unit's deadline can change with each
//!    of its own inputs, and with [`Effect::SetTimer`] and [`Effect::Terminate`].

mod exit;
mod health;
mod messages;
mod policy;
mod recovery;
mod rolling_restart;
#[cfg(test)]
mod tests;
mod unit;

pub use messages::{Continuation, Effect, Input, Progress, UnitId};
pub use policy::{Backoff, Goal, Lifetime, Policy, ReadyWhen, Restart};
pub use unit::Unit;

use messages::Next;
use rolling_restart::RollingRestart;
use std::collections::BTreeMap;
use unit::Phase;
use zabsim_types::Time;
use zabsim_types::machine::{ProgramEnd, Unsynced};

/// The end of a program that receives SIGKILL.
const KILLED: ProgramEnd = ProgramEnd::Killed(9);

/// The state of all units of a run.
#[derive(Default)]
pub struct Supervisor {
    units: Vec<Unit>,
    /// For each program that is still starting, the number of copies that have never been ready.
    unready: BTreeMap<String, u32>,
    has_failed_to_start: bool,
    /// The number of units that have exited and will not restart.
    exited: usize,
    /// The rolling restarts in progress, by ID.
    rolling_restarts: BTreeMap<u32, RollingRestart>,
    /// The time before which no failure counts toward a crash loop.
    excused_until: Time,
    /// The time at which all faults ended, or `None` before that.
    healed_at: Option<Time>,
    /// The effects of the current step.
    effects: Vec<(UnitId, Effect)>,
}

impl Supervisor {
    /// Creates a unit for each policy. Nothing starts yet.
    pub fn new(policies: Vec<Policy>) -> Supervisor {
        let mut unready = BTreeMap::new();
        for policy in policies.iter().filter(|it| it.starts_with_the_run()) {
            *unready.entry(policy.program.clone()).or_default() += 1;
        }
        let units = policies.into_iter().map(Unit::new).collect();
        Supervisor {
            units,
            unready,
            ..Supervisor::default()
        }
    }

    /// Returns the units, by ID.
    #[inline]
    pub fn units(&self) -> &[Unit] {
        &self.units
    }

    /// Whether a unit is running or will run.
    #[inline]
    pub fn has_live_units(&self) -> bool {
        !self.has_failed_to_start && self.exited < self.units.len()
    }

    /// Handles an input, and returns its effects in order.
    #[must_use]
    pub fn step(&mut self, at: Progress, input: Input) -> Vec<(UnitId, Effect)> {
        match input {
            Input::Begin => self.start_unblocked(at.now),
            Input::Timer(id) => {
                match self.units[id].phase {
                    Phase::Stopping(due) if due <= at.now => self.exit(at, id, KILLED),
                    Phase::Backoff(due) if due <= at.now => self.start(at.now, id),
                    _ => {}
                }
                self.then(at, id, Next::CheckStartTimeout);
            }
            Input::Prepared(id) => {
                let unit = &mut self.units[id];
                unit.is_set_up |= !unit.policy.has_setup;
                unit.phase = match unit.is_set_up {
                    true => Phase::Running,
                    false => Phase::SettingUp,
                };
            }
            Input::Launched(id) => self.observe(at, id, ReadyWhen::Started),
            Input::Ready(id) => {
                self.pass_check(id);
                self.observe(at, id, ReadyWhen::Observed);
            }
            Input::CheckFailed(id) => self.fail_check(at, id),
            Input::Alive(id) => self.units[id].is_alive = true,
            Input::Unready(id) => self.units[id].is_ready = false,
            Input::Exited(id, end) => self.exit(at, id, end),
            Input::Abandon(id) => self.abandon(at, id),
            Input::Crash(id, _) if self.units[id].is_retired && self.units[id].is_stopping() => {
                self.exit(at, id, KILLED)
            }
            Input::Crash(id, unsynced) => self.crash(at, id, unsynced),
            Input::Recover(id) if self.units[id].phase == Phase::Crashed => self.start(at.now, id),
            Input::Recover(_) => {}
            Input::Wipe(id) => self.units[id].is_set_up = false,
            Input::QueueRestart {
                unit,
                id,
                upgrades,
                at_once,
            } => self.queue_restart(at.now, id, unit, upgrades, at_once),
            Input::Condemn(id) => {
                if self.stop_gracefully(at.now, id) {
                    self.units[id].is_condemned = true;
                }
            }
            Input::ContinueRestarts => self.continue_restarts(at),
            Input::ExcuseFailuresUntil(end) => self.excused_until = end,
            Input::EndFaults => self.reset_backoffs(at.now),
            Input::StopWorkloads => self.stop_workloads(at),
            Input::EndRecovery => self.mark_overdue_services(),
            Input::StartChecks => self.start_checks(at.now),
            Input::Resume(id, Continuation(next)) => self.then(at, id, next),
        }
        std::mem::take(&mut self.effects)
    }

    /// Continues with `next` once the caller has performed the effects so far.
    fn then(&mut self, at: Progress, id: UnitId, next: Next) {
        if !self.effects.is_empty() {
            return self.effects.push((id, Effect::Resume(Continuation(next))));
        }
        match next {
            Next::CheckStartTimeout => {
                if self.units[id]
                    .ready_by
                    .take_if(|it| *it <= at.now)
                    .is_some()
                {
                    self.fail_startup(at, id);
                }
                self.then(at, id, Next::ContinueRestarts);
            }
            Next::ContinueRestarts => self.continue_restarts(at),
            Next::FinishExit(end) => self.finish_exit(at, id, end),
            Next::FinishCrash => self.units[id].is_ready = false,
            Next::BecomeReady => self.become_ready(at, id),
            Next::UnblockDependents => self.unblock_dependents(at, id),
            Next::FailStartup => self.fail_startup(at, id),
        }
    }

    /// Schedules the units whose dependencies have all been ready.
    fn start_unblocked(&mut self, now: Time) {
        for (id, unit) in self.units.iter_mut().enumerate() {
            let is_unready = |name| self.unready.contains_key(name);
            if unit.phase == Phase::Waiting
                && unit.policy.starts_with_the_run()
                && !unit.policy.after.iter().any(is_unready)
            {
                unit.phase = Phase::Backoff(now);
                unit.ready_by = Some(now.plus(unit.policy.start_timeout_us));
                self.effects.push((id, Effect::SetTimer));
            }
        }
    }

    fn start(&mut self, now: Time, id: UnitId) {
        (self.units[id].started_at, self.units[id].is_condemned) = (now, false);
        self.units[id].is_alive = false;
        self.effects.push((id, Effect::Starting));
        self.effects.push((id, Effect::Launch));
    }

    /// Makes a running unit ready if its policy waits for `event`.
    fn observe(&mut self, at: Progress, id: UnitId, event: ReadyWhen) {
        let unit = &self.units[id];
        if unit.is_starting() && unit.policy.ready_when == event {
            self.become_ready(at, id);
        }
    }

    fn become_ready(&mut self, at: Progress, id: UnitId) {
        let unit = &mut self.units[id];
        (unit.is_ready, unit.ready_by, unit.is_overdue) = (true, None, false);
        if unit.policy.ready_when == ReadyWhen::Observed {
            self.effects.push((id, Effect::Ready));
        }
        if !std::mem::replace(&mut unit.has_been_ready, true) {
            self.then(at, id, Next::UnblockDependents);
        }
    }

    /// Counts a unit that is ready for the first time. After a program's last copy, starts the
    /// units that wait for that program.
    fn unblock_dependents(&mut self, at: Progress, id: UnitId) {
        let program = &self.units[id].policy.program;
        let Some(copies) = self.unready.get_mut(program) else {
            return;
        };
        *copies -= 1;
        if *copies > 0 {
            return;
        }
        self.unready.remove(program);
        match self.unready.is_empty() {
            _ if at.have_faults_begun => {}
            true => self.effects.push((id, Effect::AllReady)),
            false => self.start_unblocked(at.now),
        }
    }

    /// Ends the run if the faults wait for a unit that will not be ready in time.
    fn fail_startup(&mut self, at: Progress, id: UnitId) {
        if !at.have_faults_begun {
            self.has_failed_to_start = true;
            self.effects.push((id, Effect::NeverReady));
        }
    }

    fn exit(&mut self, at: Progress, id: UnitId, end: ProgramEnd) {
        self.effects.push((id, Effect::Kill(Unsynced::Kept)));
        self.then(at, id, Next::FinishExit(end));
    }

    fn crash(&mut self, at: Progress, id: UnitId, unsynced: Unsynced) {
        let (unit, loses_power) = (&mut self.units[id], unsynced != Unsynced::Kept);
        // A crashed unit has no process to kill, and a machine that is off must stay off.
        if unit.phase == Phase::Exited || unit.phase == Phase::Crashed && !loses_power {
            return;
        }
        let had_process = unit.has_process();
        (unit.phase, unit.awaits_signal) = (Phase::Crashed, false);
        self.effects.push((id, Effect::Kill(unsynced)));
        self.then(at, id, Next::FinishCrash);
        if loses_power {
            self.effects.push((id, Effect::ReleaseMachine));
        }
        if had_process {
            self.effects.push((id, Effect::Stopped(KILLED)));
        }
        self.start_pod_if_drained(at.now, id);
    }
}
