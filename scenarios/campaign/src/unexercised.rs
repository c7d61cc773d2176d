//! Concludes the runs of each scenario with the driver's [`Tally`], and presents the result as a
//! campaign's failures and warnings. A *subject* is an entry of a scenario's [`Checklist`], such as
//! a fault, an operation or a claim.
//!
//! A scenario whose runs fail can be *untested* too. Its failures must then fail the campaign even
//! if they are known. Skipped runs are evidence for neither, and a scenario with no other runs is
//! reported as undecided.

use super::record::RunRecord;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_driver::{Remarks, SetOutcome, Skip, Summary, Tally};
use zabsim_format::format::Scenario;
use zabsim_runner::run::checklist::Checklist;
use zabsim_simulator::NOT_EXERCISED;
use zabsim_simulator::account::{Account, Gap, Rule};
use zabsim_types::campaign::{FailedRun, Failure};
use zabsim_types::cause::{Cause, Code};
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::run::{CheckId, CheckKind, Verdict};

/// Maximum number of failures, and of warnings, reported for one scenario.
const REPORTED_MAX: usize = 20;

/// A scenario is untested if this percentage of its runs tested nothing. It is below 100, because a
/// fault can kill a program just before it would have failed.
const WASTED_PERCENT: u64 = 90;

/// The codes of the gaps of claims and other properties.
const PROPERTY_GAPS: [Code; 2] = [Code::PatternNeverMatched, Code::NothingExamined];

/// The subjects of one scenario.
#[derive(Debug, Default)]
pub(super) struct Subjects {
    gaps: Vec<Gap>,
    is_strict: bool,
    has_programs: bool,
    has_real_servers: bool,
}

impl Subjects {
    pub(super) fn of(scenario: &Scenario) -> Subjects {
        Subjects {
            gaps: Checklist::of(scenario).gaps().to_vec(),
            is_strict: scenario.is_strict(),
            has_programs: !scenario.programs.is_empty(),
            has_real_servers: scenario.plan.ensemble.real_servers.is_some(),
        }
    }
}

/// The runs of each scenario, by the hash of the scenario and its build.
#[derive(Debug, Default)]
pub(super) struct Unexercised(BTreeMap<String, ScenarioRuns>);

/// What the runs of all scenarios left untested.
#[derive(Default)]
pub(super) struct Untested {
    /// A failure for each error of a conclusion, and for each skipped scenario.
    pub(super) failures: Vec<Failure>,
    pub(super) warnings: Vec<String>,
    /// A description of each untested scenario that `failures` may not have.
    pub(super) scenarios: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct ScenarioRuns {
    scenario: String,
    subjects: Arc<Subjects>,
    tally: Tally,
    /// The number of runs that were not skipped.
    checked: u64,
    /// The number of runs that failed before they tested anything.
    wasted: u64,
    /// The passing run with the fewest events, if there is one.
    example: Option<FailedRun>,
    /// The skipped run with the fewest events, if there is one.
    skipped_example: Option<FailedRun>,
}

impl Unexercised {
    /// Registers a scenario, which may never get a run.
    pub(super) fn begin(&mut self, identity: &str, scenario: &str, subjects: &Arc<Subjects>) {
        let runs = self.0.entry(identity.into()).or_default();
        (runs.scenario, runs.subjects) = (scenario.into(), subjects.clone());
    }

    /// Adds a run of a registered scenario. `describe` names the run.
    pub(super) fn add(
        &mut self,
        identity: &str,
        run: &RunRecord,
        describe: impl Fn() -> FailedRun,
    ) {
        if let Some(runs) = self.0.get_mut(identity) {
            runs.add(run, describe);
        }
    }

    /// Removes the remarks that earlier runs of a registered scenario had.
    pub(super) fn keep_new(&self, identity: &str, remarks: &mut Remarks) {
        self.0[identity].tally.keep_new(remarks);
    }

