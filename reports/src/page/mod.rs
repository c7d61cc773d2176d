//! The HTML report of a run, as a single file that works offline.
//!
//! The template, style sheet and scripts are in `reports/page/`. The run is embedded as compressed,
//! base64-encoded JSON. Its text can never become markup: the scripts insert it as text nodes, and
//! the content security policy allows only those scripts, by hash.
//!
//! The report of a run with programs opens on the host view (`hosts`). The diagram of ZooKeeper's
//! messages is then its second view.

mod columns;
mod excerpt;
mod hosts;

pub use excerpt::trim_to_window;

use crate::causes::likely_cause;
use crate::history::embedded_diagram;
use crate::location::bug_section;
use crate::reproduce::{seed, typed};
use crate::text::unexercised_parts;
use crate::timeline::{ShortTimeline, short_timeline};
use crate::violation::{cause, facts, is_self_explanatory, sentence, timed_out, waits};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use hosts::HostView;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::ops::RangeInclusive;
use zabsim_types::Time;
use zabsim_types::behavior::Location;
use zabsim_types::recording::Recording;
use zabsim_types::run::{RunReport, Topic, Verdict};

const TEMPLATE: &str = include_str!("../../page/run.html");
const STYLE: &[&str] = &[
    include_str!("../look.css"),
    include_str!("../../page/run.css"),
    include_str!("../../page/hosts.css"),
];
const SCRIPT: &[&str] = &[
    include_str!("../../page/data.js"),
    include_str!("../../page/look.js"),
    include_str!("../../page/time_canvas.js"),
    include_str!("../../page/diagram.js"),
    include_str!("../../page/hands.js"),
    include_str!("../../page/panels.js"),
    include_str!("../../page/hosts.js"),
    include_str!("../../page/host_diagram.js"),
    include_str!("../../page/host_log.js"),
    include_str!("../../page/host_view.js"),
    include_str!("../../page/run.js"),
];

/// The inputs of a run's HTML report.
pub struct RunPage<'a> {
    /// The run's verdict, timeline and checks.
    pub report: &'a RunReport,
    /// The run's recorded events.
    pub picture: &'a Recording,
    /// The guarantee of the violated check, if any.
    pub promise: Option<&'a str>,
    /// One sentence for each transaction that the violation mentions.
    pub writes: &'a [String],
    /// The smallest known scenario that fails in the same way, if any.
    pub minimal: Option<&'a str>,
    /// The code of an application's bug, if it is known.
    pub location: Option<&'a Location>,
}

/// Renders the report as HTML.
pub fn run_page(page: &RunPage<'_>) -> io::Result<String> {
    partial_run_page(page, &(Time::ZERO..=Time(u64::MAX)), None)
}

/// Renders the report of a run whose recording covers only `window`. `notice` appears at the top.
pub fn partial_run_page(
    page: &RunPage<'_>,
    window: &RangeInclusive<Time>,
    notice: Option<&str>,
) -> io::Result<String> {
    run_page_with_warnings(page, window, notice, &[])
}

/// Like [`partial_run_page`], and adds `warnings` to those of the run's report.
pub fn run_page_with_warnings(
    page: &RunPage<'_>,
    window: &RangeInclusive<Time>,
    notice: Option<&str>,
    warnings: &[String],
) -> io::Result<String> {
    let mut data = json!({
        "promise": page.promise,
        "writes": page.writes,
        "minimal": page.minimal,
    });
    // Assign these large values separately, because `json!` would copy them.
    data["run"] = encode_report(page.report, window);
    data["run"]["notice"] = json!(notice);
    let mut missed = unexercised_parts(page.report);
    let warnings = warnings.iter().map(|it| it.replace('\n', "; "));
    missed.extend(warnings.map(|warning| format!("Warning: {warning}.")));
    data["run"]["missed"] = json!(missed);
    let facts = facts(page.report);
    let held = page.picture.holds.iter().map(|hold| &*hold.object);
    let involved: BTreeSet<&str> = held.filter(|object| facts.concerns(object)).collect();
    data["run"]["involved_locks"] = json!(involved);
    data["picture"] = columns::encode_recording(page.picture, &facts.zxids);
    data["hosts"] = serde_json::to_value(HostView::of(page.report, page.picture))?;
    let mut compressed = ZlibEncoder::new(Vec::new(), Compression::best());
    // Write all the data in one call. Small writes are slow, because the encoder clears its whole
    // buffer on each write.
    compressed.write_all(data.to_string().as_bytes())?;
    compressed.flush()?;
    let data = STANDARD.encode(compressed.finish()?);
    let (history, history_style) =
        embedded_diagram(&cause(page.report).presentation().operations).unwrap_or_default();
    let (style, script) = (
        STYLE.concat() + history_style,
        format!("\"use strict\";\n{}", SCRIPT.concat()),
    );
    let policy = format!(
        "default-src 'none'; script-src '{}'; style-src '{}'; base-uri 'none'; form-action 'none'",
        csp_hash(&script),
        csp_hash(&style)
    );
    let bug = bug_section(page.report.behavior.as_ref(), page.location).into_string();
    let parts = [
        ("{{policy}}", policy.as_str()),
        ("{{style}}", &style),
        ("{{bug}}", &bug),
        ("{{history}}", &history),
        ("{{data}}", &data),
        ("{{script}}", &script),
    ];
    Ok(fill_template(TEMPLATE, &parts))
}

