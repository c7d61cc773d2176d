//! Timeline entries for claims, which are clients' statements that they hold a resource such as a
//! lock. The entries show who held each resource and for how long. They also show each overlap that
//! is not a violation because a holder could not detect that it had lost its claim.

use zabsim_collections::Lookup;
use zabsim_guarantees::checks::excused_overlaps;
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::{HoldEnd, HoldKind, TimelineEvent};
use zabsim_types::{HistoryEvent, HistoryKind, ProcessId, Unaware};

/// Builds the entries from the complete history, in which the end of every claim is known.
/// `unaware` lists the periods in which a client could not notice a loss.
pub(crate) fn lines(history: &[HistoryEvent], unaware: &[Unaware]) -> Vec<TimelineEntry> {
    let mut lines: Vec<TimelineEntry> = Vec::new();
    // The index in `lines` of each claim that is still held, by (holder, resource).
    let mut open: Lookup<(&str, &str), usize> = Lookup::new();
    for event in history {
        let HistoryKind::Claim(claim) = &event.kind else {
            continue;
        };

        // Process 0 stands for a holder that is not a client, such as a program.
        let who = match event.process {
            ProcessId(0) => claim.who.to_string(),
            ProcessId(client) => format!("c{client}"),
        };
        let entry = |at, who, end| {
            let held = TimelineEvent::Held {
                kind: HoldKind::Claim,
                object: claim.what.to_string(),
                end,
            };
            TimelineEntry::new(at, who, Topic::Turn, &held)
        };
        if !claim.held {
            if let Some(line) = open.remove(&(&*claim.who, &*claim.what)) {
                let since = lines[line].at;
                let after_us = event.time.since(since);
                lines[line] = entry(
                    since,
                    lines[line].who.clone(),
                    HoldEnd::Released { after_us },
                );
            }
        } else if !open.contains_key(&(&*claim.who, &*claim.what)) {
            open.insert((&claim.who, &claim.what), lines.len());
            let end = match claim.lasts_us {
                Some(_) => HoldEnd::Lease,
                None => HoldEnd::EndOfRun,
            };
            lines.push(entry(event.time, who, end));
        }
    }
    if !lines.is_empty() {
        let excused = excused_overlaps(history, unaware).into_iter();
        lines.extend(
            excused
                .map(|(at, what)| TimelineEntry::note(at, String::new(), Topic::RecipeLoss, what)),
        );
    }
    lines
}
