//! Plots the share of failing branches over time, with one bar per row. A *branch* is a run that
//! gets a new seed at some *moment* of the original run. The plot is plain ASCII, so that it reads
//! the same in a terminal and in a CI log.

use zabsim_runner::cause::Counts;
use zabsim_types::Time;

/// The width of a bar, in characters.
const BAR_WIDTH: u64 = 20;

/// Consecutive moments that share a row.
struct Row {
    first: Time,
    last: Time,
    counts: Counts,
}

/// Renders the outcomes at each moment, which must be in order of time, and marks the time of the
/// violation. Consecutive moments share a row if the failure occurs in all of their branches or in
/// none of them.
pub(super) fn render(moments: &[(Time, Counts)], violation: Time) -> String {
    let (before, after) = moments.split_at(moments.partition_point(|(at, _)| *at < violation));
    let mut lines = vec![("branch point".to_string(), "same failure".to_string())];
    lines.extend(rows(before).iter().map(cells));
    lines.push((violation.to_string(), "violation".to_string()));
    lines.extend(rows(after).iter().map(cells));
    let width = lines.iter().map(|(time, _)| time.len()).max().unwrap_or(0);
    let mut out = String::new();
    for (time, outcome) in &lines {
        out += &format!("  {time:>width$}  {outcome}\n");
    }
    out
}

/// Groups consecutive moments into rows, as [`render`] describes.
fn rows(moments: &[(Time, Counts)]) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    for &(at, counts) in moments {
        match rows.last_mut() {
            Some(row) if (row.counts + counts).is_unanimous() => {
                row.last = at;
                row.counts = row.counts + counts;
            }
            _ => rows.push(Row {
                first: at,
                last: at,
                counts,
            }),
        }
    }
    rows
}

/// Returns the row's time, and its bar with the counts.
fn cells(row: &Row) -> (String, String) {
    let time = match row.first == row.last {
        true => row.first.to_string(),
        false => format!("{} to {}", row.first, row.last),
    };
    let counts = row.counts;
    let others = match counts.failed_otherwise {
        0 => String::new(),
        count => format!(" ({count} failed differently)"),
    };
    let (failed, runs) = (counts.failed, counts.runs);
    (
        time,
        format!("|{}| {failed:>3} of {runs}{others}", bar(counts)),
    )
}

/// Returns a bar that is empty only if no branch failed, and full only if all did.
fn bar(counts: Counts) -> String {
    let rounded = (counts.share() * BAR_WIDTH as f64).round() as u64;
    let filled = match counts.is_unanimous() {
        true => rounded,
        false => rounded.clamp(1, BAR_WIDTH - 1),
    };
    "#".repeat(filled as usize) + &" ".repeat((BAR_WIDTH - filled) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_rows_merge_and_rare_outcomes_stay_visible() {
        let moments = [
            (0, Counts::new(10, 0, 0)),
            (1_000, Counts::new(10, 0, 2)),
            (2_000, Counts::new(100, 1, 0)),
            (3_000, Counts::new(100, 99, 0)),
            (4_000, Counts::new(10, 10, 0)),
            (12_000, Counts::new(10, 10, 0)),
        ];
        let moments = moments.map(|(at_ms, counts)| (Time::from_ms(at_ms), counts));
        let plot = render(&moments, Time::from_ms(4_001));
        assert_eq!(
            plot.lines().collect::<Vec<_>>(),
            [
                "      branch point  same failure",
                "  0.000s to 1.000s  |                    |   0 of 20 (2 failed differently)",
                "            2.000s  |#                   |   1 of 100",
                "            3.000s  |################### |  99 of 100",
                "            4.000s  |####################|  10 of 10",
                "            4.001s  violation",
                "           12.000s  |####################|  10 of 10",
            ]
        );
    }
}
