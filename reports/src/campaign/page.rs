//! The page of a campaign: one file that needs no network and runs nothing, made of its summary, the minimal scenarios beside
//! it, and the summaries of the campaigns before it.

use super::charts::{Scale, Unit, histogram, trend};
use super::{grouped, span};
use crate::again::{seed, typed};
use crate::head::head;
use crate::visible;
use crate::words::plainly;
use maud::{DOCTYPE, Markup, html};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::campaign::{Failure, Spread, Summary};

/// What a page is made of.
#[derive(Clone, Copy, Debug)]
pub struct CampaignPage<'a> {
    /// The campaign's name: its directory's.
    pub name: &'a str,
    /// What it came to.
    pub summary: &'a Summary,
    /// The minimal scenarios that there are, by the fingerprints of their failures.
    pub minimal: &'a BTreeMap<String, String>,
    /// The fingerprints of failures whose saved run has a page beside it.
    pub drawn: &'a BTreeSet<String>,
    /// The campaigns before it, with their names, the oldest first.
    pub earlier: &'a [(String, Summary)],
}

/// The whole page.
pub fn campaign_page(page: &CampaignPage<'_>) -> String {
    let summary = page.summary;
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            (head(&html! { (outcome(summary)) " – " (visible(page.name)) }, include_str!("page.css")))
            body {
                main {
                    (heading(page))
                    (failures(page))
                    (course(summary))
                    (marks(summary))
                    (slowest(summary))
                    (history(page))
                    footer {
                        "Made by zabsim " (visible(&summary.version)) " from what the campaign wrote down. Times are virtual, but for those "
                        "called wall clock."
                    }
                }
            }
        }
    };
    markup.into_string()
}

fn outcome(summary: &Summary) -> String {
    match summary.failures.len() {
        0 => "No failures".to_string(),
        1 => "One failure".to_string(),
        n => format!("{n} distinct failures"),
    }
}

/// Runs in a second of the wall clock.
fn rate(summary: &Summary) -> f64 {
    summary.runs as f64 * 1_000.0 / summary.wall_ms.max(1) as f64
}

fn heading(page: &CampaignPage<'_>) -> Markup {
    let summary = page.summary;
    let tone = if summary.failures.is_empty() {
        "good"
    } else {
        "bad"
    };
    let reached = summary.probes.len() - summary.never_reached.len();
    let facts = [
        ("runs", grouped(summary.runs)),
        ("runs a second", format!("{:.1}", rate(summary))),
        ("wall clock", span(summary.wall_ms)),
        ("virtual time", span(summary.virtual_ms)),
        (
            "marks reached",
            format!("{reached} of {}", summary.probes.len()),
        ),
    ];
    html! {
        header {
            p.name.theirs { "Campaign " (visible(page.name)) }
            h1 class=(tone) { (outcome(summary)) }
            @for scenario in &summary.scenarios {
                p {
                    b.theirs { (visible(&scenario.name)) } ", " (grouped(scenario.runs)) " runs"
                    span.soft { ", seeds " (visible(&seed(&scenario.first))) " to " (visible(&seed(&scenario.last))) }
                    @if !scenario.planted.is_empty() { ", with " (visible(&scenario.planted.join(", "))) " injected" }
                }
            }
            p.soft.theirs { "Commit " code { (visible(&summary.commit)) } }
            @if let Some(why) = &summary.cut_short {
                p.notice.theirs { "Not complete: " (visible(why)) }
            }
            dl.facts { @for (what, value) in facts { div { dt { (what) } dd { (value) } } } }
            (verdicts(summary))
        }
    }
}

fn verdicts(summary: &Summary) -> Markup {
    html! {
        div.verdicts aria-hidden="true" {
            @for (word, count) in &summary.verdicts { i class=(tone(word)) style=(format!("flex: {count}")) {} }
        }
        ul.legend {
            @for (word, count) in &summary.verdicts { li class=(tone(word)) { (grouped(*count)) " " (visible(word)) } }
        }
    }
}

/// The style of a verdict, which has a colour of its own.
fn tone(verdict: &str) -> &'static str {
    let known = ["pass", "fail", "stuck", "crashed", "diverged", "hung"];
    known
        .into_iter()
        .find(|word| *word == verdict)
        .unwrap_or("undecided")
}

fn failures(page: &CampaignPage<'_>) -> Markup {
    let summary = page.summary;
    html! {
        @if !summary.failures.is_empty() {
            h2 { "What failed" }
            p.soft { "One entry for each way to fail, the most frequent first. A click on a command selects all of it." }
            @for failure in &summary.failures { (one_failure(failure, page)) }
        }
    }
}

