//! Claims as lines of the timeline: who held what, and for how long; and where two did at once that could not know.

use zabsim_collections::Lookup;
use zabsim_model::checks::excused_overlaps;
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::text::quoted;
use zabsim_types::{HistoryEvent, HistoryKind, ProcessId, Time, Unaware};

/// The lines, made from the history after the run, when the end of everything is known.
pub(crate) fn lines(history: &[HistoryEvent], unaware: &[Unaware]) -> Vec<TimelineEntry> {
    let mut lines: Vec<TimelineEntry> = Vec::new();
    let mut open: Lookup<(&str, &str), usize> = Lookup::new();
    for event in history {
        let HistoryKind::Claim(claim) = &event.kind else {
            continue;
        };
        let what = quoted(&claim.what);
        let who = match event.process {
            ProcessId(0) => claim.who.to_string(),
            ProcessId(client) => format!("c{client}"),
        };
        if !claim.held {
            if let Some(line) = open.remove(&(&*claim.who, &*claim.what)) {
                let lasted = Time(event.time.since(lines[line].at));
                lines[line].what = format!("claims {what}; for {lasted}");
            }
        } else if !open.contains_key(&(&*claim.who, &*claim.what)) {
            open.insert((&claim.who, &claim.what), lines.len());
            let until = match claim.lasts_us {
                Some(_) => "as a lease",
                None => "to the end",
            };
            lines.push(TimelineEntry {
                at: event.time,
                who,
                topic: Topic::Turn,
                what: format!("claims {what} {until}"),
            });
        }
    }
    if !lines.is_empty() {
        let excused = excused_overlaps(history, unaware).into_iter();
        lines.extend(excused.map(|(at, what)| TimelineEntry {
            at,
            who: String::new(),
            topic: Topic::RecipeLoss,
            what,
        }));
    }
    lines
}
