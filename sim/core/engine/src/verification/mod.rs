//! Checks whether a failure is fixed.
//!
//! A seed that passes after a change proves little, because any change alters the run. Verification
//! therefore runs *variations* of the failure, and counts a pass only if the run reached the
//! failure's *situation*: the same faults fired, and had the same effects on sessions.
//!
//! The caller executes the runs, so that scenarios and Cargo tests are verified in the same way.

mod situation;
mod variation;

pub use situation::{Condition, ObservedRun, Situation, situation_of_failure};
pub use variation::{Original, Variation};

use std::collections::BTreeSet;
use zabsim_types::cause::Cause;
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::{CheckKind, RunReport, Verdict};
use zabsim_types::symptom::essential;

/// The default number of variations that must reach the situation.
pub const DEFAULT_RUNS: std::num::NonZeroU64 = std::num::NonZeroU64::new(32).expect("not zero");

/// The number of variations between two decisions to continue. It is fixed, so that the result does
/// not depend on the number of threads.
const BATCH: u64 = 8;

/// The maximum number of variations for each one that should reach the situation.
const ATTEMPTS_PER_RUN: u64 = 3;

/// A failure to verify.
pub struct Verifier {
    /// The run that failed.
    pub original: Original,
    /// The cause of the violation. With `None`, any violation counts as this failure.
    pub cause: Option<Cause>,
    /// The text of the behavior that led to the violation, if it identifies the bug.
    pub behavior: Option<String>,
    /// The conditions under which the failure occurred.
    pub situation: Situation,
}

/// The result of one variation. `T` is the caller's description of a failed run.
pub enum Outcome<T> {
    /// No check failed.
    Passed {
        /// The conditions that the run met.
        met: Situation,
        /// Whether the run also exercised all that its scenario expects.
        as_expected: bool,
    },
    /// A check failed.
    Failed(FailedVariation<T>),
}

/// A variation that violated a check.
pub struct FailedVariation<T> {
    /// The caller's description of the run.
    pub details: T,
    /// Whether this is the failure that is being verified.
    pub is_same: bool,
    /// Whether its faults may last longer than those of the original failure.
    pub is_stretched: bool,
}

/// Executes a batch of variations, given the results so far.
type RunBatch<'a, T> = dyn FnMut(&Verification<T>, &[Variation]) -> Vec<Outcome<T>> + 'a;

impl Verifier {
    /// Runs variations until `wanted` have reached the situation or the failure recurs.
    pub fn verify<T>(&self, wanted: u64, run_batch: &mut RunBatch<'_, T>) -> Verification<T> {
        let variation = |number| self.original.variation(number);
        let result =
            Verification::new(self.situation.clone()).complete(wanted, &variation, run_batch);
        let mut gone = result.never_met.clone();
        gone.retain(|it| matches!(it, Condition::FaultAt(..)));
        // An expiry shows that a fault at another site had the same effect.
        let has_expiry = self
            .situation
            .iter()
            .any(|it| matches!(it, Condition::Expiry(_)));
        let aimed = self.original.aimed_again(&gone);
        let Some(aimed) = aimed.filter(|_| has_expiry && result.failures.is_empty()) else {
            return result;
        };
        let variation = |number| Variation {
            seed: aimed.seed.wrapping_add(number),
            ..aimed.clone()
        };
        let mut situation = &self.situation - &gone;
        situation.extend(gone.iter().map(Condition::at_any_site));
        let mut result = Verification::new(situation);
        result.is_aimed_again = true;
        result.complete(wanted, &variation, run_batch)
    }

    /// Evaluates the run of a variation. Calls `describe` if it failed.
    pub fn evaluate<T>(&self, run: &ObservedRun<'_>, describe: impl FnOnce() -> T) -> Outcome<T> {
        let report = run.report;
        if report.violation.is_some() && !report.violates(CheckKind::NotExercised) {
            let mut pairs = run.plan.faults.iter().zip(&self.original.run.plan.faults);
            let is_same = self
                .has_behavior(report)
                .unwrap_or_else(|| self.matches(report));
            return Outcome::Failed(FailedVariation {
                details: describe(),
                is_same: report.verdict != Verdict::Undecided && is_same,
                is_stretched: !run.aims.is_empty()
                    || pairs.any(|(new, old)| new.lasts_us > old.lasts_us),
            });
        }
        let claim = self.cause.as_ref().and_then(|it| it.fields.get("claim"));
        let conditions = situation::conditions(run, claim.map(String::as_str), true);
        Outcome::Passed {
            met: conditions.into_iter().map(|(_, it)| it).collect(),
            as_expected: report.as_expected(),
        }
    }

