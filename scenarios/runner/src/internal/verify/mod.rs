//! Checks whether a failure is fixed.
//!
//! A seed that passes after a change proves little, because any change alters the run. Verification
//! therefore runs *variations* of the failed scenario, and counts a pass only if the run reached the
//! failure's *situation*: the same faults fired, and had the same effects on sessions.

mod situation;

pub use situation::{Condition, Situation, situation_comment, situation_of_failure};

use super::header::{CAUSE_REMARK, SITUATION_REMARK, remark};
use super::run::{Finished, RunSettings, run_as};
use super::stored::with_current_error;
use std::sync::{Mutex, PoisonError};
use zabsim_format::internal::edit::vary::variation;
use zabsim_format::internal::format::Scenario;
use zabsim_reports::internal::reason;
use zabsim_simulator::internal::{Checkpoints, NOT_EXERCISED, RecordedInputs, RunContext};
use zabsim_support::parallel::spread;
use zabsim_types::cause::Cause;
use zabsim_types::internal::run::{RunReport, Verdict};
use zabsim_types::internal::symptom::essential;

/// The number of variations between two decisions to continue. It is fixed, so that the result does
/// not depend on the number of threads.
const BATCH: u64 = 8;

/// The maximum number of variations for each one that should reach the situation.
const ATTEMPTS_PER_RUN: u64 = 3;

/// A failure to verify.
pub struct KnownFailure {
    /// The scenario that failed, with its seed.
    pub scenario: Scenario,
    /// The cause of the violation. With `None`, any violation counts as this failure.
    cause: Option<Cause>,
    /// The conditions under which the failure occurred.
    pub situation: Situation,
    /// Whether variations may make faults last longer.
    pub may_stretch: bool,
}

impl KnownFailure {
    /// Describes the failure of a run.
    pub fn of_run(finished: &Finished) -> KnownFailure {
        let aims = finished.inputs.iter().flat_map(RecordedInputs::aims);
        KnownFailure {
            scenario: finished
                .generated
                .with_listed_aims(aims.map(|(_, aim)| aim)),
            cause: finished.report.cause().map(with_current_error),
            situation: situation_of_failure(finished),
            may_stretch: true,
        }
    }

    /// Describes the failure of a scenario file with this `text`. If its leading comments have no
    /// situation, each of its faults must fire.
    pub fn of_file(scenario: Scenario, text: &str) -> Result<KnownFailure, String> {
        let situation = match remark(text, SITUATION_REMARK) {
            Some(json) => serde_json::from_str(json).map_err(|error| {
                format!("invalid `Situation` comment: {error}\nhint: delete that line")
            })?,
            None => scenario
                .plan
                .faults
                .iter()
                .map(Condition::of_fault)
                .collect(),
        };
        let cause = remark(text, CAUSE_REMARK)
            .and_then(Cause::parse)
            .map(with_current_error);
        Ok(KnownFailure {
            scenario,
            cause,
            situation,
            may_stretch: true,
        })
    }

    /// Whether a failed run had this failure, whatever else went wrong.
    fn matches(&self, report: &RunReport) -> bool {
        let mut found = report
            .failures()
            .into_iter()
            .map(|(_, it)| essential(it.cause));
        // A cause of an earlier release may lack fields.
        self.cause.clone().map(essential).is_none_or(|known| {
            found.any(|it| {
                known.code == it.code
                    && known
                        .fields
                        .iter()
                        .all(|(name, value)| it.fields.get(name) == Some(value))
            })
        })
    }

