//! Renders a few entries of a run's timeline in the format of the short timeline, which the parent
//! module defines.

use super::{Builder, RANK_MAX, align_columns, rank_entries, topic_rank};
use crate::visible;
use zabsim_types::run::{RunReport, TimelineEntry};
use zabsim_types::text::short;

/// The preferred maximum number of lines. A longer excerpt omits its least important topics.
const LINES_MAX: usize = 12;

/// The maximum length of a line, in characters.
const CHARS_MAX: usize = 200;

/// Renders `entries` as indented and escaped lines. The entries must come from the timeline of
/// `report`. If there are too many, the least important ones are omitted, and a last line counts
/// them.
pub fn timeline_excerpt(report: &RunReport, entries: &[TimelineEntry]) -> Vec<String> {
    let mut items = rank_entries(entries);
    // Also rank the entries that the short timeline always hides, because an excerpt has room for
    // them.
    for item in &mut items {
        item.rank = item.rank.or(Some(topic_rank(item.entry.topic)));
    }
    // Drop the least important rank until the lines fit.
    let mut builder = Builder::default();
    for rank_max in (0..=RANK_MAX).rev() {
        builder = Builder::build(&items, rank_max);
        if builder.lines.len() <= LINES_MAX {
            break;
        }
    }
    let timeline = builder.into_short_timeline(report);
    let mut lines: Vec<String> = (align_columns(&timeline.lines).into_iter())
        .map(|line| visible(&short(line, CHARS_MAX)).replace('\n', "␊"))
        .collect();
    if !timeline.omitted_counts.is_empty() {
        lines.push(format!("  not shown: {}", timeline.omitted_counts));
    }
    lines
}
