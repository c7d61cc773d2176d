//! Selects the stacks that explain a line, from the threads of the host that has just written it.

use std::collections::BTreeSet;
use zabsim_simulator::internal::Printed;
use zabsim_types::internal::stack::{Origin, Stack};

/// The maximum number of other threads that are shown with a line.
const WAITING_THREADS_MAX: usize = 2;

/// Returns the stack of the exception that `line` reports. Without one, returns that of the writing
/// thread, followed by those that wait in a library.
pub(super) fn stacks(line: &str, threads: &[Printed]) -> Option<Vec<Stack>> {
    let mut all = threads.iter().map(|thread| &thread.stack);
    if let Some(exception) = all.find(|stack| is_reported(stack, line)) {
        return Some(vec![exception.clone()]);
    }
    let writing = threads.iter().filter(|thread| thread.is_writing);
    let ranked = writing.filter_map(|thread| Some((thread.stack.location()?.origin, thread)));
    let (_, writer) = ranked.min_by_key(|(origin, _)| *origin)?;
    let mut stacks = vec![writer.stack.clone()];
    stacks.extend(waiting_in_libraries(threads));
    Some(stacks)
}

/// Whether `stack` is that of an exception whose type or message is in `line`. A variable can also
/// hold an old exception.
fn is_reported(stack: &Stack, line: &str) -> bool {
    let Some(error) = stack.error.as_ref().filter(|_| stack.location().is_some()) else {
        return false;
    };
    let (path, message) = error.split_once(": ").unwrap_or((error, ""));
    let name = path.rsplit('.').next().unwrap_or(path);
    let has_words = |part: &str| part.contains(char::is_alphabetic);
    [name, message]
        .iter()
        .any(|part| has_words(part) && line.contains(part))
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
