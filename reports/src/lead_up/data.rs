//! Follows lost data: the requests and lines that mention a lost item, and the power losses of the
//! hosts that may have stored it.

use super::calls::{Call, Outcome};
use super::facts::{Facts, Rank};
use super::host_events::describe;
use super::nodes::add_call;
use super::run::Run;
use super::subjects::Subject;
use std::collections::BTreeSet;
use zabsim_types::internal::run::{TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{OpKind, Time, text};

/// The maximum numbers of listed requests, lines and power losses.
const CALLS_MAX: usize = 6;
const LINES_MAX: usize = 3;
const POWER_LOSSES_MAX: usize = 5;

/// Adds the facts about the lost item, and the power losses that can explain lost data.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    let calls = Vec::from_iter(item_calls(run));
    // The first request submitted the item, and the last ones show where it went.
    for call in calls.iter().rev().take(CALLS_MAX).chain(calls.first()) {
        add_call(run, call, Rank::Key, facts);
    }
    let is_line = |it: &&TimelineEntry| matches!(it.topic, Topic::Output | Topic::ErrorOutput);
    let lines = run.report.timeline.iter().rev().filter(is_line);
    for line in lines
        .filter(|it| mentions_item(run, &it.text()))
        .take(LINES_MAX)
    {
        facts.event(Rank::Key, line.at, describe(line));
    }
    let has_peers = |it: &Subject<'_>| !run.hosts[it.host].links.is_empty();
    if run.is_about_data() || subjects.first().is_some_and(has_peers) {
        add_power_losses(run, subjects, facts);
    }
}

/// Returns the time of the last request that changed the lost item, if there is one.
pub(super) fn last_change(run: &Run<'_>) -> Option<Time> {
    item_calls(run).next_back().map(|it| it.since)
}

/// Iterates over the updates that mention the lost item in their request or result.
fn item_calls<'a>(run: &'a Run<'_>) -> impl DoubleEndedIterator<Item = &'a Call<'a>> {
    let calls = run.calls.iter().filter(|_| run.has_lost_item());
    calls.filter(|it| it.request.is_update()).filter(|call| {
        let created = match call.outcome {
            Outcome::Response(_, result) if call.request.kind() == OpKind::Create => {
                text::result(result)
            }
            _ => String::new(),
        };
        mentions_item(run, &text::op(call.request)) || mentions_item(run, &created)
    })
}

/// Whether `text` has the lost item as a whole word. A short item, such as `1`, occurs by chance, so
/// it must be the last part of a path.
fn mentions_item(run: &Run<'_>, text: &str) -> bool {
    let item = run.cause.context.get("item");
    item.is_some_and(|item| {
        text.match_indices(&**item).any(|(at, _)| {
            let (before, after) = (&text[..at], &text[at + item.len()..]);
            let is_start = match item.len() {
                ..4 => before.ends_with('/'),
                _ => !before.ends_with(char::is_alphanumeric),
            };
            is_start && !after.starts_with(char::is_alphanumeric)
        })
    })
}

/// Adds the effects of the subjects' last power losses on their disks.
fn add_power_losses(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    let entries = run.report.timeline.iter().rev().filter(|entry| {
        entry.topic == Topic::Process
            && entry.at.as_ms() < run.violation.at_ms
            && subjects.iter().any(|it| it.name == entry.who)
    });
    let (failures, others): (Vec<_>, Vec<_>) =
        entries.partition(|it| matches!(it.event(), TimelineEvent::ProgramFailed { .. }));
    let failures = BTreeSet::from_iter(failures.iter().map(|it| (it.at, &it.who)));
    let losses = others
        .iter()
        .filter(|it| failures.contains(&(it.at, &it.who)));
    // If the item was followed, the crash after its last change is already listed.
    let rank = last_change(run).map_or(Rank::Key, |_| Rank::Background);
    for loss in losses.take(POWER_LOSSES_MAX) {
        facts.event(rank, loss.at, describe(loss));
    }
}
