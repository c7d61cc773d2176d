//! The rules by which one copy of a program is supervised. A platform's rules belong here, so that
//! the state machine need not know the platform.

use crate::exit::ProgramEnd;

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
    /// `None` if the unit never restarts after it exits by itself.
    pub restart: Option<Restart>,
    /// The time that the unit may take to become ready, or a check to finish, in microseconds.
    pub start_timeout_us: u64,
    /// The time from the stop signal to SIGKILL, in microseconds.
    pub stop_timeout_us: u64,
    /// Whether other units run on the same machine. A graceful stop then keeps the machine.
    pub shares_machine: bool,
}

/// The required state of a unit at the end of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Goal {
    /// The unit must be running and ready.
    Service,
    /// The unit must have exited.
    Job,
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
    /// Whether it restarts after exit code 0.
    pub after_success: bool,
    /// Whether it restarts after another exit code.
    pub after_error: bool,
    /// Whether it restarts after a signal has killed it.
    pub after_signal: bool,
}

impl Policy {
    /// Returns the delay before the restart that follows `end`, or `None` if there is no restart.
    /// `was_stopping` is whether a rolling restart had sent the stop signal.
    pub(super) fn restart_delay_us(&self, end: &ProgramEnd, was_stopping: bool) -> Option<u64> {
        let restarts = match end {
            ProgramEnd::Failed(_) | ProgramEnd::Hung(_) => return None,
            _ if was_stopping => return Some(0),
            ProgramEnd::Exited(0) => self.restart?.after_success,
            ProgramEnd::Exited(_) => self.restart?.after_error,
            ProgramEnd::Killed(_) => self.restart?.after_signal,
        };
        restarts.then_some(self.restart?.delay_us)
    }
}
