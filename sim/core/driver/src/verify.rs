//! Schedules the variations that verify a fix. The simulator's `verification` module has the method.

use crate::pool::{Job, Reuse, Worker, in_order};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow::{Break, Continue};
use std::sync::{Mutex, PoisonError};
use zabsim_engine::verification::{Outcome, Variation, Verification, Verifier};
use zabsim_types::run::Verdict;

/// Runs variations until `wanted` have reached the situation or the failure recurs, and calls
/// `on_progress` between batches. `prepare` returns the job that runs and evaluates one.
pub fn run_variations<'a, T: Send + 'a>(
    verifier: &Verifier,
    wanted: u64,
    threads: usize,
    prepare: &dyn Fn(Variation) -> Job<'a, Outcome<T>>,
    on_progress: &mut dyn FnMut(&Verification<T>),
) -> Verification<T> {
    // These workers keep their checkpoints from one batch to the next, unlike the pool's.
    let idle = Mutex::new(Vec::new());
    let idle = &|| idle.lock().unwrap_or_else(PoisonError::into_inner);
    verifier.verify(wanted, &mut |so_far, batch| {
        on_progress(so_far);
        let mut jobs = batch.iter().map(|variation| -> Job<'_, _> {
            let run = prepare(variation.clone());
            Box::new(move |_| {
                let worker = idle()
                    .pop()
                    .unwrap_or_else(|| Worker::new(Reuse::CheckpointTree));
                let outcome = run(&worker);
                idle().push(worker);
                outcome
            })
        });
        let mut outcomes = Vec::new();
        in_order(threads, &mut jobs, &mut |outcome| {
            outcomes.push(outcome);
            Continue(())
        });
        outcomes
    })
}

/// Returns the seeds of the runs with other faults. Variations use those between them and `seed`.
pub fn other_seeds(seed: u64, count: u64) -> impl Iterator<Item = u64> {
    (0..count).map(move |number| seed.wrapping_add((1 << 20) + number))
}

/// Adds `runs` with other random faults to a `result` without a failure, until the failure recurs.
pub fn run_other_faults<'a, T: Send + 'a>(
    result: &mut Verification<T>,
    threads: usize,
    runs: &mut dyn Iterator<Item = Job<'a, Outcome<T>>>,
) {
    if result.has_only_other_bugs() {
        in_order(threads, runs, &mut |outcome| {
            result.add_other(outcome);
            match result.has_only_other_bugs() {
                true => Continue(()),
                false => Break(()),
            }
        });
    }
}

/// The result of verifying one failure. `zabsim verify --json` prints all fields except `text`.
#[derive(Serialize, Deserialize)]
pub struct Verified {
    /// `Pass` if the failure is fixed, and `Fail` if it recurs.
    pub verdict: Verdict,
    runs: u64,
    /// The number of variations that reached the situation.
    pub reached: u64,
    aimed_again: bool,
    other_runs: u64,
    failed: usize,
    failed_otherwise: usize,
    /// The violation of the first variation that failed, if one did.
    pub violation: Option<String>,
    /// The parts that only the text report needs.
    pub text: VerifiedText,
}

/// See [`Verified::text`].
#[derive(Serialize, Deserialize)]
pub struct VerifiedText {
    /// The lines with the result and the counts.
    pub summary: String,
    /// Whether the first failed variation may have longer faults.
    pub stretched: bool,
    /// The scenario or record of that variation.
    pub file: Option<String>,
}

impl Verified {
    /// Describes `result`. `violation` and `file` belong to its first failed variation.
    pub fn of<T>(
        result: &Verification<T>,
        violation: Option<String>,
        file: Option<String>,
    ) -> Verified {
        let (failed, failed_otherwise) = result.failure_counts();
        Verified {
            verdict: result.verdict(),
            runs: result.runs,
            reached: result.reached,
            aimed_again: result.is_aimed_again,
            other_runs: result.other_runs,
            failed,
            failed_otherwise,
            violation,
            text: VerifiedText {
                summary: result.summary(),
                stretched: (result.failures.first()).is_some_and(|first| first.is_stretched),
                file,
            },
        }
    }

    /// Ranks the verdict: a recurring failure is worse than an undecided one.
    pub fn severity(&self) -> u8 {
        match self.verdict {
            Verdict::Pass => 0,
            Verdict::Fail => 2,
            _ => 1,
        }
    }
}
