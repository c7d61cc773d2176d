//! Rolling restarts. Each has its own queue of units. The next unit gets the stop signal when the
//! previous one is ready again, unless several may be unready at a time. The first unit of a pod
//! stands for all of its units.

use super::Supervisor;
use super::messages::{Effect, Next, Progress, UnitId};
use super::policy::Lifetime;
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
    /// The new units that wait for another new one.
    deferred: Vec<UnitId>,
    /// Whether the units restart with their upgraded version. `None` keeps their version.
    upgrades: Option<bool>,
}

impl RollingRestart {
    fn may_continue(&self, units: &[Unit]) -> bool {
        let is_blocked = match self.queue.front() {
            Some(next) => self.upgrades == Some(true) && awaits_new_unit(units, *next),
            None => !self.restarted.is_empty(),
        };
        self.restarted.len() < self.at_once as usize && self.deferred.is_empty() && !is_blocked
    }

    fn forget_finished(&mut self, units: &[Unit]) {
        let is_pending =
            |it: &Unit| !it.is_ready && it.phase != Phase::Exited && it.phase != Phase::Waiting;
        (self.restarted).retain(|id| pod_of(units, *id).any(|it| is_pending(&units[it])));
    }
}

/// Whether `id` must start after a unit that an upgrade adds, and that has not been ready yet.
fn awaits_new_unit(units: &[Unit], id: UnitId) -> bool {
    units.iter().any(|other| {
        other.policy.lifetime == Lifetime::FromUpgrade
            && !other.has_been_ready
            && units[id].policy.after.contains(&other.policy.program)
    })
}

/// Iterates over the units in the pod of `id`, or over `id` alone if it is not in one.
fn pod_of(units: &[Unit], id: UnitId) -> impl Iterator<Item = UnitId> {
    let pod = units[id].policy.pod;
    let candidates = pod.map_or(id..id + 1, |_| 0..units.len());
    candidates.filter(move |it| units[*it].policy.pod == pod)
}

impl Supervisor {
    pub(super) fn queue_restart(
        &mut self,
        now: Time,
        id: u32,
        unit: UnitId,
        upgrades: Option<bool>,
        at_once: u32,
    ) {
        let restart = self.rolling_restarts.entry(id).or_default();
        (restart.upgrades, restart.at_once) = (upgrades, at_once);
        let first = self.units[unit].policy.pod.unwrap_or(unit);
        if (restart
            .queue
            .iter()
            .chain(&restart.restarted)
            .chain(&restart.deferred))
        .any(|id| *id == first)
        {
            return;
        }
        if self.units[first].phase != Phase::Waiting {
            restart.queue.push_back(first);
        } else if self.units[first].is_absent() && upgrades == Some(true) {
            restart.deferred.push(first);
            self.start_new_units(now);
        }
    }

    /// Starts the new pods that wait for no other. They take no turn, because their readiness may
    /// depend on each other.
    fn start_new_units(&mut self, now: Time) {
        let mut due = Vec::new();
        for restart in self.rolling_restarts.values_mut() {
            for id in (restart.deferred).extract_if(.., |id| !awaits_new_unit(&self.units, *id)) {
                restart.restarted.push(id);
                due.push(id);
            }
        }
        for id in due {
            self.take_turn(now, id, Some(true));
        }
    }

    /// Advances every rolling restart, and removes those that have finished.
    pub(super) fn continue_restarts(&mut self, at: Progress) {
        if !at.have_faults_ended {
            self.start_new_units(at.now);
        }
        let units = &self.units;
        (self.rolling_restarts.values_mut()).for_each(|it| it.forget_finished(units));
        while !at.have_faults_ended
            && let Some((&key, restart)) = (self.rolling_restarts.iter_mut())
                .find(|(_, restart)| restart.may_continue(&self.units))
        {
            let Some(id) = restart.queue.pop_front() else {
                self.rolling_restarts.remove(&key);
                continue;
            };
            if self.units[id].phase != Phase::Exited {
                restart.restarted.push(id);
            }
            let upgrades = restart.upgrades;
            if self.take_turn(at.now, id, upgrades) {
                return self.then(at, id, Next::ContinueRestarts);
            }
        }
    }