    pub(super) fn conclude(&self) -> Untested {
        let (mut untested, mut seen) = (Untested::default(), BTreeSet::new());
        for runs in self.0.values() {
            let summary = runs.tally.conclude(Rule {
                is_strict: runs.subjects.is_strict,
                has_all_seeds: false,
            });
            let mut failures = runs.failures(&summary);
            failures.retain(|failure| seen.insert(failure.fingerprint.clone()));
            untested.failures.extend(failures);
            untested.scenarios.extend(runs.untested(&summary));
            let warnings = summary.conclusion.warnings.iter().take(REPORTED_MAX);
            (untested.warnings).extend(warnings.map(|text| format!("{}: {text}", runs.scenario)));
        }
        untested
    }
}

impl ScenarioRuns {
    fn add(&mut self, run: &RunRecord, describe: impl Fn() -> FailedRun) {
        let offer = |example: &mut Option<FailedRun>| {
            let may_be_smaller = example
                .as_ref()
                .is_none_or(|best| run.events <= best.events);
            // The campaign keeps no scenario for a derived run without a failure.
            let candidate = (may_be_smaller && run.derived.is_none()).then(&describe);
            *example = example.take().into_iter().chain(candidate).min();
        };
        if let Some(reason) = run.skip.clone() {
            let skip = Skip {
                reason,
                is_expected_failure: false,
            };
            self.tally.add_skipped(run.seed, &skip);
            return offer(&mut self.skipped_example);
        }
        // A run that hung or crashed its worker does not show which subjects it missed.
        let has_report = !run.hash.is_empty();
        let lacks_service =
            self.subjects.has_real_servers && !self.subjects.has_programs && run.measures.ops == 0;
        let is_undecided = !has_report || run.verdict == Verdict::Undecided.word();
        self.checked += 1;
        self.wasted += u64::from(run.failure.as_ref().is_some_and(|it| {
            it.at_startup
                || lacks_service
                || is_undecided
                || it.check.kind == CheckKind::NotExercised
        }));
        let gaps = run.missed.iter().flat_map(|at| self.subjects.gaps.get(*at));
        let account = has_report.then(|| Account::of_gaps(gaps.cloned().collect()));
        (self.tally).add_exercised(run.has_passed(), account, &run.new.remarks);
        if run.has_passed() {
            offer(&mut self.example);
        }
    }

    fn failures(&self, summary: &Summary) -> Vec<Failure> {
        let scenario = &self.scenario;
        let failure = |cause: Cause, problem: &str, runs| {
            let cause = cause.with("scenario", scenario);
            let fingerprint = Fingerprint::of_cause(NOT_EXERCISED, &cause, EnsemblePhase::Unknown);
            let example = self.example.as_ref().or(self.skipped_example.as_ref());
            Failure {
                fingerprint: fingerprint.id(),
                check: fingerprint.check,
                shape: fingerprint.shape,
                phase: fingerprint.phase.word().into(),
                verdict: Verdict::Undecided.word().into(),
                runs,
                seeds: Vec::from_iter(example.cloned()),
                message: format!("in {} of {scenario}: {problem}", all(runs)),
                saved: None,
                minimal: None,
                is_minimal: false,
            }
        };
        if let SetOutcome::Skipped(skip) = &summary.outcome {
            let problem = format!("a host skipped the test: {}", skip.reason);
            let cause = Cause::new(Code::Skipped);
            return vec![failure(cause, &problem, summary.runs)];
        }
        let (gaps, runs) = (summary.error_gaps.iter(), summary.account.runs());
        let failures = gaps.map(|gap| {
            failure(
                gap.cause.clone(),
                &format!("{}\nhint: {}", gap.problem, gap.hint),
                runs,
            )
        });
        failures.take(REPORTED_MAX).collect()
    }

    fn untested(&self, summary: &Summary) -> Option<String> {
        let (runs, wasted) = (self.checked, self.wasted);
        let reason = if summary.runs == 0 {
            "it has no runs".to_string()
        } else if wasted > 0 && wasted * 100 >= runs * WASTED_PERCENT {
            format!("{wasted} of {runs} runs failed before they could be checked")
        } else {
            self.unexamined(summary)?.problem.clone()
        };
        Some(format!("{} was not tested: {reason}", self.scenario))
    }

    /// Returns the gap of a claim or history, if all runs failed without examining any property.
    /// Other properties are no evidence, because any failure can end a run before they apply.
    fn unexamined(&self, summary: &Summary) -> Option<&Gap> {
        let gaps = self.subjects.gaps.iter();
        let mut gaps = gaps.filter(|gap| PROPERTY_GAPS.contains(&gap.cause.code));
        let first = gaps.clone().find(|gap| {
            let property = gap.cause.fields.get("property");
            property.is_none_or(|name| CheckId::from(&**name).kind == CheckKind::History)
        })?;
        let has_missed_all = gaps.all(|gap| summary.account.gaps().contains(gap));
        (summary.outcome == SetOutcome::Failed && has_missed_all).then_some(first)
    }
}

fn all(runs: u64) -> String {
    match runs {
        1 => "the only run".to_string(),
        _ => format!("all {runs} runs"),
    }
}
