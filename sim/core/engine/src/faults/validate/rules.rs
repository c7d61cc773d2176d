//! The limits, types and helpers that all parts of the validation share.

use crate::spec::Plan;
use zabsim_collections::Lookup;
use zabsim_types::Error;

/// Maximum number of servers in an ensemble.
pub const SERVERS_MAX: u32 = 21;

/// Maximum tick length in milliseconds. It is bounded because timeouts span many ticks.
pub(super) const TICK_MS_MAX: u32 = 3_600_000;

/// The result of one validation step. The error is the message for the user.
pub(super) type CheckResult = Result<(), Error>;

/// Fails with the message from `otherwise` unless the condition `holds`.
pub(super) fn require<E: Into<Error>>(holds: bool, otherwise: impl FnOnce() -> E) -> CheckResult {
    if holds {
        Ok(())
    } else {
        Err(otherwise().into())
    }
}

pub(super) fn check_range(what: &str, (min, max): (u64, u64)) -> CheckResult {
    require(min <= max, || {
        format!("{what}: the minimum ({min} µs) exceeds the maximum ({max} µs)")
    })
}

/// The servers, clients and labels that a fault may refer to.
pub(super) struct Scope<'a> {
    pub(super) plan: &'a Plan,
    /// The current number of clients, which can exceed the plan's during a run.
    pub(super) clients: u32,
    /// The index of the fault with each label.
    pub(super) labels: &'a Lookup<&'a str, usize>,
}

/// Which of the context-dependent targets are valid in the part of a fault that is being checked.
#[derive(Clone, Copy)]
pub(super) struct AllowedTargets {
    pub(super) sender: bool,
    pub(super) receiver: bool,
    pub(super) rest: bool,
    /// Whether a target may name the hosts of programs.
    pub(super) programs: bool,
    /// Whether a program's event triggers the fault, so that the sender is that program.
    pub(super) is_sender_a_program: bool,
}
