//! Finds the programming errors that an exit code of 0 hid, as a pipe into `tee` does.
//!
//! A program may log an exception and continue, so the error must be the last line that it printed.

use super::programming_error::{self, ProgrammingError};
use crate::evaluation::check::{Check, Results, Run};
use std::collections::BTreeMap;
use zabsim_engine::environment::external::{ProgramEnd, ProgramEvent};
use zabsim_engine::spec::lines::plain_line;
use zabsim_types::diagnosis;
use zabsim_types::run::{CheckKind, Class, Finding};

/// The number of lines in which a final stack trace is searched.
const LINES_MAX: usize = 200;

pub(super) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (mut results, mut outputs) = (Results::default(), BTreeMap::<usize, Vec<_>>::new());
    let applies = run.required.is_strict && run.has_passed();
    let Some(events) = applies.then(|| run.program_events()).flatten() else {
        return results;
    };
    for copy in events
        .of_copies()
        .filter(|copy| !copy.program.host.has_former_rules)
    {
        let output = outputs.entry(copy.index).or_default();
        match copy.event {
            Some(ProgramEvent::Starts(_)) => output.clear(),
            Some(ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line))
                if !line.trim().is_empty() =>
            {
                output.push((copy.at, line));
            }
            Some(
                ProgramEvent::Stops(ProgramEnd::Exited(0))
                | ProgramEvent::Ends(ProgramEnd::Exited(0)),
            ) => {
                let last = output.drain(..).rev().take(LINES_MAX).rev();
                let lines =
                    Vec::from_iter(last.map(|(at, line)| (at, plain_line(line).into_owned())));
                let Some(ProgrammingError::Printed(error)) =
                    programming_error::find(0, copy.at, &lines)
                else {
                    continue;
                };
                if lines.last().is_some_and(|(_, line)| line.contains(error)) {
                    let found = diagnosis!(
                        Restarted,
                        "{} ended with a programming error, although its exit code is 0: {error}\n\
                         hint: if a shell pipes its output, add `set -o pipefail`",
                        copy.name
                    );
                    let found = found
                        .with("program", &copy.program.name)
                        .with_error(error)
                        .about_host(copy.name);
                    (results.findings).push(Finding::new(
                        CheckKind::Program,
                        Class::HiddenExit,
                        copy.at,
                        found,
                    ));
                }
            }
            _ => {}
        }
    }
    results
}