fn one_failure(failure: &Failure, page: &CampaignPage<'_>) -> Markup {
    let minimal = page.minimal.get(&failure.fingerprint);
    let runs = match failure.runs {
        1 => "one run".to_string(),
        n => format!("{} runs", grouped(n)),
    };
    let also = failure.seeds.iter().skip(1);
    // Of many, each is a click away.
    let is_open = page.summary.failures.len() <= 2;
    html! {
        section class={ "failure " (tone(&failure.verdict)) } {
            h3.theirs { (visible(&failure.check)) }
            div.tags {
                span { (visible(&failure.verdict)) " in " (runs) }
                span { "phase: " (visible(&failure.phase)) }
                span { "fingerprint " (visible(&failure.fingerprint)) }
            }
            p.message.theirs { (visible(&plainly(&failure.message))) }
            @if let Some(saved) = failure.saved.as_ref().filter(|_| page.drawn.contains(&failure.fingerprint)) {
                p { a href={ "./" (visible(saved)) "/report.html" } { "See what happened in this run" } }
            }
            @if let Some(run) = failure.seeds.first() { pre.command { (visible(&typed(&run.reproduce))) } }
            @if also.len() > 0 {
                details {
                    summary { "Other seeds" }
                    @for run in also { pre.command { (visible(&typed(&run.reproduce))) } }
                }
            }
            @if let Some(scenario) = minimal {
                details open[is_open] {
                    summary { @if failure.is_minimal { "The least that fails so" } @else { "A small scenario that fails so" } }
                    pre.scenario { (visible(scenario)) }
                }
            }
            @if let Some(saved) = &failure.saved {
                p.soft.theirs { "Saved in " code { (visible(saved)) } }
            }
        }
    }
}

fn course(summary: &Summary) -> Markup {
    let spreads = &summary.recovery_ms;
    let scale = Scale::of(spreads.values());
    // What hurt most comes first.
    let mut kinds: Vec<(&String, &Spread)> = spreads.iter().collect();
    kinds.sort_by_key(|(kind, spread)| (std::cmp::Reverse(spread.percentile(50)), *kind));
    let say = |spread: &Spread, percent| Unit::Ms.say(spread.percentile(percent).unwrap_or(0));
    html! {
        h2 { "How the ensemble did" }
        @if summary.ops == 0 {
            p.soft { "Nothing was measured of these runs." }
        } @else {
            div.charts {
                figure {
                    figcaption { "Time without a leader" small { "from the start, or the end of the last lead, until a leader was established" } }
                    (histogram(&summary.election_ms, Unit::Ms))
                }
                figure {
                    figcaption { "Operations in a second" small { "answered, in virtual time, run by run" } }
                    (histogram(&summary.ops_per_second, Unit::PerSecond))
                }
            }
        }
        @if !kinds.is_empty() {
            h2 { "Recovery from each kind of fault" }
            p.soft {
                "From the fault until a write was acknowledged that was asked for after it. The dot is the median; the band holds "
                "eight of ten. Where faults overlap, one waits for the end of the other."
            }
            div.wide { table {
                thead { tr {
                    th { "Fault" } th { (scale.drawn()) }
                    th.number { "median" } th.number { "90 % up to" } th.number { "longest" } th.number { "faults" }
                } }
                tbody { @for (kind, spread) in kinds { tr {
                    td.theirs { (visible(kind)) } td.chart { (scale.reach(spread)) }
                    td.number { (say(spread, 50)) } td.number { (say(spread, 90)) } td.number { (say(spread, 100)) }
                    td.number { (grouped(spread.count())) }
                } } }
            } }
        }
    }
}

fn marks(summary: &Summary) -> Markup {
    let mut reached: Vec<_> = summary
        .probes
        .iter()
        .filter(|(_, count)| **count > 0)
        .collect();
    // The rare ones tell most.
    reached.sort_by_key(|(name, count)| (**count, *name));
    html! {
        h2 { "Marks" }
        p.soft {
            "Places in the protocol that a run can come by. What no run reached, no run has tested. " code { "zabsim list marks" }
            " explains each."
        }
        @if summary.never_reached.is_empty() {
            p { "Every mark was reached." }
        } @else {
            h3 { "Never reached" }
            ul.gaps { @for mark in &summary.never_reached { li.theirs { (visible(mark)) } } }
        }
        details {
            summary { (reached.len()) " reached, the rarest first" }
            ul.marks { @for (mark, count) in reached { li { span.theirs { (visible(mark)) } span { (grouped(*count)) } } } }
        }
    }
}

fn slowest(summary: &Summary) -> Markup {
    html! {
        @if !summary.slowest.is_empty() {
            h2 { "The slowest seeds" }
            div.wide { table {
                thead { tr { th.number { "wall clock" } th.number { "events" } th { "verdict" } th { "to see it again" } } }
                tbody { @for run in &summary.slowest { tr {
                    td.number { (Unit::Ms.say(run.wall_ms)) } td.number { (grouped(run.events)) }
                    td { (visible(&run.verdict)) } td.command.theirs { (visible(&typed(&run.reproduce))) }
                } } }
            } }
        }
    }
}

