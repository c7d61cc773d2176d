//! Reports a failure or a warning for each subject that no run of a campaign exercised. A *subject*
//! is an entry of a scenario's [`Checklist`], such as a fault, an operation or a claim.
//!
//! A scenario whose runs fail can be *untested* too. Its failures must then fail the campaign even
//! if they are known. Skipped runs are evidence for neither, and a scenario with no other runs is
//! reported as undecided.

use super::record::RunRecord;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_driver::internal::{Skip, Skips};
use zabsim_format::internal::format::Scenario;
use zabsim_runner::internal::run::checklist::Checklist;
use zabsim_simulator::internal::NOT_EXERCISED;
use zabsim_simulator::internal::account::{Gap, Rule};
use zabsim_types::campaign::{FailedRun, Failure};
use zabsim_types::cause::Cause;
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::internal::run::Verdict;

/// Maximum number of failures reported for one scenario.
const FAILURES_MAX: usize = 20;

/// A scenario is untested if this percentage of its runs tested nothing. It is below 100, because a
/// fault can kill a program just before it would have failed.
const WASTED_PERCENT: u64 = 90;

/// The codes of the gaps of claims and other properties.
const PROPERTY_GAPS: [&str; 2] = ["pattern-never-matched", "nothing-examined"];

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
            is_strict: scenario.strict,
            has_programs: !scenario.programs.is_empty(),
            has_real_servers: scenario.plan.ensemble.real_servers.is_some(),
        }
    }
}

/// The tally of each scenario, by the hash of the scenario and its build.
#[derive(Debug, Default)]
pub(super) struct Unexercised(BTreeMap<String, Tally>);

/// The parts of one scenario that its runs have left untested so far.
#[derive(Debug, Default)]
struct Tally {
    scenario: String,
    subjects: Arc<Subjects>,
    runs: u64,
    skips: Skips,
    /// The number of runs that failed before they tested anything.
    wasted: u64,
    /// The number of runs that have a report and were not skipped.
    reported: u64,
    /// The indices of the subjects that all of those runs have missed.
    missed: BTreeSet<usize>,
    /// The passing run with the fewest events, if there is one and `missed` is not empty.
    example: Option<FailedRun>,
    /// The skipped run with the fewest events, if there is one.
    skipped_example: Option<FailedRun>,
}

impl Unexercised {
    /// Registers a scenario, which may never get a run.
    pub(super) fn begin(&mut self, identity: &str, scenario: &str, subjects: &Arc<Subjects>) {
        let tally = self.0.entry(identity.into()).or_default();
        (tally.scenario, tally.subjects) = (scenario.into(), subjects.clone());
    }

    /// Adds a run of a registered scenario. `describe` names the run.
    pub(super) fn add(
        &mut self,
        identity: &str,
        run: &RunRecord,
        describe: impl Fn() -> FailedRun,
    ) {
        if let Some(tally) = self.0.get_mut(identity) {
            tally.add(run, describe);
        }
    }

    /// Returns a failure for each missed subject that is an error, and for each skipped scenario.
    pub(super) fn failures(&self) -> Vec<Failure> {
        let mut failures = Vec::from_iter(self.0.values().flat_map(Tally::failures));
        let mut seen = BTreeSet::new();
        failures.retain(|it| seen.insert(it.fingerprint.clone()));
        failures
    }

    /// Describes each untested scenario that [`Unexercised::failures`] may not report.
    pub(super) fn untested(&self) -> Vec<String> {
        Vec::from_iter(BTreeSet::from_iter(
            self.0.values().filter_map(Tally::untested),
        ))
    }

    /// Returns a warning for each missed subject that is not an error, and for skipped runs.
    pub(super) fn warnings(&self) -> Vec<String> {
        let warnings = self.0.values().flat_map(|tally| {
            let gaps = tally.gaps(false).map(|it| it.describe(tally.reported));
            let all = gaps.chain(tally.skips.warning(tally.runs));
            all.map(|it| format!("{}: {it}", tally.scenario))
        });
        warnings.collect()
    }
}

