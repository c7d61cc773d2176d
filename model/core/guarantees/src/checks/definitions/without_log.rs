//! Tests the `znode` checker, which handles histories without a committed log, against the
//! brute-force definitions. The inputs are small, mostly corrupted runs.
//!
//! If the checker accepts a history, the log that it reconstructed must satisfy the definitions. If
//! the checker rejects a history, the servers' actual log must violate the definitions. Variants of
//! that log, which omit transactions that have no response, must violate them too. Undecided
//! histories are only counted.

use super::cases::{RequestMix, copy, corrupt_run, generate_run, script};
use super::violated_guarantees;
use crate::checks::testing::Run;
use crate::committed_log::CommittedLog;
use crate::history_file;
use proptest::prelude::*;
use proptest::test_runner::{TestCaseError, TestRunner};
use std::cell::RefCell;
use std::collections::BTreeSet;
use zabsim_model::znode::{self, Settings};
use zabsim_types::run::Verdict;
use zabsim_types::{HistoryKind, Zxid};

/// The number of accepted, rejected and undecided histories.
type Tally = RefCell<[u64; 3]>;

/// Checks `run` without its log, asserts that the definitions confirm the verdict, and counts the
/// verdict in `tally`. `original` is the run before corruption.
fn verify(run: &Run, original: &Run, tally: &Tally) -> Result<(), TestCaseError> {
    let mut file = Vec::new();
    history_file::write(&mut file, &run.options, &run.history, None)
        .expect("writing to memory succeeds");
    let lines = String::from_utf8(file).expect("the text is valid UTF-8");
    let settings = Settings {
        options: Some((&run.options).into()),
        ..Settings::default()
    };
    let Ok(checked) = znode::check(lines.as_bytes(), &settings, &mut |_| {}) else {
        return Ok(());
    };
    match checked.verdict() {
        Verdict::Pass => {
            let violated = violated_guarantees(&run.history, &checked.filled.witness, &run.options);
            prop_assert!(violated.is_empty(), "accepted, but {:?}\n{lines}", violated);
            tally.borrow_mut()[0] += 1;
        }
        Verdict::Fail => {
            let conflict = checked.conflict.expect("a failure has an explanation");
            if conflict.check == "well-formed" {
                // The definitions do not apply to a malformed history.
                return Ok(());
            }
            for log in candidate_logs(run, &original.witness) {
                let violated = violated_guarantees(&run.history, &log, &run.options);
                prop_assert!(
                    !violated.is_empty(),
                    "rejected, but a valid log exists: {log:?}\n{conflict:?}\n{lines}"
                );
            }
            tally.borrow_mut()[1] += 1;
        }
        _ => tally.borrow_mut()[2] += 1,
    }
    Ok(())
}

/// Returns variants of the `original` log. Takes the first three transactions whose zxid is in no
/// response, and omits each subset of them in turn.
fn candidate_logs(run: &Run, original: &CommittedLog) -> Vec<CommittedLog> {
    let replied_zxids: BTreeSet<Zxid> = (run.history.iter())
        .filter_map(|event| match event.kind {
            HistoryKind::Ok { zxid, .. } | HistoryKind::Fail { zxid, .. } => Some(zxid),
            _ => None,
        })
        .collect();
    let gap_zxids: Vec<Zxid> = (original.txns.iter())
        .map(|txn| txn.zxid)
        .filter(|zxid| !replied_zxids.contains(zxid))
        .take(3)
        .collect();
    let without = |left_out: u32| {
        let is_left_out = |zxid: Zxid| {
            let at = gap_zxids.iter().position(|other| *other == zxid);
            at.is_some_and(|at| left_out >> at & 1 == 1)
        };
        let mut log = original.clone();
        log.txns.retain(|txn| !is_left_out(txn.zxid));
        log
    };
    (0..1 << gap_zxids.len()).map(without).collect()
}

#[test]
fn verdicts_without_a_log_agree_with_the_definitions() {
    let default = ProptestConfig::default();
    let config = ProptestConfig {
        cases: if default.cases == 256 {
            800
        } else {
            default.cases
        },
        failure_persistence: None,
        max_shrink_iters: 300,
        ..default
    };
    let cases = u64::from(config.cases);
    let tally = Tally::default();
    let checked =
        TestRunner::new(config).run(&(script(6, 20), script(10, 11)), |(script, corruptions)| {
            let original = generate_run(&script, RequestMix::Everything);
            verify(&original, &original, &tally)?;
            for (what, arg) in corruptions {
                let mut run = copy(&original);
                corrupt_run(&mut run, what, arg);
                verify(&run, &original, &tally)?;
            }
            Ok(())
        });
    let [pass, fail, undecided] = tally.into_inner();
    println!("{pass} accepted, {fail} rejected, {undecided} undecided");
    if let Err(error) = checked {
        panic!("{error}");
    }
    assert!(pass > cases && fail > cases, "{pass}, {fail}");
    assert!(undecided * 100 < pass + fail, "{undecided} are undecided");
}
