//! Tests that data stored by commit 2759423 opens in every command that reads it. The commands get
//! a copy of the data, because some of them write next to their input.

use super::samples::{SampleCopy, report_of};
use std::fs;
use zabsim_format::corpus::Corpus;
use zabsim_tests::zabsim;

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/released");

/// The directories of the saved runs. The README in `RELEASED` describes them.
const RUNS: [&str; 5] = [
    "traced",
    "article",
    "application",
    "drawn",
    CAMPAIGN_FAILURE,
];

/// The saved runs that violate a check.
const FAILING_RUNS: [&str; 2] = ["article", CAMPAIGN_FAILURE];

/// A failing run that a campaign saved.
const CAMPAIGN_FAILURE: &str = "campaign/failures/ec0a13a85ddc5905-0x000000000000002a-f60c9afb";

/// Trace hashes have changed since commit 2759423, so `replay` compares the client histories
/// instead.
#[test]
fn saved_runs_reproduce_and_are_reported_explained_and_compared() {
    let copy = SampleCopy::from_samples(RELEASED, &RUNS);
    for run in RUNS {
        let replayed = copy.assert_succeeds(&format!("replay /{run}"));
        assert!(replayed.starts_with("same: "), "{run}: {replayed}");
        for format in ["html", "sqlite", "chrome", "shiviz"] {
            copy.assert_succeeds(&format!("report /{run} --format {format}"));
        }
        let explanation = copy.assert_succeeds(&format!("explain /{run}"));
        assert_eq!(
            explanation.contains("was violated"),
            FAILING_RUNS.contains(&run),
            "{run}: {explanation}"
        );
        let checked = copy.call(&format!("check /{run}/history.jsonl"));
        assert_eq!(
            checked.code,
            u8::from(run == "article"),
            "{run}: {checked:?}"
        );
    }
    let ran = copy.call("diff /traced /drawn");
    assert_eq!((ran.code, ran.err.as_str()), (1, ""), "{}", ran.out);
    assert!(ran.out.contains("Verdicts"), "{}", ran.out);
}

#[test]
fn histories_are_checked() {
    let copy = SampleCopy::from_samples(RELEASED, &["traced", "article", CAMPAIGN_FAILURE]);
    for run in ["traced", "article", CAMPAIGN_FAILURE] {
        let checked = copy.call(&format!("check /{run}/history.jsonl"));
        // In `article`, two clients hold the lock.
        assert_eq!(
            checked.code,
            u8::from(run == "article"),
            "{run}: {checked:?}"
        );
        assert!(checked.out.contains("znodes"), "{run}: {}", checked.out);
    }
}

/// If this build produces a different run, commands show the stored data and explain why.
#[test]
fn a_diverging_run_is_shown_from_its_files() {
    let copy = SampleCopy::from_samples(RELEASED, &["article"]);
    let file = copy.path("article/run.json");
    let text = fs::read_to_string(&file).expect("a report");
    // Change the seed to simulate a build that produced a different run.
    let text = text.replace("0x0000000000000001", "0x0000000000000002");
    fs::write(&file, text).expect("the file is writable");
    let violation = report_of(&file)
        .violation
        .expect("two clients hold the lock");

    let ran = copy.call("replay /article");
    assert_eq!(ran.code, 4, "{ran:?}");
    assert!(
        ran.out.contains("saved by zabsim 0.1.0, and this is"),
        "{}",
        ran.out
    );
    let ran = copy.call("explain /article");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(
        ran.err.contains("Showing the saved data instead"),
        "{}",
        ran.err
    );
    assert!(violation.message.starts_with("2 hold /articles/lock-0 "));
    let holders = "c5 and c1 hold /articles/lock-0 concurrently";
    for part in [holders, "s3 led epoch 1", "assumed that it held"] {
        assert!(ran.out.contains(part), "{part}: {}", ran.out);
    }
    for format in ["html", "sqlite", "chrome"] {
        let ran = copy.call(&format!("report /article --format {format}"));
        assert_eq!(ran.code, 0, "{format}: {ran:?}");
        assert!(
            ran.err.contains("first differ at event"),
            "{format}: {}",
            ran.err
        );
    }
    let ran = copy.call("report /article --format shiviz");
    assert_eq!(ran.code, 2, "{ran:?}");
    let other = SampleCopy::from_samples(RELEASED, &["article"]);
    let unmodified_run = other.path("article").display().to_string();
    let ran = zabsim([
        "diff",
        &copy.path("article").display().to_string(),
        &unmodified_run,
    ]);
    assert_eq!(ran.code, 0, "they have the same history: {ran:?}");
}

