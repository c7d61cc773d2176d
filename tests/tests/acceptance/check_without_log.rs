//! Tests `zabsim check` on the histories of simulated runs without their transaction log. The
//! checker then has to reconstruct a log. It must accept legal histories, reject corrupted ones and
//! explain each rejection readably.

use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;
use zabsim_model::mutate::{Corruption, Mutator};
use zabsim_model::znode::{CheckedHistory, Recording, Settings, check_recording, read};
use zabsim_tests::{spread, zabsim};
use zabsim_types::run::Verdict;

/// Runs a scenario. Returns a temporary directory and the path of the saved history in it.
fn save_history(scenario: &str, seed: u64) -> (TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let out = dir.path().join("run");
    let (seed, path) = (seed.to_string(), out.to_str().expect("a UTF-8 path"));
    let ran = zabsim(["run", scenario, "--seed", &seed, "--out", path]);
    assert_eq!(ran.code, 0, "{scenario} {seed}: {ran:?}");
    let history = out.join("history.jsonl");
    (dir, history)
}

/// Runs a scenario and returns its parsed history.
fn record_history(scenario: &str, seed: u64) -> Recording {
    let (_dir, history) = save_history(scenario, seed);
    let file = fs::File::open(history).expect("the run was saved");
    read(file, &mut |_| {}).expect("a history")
}

/// Checks `recording`, ignoring the transaction log that was saved with it.
fn check_without_log(recording: &Recording) -> CheckedHistory {
    let settings = Settings {
        without_log: true,
        ..Settings::default()
    };
    check_recording(recording, &settings).expect("every completion matches an invocation")
}

/// Seed 70 of `standard` covers a special case: a session's last history entry is a notification.
/// The reconstructed log must close that session only after the notification.
#[test]
fn legal_histories_are_accepted_without_their_log() {
    let mut runs: Vec<(&str, u64)> = vec![("standard", 70), ("reconnect-storm", 117)];
    for seed in 1..=16 {
        runs.extend([("standard", seed), ("reconnect-storm", seed)]);
    }
    spread(&runs, 2, |(scenario, seed)| {
        let checked = check_without_log(&record_history(scenario, *seed));
        let (verdict, details) = (checked.verdict(), (&checked.conflict, &checked.doubt));
        assert_eq!(verdict, Verdict::Pass, "{scenario} {seed}: {details:?}");
    });
}

/// Whether the corruption with this description affects a request to remove or check watches. The
/// checker cannot detect such a corruption, because no log records a client's watches.
fn affects_watch_request(description: &str) -> bool {
    description.contains("RemoveWatches") || description.contains("CheckWatches")
}

/// The verdicts for the corrupted copies of one history.
#[derive(Default)]
struct Verdicts {
    rejected: u32,
    undecided: u32,
}

/// No corrupted history is accepted, and few are undecided.
#[test]
fn corrupted_histories_are_rejected_without_their_log() {
    let runs = [("standard", 1), ("standard", 4), ("reconnect-storm", 2)];
    let counts = spread(&runs, 2, |(scenario, seed)| {
        let recording = record_history(scenario, *seed);
        let mutator = Mutator::new(&recording.events).expect("a history");
        let mut counts = Verdicts::default();
        for kind in Corruption::ALL {
            let Some(corrupted) = mutator.corrupt(kind, *seed) else {
                continue;
            };
            if corrupted.may_be_legal.is_some() || affects_watch_request(&corrupted.what) {
                continue;
            }
            let mut modified = recording.clone();
            modified.events = corrupted.events;
            match check_without_log(&modified).verdict() {
                Verdict::Fail => counts.rejected += 1,
                Verdict::Undecided => counts.undecided += 1,
                _ => panic!("{scenario} {seed}, {kind:?}: {}", corrupted.what),
            }
        }
        counts
    });
    let rejected: u32 = counts.iter().map(|counts| counts.rejected).sum();
    let undecided: u32 = counts.iter().map(|counts| counts.undecided).sum();
    assert!(rejected >= 30, "{rejected} were rejected");
    assert!(undecided * 10 <= rejected, "{undecided} are undecided");
}

/// Each contradiction lists only the necessary operations, with their lines and in scenario syntax.
#[test]
fn contradictions_are_readable() {
    let recording = record_history("standard", 1);
    let mutator = Mutator::new(&recording.events).expect("a history");
    // `None` accepts any violated check or any text.
    for (kind, expected_check, expected_text) in [
        (Corruption::WrongVersion, None, Some("version")),
        (Corruption::WrongData, Some("snapshot-reads"), Some("data")),
        (Corruption::DuplicateSequence, None, Some("{ create = ")),
        (Corruption::WatchMissing, Some("watches"), Some("watch")),
        (
            Corruption::WatchLate,
            Some("watches"),
            Some("after a reply"),
        ),
        (
            Corruption::WatchTwice,
            Some("watches"),
            Some("received Node"),
        ),
        (Corruption::ResurrectedEphemeral, None, None),
    ] {
        for seed in 0..4 {
            let Some(corrupted) = mutator.corrupt(kind, seed) else {
                continue;
            };
            if corrupted.may_be_legal.is_some() {
                continue;
            }
            let mut modified = recording.clone();
            modified.events = corrupted.events;
            let checked = check_without_log(&modified);
            let Some(conflict) = checked.conflict else {
                assert_eq!(checked.verdict(), Verdict::Undecided, "{kind:?} {seed}");
                continue;
            };
            let parts = conflict.parts.iter().map(ToString::to_string);
            let mut text = conflict.sentence.clone();
            parts.for_each(|part| text.push_str(&part));
            for (what, actual, expected) in &conflict.differences {
                text.push_str(&format!("{what}: {actual}; {expected}"));
            }
            assert!(
                expected_check.is_none_or(|name: &str| conflict.check.contains(name)),
                "{kind:?} {seed}: {conflict:?}"
            );
            assert!(
                expected_text.is_none_or(|part: &str| text.contains(part)),
                "{kind:?} {seed}: {conflict:?}"
            );
            let count = conflict.parts.len();
            assert!((1..=5).contains(&count), "{kind:?} {seed}: {conflict:?}");
            for debug_syntax in ["Stat {", "Some(", "Ok(", "ZPath", "Zxid("] {
                assert!(!text.contains(debug_syntax), "{kind:?} {seed}: {text}");
            }
            assert!(conflict.parts.iter().all(|part| part.line > 0));
        }
    }
}
