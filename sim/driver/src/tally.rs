//! Combines the results of runs into the result of their set.

use crate::groups::Groups;
use crate::host_lines::{Remarks, Skip, note_use};
use crate::result::{Outcome, RunResult};
use crate::skips::Skips;
use std::collections::BTreeMap;
use zabsim_simulator::internal::account::{Account, Conclusion, ReportedWarnings, Rule};

/// The results of a set's runs so far.
#[derive(Default)]
pub struct Tally {
    runs: u64,
    skips: Skips,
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
    /// The first reason why a checkpoint could not be taken. The runs were only slower.
    pub checkpoint_refusal: Option<String>,
}

/// The meaning of a set for its test.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SetOutcome {
    /// At least one run passed, and none failed.
    Passed,
    /// A run failed.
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
        self.runs += 1;
        if self.checkpoint_refusal.is_none() {
            self.checkpoint_refusal = result.checkpoint_refusal.take();
        }
        if let Outcome::Skipped(skip) = &result.outcome {
            self.skips.add(result.seed, skip);
            result.warnings.clear();
            return false;
        }
        result.warnings.retain(|it| self.reported.insert(it));
        self.account.merge(result.account.clone());
        self.remarks.warnings.append(&mut result.remarks.warnings);
        for (all, new) in [
            (&mut self.remarks.claims, &result.remarks.claims),
            (&mut self.remarks.exceptions, &result.remarks.exceptions),
        ] {
            new.iter()
                .for_each(|(key, is_used)| note_use(all, key, *is_used));
        }
        (result.failure()).is_some_and(|it| self.failures.add(result.seed, it))
    }

    /// Decides the result of the set.
    pub fn conclude(self, rule: Rule) -> Summary {
        let mut conclusion = Conclusion::default();
        let outcome = match self.skips.of_all(self.runs) {
            // A failure may have cut the runs short, so nothing counts as untested.
            _ if !self.failures.all().is_empty() => SetOutcome::Failed,
            Some(skip) => SetOutcome::Skipped(skip.clone()),
            _ => {
                conclusion = self.untested(rule);
                match conclusion.errors.is_empty() {
                    true => SetOutcome::Passed,
                    false => SetOutcome::Untested,
                }
            }
        };
        conclusion.warnings.extend(self.account.unmatched_entries());
        conclusion.warnings.extend(self.remarks.warnings);
        Summary {
            outcome,
            runs: self.runs,
            failures: self.failures,
            account: self.account,
            conclusion,
            checkpoint_refusal: self.checkpoint_refusal,
        }
    }

    fn untested(&self, rule: Rule) -> Conclusion {
        let mut conclusion = self.account.conclude(rule);
        conclusion.warnings.extend(self.skips.warning(self.runs));
        add_unused(&self.remarks, &mut conclusion);
        conclusion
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

fn add_unused(remarks: &Remarks, conclusion: &mut Conclusion) {
    for error in unused(&remarks.exceptions) {
        conclusion.warnings.push(format!(
            "a task raised {error}, and no run retrieved the exception\n\
                 hint: await the task, or call result() or get()"
        ));
    }
    for what in unused(&remarks.claims) {
        conclusion.errors.push(format!(
            "the claim \"{what}\" was never entered, so no host held it\n\
                 hint: write `with host.claim(\"{what}\"):`"
        ));
    }
}

fn unused(uses: &BTreeMap<String, bool>) -> impl Iterator<Item = &String> {
    uses.iter().filter(|it| !it.1).map(|it| it.0)
}