#[test]
fn campaigns_are_reported_and_merged() {
    let copy = SampleCopy::from_samples(RELEASED, &["campaign", "night", "night-2", "merged"]);
    for campaign in ["campaign", "night", "night-2", "merged"] {
        for format in ["html", "sqlite"] {
            copy.assert_succeeds(&format!("report /{campaign} --format {format}"));
        }
    }
    assert!(copy.path(CAMPAIGN_FAILURE).join("report.html").exists());
    copy.assert_succeeds("merge /night /night-2 --out /again");
    let read = |dir: &str, file: &str| {
        let text = fs::read_to_string(copy.path(dir).join(file)).expect("a campaign's file");
        text.replace(&*copy.path(dir).to_string_lossy(), dir)
    };
    assert_eq!(
        read("again", "campaign.jsonl"),
        read("merged", "campaign.jsonl")
    );
    // Two different campaigns can also be merged.
    let ran = copy.call("merge /campaign /night --out /both");
    assert_eq!(ran.code, 1, "the failures of the campaign: {ran:?}");
}

/// This build accepts stored corpora and regression scenarios. A stored shrunk scenario still
/// fails, with the fingerprint that its comment records.
#[test]
fn stored_corpora_and_scenarios_are_accepted() {
    let copy = SampleCopy::from_samples(
        RELEASED,
        &[
            "corpus",
            "merged",
            "regressions",
            "drawn",
            CAMPAIGN_FAILURE,
            "small.toml",
        ],
    );
    let merged_corpus = "merged/corpus/ffba5bf1b8d080f2";
    for corpus in ["corpus", merged_corpus] {
        copy.assert_succeeds(&format!("run swarm --seed 11 --corpus /{corpus}"));
    }
    copy.assert_succeeds("run /small.toml --seed 7");
    copy.assert_succeeds("run /drawn/scenario.toml --seed 11");
    let ran = copy.call(&format!("adopt /{CAMPAIGN_FAILURE} --into /regressions"));
    assert_eq!(
        ran.code, 0,
        "the scenario fails with its labeled fingerprint: {ran:?}"
    );
    let ran = copy.call("run /regressions/no-illegal-event-ec0a13a8.toml");
    assert_eq!(ran.code, 1, "{ran:?}");
}

/// An old failure can be shrunk by this build. An old campaign cannot be resumed, because its
/// counts would mix two builds.
#[test]
fn old_failures_shrink_but_old_campaigns_do_not_resume() {
    let copy = SampleCopy::from_samples(RELEASED, &["campaign", CAMPAIGN_FAILURE]);
    let ran = copy.call(&format!(
        "shrink /{CAMPAIGN_FAILURE} --budget 5 --out /small.toml"
    ));
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(copy.path("small.toml").exists());
    let ran = copy.call("campaign --resume --out /campaign");
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("its commit is 2759423"), "{}", ran.err);
}

/// An entry with current keys is verified by writing it with the released ones, so that text must
/// never change.
#[test]
fn a_corpus_keeps_its_file_names_with_the_current_keys() {
    let copy = SampleCopy::from_samples(RELEASED, &["corpus"]);
    let hash = || Corpus::read(&copy.path("corpus")).map(|corpus| corpus.hash());
    let (before, mut renamed) = (hash().expect("the corpus is intact"), 0);
    for entry in fs::read_dir(copy.path("corpus")).expect("the corpus exists") {
        let file = entry.expect("the directory is readable").path();
        let text = fs::read_to_string(&file).expect("the file is readable");
        renamed += text.matches("{ told = ").count();
        fs::write(file, text.replace("{ told = ", "{ notification = ")).expect("it is writable");
    }
    assert!(renamed > 0);
    assert_eq!(hash(), Ok(before));
}
