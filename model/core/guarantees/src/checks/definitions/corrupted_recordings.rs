//! Tests the history checker on corrupted recordings of real servers. The checker must reject every
//! corruption that is certainly illegal. It may accept one only if the brute-force definitions
//! confirm that the result is legal.

use super::violated_guarantees;
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use zabsim_model::mutate::{Corruption, Mutator};
use zabsim_model::options_for;
use zabsim_model::znode::{Recording, Settings, check_recording, read};
use zabsim_types::run::Verdict;

/// The recorded histories, by their file names without extensions.
const NAMES: [&str; 6] = [
    "r01-seq-1c-1n",
    "r02-calm-5c-1n",
    "r04-calm-10c-5n-pipelined",
    "r05-killleader-10c-3n",
    "r08-followers-10c-3n",
    "r12-restart-5c-1n",
];

/// Parses the history `name` in the test data of `zabsim-model`.
fn recording(name: &str) -> Recording {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/data/histories");
    let file = File::open(data.join(format!("{name}.jsonl.gz"))).expect("the data is readable");
    read(file, &mut |_| {}).expect("the history is valid")
}

/// The number of corruptions of one kind, by verdict.
#[derive(Clone, Copy, Default)]
struct Tally {
    /// The number that were certainly illegal and rejected.
    rejected: u64,
    /// The number that were possibly legal and rejected.
    rejected_maybe_legal: u64,
    /// The number that were accepted, with an order of updates that the definitions confirm.
    shown_legal: u64,
    /// The number for which the checker reached its effort limit.
    undecided: u64,
}

/// Applies `samples` corruptions of each kind to each recorded history, and prints the verdicts.
/// Asserts that certainly illegal ones are rejected, and that the independent definitions confirm
/// the order of updates that the checker found for each accepted one.
fn tally_corruptions(samples: u64) -> BTreeMap<Corruption, Tally> {
    let mut tallies: BTreeMap<Corruption, Tally> = BTreeMap::new();
    let mut wrong = Vec::new();
    for name in NAMES {
        let recording = recording(name);
        let mutator = Mutator::new(&recording.events).expect("the history is valid");
        for sample in 0..samples {
            for kind in Corruption::ALL {
                let Some(corrupted) = mutator.corrupt(kind, sample) else {
                    continue;
                };
                let mut changed = recording.clone();
                changed.events = corrupted.events;
                let verdict = check_recording(&changed, &Settings::default());
                let tally = tallies.entry(kind).or_default();
                let what = match (&verdict, corrupted.may_be_legal) {
                    (Ok(checked), None) if checked.verdict() != Verdict::Fail => "not rejected",
                    (Ok(checked), Some(_)) if checked.verdict() == Verdict::Pass => {
                        let witness = &checked.filled.witness;
                        let broken = violated_guarantees(
                            &changed.events,
                            witness,
                            &(&options_for(&changed)).into(),
                        );
                        if broken.is_empty() {
                            tally.shown_legal += 1;
                            continue;
                        }
                        broken[0]
                    }
                    (Ok(checked), Some(_)) if checked.verdict() == Verdict::Undecided => {
                        tally.undecided += 1;
                        continue;
                    }
                    (_, Some(_)) => {
                        tally.rejected_maybe_legal += 1;
                        continue;
                    }
                    (_, None) => {
                        tally.rejected += 1;
                        continue;
                    }
                };
                wrong.push(format!(
                    "{name}, {kind:?}, sample {sample}, {what}: {}",
                    corrupted.what
                ));
            }
        }
    }
    println!(
        "{:22} {:>8} {:>8} {:>8} {:>8}",
        "", "illegal", "perhaps", "accepted", "not"
    );
    println!(
        "{:22} {:>8} {:>8} {:>8} {:>8}",
        "", "rejected", "rejected", "legal", "decided"
    );
    for (kind, tally) in &tallies {
        let Tally {
            rejected,
            rejected_maybe_legal,
            shown_legal,
            undecided,
        } = tally;
        let kind = format!("{kind:?}");
        println!("{kind:22} {rejected:8} {rejected_maybe_legal:8} {shown_legal:8} {undecided:8}");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    tallies
}

/// Asserts that each of the listed kinds was rejected at least `rejected_min` times. Possibly legal
/// corruptions count too, because some kinds are rarely certain to be illegal. For example,
/// removing an update leaves a zxid without a request. That can be legal, because servers also use
/// zxids to delete containers and create sessions.
fn assert_each_kind_rejected(tallies: &BTreeMap<Corruption, Tally>, rejected_min: u64) {
    for kind in [
        Corruption::StaleRead,
        Corruption::LostWrite,
        Corruption::SwappedOrder,
        Corruption::DuplicateSequence,
        Corruption::WrongVersion,
        Corruption::WatchMissing,
        Corruption::WatchLate,
        Corruption::FutureRead,
        Corruption::ResurrectedEphemeral,
        Corruption::HalfMulti,
    ] {
        let rejected = tallies
            .get(&kind)
            .map_or(0, |tally| tally.rejected + tally.rejected_maybe_legal);
        assert!(rejected >= rejected_min, "{kind:?}: {rejected}");
    }
}

#[test]
fn corrupted_histories_are_refused() {
    let tallies = tally_corruptions(1);
    assert_each_kind_rejected(&tallies, 1);
    assert!(tallies.values().map(|tally| tally.rejected).sum::<u64>() >= 80);
}

/// Like `corrupted_histories_are_refused`, but applies each kind of corruption 20 times to each
/// recording. At most 1% of the verdicts may be undecided.
#[test]
#[ignore = "takes minutes; the nightly script runs it"]
fn two_thousand_corrupted_histories_are_refused() {
    let tallies = tally_corruptions(20);
    let all = |tally: &Tally| {
        tally.rejected + tally.rejected_maybe_legal + tally.shown_legal + tally.undecided
    };
    let sampled: u64 = tallies.values().map(all).sum();
    let undecided: u64 = tallies.values().map(|tally| tally.undecided).sum();
    println!("{sampled} sampled");
    assert!(sampled >= 2_000);
    assert!(undecided * 100 <= sampled, "{undecided} of {sampled}");
    assert_each_kind_rejected(&tallies, 20);
}
