//! Describes when a failure became likely: a plot, a conclusion, and the events in each confirmed
//! rise. Every statement about likelihood comes with its counts.
//!
//! A [`Rise`] is an interval in which the share of failing branches appears to grow. It is
//! *confirmed* if a separate set of branches from its two ends shows more growth than sampling
//! noise explains.

use super::plot;
use zabsim_reports::{in_words, seed, timeline_excerpt};
use zabsim_runner::cause::{Analysis, Counts, Rise, Trend};
use zabsim_types::Time;
use zabsim_types::run::{RunReport, TimelineEntry};

/// The number of earlier events that are listed for an interval without events.
const EARLIER_EVENTS: usize = 3;

/// Renders the analysis of the run that `report` describes.
pub(super) fn render(report: &RunReport, analysis: &Analysis) -> String {
    let (violation, curve) = (&analysis.violation, &analysis.curve);
    let violation_time = Time::from_ms(violation.at_ms);
    let new_parts = match analysis.has_random_faults {
        true => "timing, workload choices and random faults",
        false => "timing and workload choices, with the same fault script",
    };
    let mut out = format!(
        "{}, seed {}\nFails {} at {violation_time}: {}\n\n\
         Each branch equals this run until its branch point. It then gets a new seed, which\n\
         changes the {new_parts}.\n\n",
        report.scenario,
        seed(&report.seed),
        violation.check,
        in_words(violation),
    );
    let moments: Vec<(Time, Counts)> = (curve.moments.iter())
        .map(|moment| (analysis.time(moment.at_ms), moment.counts))
        .collect();
    out += &plot::render(&moments, violation_time);
    if let Some(conclusion) = describe_trend(analysis) {
        out += &format!("\n{conclusion}\n");
    }
    let mut rises = curve.rises.clone();
    rises.sort_by_key(|rise| (!rise.is_confirmed(), rise.from.at_ms));
    for rise in &rises {
        out += &format!("\n{}\n", describe_rise(analysis, rise));
        if rise.is_confirmed() {
            out += &list_events(report, analysis, rise);
        }
    }
    out
}

/// Describes how the share of failing branches changes over the whole run. Returns `None` if there
/// are confirmed rises, which [`describe_rise`] reports instead.
fn describe_trend(analysis: &Analysis) -> Option<String> {
    let total = ratio(analysis.curve.total());
    Some(match analysis.curve.trend {
        Trend::Rises => return None,
        Trend::LikelyFromStart => format!(
            "The failure was likely from the start: {total} branches have it.\n\
             It follows from the scenario or from the state at {}.\n\
             `zabsim shrink` finds the parts of the scenario that it needs.",
            analysis.time(0)
        ),
        Trend::StaysUnlikely => format!(
            "The failure stayed unlikely until just before the violation: {total} branches\n\
             have it. Look at the last events before the violation."
        ),
        Trend::Gradual { early, late } => format!(
            "The failure became more likely over time: {} branches have it in the first half\n\
             of the time until the violation, and {} after that.\n\
             No narrower interval is confirmed.",
            ratio(early),
            ratio(late)
        ),
        Trend::Unclear => format!(
            "No rise is confirmed: {total} branches have the failure, and sampling noise may\n\
             explain the differences between the rows. A higher --budget can detect smaller rises."
        ),
    })
}

/// Reports whether `rise` is confirmed, with the counts at both of its ends.
fn describe_rise(analysis: &Analysis, rise: &Rise) -> String {
    let (from, to) = (analysis.time(rise.from.at_ms), analysis.time(rise.to.at_ms));
    let (before, after) = (rise.from.counts, rise.to.counts);
    let test = format!(
        "In a separate test, {} branches at {from} had the failure, and {} at {to}.",
        ratio(before),
        ratio(after)
    );
    if !rise.is_confirmed() {
        return format!(
            "A possible rise between {from} and {to} is not confirmed.\n{test}\n\
             Sampling noise can explain that result. Raise --budget for a larger test."
        );
    }
    let likely = match after.is_likely() && !before.is_likely() {
        true => "likely",
        false => "more likely",
    };
    format!("The failure became {likely} between {from} and {to}.\n{test}")
}

/// Lists the events within `rise`, and the faults that were scheduled in it. If there are none,
/// lists the preceding events.
fn list_events(report: &RunReport, analysis: &Analysis, rise: &Rise) -> String {
    let section = |title: &str, entries: &[TimelineEntry]| match entries.is_empty() {
        true => String::new(),
        false => format!(
            "{title}\n{}\n",
            timeline_excerpt(report, entries).join("\n")
        ),
    };
    let timeline = &report.timeline;
    let count_until = |at_ms: u64| timeline.partition_point(|it| it.at <= analysis.time(at_ms));
    let (start, end) = (count_until(rise.from.at_ms), count_until(rise.to.at_ms));
    let later_faults = analysis.later_faults(rise);
    if start >= end && later_faults.is_empty() {
        let earlier = &timeline[start.saturating_sub(EARLIER_EVENTS)..start];
        return "The timeline has no event in this interval. The HTML report shows its requests and \
                messages.\n"
            .to_string() + &section("Latest earlier events:", earlier);
    }
    section(
        "Events in this interval:",
        timeline.get(start..end).unwrap_or_default(),
    ) + &section(
        "Faults that were scheduled in this interval and fired later:",
        &later_faults,
    )
}

/// Formats how many branches have the original failure, as in `3 of 10`.
fn ratio(counts: Counts) -> String {
    format!("{} of {}", counts.failed, counts.runs)
}