    fn run_variation(&self, number: u64, checkpoints: &Checkpoints) -> Outcome {
        let mut scenario = variation(&self.scenario, number, self.may_stretch);
        scenario.expect.verdict = Verdict::Pass;
        let finished = RunContext::with_checkpoints(Some(checkpoints), |context| {
            let settings = RunSettings {
                context,
                ..RunSettings::default()
            };
            run_as(
                &scenario,
                &scenario.plan.name,
                scenario.seed.unwrap_or(1),
                settings,
            )
        });
        let report = &finished.report;
        if report
            .violation
            .as_ref()
            .is_some_and(|it| it.check != NOT_EXERCISED)
        {
            let is_same = report.verdict != Verdict::Undecided && self.matches(report);
            let mut pairs = scenario.plan.faults.iter().zip(&self.scenario.plan.faults);
            let is_stretched = pairs.any(|(varied, original)| varied.lasts_us > original.lasts_us);
            let reason = reason(report);
            return Outcome::Failed(Box::new(FailedVariation {
                scenario,
                reason,
                is_same,
                is_stretched,
            }));
        }
        let claim = self.cause.as_ref().and_then(|it| it.fields.get("claim"));
        let mut missed = self.situation.clone();
        for (_, condition) in situation::conditions(&finished, claim.map(String::as_str), true) {
            missed.remove(&condition);
        }
        Outcome::Passed {
            has_reached: missed.is_empty() && report.as_expected,
            missed,
        }
    }
}

enum Outcome {
    /// No check failed. `missed` has the conditions that the run did not meet.
    Passed {
        has_reached: bool,
        missed: Situation,
    },
    Failed(Box<FailedVariation>),
}

/// A variation that violated a check.
pub struct FailedVariation {
    /// The variation, with its seed.
    pub scenario: Scenario,
    /// The violation in one line.
    pub reason: String,
    /// Whether this is the failure that is being verified.
    pub is_same: bool,
    /// Whether its faults last longer than those of the original failure.
    pub is_stretched: bool,
}

/// The results of a failure's variations.
pub struct Verification {
    /// The number of variations that ran.
    pub runs: u64,
    /// The number of them that reached the situation, including those with the same failure.
    pub reached: u64,
    /// The failed variations, starting with those that have the same failure.
    pub failures: Vec<FailedVariation>,
    /// The conditions that no passing variation met.
    pub never_met: Situation,
}

impl Verification {
    /// Returns `Pass` if the failure is fixed, `Fail` if it is not, and otherwise `Undecided`.
    pub fn verdict(&self) -> Verdict {
        match self.failures.first() {
            Some(failure) if failure.is_same => Verdict::Fail,
            None if self.reached > 0 => Verdict::Pass,
            _ => Verdict::Undecided,
        }
    }
}

/// Runs variations until `wanted` have reached the situation or the failure recurs, and calls
/// `on_progress` between batches.
pub fn verify(
    failure: &KnownFailure,
    wanted: u64,
    threads: usize,
    on_progress: &mut dyn FnMut(&Verification),
) -> Verification {
    let mut result = Verification {
        runs: 0,
        reached: 0,
        failures: Vec::new(),
        never_met: failure.situation.clone(),
    };
    // A cache serves one run at a time.
    let idle_caches = Mutex::new(Vec::new());
    let idle_caches = || idle_caches.lock().unwrap_or_else(PoisonError::into_inner);
    let run = |number: &u64| {
        let cache = idle_caches().pop().unwrap_or_else(|| Checkpoints::tree(1));
        let outcome = failure.run_variation(*number, &cache);
        idle_caches().push(cache);
        outcome
    };
    let attempts = wanted.saturating_mul(ATTEMPTS_PER_RUN);
    while result.reached < wanted && result.runs < attempts && result.verdict() != Verdict::Fail {
        on_progress(&result);
        let end = result.runs + BATCH.min(wanted - result.reached);
        let numbers = Vec::from_iter(result.runs..end.min(attempts));
        for outcome in spread(&numbers, threads.min(numbers.len()), run) {
            result.runs += 1;
            match outcome {
                Outcome::Passed {
                    has_reached,
                    missed,
                } => {
                    result.reached += u64::from(has_reached);
                    result.never_met.retain(|it| missed.contains(it));
                }
                Outcome::Failed(failed) => {
                    result.reached += u64::from(failed.is_same);
                    result.failures.push(*failed);
                }
            }
        }
        result
            .failures
            .sort_by_key(|it| (!it.is_same, it.is_stretched));
    }
    result
}
