//! Checks that each required resource gets a holder in time after all faults have ended. The
//! required resources are the test's `held` and the programs' claims that set `within_us`.

use crate::evaluation::check::{Check, Requirements, Results, Run};
use crate::spec::Expectation;
use crate::spec::programs::ProgramSpec;
use zabsim_engine::environment::external::{ProgramEvent, RecordedInputs};
use zabsim_engine::spec::RequiredHolder;
use zabsim_model::holders::vacancy;
use zabsim_types::run::{CheckKind, Class, Finding};
use zabsim_types::text::quoted;
use zabsim_types::{Time, diagnosis};

/// Minimum time that programs run after all faults end, in microseconds, unless all programs exit
/// first.
const RECOVERY_US: u64 = 30_000_000;

/// The longest time that a session takes to expire with the usual 2 s tick, in microseconds.
const SESSION_EXPIRY_US: u64 = 42_000_000;

pub(crate) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (mut results, &Requirements { programs, held, .. }) = (Results::default(), run.required);
    let Some(first) = all_held(programs, held).next().filter(|_| run.has_passed()) else {
        return results;
    };
    let end = Time::from_ms(run.outcome.report.virtual_ms);
    let inputs = run.outcome.inputs.as_ref();
    let Some(period) = inputs.and_then(|inputs| fault_free_period(programs, held, inputs)) else {
        let what = quoted(&first.what);
        let found = diagnosis!(
            NotEvaluated,
            "the holder of {what} was not evaluated: the run ended early"
        );
        let found = found.with("key", "held");
        let finding = Finding::new(CheckKind::NotExercised, Class::Vacancy, end, found);
        results.findings.push(finding);
        return results;
    };
    let vacancies = all_held(programs, held)
        .filter_map(|held| vacancy(&run.outcome.history, &held.what, held.within_us, &[period]));
    let mut vacancies = Vec::from_iter(vacancies);
    // Of simultaneous vacancies, the one with the fewest contenders best locates the bug.
    let contenders = |what: &str| {
        programs
            .iter()
            .filter(|program| program.may_claim(what))
            .count()
    };
    vacancies.sort_by_key(|gap| (gap.due, contenders(&gap.what)));
    for gap in vacancies {
        let (at, mut found) = (gap.due.min(end), gap.diagnosis());
        if inputs.is_some_and(|inputs| inputs.end < gap.due) {
            found.message += "; every program had exited";
        }
        (results.findings).push(Finding::new(CheckKind::NoHolder, Class::Vacancy, at, found));
    }
    results
}

/// Iterates over the expectations of all programs.
pub(crate) fn expectations(programs: &[ProgramSpec]) -> impl Iterator<Item = &Expectation> {
    programs
        .iter()
        .flat_map(|program| &program.host.expectations)
}

/// Iterates over all resources that must have a holder: those in `held`, and those that the
/// programs' claims require.
fn all_held(
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
) -> impl Iterator<Item = RequiredHolder> {
    let of_programs = programs.iter().flat_map(ProgramSpec::held);
    held.iter().cloned().chain(of_programs)
}

/// How long the programs run after all faults have ended, in microseconds.
pub(crate) fn recovery_us(programs: &[ProgramSpec], held: &[RequiredHolder]) -> u64 {
    let within_us = all_held(programs, held).map(|held| held.within_us);
    let deadlines_us = expectations(programs).filter_map(|expectation| match expectation {
        // Wait for abandoned sessions to expire, so that their ephemeral nodes cannot satisfy the
        // expectation.
        Expectation::Znode { within_us, .. } => Some(SESSION_EXPIRY_US + within_us),
        _ => expectation.deadline_us(),
    });
    within_us.chain(deadlines_us).fold(RECOVERY_US, u64::max)
}

/// Returns the start and end of the fault-free period that follows the faults of a run with
/// programs, or `None` if the run was stopped before that period could be evaluated.
///
/// A run stops early once every program has exited. No program can claim a resource after that, so
/// the returned period still has its planned length.
pub fn fault_free_period(
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
    inputs: &RecordedInputs,
) -> Option<(Time, Time)> {
    let healed = inputs.healed_at()?;
    let exits = inputs
        .events()
        .filter(|recorded| matches!(recorded.event, ProgramEvent::Ends(_)));
    if exits.count() >= programs.iter().map(|program| program.copies as usize).sum() {
        return Some((
            healed,
            inputs.end.max(healed.plus(recovery_us(programs, held))),
        ));
    }
    let is_long_enough = |held: RequiredHolder| healed.plus(held.within_us) <= inputs.end;
    let is_complete = all_held(programs, held).all(is_long_enough);
    is_complete.then_some((healed, inputs.end))
}