/// What is followed from campaign to campaign: its name, how it is said, and its value.
type Followed = (&'static str, fn(&Summary) -> Option<f64>, fn(f64) -> String);

const FOLLOWED: [Followed; 6] = [
    ("runs", |s| Some(s.runs as f64), |n| grouped(n as u64)),
    ("runs a second", |s| Some(rate(s)), |n| format!("{n:.1}")),
    (
        "failures",
        |s| Some(s.failures.len() as f64),
        |n| grouped(n as u64),
    ),
    (
        "marks reached",
        |s| Some((s.probes.len() - s.never_reached.len()) as f64),
        |n| grouped(n as u64),
    ),
    (
        "without a leader, median",
        |s| s.election_ms.percentile(50).map(|ms| ms as f64),
        |ms| Unit::Ms.say(ms as u64),
    ),
    (
        "operations a second, median",
        |s| s.ops_per_second.percentile(50).map(|n| n as f64),
        |n| grouped(n as u64),
    ),
];

/// What was injected in a campaign's runs: it is no night like the others.
fn planted(summary: &Summary) -> Option<String> {
    let bugs: BTreeSet<&str> = (summary.scenarios.iter())
        .flat_map(|scenario| scenario.planted.iter().map(String::as_str))
        .collect();
    (!bugs.is_empty()).then(|| bugs.into_iter().collect::<Vec<_>>().join(", "))
}

fn history(page: &CampaignPage<'_>) -> Markup {
    let earlier = page
        .earlier
        .iter()
        .map(|(name, summary)| (name.as_str(), summary));
    let all: Vec<(&str, &Summary)> = earlier.chain([(page.name, page.summary)]).collect();
    let values =
        |of: fn(&Summary) -> Option<f64>| all.iter().map(|(_, s)| of(s)).collect::<Vec<_>>();
    html! {
        @if all.len() > 1 {
            h2 { "Beside the campaigns before it" }
            div.wide { table {
                thead {
                    tr { th { "campaign" } @for (what, ..) in FOLLOWED { th.number { (what) } } }
                    tr { th {} @for (_, of, _) in FOLLOWED { th { (trend(&values(of))) } } }
                }
                tbody { @for (at, (name, summary)) in all.iter().enumerate().rev() {
                    tr.here[at + 1 == all.len()] {
                        td.theirs { (visible(name)) @if let Some(planted) = planted(summary) { small.soft { " with " (visible(&planted)) } } }
                        @for (_, of, say) in FOLLOWED { td.number { (of(summary).map_or("–".to_string(), say)) } }
                    }
                } }
            } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::summary;
    use super::*;
    use zabsim_types::campaign::SlowRun;

    /// Whatever a name, a message or a scenario holds is text on the page, and no part of it.
    #[test]
    fn what_others_wrote_is_text() {
        let hostile =
            "</script><script>alert(1)</script>\"'><img src=x onerror=alert(2)>\u{202e}\0";
        let text = || hostile.to_string();
        let mut summary = summary();
        summary.commit = text();
        summary.cut_short = Some(text());
        summary.verdicts.insert(text(), 1);
        summary.scenarios[0].name = text();
        summary.scenarios[0].planted = vec![text()];
        summary.probes.insert(text(), 3);
        summary.never_reached.push(text());
        summary.recovery_ms.insert(text(), Spread([(7, 1)].into()));
        summary.slowest.push(SlowRun {
            wall_ms: 9,
            events: 9,
            verdict: text(),
            scenario: text(),
            seed: text(),
            reproduce: text(),
        });
        let failure = &mut summary.failures[0];
        for part in [
            &mut failure.fingerprint,
            &mut failure.check,
            &mut failure.phase,
            &mut failure.verdict,
            &mut failure.message,
            &mut failure.seeds[0].reproduce,
        ] {
            *part = text();
        }
        failure.saved = Some(text());
        let page = campaign_page(&CampaignPage {
            name: hostile,
            summary: &summary,
            minimal: &BTreeMap::from([(text(), text())]),
            drawn: &BTreeSet::from([text()]),
            earlier: &[(text(), summary.clone())],
        });
        for broken_out in ["<script", "<img", "\"'>", "\0", "\u{202e}"] {
            assert!(!page.contains(broken_out), "{broken_out}");
        }
        assert!(
            page.matches("&lt;/script&gt;&lt;script&gt;alert(1)")
                .count()
                >= 20
        );
    }

    #[test]
    fn a_page_tells_what_the_summary_does_and_how_it_was_before() {
        let now = summary();
        let mut before = summary();
        before.runs = 1_500;
        before.failures.clear();
        let page = campaign_page(&CampaignPage {
            name: "night-2",
            summary: &now,
            minimal: &BTreeMap::new(),
            drawn: &BTreeSet::from([now.failures[0].fingerprint.clone()]),
            earlier: &[("night-1".to_string(), before)],
        });
        for said in [
            "One failure",
            "1,988 pass",
            "s2 acknowledges &lt;3,1&gt; &amp; has not",
            "zabsim run swarm --seed 7",
            "href=\"./failures/",
            "rollover",
            "night-1",
            "1,500",
        ] {
            assert!(page.contains(said), "{said}");
        }
        assert!(!page.contains("http:") && !page.contains("https:") && !page.contains("url("));
    }
}
