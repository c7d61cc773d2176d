//! Tests the catalog of bugs that can be injected into the built-in servers, clients and recipes.
//!
//! - A bug's *injection point* is the code that checks whether the bug is enabled.
//! - A bug's *script* is the scenario in `scenarios/bugs` that is written to expose the bug.

use std::fs;
use std::path::Path;
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_format::library;
use zabsim_runner::run::run_scenario;
use zabsim_tests::{spread, zabsim};
use zabsim_types::facts::assert_facts_match;
use zabsim_types::run::RunReport;

/// A line such as `rule unless SomeBug;` declares a predicate that is false if the bug is enabled.
/// For each bug, some code must call one of its predicates.
#[test]
fn every_bug_has_an_injection_point() {
    let mut sources = String::new();
    for crate_dir in [
        "sim/core/zab",
        "sim/core/server",
        "sim/core/client",
        "scenarios/workloads",
    ] {
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
        append_sources(&Path::new(root).join(crate_dir).join("src"), &mut sources);
    }
    let lines = sources.lines().map(str::trim);
    let declared: Vec<&str> = lines.filter(|line| line.contains(" unless ")).collect();
    for bug in Bug::ALL {
        let suffix = format!(" unless {bug:?};");
        let rules = declared
            .iter()
            .filter_map(|line| line.strip_suffix(&suffix));
        let rules: Vec<&str> = rules.collect();
        let is_queried = |rule: &&str| {
            sources.contains(&format!(".{rule}()")) || sources.contains(&format!("Bugs::{rule}"))
        };
        assert!(
            rules.iter().any(is_queried),
            "{bug}: no code queries {rules:?}"
        );
    }
}

/// Appends the text of every file under `dir` to `out`.
fn append_sources(dir: &Path, out: &mut String) {
    for entry in fs::read_dir(dir).expect("a directory of sources") {
        let path = entry.expect("the directory is readable").path();
        if path.is_dir() {
            append_sources(&path, out);
        } else {
            *out += &fs::read_to_string(path).expect("a valid string");
        }
    }
}

/// One bug per component, with the check that detects it.
const SAMPLE_BUGS: &[(&str, &str)] = &[
    ("ZOOKEEPER-4643", "durability-before-ack"),
    ("zab#commit-order", "no-illegal-event"),
    ("applies-proposals", "integrity"),
    ("sequence-from-children", "linearizable-writes"),
    ("watches-forgotten", "watches"),
    ("token-reused", "mutual-exclusion"),
];

#[test]
fn injected_bugs_are_detected_and_reported() {
    for (bug, check) in SAMPLE_BUGS {
        let ran = zabsim(["run", "standard", "--seeds", "1..2", "--bug", bug]);
        assert_eq!(ran.code, 1, "{bug}: {ran:?}");
        let caught = ran.out.matches(&format!("fail  {check}: ")).count();
        assert_eq!(caught, 2, "{bug}: {}", ran.out);
    }
    let ran = zabsim([
        "run",
        "standard",
        "--seed",
        "1",
        "--bug",
        "epoch-before-history",
    ]);
    assert!(ran.out.contains("Injected: ZOOKEEPER-4643"), "{}", ran.out);
    assert!(ran.out.contains("--bug ZOOKEEPER-4643"), "{}", ran.out);
}

/// A saved run records its injected bugs and whether their injection points were reached. Replaying
/// it injects them again.
#[test]
fn a_saved_run_records_and_replays_its_injected_bugs() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let saved = dir.path().join("saved");
    let saved = saved.to_str().expect("a UTF-8 path");
    let out = ["--seed", "1", "--out", saved];
    // This scenario creates no containers, so the first bug's injection point is never reached.
    let bug_flags = [
        "--bug",
        "container-swept-early",
        "--bug",
        "applies-proposals",
    ];
    let ran = zabsim(["run", "leader-crash"].iter().chain(&out).chain(&bug_flags));
    assert_eq!(ran.code, 1, "{ran:?}");
    let read = || -> RunReport {
        let text = fs::read_to_string(format!("{saved}/run.json")).expect("a saved run");
        serde_json::from_str(&text).expect("a report")
    };
    let report = read();

    assert_eq!(report.injected_bugs, ["fear#22", "fear#37"]);
    assert_eq!(report.reached_bugs, ["fear#22"]);
    assert_eq!(zabsim(["replay", saved]).code, 0);
    let ran = zabsim(["run", "leader-crash", "--force"].iter().chain(&out));
    assert_eq!(ran.code, 0, "{ran:?}");
    let text = fs::read_to_string(format!("{saved}/run.json")).expect("a saved run");
    assert!(!text.contains("planted") && !text.contains("consulted"));
}