/// Replaces the template's placeholders in order. Inserted text is not scanned for placeholders.
fn fill_template(template: &str, parts: &[(&str, &str)]) -> String {
    let mut page = String::with_capacity(
        template.len() + parts.iter().map(|(_, part)| part.len()).sum::<usize>(),
    );
    let mut rest = template;
    for (placeholder, part) in parts {
        let (before, after) = rest
            .split_once(placeholder)
            .expect("the template has each placeholder, in this order");
        page.push_str(before);
        page.push_str(part);
        rest = after;
    }
    page.push_str(rest);
    page
}

/// Returns the hash of `text` in the syntax of a content security policy.
fn csp_hash(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text)))
}

/// Encodes `report` as JSON for the page's scripts, including the verdict, the timeline and the
/// checks. Omits frequent timeline entries outside `window`.
fn encode_report(report: &RunReport, window: &RangeInclusive<Time>) -> Value {
    let timeline = report.timeline.iter().filter(|line| {
        let is_frequent = matches!(
            line.topic,
            Topic::Turn | Topic::RecipeLoss | Topic::Operation | Topic::Output | Topic::ErrorOutput
        );
        !is_frequent || window.contains(&line.at)
    });
    let timeline =
        timeline.map(|line| json!([line.at, line.who, line.topic, line.text(), line.event()]));
    let ShortTimeline {
        lines,
        remarks,
        omitted_counts,
    } = short_timeline(report);
    let timeline_lines = lines.iter();
    let timeline_lines =
        timeline_lines.map(|line| json!([line.at, line.who, line.topic, line.what]));
    let (about, injected) = match &report.about_parts {
        Some(parts) => (&parts.scenario, &parts.bugs[..]),
        None => (&report.about, &[][..]),
    };
    let checks = report.checks.iter();
    let checks = checks.map(|check| {
        let (detail, has_warned) = (check.display_detail(), report.has_warned(&check.name));
        json!([check.name, check.ok, check.examined, detail, has_warned])
    });
    let violation = report.violation.as_ref().map(|violation| {
        json!({
            "check": violation.check,
            "at_ms": violation.at_ms,
            "message": sentence(report, violation),
            "says_it_all": is_self_explanatory(report),
        })
    });
    // For a stuck run, include the explanation and each waiting client.
    let stuck = report.violation.as_ref();
    let stuck = stuck.filter(|_| report.verdict == Verdict::Stuck);
    let waits = stuck.map_or_else(Vec::new, |stuck| waits(report, &stuck.message));
    let waiting = cause(report).presentation().waiting.into_iter();
    let waiting = waiting.map(|client| json!([client.who, client.since, client.what]));
    json!({
        "given_up": timed_out(report),
        "waits": waits,
        "course": report.violation.as_ref().and_then(|violation| likely_cause(report, violation)),
        "waiting": waiting.collect::<Vec<_>>(),
        "scenario": report.scenario,
        "about": about,
        "planted": injected,
        "seed": seed(&report.seed),
        "version": report.version,
        "verdict": report.verdict,
        "as_expected": report.as_expected(),
        "unmet": report.unmet,
        "trace_hash": report.trace_hash,
        "events": report.events,
        "client_ops": report.client_ops,
        "elections": report.elections,
        "violation": violation,
        "reproduce": typed(&report.reproduce),
        "script": report.scenario_toml,
        "timeline": timeline.collect::<Vec<_>>(),
        "story": timeline_lines.collect::<Vec<_>>(),
        "remarks": remarks,
        "hidden": omitted_counts,
        "checks": checks.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::report;

    #[test]
    fn a_contradiction_uses_client_names() {
        let seen = "2 hold /l at once, and 1 may; clients 5, 1, whose sessions all live at ⟨1,68⟩";
        let recording = Recording {
            contradiction: Some(seen.to_string()),
            ..Recording::default()
        };
        let text = &columns::encode_recording(&recording, &[])["contradiction"];
        assert_eq!(
            text,
            "c5 and c1 hold /l concurrently, and both sessions are alive"
        );
    }

    #[test]
    fn run_text_never_becomes_markup() {
        let mut report = report();
        report.about = "</script><script>alert(1)</script>{{script}}".to_string();
        let page = RunPage {
            report: &report,
            picture: &Recording::default(),
            promise: None,
            writes: &[],
            minimal: Some("<b>"),
            location: None,
        };
        let page = run_page(&page).expect("the report renders");
        assert!(!page.contains("alert(1)"));
        assert_eq!(page.matches("<script").count(), 2);
        let parts: Vec<&str> = page.split("<script>").collect();
        let script = parts[1].split("</script>").next().expect("a closing tag");
        assert!(page.contains(&format!("script-src '{}'", csp_hash(script))));
    }
}
