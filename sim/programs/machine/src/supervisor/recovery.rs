//! Decides how long a run must continue after its faults, and whether the units have met their
//! goals.

use super::Supervisor;
use super::messages::{Effect, Progress, UnitId};
use super::policy::Goal;
use super::unit::{Phase, Unit};
use zabsim_types::Time;

impl Supervisor {
    fn with_goal(&self, goal: Goal) -> impl Iterator<Item = &Unit> {
        self.units.iter().filter(move |it| it.goal() == Some(goal))
    }

    /// Returns the time until which the run must continue to detect a crash loop, or `None` if
    /// every service has either recovered or failed permanently.
    pub fn probation_end(&self, now: Time) -> Option<Time> {
        let must_run = |unit: &&Unit| {
            let restart = unit.policy.restart;
            unit.goal() == Some(Goal::Service) || restart.is_some_and(|it| it.only_after_faults)
        };
        let services = self.units.iter().filter(must_run);
        let undecided = services.filter(|it| !it.is_permanently_down());
        let end = undecided.map(|it| it.probation_until).max()?;
        (end > now && self.has_live_units()).then_some(end)
    }

    /// Iterates over the jobs that are running or will run again.
    pub fn unfinished_jobs(&self) -> impl Iterator<Item = UnitId> {
        let is_unfinished =
            |unit: &Unit| unit.goal() == Some(Goal::Job) && unit.phase != Phase::Exited;
        (0..self.units.len())
            .filter(move |id| !self.has_failed_to_start && is_unfinished(&self.units[*id]))
    }

    /// Whether a service has failed so often since the faults ended that the run fails.
    pub fn has_crash_loop(&self) -> bool {
        self.with_goal(Goal::Service).any(Unit::is_in_crash_loop)
    }

    pub(super) fn mark_overdue_services(&mut self) {
        for unit in &mut self.units {
            unit.is_overdue = match unit.is_ready {
                true => unit.failed_checks > 0,
                false => unit.goal() == Some(Goal::Service),
            };
        }
    }

    /// Returns the time by which the units that became overdue at `now` must be ready and healthy.
    pub fn overdue_deadline(&self, now: Time) -> Time {
        let overdue = (self.units.iter()).filter(|unit| unit.is_overdue || unit.is_pending_job());
        let deadline = |it: &Unit| it.next_at().unwrap_or(now).plus(it.overdue_us_max());
        let probed = self
            .units
            .iter()
            .filter_map(|unit| Some(now.plus(unit.pending_liveness_us()?)));
        overdue.map(deadline).chain(probed).fold(now, Time::max)
    }

    /// Whether an overdue service may still become ready and healthy, a retried job complete, or a
    /// liveness probe succeed.
    pub fn has_restarting_services(&self) -> bool {
        let mut units = self.units.iter();
        self.has_live_units()
            && units.any(|unit| {
                unit.is_overdue && unit.phase != Phase::Exited
                    || unit.is_pending_job()
                    || unit.pending_liveness_us().is_some()
            })
    }

    pub(super) fn stop_workloads(&mut self, at: Progress) {
        if !self.has_running_checks() {
            return;
        }
        for id in 0..self.units.len() {
            if self.units[id].policy.goal == Some(Goal::Workload) {
                self.retire(at.now, id);
            }
        }
    }

    /// Whether a workload has yet to exit after [`StopWorkloads`](super::Input::StopWorkloads).
    pub fn has_stopping_workloads(&self) -> bool {
        self.units
            .iter()
            .any(|it| it.is_retired && it.is_stopping())
    }

    pub(super) fn start_checks(&mut self, now: Time) {
        if !self.has_running_checks() {
            return;
        }
        for (id, unit) in self.units.iter_mut().enumerate() {
            if unit.policy.goal == Some(Goal::Check) {
                unit.phase = Phase::Backoff(now);
                self.effects.push((id, Effect::SetTimer));
            }
        }
    }

    /// Returns the time by which the checks that start at `now` must have finished.
    pub fn check_deadline(&self, now: Time) -> Time {
        let timeouts_us = self
            .with_goal(Goal::Check)
            .map(|it| it.policy.start_timeout_us);
        now.plus(timeouts_us.max().unwrap_or(0))
    }

    /// Whether a check is running or will run.
    pub fn has_running_checks(&self) -> bool {
        let mut checks = self.with_goal(Goal::Check);
        self.has_live_units() && checks.any(|it| it.phase != Phase::Exited)
    }

    /// Returns the unit's goal if it is unmet at the end of the run. If the run `is_cut_short`,
    /// the unit need not have finished or recovered. No goal applies after a failed startup.
    pub fn unmet_goal(&self, id: UnitId, is_cut_short: bool) -> Option<Goal> {
        let unit = &self.units[id];
        let is_unmet = match unit.goal()? {
            Goal::Service => {
                unit.is_permanently_down() || unit.is_overdue && !unit.is_ready && !is_cut_short
            }
            Goal::Job | Goal::Check => unit.phase != Phase::Exited && !is_cut_short,
            Goal::Workload => false,
        };
        unit.policy
            .goal
            .filter(|_| is_unmet && !self.has_failed_to_start)
    }
}
