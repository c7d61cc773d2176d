//! Explains why two executions of one seed differ.

use super::evidence;
use zabsim_engine::record::operation_text::describe_op;
use zabsim_engine::run::RunOutcome;
use zabsim_types::text::{quoted, short};
use zabsim_types::{HistoryEvent, HistoryKind, Time};

/// The maximum length of an event's description, in characters.
const EVENT_CHARS_MAX: usize = 160;

/// The maximum number of places in the test's code that a difference shows.
const PLACES_MAX: usize = 4;

/// The usual causes, and their remedies.
pub(super) const HINTS: &str = "\
hint: the usual causes are the order of a HashMap or HashSet, `tokio::select!` without `biased;`, \
rand's thread generator, the real clock, and state that outlives a run
hint: RUSTFLAGS=\"--cfg madsim --cfg tokio_unstable\" makes the first four follow the seed";

/// Describes the first event in which two executions differ, or returns `None` if they are equal.
/// If `second` was recorded, this adds the places of the test's code at that time.
pub(super) fn difference(first: &RunOutcome, second: &RunOutcome) -> Option<String> {
    let (one, other) = (&first.report, &second.report);
    if (&one.trace_hash, one.verdict) == (&other.trace_hash, other.verdict) {
        return None;
    }
    let pairs = first.history.iter().zip(&second.history);
    let common = pairs.take_while(|(one, other)| one == other).count();
    let pairs = one.timeline.iter().zip(&other.timeline);
    let common_entries = pairs.take_while(|(one, other)| one == other).count();
    let in_history = [first, second].map(|run| Some(describe(run, run.history.get(common)?)));
    let in_timeline = [one, other].map(|report| {
        let entry = report.timeline.get(common_entries)?;
        Some((entry.at, format!("{} {}", entry.who, entry.short_text())))
    });
    let start = |pair: &[Option<(Time, String)>; 2]| {
        pair.iter()
            .flatten()
            .map(|(at, _)| *at)
            .min()
            .unwrap_or(Time(u64::MAX))
    };
    let earliest = if start(&in_history) <= start(&in_timeline) {
        in_history
    } else {
        in_timeline
    };
    let places = earliest[1].as_ref().map(|(at, _)| places_at(second, *at));
    let lines = [first, second]
        .into_iter()
        .zip(earliest)
        .map(|(run, event)| match event {
            Some((at, text)) => format!(
                "{at} {}",
                short(run.redaction.redactor.text(&text).into(), EVENT_CHARS_MAX)
            ),
            None => format!("ends with the verdict {}", run.report.verdict.word()),
        });
    let lines = Vec::from_iter(lines);
    Some(format!(
        "the seed does not reproduce: two executions differ\n  first:  {}\n  second: {}{}\n{HINTS}",
        lines[0],
        lines[1],
        places.unwrap_or_default()
    ))
}

/// Returns the section with the waits that begin or end at `time`, and the other activities then.
fn places_at(run: &RunOutcome, time: Time) -> String {
    let places = run.test.places.iter();
    let current = places.filter(|(_, place)| place.at == time || place.until == Some(time));
    let lines = current.filter_map(|(who, place)| evidence::describe(who, place));
    match Vec::from_iter(lines.take(PLACES_MAX)).join("\n") {
        lines if lines.is_empty() => lines,
        lines => format!("\nin your code:\n{lines}"),
    }
}

fn describe(run: &RunOutcome, event: &HistoryEvent) -> (Time, String) {
    let client = (event.process.0 as usize).checked_sub(1);
    let who = client
        .and_then(|client| run.test.client_names.get(client))
        .map_or("a client", |name| name);
    let text = match &event.kind {
        HistoryKind::Invoke { request, .. } => format!("{who} requests {}", describe_op(request)),
        HistoryKind::Claim(claim) if claim.held => {
            format!("{} claims {}", claim.who, quoted(&claim.what))
        }
        HistoryKind::Claim(claim) => format!("{} releases {}", claim.who, quoted(&claim.what)),
        HistoryKind::Recipe(recipe) => format!(
            "{who} takes the step {:?} at {}",
            recipe.step, recipe.object
        ),
        HistoryKind::Watch { event, .. } => format!("{who} gets a watch event for {}", event.path),
        HistoryKind::Session { change } => format!("{who}'s session changes: {change:?}"),
        _ => format!("{who} gets a response"),
    };
    (event.time, text)
}
