//! The parts of a failure's message that show its cause: the events before it, the places in the
//! test's code, the code's own log, and hints.

use super::events;
use std::backtrace::Backtrace;
use zabsim_client::Activity;
use zabsim_engine::run::RunOutcome;
use zabsim_types::Time;
use zabsim_types::cause::Code;
use zabsim_types::text::short;
use zabsim_types::visible::shown;

/// The maximum numbers of lost requests and of waits in a message.
const LOST_REQUESTS_MAX: usize = 3;
const WAITS_MAX: usize = 5;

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

fn places(outcome: &RunOutcome) -> Vec<String> {
    let mut places = Vec::from_iter(&outcome.test.places);
    places.sort_by_key(|(_, place)| place.at);
    let (lost, waits): (Vec<_>, Vec<_>) = places
        .into_iter()
        .partition(|(_, place)| place.activity == Activity::LostRequest);
    let lost = lost[lost.len().saturating_sub(LOST_REQUESTS_MAX)..]
        .iter()
        .map(|found| ("lost a request at", found));
    // The oldest waits are the most suspicious.
    let waits = waits
        .iter()
        .take(WAITS_MAX)
        .map(|found| ("waits since", found));
    let lines = lost.chain(waits).filter_map(|(verb, (who, place))| {
        Some(format!(
            "  {who} {verb} {} in {}",
            place.at,
            own_frames(&place.stack)?
        ))
    });
    lines.collect()
}

/// Names the two innermost functions of the test's code in `stack`, with their lines if the test has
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
    let is_library = |function: &str| {
        LIBRARIES
            .iter()
            .any(|name| function.trim_start_matches(['<', '&']).starts_with(name))
    };
    let own = in_task.filter(|(function, _)| !is_library(function));
    let mut own = Vec::from_iter(
        own.map(|(function, line)| (function.split("::{").next().unwrap_or(function), line)),
    );
    own.dedup_by_key(|(function, _)| *function);
    let named = own.iter().take(2).map(|(function, line)| match line {
        Some(line) => format!("{function} ({line})"),
        None => function.to_string(),
    });
    (!own.is_empty()).then(|| Vec::from_iter(named).join(", from "))
}

fn log(outcome: &RunOutcome) -> Vec<String> {
    let end = outcome
        .report
        .violation
        .as_ref()
        .map_or(Time(u64::MAX), |found| Time::from_ms(found.at_ms + 1));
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
