//! Removes the losses that a scenario accepts, and those that follow from an accepted violation.
//!
//! A program that has not recovered usually misses several properties. Its work stalls because of a
//! lost node or watch, and everything fails because of a lost session. Any other loss is a problem of
//! its own, and needs its own entry.

use super::{entry_for, is_wide};
use crate::evaluation::Evaluation;
use crate::evaluation::behavior::Examination;
use crate::evaluation::checks::recovery::finding_of;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{AcceptedLoss, Departure, Inference, Loss, Signal};
use zabsim_types::circumstances::Accepted;
use zabsim_types::run::{CheckId, CheckKind};

/// An entry that a failure to recover has used.
struct Use {
    entry: usize,
    /// The program that failed. `None` stands for every program.
    program: Option<String>,
}

/// Removes such `losses` from those of the continuation `outcome`, which has these `departures`. `entries` has the violations that
/// the ordinary run has accepted.
pub(crate) fn remove_accepted(
    losses: &mut Vec<Loss>,
    outcome: &RunOutcome,
    departures: &[Departure],
    entries: &[Accepted],
) -> Vec<AcceptedLoss> {
    let Some(inputs) = outcome.inputs.as_ref().filter(|_| !entries.is_empty()) else {
        return Vec::new();
    };
    let evaluation = Evaluation::of(outcome);
    let (run, all) = (&evaluation.circumstances, std::mem::take(losses));
    let find = |loss| finding_of(loss, &Inference::default(), inputs, &evaluation.index);
    let mut examination = Examination::new(&evaluation, outcome);
    examination.departures = departures;
    let entry_for = |finding: &_| {
        entry_for(entries, &evaluation, finding, || {
            examination.behavior(finding)
        })
    };
    let mut uses = Vec::from_iter(declared_uses(entries));
    for loss in &all {
        if let Some(entry) = entry_for(&find(loss)) {
            let programs = loss.property.programs.iter().cloned().map(Some);
            uses.extend(programs.map(|program| Use { entry, program }));
        }
    }
    let mut accepted = Vec::new();
    for loss in &all {
        let (finding, programs) = (find(loss), &loss.property.programs);
        let own = entry_for(&finding);
        let circumstances = run.of_violation(&finding.check, finding.at, &finding.diagnosis.cause);
        let behavior = examination
            .behavior(&finding)
            .filter(|behavior| !behavior.is_weak);
        let shared = uses.iter().find(|used| {
            // A loss with another behavior is another bug.
            let entry = &entries[used.entry].entry;
            is_consequence(loss, &all)
                && behavior.as_ref().is_none_or(|own| entry.allows(own))
                && (used.program.as_ref()).is_none_or(|program| programs.contains(program))
                && entry.applies_in(&circumstances)
        });
        match own.or(shared.map(|used| used.entry)) {
            Some(entry) => accepted.push(AcceptedLoss {
                property: loss.property.name(),
                entry,
                violation: own.map(|_| finding.violation()),
                behavior: behavior.map(|behavior| behavior.text),
            }),
            None => losses.push(loss.clone()),
        }
    }
    accepted
}

/// Counts the accepted losses that a run has recorded.
pub(crate) fn count(outcome: &mut RunOutcome) {
    let accepted = outcome.inference().map(|found| found.accepted.clone());
    for loss in accepted.into_iter().flatten() {
        let entry = outcome.report.accepted.get_mut(loss.entry);
        if let Some((entry, violation)) = entry.zip(loss.violation) {
            let covered = loss.behavior.filter(|text| is_wide(&entry.entry, text));
            entry.behaviors.extend(covered);
            entry.add(violation);
        }
    }
}

/// Whether `loss` usually follows from another failure of its program.
fn is_consequence(loss: &Loss, all: &[Loss]) -> bool {
    use Signal::{Completion, Output, Requests, Session};
    let mut sessions = all.iter().filter(|other| other.property.signal == Session);
    matches!(loss.property.signal, Requests | Completion | Output)
        || sessions.any(|session| loss.property.programs.contains(&session.property.subject))
}

/// Iterates over the used entries of the declared properties that require a program to recover.
fn declared_uses(entries: &[Accepted]) -> impl Iterator<Item = Use> {
    use CheckKind::{Items, NoHolder, Prints, View, Znode};
    entries.iter().enumerate().filter_map(|(entry, accepted)| {
        let check = CheckId::from(&*accepted.entry.property);
        let program = check.subject().map(String::from);
        (accepted.violations > 0 && matches!(check.kind, NoHolder | Prints | Znode | View | Items))
            .then_some(Use { entry, program })
    })
}
