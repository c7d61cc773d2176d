//! Tests that every command can still read the files that commit 0efd9edc wrote. The files are in
//! `tests/data/released-0efd9edc`, whose README lists the command that produced each directory.

use super::samples::{
    SampleCopy, assert_campaigns_merge, assert_corpus_generates_its_run, assert_no_value_lost,
    assert_real_run_opens, read_json, report_of,
};
use serde_json::Value;
use std::fs;
use zabsim_format::format::Scenario;
use zabsim_runner::host_files;
use zabsim_runner::run::{InputSource, RunSettings, inputs, run_as};
use zabsim_simulator::spec::limits::HostActivity;
use zabsim_simulator::spec::{HostTarget, ProgramKind, Readiness};

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/released-0efd9edc");

const CAMPAIGN_FAILURE: &str = "campaign/failures/4b19828d5c7f77ee-0x000000000000002a-d3277649";
const PROGRAM_FAILURE: &str = "programs/failures/84c83c396c25ae9e-0x0000000000000002-e6a1339a";
const SEARCH_FAILURE: &str = "search/39934045f6caf47c";
const RUNS_WITHOUT_PROGRAMS: [&str; 5] = [
    "built-in",
    "seeded",
    "drawn",
    CAMPAIGN_FAILURE,
    SEARCH_FAILURE,
];

fn runs_on_built_in_servers() -> impl Iterator<Item = &'static str> {
    RUNS_WITHOUT_PROGRAMS
        .into_iter()
        .chain(["cluster", "bursts", PROGRAM_FAILURE])
}

fn read(file: &str) -> String {
    fs::read_to_string(format!("{SAMPLES}/{file}")).expect("the sample exists")
}

fn scenario_of(dir: &str) -> Scenario {
    Scenario::parse(dir, &read(&format!("{dir}/scenario.toml"))).expect("the scenario is valid")
}

#[test]
fn reports_are_read_without_loss() {
    for dir in runs_on_built_in_servers().chain(["real-servers"]) {
        let file = format!("{dir}/run.json");
        let copy = SampleCopy::from_samples(SAMPLES, &[&file]);
        let written = serde_json::to_value(report_of(&copy.path(&file))).expect("it serializes");
        assert_no_value_lost(&read_json(&copy, &file), &written, dir);
    }
}

#[test]
fn saved_runs_are_reported_and_explained() {
    for dir in runs_on_built_in_servers() {
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        for format in ["html", "sqlite", "chrome", "shiviz"] {
            copy.assert_succeeds(&format!("report /{dir} --format {format}"));
        }
        let explanation = copy.assert_succeeds(&format!("explain /{dir}"));
        let expected = match dir {
            "cluster" => "app-3 claims \"permit\"",
            PROGRAM_FAILURE => "KeyError: owner",
            CAMPAIGN_FAILURE => "no-illegal-event",
            SEARCH_FAILURE => "linearizable-writes",
            _ => continue,
        };
        assert!(explanation.contains(expected), "{explanation}");
    }
}

#[test]
fn a_run_of_programs_keeps_the_random_faults_of_its_release() {
    let ran = SampleCopy::from_samples(SAMPLES, &["bursts"]).call("report /bursts");
    assert_eq!((ran.code, &*ran.err), (0, ""));
}

#[test]
fn runs_without_programs_reproduce() {
    for dir in RUNS_WITHOUT_PROGRAMS {
        SampleCopy::from_samples(SAMPLES, &[dir]).assert_succeeds(&format!("replay /{dir}"));
    }
}

#[test]
fn histories_keep_their_verdicts() {
    for (dir, exit_code) in [("built-in", 0), ("seeded", 0), (SEARCH_FAILURE, 1)] {
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        let ran = copy.call(&format!("check /{dir}/history.jsonl"));
        assert_eq!(ran.code, exit_code, "{ran:?}");
    }
}

#[test]
fn failures_keep_the_fingerprints_that_name_their_directories() {
    for dir in [CAMPAIGN_FAILURE, PROGRAM_FAILURE, SEARCH_FAILURE] {
        let report = report_of(format!("{SAMPLES}/{dir}/run.json").as_ref());
        let id = report.fingerprint().expect("the run failed").id();
        assert!(dir.contains(&format!("/{id}")), "{dir} now has {id}");
    }
}

