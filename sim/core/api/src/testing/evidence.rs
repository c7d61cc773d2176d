//! The parts of a failure's message that show its cause: the events before it, the places in the
//! test's code, the code's own log, and hints.

use super::events;
use std::backtrace::Backtrace;
use std::collections::BTreeSet;
use std::path::Path;
use zabsim_client::{Activity, Place};
use zabsim_engine::run::RunOutcome;
use zabsim_types::Time;
use zabsim_types::cause::Code;
use zabsim_types::run::Verdict;
use zabsim_types::text::short;
use zabsim_types::visible::shown;

/// The maximum numbers of waits in a message, of each other activity, and of frames for each.
const WAITS_MAX: usize = 5;
const ACTIONS_MAX: usize = 2;
const FRAMES_MAX: usize = 3;

/// The maximum number of `tracing` events in a message, and of characters in one.
const LOG_LINES_MAX: usize = 20;
const LOG_CHARS_MAX: usize = 200;

/// The crates whose frames are between a test's code and zabsim's client.
const LIBRARIES: [&str; 8] = [
    "zabsim_",
    "std::",
    "core::",
    "alloc::",
    "madsim",
    "tokio::",
    "futures_",
    "send_wrapper::",
];

/// Returns the sections about a failed run, each after a newline. `programs` has the names of the
/// unmodified programs.
pub(super) fn of(outcome: &RunOutcome, programs: &[String]) -> String {
    let sections = [
        (
            "events that led to it",
            events::leading_to_failure(&outcome.report, programs),
        ),
        ("in your code", places(outcome)),
        ("its log", log(outcome)),
    ];
    let sections = sections.into_iter().filter(|(_, lines)| !lines.is_empty());
    let text = String::from_iter(
        sections.map(|(title, lines)| format!("\n{title}:\n{}", lines.join("\n"))),
    );
    shown(&text).to_string()
}

/// Lists what the processes' code was doing when the check failed.
fn places(outcome: &RunOutcome) -> Vec<String> {
    // A lack of progress shows at the end of the run.
    let lacks_progress = outcome.report.verdict == Verdict::Stuck
        || (outcome.report.cause()).is_some_and(|cause| cause.code == Code::Vacant);
    let end = if lacks_progress {
        Time(u64::MAX)
    } else {
        end_of_interest(outcome)
    };
    let mut places = Vec::from_iter(
        outcome
            .test
            .places
            .iter()
            .filter(|(_, place)| place.at <= end),
    );
    places.sort_by_key(|(_, place)| place.at);
    let mut shown = Vec::new();
    for activity in [
        Activity::LostRequest,
        Activity::ReadsWallClock,
        Activity::ChecksHold,
        Activity::Claims,
    ] {
        let mut seen = BTreeSet::new();
        let latest = places
            .iter()
            .rev()
            .filter(|(who, place)| place.activity == activity && seen.insert(who));
        shown.extend(latest.take(ACTIONS_MAX));
    }
    shown.sort_by_key(|found: &&&(_, Place)| found.1.at);
    // The oldest waits are the most suspicious.
    let waits = places
        .iter()
        .filter(|(_, place)| place.until.is_none_or(|until| until > end));
    let lines = shown
        .into_iter()
        .chain(waits.take(WAITS_MAX))
        .filter_map(|(who, place)| describe(who, place));
    lines.collect()
}

/// Describes in one line what `who` did at a place. `None` if the test's code is not on its stack.
pub(super) fn describe(who: &str, place: &Place) -> Option<String> {
    let verb = match place.activity {
        Activity::LostRequest => "loses a request",
        Activity::ReadsWallClock => "reads the wall clock",
        Activity::ChecksHold => "checks its hold",
        Activity::Claims => "makes a claim",
        Activity::Waits(_) => "starts to wait",
    };
    let frames = own_frames(&place.stack)?;
    Some(format!("  {} {who} {verb} in {frames}", place.at))
}

/// Returns the time after which nothing can have caused the violation.
fn end_of_interest(outcome: &RunOutcome) -> Time {
    let violation = outcome.report.violation.as_ref();
    violation.map_or(Time(u64::MAX), |found| Time::from_ms(found.at_ms + 1))
}

