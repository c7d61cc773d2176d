//! Describes the downtime of a campaign's programs, and the progress of its search.

use super::charts::{Unit, histogram};
use crate::numbers::grouped;
use crate::visible;
use maud::{Markup, html};
use zabsim_types::internal::insights::Insights;
use zabsim_types::text::quoted;

/// Returns the lines of the text summary, each with its label.
pub(super) fn lines(insights: &Insights) -> Vec<(&'static str, String)> {
    let downtime = insights.downtime_ms.iter().map(|(what, spread)| {
        let [longest, median] =
            [100, 50].map(|it| Unit::Ms.format(spread.percentile(it).unwrap_or(0)));
        let what = quoted(what);
        (
            "Downtime",
            format!("{what} had no holder for up to {longest}, and {median} in the median run"),
        )
    });
    downtime.chain(search_lines(insights)).collect()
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
pub(super) fn sections(insights: &Insights) -> Markup {
    let search = search_lines(insights);
    html! {
        @if !insights.downtime_ms.is_empty() {
            h2 { "Downtime" }
            div.charts { @for (what, spread) in &insights.downtime_ms { figure {
                figcaption.theirs { (visible(what)) small { "each run's longest time between two holders" } }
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
