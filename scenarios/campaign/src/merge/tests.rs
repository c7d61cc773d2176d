//! Tests merging of shards, separate campaigns and damaged journals.

use super::super::journal::tests::{passed, spec};
use super::super::record::FailureRecord;
use super::super::seeds::Shard;
use super::*;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;
use zabsim_types::Error;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::summary::Summary;

/// Creates a campaign directory whose journal has these runs.
fn journal_of(temp_dir: &Path, name: &str, shard: Shard, runs: &[RunRecord]) -> PathBuf {
    let dir = temp_dir.join(name);
    fs::create_dir(&dir).expect("the directory is created");
    let mut journal =
        Journal::begin(&dir.join(JOURNAL), &spec((1, 40), shard)).expect("the journal is created");
    for run in runs {
        journal
            .append(&Entry::Run(run.clone().into()))
            .expect("the write succeeds");
    }
    dir
}

/// Creates a campaign directory with one passing run per seed.
fn campaign(temp_dir: &Path, name: &str, shard: Shard, seeds: &[u64]) -> PathBuf {
    let runs: Vec<RunRecord> = seeds.iter().map(|seed| passed(*seed)).collect();
    journal_of(temp_dir, name, shard, &runs)
}

/// Clears the fields that depend on wall-clock time, so that summaries can be compared.
fn without_times(mut summary: Summary) -> Summary {
    summary.wall_ms = 0;
    summary.slowest.clear();
    summary
}

fn merge(named: &[PathBuf], out: Option<&Path>) -> Result<Summary, Error> {
    super::merge(named, out).map(|(results, _)| results.summary)
}

/// Turns `run` into a failed run with this verdict.
fn with_verdict(verdict: &str, run: RunRecord) -> RunRecord {
    let failure = FailureRecord {
        fingerprint: format!("of {verdict}"),
        ..FailureRecord::new(
            Fingerprint::from_outside("a-check", verdict),
            verdict.to_string(),
        )
    };
    RunRecord {
        verdict: verdict.to_string(),
        failure: Some(failure),
        ..run
    }
}

/// All permutations of three indices.
const PERMUTATIONS: [[usize; 3]; 6] = [
    [0, 1, 2],
    [0, 2, 1],
    [1, 0, 2],
    [1, 2, 0],
    [2, 0, 1],
    [2, 1, 0],
];

/// Merges three journals in every order, both directly and in two stages. Asserts that the results
/// are equal and returns that summary.
fn merge_in_every_order(temp_dir: &Path, all: &[PathBuf; 3]) -> Summary {
    let mut found = Vec::new();
    for order in PERMUTATIONS {
        let named = order.map(|at| all[at].clone());
        found.push(without_times(
            merge(&named, None).expect("the merge succeeds"),
        ));
        let half = temp_dir.join(format!("half-{order:?}"));
        merge(&named[..2], Some(&half)).expect("the merge succeeds");
        for nested in [[half.clone(), named[2].clone()], [named[2].clone(), half]] {
            found.push(without_times(
                merge(&nested, None).expect("the merge succeeds"),
            ));
        }
    }
    assert!(found.iter().all(|other| *other == found[0]), "{found:#?}");
    found.swap_remove(0)
}

#[test]
fn the_worse_result_of_a_run_wins_in_any_order() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let hung = RunRecord {
        hash: String::new(),
        events: 0,
        ..with_verdict("hung", passed(2))
    };
    let all = [
        journal_of(temp_dir.path(), "a", Shard::WHOLE, &[passed(1), passed(2)]),
        journal_of(
            temp_dir.path(),
            "b",
            Shard::WHOLE,
            &[with_verdict("fail", passed(1)), hung],
        ),
        journal_of(
            temp_dir.path(),
            "c",
            Shard::WHOLE,
            &[with_verdict("stuck", passed(1)), passed(3)],
        ),
    ];
    let found = merge_in_every_order(temp_dir.path(), &all);
    let verdicts: Vec<_> = found
        .verdicts
        .iter()
        .map(|(w, n)| (w.as_str(), *n))
        .collect();
    assert_eq!(verdicts, [("fail", 1), ("hung", 1), ("pass", 1)]);
}

#[test]
fn one_run_with_two_trace_hashes_is_a_divergence() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let other = |hash: &str, events| RunRecord {
        hash: hash.to_string(),
        events,
        ..passed(1)
    };
    let all = [
        journal_of(temp_dir.path(), "a", Shard::WHOLE, &[other("1", 7)]),
        journal_of(
            temp_dir.path(),
            "b",
            Shard::WHOLE,
            &[with_verdict("fail", other("2", 8))],
        ),
        journal_of(
            temp_dir.path(),
            "c",
            Shard::WHOLE,
            &[with_verdict("hung", other("", 0))],
        ),
    ];
    let found = merge_in_every_order(temp_dir.path(), &all);
    assert_eq!(found.verdicts["diverged"], 1);
    assert_eq!(found.failures[0].check, "determinism");
}

