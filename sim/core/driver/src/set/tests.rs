//! Tests of the policy, with scripted results instead of simulations.

use super::*;
use crate::deadline::Deadline;
use crate::host_lines::Skip;
use crate::result::Failure;
use std::time::Duration;
use zabsim_types::fingerprint::Fingerprint;

/// One character per seed, from 0: `.` passes, `s` skips, `!` is disturbed, `?` fails only in a
/// search, and any other is a distinct failure.
struct Script(&'static str);

fn skip() -> Skip {
    Skip {
        reason: "no GPU".into(),
        is_expected_failure: false,
    }
}

impl Test for Script {
    type Run = Purpose;

    fn prepare(&self, seed: u64, purpose: Purpose) -> Job<'_, (RunResult, Purpose)> {
        let outcome = match (&self.0[seed as usize..][..1], purpose) {
            (".", _) | ("?", Purpose::Report) => Outcome::Passed,
            ("s", _) => Outcome::Skipped(skip()),
            ("!", _) => Outcome::Disturbed("the disk is full".into()),
            (name, _) => Outcome::Failed(Failure {
                behavior: None,
                other_behaviors: Default::default(),
                others: [].into(),
                reason: Reason::Violation,
                fingerprint: Fingerprint::from_outside(name, ""),
                summary: name.into(),
                hosts: Vec::new(),
            }),
        };
        Box::new(move |_| {
            (
                RunResult {
                    seed,
                    outcome,
                    ..RunResult::default()
                },
                purpose,
            )
        })
    }
}

type Reported = Vec<(u64, Reason, Purpose)>;

fn run(
    script: &'static str,
    keeps_going: bool,
    limit: Option<Duration>,
) -> Result<(Summary, Reported), SetError> {
    let selection = Selection {
        seeds: (0..script.len() as u64).collect(),
        deadline: Deadline::after(limit),
        is_declared: true,
    };
    let options = Options {
        threads: 3,
        keeps_going,
        saves_failures: true,
        is_strict: false,
    };
    let mut reported = Vec::new();
    let summary = run_set(&Script(script), &selection, options, &mut |event| {
        if let Event::Failure(result, purpose) = event {
            reported.push((
                result.seed,
                result.failure().expect("a failure").reason,
                purpose,
            ));
        }
        Continue(())
    })?;
    Ok((summary, reported))
}

#[test]
fn each_distinct_failure_is_confirmed_and_reported_once() {
    let confirmed = |seed| (seed, Reason::Violation, Purpose::Report);
    let (summary, reported) = run(".a.bab?", true, None).expect("a result");
    let flaky = (6, Reason::NotReproduced, Purpose::Search);
    assert_eq!(reported, [confirmed(1), confirmed(3), flaky]);
    assert_eq!((summary.outcome, summary.runs), (SetOutcome::Failed, 7));
    let (summary, reported) = run(".a.bab?", false, None).expect("a result");
    assert_eq!((summary.runs, reported), (2, vec![confirmed(1)]));
}

#[test]
fn a_test_is_skipped_only_if_every_run_is() {
    let summary = |script| run(script, false, None).expect("a result").0;
    assert_eq!(summary("ss").outcome, SetOutcome::Skipped(skip()));
    assert_eq!(summary("sa").outcome, SetOutcome::Failed);
    assert_eq!(summary("s.s").outcome, SetOutcome::Passed);
    assert_eq!(
        summary("s.s").conclusion.warnings,
        ["skipped 2 of 3 seeds: no GPU"]
    );
}

#[test]
fn a_set_never_passes_without_a_verdict() {
    assert_eq!(run("", false, None).err(), Some(SetError::NoSeeds));
    assert!(matches!(run(".!.", true, None), Err(SetError::Machine(_))));
    let (late, _) = run("ab", true, Some(Duration::ZERO)).expect("a result");
    assert_eq!((late.outcome, late.runs), (SetOutcome::Failed, 1));
}

#[test]
fn a_problem_of_the_machine_hides_no_earlier_failure() {
    let (summary, reported) = run("a!.", true, None).expect("a result");
    assert_eq!((summary.outcome, reported.len()), (SetOutcome::Failed, 1));
    assert!(summary.conclusion.warnings[0].contains("the disk is full"));
}
