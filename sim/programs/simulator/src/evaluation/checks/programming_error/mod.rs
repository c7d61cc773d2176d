//! Recognizes an exit that a bug in the program caused, from its status and its last output.
//!
//! A match fails a strict test, so only errors that no design would rely on count. Failed
//! assertions and unhandled I/O errors do not, because programs use both to exit when they lose a
//! connection. Nor does an exception that the program logged and survived.

mod exceptions;

pub(crate) use exceptions::is_programming_error;

use crate::spec::programs::regex;
use regex::Regex;
use std::sync::LazyLock;
use zabsim_engine::environment::external::ProgramEnd;
use zabsim_types::Time;
use zabsim_types::stack_traces::{exception_name, is_rust_panic};

/// A shell or container runtime reports a signal as an exit code that is higher by this number.
pub(super) const SIGNAL_BASE: i32 = 128;

const SIGABRT: i32 = 6;

/// The signals with which a process crashes.
const FATAL_SIGNALS: [(i32, &str); 5] = [
    (4, "SIGILL"),
    (SIGABRT, "SIGABRT"),
    (7, "SIGBUS"),
    (8, "SIGFPE"),
    (11, "SIGSEGV"),
];

/// The statuses after SIGINT, SIGKILL and SIGTERM, which the output does not explain.
const STOPPED: [i32; 3] = [130, 137, 143];

/// The exit code of a Rust program that panics.
const RUST_PANIC: i32 = 101;

/// The exit code of a shell that does not find a command.
const NOT_FOUND: i32 = 127;

/// The maximum age of a line that is *recent* at an exit, in microseconds.
const RECENT_US: u64 = 1_000_000;

/// The maximum age of an error that always ends its program, in microseconds. The program may take
/// this long to shut down.
const SHUTDOWN_US: u64 = 10_000_000;

type Pattern = LazyLock<Regex>;

/// The errors with which the Go runtime ends a program.
static GO_ERROR: Pattern = LazyLock::new(|| {
    regex(concat!(
        r"^panic: (runtime error: |assignment to entry in nil map|interface conversion: |",
        r"close of (closed|nil) channel|send on closed channel|sync: )|",
        r"^fatal error: (concurrent map |sync: |stack overflow)|^SIGSEGV: segmentation violation",
    ))
});

/// The messages of the panics that Rust's own checks raise.
static RUST_ERROR: Pattern = LazyLock::new(|| {
    regex(concat!(
        r"^(index out of bounds|attempt to .*(overflow|zero)$|range (start|end) index |",
        r"slice index starts at |(start |end )?byte index |(RefCell )?already (mutably )?borrowed|",
        r"internal error: entered unreachable code|not (yet )?implemented)",
    ))
});

static SHELL_ERROR: Pattern = LazyLock::new(|| {
    regex(concat!(
        r"^(\S*sh|\S+: (-c: )?(line )?\d+): (.*: )?",
        r"(unbound variable$|parameter not set$|[Bb]ad substitution$|",
        r"Syntax error: |syntax error(: | near )unexpected)",
    ))
});

/// The messages with which a runtime aborts a program, as opposed to the program itself.
static RUNTIME_ABORT: Pattern = LazyLock::new(|| {
    regex(concat!(
        r"^(free|malloc|realloc|munmap_chunk)\(\): |^double free or |^corrupted (size|double)|",
        r"^\*\*\* (stack smashing|buffer overflow) detected|has overflowed its stack$|",
        r"A fatal error has been detected by the Java Runtime",
    ))
});

/// A mention of a lost connection, session or role, or of a failed call of the C client.
static DISCONNECTION: Pattern = LazyLock::new(|| {
    regex(concat!(
        r"(?i)connect|session|expir|timed?.?out|broken.?pipe|is unreachable|",
        r"\b(lost|zok|eof)\b",
    ))
});

/// A line of stdout or stderr that is not blank, without escape sequences.
pub(crate) type Line = (Time, String);

/// Evidence that a bug ended a program.
pub(super) enum ProgrammingError<'a> {
    /// The line that names the error.
    Printed(&'a str),
    /// The name of a fatal signal.
    Signal(&'static str),
}

impl ProgrammingError<'_> {
    /// Whether a correct program can end like this when its disk fails or it is told to stop. A
    /// database aborts after a failed fsync, and a store to a mapping on a full disk raises SIGBUS.
    pub(super) fn may_be_ordered(&self) -> bool {
        matches!(self, ProgrammingError::Signal("SIGABRT" | "SIGBUS"))
    }
}

