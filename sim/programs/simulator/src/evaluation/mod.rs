//! Checks what the programs of a finished run did.
//!
//! ```text
//! recorded run ──► index ──► checks ──► findings ──► accept ──► decide ──► report
//! ```
//!
//! This module reads only recorded data, so a replay without the programs gives the same results.
//! The exception is the source line in a behavior, which a replay takes from the saved report.

pub(crate) mod accept;
pub(crate) mod behavior;
pub(crate) mod bugs;
pub(crate) mod check;
pub(crate) mod checks;
pub(crate) mod circumstances;
pub(crate) mod downtime;
pub(crate) mod final_state;
pub(crate) mod index;
pub(crate) mod unclaimed;

pub use accept::remove_accepted;

use crate::spec::programs::ClaimSpec;
use behavior::SourceLines;
use check::{Check, Requirements, Run, Warning};
use circumstances::RunCircumstances;
use final_state::{Examiner, FinalProcesses};
use index::Index;
use std::collections::BTreeSet;
use std::sync::Arc;
use zabsim_engine::run::RunOutcome;
use zabsim_types::run::{Finding, TimelineEntry, Topic, Verdict};
use zabsim_types::timeline::TimelineEvent;

/// The data about a run's programs that its outcome keeps for later checks.
#[derive(Default)]
pub(crate) struct Evaluation {
    pub(crate) index: Index,
    pub(crate) circumstances: Arc<RunCircumstances>,
    /// The claims that the programs declare.
    pub(crate) claims: Vec<ClaimSpec>,
    pub(crate) processes: FinalProcesses,
    pub(crate) source_lines: Option<SourceLines>,
}

impl Evaluation {
    /// Returns the data of a run, which is empty if the run had no programs.
    pub(crate) fn of(outcome: &RunOutcome) -> Arc<Evaluation> {
        let stored = outcome.evaluation.clone();
        (stored.and_then(|stored| stored.downcast().ok())).unwrap_or_default()
    }
}

/// Performs `checks` in order, and adds their results to the run.
pub(crate) fn apply(
    checks: &[Check],
    required: &Requirements<'_>,
    outcome: &mut RunOutcome,
    examiner: Examiner<'_>,
) {
    let evaluation = Evaluation::of(outcome);
    for check in checks {
        let results = (check.run)(&Run {
            required,
            outcome,
            index: &evaluation.index,
        });
        let report = &mut outcome.report;
        report.checks.extend(results.entries);
        report.reached.extend(results.reached);
        (outcome.captured.suspected_leaks).extend(results.suspected_leaks);
        add_warnings(outcome, results.warnings, examiner);
        add_findings(outcome, results.findings, required.verdict, examiner);
    }
}

/// Decides the run again, with those of `findings` that its scenario does not accept.
pub(crate) fn add_findings(
    outcome: &mut RunOutcome,
    findings: Vec<Finding>,
    expected: Verdict,
    examiner: Examiner<'_>,
) {
    let findings = remove_accepted(outcome, findings, examiner);
    outcome.decide(findings, expected);
}

/// Adds each distinct warning that is not accepted to the timeline.
fn add_warnings(outcome: &mut RunOutcome, warnings: Vec<Warning>, examiner: Examiner<'_>) {
    let mut seen = BTreeSet::new();
    for warning in warnings {
        let (who, summary) = (warning.who, warning.summary);
        let findings = Vec::from_iter(warning.finding);
        let is_accepted =
            !findings.is_empty() && remove_accepted(outcome, findings, examiner).is_empty();
        let report = &mut outcome.report;
        if is_accepted || !seen.insert((who.clone(), summary.clone())) {
            continue;
        }
        outcome.captured.warnings.insert(warning.kind);
        if let Some(check) = warning.check {
            report.note(check, format!("{who} {summary}").trim_start());
        }
        let event = TimelineEvent::Warning { summary };
        report.add_entry(TimelineEntry::new(warning.at, who, Topic::Process, &event));
    }
}
