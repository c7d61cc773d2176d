//! Lists everything that a set of runs of a scenario should exercise, and applies that list to a
//! run. [`zabsim_simulator::account`] has the rule for a whole set.

use super::Finished;
use super::subjects::{Subject, missed_subjects, subjects_of, test_setup};
use zabsim_driver::RunResult;
use zabsim_format::format::Scenario;
use zabsim_simulator::account::{
    Account, Activity, Conclusion, Gap, Goal, Rule, Warning, missed_goals, warnings_of,
    warnings_of_programs,
};
use zabsim_types::run::Verdict;

/// The subjects of a scenario, followed by the goals that any test of programs has. Campaign
/// journals refer to the entries by index, so new kinds belong at the end.
#[derive(Clone, Debug)]
pub struct Checklist {
    subjects: Vec<Subject>,
    implied: Vec<Goal>,
    gaps: Vec<Gap>,
    is_strict: bool,
}

impl Checklist {
    /// Returns the checklist of `scenario`.
    pub fn of(scenario: &Scenario) -> Checklist {
        let subjects = subjects_of(scenario);
        // A scenario that expects a failure has tested something if that failure occurs.
        let implied = match scenario.expect.verdict {
            Verdict::Pass => test_setup(scenario).implied_goals(),
            _ => Vec::new(),
        };
        let gaps = subjects.iter().map(Subject::gap);
        let gaps = gaps.chain(implied.iter().map(|goal| goal.gap.clone()));
        Checklist {
            gaps: gaps.collect(),
            subjects,
            implied,
            is_strict: scenario.is_strict(),
        }
    }

    /// Describes each entry, for the case that no run exercises it.
    pub fn gaps(&self) -> &[Gap] {
        &self.gaps
    }

    /// Returns the scenario's own parts. The report of a run has a note for each that it missed.
    pub fn subjects(&self) -> &[Subject] {
        &self.subjects
    }

    /// Returns the indices of the entries that a run missed, in ascending order.
    pub fn missed(&self, finished: &Finished) -> Vec<usize> {
        self.missed_with(finished, activity(finished).as_ref())
    }

    /// Returns the account of one run.
    pub fn account(&self, finished: &Finished) -> Account {
        let activity = activity(finished);
        let missed = self.missed_with(finished, activity.as_ref()).into_iter();
        let gaps = missed.map(|index| self.gaps[index].clone()).collect();
        Account::of_run(&finished.report, activity.as_ref(), gaps)
            .with_coverage(&finished.captured.fault_coverage)
    }

    /// Evaluates the run of `seed` for its set. See [`RunResult::of`].
    pub fn result(&self, seed: u64, finished: &Finished, hosts_report_progress: bool) -> RunResult {
        let inputs = finished.inputs.as_ref();
        let mut result = RunResult::of(seed, &finished.report, inputs, hosts_report_progress);
        result.warnings = warnings(finished);
        result.account = self.account(finished);
        result
    }

    /// Returns the rule for a set of runs. See [`Rule::has_all_seeds`].
    pub fn rule(&self, has_all_seeds: bool) -> Rule {
        Rule {
            is_strict: self.is_strict,
            has_all_seeds,
        }
    }

    /// Describes what a single run left untested, except for what its report has as notes.
    pub fn conclude_run(&self, finished: &Finished) -> Conclusion {
        self.conclude_account(finished, &self.account(finished))
    }

    /// Like [`Self::conclude_run`], if the caller has the run's `account`.
    pub fn conclude_account(&self, finished: &Finished, account: &Account) -> Conclusion {
        let mut conclusion = Conclusion::default();
        for gap in &self.gaps[self.subjects.len()..] {
            if finished.report.as_expected() && account.gaps().contains(gap) {
                conclusion.add(gap, self.rule(false), 1);
            }
        }
        conclusion
    }

    fn missed_with(&self, finished: &Finished, activity: Option<&Activity>) -> Vec<usize> {
        let run = (&finished.report, &finished.history[..]);
        let mut missed = missed_subjects(&self.subjects, run.0, run.1);
        let goals = missed_goals(self.implied.iter(), run, activity);
        let implied = (self.subjects.len()..).zip(&self.implied);
        let implied = implied.filter(|(_, goal)| goals.iter().any(|it| it.gap == goal.gap));
        missed.extend(implied.map(|(index, _)| index));
        missed
    }
}

fn activity(finished: &Finished) -> Option<Activity> {
    let run = (&finished.report, &finished.history[..]);
    test_setup(&finished.generated).activity(
        &finished.generated.plan,
        run,
        finished.inputs.as_ref(),
        &finished.captured,
    )
}

/// Returns the warnings of a run that a set of runs should report once each.
pub fn warnings(finished: &Finished) -> Vec<Warning> {
    let (report, inputs) = (&finished.report, finished.inputs.as_ref());
    // Workloads report their own claims, so their locks need no warning.
    let mut warnings =
        match finished.generated.programs.is_empty() || !finished.generated.workloads.is_empty() {
            true => warnings_of(report, inputs),
            false => warnings_of_programs(
                &finished.generated.programs,
                report,
                &finished.history,
                inputs,
            ),
        };
    // The history of a run that is only counted is not masked.
    (warnings.iter_mut()).for_each(|warning| finished.redaction.redactor.edit_all(warning));
    warnings
}
