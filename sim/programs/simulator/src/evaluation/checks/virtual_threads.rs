//! Finds the virtual threads of Java that an uncaught exception has ended.
//!
//! Linux does not see these threads, so the recovery checks cannot count them. A thread that serves
//! one request may end with an I/O error, so only one with a name of its own or a programming error
//! counts.

use super::programming_error::is_programming_error;
use crate::evaluation::check::{Check, Results, Run};
use crate::spec::levels::is_required;
use std::collections::BTreeMap;
use zabsim_engine::spec::Signal;
use zabsim_types::diagnosis;
use zabsim_types::run::{Class, Finding};
use zabsim_types::stack_traces::failed_thread;

/// The outermost frame of a virtual thread.
const ENTRY: &str = "java.lang.VirtualThread.run(";

pub(super) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (mut results, mut headings) = (Results::default(), BTreeMap::new());
    if !run.required.is_strict || !run.has_passed() {
        return results;
    }
    for event in run.events() {
        let Some(line) = event.line() else { continue };
        if let Some(thread) = failed_thread(line) {
            headings.insert(event.copy, (thread, line));
        } else if !line.starts_with(char::is_whitespace) {
            headings.remove(&event.copy);
        } else if line.contains(ENTRY)
            && let Some((thread, heading)) = headings.remove(&event.copy)
        {
            let host = &run.index.hosts[event.copy];
            let error = heading
                .split_once("\" ")
                .map_or(heading, |(_, error)| error);
            let has_own_name =
                !thread.is_empty() && !thread.contains(|letter: char| letter.is_ascii_digit());
            let mut programs = run.required.programs.iter();
            if (has_own_name || is_programming_error(error))
                && programs.any(|program| {
                    program.name == host.program
                        && !program.host.has_former_rules
                        && is_required(Signal::Thread.name(), program)
                })
            {
                let found = diagnosis!(
                    ThreadDied,
                    "an uncaught exception ended the virtual thread \"{thread}\" of {}: {error}\n\
                     hint: if this is intended, set hints = {{ lost-thread = \"off\" }} for {}",
                    host.name,
                    host.program
                );
                let found = found
                    .with("program", &host.program)
                    .with_error(error)
                    .about_host(&host.name);
                (results.findings).push(Finding::new(
                    Signal::Thread.name(),
                    Class::Recovery,
                    event.at,
                    found,
                ));
            }
        }
    }
    results
}
