//! Recognizes a failed run that tested nothing, because a program did not get past its startup.

use super::activity::activity_of;
use crate::evaluation::checks::is_property;
use crate::evaluation::index::programs::ProgramEvents;
use crate::spec::programs::{ProgramSpec, regex};
use crate::spec::{Expectation, ProgramKind};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::environment::external::{ProgramEnd, ProgramEvent, RecordedInputs};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Plan;
use zabsim_engine::spec::lines::plain_line;
use zabsim_types::HistoryEvent;
use zabsim_types::run::CheckKind::{self, NeverPrints, NoHolder, NotExercised, Prints};
use zabsim_types::run::{CheckId, CheckReport, RunReport, Verdict};

/// The time that a program may need to load, in microseconds.
const STARTUP_US: u64 = 2_000_000;

const SIGKILL: i32 = 9;

/// Whether a program never became ready, got stuck before anything happened, or failed in its first
/// start. The last does not count if two of these hold: the program outlasted `STARTUP_US`, it
/// connected, and a property examined something. One alone could come from a delay in a script, a
/// rejected login or another program.
pub fn has_failed_at_startup(
    programs: &[ProgramSpec],
    plan: &Plan,
    run @ (report, _): (&RunReport, &[HistoryEvent]),
    inputs: &RecordedInputs,
) -> bool {
    let events = ProgramEvents::of(programs, plan, report, inputs);
    let activity = activity_of(&events, |_| true, run);
    let check = report.violation.as_ref().map(|violation| &violation.check);
    let has_forbidden_line = report.violates(NeverPrints);
    // A program can fail these checks without having done any work.
    let needs_work = |check: &CheckId| {
        !matches!(
            check.kind,
            Prints | NeverPrints | NoHolder | CheckKind::Expectation | NotExercised
        )
    };
    // `never_prints` examines even an error message, and `prints` only what follows the faults.
    let shows_work = |check: &CheckReport| {
        check.examined > 0 && is_property(&check.name) && needs_work(&check.name)
    };
    let has_examined = report.verdict == Verdict::Fail && check.is_none_or(needs_work)
        || report.checks.iter().any(shows_work)
        || activity.examined.contains_key("claims")
        || programs
            .iter()
            .any(|program| has_expected_output(program, &events));
    let has_crashed = report.verdict == Verdict::Crashed && report.violates(CheckKind::Program);
    if !has_crashed && !has_forbidden_line && !has_examined && activity.connected.is_empty() {
        return true;
    }
    let (mut started, mut stopped) = (BTreeMap::new(), BTreeSet::new());
    let mut tested = events
        .of_copies()
        .filter(|it| it.program.host.kind != Some(ProgramKind::Check));
    tested.any(|copy| match copy.event {
        Some(ProgramEvent::Host(HostEvent::NeverReady)) => true,
        Some(ProgramEvent::Starts(_)) => {
            started.entry(copy.index).or_insert(copy.at);
            false
        }
        Some(ProgramEvent::Host(HostEvent::Terminating | HostEvent::Stopping(_))) => {
            stopped.insert(copy.index);
            false
        }
        Some(ProgramEvent::Stops(end) | ProgramEvent::Ends(end)) if stopped.insert(copy.index) => {
            let signs = [
                started
                    .get(&copy.index)
                    .is_some_and(|at| copy.at.since(*at) >= STARTUP_US),
                activity.connected.contains(copy.name),
                // The program's own forbidden line may be the error with which it ended.
                has_examined
                    || has_forbidden_line
                        && check.and_then(CheckId::subject) != Some(&copy.program.name),
            ];
            let may_exit = copy.program.host.kind != Some(ProgramKind::Service);
            !(*end == ProgramEnd::Killed(SIGKILL) || *end == ProgramEnd::Exited(0) && may_exit)
                && signs.iter().filter(|it| **it).count() < 2
        }
        _ => false,
    })
}

/// Whether `program` printed a line that matches one of its `prints` expectations, at any time.
fn has_expected_output(program: &ProgramSpec, events: &ProgramEvents<'_>) -> bool {
    let mut patterns = program.host.expectations.iter().filter_map(|it| match it {
        Expectation::Prints { pattern, .. } => Some(regex(pattern)),
        _ => None,
    });
    patterns.any(|pattern| {
        events.of_copies().any(|copy| match copy.event {
            Some(ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line)) => {
                copy.program.name == program.name && pattern.is_match(&plain_line(line))
            }
            _ => false,
        })
    })
}
