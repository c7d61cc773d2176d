//! Schedules the variations that verify a fix. The simulator's `verification` module has the method.

use crate::pool::{Job, Reuse, Worker, in_order};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow::{Break, Continue};
use std::sync::{Mutex, PoisonError};
use zabsim_engine::verification::{Outcome, Variation, Verification, Verifier};
use zabsim_types::run::Verdict;

/// Runs variations until `wanted` have reached the situation or the failure recurs, and calls
/// `on_progress` between batches. `prepare` returns the job that runs and evaluates one.
/// `has_new_seeds` specifies whether the caller continues with [`run_new_seeds`].
pub fn run_variations<'a, T: Send + 'a>(
    verifier: &Verifier,
    (wanted, has_new_seeds): (u64, bool),
    threads: usize,
    prepare: &dyn Fn(Variation) -> Job<'a, Outcome<T>>,
    on_progress: &mut dyn FnMut(&Verification<T>),
) -> Verification<T> {
    // These workers keep their checkpoints from one batch to the next, unlike the pool's.
    let idle = Mutex::new(Vec::new());
    let idle = &|| idle.lock().unwrap_or_else(PoisonError::into_inner);
    verifier.verify(wanted, has_new_seeds, &mut |so_far, batch| {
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

/// Adds runs of the original scenario to `result` while it needs them, and calls `on_progress` after
/// each. `seed` is the failure's, and `prepare` returns the job that runs and evaluates a new one.
pub fn run_new_seeds<'a, T: Send + 'a>(
    result: &mut Verification<T>,
    seed: u64,
    threads: usize,
    prepare: &dyn Fn(u64) -> Job<'a, Outcome<T>>,
    on_progress: &mut dyn FnMut(&Verification<T>),
) {
    if !result.needs_new_seed() {
        return;
    }
    // Variations use the seeds between the failure's and these.
    let mut jobs = (1 << 20..).map(|number| prepare(seed.wrapping_add(number)));
    in_order(threads, &mut jobs, &mut |outcome| {
        result.add_other(outcome);
        on_progress(result);
        match result.needs_new_seed() {
            true => Continue(()),
            false => Break(()),
        }
    });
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
    /// The number of runs that must miss the bug, if the verdict is undecided for lack of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs_needed: Option<u64>,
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
            runs_needed: result.lacks_passes().then(|| result.passes_needed()),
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
