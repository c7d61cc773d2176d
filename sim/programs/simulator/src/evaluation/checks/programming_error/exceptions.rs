//! Finds the exception that ended a Python, Java or Node.js program, if it is a programming error.

use super::{Line, Pattern, RECENT_US, is_disconnected};
use crate::spec::programs::regex;
use std::sync::LazyLock;
use zabsim_types::Time;
use zabsim_types::stack_traces::{
    MINOR_LEVELS, caused_by, frame_text, is_main_exception, is_traceback, without_margin,
};

/// The line that the pytest and JUnit adapters print before an exception that ends their host.
const ADAPTER_HEADING: &str = "zabsim: uncaught exception";

/// The exceptions that are programming errors.
static PROGRAMMING_ERROR: Pattern = LazyLock::new(|| {
    regex(concat!(
        r#"^(Exception in thread "main" |Caused by: )?("#,
        r"(Name|UnboundLocal|Type|Attribute|Key|Index|ZeroDivision|Recursion|Import|",
        r"ModuleNotFound|Syntax|Indentation|Reference)Error|RangeError: Maximum call stack|",
        r"java\.(lang|util)\.(",
        r"(NullPointer|ClassCast|(Array|String)?IndexOutOfBounds|Arithmetic|ArrayStore|",
        r"NegativeArraySize|IllegalMonitorState|ConcurrentModification)Exception|",
        r"(NoSuchMethod|NoSuchField|NoClassDefFound|AbstractMethod|StackOverflow)Error))\b",
    ))
});

/// The matches of `PROGRAMMING_ERROR` that a broken connection can cause in a correct program.
static IO_ERROR: Pattern = LazyLock::new(|| {
    regex(r"^TypeError: (fetch failed|terminated)|^SyntaxError: .*JSON|Could not initialize class")
});

/// The heading of an exception in a finalizer, a task or another thread, which ends no program.
static BACKGROUND: Pattern =
    LazyLock::new(|| regex(r"^(Exception ignored |Exception in thread |future: <)"));

/// The heading of an exception that the program expects.
static MINOR_LEVEL: Pattern =
    LazyLock::new(|| regex(&format!(r"\b({})\b", MINOR_LEVELS.join("|"))));

/// A stack trace with its causes, as positions of lines.
#[derive(Clone, Copy)]
struct StackTrace {
    start: usize,
    /// The line that names the last exception. In Java, that is the root cause.
    name: usize,
    /// Whether the exception reached the top level of a Python script.
    is_top_level: bool,
}

/// Returns the line that names the programming error, for a program that ended at `end`.
pub(super) fn find(lines: &[Line], end: Time) -> Option<&str> {
    let traces = stack_traces(lines);
    let text = |index: usize| lines[index].1.as_str();
    let heading = |trace: &StackTrace| trace.start.checked_sub(1).map_or("", text);
    let uncaught = traces.iter().rfind(|trace| {
        is_main_exception(text(trace.start))
            || heading(trace) == ADAPTER_HEADING
            || next_message(lines, trace).is_some_and(|line| line.starts_with("Node.js v"))
    });
    // A program that catches an exception in order to exit does so immediately.
    let last = traces
        .iter()
        .rfind(|trace| {
            !BACKGROUND.is_match(heading(trace)) && !BACKGROUND.is_match(text(trace.start))
        })
        .filter(|trace| lines[trace.name].0.plus(RECENT_US) >= end)
        .filter(|trace| match trace.is_top_level {
            true => !is_disconnected(&lines[trace.name + 1..]),
            false => next_message(lines, trace).is_none() && !MINOR_LEVEL.is_match(heading(trace)),
        });
    let name = unframed(&lines[uncaught.or(last)?.name]);
    is_programming_error(name).then_some(name)
}

/// Whether a line names an exception that no design would rely on.
pub(crate) fn is_programming_error(line: &str) -> bool {
    PROGRAMMING_ERROR.is_match(line) && !IO_ERROR.is_match(line)
}

/// Returns the stack traces in `lines`, in order.
fn stack_traces(lines: &[Line]) -> Vec<StackTrace> {
    let mut traces = Vec::<StackTrace>::new();
    // The Python traceback whose exception has yet to follow.
    let mut open = None;
    for (index, line) in lines
        .iter()
        .enumerate()
        .filter(|(_, line)| !is_indented(line))
    {
        let (text, next) = (unframed(line), lines.get(index + 1).map_or("", unframed));
        let mut trace = StackTrace {
            start: index,
            name: index,
            is_top_level: false,
        };
        if is_traceback(text) {
            if index > 0 && lines[index - 1].1.contains(" above exception") {
                trace.start = traces.pop().map_or(index, |cause| cause.start);
            }
            trace.is_top_level =
                next.ends_with(", in <module>") || next.ends_with(", in _run_module_as_main");
            open = Some(trace);
        } else if let Some(open) = open.take() {
            traces.push(StackTrace {
                name: index,
                ..open
            });
        } else if let Some(wrapper) = traces.last_mut().filter(|_| caused_by(text).is_some()) {
            wrapper.name = index;
        } else if next.starts_with([' ', '\t']) && frame_text(next).is_some() {
            traces.push(trace);
        }
    }
    traces
}

/// Returns the first line after a stack trace. Node.js may end one with properties in braces.
fn next_message<'a>(lines: &'a [Line], trace: &StackTrace) -> Option<&'a str> {
    let mut later = lines[trace.name + 1..].iter();
    Some(&later.find(|line| !is_indented(line) && line.1 != "}")?.1)
}

/// Returns a line without the margin of a Python exception group.
fn unframed((_, line): &Line) -> &str {
    without_margin(line)
}

fn is_indented(line: &Line) -> bool {
    unframed(line).starts_with([' ', '\t'])
}
