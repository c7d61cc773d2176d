//! Lists the result of each declared and inferred property in one run.

use crate::run::properties::property_checks;
use crate::spec::programs::ProgramSpec;
use crate::spec::programs::declares_claims;
use std::collections::BTreeMap;
use zabsim_engine::internal::environment::external::RecordedInputs;
use zabsim_engine::internal::spec::HintLevel;
use zabsim_types::internal::circumstances;
use zabsim_types::internal::insights::PropertyStatus::{
    self, Accepted, Failed, Held, NotExercised,
};
use zabsim_types::internal::run::{RunReport, Verdict};

/// Returns the status of each property of `programs`, by name. An inferred property appears only if
/// the run was compared with a fault-free one.
pub fn property_statuses(
    programs: &[ProgramSpec],
    report: &RunReport,
    inputs: &RecordedInputs,
) -> BTreeMap<String, PropertyStatus> {
    let mut names = Vec::from_iter(property_checks(programs).iter().map(|it| it.name().into()));
    let checks = report.checks.iter().map(|it| it.name.clone());
    names.extend(checks.filter(|it| it == "assertions" || it.starts_with("never-prints:")));
    let has_claims = declares_claims(programs) || report.has_examined("one-holder");
    let has_deadline = programs.iter().any(|it| it.held().next().is_some());
    names.extend(has_claims.then(|| "one-holder".into()));
    names.extend(has_deadline.then(|| "no-holder".into()));
    names.push("program".into());
    let failed = Vec::from_iter(report.failures().into_iter().map(|it| it.0));
    let status = |name: &String| {
        let mut accepted = report.accepted.iter().filter(|it| it.violations > 0);
        let command = name.strip_prefix("check:");
        let is_about = |it: &circumstances::Accepted| {
            it.entry.property == *name || command.is_some_and(|command| it.ended.contains(command))
        };
        let is_violated = report.checks.iter().any(|it| it.name == *name && !it.ok);
        match &**name {
            _ if is_violated || failed.contains(name) => Failed,
            _ if accepted.any(is_about) => Accepted,
            "program" => Held,
            "no-holder" if report.verdict == Verdict::Pass => Held,
            _ if report.has_examined(name) || name.starts_with("never-prints:") => Held,
            _ => NotExercised,
        }
    };
    let mut statuses = BTreeMap::from_iter(names.iter().map(|it| (it.clone(), status(it))));
    if let Some(found) = inputs.inference() {
        statuses.extend(found.properties.iter().map(|it| (it.name(), Held)));
        statuses.extend(
            found
                .accepted
                .iter()
                .map(|it| (it.property.clone(), Accepted)),
        );
        for loss in &found.losses {
            match loss.property.level {
                HintLevel::Error => statuses.insert(loss.property.name(), Failed),
                // The loss has its own warning.
                _ => statuses.remove(&loss.property.name()),
            };
        }
    }
    statuses
}