/// Whether a frame belongs to zabsim or another dependency. With `debug = "line-tables-only"`, a
/// function's name lacks its crate, so its file decides.
fn is_library(function: &str, file: Option<&str>) -> bool {
    let core = Path::new(file!())
        .ancestors()
        .nth(4)
        .filter(|core| core.ends_with("sim/core"));
    let is_foreign = |file: &str| {
        core.is_some_and(|core| Path::new(file).starts_with(core))
            || ["/rustc/", "/rustlib/", "/registry/src/"]
                .iter()
                .any(|part| file.contains(part))
    };
    let name = function.trim_start_matches(['<', '&']);
    file.is_some_and(is_foreign) || LIBRARIES.iter().any(|library| name.starts_with(library))
}

/// Names the innermost functions of the test's code in `stack`, with their lines if the test has
/// debug information.
fn own_frames(stack: &Backtrace) -> Option<String> {
    // The standard library offers the frames only as text: `N: FUNCTION`, then `at FILE:LINE:COLUMN`.
    let (text, mut frames) = (stack.to_string(), Vec::<(&str, Option<&str>)>::new());
    for line in text.lines().map(str::trim) {
        match (line.strip_prefix("at "), frames.last_mut()) {
            (Some(place), Some(frame)) => {
                frame.1 = place
                    .trim_start_matches("./")
                    .rsplit_once(':')
                    .map(|(line, _)| line)
            }
            _ => frames.push((
                line.split_once(": ").map_or(line, |(_, function)| function),
                None,
            )),
        }
    }
    let in_task = frames
        .into_iter()
        .take_while(|(function, _)| !function.contains("zabsim_engine::environment::executor"));
    let own = in_task.filter(|(function, line)| !is_library(function, *line));
    // Closures and async blocks have names in braces, and generic arguments are too long to show.
    let mut own = Vec::from_iter(own.map(|(function, line)| {
        let end = function
            .char_indices()
            .find(|(at, found)| *found == '{' || *found == '<' && *at > 0);
        (
            function[..end.map_or(function.len(), |(at, _)| at)].trim_end_matches(':'),
            line,
        )
    }));
    own.dedup_by(|inner, outer| inner == outer || !inner.0.is_empty() && inner.0 == outer.0);
    let named = own.iter().take(FRAMES_MAX).map(|frame| match frame {
        (function, None) => function.to_string(),
        ("", Some(line)) => line.to_string(),
        (function, Some(line)) => format!("{function} ({line})"),
    });
    (!own.is_empty()).then(|| Vec::from_iter(named).join(", from "))
}

fn log(outcome: &RunOutcome) -> Vec<String> {
    let end = end_of_interest(outcome);
    let events = &outcome.test.events;
    let events = &events[..events.partition_point(|(at, ..)| *at <= end)];
    let latest = events[events.len().saturating_sub(LOG_LINES_MAX)..].iter();
    Vec::from_iter(latest.map(|(at, process, text)| {
        let text = short(outcome.redaction.redactor.text(text).into(), LOG_CHARS_MAX);
        format!("  {at} {process} {}", text.replace('\n', " "))
    }))
}

/// Returns the remedy for a failure that comes from the way in which the test is written, if any.
pub(super) fn hint(outcome: &RunOutcome) -> Option<&'static str> {
    let (code, message) = (
        outcome.report.cause()?.code,
        &outcome.report.violation.as_ref()?.message,
    );
    let is_panic = matches!(code, Code::TestPanicked | Code::TaskPanicked);
    if outcome.test.has_unexplained_error {
        Some(
            "if a fault caused this error, keep the client's error as its source instead of \
             formatting it, so that the process restarts",
        )
    } else if is_panic && message.contains("Tokio 1.x") {
        Some(
            "tokio's tasks, timers and sockets need a simulated runtime: depend on madsim-tokio \
             under the name `tokio`, and set RUSTFLAGS=\"--cfg madsim --cfg tokio_unstable\"; or \
             test the code with `programs()`",
        )
    } else if is_panic && message.contains("RefCell already") {
        Some(
            "a crashed process runs no destructor, so a borrow that it held across an `await` remains",
        )
    } else if code == Code::Vacant
        && outcome
            .test
            .claim_places
            .iter()
            .any(|(_, what, _)| *what != outcome.test.claim_places[0].1)
    {
        Some("if several resources can replace each other, claim them as one with `claim_one_of`")
    } else {
        None
    }
}
