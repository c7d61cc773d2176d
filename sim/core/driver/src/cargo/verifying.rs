//! Runs variations of a failed case.

use super::case::{Case, Code};
use crate::pool::Job;
use crate::subject::Subject;
use crate::verify::{run_new_seeds, run_variations};
use std::sync::Arc;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Trigger;
use zabsim_engine::verification::{
    Background, Original, Outcome, Rate, Relation, Situation, Variation, Verification, Verifier,
};
use zabsim_types::cause::Cause;

/// The options of `zabsim verify`.
#[derive(Clone, Copy)]
pub struct Effort {
    /// The number of variations that should reach the situation.
    pub runs: u64,
    /// The maximum number of concurrent runs.
    pub threads: usize,
    /// Whether faults may last longer.
    pub may_stretch: bool,
    /// How often the test had the bug, if that is known.
    pub rate: Option<Rate>,
}

/// Verifies the fix of a `case` that lists its faults, and failed with `cause` and `behavior` in `situation`. Then
/// tries the test's other random faults, because a fix may cover only those of one run.
pub fn verify(
    case: &Case,
    (cause, behavior): (Option<Cause>, Option<String>),
    situation: Situation,
    code: Code<'_>,
    effort: Effort,
) -> Verification<(Case, Arc<RunOutcome>)> {
    let original = Original {
        run: case.variation(),
        programs: case.programs(),
        keeps_scripted_faults: true,
        may_stretch: effort.may_stretch,
    };
    let verifier = &Verifier {
        original,
        cause,
        behavior,
        situation,
        background: Background {
            rate: effort.rate,
            ..Background::default()
        },
    };
    let earliest_us = case.earliest_us();
    let job = |variation: Variation| -> Job<'_, _> {
        let execute = code(variation.clone());
        Box::new(move |_| {
            let mut outcome = execute(None, false);
            // A pass does not count if a property examined nothing.
            let run = case.programs_run(&variation.plan, &outcome);
            let has_met_goals =
                (case.test_programs()).is_none_or(|programs| programs.has_met_declared_goals(run));
            if !has_met_goals {
                outcome
                    .report
                    .add_unmet("a property examined nothing".into());
            }
            let outcome = Arc::new(outcome);
            verifier.evaluate(&case.observed(&variation.plan, &outcome), || {
                (case.with_variation(&variation), outcome.clone())
            })
        })
    };
    let prepare = |mut variation: Variation| {
        for fault in &mut variation.plan.faults {
            if let Trigger::At(at)
            | Trigger::On {
                not_before: at,
                after: None,
                ..
            } = &mut fault.trigger
            {
                at.0 = at.0.max(earliest_us);
            }
        }
        job(variation)
    };
    let test = case.random_test().filter(|_| effort.may_stretch);
    let runs = (effort.runs, test.is_some());
    let mut result = run_variations(verifier, runs, effort.threads, &prepare, &mut |_| {});
    if let Some(test) = test {
        let prepare = |seed| -> Job<'_, _> {
            let run = job(test.generate(seed).variation());
            Box::new(move |worker| {
                let mut outcome = run(worker);
                if let Outcome::Failed(failed) = &mut outcome {
                    // The property may also fail for a bug that the fix was never about.
                    let is_decisive = failed.details.1.report.circumstances.is_decisive;
                    if verifier.behavior.is_none() && is_decisive {
                        failed.relation = failed.relation.max(Relation::NewWay);
                    }
                    failed.is_stretched = false;
                }
                outcome
            })
        };
        run_new_seeds(
            &mut result,
            case.seed,
            effort.threads,
            &prepare,
            &mut |_| {},
        );
    }
    result
}
