//! Selects the stacks that explain a line, from the threads of the host that has just written it.

use std::collections::BTreeSet;
use zabsim_simulator::Printed;
use zabsim_types::stack::{Origin, Stack};

/// The maximum number of other threads that are shown with a line.
const WAITING_THREADS_MAX: usize = 2;

/// Returns the stack of the exception that `line` reports. Without one, returns that of the writing
/// thread, followed by those that wait in a library.
pub(super) fn stacks(line: &str, threads: &[Printed]) -> Option<Vec<Stack>> {
    if let Some(exception) = reported_exception(line, threads) {
        return Some(vec![exception]);
    }
    let mut stacks = vec![writer(threads)?.stack.clone()];
    stacks.extend(waiting_in_libraries(threads));
    Some(stacks)
}

/// Returns the thread that is writing, in the stack that is closest to the application.
pub(super) fn writer(threads: &[Printed]) -> Option<&Printed> {
    let writing =
        (threads.iter()).filter(|thread| thread.is_writing && thread.stack.error.is_none());
    let ranked = writing.filter_map(|thread| Some((thread.stack.location()?.origin, thread)));
    Some(ranked.min_by_key(|(origin, _)| *origin)?.1)
}

/// Returns the exception that matches `line` better than any other. A variable can also hold an old
/// one, so a message alone counts only for the exception that the writing thread is handling.
fn reported_exception(line: &str, dumped: &[Printed]) -> Option<Stack> {
    let rank = |exception: &Printed| {
        let error = exception.stack.error.as_ref()?;
        let (name, message) = error.split_once(':')?;
        let (message, is_handled) = (message.trim(), exception.is_writing);
        let mut words = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let (has_name, has_message) = (words.any(|word| word == name), line.contains(message));
        exception.stack.location()?;
        (has_name || is_handled && has_message && !message.is_empty())
            .then(|| ((has_message, has_name, is_handled), name.to_string()))
    };
    let ranked = dumped
        .iter()
        .filter_map(|found| Some((rank(found)?, &found.stack)));
    let ranked = Vec::from_iter(ranked);
    let best = ranked.iter().map(|((rank, _), _)| *rank).max()?;
    let mut matches = ranked.iter().filter(|((rank, _), _)| *rank == best);
    let ((_, name), stack) = matches.next().filter(|_| matches.next().is_none())?;
    // The program may not have printed the message, which can contain a secret.
    Some(Stack {
        error: Some(name.clone()),
        frames: stack.frames.clone(),
    })
}

/// Returns the stacks of the threads that wait without a timeout in a library that the application
/// has called. A line about a hanging call comes from another thread than that call.
fn waiting_in_libraries(threads: &[Printed]) -> Vec<Stack> {
    let is_in_library = |stack: &&Stack| {
        let origins = stack.frames.iter().map(|frame| frame.origin);
        let mut origins = origins.filter(|origin| *origin != Origin::Runtime);
        origins.next() == Some(Origin::Library)
            && origins.any(|origin| origin == Origin::Application)
    };
    let waiting = threads.iter().filter(|thread| thread.is_waiting);
    let stacks = BTreeSet::from_iter(waiting.map(|thread| &thread.stack).filter(is_in_library));
    stacks
        .into_iter()
        .take(WAITING_THREADS_MAX)
        .cloned()
        .collect()
}
