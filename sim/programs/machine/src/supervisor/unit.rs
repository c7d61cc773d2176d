//! The state of one supervised copy of a program.

use super::policy::{Goal, Lifetime, Policy};
use zabsim_types::Time;

/// A service that fails this many times after all faults have ended is in a crash loop.
const CRASH_LOOP_FAILURES: u32 = 3;

/// Minimum length of the probation period. After a failure, a service is on probation: it must run
/// for twice its previous uptime to count as recovered.
const PROBATION_US_MIN: u64 = 1_000_000;

/// Maximum length of the probation period.
const PROBATION_US_MAX: u64 = 120_000_000;

/// A stage in the life of one copy of a program.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    /// The copy waits for the programs in its `after` option to be ready.
    Waiting,
    /// The copy's setup command is running.
    SettingUp,
    /// The copy's program is running.
    Running,
    /// The copy has received SIGTERM, and is killed at this time.
    Stopping(Time),
    /// The copy starts when the other containers of its pod have stopped.
    Drained,
    /// The copy has exited, and restarts at this time.
    Backoff(Time),
    /// A fault has crashed the copy. It restarts when all such faults have ended.
    Crashed,
    /// The copy has exited and will not restart.
    Exited,
}

/// One supervised copy of a program, like a unit in systemd.
pub struct Unit {
    pub(super) policy: Policy,
    pub(super) phase: Phase,
    /// Whether the copy's files are in place and its setup command has succeeded.
    pub(super) is_set_up: bool,
    /// Whether the copy is ready now.
    pub(super) is_ready: bool,
    /// Whether the copy has been ready at any time in the run.
    pub(super) has_been_ready: bool,
    /// The time by which the copy must be ready for the first time, or `None` if no such deadline
    /// is pending.
    pub(super) ready_by: Option<Time>,
    /// The number of times that the copy has failed since all faults ended, and after
    /// `Supervisor::excused_until`.
    pub(super) late_failures: u32,
    /// The number of times that the copy has exited by itself with code 0 in the same period.
    pub(super) late_quits: u32,
    /// Whether the copy has exited with code 0, and will not restart.
    pub(super) has_succeeded: bool,
    /// The number of consecutive health checks that have failed since the copy became ready.
    pub(super) failed_checks: u32,
    /// The latest restart delay under a backoff, in microseconds. It is 0 before the first.
    pub(super) backoff_us: u64,
    /// The number of times that the copy has failed by itself.
    pub(super) failed_attempts: u32,
    /// Whether the copy is stopping, but its stop signal waits for the other units of its pod.
    pub(super) awaits_signal: bool,
    /// Whether the copy has been told to stop for good, so that any exit is a success.
    pub(super) is_retired: bool,
    /// Whether the platform is stopping the copy because it seems broken.
    pub(super) is_condemned: bool,
    /// Whether a liveness probe has succeeded since the copy's latest start.
    pub(super) is_alive: bool,
    /// The time of the copy's latest start.
    pub(super) started_at: Time,
    /// The time until which the copy must keep running to show that its last failure does not
    /// recur.
    pub(super) probation_until: Time,
    /// Whether the copy should have been ready and healthy since the recovery period ended, but has
    /// not been. That period is the time allowed for recovery after all faults have ended.
    pub(super) is_overdue: bool,
}

impl Unit {
    pub(super) fn new(policy: Policy) -> Unit {
        Unit {
            policy,
            phase: Phase::Waiting,
            is_set_up: false,
            is_ready: false,
            has_been_ready: false,
            ready_by: None,
            late_failures: 0,
            late_quits: 0,
            has_succeeded: false,
            failed_checks: 0,
            backoff_us: 0,
            failed_attempts: 0,
            awaits_signal: false,
            is_retired: false,
            is_condemned: false,
            is_alive: false,
            started_at: Time::ZERO,
            probation_until: Time::ZERO,
            is_overdue: false,
        }
    }

    /// Returns the copy's next deadline: a kill, a restart or the start timeout. Returns `None` if
    /// there is none.
    #[inline]
    pub fn next_at(&self) -> Option<Time> {
        let timer = match self.phase {
            Phase::Stopping(at) | Phase::Backoff(at) => Some(at),
            _ => None,
        };
        timer.into_iter().chain(self.ready_by).min()
    }

