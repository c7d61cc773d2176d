//! Inputs and faults from proptest's strategies.

use super::messages::output_of;
use super::*;
use proptest::prelude::*;
use zabsim::strategy;

#[test]
#[ignore = "runs as a child process"]
fn small_numbers() {
    strategy::check(
        1..=20,
        strategy::ensembles(),
        0..1_000,
        |_, number| async move {
            assert!(number < 377, "too large");
            Ok(())
        },
    );
}

#[test]
fn one_bug_gives_one_report_of_the_smallest_input() {
    let output = output_of("strategies::small_numbers", &[]);
    assert_contains(
        &output,
        &["minimal input: 377\nensemble: 3 voters, 0 observers"],
    );
    assert_eq!(output.matches("explain with").count(), 1, "{output}");
    assert!(output.lines().count() < 60, "{output}");
}

#[test]
fn a_correct_lock_survives_generated_faults() {
    let faults = prop::collection::vec((strategy::faults(), 0..3_000_u64), 1..8);
    strategy::check(
        1..=30,
        strategy::ensembles(),
        faults,
        |sim, faults| async move {
            start_workers(&sim, Mistake::None);
            for (fault, wait_ms) in faults {
                sim.sleep(ms(wait_ms)).await;
                fault.inject(&sim).await;
            }
            Ok(())
        },
    );
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    #[ignore = "runs as a child process"]
    fn under_the_macro(seed: u64, number in 0..1_000) {
        zabsim::check([seed], |_| async move { assert!(number < 377, "too large") });
    }
}

/// The first failure is printed before zabsim can know that proptest will shrink it.
#[test]
fn the_macro_prints_only_the_first_and_the_last_failure() {
    let output = output_of("strategies::under_the_macro", &[]);
    assert_eq!(output.matches("too large").count(), 2, "{output}");
    let saved = output
        .lines()
        .filter_map(|line| line.split_once("zabsim explain "));
    let kept = saved.filter(|(_, directory)| std::path::Path::new(directory).exists());
    assert_eq!(kept.count(), 1, "{output}");
}

#[test]
fn a_deadline_that_no_input_checks_is_an_error() {
    let setup = Just(zabsim::ensemble(3).held("lock", ms(60_000)));
    let message = failure(|| strategy::check(1..=2, setup, Just(()), |_, ()| async { Ok(()) }));
    assert_contains(&message, &["was not checked"]);
}
