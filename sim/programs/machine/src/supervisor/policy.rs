//! The rules by which one copy of a program is supervised. A platform's rules belong here, so that
//! the state machine need not know the platform.

use super::messages::UnitId;
use zabsim_types::machine::ProgramEnd;

/// When a unit starts, becomes ready, restarts and is killed.
#[derive(Clone, Debug)]
pub struct Policy {
    /// The name of the program, which all its copies share.
    pub program: String,
    /// The programs whose copies must all have been ready before this unit starts.
    pub after: Vec<String>,
    /// The required state at the end of the run, if any.
    pub goal: Option<Goal>,
    /// Whether a setup command must succeed before the program runs on an empty disk.
    pub has_setup: bool,
    /// The event that makes the unit ready.
    pub ready_when: ReadyWhen,
    /// The number of consecutive failed health checks that make a ready unit unhealthy, or `None`
    /// if its checks end once it is ready.
    pub health_retries: Option<u32>,
    /// The uptime from which those failures end a startup that has never succeeded, in microseconds.
    /// With `None`, only the start timeout does.
    pub unhealthy_after_us: Option<u64>,
    /// For a job that the platform retries, the number of attempts. The run waits for such a job.
    pub attempts: Option<u32>,
    /// Whether each of those attempts gets a new pod.
    pub retries_in_new_pod: bool,
    /// The time in which a liveness probe that always fails stops the unit, in microseconds. `None` if
    /// it has no such probe.
    pub liveness_us: Option<u64>,
    /// Whether the unit gets its stop signal only after the other units of its pod have stopped.
    pub is_sidecar: bool,
    /// `None` if the unit never restarts after it exits by itself.
    pub restart: Option<Restart>,
    /// The time that the unit may take to become ready, or a check to finish, in microseconds.
    pub start_timeout_us: u64,
    /// The time from the stop signal to SIGKILL, in microseconds.
    pub stop_timeout_us: u64,
    /// Whether other units run on the same machine. A graceful stop then keeps the machine.
    pub shares_machine: bool,
    /// The first unit of its pod, or `None` outside one. A pod's units restart together.
    pub pod: Option<UnitId>,
    /// The part of the run in which the unit exists.
    pub lifetime: Lifetime,
}

/// The part of a run in which a unit exists. It has no goal outside that part.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Lifetime {
    /// The whole run.
    Whole,
    /// Until its turn in an upgrade.
    UntilUpgrade,
    /// From the turn of its pod in an upgrade, or from the beginning of that for a new pod.
    FromUpgrade,
}

/// The required state of a unit at the end of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Goal {
    /// The unit must be running and ready.
    Service,
    /// The unit must have exited.
    Job,
    /// The unit generates load, and is stopped before the checks start.
    Workload,
    /// The unit is a job that starts only when the final state is checked.
    Check,
}

/// The event that makes a unit ready.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadyWhen {
    /// Its program has started.
    Started,
    /// The caller has observed a sign of readiness, such as a port or a health check.
    Observed,
    /// Its program has exited with code 0, and does not restart.
    Succeeded,
}

/// The exits after which a unit restarts.
#[derive(Clone, Copy, Debug)]
pub struct Restart {
    /// The time from the exit to the next start, in microseconds.
    pub delay_us: u64,
    /// How that delay grows, or `None` if it is constant.
    pub backoff: Option<Backoff>,
    /// Whether it restarts only once a fault has fired, and not in a crash loop.
    pub only_after_faults: bool,
    /// Whether it restarts after exit code 0.
    pub after_success: bool,
    /// Whether it restarts after another exit code.
    pub after_error: bool,
    /// Whether it restarts after a signal has killed it.
    pub after_signal: bool,
}

/// A restart delay that doubles with each consecutive exit.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    /// The delay of a first restart that precedes the doubling, in microseconds.
    pub first_delay_us: Option<u64>,
    /// The longest delay, in microseconds.
    pub delay_us_max: u64,
    /// The uptime after which the delay is the initial one again, in microseconds.
    pub reset_after_us: u64,
}

impl Policy {
    pub(super) fn starts_with_the_run(&self) -> bool {
        self.goal != Some(Goal::Check) && self.lifetime != Lifetime::FromUpgrade
    }
}

impl Restart {
    /// Whether the unit restarts after it has ended by itself in this way.
    pub(super) fn follows(&self, end: &ProgramEnd) -> bool {
        match end {
            ProgramEnd::Failed(_) | ProgramEnd::Hung(_) => false,
            ProgramEnd::Exited(0) => self.after_success,
            ProgramEnd::Exited(_) => self.after_error,
            ProgramEnd::Killed(_) => self.after_signal,
        }
    }
}
