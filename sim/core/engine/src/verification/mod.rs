//! Checks whether a failure is fixed.
//!
//! A seed that passes after a change proves little, because any change alters the run. Verification
//! therefore runs *variations* of the failure, and counts a pass only if the run reached the
//! failure's *situation*: the same faults fired, and had the same effects on sessions.
//!
//! If a campaign has observed the bug's [`Rate`], a fix also needs enough passes for that rate. New
//! seeds of the campaign's scenario supply them, because the rate describes such runs.
//!
//! The caller executes the runs, so that scenarios and Cargo tests are verified in the same way.

mod rate;
mod situation;
mod variation;

pub use rate::Rate;
pub use situation::{Condition, ObservedRun, Situation, situation_of_failure};
pub use variation::{Original, Variation};

use rate::{RISK, lowest_excluded_percent};
use std::collections::BTreeSet;
use zabsim_types::behavior::Behavior;
use zabsim_types::cause::Cause;
use zabsim_types::counted;
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::{CheckKind, RunReport, Verdict};
use zabsim_types::symptom::{essential, symptom_of};

/// The default number of variations that must reach the situation.
pub const DEFAULT_RUNS: std::num::NonZeroU64 = std::num::NonZeroU64::new(32).expect("not zero");

/// The number of variations between two decisions to continue. It is fixed, so that the result does
/// not depend on the number of threads.
const BATCH: u64 = 8;

/// The maximum number of variations for each one that should reach the situation.
const ATTEMPTS_PER_RUN: u64 = 3;

/// The maximum number of passes that a rare bug may need, unless the caller asks for more runs.
const PASSES_NEEDED_MAX: u64 = 1_000;

/// What the campaign or the saved run of a failure has shown in addition to it.
#[derive(Clone, Default)]
pub struct Background {
    /// How often the bug occurred. `None` without a campaign.
    pub rate: Option<Rate>,
    /// The name of the violated check. With `None`, the bug may violate any.
    pub property: Option<String>,
    /// The other bugs of the campaign, each as the text of its behavior or else its symptom.
    pub other_bugs: Vec<String>,
}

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
    /// Its rate and the other bugs, as far as they are known.
    pub background: Background,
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

/// A run that violated a check.
pub struct FailedVariation<T> {
    /// The caller's description of the run.
    pub details: T,
    /// The relation of its failure to the one that is being verified.
    pub relation: Relation,
    /// Whether its faults may last longer than those of the original failure.
    pub is_stretched: bool,
}

/// The relation of a run's failure to the one that is being verified, the gravest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Relation {
    /// It is that failure.
    Same,
    /// The same property fails in a way that the campaign never showed. A wrong fix often does that.
    NewWay,
    /// The run is undecided, or nothing identifies the bug that has violated another property.
    Unclear,
    /// Another bug has violated another property.
    OtherProperty,
    /// The campaign had this bug too.
    Listed,
}

/// Executes a batch of variations, given the results so far.
type RunBatch<'a, T> = dyn FnMut(&Verification<T>, &[Variation]) -> Vec<Outcome<T>> + 'a;

impl Verifier {
    /// Runs variations until `wanted` have reached the situation or the failure recurs.
    /// `has_new_seeds` specifies whether runs of the original scenario will follow.
    pub fn verify<T>(
        &self,
        wanted: u64,
        has_new_seeds: bool,
        run_batch: &mut RunBatch<'_, T>,
    ) -> Verification<T> {
        let begin =
            |situation| Verification::new(situation, self.background.rate, wanted, has_new_seeds);
        let variation = |number| self.original.variation(number);
        let result = begin(self.situation.clone()).complete(&variation, run_batch);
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
        let mut result = begin(situation);
        result.is_aimed_again = true;
        result.complete(&variation, run_batch)
    }

