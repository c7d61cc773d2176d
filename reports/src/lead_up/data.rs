//! Follows lost data: the requests and lines that mention a lost item, and the power losses of the
//! hosts that may have stored it.

use super::facts::{Facts, Rank};
use super::host_events::{add_call, describe};
use super::item::{item_calls, mentions_item};
use super::run::{Run, is_failure};
use super::subjects::Subject;
use std::collections::BTreeSet;
use zabsim_types::run::{CheckKind, TimelineEntry, Topic};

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
    // A program can keep failing on a damaged file long after the loss.
    let has_failed = run.violation.check.kind == CheckKind::Program;
    if run.is_about_data() || has_failed || subjects.first().is_some_and(has_peers) {
        add_power_losses(run, subjects, facts);
    }
}

/// Adds the effects of the subjects' last power losses on their disks.
fn add_power_losses(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    let entries = run.report.timeline.iter().rev().filter(|entry| {
        entry.topic == Topic::Process
            && entry.at.as_ms() < run.violation.at_ms
            && subjects.iter().any(|it| it.name == entry.who)
    });
    let (failures, others): (Vec<_>, Vec<_>) = entries.partition(|entry| is_failure(entry));
    let failures = BTreeSet::from_iter(failures.iter().map(|it| (it.at, &it.who)));
    let losses = others
        .iter()
        .filter(|it| failures.contains(&(it.at, &it.who)));
    // If the item was followed, the crash after its last change is already listed.
    let rank = run.last_change.map_or(Rank::Key, |_| Rank::Background);
    for loss in losses.take(POWER_LOSSES_MAX) {
        facts.event(rank, loss.at, describe(loss));
    }
}
