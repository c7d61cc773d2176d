//! Combines the results of runs into the result of their set, for every front end. What a set left
//! untested does not depend on the order of its runs, so a campaign can add them from its journal.

use crate::groups::Groups;
use crate::host_lines::{Remarks, Skip};
use crate::result::{Outcome, RunResult};
use std::collections::BTreeMap;
use zabsim_engine::account::{Account, Conclusion, Gap, ReportedWarnings, Rule};
use zabsim_types::cause::{Cause, Code};

/// The results of a set's runs so far.
#[derive(Default, Debug)]
pub struct Tally {
    runs: u64,
    skipped: u64,
    /// The lowest seed that was skipped, and its skip.
    first_skip: Option<(u64, Skip)>,
    has_passed: bool,
    failures: Groups,
    account: Account,
    reported: ReportedWarnings,
    remarks: Remarks,
    checkpoint_refusal: Option<String>,
}

/// The result of a set.
#[derive(Debug)]
pub struct Summary {
    /// Whether the test passed.
    pub outcome: SetOutcome,
    /// The number of runs, including skipped ones.
    pub runs: u64,
    /// The distinct failures.
    pub failures: Groups,
    /// The parts of the test that the runs exercised, except for skipped runs.
    pub account: Account,
    /// The errors and warnings about the whole set, such as properties that no run tested.
    pub conclusion: Conclusion,
    /// The gap behind each error of the conclusion.
    pub error_gaps: Vec<Gap>,
    /// The first reason why a checkpoint could not be taken. The runs were only slower.
    pub checkpoint_refusal: Option<String>,
}

/// The meaning of a set for its test.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SetOutcome {
    /// At least one run passed, and none failed.
    Passed,
    /// A run failed, or none passed.
    Failed,
    /// No run failed, but the conclusion has errors.
    Untested,
    /// Every run was skipped. This is the skip of the lowest seed.
    Skipped(Skip),
}

impl Tally {
    /// Adds a run, and removes the warnings that earlier runs had. Returns whether the run is the
    /// first with its failure.
    pub fn add(&mut self, result: &mut RunResult) -> bool {
        if self.checkpoint_refusal.is_none() {
            self.checkpoint_refusal = result.checkpoint_refusal.take();
        }
        if let Outcome::Skipped(skip) = &result.outcome {
            self.add_skipped(result.seed, skip);
            result.warnings.clear();
            return false;
        }
        result.warnings.retain(|new| self.reported.insert(new));
        let failure = result.failure();
        let account = result.account.clone();
        self.add_exercised(failure.is_none(), Some(account), &result.remarks);
        failure.is_some_and(|failure| self.failures.add(result.seed, failure))
    }

    /// Adds a run in which a host skipped the test.
    pub fn add_skipped(&mut self, seed: u64, skip: &Skip) {
        self.runs += 1;
        self.skipped += 1;
        if (self.first_skip.as_ref()).is_none_or(|(lowest, _)| seed < *lowest) {
            self.first_skip = Some((seed, skip.clone()));
        }
    }

    /// Adds what a run exercised, without its failure. `account` is `None` if it has no report.
    ///
    /// A campaign keeps its failures itself. They may be known, so they must not hide what the
    /// passing runs left untested.
    pub fn add_exercised(&mut self, has_passed: bool, account: Option<Account>, remarks: &Remarks) {
        self.runs += 1;
        self.has_passed |= has_passed;
        if let Some(account) = account {
            self.account.merge(account);
        }
        self.remarks.merge(remarks);
    }

    /// Removes those of a run's `remarks` that would not change this tally.
    pub fn keep_new(&self, remarks: &mut Remarks) {
        remarks.keep_new(&self.remarks);
    }

