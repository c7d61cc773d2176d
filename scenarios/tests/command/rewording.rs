//! Tests that reports depend on typed events and causes, not on English text. Each test replaces
//! the text in a run's report, and compares the output before and after.

use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use zabsim_format::format::Scenario;
use zabsim_format::library;
use zabsim_reports::{Detail, RunPage, explain, reason, render, run_page};
use zabsim_runner::run::{RunSettings, run_as};
use zabsim_types::phrases::CLAUSE_SEPARATOR;
use zabsim_types::recording::Recording;
use zabsim_types::run::{RunReport, Topic, Verdict};
use zabsim_types::timeline::TimelineEvent;

/// Renders every output that is derived from a report's timeline.
fn render_all_views(report: &RunReport, recording: &Recording) -> [String; 6] {
    let page = RunPage {
        report,
        picture: recording,
        promise: None,
        writes: &[],
        minimal: None,
        location: None,
    };
    [
        render(report, Detail::Short),
        render(report, Detail::Full(recording)),
        explain(report, recording, None, &[]),
        run_page(&page).expect("a page"),
        format!("{:?}", report.fingerprint()),
        format!(
            "{:?}",
            zabsim_simulator::recording_of_saved_run(report, &[])
        ),
    ]
}

#[test]
fn rewording_the_timeline_changes_no_report() {
    let mut types = BTreeSet::new();
    for name in SCENARIOS {
        let scenario = library::find(name).expect("the scenario is in the library");
        let finished = run_as(
            &scenario,
            name,
            1,
            RunSettings {
                record: true,
                ..RunSettings::default()
            },
        );
        // Drop the steps and messages. They do not depend on the timeline, and make the page slow
        // to compress.
        let mut recording = finished.recording.expect("the run was recorded");
        (recording.steps, recording.messages) = (Vec::new(), Vec::new());
        let mut json = serde_json::to_value(&finished.report).expect("the value serializes");
        for entry in json["timeline"].as_array_mut().expect("a list") {
            let kind = entry["event"]["type"]
                .as_str()
                .expect("every entry has a type");
            if kind != "other" {
                types.insert(kind.to_string());
                entry["what"] = Value::from("reworded; differently: in every way");
            }
        }
        let reworded: RunReport = serde_json::from_value(json).expect("a report");
        assert_ne!(reworded.timeline, finished.report.timeline);
        assert!(
            render_all_views(&reworded, &recording)
                == render_all_views(&finished.report, &recording),
            "{name}"
        );
    }
    assert!(types.len() >= 17, "{types:?}");
}

/// Library scenarios that together produce most types of timeline events.
const SCENARIOS: [&str; 4] = [
    "article-lock-deleted-by-path",
    "article-lock-holder-dies",
    "leader-crash",
    "symmetric-partition",
];

#[test]
fn the_timelines_of_released_versions_are_read_as_events() {
    let mut runs = 0;
    let mut pending = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data")];
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            let entries = fs::read_dir(&path).expect("a directory");
            pending.extend(entries.map(|entry| entry.expect("an entry").path()));
        } else if path.ends_with("run.json") {
            let text = fs::read_to_string(&path).expect("a file");
            let report: RunReport = serde_json::from_str(&text).expect("a report");
            let typed = [Topic::Role, Topic::Death, Topic::Expiry, Topic::FaultOver];
            for entry in report
                .timeline
                .iter()
                .filter(|entry| typed.contains(&entry.topic))
            {
                assert_ne!(entry.event(), TimelineEvent::Other, "{path:?}: {entry:?}");
            }
            runs += 1;
        }
    }
    assert!(runs > 0);
}

/// Replaces each clause of a message with a placeholder, keeping only paths and quoted names.
fn reworded(message: &str) -> String {
    let clauses = message.split(CLAUSE_SEPARATOR).map(|clause| {
        let names = clause.split(' ').filter(|word| word.contains(['/', '"']));
        names.fold(REWORDED.to_string(), |text, name| format!("{text} {name}"))
    });
    clauses.collect::<Vec<_>>().join(CLAUSE_SEPARATOR)
}