#[test]
fn an_unknown_bug_is_rejected() {
    let ran = zabsim(["run", "standard", "--bug", "ZOOKEEPER-1"]);
    assert_eq!(ran.code, 2);
    assert!(ran.err.contains("zabsim list bugs"), "{}", ran.err);
    let ran = zabsim(["run", "standard", "--bug", "zookeper-4643"]);
    assert!(
        ran.err.contains("did you mean ZOOKEEPER-4643"),
        "{}",
        ran.err
    );
    let listed = zabsim(["list", "bugs"]).out;
    assert!(listed.contains("ZOOKEEPER-4643"), "{listed}");
}

/// The manual's table matches the stored results.
#[test]
fn the_manuals_bug_table_is_current() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/bugs.md");
    let results = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/results/bugs.json");
    let page = fs::read_to_string(page).expect("the page exists");
    let table = zabsim(["bugs", "--markdown", "--results", results]).out;
    let table = table.replace("](scenarios/", "](../../scenarios/");
    assert!(table.contains("documented bugs are detected"), "{table}");
    assert!(
        page.contains(&table),
        "write it again: `cargo run --release -- bugs --into docs/reference/bugs.md`"
    );
}

/// Runs `zabsim bugs check` with three seeds instead of twenty.
#[test]
fn each_script_exposes_its_bug_at_its_injection_point() {
    let results = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/results/bugs.json");
    let ran = zabsim([
        "bugs",
        "check",
        "--seeds",
        "1..3",
        "--scripted",
        "--results",
        results,
    ]);
    assert_eq!(ran.code, 0, "{}", ran.out);
}

/// The report of the first seed with which a bug's script fails.
fn failing_report(bug: Bug) -> RunReport {
    let name = bug.entry().id.replace('#', "-");
    let file = format!(
        "{}/../scenarios/bugs/{name}.toml",
        env!("CARGO_MANIFEST_DIR")
    );
    let mut script = library::find(&file).expect("each bug has a script");
    script.plan.bugs = InjectedBugs::from_bugs(&[bug]);
    let mut reports = (1..=20).map(|seed| run_scenario(&script, &name, seed, false).report);
    let report = reports.find(|report| report.fingerprint().is_some());
    report.expect("the script exposes its bug")
}

/// Returns a copy of the report with the text of every message, check detail and timeline entry
/// replaced.
fn reworded(report: &RunReport) -> RunReport {
    let mut json = serde_json::to_value(report).expect("the report serializes");
    json["violation"]["message"] = "other words".into();
    for (list, key) in [("checks", "detail"), ("timeline", "what")] {
        for entry in json[list].as_array_mut().expect("a list") {
            entry[key] = "other words".into();
        }
    }
    serde_json::from_value(json).expect("a report")
}

/// A fingerprint identifies a failure independently of its seed. Stored campaign journals and
/// `--after` rely on fingerprints, so rewording a message must not change this snapshot. Failures
/// that had distinct fingerprints at commit 4983420 must also stay distinct.
///
/// Because the scripts are slow to run twice, this also tests that each violation has the zxids
/// and paths of its message as facts.
#[test]
fn the_failures_of_the_scripts_keep_their_fingerprints() {
    let released = include_str!("../../data/released-4983420/bug-fingerprints.txt");
    let found = spread(Bug::ALL, 2, |bug| {
        let report = failing_report(*bug);
        let found = report.fingerprint().expect("the run fails");
        let cause = report
            .cause()
            .unwrap_or_else(|| panic!("{bug}: {found} has no cause"));
        let violation = report.violation.as_ref().expect("the run fails");
        assert_facts_match(&cause, &violation.message);
        assert_eq!(
            reworded(&report).fingerprint(),
            Some(found.clone()),
            "{bug}"
        );
        (bug.to_string(), found)
    });
    let mut released_ids = std::collections::BTreeMap::new();
    let mut lines = Vec::new();
    for (bug, found) in found {
        // The fingerprint of a panic contains a source line number, which is too unstable for a
        // snapshot.
        if found.check == "panic" {
            lines.push(format!("{bug} panic"));
            continue;
        }
        let mut old = released.lines().filter_map(|line| line.split_once(' '));
        if let Some((_, old)) = old.find(|(name, _)| *name == bug) {
            assert_eq!(
                *released_ids.entry(found.id()).or_insert(old),
                old,
                "{bug}: {found}"
            );
        }
        lines.push(format!("{bug} {} {found}", found.id()));
    }
    insta::assert_snapshot!(lines.join("\n"));
}
