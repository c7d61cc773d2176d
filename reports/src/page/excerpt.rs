//! Reduces a long run to the part that an HTML report shows in detail.

use std::ops::RangeInclusive;
use zabsim_types::facts::writes_at;
use zabsim_types::recording::{Place, Recording, StateChange};
use zabsim_types::{Time, Zxid};

/// Drops the operations, holds, server states and znode values that do not affect `window`.
/// The evidence and the writes with the violation's `zxids` are always kept.
pub fn trim_to_window(recording: &mut Recording, window: &RangeInclusive<Time>, zxids: &[Zxid]) {
    let (from, to) = (*window.start(), *window.end());
    let overlaps = |since, until: Option<Time>| since <= to && until.is_none_or(|at| at >= from);
    trim_operations(recording, overlaps, zxids);
    recording
        .holds
        .retain(|hold| overlaps(hold.since, hold.until));
    trim_states(recording, from, to);
    // Keep the znode values that some server could have had during the window. They range from the
    // value at the oldest applied zxid to the value at the newest applied zxid.
    let applied = recording.states.iter().map(|change| change.state.applied);
    let (Some(oldest), Some(newest)) = (applied.clone().min(), applied.max()) else {
        return;
    };
    recording.znodes.retain_mut(|znode| {
        let values = &mut znode.values;
        values.retain(|(zxid, _)| *zxid <= newest);
        let outdated = values.partition_point(|(zxid, _)| *zxid <= oldest);
        values.drain(..outdated.saturating_sub(1));
        !values.is_empty() && znode.deleted.is_none_or(|zxid| zxid > oldest)
    });
}

/// Keeps the operations that overlap the window or that the violation refers to, and updates the
/// evidence's indexes.
fn trim_operations(
    recording: &mut Recording,
    overlaps: impl Fn(Time, Option<Time>) -> bool,
    zxids: &[Zxid],
) {
    let operations = recording.operations.iter();
    let mut keep: Vec<bool> = operations.map(|op| overlaps(op.since, op.until)).collect();
    let evidence = recording.evidence.iter().filter_map(|item| item.operation);
    for index in evidence.chain(writes_at(recording, zxids)) {
        keep[index as usize] = true;
    }
    for index in recording
        .evidence
        .iter_mut()
        .flat_map(|item| &mut item.operation)
    {
        *index = keep[..*index as usize].iter().filter(|kept| **kept).count() as Place;
    }
    let mut keep = keep.into_iter();
    recording.operations.retain(|_| keep.next() == Some(true));
    recording.operations.shrink_to_fit();
}

/// Keeps the changes in the window, and each server's last change before it.
fn trim_states(recording: &mut Recording, from: Time, to: Time) {
    let states = &recording.states;
    let first = states.partition_point(|change| change.at < from);
    let end = states.partition_point(|change| change.at <= to);
    let mut before = states[..first].iter().rev();
    let mut kept = Vec::new();
    while kept.len() < usize::from(recording.servers)
        && let Some(change) = before.next()
    {
        if kept
            .iter()
            .all(|other: &&StateChange| other.server != change.server)
        {
            kept.push(change);
        }
    }
    let kept = kept.into_iter().rev().chain(&states[first..end]);
    recording.states = kept.copied().collect();
}