    /// Decides the result of the set.
    pub fn conclude(&self, rule: Rule) -> Summary {
        let (mut conclusion, mut error_gaps) = (Conclusion::default(), Vec::new());
        let (runs, skipped) = (self.runs, self.skipped);
        let skip = self.first_skip.as_ref().map(|(_, skip)| skip);
        let has_failures = self.failures.all().len() > 0;
        let skip_warning = skip.filter(|_| skipped < runs && !has_failures);
        let skip_warning =
            skip_warning.map(|skip| format!("skipped {skipped} of {runs} seeds: {}", skip.reason));
        let outcome = match skip.filter(|_| skipped == runs) {
            Some(skip) => SetOutcome::Skipped(skip.clone()),
            // A failure may have cut the runs short, so nothing counts as untested.
            None if has_failures || runs > 0 && !self.has_passed => SetOutcome::Failed,
            None => {
                conclusion = self.account.conclude(rule);
                let gaps = self.account.gaps().iter().cloned();
                error_gaps.extend(gaps.filter(|gap| gap.is_error(rule, self.account.runs())));
                error_gaps.extend(add_unused(&self.remarks, &mut conclusion));
                match conclusion.errors.is_empty() {
                    true => SetOutcome::Passed,
                    false => SetOutcome::Untested,
                }
            }
        };
        conclusion.warnings.extend(skip_warning);
        conclusion.warnings.extend(self.account.unmatched_entries());
        conclusion.warnings.extend(self.remarks.warnings.clone());
        Summary {
            outcome,
            runs,
            failures: self.failures.clone(),
            account: self.account.clone(),
            conclusion,
            error_gaps,
            checkpoint_refusal: self.checkpoint_refusal.clone(),
        }
    }
}

impl RunResult {
    /// Adds the hosts' remarks and the unmatched `[[accept]]` entries to the conclusion of a run
    /// that belongs to no set. They are only warnings, because another seed may enter a claim.
    pub fn with_remarks(&self, mut conclusion: Conclusion) -> Conclusion {
        if matches!(self.outcome, Outcome::Passed) {
            let mut unused = Conclusion::default();
            add_unused(&self.remarks, &mut unused);
            conclusion.warnings.extend(unused.messages());
        }
        conclusion.warnings.extend(self.account.unmatched_entries());
        conclusion
            .warnings
            .extend(self.remarks.warnings.iter().cloned());
        conclusion
    }
}

/// Adds the exceptions and claims that no run used. Returns the gaps of the claims.
fn add_unused(remarks: &Remarks, conclusion: &mut Conclusion) -> Vec<Gap> {
    for error in unused(&remarks.exceptions) {
        conclusion.warnings.push(format!(
            "a task raised {error}, and no run retrieved the exception\n\
                 hint: await the task, or call result() or get()"
        ));
    }
    let gaps = Vec::from_iter(unused(&remarks.claims).map(|what| Gap {
        hint: format!("write `with host.claim(\"{what}\"):`"),
        ..Gap::of_declared(
            Cause::new(Code::ClaimNeverEntered).with("claim", what),
            format!("the claim \"{what}\" was never entered, so no host held it"),
        )
    }));
    let errors = gaps.iter().map(|gap| gap.describe(1));
    conclusion.errors.extend(errors);
    gaps
}

fn unused(uses: &BTreeMap<String, bool>) -> impl Iterator<Item = &String> {
    (uses.iter()).filter_map(|(key, is_used)| (!is_used).then_some(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Concludes runs that each passed or failed, and entered the claim `lock` or only created it.
    fn conclude(runs: &[(bool, bool)]) -> Summary {
        let mut tally = Tally::default();
        for &(has_passed, has_entered) in runs {
            let mut remarks = Remarks::default();
            remarks.claims.insert("lock".into(), has_entered);
            tally.keep_new(&mut remarks);
            tally.add_exercised(has_passed, Some(Account::of_gaps(Vec::new())), &remarks);
        }
        tally.conclude(Rule {
            is_strict: false,
            has_all_seeds: false,
        })
    }

    #[test]
    fn any_run_can_enter_a_claim() {
        for runs in [
            [(true, false), (false, true)],
            [(true, true), (true, false)],
        ] {
            assert_eq!(conclude(&runs).outcome, SetOutcome::Passed);
        }
    }

    #[test]
    fn an_unentered_claim_is_an_error_once_a_run_has_passed() {
        let summary = conclude(&[(false, false), (true, false)]);
        assert_eq!(summary.outcome, SetOutcome::Untested);
        assert_eq!(summary.error_gaps[0].cause.fields["claim"], "lock");
        let summary = conclude(&[(false, false)]);
        assert_eq!(summary.outcome, SetOutcome::Failed);
        assert_eq!(summary.error_gaps, []);
    }
}
