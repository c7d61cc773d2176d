//! Describes the downtime of a campaign's servers and programs, and the progress of its search.

use super::charts::{Unit, histogram};
use crate::visible;
use maud::{Html, html};
use zabsim_types::campaign::Spread;
use zabsim_types::downtime::Subject;
use zabsim_types::insights::Insights;
use zabsim_types::{counted, grouped};

/// Returns the lines of the text summary, each with its label.
pub(super) fn lines(insights: &Insights) -> Vec<(&'static str, String)> {
    let mut label = "Downtime";
    let downtime = downtime_lines(insights).into_iter();
    let downtime = downtime.map(|text| (std::mem::take(&mut label), text));
    downtime.chain(search_lines(insights)).collect()
}

/// Returns the largest value and the median.
fn largest_and_median(spread: &Spread) -> [u64; 2] {
    [100, 50].map(|percent| spread.percentile(percent).unwrap_or(0))
}

/// Iterates over the subjects that were unavailable in some run, with each run's longest gap.
fn subjects(insights: &Insights) -> impl Iterator<Item = (Subject<'_>, &Spread)> {
    let claims = (insights.downtime_ms.iter()).map(|(name, it)| (Subject::Claim(name), it));
    let services = insights.service_downtime_ms.iter();
    std::iter::once((Subject::Ensemble, &insights.leaderless_ms))
        .chain(claims)
        .chain(services.map(|(name, it)| (Subject::Service(name), it)))
        .filter(|(_, spread)| spread.percentile(100) > Some(0))
}

fn downtime_lines(insights: &Insights) -> Vec<String> {
    let mut lines = Vec::new();
    for (subject, spread) in subjects(insights) {
        let [longest, median] = largest_and_median(spread).map(|ms| Unit::Ms.format(ms));
        let mut text = format!("{subject} for up to {longest}, and {median} in the median run");
        if let Subject::Claim(name) = subject
            && let Some(&runs) = insights.unheld_at_end.get(name)
        {
            text += &format!("; until the end in {}", counted(runs, "run"));
        }
        lines.push(text);
    }
    let [most, median] = largest_and_median(&insights.expired_sessions);
    if most > 0 {
        let (most, median) = (counted(most, "session"), grouped(median));
        lines.push(format!(
            "up to {most} expired, and {median} in the median run"
        ));
    }
    lines
}

fn search_lines(insights: &Insights) -> Vec<(&'static str, String)> {
    let mut lines = Vec::new();
    if insights.states > 0 {
        let [all, late] = [insights.states, insights.late_states].map(grouped);
        lines.push((
            "States",
            format!("{all} reached, {late} of them only in the last quarter of the time"),
        ));
    }
    let strategies =
        Vec::from_iter(
            insights
                .strategies
                .iter()
                .map(|(name, (runs, failed))| match failed {
                    0 => format!("{} {name}", grouped(*runs)),
                    _ => format!("{} {name} ({} failed)", grouped(*runs), grouped(*failed)),
                }),
        );
    if !strategies.is_empty() {
        lines.push(("Derived", strategies.join(", ")));
    }
    lines
}

/// Renders the sections of the HTML report, if there is data for them.
pub(super) fn sections(insights: &Insights) -> Html {
    let (downtime, search) = (downtime_lines(insights), search_lines(insights));
    html! {
        @if !downtime.is_empty() {
            h2 { "Downtime" }
            ul { @for text in downtime { li.theirs { (visible(&text)) } } }
            div.charts { @for (subject, spread) in subjects(insights) { figure {
                figcaption.theirs { (visible(&subject.to_string())) small { "each run's longest gap" } }
                (histogram(spread, Unit::Ms))
            } } }
        }
        @if !search.is_empty() {
            h2 { "Search" }
            @for (label, text) in search { p.theirs { b { (label) ": " } (visible(&text)) } }
            p.soft { "A derived run repeats an earlier one up to some state. While new states keep appearing, a longer campaign tests more." }
        }
    }
}
