//! Rolling restarts. Each has its own queue of units. The next unit gets the stop signal when the
//! previous one is ready again.

use super::Supervisor;
use super::messages::{Effect, Next, Progress, UnitId};
use super::unit::{Phase, Unit};
use std::collections::VecDeque;

/// The progress of one rolling restart.
#[derive(Default)]
pub(super) struct RollingRestart {
    /// The unit that is restarting, if any.
    current: Option<UnitId>,
    /// The units that have yet to restart, in order.
    queue: VecDeque<UnitId>,
    /// Whether the units restart with their upgraded version. `None` keeps their version.
    upgrades: Option<bool>,
}

impl RollingRestart {
    fn may_continue(&self, units: &[Unit]) -> bool {
        (self.current).is_none_or(|id| units[id].is_ready || units[id].phase == Phase::Exited)
    }
}

impl Supervisor {
    pub(super) fn queue_restart(&mut self, id: u32, unit: UnitId, upgrades: Option<bool>) {
        let restart = self.rolling_restarts.entry(id).or_default();
        restart.queue.push_back(unit);
        restart.upgrades = upgrades;
    }

    /// Advances every rolling restart, and removes those that have finished.
    pub(super) fn continue_restarts(&mut self, at: Progress) {
        while !at.have_faults_ended
            && let Some((&key, restart)) =
                (self.rolling_restarts.iter_mut()).find(|(_, it)| it.may_continue(&self.units))
        {
            restart.current = restart.queue.pop_front();
            let Some(id) = restart.current else {
                self.rolling_restarts.remove(&key);
                continue;
            };
            if let Some(upgrades) = restart.upgrades {
                self.effects.push((id, Effect::SelectVersion(upgrades)));
            }
            // A unit in any other phase is already restarting or has ended.
            let unit = &mut self.units[id];
            if unit.phase == Phase::Running {
                unit.phase = Phase::Stopping(at.now.plus(unit.policy.stop_timeout_us));
                unit.is_ready = false;
                self.effects.push((id, Effect::Terminate));
                return self.then(at, id, Next::ContinueRestarts);
            }
        }
    }

    /// Returns the units that still wait for their turn, each after the ID of its rolling restart.
    pub fn queued_restarts(&self) -> Vec<(u32, UnitId)> {
        let restarts = self.rolling_restarts.iter();
        let queued = restarts.flat_map(|(id, it)| it.queue.iter().map(|unit| (*id, *unit)));
        queued.collect()
    }
}