    /// Evaluates the run of a variation. Calls `describe` if it failed.
    pub fn evaluate<T>(&self, run: &ObservedRun<'_>, describe: impl FnOnce() -> T) -> Outcome<T> {
        let report = run.report;
        if report.violation.is_some() && !report.violates(CheckKind::NotExercised) {
            let mut pairs = run.plan.faults.iter().zip(&self.original.run.plan.faults);
            return Outcome::Failed(FailedVariation {
                details: describe(),
                relation: self.relation(report),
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

    fn relation(&self, report: &RunReport) -> Relation {
        if report.verdict == Verdict::Undecided {
            return Relation::Unclear;
        }
        let Background {
            property,
            other_bugs,
            ..
        } = &self.background;
        let findings = report.failures();
        let first = findings.first().and_then(symptom_of);
        // The failures that the campaign never showed, each with its behavior if it has one.
        let unlisted = Vec::from_iter(findings.iter().filter_map(|finding| {
            let symptom = symptom_of(finding)?;
            let behavior = match Some(&symptom) == first.as_ref() {
                true => report.behavior.as_ref(),
                false => report.other_behaviors.get(&symptom),
            };
            let is_listed = other_bugs.iter().any(|bug| match behavior {
                Some(behavior) => behavior.is_named(bug),
                None => *bug == symptom,
            });
            (!is_listed).then_some((&finding.check, behavior))
        }));
        let behaviors = || (report.behavior.iter()).chain(report.other_behaviors.values());
        let is_strong = report.behavior.is_some() && behaviors().all(|found| !found.is_weak);
        let is_listed = unlisted.is_empty() && !findings.is_empty();
        let is_same = match self.behavior.as_ref().zip(report.behavior.as_ref()) {
            Some((known, _)) if behaviors().any(|found| found.is_named(known)) => true,
            _ if is_listed && is_strong => false,
            Some((known, first)) => {
                (first.is_weak || behaviors().any(|found| found.may_be_renamed(known)))
                    && self.matches(report)
            }
            None => self.matches(report),
        };
        let is_own = |check: &str| property.as_ref().is_none_or(|own| own == check);
        let is_identified = |found: &Option<&Behavior>| found.is_some_and(|found| !found.is_weak);
        match () {
            () if is_same => Relation::Same,
            () if is_listed => Relation::Listed,
            () if unlisted.iter().any(|(check, _)| is_own(check)) => Relation::NewWay,
            () if is_strong && unlisted.iter().all(|(_, found)| is_identified(found)) => {
                Relation::OtherProperty
            }
            () => Relation::Unclear,
        }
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
    /// The failed variations, and a new seed that contradicts the fix. The gravest come first.
    pub failures: Vec<FailedVariation<T>>,
    situation: Situation,
    /// The conditions that no passing variation met.
    never_met: Situation,
    /// Whether the variations aim their faults, because a site of the failure no longer exists.
    pub is_aimed_again: bool,
    /// The number of runs of the original scenario with new seeds.
    pub other_runs: u64,
    /// The number of those that passed.
    other_passes: u64,
    /// The number of those that had only bugs that the campaign had too.
    other_listed: u64,
    /// The relation of the failure with which one of them has contradicted the fix, if one has.
    contradiction: Option<Relation>,
    rate: Option<Rate>,
    /// The number of variations that should reach the situation, and the least number of new seeds.
    wanted: u64,
    has_new_seeds: bool,
}

impl<T> Verification<T> {
    fn new(situation: Situation, rate: Option<Rate>, wanted: u64, has_new_seeds: bool) -> Self {
        Verification {
            runs: 0,
            reached: 0,
            failures: Vec::new(),
            never_met: situation.clone(),
            situation,
            is_aimed_again: false,
            other_runs: 0,
            other_passes: 0,
            other_listed: 0,
            contradiction: None,
            rate,
            wanted,
            has_new_seeds,
        }
    }

    /// Returns the number of runs that must miss the bug. It is 0 if the bug's rate is unknown.
    pub fn passes_needed(&self) -> u64 {
        self.rate.map_or(0, Rate::passes_needed)
    }

    /// Returns that number if the budget allows it, and otherwise 0.
    fn passes_sought(&self) -> u64 {
        let needed = self.passes_needed();
        match needed <= self.wanted.max(PASSES_NEEDED_MAX) {
            true => needed,
            false => 0,
        }
    }

    /// Returns the number of runs that count for the bug's rate, and have missed the bug. The runs
    /// of the campaign's other bugs count, because the rate includes them.
    fn passes(&self) -> u64 {
        match self.has_new_seeds {
            true => self.other_passes + self.other_listed,
            false => self.reached,
        }
    }

    fn complete(
        mut self,
        variation: &dyn Fn(u64) -> Variation,
        run_batch: &mut RunBatch<'_, T>,
    ) -> Self {
        let wanted = match self.has_new_seeds {
            true => self.wanted,
            false => self.wanted.max(self.passes_sought()),
        };
        let attempts = wanted.saturating_mul(ATTEMPTS_PER_RUN);
        while self.reached < wanted && self.runs < attempts && self.verdict() != Verdict::Fail {
            let end = self.runs + BATCH.min(wanted - self.reached);
            let batch = Vec::from_iter((self.runs..end.min(attempts)).map(variation));
            for outcome in run_batch(&self, &batch) {
                self.add(outcome);
            }
            self.failures
                .sort_by_key(|failure| (failure.relation, failure.is_stretched));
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
                self.reached += u64::from(failed.relation == Relation::Same);
                self.failures.push(failed);
            }
        }
    }

    /// Whether another run of the original scenario can still change the verdict.
    pub fn needs_new_seed(&self) -> bool {
        let sought = self.passes_sought();
        let lacks_passes = self.passes() < sought
            && self.other_runs < sought.saturating_mul(ATTEMPTS_PER_RUN)
            && self.is_tested();
        self.has_new_seeds
            && !self.has_objection()
            && (self.other_runs < self.wanted || lacks_passes)
    }

    /// Adds a run of the original scenario with a new seed. Its faults are unrelated to the failure,
    /// so a violation of another property says nothing about the fix.
    pub fn add_other(&mut self, outcome: Outcome<T>) {
        self.other_runs += 1;
        match outcome {
            Outcome::Passed { as_expected, .. } => self.other_passes += u64::from(as_expected),
            Outcome::Failed(failed) if failed.relation <= Relation::NewWay => {
                self.contradiction = Some(failed.relation);
                self.failures.insert(0, failed);
            }
            Outcome::Failed(failed) => {
                self.other_listed += u64::from(failed.relation == Relation::Listed);
            }
        }
    }

    /// Whether the fix has removed a site of the failure, so that only other faults could test it.
    fn has_lost_site(&self) -> bool {
        let is_site = |it: &Condition| matches!(it, Condition::FaultAt(..));
        self.other_passes > 0 && self.never_met.iter().any(is_site)
    }

    /// Whether any run could have shown the failure.
    fn is_tested(&self) -> bool {
        self.reached > 0 || self.has_lost_site()
    }

    /// Whether a failed run keeps the fix from being accepted.
    fn has_objection(&self) -> bool {
        (self.failures.iter()).any(|failure| failure.relation <= Relation::Unclear)
    }

    /// Whether only a lack of runs keeps the fix from being accepted.
    pub fn lacks_passes(&self) -> bool {
        !self.has_objection() && self.is_tested() && self.passes() < self.passes_needed()
    }

    /// Returns `Pass` if the failure is fixed, `Fail` if it is not, and otherwise `Undecided`.
    pub fn verdict(&self) -> Verdict {
        match self.failures.first() {
            Some(failure) if failure.relation == Relation::Same => Verdict::Fail,
            _ if self.has_objection() || !self.is_tested() || self.lacks_passes() => {
                Verdict::Undecided
            }
            _ => Verdict::Pass,
        }
    }

    /// Returns the numbers of the `failures` that are the same failure, and another.
    pub fn failure_counts(&self) -> (usize, usize) {
        let is_same = |failure: &&FailedVariation<T>| failure.relation == Relation::Same;
        let same = self.failures.iter().filter(is_same).count();
        (same, self.failures.len() - same)
    }

    /// Describes the numbers of runs in one line.
    pub fn counts(&self) -> String {
        let (mut same, mut others) = self.failure_counts();
        let seeds = match self.contradiction {
            Some(Relation::Same) => {
                same -= 1;
                "; but it recurs with a new seed".into()
            }
            Some(_) => {
                others -= 1;
                "; but a new seed failed in another way".into()
            }
            None if self.other_runs == 0 => String::new(),
            None => format!(
                "; nor does it recur with {}, of which {} passed",
                counted(self.other_runs, "new seed"),
                self.other_passes
            ),
        };
        let mut text = format!(
            "{} of {} variations reached the situation, and {same} of them failed",
            self.reached, self.runs
        );
        text.extend((others > 0).then(|| format!("; {others} failed in another way")));
        text + &seeds
    }

    /// States what the passes show, if no failed run keeps the fix from being accepted.
    fn evidence(&self) -> Option<String> {
        let percent = RISK * 100.0;
        let Some(Rate { failed, runs }) = self.rate else {
            let (passes, noun) = match self.reached {
                0 => (self.other_passes, "new seeds"),
                reached => (reached, "variations"),
            };
            return (self.verdict() == Verdict::Pass).then(|| {
                format!(
                    "the bug's rate is unknown; one that fails at least {}% of the {noun} would \
                     survive with at most {percent:.0}% probability",
                    lowest_excluded_percent(passes)
                )
            });
        };
        let (rate, passes) = (
            format!("the bug failed {failed} of {}", counted(runs, "run")),
            counted(self.passes(), "run"),
        );
        match self.verdict() {
            Verdict::Pass => Some(format!(
                "{rate}, so it would survive {passes} with at most {percent:.0}% probability"
            )),
            _ => self.lacks_passes().then(|| {
                format!(
                    "{rate}, so it could survive {passes} by luck; a fix needs {}",
                    self.passes_needed()
                )
            }),
        }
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
        text.extend(self.evidence().map(|line| format!("Evidence   {line}\n")));
        text.extend(list("Situation", &self.situation));
        if self.is_aimed_again {
            text +=
                "Note       a fault's site is gone, so the same kinds were aimed at the new code\n";
        }
        if (self.failures.first()).is_some_and(|first| first.relation == Relation::NewWay) {
            text += "Note       this failure is new, so the change may only have altered the bug\n";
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
