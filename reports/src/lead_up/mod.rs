//! Lists what led up to a violation: a short timeline of the hosts and znodes that it concerns,
//! followed by their state at the violation.
//!
//! Every line is a recorded fact. Only the selection is a heuristic, so no line states that one
//! event caused another. The selection uses typed data, and never the wording of a violation or a
//! fault. The number and the length of the lines are bounded.

mod calls;
mod facts;
mod faults;
mod host_events;
mod nodes;
mod replicas;
mod run;
mod subjects;
#[cfg(test)]
mod tests;

pub use calls::ClientHistory;
pub(crate) use host_events::names_error;

use facts::Facts;
use run::Run;
use zabsim_types::internal::run::{RunReport, Violation};
use zabsim_types::recording::{FaultSpan, Recording};

/// Renders the timeline and the state, each after an empty line. Returns an empty string if no
/// recorded fact qualifies.
pub(crate) fn lead_up(
    report: &RunReport,
    violation: &Violation,
    recording: &Recording,
    history: ClientHistory<'_>,
) -> String {
    let run = Run::new(report, violation, recording, history);
    let subjects = subjects::subjects(&run);
    let mut facts = Facts::until(run.at);
    host_events::add(&run, &subjects, &mut facts);
    nodes::add(&run, &subjects, &mut facts);
    replicas::add(&run, &subjects, &mut facts);
    facts.render()
}

/// Returns the programs that the violation concerns, and the earlier faults that reached them.
pub(crate) fn relevant_faults<'a>(
    report: &RunReport,
    violation: &Violation,
    recording: &'a Recording,
) -> (Vec<String>, Vec<&'a FaultSpan>) {
    let run = Run::new(report, violation, recording, ClientHistory::default());
    let subjects = subjects::subjects(&run);
    let faults = recording.faults.iter().filter(|fault| {
        fault.since <= run.at && subjects.iter().any(|it| faults::reached(&run, fault, it))
    });
    (
        subjects.iter().map(|it| it.name.into()).collect(),
        faults.collect(),
    )
}
