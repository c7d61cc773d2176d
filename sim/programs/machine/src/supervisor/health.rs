//! Counts the failed health checks of ready units. As in Docker, a unit is *unhealthy* after a
//! number of consecutive failures, is healthy again after one success, and is never restarted for
//! its health.

use super::Supervisor;
use super::messages::{Effect, Progress, UnitId};
use super::unit::Unit;

/// The time that a unit gets to become healthy again after the recovery period, in microseconds. It
/// is far beyond the usual timeouts and backoffs, so that a slow recovery does not fail the run.
const HEALTH_RECOVERY_US: u64 = 1_200_000_000;

impl Unit {
    fn is_unhealthy(&self) -> bool {
        let retries = self.policy.health_retries;
        self.is_ready && retries.is_some_and(|it| self.failed_checks >= it)
    }

    /// Whether the unit was healthy earlier, and its checks will show if it is so again.
    fn may_regain_health(&self) -> bool {
        self.policy.health_retries.is_some() && self.has_been_ready && !self.is_permanently_down()
    }

    /// Returns the time for which the unit may be overdue, in microseconds.
    pub(super) fn overdue_us_max(&self) -> u64 {
        match self.may_regain_health() {
            true => self.policy.start_timeout_us.max(HEALTH_RECOVERY_US),
            false => self.policy.start_timeout_us,
        }
    }

    /// Whether the unit is running, but no health check has succeeded since the recovery period.
    pub fn stays_unhealthy(&self) -> bool {
        self.is_overdue && self.may_regain_health() && (self.is_unhealthy() || self.is_starting())
    }
}

impl Supervisor {
    pub(super) fn pass_check(&mut self, id: UnitId) {
        let unit = &mut self.units[id];
        if unit.is_unhealthy() {
            self.effects.push((id, Effect::Healthy));
        }
        unit.failed_checks = 0;
        unit.is_overdue &= !unit.is_ready;
    }

    /// The failures of a starting unit count only if a dependent unit gives up on it.
    pub(super) fn fail_check(&mut self, at: Progress, id: UnitId) {
        let unit = &mut self.units[id];
        if unit.is_ready {
            unit.failed_checks += 1;
            if Some(unit.failed_checks) == unit.policy.health_retries {
                self.effects.push((id, Effect::Unhealthy));
            }
        } else if let Some(limit_us) = unit
            .policy
            .unhealthy_after_us
            .filter(|_| !unit.has_been_ready)
        {
            unit.failed_checks += 1;
            if Some(unit.failed_checks) >= unit.policy.health_retries
                && at.now.since(unit.started_at) >= limit_us
                && unit.ready_by.take().is_some()
            {
                self.fail_startup(at, id);
            }
        }
    }
}
