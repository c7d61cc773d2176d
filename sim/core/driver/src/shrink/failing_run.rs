//! The shrinker's summary of a failed run.

use serde::{Deserialize, Serialize};
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::spec::Aim;
use zabsim_engine::verification::{ObservedRun, Situation, situation_of_failure};
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::run::{CheckKind, Violation};
use zabsim_types::symptom::has_same_first_failure;
use zabsim_types::timeline::Preemption;
use zabsim_types::{HistoryEvent, Time};

/// The details of a failed run that the shrinker needs.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct FailingRun {
    /// The identity of the failure.
    pub fingerprint: Fingerprint,
    /// The violated check, with its time and message.
    pub violation: Violation,
    /// The client history. Its times count from `Scenario::clients_start_us`, like the times of
    /// explicit operations. Empty if the scenario has no workload to convert to operations, or if
    /// the run hung or aborted its process.
    pub history: Vec<HistoryEvent>,
    /// The random preemptions up to the violation, each with the name of its host.
    pub preemptions: Vec<(String, Preemption)>,
    /// The aimed faults, each with the time at which the run chose it.
    pub aims: Vec<(Time, Aim)>,
    /// The conditions under which the run failed.
    pub situation: Situation,
    /// The text of the behavior that led to the violation, if it identifies the bug.
    pub bug: Option<String>,
    /// Whether the run was not continued, so that it may still recover.
    pub is_suspected: bool,
}

impl FailingRun {
    /// Describes a run, without its history. Returns `None` if it passed, or failed only because
    /// something did not happen: even an empty scenario would fail in that way.
    pub fn of(run: &ObservedRun<'_>, inputs: Option<&RecordedInputs>) -> Option<FailingRun> {
        let report = run.report;
        let fingerprint = report
            .fingerprint()
            .filter(|fingerprint| fingerprint.kind() != CheckKind::NotExercised)?;
        let violation = report.violation.clone()?;
        let entries = (report.timeline.iter()).filter(|it| it.at.as_ms() <= violation.at_ms);
        let preemptions =
            entries.filter_map(|entry| Some((entry.who.clone(), entry.preemption()?.clone())));
        let aims = inputs.into_iter().flat_map(RecordedInputs::aims);
        Some(FailingRun {
            preemptions: preemptions.filter(|(_, it)| it.random.is_some()).collect(),
            aims: aims.map(|(at, aim)| (at, aim.clone())).collect(),
            fingerprint,
            violation,
            history: Vec::new(),
            situation: situation_of_failure(run),
            bug: report.bug().map(String::from),
            is_suspected: (inputs.and_then(RecordedInputs::inference))
                .is_some_and(|found| found.is_suspected),
        })
    }

    /// Whether the run has the `wanted` failure, whatever else went wrong.
    pub fn matches(&self, wanted: &Fingerprint) -> bool {
        has_same_first_failure(wanted, &self.fingerprint)
    }
}