#[test]
fn invalid_and_empty_journals_are_rejected() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let one = campaign(temp_dir.path(), "one", Shard::WHOLE, &[1]);
    let text = fs::read_to_string(one.join(JOURNAL)).expect("the read succeeds");
    let written = |name: &str, text: &str| {
        let path = temp_dir.path().join(name);
        fs::write(&path, text).expect("the write succeeds");
        path
    };
    let spec = text.lines().next().expect("a header").len() + 1;
    for (name, text, reason) in [
        ("empty.jsonl", "", "the journal is empty"),
        ("torn.jsonl", &text[..40], "within its first line"),
        ("no-runs.jsonl", &text[..spec], "no runs to merge"),
    ] {
        let path = written(name, text);
        let error = merge(&[path], None).expect_err(name);
        assert!(error.to_string().contains(reason), "{error}");
    }
    // A journal may be gzipped for archiving.
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed
        .write_all(text.as_bytes())
        .expect("a write to memory succeeds");
    let kept = temp_dir.path().join("kept");
    fs::create_dir(&kept).expect("the directory is created");
    fs::write(
        kept.join("campaign.jsonl.gz"),
        compressed.finish().expect("a write to memory succeeds"),
    )
    .expect("the write succeeds");
    assert_eq!(
        merge(&[kept], None),
        merge(std::slice::from_ref(&one), None)
    );
    // The last line of a killed campaign's journal may be torn.
    let killed = written("killed.jsonl", &text[..text.len() - 5]);
    let (merged, remarks) = super::merge(&[one, killed], None).expect("the merge succeeds");
    assert_eq!(merged.summary.runs, 1);
    assert!(remarks[0].contains("killed.jsonl: skipping the incomplete last line"));
}

#[test]
fn a_merge_that_is_refused_leaves_nothing_behind() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let damaged = temp_dir.path().join("damaged.jsonl");
    fs::write(&damaged, "no journal\n").expect("the write succeeds");
    let out = temp_dir.path().join("out");
    merge(&[damaged], Some(&out)).expect_err("the journal is damaged");
    assert!(!out.exists());
    // A merge that fails halfway also leaves nothing. Here a directory blocks the summary's path.
    let one = campaign(temp_dir.path(), "one", Shard::WHOLE, &[1]);
    fs::create_dir_all(out.join("summary.json")).expect("the directory is created");
    merge(&[one], Some(&out)).expect_err("the summary cannot be written");
    let names: Vec<_> = fs::read_dir(&out)
        .expect("the read succeeds")
        .map(|entry| entry.expect("the read succeeds").file_name())
        .collect();
    assert_eq!(names, ["summary.json"]);
}

#[test]
fn merging_is_commutative_associative_and_idempotent() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let temp_dir = temp_dir.path();
    let shard = |index| Shard { index, of: 4 };
    let mut shards = Vec::new();
    for index in 1..=4_u32 {
        let seeds: Vec<u64> = (u64::from(index)..=40).step_by(4).collect();
        shards.push(campaign(
            temp_dir,
            &format!("s{index}"),
            shard(index),
            &seeds,
        ));
    }
    let all: Vec<u64> = (1..=40).collect();
    let whole = campaign(temp_dir, "whole", Shard::WHOLE, &all);
    let whole_summary = merge(std::slice::from_ref(&whole), None).expect("the read succeeds");
    let whole_summary = without_times(whole_summary);
    assert_eq!(whole_summary.runs, 40);

    let merged = merge(&shards, None).expect("the merge succeeds");
    assert_eq!(without_times(merged.clone()), whole_summary);
    let (a, b) = (temp_dir.join("a"), temp_dir.join("b"));
    merge(&shards[..2], Some(&a)).expect("the merge succeeds");
    merge(&[shards[3].clone(), shards[2].clone()], Some(&b)).expect("the merge succeeds");
    // Duplicate and overlapping inputs do not change the result.
    let named = [b, a.clone(), shards[0].clone(), whole, a];
    let nested = merge(&named, None).expect("the merge succeeds");
    assert_eq!(without_times(nested), whole_summary);
    shards.reverse();
    assert_eq!(merge(&shards, None).expect("the merge succeeds"), merged);
}

#[test]
fn runs_of_different_commits_are_not_deduplicated() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let own_journal = campaign(temp_dir.path(), "ours", Shard::WHOLE, &[1, 2]);
    let other_journal = temp_dir.path().join("theirs.jsonl");
    let text = fs::read_to_string(own_journal.join(JOURNAL)).expect("the read succeeds");
    let other = text.replace(zabsim_runner::version::COMMIT, "f00");
    assert_ne!(text, other);
    fs::write(&other_journal, other).expect("the write succeeds");
    let summary = merge(&[own_journal, other_journal], None).expect("the merge succeeds");
    assert_eq!(summary.runs, 4);
    assert!(summary.commit.contains("f00, ") || summary.commit.contains(", f00"));
}

#[test]
fn an_existing_output_or_a_missing_input_is_rejected() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let one = campaign(temp_dir.path(), "one", Shard::WHOLE, &[1]);
    let error = merge(std::slice::from_ref(&one), Some(&one))
        .expect_err("the output already has a campaign");
    assert!(
        error.to_string().contains("already contains a campaign"),
        "{error}"
    );
    let none = temp_dir.path().join("none");
    let error = merge(&[none], None).expect_err("the input does not exist");
    assert!(error.to_string().contains("cannot read"), "{error}");
}