    /// Whether a failed run had this behavior, or `None` if the evidence is too weak to tell.
    pub fn has_behavior(&self, report: &RunReport) -> Option<bool> {
        let (known, first) = (self.behavior.as_ref()?, report.behavior.as_ref()?);
        let all = || [first].into_iter().chain(report.other_behaviors.values());
        let is_same = all().any(|found| is_same_text(&found.text, known));
        let is_unclear = first.is_weak || all().any(|found| found.may_be_renamed(known));
        (is_same || !is_unclear).then_some(is_same)
    }

    /// Whether a failed run had this failure, whatever else went wrong.
    fn matches(&self, report: &RunReport) -> bool {
        let mut found = report
            .failures()
            .into_iter()
            .map(|finding| essential(finding.diagnosis.cause));
        // A cause of an earlier release may lack fields, and its secrets are not masked.
        self.cause.clone().map(essential).is_none_or(|known| {
            found.any(|it| {
                known.code == it.code
                    && known.fields.iter().all(|(name, value)| {
                        it.fields.get(name).is_some_and(|it| {
                            is_same_text(it, value) || name == "error" && is_edited(it, value)
                        })
                    })
            })
        })
    }
}

/// Whether two errors have the same text, and their stack frames are versions of one source line.
/// A panic has a line number instead of a frame, and any edit above it changes that number.
fn is_edited(one: &str, other: &str) -> bool {
    if without_line_number(one).is_some_and(|it| Some(it) == without_line_number(other)) {
        return true;
    }
    let (Some(one), Some(other)) = (one.split_once(" @ "), other.split_once(" @ ")) else {
        return false;
    };
    let [old, new] = [one.1, other.1].map(|frame| {
        let words = frame.split(|c: char| !c.is_alphanumeric() && c != '_');
        BTreeSet::from_iter(words.filter(|it| !it.is_empty()))
    });
    one.0 == other.0 && 2 * old.intersection(&new).count() > old.union(&new).count()
}

/// Returns an error that ends in `(FILE:LINE)`, up to the end of the file's name.
fn without_line_number(error: &str) -> Option<&str> {
    let (text, line) = error.strip_suffix(')')?.rsplit_once(':')?;
    line.parse::<u32>().is_ok().then_some(text)
}

/// The results of a failure's variations.
pub struct Verification<T> {
    /// The number of variations that ran.
    pub runs: u64,
    /// The number of them that reached the situation, including those with the same failure.
    pub reached: u64,
    /// The failed variations, starting with those that have the same failure.
    pub failures: Vec<FailedVariation<T>>,
    situation: Situation,
    /// The conditions that no passing variation met.
    never_met: Situation,
    /// Whether the variations aim their faults, because a site of the failure no longer exists.
    pub is_aimed_again: bool,
    /// The number of further runs with other random faults.
    pub other_runs: u64,
    /// The number of those that passed.
    other_passes: u64,
    /// The number of `failures` that are known to have another bug.
    other_bugs: usize,
}

impl<T> Verification<T> {
    fn new(situation: Situation) -> Self {
        Verification {
            runs: 0,
            reached: 0,
            failures: Vec::new(),
            never_met: situation.clone(),
            situation,
            is_aimed_again: false,
            other_runs: 0,
            other_passes: 0,
            other_bugs: 0,
        }
    }

    fn complete(
        mut self,
        wanted: u64,
        variation: &dyn Fn(u64) -> Variation,
        run_batch: &mut RunBatch<'_, T>,
    ) -> Self {
        let attempts = wanted.saturating_mul(ATTEMPTS_PER_RUN);
        while self.reached < wanted && self.runs < attempts && self.verdict() != Verdict::Fail {
            let end = self.runs + BATCH.min(wanted - self.reached);
            let batch = Vec::from_iter((self.runs..end.min(attempts)).map(variation));
            for outcome in run_batch(&self, &batch) {
                self.add(outcome);
            }
            self.failures
                .sort_by_key(|it| (!it.is_same, it.is_stretched));
        }
        self
    }

