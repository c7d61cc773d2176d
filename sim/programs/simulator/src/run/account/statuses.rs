//! Lists the result of each declared and inferred property in one run.

use crate::evaluation::checks::is_property;
use crate::evaluation::checks::properties::property_checks;
use crate::evaluation::checks::recovery::reason;
use crate::spec::programs::{ProgramSpec, declares_claims};
use std::collections::BTreeMap;
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::spec::HintLevel;
use zabsim_types::circumstances;
use zabsim_types::insights::PropertyStatus::{
    self, Accepted, Failed, Held, NotExercised, Unchecked, Warned,
};
use zabsim_types::run::{CheckId, CheckKind, RunReport, Verdict};

/// Returns the status of each property of `programs`, by name. An inferred property appears only if
/// the run was compared with a fault-free one.
pub fn property_statuses(
    programs: &[ProgramSpec],
    report: &RunReport,
    inputs: &RecordedInputs,
) -> BTreeMap<String, PropertyStatus> {
    let mut checks = Vec::from_iter(
        property_checks(programs)
            .into_iter()
            .map(|check| check.name),
    );
    let reported = report.checks.iter().map(|check| &check.name);
    checks.extend(reported.filter(|check| is_property(check)).cloned());
    let has_claims = declares_claims(programs)
        || (report.check(CheckKind::OneHolder)).is_some_and(|check| check.examined > 0);
    let has_deadline = programs
        .iter()
        .any(|program| program.held().next().is_some());
    checks.extend(has_claims.then(|| CheckKind::OneHolder.into()));
    checks.extend(has_deadline.then(|| CheckKind::NoHolder.into()));
    checks.push(CheckKind::Program.into());
    let failures = report.failures();
    let status = |check: &CheckId| {
        let command = check.subject().filter(|_| check.kind == CheckKind::Command);
        let covers = |accepted: &circumstances::Accepted| {
            accepted.violations > 0
                && (*check == accepted.entry.property
                    || command.is_some_and(|command| accepted.ended.contains(command)))
        };
        let is_violated = report
            .checks
            .iter()
            .any(|entry| entry.name == *check && !entry.ok);
        match check.kind {
            _ if is_violated || failures.iter().any(|failure| failure.check == *check) => Failed,
            _ if report.accepted.iter().any(covers) => Accepted,
            _ if report.has_warned(check) => Warned,
            CheckKind::Program | CheckKind::NeverPrints => Held,
            CheckKind::NoHolder if report.verdict == Verdict::Pass => Held,
            _ if report.has_examined(check) => Held,
            _ => NotExercised,
        }
    };
    let mut statuses = BTreeMap::from_iter(
        checks
            .iter()
            .map(|check| (check.to_string(), status(check))),
    );
    if let Some(found) = inputs.inference() {
        statuses.extend(found.properties.iter().map(|it| (it.name(), Held)));
        for (name, omission) in &found.unchecked {
            statuses.insert(name.clone(), Unchecked(reason(*omission).into()));
        }
        statuses.extend(
            found
                .accepted
                .iter()
                .map(|it| (it.property.clone(), Accepted)),
        );
        for loss in &found.losses {
            match loss.property.level {
                HintLevel::Error => statuses.insert(loss.property.name(), Failed),
                _ => statuses.insert(loss.property.name(), Warned),
            };
        }
    }
    statuses
}
