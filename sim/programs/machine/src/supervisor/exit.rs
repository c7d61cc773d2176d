//! Decides what follows the exit of a unit's command: the program after its setup, a restart after
//! a delay, or nothing.

use super::Supervisor;
use super::messages::{Effect, Next, Progress, UnitId};
use super::policy::ReadyWhen;
use super::unit::{Phase, Unit};
use zabsim_types::Time;
use zabsim_types::machine::ProgramEnd;

/// With a backoff, a failure counts toward a crash loop only if the uptime or the next delay
/// reaches this many microseconds. The first restarts are too quick for a dependency to recover.
const COUNTED_ATTEMPT_US: u64 = 10_000_000;

impl Unit {
    /// Returns the delay of a restart after an exit at `now`, and whether that attempt was long
    /// enough to count toward a crash loop.
    fn advance_backoff(&mut self, now: Time) -> (u64, bool) {
        let delay_us = self.policy.restart.map_or(0, |it| it.delay_us);
        let Some(backoff) = self.policy.restart.and_then(|it| it.backoff) else {
            return (delay_us, true);
        };
        let uptime_us = now.since(self.started_at);
        if uptime_us >= backoff.reset_after_us {
            self.backoff_us = 0;
        }
        self.backoff_us = match (self.backoff_us, backoff.first_delay_us) {
            (0, Some(first_us)) => first_us,
            (latest_us, _) => (2 * latest_us).min(backoff.delay_us_max).max(delay_us),
        };
        let is_counted = self.backoff_us.max(uptime_us) >= COUNTED_ATTEMPT_US;
        (self.backoff_us, is_counted)
    }

    fn restarts_after(&self, end: &ProgramEnd, at: Progress) -> bool {
        if self.is_stopping() {
            return !self.is_retired && !matches!(end, ProgramEnd::Failed(_) | ProgramEnd::Hung(_));
        }
        self.policy.restart.is_some_and(|it| {
            let is_excused = at.has_fault_fired && !self.is_in_crash_loop() && !self.has_quit();
            it.follows(end) && (!it.only_after_faults || is_excused)
        })
    }
}

impl Supervisor {
    pub(super) fn finish_exit(&mut self, at: Progress, id: UnitId, mut end: ProgramEnd) {
        let unit = &mut self.units[id];
        let was_stopping = unit.is_stopping() && !unit.is_condemned;
        if unit.is_retired && matches!(end, ProgramEnd::Exited(_) | ProgramEnd::Killed(_)) {
            end = ProgramEnd::Exited(0);
        }
        let has_succeeded = end == ProgramEnd::Exited(0) && !unit.is_condemned;
        (unit.is_ready, unit.awaits_signal) = (false, false);
        if was_stopping && !unit.policy.shares_machine {
            self.effects.push((id, Effect::ReleaseMachine));
        }
        if unit.phase == Phase::SettingUp && has_succeeded {
            unit.is_set_up = true;
            self.effects.push((id, Effect::SetUp));
            self.effects.push((id, Effect::Launch));
            return;
        }
        let (delay_us, is_counted) = match was_stopping {
            true => (0, true),
            false => unit.advance_backoff(at.now),
        };
        let is_late = at.have_faults_ended && at.now >= self.excused_until;
        unit.late_failures += u32::from(is_late && is_counted && !has_succeeded);
        let has_quit = has_succeeded && unit.phase == Phase::Running;
        unit.late_quits += u32::from(is_late && has_quit);
        unit.failed_attempts += u32::from(!has_succeeded && !was_stopping);
        let is_exhausted =
            (unit.policy.attempts).is_some_and(|limit| unit.failed_attempts >= limit);
        if !is_exhausted && unit.restarts_after(&end, at) {
            if !has_succeeded && !was_stopping {
                unit.begin_probation(at.now, delay_us);
                let new_pod = unit
                    .policy
                    .retries_in_new_pod
                    .then_some((id, Effect::ReleaseMachine));
                self.effects.extend(new_pod);
            }
            unit.phase = match was_stopping && unit.policy.pod.is_some() {
                true => Phase::Drained,
                false => Phase::Backoff(at.now.plus(delay_us)),
            };
            self.effects.push((id, Effect::Stopped(end)));
            return self.start_pod_if_drained(at.now, id);
        }
        (unit.phase, unit.ready_by, unit.has_succeeded) = (Phase::Exited, None, has_succeeded);
        self.exited += 1;
        // A job has not failed by itself if the faults have used up its attempts.
        let met_faults = at.has_fault_fired && self.healed_at.is_none_or(|at| unit.started_at < at);
        self.effects.push(match is_exhausted && met_faults {
            true => (id, Effect::Stopped(end)),
            false => (id, Effect::Ended(end)),
        });
        self.retire_sidecars(at.now, id);
        self.start_pod_if_drained(at.now, id);
        let unit = &self.units[id];
        if has_succeeded && unit.policy.ready_when == ReadyWhen::Succeeded {
            self.then(at, id, Next::BecomeReady);
        } else if !unit.has_been_ready {
            self.then(at, id, Next::FailStartup);
        }
    }

    pub(super) fn abandon(&mut self, at: Progress, id: UnitId) {
        let unit = &mut self.units[id];
        let has_backoff = (unit.policy.restart).is_some_and(|restart| restart.backoff.is_some());
        if has_backoff || !matches!(unit.phase, Phase::Backoff(_)) {
            return;
        }
        (unit.phase, unit.ready_by) = (Phase::Exited, None);
        self.exited += 1;
        self.effects.push((id, Effect::Abandoned));
        if !unit.has_been_ready {
            self.then(at, id, Next::FailStartup);
        }
    }

    /// Returns each backoff to its initial delay, so that the recovery period does not depend on
    /// the length of the faults.
    pub(super) fn reset_backoffs(&mut self, now: Time) {
        self.healed_at = Some(now);
        for (id, unit) in self.units.iter_mut().enumerate() {
            if let Some(restart) = unit.policy.restart.filter(|it| it.backoff.is_some()) {
                unit.backoff_us = 0;
                if let Phase::Backoff(due) = &mut unit.phase {
                    *due = now.plus(restart.delay_us).min(*due);
                    self.effects.push((id, Effect::SetTimer));
                }
            }
        }
    }
}