    /// Whether an upgrade has yet to add the unit, or has removed it.
    pub fn is_absent(&self) -> bool {
        match self.policy.lifetime {
            Lifetime::Whole => false,
            Lifetime::UntilUpgrade => self.is_retired,
            Lifetime::FromUpgrade => self.phase == Phase::Waiting,
        }
    }

    pub(super) fn goal(&self) -> Option<Goal> {
        let has_outlived_pod = self.policy.is_sidecar && self.is_retired;
        self.policy
            .goal
            .filter(|_| !self.is_absent() && !has_outlived_pod)
    }

    /// Whether the setup command or the program is running.
    pub fn has_process(&self) -> bool {
        matches!(
            self.phase,
            Phase::SettingUp | Phase::Running | Phase::Stopping(_)
        )
    }

    /// Whether the program is running, which includes a graceful stop.
    #[inline]
    pub fn is_running(&self) -> bool {
        matches!(self.phase, Phase::Running | Phase::Stopping(_))
    }

    /// Whether the program is running, and waits to become ready.
    #[inline]
    pub fn is_starting(&self) -> bool {
        self.phase == Phase::Running && !self.is_ready
    }

    /// Whether the program has received the stop signal.
    pub fn is_stopping(&self) -> bool {
        matches!(self.phase, Phase::Stopping(_))
    }

    /// Whether the unit is stopping, or was ready and may be so again.
    pub fn is_restarting(&self) -> bool {
        self.is_stopping() || self.has_been_ready && !self.is_ready && self.phase != Phase::Exited
    }

    /// Whether the unit's dependencies are ready, and it is about to start for the first time.
    pub fn awaits_first_start(&self) -> bool {
        matches!(self.phase, Phase::Backoff(_)) && !self.is_set_up
    }

    /// Whether a timer at `now` starts the unit.
    #[inline]
    pub fn is_due_to_start(&self, now: Time) -> bool {
        matches!(self.phase, Phase::Backoff(at) if at <= now)
    }

    /// Whether the unit's files are in place and its setup command has succeeded.
    pub fn is_set_up(&self) -> bool {
        self.is_set_up
    }

    /// Whether the unit's next command is its setup command.
    pub fn needs_setup(&self) -> bool {
        self.policy.has_setup && !self.is_set_up
    }

    /// Whether the unit has exited without a restart, or is in a crash loop.
    pub fn is_permanently_down(&self) -> bool {
        self.phase == Phase::Exited || self.is_in_crash_loop()
    }

    /// Whether the unit has exited with code 0 for good, or keeps doing so after the faults.
    pub fn has_quit(&self) -> bool {
        self.has_succeeded || self.late_quits >= CRASH_LOOP_FAILURES
    }

    /// If the unit is a service that its liveness probe may still put into a crash loop, returns how long
    /// that can take, in microseconds.
    pub(super) fn pending_liveness_us(&self) -> Option<u64> {
        let is_pending = self.goal() == Some(Goal::Service) && !self.is_permanently_down();
        let restart_us = self
            .policy
            .liveness_us
            .filter(|_| is_pending && !self.is_alive)?;
        Some(
            u64::from(CRASH_LOOP_FAILURES + 1)
                * (restart_us + self.policy.stop_timeout_us + PROBATION_US_MAX),
        )
    }

    /// Whether the unit is a job that the platform still runs or retries.
    pub(super) fn is_pending_job(&self) -> bool {
        self.policy.attempts.is_some() && self.phase != Phase::Exited && !self.is_absent()
    }

    pub(super) fn is_in_crash_loop(&self) -> bool {
        self.late_failures >= CRASH_LOOP_FAILURES
    }

    /// Records a failure at `now`, which a restart follows after `delay_us`.
    pub(super) fn begin_probation(&mut self, now: Time, delay_us: u64) {
        let probation_us =
            (2 * now.since(self.started_at)).clamp(PROBATION_US_MIN, PROBATION_US_MAX);
        self.probation_until = now.plus(delay_us).plus(probation_us);
    }
}