/// Returns the name of the fatal signal that an exit `status` stands for, if any.
pub(super) fn fatal_signal(status: i32) -> Option<&'static str> {
    let mut signals = FATAL_SIGNALS.into_iter();
    Some(
        signals
            .find(|(number, _)| SIGNAL_BASE + number == status)?
            .1,
    )
}

/// Examines a program that printed `lines`, and ended at `end` with `status`.
pub(super) fn find(status: i32, end: Time, lines: &[Line]) -> Option<ProgrammingError<'_>> {
    if STOPPED.contains(&status) {
        return None;
    }
    let within = |age_us| &lines[lines.partition_point(|(at, _)| at.plus(age_us) < end)..];
    let (last, recent) = (within(SHUTDOWN_US), within(RECENT_US));
    let is_aborted = status == SIGNAL_BASE + SIGABRT;
    let printed = first_match(last, &GO_ERROR)
        .or_else(|| rust_panic(last).filter(|_| status == RUST_PANIC || is_aborted))
        .or_else(|| first_match(recent, &RUNTIME_ABORT).filter(|_| is_aborted))
        .or_else(|| exceptions::find(last, end))
        .or_else(|| shell_error(recent, status));
    // `LOG(FATAL)`, an uncaught C++ exception and `panic = "abort"` all raise SIGABRT.
    let signal = fatal_signal(status).filter(|_| !is_aborted || !is_disconnected(recent));
    (printed.map(ProgrammingError::Printed)).or(signal.map(ProgrammingError::Signal))
}

/// Returns the name of the exception or panic that a stack gives as its `error`, if that is a
/// programming error.
pub(crate) fn name_in(error: &str) -> Option<&str> {
    let is_rust = |message: &str| RUST_ERROR.is_match(message);
    let is_bug = is_programming_error(error)
        || GO_ERROR.is_match(error)
        || error.strip_prefix("panic: ").is_some_and(is_rust);
    let name = exception_name(error).or(error.split(':').next());
    name.filter(|_| is_bug)
}

/// Returns the name of the error with which a program has ended, as [`find`] recognizes it, unless a
/// correct program can end like that.
pub(crate) fn name_of_exit(end: &ProgramEnd, at: Time, lines: &[Line]) -> Option<String> {
    let status = match end {
        ProgramEnd::Exited(code) => *code,
        ProgramEnd::Killed(signal) => SIGNAL_BASE + signal,
        ProgramEnd::Failed(_) | ProgramEnd::Hung(_) => return None,
    };
    let name = match find(status, at, lines).filter(|error| !error.may_be_ordered())? {
        ProgrammingError::Printed(line) => exception_name(line).unwrap_or(line),
        ProgrammingError::Signal(name) => name,
    };
    Some(name.into())
}

fn first_match<'a>(lines: &'a [Line], pattern: &Regex) -> Option<&'a str> {
    let mut texts = lines.iter().map(|(_, text)| text.as_str());
    texts.find(|text| pattern.is_match(text))
}

fn is_disconnected(lines: &[Line]) -> bool {
    first_match(lines, &DISCONNECTION).is_some()
}

/// Examines the first panic, because other threads often panic as a result.
fn rust_panic(lines: &[Line]) -> Option<&str> {
    let heading = lines.iter().position(|(_, line)| is_rust_panic(line))?;
    let message = &*lines.get(heading + 1)?.1;
    // A channel returns `None` once the task of a connection has ended.
    let is_none = message.starts_with("called `Option::unwrap()` on a `None` value")
        && !is_disconnected(&lines[..heading]);
    (is_none || RUST_ERROR.is_match(message)).then_some(message)
}

fn shell_error(lines: &[Line], status: i32) -> Option<&str> {
    let last = &lines.last()?.1;
    let is_missing = last.ends_with(": not found") || last.ends_with(": command not found");
    // Bash prints the statement after a syntax error.
    first_match(&lines[lines.len().saturating_sub(2)..], &SHELL_ERROR)
        .or((is_missing && status == NOT_FOUND).then_some(last))
}