    fn add(&mut self, outcome: Outcome<T>) {
        self.runs += 1;
        match outcome {
            Outcome::Passed {
                mut met,
                as_expected,
            } => {
                if self.is_aimed_again {
                    met.append(&mut met.iter().map(Condition::at_any_site).collect());
                }
                self.reached += u64::from(as_expected && self.situation.is_subset(&met));
                self.never_met.retain(|it| !met.contains(it));
            }
            Outcome::Failed(failed) => {
                self.reached += u64::from(failed.is_same);
                self.failures.push(failed);
            }
        }
    }

    /// Adds a run with other random faults. It counts only if the same failure recurs in it.
    pub fn add_other(&mut self, outcome: Outcome<T>) {
        self.other_runs += 1;
        self.other_passes += u64::from(matches!(
            outcome,
            Outcome::Passed {
                as_expected: true,
                ..
            }
        ));
        if let Outcome::Failed(failed @ FailedVariation { is_same: true, .. }) = outcome {
            self.failures.insert(0, failed);
        }
    }

    /// Whether the fix has removed a site of the failure, so that only other faults could test it.
    fn has_lost_site(&self) -> bool {
        let is_site = |it: &Condition| matches!(it, Condition::FaultAt(..));
        self.other_passes > 0 && self.never_met.iter().any(is_site)
    }

    /// Notes which failed variations have another bug, so that they do not prevent a pass.
    #[doc(hidden)]
    pub fn excuse(&mut self, is_other_bug: impl Fn(&T) -> bool) {
        let others = self
            .failures
            .iter()
            .filter(|failure| is_other_bug(&failure.details));
        self.other_bugs = others.count();
    }

    /// Whether every failed variation is known to have another bug.
    #[doc(hidden)]
    pub fn has_only_other_bugs(&self) -> bool {
        self.failures.len() == self.other_bugs
    }

    /// Returns `Pass` if the failure is fixed, `Fail` if it is not, and otherwise `Undecided`.
    pub fn verdict(&self) -> Verdict {
        match self.failures.first() {
            Some(failure) if failure.is_same => Verdict::Fail,
            _ if self.has_only_other_bugs() && (self.reached > 0 || self.has_lost_site()) => {
                Verdict::Pass
            }
            _ => Verdict::Undecided,
        }
    }

    /// Returns the numbers of the variations with the same failure, and with another.
    pub fn failure_counts(&self) -> (usize, usize) {
        let same = self.failures.iter().filter(|it| it.is_same).count();
        (same, self.failures.len() - same)
    }

    /// Describes the numbers of variations in one line.
    pub fn counts(&self) -> String {
        let (mut same, others) = self.failure_counts();
        // Other faults are tried only if no variation has failed, and only until one fails.
        let recurs = self.other_runs > 0 && std::mem::take(&mut same) > 0;
        let mut text = format!(
            "{} of {} variations reached the situation, and {same} of them failed",
            self.reached, self.runs
        );
        text.extend((others > 0).then(|| format!("; {others} failed in another way")));
        text.extend((self.other_runs > 0).then(|| match recurs {
            true => "; but it recurs with other faults".to_string(),
            false => format!(
                "; nor does it recur in {} runs with other faults, of which {} passed",
                self.other_runs, self.other_passes
            ),
        }));
        if !recurs && self.other_passes < self.other_runs {
            text += "; run a campaign to see the other results";
        }
        text
    }

    /// Returns the lines with the verdict and the situation.
    pub fn summary(&self) -> String {
        let answer = match self.verdict() {
            Verdict::Pass => "fixed",
            Verdict::Fail => "NOT FIXED",
            _ => "undecided",
        };
        let list = |label: &str, conditions: &Situation| {
            let texts = Vec::from_iter(
                conditions
                    .iter()
                    .map(|it| it.to_string().replace('\n', " ")),
            );
            (!texts.is_empty()).then(|| format!("{label:<10} {}\n", texts.join("; ")))
        };
        let mut text = format!("Verdict    {answer}: {}\n", self.counts());
        text.extend(list("Situation", &self.situation));
        if self.is_aimed_again {
            text +=
                "Note       a fault's site is gone, so the same kinds were aimed at the new code\n";
        }
        if self.failures.is_empty() && self.reached == 0 {
            text.extend(list("Never met", &self.never_met));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::is_edited;

    #[test]
    fn a_panic_is_recognized_after_its_line_has_moved() {
        let known = "two holders (tests/lock.rs:46)";
        assert!(is_edited("two holders (tests/lock.rs:47)", known));
        assert!(!is_edited("two holders (tests/queue.rs:46)", known));
        assert!(!is_edited("no holder (tests/lock.rs:47)", known));
    }
}