    /// Stops the pod or the single unit `first`, and returns whether any unit has to exit.
    fn take_turn(&mut self, now: Time, first: UnitId, upgrades: Option<bool>) -> bool {
        let mut is_stopping = false;
        for id in Vec::from_iter(pod_of(&self.units, first)) {
            let unit = &mut self.units[id];
            self.effects
                .extend(upgrades.map(|it| (id, Effect::SelectVersion(it))));
            match (unit.policy.lifetime, unit.phase) {
                (Lifetime::UntilUpgrade, _) if upgrades == Some(true) => {
                    self.retire(now, id);
                    is_stopping = true;
                }
                (Lifetime::FromUpgrade, Phase::Waiting) if upgrades == Some(true) => {
                    unit.phase = Phase::Drained
                }
                (_, Phase::Backoff(_)) if unit.policy.pod.is_some() => {
                    unit.phase = Phase::Drained;
                    self.effects.push((id, Effect::ReleaseMachine));
                }
                (_, Phase::Running) if unit.policy.is_sidecar => {
                    unit.phase = Phase::Stopping(now.plus(unit.policy.stop_timeout_us));
                    (unit.is_ready, unit.awaits_signal, is_stopping) = (false, true, true);
                    self.effects.push((id, Effect::SetTimer));
                }
                // Any other unit that is not running is already restarting or has ended.
                _ => is_stopping |= self.stop_gracefully(now, id),
            }
        }
        self.start_pod_if_drained(now, first);
        is_stopping
    }

    /// Continues to stop the pod of `id` with its last sidecar, or else schedules its drained units.
    pub(super) fn start_pod_if_drained(&mut self, now: Time, id: UnitId) {
        let stopping = pod_of(&self.units, id).filter(|id| self.units[*id].is_stopping());
        let stopping = Vec::from_iter(stopping);
        if let Some(&last) = stopping.last() {
            if stopping.iter().all(|id| self.units[*id].awaits_signal) {
                self.units[last].awaits_signal = false;
                self.effects.push((last, Effect::Terminate));
            }
            return;
        }
        for id in Vec::from_iter(pod_of(&self.units, id)) {
            if self.units[id].phase == Phase::Drained {
                self.units[id].phase = Phase::Backoff(now);
                self.effects.push((id, Effect::SetTimer));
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

    /// Stops the sidecars in the pod of `id` for good, if its other units have all exited.
    pub(super) fn retire_sidecars(&mut self, now: Time, id: UnitId) {
        let is_sidecar = |id: &UnitId| self.units[*id].policy.is_sidecar;
        let (sidecars, others): (Vec<_>, Vec<_>) = pod_of(&self.units, id).partition(is_sidecar);
        if others
            .iter()
            .all(|id| self.units[*id].phase == Phase::Exited)
        {
            sidecars.into_iter().for_each(|id| self.retire(now, id));
        }
    }

    /// Stops a unit for good, unless it has exited.
    pub(super) fn retire(&mut self, now: Time, id: UnitId) {
        let unit = &mut self.units[id];
        if unit.phase == Phase::Exited || unit.is_retired {
            return;
        }
        // The timer ends a unit that has no process.
        let (timeout_us, effect) = match unit.has_process() {
            true => (unit.policy.stop_timeout_us, Effect::Terminate),
            false => (0, Effect::SetTimer),
        };
        unit.phase = Phase::Stopping(now.plus(timeout_us));
        (unit.is_retired, unit.is_ready) = (true, false);
        self.effects.push((id, effect));
    }

    /// Returns the units that still wait for their turn, each after the ID of its rolling restart.
    pub fn queued_restarts(&self) -> Vec<(u32, UnitId)> {
        let restarts = self.rolling_restarts.iter();
        let queued = restarts.flat_map(|(id, restart)| {
            let units = restart.deferred.iter().chain(&restart.queue);
            units.map(|unit| (*id, *unit))
        });
        queued.collect()
    }
}