#[test]
fn scenarios_keep_their_options() {
    let seeded = scenario_of("seeded");
    assert_eq!(seeded.tree.as_deref(), Some("data/datadirs/3.8.0-plain"));
    assert!(seeded.plan.client_options.wire && seeded.plan.client_options.varied);

    let Scenario { plan, programs, .. } = scenario_of("cluster");
    let (store, app) = (&programs[0].host, &programs[1].host);
    assert_eq!(store.ready, Some(Readiness::Port(7000)));
    assert_eq!(store.kind, Some(ProgramKind::Service));
    assert_eq!(store.volumes, ["shared"]);
    assert_eq!(app.after, ["store"]);
    assert_eq!((app.expectations.len(), app.history.is_some()), (2, true));
    let targets = [
        HostTarget::AnyCopy("app".into()),
        HostTarget::Program("store".into()),
    ];
    assert_eq!(plan.faults[1].action.host_targets(), targets);
    let branching = &plan.branching;
    assert_eq!(branching.warm_up.and_then(|warm_up| warm_up.seed), Some(1));
    assert_eq!(
        (branching.points[0].at_us, branching.points[0].parent_seed),
        (500_000, 2)
    );
}

#[test]
fn host_events_reproduce_their_run_and_are_saved_again_without_loss() {
    let copy = SampleCopy::from_samples(SAMPLES, &["cluster"]);
    let saved = report_of(&copy.path("cluster/run.json"));
    let count = saved.inputs.expect("the run has inputs");
    let recorded = inputs::read(&copy.path("cluster/inputs.jsonl"), count).expect("valid inputs");
    let settings = RunSettings {
        input: Some(InputSource::Recorded(recorded)),
        ..RunSettings::default()
    };
    let again = run_as(&scenario_of("cluster"), "cluster", 1, settings);
    assert_eq!(again.report.trace_hash, saved.trace_hash);
    assert_eq!(again.report.fingerprint(), saved.fingerprint());

    again
        .save(&copy.path("again"))
        .expect("the directory is writable");
    let lines = |dir: &str| -> Value {
        let text = fs::read_to_string(copy.path(dir).join(inputs::FILE)).expect("the file exists");
        text.lines()
            .map(|line| line.parse::<Value>().expect("valid JSON"))
            .collect()
    };
    let mut stored = lines("cluster");
    // The new file has the current version.
    stored[0]["schema"] = 2.into();
    assert_no_value_lost(&stored, &lines("again"), inputs::FILE);
}

#[test]
fn the_files_and_actions_of_hosts_are_read() {
    let copy = SampleCopy::from_samples(SAMPLES, &["cluster"]);
    host_files::copy_saved(&copy.path("cluster"), &copy.path("again")).expect("the copy succeeds");
    for file in ["store/state", "app-3/app.log", "_stacks.txt", "_index.json"] {
        let copied = fs::read_to_string(copy.path("again/hosts").join(file)).expect(file);
        assert_eq!(copied, read(&format!("cluster/hosts/{file}")));
    }

    let difference = zabsim_simulator::divergence::compare(
        &read("cluster/hosts.json"),
        &HostActivity::default(),
    );
    let difference = difference.expect("the record is valid");
    assert!(
        difference.contains("first difference on host store"),
        "{difference}"
    );
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn a_replay_gets_the_recorded_path() {
    let file = format!("{SAMPLES}/{PROGRAM_FAILURE}/commands.json");
    let pinned = zabsim_runner::run::commands::pinned(&scenario_of(PROGRAM_FAILURE), file.as_ref());
    let path = (
        "PATH".to_string(),
        "/usr/bin:/bin:/usr/local/bin".to_string(),
    );
    assert!(pinned.programs[0].environment.contains(&path), "{pinned:?}");
}

#[test]
fn the_scenarios_of_a_search_still_fail() {
    let copy = SampleCopy::from_samples(SAMPLES, &["search"]);
    for file in [
        "39934045f6caf47c",
        "39934045f6caf47c/minimal",
        "failed-runs/39934045f6caf47c-1",
    ] {
        let ran = copy.call(&format!("run /search/{file}.toml --json"));
        let report: Value = ran.out.parse().expect("valid JSON");
        assert_eq!(
            report["violation"]["check"], "linearizable-writes",
            "{file}"
        );
    }
}

#[test]
fn a_counterexample_reproduces() {
    let copy = SampleCopy::from_samples(SAMPLES, &["counterexample.json"]);
    let ran = copy.call("explore --replay /counterexample.json");
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(ran.out.contains("\nreproduced: "), "{ran:?}");
}

#[test]
fn a_run_of_real_servers_opens_without_the_servers() {
    assert_real_run_opens(SAMPLES);
}

#[test]
fn campaigns_are_reported_and_merged() {
    assert_campaigns_merge(SAMPLES, 5);
}

#[test]
fn a_corpus_generates_the_same_run() {
    assert_corpus_generates_its_run(SAMPLES);
}
