//! Tests campaign results: merged shards, rechecked runs, several scenarios and injected bugs.

use super::*;

#[test]
fn merged_shards_equal_the_whole_campaign_in_any_order() {
    let test_dir = TestDir::new();
    let campaign =
        "campaign small.toml --seeds 1..24 --plant panic@7 --plant panic@8 --plant panic@13";
    test_dir.assert_exit(5, &format!("{campaign} --out whole"));
    for index in 1..=3 {
        test_dir.run(&format!("{campaign} --shard {index}/3 --out s{index}"));
        assert_eq!(test_dir.summary(&format!("s{index}")).runs, 8);
    }
    test_dir.assert_exit(5, "merge s3 s1 s2 --out merged");
    let (merged, whole) = (test_dir.summary("merged"), test_dir.summary("whole"));
    assert_eq!(without_times(merged), without_times(whole));
    let text = |dir: &str| fs::read_to_string(test_dir.path(dir).join("campaign.jsonl"));
    test_dir.assert_exit(5, "merge s1 s2 s3 s2 --out again");
    let (merged, again) = (text("merged"), text("again"));
    assert_eq!(merged.expect("a journal"), again.expect("a journal"));
}

#[test]
fn a_recheck_that_differs_is_a_divergence() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        0,
        "campaign small.toml --seeds 1..10 --out same --recheck 100%",
    );
    assert_eq!(test_dir.summary("same").rechecked, 10);
    let diverging =
        "campaign small.toml --seeds 1..10 --out other --recheck 100% --plant diverge@4";
    test_dir.assert_exit(4, diverging);
    let summary = test_dir.summary("other");
    assert_eq!(summary.verdicts["diverged"], 1);
    assert_eq!(summary.failures[0].seeds[0].seed, seed_text(4));
}

/// Injected bugs appear in every report of a run, and its reproduce command injects them again.
#[test]
fn injected_bugs_are_reported_and_reproduced() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        1,
        "campaign small.toml --seeds 1..4 --out night --bug sequence-from-children --bug \
         ack-before-fsync --no-shrink",
    );
    let injected = ["fear#18", "fear#30"];
    let summary = test_dir.summary("night");
    assert_eq!(summary.scenarios[0].planted, injected);
    let failure = &summary.failures[0];
    let again = &failure.seeds[0].reproduce;
    assert!(
        again.ends_with(" --bug 'fear#18' --bug 'fear#30'"),
        "{again}"
    );
    let text =
        fs::read_to_string(test_dir.path("night/summary.txt")).expect("the file is readable");
    assert!(
        text.contains("small.toml with fear#18, fear#30 injected: 4 runs"),
        "{text}"
    );
    let saved = test_dir
        .path("night")
        .join(failure.saved.as_ref().expect("the run was saved"));
    let text = fs::read_to_string(saved.join("run.json")).expect("a run");
    let report: zabsim_types::run::RunReport = serde_json::from_str(&text).expect("a report");
    assert_eq!(report.injected_bugs, injected);
    test_dir.assert_exit(0, &format!("replay {}", saved.display()));
    // A campaign can be resumed only with the same bugs.
    test_dir.assert_exit(0, "campaign small.toml --seeds 1..2 --out sound");
    assert!(
        !fs::read_to_string(test_dir.path("sound/summary.json"))
            .expect("the file is readable")
            .contains("planted")
    );
    test_dir.assert_rejected(
        "campaign small.toml --resume --seeds 1..4 --out night --bug fear#30",
        "its scenario small.toml has changed",
    );
}

/// Two scenarios that fail identically with the same seed are saved in different directories.
#[test]
fn the_same_seed_of_another_scenario_is_saved_elsewhere() {
    let test_dir = TestDir::new();
    fs::write(
        test_dir.path("other.toml"),
        LOSS.replace("\"loss\"", "\"other\""),
    )
    .expect("the file is writable");
    let dirs = ["loss", "other"].map(|name| {
        test_dir.assert_exit(
            3,
            &format!("campaign {name}.toml --seeds 1..1 --no-shrink --out {name}"),
        );
        test_dir.summary(name).failures[0]
            .saved
            .clone()
            .expect("the run was saved")
    });
    assert_ne!(dirs[0], dirs[1]);
    test_dir.assert_exit(3, "merge loss other --out both");
    let failure = &test_dir.summary("both").failures[0];
    let (saved, scenario_name) = (
        failure.saved.as_ref().expect("the run was saved"),
        &failure.seeds[0].scenario,
    );
    let text =
        fs::read_to_string(test_dir.path("both").join(saved).join("run.json")).expect("a run");
    let run: serde_json::Value = serde_json::from_str(&text).expect("the text is valid JSON");
    assert!(
        scenario_name.contains(run["scenario"].as_str().expect("a name")),
        "{scenario_name}: {}",
        run["scenario"]
    );
}

/// Without `--out`, each campaign gets its own directory.
#[test]
fn campaigns_are_numbered_by_default() {
    let test_dir = TestDir::new();
    for number in 1..=2 {
        test_dir.assert_exit(0, "campaign small.toml --seeds 1..2");
        assert_eq!(test_dir.summary(&format!("campaigns/{number:03}")).runs, 2);
    }
    test_dir.assert_exit(0, "campaign --resume");
    assert!(
        !test_dir.path("campaigns/003").exists(),
        "the latest campaign was resumed"
    );
}

/// A file name need not be valid UTF-8.
#[cfg(target_os = "linux")]
#[test]
fn a_scenario_path_need_not_be_utf8() {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;
    let test_dir = TestDir::new();
    let name = OsStr::from_bytes(b"sm\xffall.toml");
    fs::write(test_dir.temp_dir.path().join(name), SMALL).expect("the file is writable");
    let mut command = Command::new(PROGRAM);
    let arguments = ["--seeds", "1..2", "--jobs", "1", "--out", "out"];
    let output = command
        .current_dir(test_dir.temp_dir.path())
        .arg("campaign")
        .arg(name)
        .args(arguments)
        .output()
        .expect("the process exits");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert_eq!(test_dir.summary("out").runs, 2);
    test_dir.assert_exit(0, "campaign --resume --out out");
}
