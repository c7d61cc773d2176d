//! Restores the order in which each client received its messages.
//!
//! A recorder receives notifications and replies by different paths, so it may write them out of
//! order. Each message therefore has a per-client sequence number, `rseq`. This module moves each
//! notification to its place among the client's replies, and moves a reply that was written too
//! early to a later position.
//!
//! Reordering cannot cause a false violation. Moving a reply later only removes real-time
//! constraints, and a notification moves earlier only if the client did receive it earlier.

use crate::intake::InputError;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::{HistoryEvent, HistoryKind, ProcessId, SessionChange};

/// Reorders `events` and their line numbers. `rseqs` has each event's `rseq`, or 0 if it has none.
/// Fails if a client has a duplicate `rseq`.
pub(crate) fn restore_receive_order(
    events: Vec<HistoryEvent>,
    lines: Vec<u64>,
    rseqs: &[u64],
) -> Result<(Vec<HistoryEvent>, Vec<u64>), InputError> {
    let mut events_by_process: Lookup<u32, Vec<u32>> = Lookup::default();
    let mut processes = Vec::new();
    for (at, event) in events.iter().enumerate() {
        if rseqs[at] > 0 {
            let list = events_by_process.entry(event.process.0).or_insert_with(|| {
                processes.push(event.process);
                Vec::new()
            });
            list.push(at as u32);
        }
    }
    // Each event's sort key: a position, a side (−1 before it, 0 at it, 1 after it) and a
    // tie-breaker.
    let mut sort_keys: Vec<(u32, i8, u64)> =
        (0..events.len() as u32).map(|at| (at, 0, 0)).collect();
    let mut moved = false;
    for process in processes {
        let list = events_by_process
            .get_mut(&process.0)
            .expect("the entry was inserted");
        let moved_here = !list.is_sorted_by_key(|at| rseqs[*at as usize]);
        if moved_here {
            moved = true;
            list.compact_sort_by_key(|at| rseqs[*at as usize]);
        }
        let is_duplicate = |pair: &&[u32]| rseqs[pair[0] as usize] == rseqs[pair[1] as usize];
        if let Some(pair) = list.windows(2).find(is_duplicate) {
            let [first, second] = [pair[0], pair[1]].map(|at| at as usize);
            let what = format!(
                "process {} has a duplicate `rseq` {}; the first is on line {}",
                process.0, rseqs[second], lines[first]
            );
            return Err(InputError::new(lines[second], what));
        }
        if moved_here {
            assign_sort_keys(&events, rseqs, list, &mut sort_keys);
        }
    }
    moved |= move_closed_events(&events, &mut sort_keys);
    if !moved {
        return Ok((events, lines));
    }
    let events_with_lines = events.into_iter().zip(lines);
    let mut placed: Vec<_> = sort_keys.into_iter().zip(events_with_lines).collect();
    placed.compact_sort_by_key(|(sort_key, _)| *sort_key);
    // Raise the timestamps where necessary, so that time does not decrease in the new order.
    let mut last = Default::default();
    let with_monotonic_times = placed.into_iter().map(|(_, (mut event, line))| {
        event.time = event.time.max(last);
        last = event.time;
        (event, line)
    });
    Ok(with_monotonic_times.unzip())
}

/// Updates `sort_keys` for one client's events. `list` holds the indexes of those events, sorted by
/// `rseq`.
fn assign_sort_keys(
    events: &[HistoryEvent],
    rseqs: &[u64],
    list: &[u32],
    sort_keys: &mut [(u32, i8, u64)],
) {
    let is_watch = |at: u32| matches!(events[at as usize].kind, HistoryKind::Watch { .. });
    // A reply keeps its position, unless a reply with a lower `rseq` comes later. It then moves
    // directly after that reply.
    let mut last = 0;
    for at in list.iter().filter(|at| !is_watch(**at)) {
        let side = i8::from(*at < last);
        last = last.max(*at);
        sort_keys[*at as usize] = (last, side, if side == 0 { 0 } else { rseqs[*at as usize] });
    }
    // For each event, `upper` holds the position of the next reply in `rseq` order, or `u32::MAX`
    // if there is none.
    let mut next = u32::MAX;
    let mut upper = vec![u32::MAX; list.len()];
    for (upper, at) in upper.iter_mut().zip(list).rev() {
        *upper = next;
        if !is_watch(*at) {
            next = sort_keys[*at as usize].0;
        }
    }
    // A notification keeps its position if it is between the previous reply (`lower`) and the next
    // reply (`upper`). Otherwise it moves to just inside that range.
    let mut lower = None;
    for (upper, at) in upper.into_iter().zip(list) {
        if !is_watch(*at) {
            lower = Some(sort_keys[*at as usize].0);
            continue;
        }
        let rseq = rseqs[*at as usize];
        let sort_key = &mut sort_keys[*at as usize];
        *sort_key = match lower {
            Some(lower) if *at < lower => (lower, 1, rseq),
            _ if *at > upper => (upper, -1, rseq),
            _ => (*at, 0, 0),
        };
    }
}

/// Moves each `closed` session event after its client's remaining completions, such as the reply to
/// the close request. Returns whether any event moved.
fn move_closed_events(events: &[HistoryEvent], sort_keys: &mut [(u32, i8, u64)]) -> bool {
    // The client and index of each `closed` event that may still move, because its client has had
    // no later session event.
    let mut waiting: Vec<(ProcessId, usize)> = Vec::new();
    let mut moved = false;
    for (at, event) in events.iter().enumerate() {
        match &event.kind {
            HistoryKind::Session {
                change: SessionChange::Closed,
            } => waiting.push((event.process, at)),
            HistoryKind::Ok { .. } | HistoryKind::Fail { .. } | HistoryKind::Info { .. } => {
                for (_, closed) in waiting
                    .iter()
                    .filter(|(process, _)| *process == event.process)
                {
                    sort_keys[*closed] = (sort_keys[at].0, 1, u64::MAX);
                    moved = true;
                }
            }
            HistoryKind::Session { .. } => waiting.retain(|(process, _)| *process != event.process),
            _ => {}
        }
    }
    moved
}
