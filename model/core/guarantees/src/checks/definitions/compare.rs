//! Tests that each check agrees with its brute-force definition on small, mostly corrupted runs.
//! Set `PROPTEST_CASES` for more runs, as `.ci/nightly` does.

use super::cases::{RequestMix, copy, corrupt_run, generate_recipe_run, generate_run, script};
use super::{Input, Verdicts, index_history, recipes, service, watches};
use crate::checks::testing::Run;
use crate::checks::{Evidence, all};
use proptest::prelude::*;
use proptest::test_runner::{TestCaseError, TestRunner};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The counts `[legal runs, illegal runs]`, by check name.
type Tally = RefCell<BTreeMap<&'static str, [u64; 2]>>;

/// Asserts that the checks agree with the verdicts that `define` computes for `run`, and counts the
/// verdicts in `tally`. If `needs_completed_replay` is set, skips a run whose log contradicts the
/// reference model.
fn compare(
    run: &Run,
    define: &impl Fn(&Input<'_>) -> Verdicts,
    needs_completed_replay: bool,
    tally: &Tally,
) -> Result<(), TestCaseError> {
    let (log, since) = (Some(&run.witness), zabsim_types::Time::ZERO);
    let Ok(evidence) = Evidence::from_tree(&run.history, log, &run.options, None, since) else {
        return Ok(());
    };
    // The replay stops at a transaction that contradicts the model. The checks then examine no
    // later events, but the definitions do, so their verdicts may differ.
    if needs_completed_replay && evidence.completed_replay().is_err() {
        return Ok(());
    }
    let history = index_history(&run.history, &run.witness, &run.options)
        .expect("the history is well formed");
    let input = Input {
        history: &history,
        log: &run.witness.txns,
        options: &run.options,
    };
    for (names, legal) in define(&input) {
        let mut reason = Vec::new();
        for check in all(&[]).filter(|check| names.contains(&check.name)) {
            let report = check.report(check.examine(&evidence));
            reason.extend(report.violation.map(|violation| violation.message));
        }
        if reason.is_empty() != legal {
            for event in &run.history {
                println!("{event:?}");
            }
            for txn in &run.witness.txns {
                println!("{txn:?}");
            }
        }
        prop_assert_eq!(reason.is_empty(), legal, "{:?}: {:?}", names, reason);
        tally.borrow_mut().entry(names[0]).or_default()[usize::from(!legal)] += 1;
    }
    Ok(())
}

/// Generates `runs` runs with `generate`, from scripts whose length is in the range `length`.
/// Setting `PROPTEST_CASES` overrides `runs`, unless the value is proptest's default of 256. Calls
/// `compare` on each intact run and on ten corrupted copies. Returns the tally.
fn compare_all(
    runs: u32,
    length: (usize, usize),
    generate: impl Fn(&super::cases::Script) -> Run,
    needs_completed_replay: bool,
    define: impl Fn(&Input<'_>) -> Verdicts,
) -> BTreeMap<&'static str, [u64; 2]> {
    let default = ProptestConfig::default();
    let cases = if default.cases == 256 {
        runs
    } else {
        default.cases
    };
    let config = ProptestConfig {
        cases,
        failure_persistence: None,
        ..default
    };
    let tally = Tally::default();
    let corruptions = script(10, 11);
    let compared = TestRunner::new(config).run(
        &(script(length.0, length.1), corruptions),
        |(script, corruptions)| {
            let intact = generate(&script);
            compare(&intact, &define, needs_completed_replay, &tally)?;
            for (at, (what, arg)) in corruptions.iter().enumerate() {
                let mut run = copy(&intact);
                corrupt_run(&mut run, *what, *arg);
                // Every fourth case has two corruptions.
                if at % 4 == 3 {
                    corrupt_run(&mut run, *arg, *what);
                }
                compare(&run, &define, needs_completed_replay, &tally)?;
            }
            Ok(())
        },
    );
    if let Err(error) = compared {
        panic!("{error}");
    }
    let tally = tally.into_inner();
    for (name, [legal, illegal]) in &tally {
        println!("{name:24} {legal:8} legal, {illegal:8} illegal");
        // The comparison is meaningful only if both verdicts occurred.
        assert!(*legal > 0 && *illegal >= u64::from(cases) / 200, "{name}");
    }
    tally
}

#[test]
fn service_checks_agree_with_their_definitions() {
    let tally = compare_all(
        4_000,
        (8, 28),
        |script| generate_run(script, RequestMix::Everything),
        false,
        service,
    );
    assert_eq!(tally.len(), 12);
}

#[test]
fn the_watch_check_agrees_with_its_definition() {
    let define = |input: &Input<'_>| -> Verdicts { vec![(&["watches"], watches::watches(input))] };
    compare_all(
        4_000,
        (10, 40),
        |script| generate_run(script, RequestMix::Watches),
        true,
        define,
    );
}

#[test]
fn recipe_checks_agree_with_their_definitions() {
    let define = |input: &Input<'_>| -> Verdicts {
        vec![
            (&["mutual-exclusion"], recipes::mutual_exclusion(input)),
            (&["one-leader-per-term"], recipes::one_leader(input)),
            (&["fencing"], recipes::fencing(input)),
            (&["no-lost-wakeup"], recipes::no_lost_wakeup(input)),
            (&["k-exclusion"], recipes::k_exclusion(input)),
        ]
    };
    compare_all(4_000, (10, 40), generate_recipe_run, true, define);
}
