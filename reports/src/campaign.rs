//! Renders a campaign's summary as text. The submodules render it as HTML and JUnit XML.

/// Appends a formatted line to a string.
macro_rules! line {
    ($out:expr, $($text:tt)*) => {
        writeln!($out, $($text)*).expect("writing to a string cannot fail")
    };
}

mod charts;
mod failures;
mod fault_coverage;
mod insights;
mod junit;
mod page;
mod promises;
mod properties;

pub use junit::junit;
pub use page::{CampaignPage, campaign_page, campaign_page_with};
use zabsim_types::run::Verdict;

use crate::reproduce::seed;
use crate::text::wrapped_list;
use std::fmt::Write;
use zabsim_types::insights::Insights;
use zabsim_types::seed_cycles::SEEDS_PER_FAULT_CYCLE;
use zabsim_types::summary::Summary;
use zabsim_types::visible::shown;
use zabsim_types::{counted, grouped};

/// Renders the summary as text, with terminal escapes and CI runner commands neutralized.
pub fn render_campaign(summary: &Summary) -> String {
    render_campaign_with(summary, &Insights::default())
}

/// Like [`render_campaign`], and summarizes `insights`.
pub fn render_campaign_with(summary: &Summary, insights: &Insights) -> String {
    let mut out = format!("Result     {}\n", result(summary, insights));
    failures::render(summary, insights, None, &mut out);
    out += &properties::text(insights);
    line!(out, "");
    render_totals(summary, insights, &mut out);
    shown(&out)
}

/// Renders the result, the failures and a few lines about the runs. `dir` is the campaign's directory
/// as a word for a shell, if it has one.
pub fn render_campaign_briefly(
    summary: &Summary,
    insights: &Insights,
    dir: Option<&str>,
) -> String {
    let mut out = format!("Result     {}\n", result(summary, insights));
    if !summary.failures.is_empty() {
        failures::render(summary, insights, dir, &mut out);
        line!(out, "");
    }
    out += &properties::brief_text(insights);
    line!(out, "Effort     {}", describe_runs(summary));
    if let Some(reason) = &summary.cut_short {
        line!(out, "Incomplete: {reason}");
    }
    (insights.coverage.summary().iter()).for_each(|text| line!(out, "Coverage   {text}"));
    shown(&out)
}

/// States the number of runs, their rate and their virtual time.
fn describe_runs(summary: &Summary) -> String {
    let (rate, unit) = run_rate(summary);
    format!(
        "{} in {}: {rate:.1} per {unit}, {} of virtual time",
        counted(summary.runs, "run"),
        format_duration_ms(summary.wall_ms),
        format_duration_ms(summary.virtual_ms)
    )
}

/// States the outcome of a campaign in a few words.
fn result(summary: &Summary, insights: &Insights) -> String {
    let runs = counted(summary.runs, "run");
    let failures = match summary.failures.len() as u64 {
        1 => counted(1, "failure"),
        count => counted(count, "distinct failure"),
    };
    let is_undecided =
        (summary.failures.iter()).all(|failure| failure.verdict == Verdict::Undecided.word());
    let is_short = insights.coverage.has_programs()
        && summary
            .scenarios
            .iter()
            .any(|it| it.runs < SEEDS_PER_FAULT_CYCLE);
    match (
        summary.failures.len(),
        summary.new_failures.as_ref().map(Vec::len),
    ) {
        (0, _) if summary.cut_short.is_some() => format!("UNDECIDED: no failure in {runs} so far"),
        (0, _) if is_short => format!(
            "pass: no failure in {runs}, but a cycle of fault kinds takes \
             {SEEDS_PER_FAULT_CYCLE} seeds"
        ),
        (0, _) => format!("pass: no failure in {runs}"),
        (count, None) if is_undecided => {
            format!("UNDECIDED: {} in {runs}", counted(count as u64, "problem"))
        }
        (_, None) => format!("FAIL: {failures} in {runs}"),
        (_, Some(0)) => format!("KNOWN: {failures} in {runs}, none new"),
        (_, Some(new)) => format!("FAIL: {failures} in {runs}, {new} new"),
    }
}

/// Returns the number of runs per second of wall-clock time.
fn runs_per_second(summary: &Summary) -> f64 {
    summary.runs as f64 * 1_000.0 / summary.wall_ms.max(1) as f64
}

/// Returns the number of runs per unit of wall-clock time, and the name of that unit.
fn run_rate(summary: &Summary) -> (f64, &'static str) {
    match runs_per_second(summary) {
        rate @ ..1.0 => (rate * 60.0, "minute"),
        rate => (rate, "second"),
    }
}

