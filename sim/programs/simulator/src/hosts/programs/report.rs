//! The effects that the programs' state returns to the driver, which performs them in order.

use super::Instance;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::faults::aimed::Site;
use zabsim_engine::spec::WarningKind;

/// Maximum number of warnings about one host.
const WARNINGS_MAX: usize = 20;

/// Something that the rest of the simulator must learn about one copy of a program.
pub(crate) enum Report {
    /// An event to record as an input.
    Event(ProgramEvent),
    /// A warning, which is recorded only once.
    Warning(WarningKind, String),
    /// A note for the timeline.
    Note(String),
    /// The run must halt for this reason, because zabsim cannot simulate the program further.
    Limitation(String),
    /// A line of output, which may be a landmark for a guided search.
    Line(Vec<u8>),
    /// The program has reached a site, at which a fault may fire.
    Site(Site),
    /// The program shows its sign of readiness.
    Ready,
    /// The program's health check has failed.
    CheckFailed,
    /// The program no longer shows its sign of readiness.
    Unready,
}

impl From<ProgramEvent> for Report {
    fn from(event: ProgramEvent) -> Report {
        Report::Event(event)
    }
}

impl From<HostEvent> for Report {
    fn from(event: HostEvent) -> Report {
        Report::Event(event.into())
    }
}

impl Instance {
    /// Returns the event for a warning, unless the copy has had the same one or has reached
    /// `WARNINGS_MAX`.
    pub(crate) fn admit_warning(&mut self, warning: String) -> Option<HostEvent> {
        let is_admitted =
            self.warnings.len() < WARNINGS_MAX && self.warnings.insert(warning.clone());
        is_admitted.then_some(HostEvent::Warning(warning))
    }
}
