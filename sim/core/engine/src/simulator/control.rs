//! The failures that halt the event loop.

use crate::environment::event_queue::Event;
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::{Time, diagnosis};

/// Maximum number of events at one instant of virtual time before the run counts as stuck. A normal
/// run has a few dozen per instant.
const EVENTS_AT_INSTANT_MAX: u32 = 1_000_000;

/// Decides whether the run may continue. Of each kind of failure, it keeps the first.
#[derive(Default)]
pub struct Control {
    /// Whether a step check has failed.
    violated: bool,
    /// The message of a panic or fatal simulation error, if there was one.
    panicked: Option<Diagnosis>,
    /// The limitation of zabsim that stopped the run, if one did.
    limitation: Option<Diagnosis>,
    /// A description of a loop that keeps virtual time from advancing, if one was detected.
    livelock: Option<Diagnosis>,
    /// Number of events since virtual time last advanced.
    events_at_instant: u32,
}

impl Control {
    /// Whether a violation, panic, endless loop or limitation has stopped the run.
    #[inline]
    pub fn is_halted(&self) -> bool {
        self.violated
            || self.panicked.is_some()
            || self.livelock.is_some()
            || self.limitation.is_some()
    }

    /// Returns how the run ended if it is halted, and otherwise `None`.
    pub(crate) fn early_ending(&self) -> Option<Ending> {
        if self.violated {
            return Some(Ending::Violated);
        }
        if self.limitation.is_some() {
            return Some(Ending::LivenessWaived("the run ended early".to_string()));
        }
        let panicked = self.panicked.clone().map(Ending::Panicked);
        panicked.or_else(|| self.livelock.clone().map(Ending::Stuck))
    }

    /// The limitation of zabsim that stopped the run, if one did.
    pub fn limitation(&self) -> Option<&Diagnosis> {
        self.limitation.as_ref()
    }

    pub(super) fn halt_at_violation(&mut self) {
        self.violated = true;
    }

    pub fn halt_at_panic(&mut self, found: Diagnosis) {
        self.panicked.get_or_insert(found);
    }

    pub(super) fn halt_at_livelock(&mut self, found: Diagnosis) {
        self.livelock.get_or_insert(found);
    }

    /// Halts the run because a limitation of zabsim or of the real machine prevents simulating
    /// `host`. This does not count as a failure of the host's program.
    pub fn halt_at_limitation(&mut self, host: &str, reason: &str) {
        let message = format!("zabsim cannot simulate {host}: {reason}");
        self.limitation
            .get_or_insert(Diagnosis::new(Code::NotSimulated, message).with_error(reason));
    }

    /// Records that virtual time has advanced.
    pub(super) fn begin_instant(&mut self) {
        self.events_at_instant = 0;
    }

    /// Counts an event that did not advance virtual time, and halts the run after too many.
    #[inline]
    pub(super) fn count_simultaneous(&mut self, at: Time, event: &Event) {
        self.events_at_instant += 1;
        if self.events_at_instant > EVENTS_AT_INSTANT_MAX {
            self.halt_at_livelock(diagnosis!(
                EventLoop,
                "virtual time cannot advance: {EVENTS_AT_INSTANT_MAX} events at {at}, each \
                 scheduling another without a delay; the last was {event:?}"
            ));
        }
    }
}

/// How the execution of a run ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ending {
    /// The run completed. `all_returned` is set if every client program also returned.
    Finished { all_returned: bool },
    /// A step check failed.
    Violated,
    /// The run made no progress, for this reason.
    Stuck(Diagnosis),
    /// The run could not finish, for this reason, but liveness is not guaranteed in that situation.
    LivenessWaived(String),
    /// The system under test panicked.
    Panicked(Diagnosis),
}
