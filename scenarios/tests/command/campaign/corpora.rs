//! Tests how campaigns use and extend a corpus: a directory of generated scenarios that reached new
//! coverage marks, from which later runs are derived.

use super::*;

/// A campaign uses a snapshot of the corpus, and adds new entries ("discoveries") only at the end.
/// Its runs are therefore reproducible, and merging its shards gives the same result as running it
/// whole.
#[test]
fn a_corpus_is_frozen_while_a_campaign_runs_and_grows_when_it_is_over() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(0, "campaign swarm --seeds 1..6 --corpus corpus --out first");
    let files = |dir: &str| -> BTreeSet<String> {
        let entries = fs::read_dir(test_dir.path(dir)).into_iter().flatten();
        let names = entries.map(|entry| entry.expect("the directory is readable").file_name());
        names
            .map(|name| name.into_string().expect("a valid string"))
            .collect()
    };
    let found = files("corpus");
    assert!(!found.is_empty());
    assert_eq!(test_dir.summary("first").discovered as usize, found.len());
    assert_eq!(files("first/discoveries"), found);
    // Each entry reproduces by itself and reaches the marks that it lists.
    for name in &found {
        test_dir.assert_exit(0, &format!("run corpus/{name}"));
    }
    for copy in ["c1", "c2"] {
        fs::create_dir(test_dir.path(copy)).expect("the directory is created");
        for name in &found {
            let from = test_dir.path("corpus").join(name);
            fs::copy(from, test_dir.path(copy).join(name)).expect("the file is copied");
        }
    }
    let campaign = "campaign swarm --seeds 12..23 --no-shrink --plant panic@14";
    test_dir.assert_exit(5, &format!("{campaign} --corpus corpus --out whole"));
    test_dir.assert_exit(5, &format!("{campaign} --corpus c1 --shard 1/2 --out s1"));
    test_dir.assert_exit(0, &format!("{campaign} --corpus c2 --shard 2/2 --out s2"));
    test_dir.assert_exit(5, "merge s2 s1 --out merged");
    let comparable = |dir: &str| {
        let text = serde_json::to_string(&without_times(test_dir.summary(dir)))
            .expect("the value serializes");
        text.replace(&format!("{dir}/corpus"), "corpus")
    };
    assert_eq!(comparable("merged"), comparable("whole"));
    assert_eq!(files("merged/discoveries"), files("whole/discoveries"));
    let grown: BTreeSet<String> = found.union(&files("whole/discoveries")).cloned().collect();
    assert!(grown.len() > found.len(), "the corpus has grown");
    assert_eq!(files("corpus"), grown);

    // A run depends only on its seed and the snapshot.
    let again = test_dir.summary("whole").failures[0].seeds[0]
        .reproduce
        .clone();
    let frozen = again
        .split("--corpus ")
        .nth(1)
        .expect("the command names the corpus")
        .to_string();
    assert!(frozen.starts_with("whole/corpus/"), "{again}");
    let journal = fs::read_to_string(test_dir.path("whole/campaign.jsonl")).expect("a journal");
    for line in journal.lines().skip(1) {
        let value: serde_json::Value = serde_json::from_str(line).expect("the text is valid JSON");
        let (seed, hash) = (&value["run"]["seed"], &value["run"]["hash"]);
        let seed = seed.as_str().expect("a seed");
        if seed == seed_text(14) {
            continue;
        }
        let ran = test_dir.run(&format!("run swarm --seed {seed} --corpus {frozen} --json"));
        let report: serde_json::Value =
            serde_json::from_slice(&ran.stdout).expect("the text is valid JSON");
        assert_eq!(report["trace_hash"], *hash, "{seed}");
    }
    // A resumed campaign uses its snapshot, although the corpus has grown.
    let output = test_dir.assert_exit(5, "campaign --resume --out whole --no-shrink");
    let printed_text = String::from_utf8_lossy(&output.stderr).to_string();
    assert!(printed_text.contains("already finished"), "{printed_text}");

    test_dir.assert_rejected(
        "campaign small.toml --seeds 1..2 --corpus corpus",
        "--corpus requires a fully generated scenario",
    );
    test_dir.assert_rejected("run swarm --corpus none", "none: cannot read the corpus");
    test_dir.assert_rejected("run standard --corpus corpus", "standard is not one");
    let damaged = test_dir
        .path("corpus")
        .join(found.iter().next().expect("the corpus has an entry"));
    fs::write(&damaged, "name = \"other\"\n").expect("the file is writable");
    test_dir.assert_rejected(
        "campaign swarm --seeds 1..2 --corpus corpus --out refused",
        "or damaged: its hash differs",
    );
    assert!(!test_dir.path("refused").exists());
    for name in files(&frozen) {
        fs::remove_file(test_dir.path(&frozen).join(name)).expect("the file exists");
    }
    test_dir.assert_rejected(
        "campaign --resume --out whole",
        "the corpus snapshot was modified",
    );
}

/// A campaign that reaches its time limit and is resumed adds the same corpus entries as an
/// uninterrupted campaign.
#[test]
fn resuming_does_not_change_what_is_added_to_the_corpus() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        0,
        "campaign swarm --seeds 1..12 --corpus whole --no-shrink --out whole-night",
    );
    test_dir.assert_exit(
        0,
        "campaign swarm --seeds 1..12 --for 300ms --jobs 1 --corpus parts --no-shrink --out \
         parts-night",
    );
    test_dir.assert_exit(
        0,
        "campaign --resume --for 10m --no-shrink --out parts-night",
    );
    let names = |dir: &str| -> BTreeSet<String> {
        let entries = fs::read_dir(test_dir.path(dir)).expect("a directory");
        let names = entries.map(|entry| entry.expect("an entry").file_name());
        names
            .map(|name| name.into_string().expect("a valid string"))
            .collect()
    };
    assert!(!names("whole").is_empty());
    assert_eq!(names("parts"), names("whole"));
    assert_eq!(
        names("parts-night/discoveries"),
        names("whole-night/discoveries")
    );
}

/// A campaign accepts a corpus that an earlier release (commit 2759423) wrote.
#[test]
fn a_released_corpus_is_usable() {
    let test_dir = TestDir::new();
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/released/corpus");
    fs::create_dir(test_dir.path("corpus")).expect("the directory is created");
    for entry in fs::read_dir(released).expect("the released data exists") {
        let entry = entry.expect("an entry");
        let to = test_dir.path("corpus").join(entry.file_name());
        fs::copy(entry.path(), to).expect("the file is copied");
    }
    let campaign = "campaign swarm --seeds 1..3 --corpus corpus --no-shrink --out night";
    test_dir.assert_exit(0, campaign);
}
