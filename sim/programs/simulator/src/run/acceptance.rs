//! Withdraws an accepted overlap of claims or failure of a program from a run's report.
//!
//! The simulator finds these violations itself, and reports only the first. The checks that follow
//! the simulation ask before they report one (see [`RunCircumstances::accept`]).

use crate::record::circumstances::RunCircumstances;
use zabsim_engine::internal::run::extension::ONE_HOLDER;
use zabsim_engine::internal::simulator::Finding;
use zabsim_engine::internal::simulator::violation_of;
use zabsim_types::Time;
use zabsim_types::cause::Diagnosis;
use zabsim_types::internal::run::{RunReport, Topic, Verdict};
use zabsim_types::internal::symptom::diagnosed;

/// The checks whose violations are all among the findings.
const LISTED_CHECKS: [&str; 2] = [ONE_HOLDER, "program"];

/// Replaces the report's violation with the first of `findings` that the scenario does not accept.
/// Returns whether the report has changed.
pub(super) fn withdraw_accepted(
    report: &mut RunReport,
    circumstances: &RunCircumstances,
    mut findings: Vec<(Verdict, Finding)>,
) -> bool {
    let is_listed = |check: &str| LISTED_CHECKS.contains(&check);
    if !(report.violation.as_ref()).is_some_and(|it| is_listed(&it.check)) {
        return false;
    }
    let count = findings.len();
    findings.retain(|(_, finding)| {
        let (at, (check, found)) = (Time::from_ms(finding.0.at_ms), diagnosed(finding.clone()));
        !circumstances.accept(report, &check, at, &found)
    });
    if findings.len() == count {
        return false;
    }
    for check in report.checks.iter_mut().filter(|it| !it.ok) {
        if is_listed(&check.name) {
            (check.ok, check.cause) = (true, None);
            check.detail = ONLY_ACCEPTED.into();
            continue;
        }
        // The accepted violation has hidden this one, of which only the message is left.
        let verdict = match &*check.name {
            "liveness" => Verdict::Stuck,
            _ => Verdict::Fail,
        };
        let found = Diagnosis::new("after-accepted", check.detail.clone());
        findings.push((verdict, violation_of(&check.name, report.virtual_ms, found)));
    }
    report.timeline.retain(|it| it.topic != Topic::Violation);
    (report.verdict, report.violation) = (Verdict::Pass, None);
    findings.sort_by_key(|(verdict, (violation, _))| {
        let is_undecided = *verdict == Verdict::Undecided;
        (*verdict != Verdict::Fail, !is_undecided, violation.at_ms)
    });
    if let Some((verdict, first)) = findings.first().cloned() {
        let (at, (check, found)) = (Time::from_ms(first.0.at_ms), diagnosed(first));
        report.record_violation_with(&check, at, found, verdict);
        findings.retain(|it| it.0 != Verdict::Undecided);
        report.set_failures(findings.into_iter().map(|it| diagnosed(it.1)).collect());
    }
    report.as_expected = report.verdict == Verdict::Pass;
    true
}

/// The detail of a check whose violations were all accepted.
pub(super) const ONLY_ACCEPTED: &str = "only accepted violations";
