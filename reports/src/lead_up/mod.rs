//! Lists what led up to a violation: a short timeline of the hosts and znodes that it concerns,
//! followed by their state at the violation.
//!
//! Every line is a recorded fact. Only the selection is a heuristic, so no line states that one
//! event caused another. The selection uses typed data, and never the wording of a violation or a
//! fault. The number and the length of the lines are bounded.

mod calls;
mod data;
mod facts;
mod faults;
mod host_events;
mod item;
mod last_requests;
mod nodes;
mod replicas;
mod run;
mod subjects;
#[cfg(test)]
mod tests;
mod tree;
mod watches;

pub use calls::ClientHistory;

use crate::hosts::lanes::client_name;
use facts::Facts;
use run::Run;
use zabsim_types::Time;
use zabsim_types::behavior::Step;
use zabsim_types::recording::{FaultSpan, Recording};
use zabsim_types::run::{RunReport, Violation};

/// The facts that led up to a violation.
pub(crate) struct LeadUp {
    /// The timeline and the state, each after an empty line. Empty if no recorded fact qualifies.
    pub(crate) text: String,
    /// The programs that the violation concerns.
    pub(crate) hosts: Vec<String>,
    /// The earlier faults that reached them.
    pub(crate) faults: Vec<FaultSpan>,
}

/// Returns the millisecond in which the request that identifies a stall has ended, or `None` if no
/// request does. A stall is dated from its first gap, and that request can come much later.
pub(crate) fn decisive_ms(
    report: &RunReport,
    recording: &Recording,
    history: ClientHistory<'_>,
) -> Option<u64> {
    let stall = report.behavior.as_ref().filter(|bug| bug.is_stall)?;
    let site = stall.site.as_ref()?;
    matches!(site.step, Step::Request { .. }).then_some(())?;
    let calls = history.calls(Time(u64::MAX));
    let call = calls
        .iter()
        .find(|call| call.since == site.at && client_name(recording, call.client) == site.host)?;
    Some(call.answered().unwrap_or(call.since).as_ms())
}

/// Selects the facts that led up to `violation`.
pub(crate) fn lead_up(
    report: &RunReport,
    violation: &Violation,
    recording: &Recording,
    history: ClientHistory<'_>,
) -> LeadUp {
    let mut run = Run::new(report, violation, recording, history);
    let last_change = item::item_calls(&run).next_back().map(|call| call.since);
    run.last_change = last_change;
    let subjects = subjects::subjects(&run);
    let mut facts = Facts::until(run.at);
    data::add(&run, &subjects, &mut facts);
    host_events::add(&run, &subjects, &mut facts);
    watches::add(&run, &subjects, &mut facts);
    nodes::add(&run, &subjects, &mut facts);
    last_requests::add(&run, &subjects, &mut facts);
    replicas::add(&run, &subjects, &mut facts);
    let is_later = (report.violation.as_ref()).is_some_and(|first| first.at_ms < violation.at_ms);
    LeadUp {
        text: facts.render(is_later.then(|| Time::from_ms(violation.at_ms))),
        hosts: subjects.iter().map(|it| it.name.into()).collect(),
        faults: faults::relevant(&run, &subjects),
    }
}
