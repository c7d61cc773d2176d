//! Tests that every command can still read the files that commit 4983420 wrote. The files are in
//! `tests/data/released-4983420`, whose README lists the command that produced each directory.

use super::samples::{
    SampleCopy, assert_campaigns_merge, assert_corpus_generates_its_run, assert_no_value_lost,
    assert_real_run_opens, read_json, report_of,
};

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/released-4983420");

/// A run that commit 4983420 saved.
struct SavedRun {
    /// The run's directory, relative to `SAMPLES`.
    dir: &'static str,
    /// `None` if the run passed.
    violated_check: Option<&'static str>,
}

/// A run of a scripted scenario on the built-in servers.
const SCRIPTED: SavedRun = SavedRun {
    dir: "built-in",
    violated_check: None,
};
/// A run of a scenario that was generated from the seed and from the directory `corpus`.
const GENERATED: SavedRun = SavedRun {
    dir: "drawn",
    violated_check: None,
};
/// A run of `zabsim serve` with one external client.
const SERVED: SavedRun = SavedRun {
    dir: "served",
    violated_check: None,
};
/// A run that a campaign saved because an injected bug made it fail.
const CAMPAIGN_FAILURE: SavedRun = SavedRun {
    dir: "campaign/failures/ec0a13a85ddc5905-0x000000000000002a-ae323f1e",
    violated_check: Some("no-illegal-event"),
};
/// A run in which a program exits with code 1.
const PROGRAM_CRASH: SavedRun = SavedRun {
    dir: "crash",
    violated_check: Some("program"),
};
/// A run in which two programs claim the same resource concurrently.
const TWO_HOLDERS: SavedRun = SavedRun {
    dir: "two",
    violated_check: Some("one-holder"),
};
/// A run on real ZooKeeper servers.
const REAL_SERVERS: SavedRun = SavedRun {
    dir: "real-servers",
    violated_check: Some("linearizable-writes"),
};

const RUNS_WITHOUT_PROGRAMS: [SavedRun; 4] = [SCRIPTED, GENERATED, SERVED, CAMPAIGN_FAILURE];
const RUNS_WITH_PROGRAMS: [SavedRun; 2] = [PROGRAM_CRASH, TWO_HOLDERS];

/// Returns every saved run except `REAL_SERVERS`.
fn runs_on_built_in_servers() -> impl Iterator<Item = SavedRun> {
    RUNS_WITHOUT_PROGRAMS.into_iter().chain(RUNS_WITH_PROGRAMS)
}

#[test]
fn reports_are_read_without_loss() {
    for run in runs_on_built_in_servers().chain([REAL_SERVERS]) {
        let dir = run.dir;
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        let file = format!("{dir}/run.json");
        let report = report_of(&copy.path(&file));
        let violated = report.violation.as_ref().map(|found| found.check.as_str());
        assert_eq!(violated, run.violated_check, "{dir}");
        let written = serde_json::to_value(&report).expect("the report serializes");
        assert_no_value_lost(&read_json(&copy, &file), &written, dir);
    }
}

#[test]
fn saved_runs_are_reported_and_explained() {
    for SavedRun { dir, .. } in runs_on_built_in_servers() {
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        for format in ["html", "sqlite", "chrome", "shiviz"] {
            copy.assert_succeeds(&format!("report /{dir} --format {format}"));
        }
        let explanation = copy.assert_succeeds(&format!("explain /{dir}"));
        // The explanation quotes the program's error message, or names the claimed resource.
        if dir == PROGRAM_CRASH.dir {
            assert!(explanation.contains("KeyError: owner"), "{explanation}");
        } else if dir == TWO_HOLDERS.dir {
            assert!(explanation.contains("cache"), "{explanation}");
        }
    }
}

/// Runs with programs are excluded, because a replay starts the programs again and its result then
/// depends on the machine.
#[test]
fn runs_without_programs_reproduce() {
    for SavedRun { dir, .. } in RUNS_WITHOUT_PROGRAMS {
        SampleCopy::from_samples(SAMPLES, &[dir]).assert_succeeds(&format!("replay /{dir}"));
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn scenarios_with_programs_keep_their_verdicts() {
    for SavedRun { dir, .. } in RUNS_WITH_PROGRAMS {
        let copy = SampleCopy::from_samples(SAMPLES, &[dir]);
        copy.call(&format!("run /{dir}/scenario.toml --out /new"));
        let old = read_json(&copy, &format!("{dir}/run.json"));
        let new = read_json(&copy, "new/run.json");
        assert_eq!(old["verdict"], new["verdict"]);
        assert_eq!(old["violation"]["check"], new["violation"]["check"]);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn a_diverging_replay_names_the_version_that_saved_the_run() {
    let copy = SampleCopy::from_samples(SAMPLES, &[TWO_HOLDERS.dir]);
    // Commit 4983420 started all copies of a program simultaneously, whereas this build staggers
    // them. The replay therefore diverges.
    let replayed = copy.call(&format!("replay /{}", TWO_HOLDERS.dir)).out;
    for text in ["DIVERGED", "saved by zabsim 0.1.0+unknown.e18fd21ebfba107b"] {
        assert!(replayed.contains(text), "{replayed}");
    }
}

#[test]
fn a_run_of_real_servers_opens_without_the_servers() {
    assert_real_run_opens(SAMPLES);
}

#[test]
fn campaigns_are_reported_and_merged() {
    assert_campaigns_merge(SAMPLES, 1);
}

#[test]
fn a_corpus_generates_the_same_run() {
    assert_corpus_generates_its_run(SAMPLES);
}
