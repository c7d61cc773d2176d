//! Rolling restarts. Each has its own queue of units. The next unit gets the stop signal when the
//! previous one is ready again, unless several may be unready at a time.

use super::Supervisor;
use super::messages::{Effect, Next, Progress, UnitId};
use super::unit::{Phase, Unit};
use std::collections::VecDeque;
use zabsim_types::Time;

/// The progress of one rolling restart.
#[derive(Default)]
pub(super) struct RollingRestart {
    /// The units whose turn has come, and that are not ready yet.
    restarted: Vec<UnitId>,
    /// The number of those that may be unready at a time.
    at_once: u32,
    /// The units that have yet to restart, in order.
    queue: VecDeque<UnitId>,
    /// Whether the units restart with their upgraded version. `None` keeps their version.
    upgrades: Option<bool>,
}

impl RollingRestart {
    fn may_continue(&self) -> bool {
        let waits_for_more = self.queue.is_empty() && !self.restarted.is_empty();
        self.restarted.len() < self.at_once as usize && !waits_for_more
    }

    fn forget_finished(&mut self, units: &[Unit]) {
        (self.restarted).retain(|id| !units[*id].is_ready && units[*id].phase != Phase::Exited);
    }
}

impl Supervisor {
    pub(super) fn queue_restart(
        &mut self,
        id: u32,
        unit: UnitId,
        upgrades: Option<bool>,
        at_once: u32,
    ) {
        let restart = self.rolling_restarts.entry(id).or_default();
        restart.queue.push_back(unit);
        (restart.upgrades, restart.at_once) = (upgrades, at_once);
    }

    /// Advances every rolling restart, and removes those that have finished.
    pub(super) fn continue_restarts(&mut self, at: Progress) {
        let units = &self.units;
        (self.rolling_restarts.values_mut()).for_each(|it| it.forget_finished(units));
        while !at.have_faults_ended
            && let Some((&key, restart)) =
                (self.rolling_restarts.iter_mut()).find(|(_, it)| it.may_continue())
        {
            let Some(id) = restart.queue.pop_front() else {
                self.rolling_restarts.remove(&key);
                continue;
            };
            if self.units[id].phase != Phase::Exited {
                restart.restarted.push(id);
            }
            if let Some(upgrades) = restart.upgrades {
                self.effects.push((id, Effect::SelectVersion(upgrades)));
            }
            // A unit that is not running is already restarting or has ended.
            if self.stop_gracefully(at.now, id) {
                return self.then(at, id, Next::ContinueRestarts);
            }
        }
    }

    /// Sends the stop signal to a unit if it is running, and returns whether it was.
    pub(super) fn stop_gracefully(&mut self, now: Time, id: UnitId) -> bool {
        let unit = &mut self.units[id];
        let is_running = unit.phase == Phase::Running;
        if is_running {
            unit.phase = Phase::Stopping(now.plus(unit.policy.stop_timeout_us));
            unit.is_ready = false;
            self.effects.push((id, Effect::Terminate));
        }
        is_running
    }

    /// Returns the units that still wait for their turn, each after the ID of its rolling restart.
    pub fn queued_restarts(&self) -> Vec<(u32, UnitId)> {
        let restarts = self.rolling_restarts.iter();
        let queued = restarts.flat_map(|(id, it)| it.queue.iter().map(|unit| (*id, *unit)));
        queued.collect()
    }
}