impl Tally {
    fn add(&mut self, run: &RunRecord, describe: impl Fn() -> FailedRun) {
        // The campaign keeps no scenario for a derived run without a failure.
        let offer = |example: &mut Option<FailedRun>| {
            let candidate = run.derived.is_none().then(&describe);
            *example = example.take().into_iter().chain(candidate).min();
        };
        self.runs += 1;
        if let Some(reason) = run.skip.clone() {
            self.skips.add(
                run.seed,
                &Skip {
                    reason,
                    is_expected_failure: false,
                },
            );
            return offer(&mut self.skipped_example);
        }
        // A run that hung or crashed its worker does not show which subjects it missed.
        let has_report = !run.hash.is_empty();
        let lacks_service =
            self.subjects.has_real_servers && !self.subjects.has_programs && run.measures.ops == 0;
        let is_undecided = !has_report || run.verdict == Verdict::Undecided.word();
        self.wasted += u64::from(run.failure.as_ref().is_some_and(|it| {
            it.at_startup || lacks_service || is_undecided || it.check == NOT_EXERCISED
        }));
        if !has_report {
            return;
        }
        match self.reported {
            0 => self.missed.extend(&run.missed),
            _ => self
                .missed
                .retain(|it| run.missed.binary_search(it).is_ok()),
        }
        self.reported += 1;
        if !self.missed.is_empty() && run.has_passed() {
            offer(&mut self.example);
        }
    }

    fn failures(&self) -> Vec<Failure> {
        let scenario = &self.scenario;
        let failure = |cause: Cause, problem: &str, verdict: Verdict, runs| {
            let cause = cause.with("scenario", scenario);
            let fingerprint = Fingerprint::of_cause(NOT_EXERCISED, &cause, EnsemblePhase::Unknown);
            let example = self.example.as_ref().or(self.skipped_example.as_ref());
            Failure {
                fingerprint: fingerprint.id(),
                check: fingerprint.check,
                shape: fingerprint.shape,
                phase: fingerprint.phase.word().into(),
                verdict: verdict.word().into(),
                runs,
                seeds: Vec::from_iter(example.cloned()),
                message: format!("in {} of {scenario}: {problem}", all(runs)),
                saved: None,
                minimal: None,
                is_minimal: false,
            }
        };
        let skipped = self.skips.of_all(self.runs).map(|skip| {
            let problem = format!("a host skipped the test: {}", skip.reason);
            failure(
                Cause::new("skipped"),
                &problem,
                Verdict::Undecided,
                self.runs,
            )
        });
        let gaps = self.gaps(true);
        let gaps =
            gaps.map(|it| failure(it.cause.clone(), &it.problem, Verdict::Fail, self.reported));
        gaps.chain(skipped).collect()
    }

    fn untested(&self) -> Option<String> {
        let (runs, wasted) = (self.runs - self.skips.count(), self.wasted);
        let reason = if self.runs == 0 {
            "it has no runs".to_string()
        } else if wasted > 0 && wasted * 100 >= runs * WASTED_PERCENT {
            format!("{wasted} of {runs} runs failed before they could be checked")
        } else {
            self.unexamined()?.problem.clone()
        };
        Some(format!("{} was not tested: {reason}", self.scenario))
    }

    /// Iterates over the subjects that every run missed and that are errors, or are not. There are
    /// none unless a run passed, because failures may have cut the runs short.
    fn gaps(&self, is_error: bool) -> impl Iterator<Item = &Gap> {
        let rule = Rule {
            is_strict: self.subjects.is_strict,
            has_all_seeds: false,
        };
        let missed = self.missed.iter().filter(|_| self.example.is_some());
        missed
            .filter_map(|at| self.subjects.gaps.get(*at))
            .filter(move |gap| gap.is_error(rule, self.reported) == is_error)
            .take(FAILURES_MAX)
    }

    /// Returns the gap of a claim or history, if all runs failed without examining any property.
    /// Other properties are no evidence, because any failure can end a run before they apply.
    fn unexamined(&self) -> Option<&Gap> {
        let gaps = self.subjects.gaps.iter().enumerate();
        let mut gaps = gaps.filter(|(_, gap)| PROPERTY_GAPS.contains(&&*gap.cause.code));
        let (_, first) = gaps.clone().find(|(_, gap)| {
            let property = gap.cause.fields.get("property");
            property.is_none_or(|it| it.starts_with("history:"))
        })?;
        (self.example.is_none() && gaps.all(|(at, _)| self.missed.contains(&at))).then_some(first)
    }
}

fn all(runs: u64) -> String {
    match runs {
        1 => "the only run".to_string(),
        _ => format!("all {runs} runs"),
    }
}