/// Appends the numbers of runs, their downtime and their coverage.
fn render_totals(summary: &Summary, insights: &Insights, out: &mut String) {
    line!(out, "{}", describe_runs(summary));
    if let Some(reason) = &summary.cut_short {
        line!(out, "Incomplete: {reason}");
    }
    let verdicts = summary.verdicts.iter();
    let verdicts: Vec<String> = verdicts
        .map(|(verdict_name, n)| format!("{} {verdict_name}", grouped(*n)))
        .collect();
    if !verdicts.is_empty() {
        line!(out, "Verdicts   {}", verdicts.join(", "));
    }
    for scenario in &summary.scenarios {
        let injected = match scenario.planted.join(", ") {
            none if none.is_empty() => none,
            ids => format!(" with {ids} injected"),
        };
        line!(
            out,
            "Scenario   {}{injected}: {}, seeds {} to {}",
            scenario.name,
            counted(scenario.runs, "run"),
            seed(&scenario.first),
            seed(&scenario.last)
        );
    }
    if summary.rechecked > 0 {
        line!(
            out,
            "Rechecked  {} runs were executed twice",
            grouped(summary.rechecked)
        );
    }
    for (label, text) in insights::lines(insights) {
        line!(out, "{label:<10} {text}");
    }
    let marks = summary.probes.len();
    let reached = marks - summary.never_reached.len();
    let coverage = insights.coverage.summary();
    if coverage.is_some() || !insights.properties.is_empty() {
        coverage.iter().for_each(|it| line!(out, "Coverage   {it}"));
        (insights.coverage.omission().iter()).for_each(|it| line!(out, "Not tried  {it}"));
        if marks > 0 {
            line!(out, "Marks      {reached} of {marks} reached");
        }
    } else {
        let pairs = grouped(summary.pairs);
        line!(
            out,
            "Marks      {reached} of {marks} reached, {pairs} pairs reached together"
        );
    }
    if !summary.never_reached.is_empty() {
        let mut text = String::new();
        wrapped_list(
            "Unreached",
            summary.never_reached.iter().cloned(),
            &mut text,
        );
        // Remove the indentation, so that the label aligns with the other lines.
        text.lines().for_each(|line| line!(out, "{}", &line[2..]));
    }
    if summary.discovered > 0 {
        line!(
            out,
            "Corpus     {} runs reached new coverage",
            grouped(summary.discovered)
        );
    }
    line!(out, "Commit     zabsim {}", summary.commit);
}

/// Formats the duration of a campaign, which can be days, rounded down to a whole unit.
fn format_duration_ms(ms: u64) -> String {
    let s = ms / 1_000;
    match s {
        0 => format!("{ms} ms"),
        1..120 => format!("{s} s"),
        120..7_200 => format!("{} min", s / 60),
        7_200..172_800 => format!("{} h", s / 3_600),
        _ => format!("{} days", s / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use zabsim_types::campaign::{CAMPAIGN_SCHEMA, FailedRun, Failure, ScenarioSummary, Spread};

    /// Returns a campaign with one passing scenario and one failure in another scenario.
    pub(super) fn summary() -> Summary {
        let run = |seed: &str| FailedRun {
            events: 7,
            scenario: "swarm".to_string(),
            seed: seed.to_string(),
            commit: "f00".to_string(),
            of: "00000000000000aa".to_string(),
            reproduce: format!("cargo run --release -- run swarm --seed {seed}"),
        };
        let scenario = |name: &str| ScenarioSummary {
            name: name.to_string(),
            planted: Vec::new(),
            runs: 1_000,
            first: "0x0000000000000001".to_string(),
            last: "0x00000000000003e8".to_string(),
        };
        Summary {
            schema: CAMPAIGN_SCHEMA,
            version: "0.1.0".to_string(),
            commit: "f00".to_string(),
            cut_short: None,
            runs: 2_000,
            verdicts: BTreeMap::from([("pass".to_string(), 1_988), ("fail".to_string(), 12)]),
            rechecked: 100,
            scenarios: vec![scenario("standard"), scenario("swarm")],
            failures: vec![Failure {
                fingerprint: "0123456789abcdef".to_string(),
                check: "durability-before-ack".to_string(),
                shape: "[acked-before-durable]".to_string(),
                phase: "broadcast".to_string(),
                verdict: "fail".to_string(),
                runs: 12,
                seeds: vec![run("0x0000000000000007"), run("0x0000000000000009")],
                message: "s2 acknowledges <3,1> & has not".to_string(),
                saved: Some("failures/0123456789abcdef-0x0000000000000007".to_string()),
                minimal: None,
                is_minimal: false,
            }],
            new_failures: Some(vec!["0123456789abcdef".to_string()]),
            probes: BTreeMap::from([("sync-diff".to_string(), 9), ("rollover".to_string(), 0)]),
            never_reached: vec!["rollover".to_string()],
            pairs: 0,
            discovered: 0,
            events: 1_000_000,
            virtual_ms: 120_000_000,
            wall_ms: 61_000,
            ops: 40_000_000,
            ops_per_second: Spread::default(),
            election_ms: Spread::default(),
            recovery_ms: BTreeMap::new(),
            slowest: Vec::new(),
            ..Summary::default()
        }
    }

    #[test]
    fn a_failure_is_a_paragraph_with_its_commands() {
        insta::assert_snapshot!(render_campaign(&summary()));
    }

    #[test]
    fn a_slow_campaign_counts_its_runs_per_minute() {
        let mut summary = summary();
        (summary.runs, summary.scenarios[0].runs, summary.wall_ms) = (1, 1, 40_000);
        let text = render_campaign(&summary);
        assert!(text.contains("1 run in 40 s: 1.5 per minute,"), "{text}");
        assert!(text.contains(": 1 run, seeds"), "{text}");
    }

    #[test]
    fn a_passing_campaign_reports_no_failures() {
        let mut summary = summary();
        summary.failures.clear();
        let text = render_campaign(&summary);
        assert!(text.starts_with("Result     pass: no failure in 2,000 runs\n\nNo failures.\n"));
        let junit = junit(&summary).expect("the report serializes");
        assert!(junit.contains("failures=\"0\""), "{junit}");
    }
}
