//! Removes the losses that a scenario accepts, and those that follow from an accepted violation.
//!
//! A program that has not recovered usually misses several properties. Its work stalls because of a
//! lost node or watch, and everything fails because of a lost session. Any other loss is a problem of
//! its own, and needs its own entry.

use super::report::diagnose;
use crate::record::circumstances::RunCircumstances;
use zabsim_engine::internal::run::RunOutcome;
use zabsim_engine::internal::spec::{AcceptedLoss, Inference, Loss, Signal};
use zabsim_types::internal::circumstances::Accepted;
use zabsim_types::internal::run::Violation;

/// The kinds of declared properties that require a program to recover.
const LIVENESS_PROPERTIES: [&str; 5] = ["no-holder", "prints", "znode", "view", "items"];

/// Removes such `losses` from those of the continuation `outcome`. `entries` has the violations that
/// the ordinary run has accepted.
pub(super) fn remove_accepted(
    losses: &mut Vec<Loss>,
    outcome: &RunOutcome,
    entries: &[Accepted],
) -> Vec<AcceptedLoss> {
    let Some(inputs) = outcome.inputs.as_ref().filter(|_| !entries.is_empty()) else {
        return Vec::new();
    };
    let found = Vec::from_iter(
        losses
            .iter()
            .map(|it| diagnose(it, &Inference::default(), inputs)),
    );
    let all = || losses.iter().zip(&found);
    let check = |loss: &Loss| loss.property.signal.name();
    let circumstances = Vec::from_iter(all().map(|(loss, found)| {
        (RunCircumstances::of_outcome(outcome)).of_violation(check(loss), loss.due, &found.cause)
    }));
    let own = Vec::from_iter(
        all()
            .zip(&circumstances)
            .map(|((loss, found), circumstances)| {
                entries.iter().position(|it| {
                    it.entry.describes(check(loss), &found.cause)
                        && it.entry.applies_in(circumstances)
                })
            }),
    );
    // The entries that a program's failure to recover has used. `None` stands for every program.
    let mut used = Vec::from_iter(declared_uses(entries));
    for (loss, entry) in losses.iter().zip(&own) {
        let programs = loss.property.programs.iter();
        used.extend(programs.filter_map(|it| Some((Some(&**it), (*entry)?))));
    }
    // The entry that covers each loss as a consequence, if it has the entry's circumstance.
    let shared = Vec::from_iter(
        losses
            .iter()
            .zip(&circumstances)
            .map(|(loss, circumstances)| {
                let covers = |(program, entry): &&(Option<&str>, usize)| {
                    program.is_none_or(|name| loss.property.programs.iter().any(|it| it == name))
                        && entries[*entry].entry.applies_in(circumstances)
                };
                used.iter().find(covers).map(|it| it.1)
            }),
    );
    let is_consequence = |loss: &Loss| {
        use Signal::{Completion, Output, Requests, Session};
        let mut sessions = losses.iter().filter(|it| it.property.signal == Session);
        matches!(loss.property.signal, Requests | Completion | Output)
            || sessions.any(|it| loss.property.programs.contains(&it.property.subject))
    };
    let accepted = Vec::from_iter(all().enumerate().map(|(index, (loss, found))| {
        Some(AcceptedLoss {
            property: loss.property.name(),
            entry: own[index].or(shared[index].filter(|_| is_consequence(loss)))?,
            violation: own[index].map(|_| Violation {
                check: check(loss).into(),
                at_ms: loss.due.as_ms(),
                message: found.message.clone(),
            }),
        })
    }));
    let mut results = accepted.iter();
    losses.retain(|_| results.next().is_some_and(Option::is_none));
    accepted.into_iter().flatten().collect()
}

/// Iterates over the used entries of declared liveness properties, each with its program.
fn declared_uses(entries: &[Accepted]) -> impl Iterator<Item = (Option<&str>, usize)> {
    let used = entries.iter().enumerate().filter(|it| it.1.violations > 0);
    used.filter_map(|(index, it)| {
        // The check of a program's property is named `property:program`.
        let mut parts = it.entry.property.split(':');
        LIVENESS_PROPERTIES
            .contains(&parts.next()?)
            .then(|| (parts.next(), index))
    })
}