/// The placeholder that replaces each clause of a message.
const REWORDED: &str = "REWORDED";

/// Runs a scenario that fails with the cause `code`, rewords its messages, and asserts that its
/// reports differ only where they quote a message. Returns the reworded short report.
fn assert_independent_of_wording(scenario: &Scenario, code: &str) -> String {
    let options = RunSettings {
        record: true,
        ..RunSettings::default()
    };
    let finished = run_as(scenario, code, 1, options);
    let (report, recording) = (
        finished.report,
        finished.recording.expect("the run was recorded"),
    );
    assert_eq!(report.cause().expect("a cause").code.name(), code);

    let mut json = serde_json::to_value(&report).expect("the value serializes");
    let reword = |text: &mut Value| *text = reworded(text.as_str().expect("a valid string")).into();
    reword(&mut json["violation"]["message"]);
    for check in json["checks"].as_array_mut().expect("a list") {
        // Do not reword the detail of `at-least-once`, because reports still search it for
        // `phrases::PROCESSED`.
        if check["name"] != "at-least-once" {
            reword(&mut check["detail"]);
        }
    }
    for unmet in json["unmet"].as_array_mut().expect("a list") {
        reword(unmet);
    }
    let changed: RunReport = serde_json::from_value(json).expect("a report");
    assert_eq!(changed.fingerprint(), report.fingerprint());

    let texts = |report: &RunReport| {
        [
            render(report, Detail::Short),
            render(report, Detail::Full(&recording)),
            explain(report, &recording, None, &[]),
            reason(report),
        ]
    };
    for (before, after) in texts(&report).iter().zip(texts(&changed)) {
        assert_eq!(
            before.lines().count(),
            after.lines().count(),
            "{before}\n{after}"
        );
        for (before, after) in before.lines().zip(after.lines()) {
            match after.split_once(REWORDED) {
                Some((label, _)) => assert!(before.starts_with(label), "{before}\n{after}"),
                None => assert_eq!(before, after),
            }
        }
    }
    render(&changed, Detail::Short)
}

#[test]
fn a_reworded_stuck_run_is_still_reported_as_timed_out() {
    let scenario =
        library::find("article-lock-holder-dies").expect("the scenario is in the library");
    let text = assert_independent_of_wording(&scenario, "client-stuck");
    assert!(text.contains("\nTimed out "), "{text}");
}

#[test]
fn a_reworded_exclusion_violation_keeps_its_summary() {
    let mut scenario =
        library::find("article-lock-deleted-by-path").expect("the scenario is in the library");
    scenario.expect.verdict = Verdict::Pass;
    let text = assert_independent_of_wording(&scenario, "too-many-holders");
    assert!(text.contains("c5 and c1 hold "), "{text}");
    assert!(!text.contains("\nUnmet "), "{text}");
}

#[test]
fn a_reworded_stale_write_keeps_its_summary() {
    let toml =
        "name = 'stale'\nduration = '8s'\nbugs = ['fear#34']\n[[workload]]\nkind = 'registers'";
    let scenario = Scenario::parse("stale.toml", toml).expect("a scenario");
    let text = assert_independent_of_wording(&scenario, "wrong-result");
    assert!(text.contains(" with expected version "), "{text}");
}

#[test]
fn a_reworded_missed_expectation_is_still_listed() {
    let mut scenario = library::find("leader-crash").expect("the scenario is in the library");
    scenario.expect.verdict = Verdict::Stuck;
    let text = assert_independent_of_wording(&scenario, "wrong-verdict");
    assert!(text.contains("\nUnmet "), "{text}");
}

#[test]
fn tests_and_the_command_display_seeds_alike() {
    for seed in [0, 7, 999_999_999, 1_000_000_000, 1 << 59, u64::MAX] {
        let stored = zabsim_simulator::seed_text(seed);
        assert_eq!(
            zabsim_simulator::short_seed(seed),
            zabsim_reports::seed(&stored)
        );
    }
}
