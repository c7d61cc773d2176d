//! Reports a failure or a warning for each subject that no run of a campaign exercised. A *subject*
//! is an entry of a scenario's [`Checklist`], such as a fault, an operation or a claim.
//!
//! A run's journal line lists the subjects that the run missed as marks named `not-exercised-N`,
//! where N is the index in the checklist. Because the journal stores this information, it
//! survives `--resume` and `merge`. Journals of earlier releases have no such marks and yield no
//! such failures.
//!
//! A scenario whose runs fail can be *untested* too. Its failures must then fail the campaign even
//! if they are known.

use super::extras::Extras;
use super::journal::RunLine;
use super::spec::{CampaignScenario, CampaignSpec};
use super::subject_marks::is_subject_mark;
use super::worker::failure_of;
use crate::spec::parse_scenario;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_runner::internal::run::checklist::Checklist;
use zabsim_runner::internal::run::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_simulator::internal::NOT_EXERCISED;
use zabsim_simulator::internal::account::{Gap, Rule};
use zabsim_types::campaign::{FailedRun, Failure};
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
struct Subjects {
    gaps: Vec<Gap>,
    is_strict: bool,
    has_programs: bool,
    has_real_servers: bool,
}

/// Returns the subjects of `scenario`, or none if it does not parse.
fn subjects(scenario: &CampaignScenario) -> Subjects {
    let subjects = parse_scenario(scenario).map(|scenario| Subjects {
        gaps: Checklist::of(&scenario).gaps().to_vec(),
        is_strict: scenario.strict,
        has_programs: !scenario.programs.is_empty(),
        has_real_servers: scenario.plan.ensemble.real_servers.is_some(),
    });
    subjects.unwrap_or_default()
}

/// The subjects of the scenarios in one journal header.
#[derive(Clone, Debug)]
pub(super) struct HeaderSubjects {
    by_scenario: Vec<Arc<Subjects>>,
    /// The index of the mark `not-exercised-0`, or `None` if the header has no such mark.
    first_mark: Option<usize>,
}

impl HeaderSubjects {
    pub(super) fn of(spec: &CampaignSpec) -> HeaderSubjects {
        let scenarios = spec.scenarios.iter();
        HeaderSubjects {
            by_scenario: scenarios.map(|one| subjects(one).into()).collect(),
            first_mark: spec.probes.iter().position(|name| is_subject_mark(name)),
        }
    }
}

/// The subjects that no run has exercised so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Unexercised {
    /// Keyed by [`CampaignSpec::identity`].
    tallies: BTreeMap<String, Tally>,
    /// Keyed like `tallies`, but it also has the scenarios without any report.
    efforts: BTreeMap<String, Effort>,
}

/// The number of runs of a scenario, and of those that tested nothing.
#[derive(Clone, Debug, Default)]
struct Effort {
    scenario: String,
    runs: u64,
    wasted: u64,
}

/// The missed subjects of one scenario.
#[derive(Clone, Debug)]
struct Tally {
    subjects: Arc<Subjects>,
    /// Indices of the subjects that every run has missed.
    missed: BTreeSet<usize>,
    runs: u64,
    /// Among the runs that met their expectations, the one with the fewest events. `None` if no run
    /// has met them yet.
    example: Option<FailedRun>,
}

impl Unexercised {
    /// Registers a scenario, which may never get a run.
    pub(super) fn begin(&mut self, identity: &str, scenario: &str) {
        self.efforts.entry(identity.into()).or_default().scenario = scenario.into();
    }

    /// Adds a run. `identity` is the hash of its scenario and build, and `describe` names the run
    /// if it can serve as an example.
    pub(super) fn add(
        &mut self,
        header: &HeaderSubjects,
        identity: &str,
        line: &RunLine,
        extras: &Extras,
        describe: impl FnOnce() -> Option<FailedRun>,
    ) {
        let subjects = header.by_scenario.get(line.scenario);
        let lacks_service = subjects.is_some_and(|it| it.has_real_servers && !it.has_programs)
            && line.measures.ops == 0;
        let is_undecided = line.hash.is_empty() || line.verdict == Verdict::Undecided.word();
        let effort = self.efforts.entry(identity.into()).or_default();
        effort.runs += 1;
        effort.wasted += u64::from(line.failure.as_ref().is_some_and(|it| {
            extras.failed_at_startup || lacks_service || is_undecided || it.check == NOT_EXERCISED
        }));
        let (Some(first), Some(subjects)) = (header.first_mark, subjects) else {
            return;
        };
        // Skip a run that hung or crashed its worker. Such a run has no report, so its line has no
        // trace hash and does not show which subjects it missed.
        if line.hash.is_empty() {
            return;
        }
        let marks = line.marks.iter();
        let missed: BTreeSet<usize> = marks
            .filter_map(|(mark, _)| usize::from(*mark).checked_sub(first))
            .collect();
        let tally = self
            .tallies
            .entry(identity.to_string())
            .or_insert_with(|| Tally {
                subjects: subjects.clone(),
                missed: missed.clone(),
                runs: 0,
                example: None,
            });
        tally.missed.retain(|index| missed.contains(index));
        tally.runs += 1;
        if !tally.missed.is_empty() && line.failure.is_none() {
            tally.example = tally.example.take().into_iter().chain(describe()).min();
        }
    }

    /// Returns a failure for each missed subject that is an error.
    pub(super) fn failures(&self) -> Vec<Failure> {
        let mut failures: BTreeMap<String, Failure> = BTreeMap::new();
        for (runs, example, gap) in self.missed(true) {
            let message = format!("in {} of {}: {}", all(runs), example.scenario, gap.problem);
            let cause = gap.cause.clone().with("scenario", &example.scenario);
            let fingerprint = Fingerprint::of_cause(NOT_EXERCISED, &cause, EnsemblePhase::Unknown);
            let line = failure_of(fingerprint, message);
            failures.entry(line.fingerprint.clone()).or_insert(Failure {
                fingerprint: line.fingerprint,
                check: line.check,
                shape: line.shape,
                phase: line.phase,
                verdict: Verdict::Fail.word().to_string(),
                runs,
                seeds: vec![example.clone()],
                message: line.message,
                saved: None,
                minimal: None,
                is_minimal: false,
            });
        }
        failures.into_values().collect()
    }

    /// Describes each untested scenario that [`Unexercised::failures`] may not report.
    pub(super) fn untested(&self) -> Vec<String> {
        let untested = self.efforts.iter().filter_map(|(identity, effort)| {
            let Effort {
                scenario,
                runs,
                wasted,
            } = effort;
            let reason = match runs {
                0 => "it has no runs".to_string(),
                _ if wasted * 100 >= runs * WASTED_PERCENT => {
                    format!("{wasted} of {runs} runs failed before they could be checked")
                }
                _ => self.tallies.get(identity)?.unexamined()?.problem.clone(),
            };
            Some(format!("{scenario} was not tested: {reason}"))
        });
        Vec::from_iter(BTreeSet::from_iter(untested))
    }

    /// Returns a warning for each missed subject that is not an error.
    pub(super) fn warnings(&self) -> Vec<String> {
        let missed = self.missed(false);
        let warnings =
            missed.map(|(runs, run, gap)| format!("{}: {}", run.scenario, gap.describe(runs)));
        warnings.collect()
    }

    /// Iterates over the subjects that every run missed and that are errors, or are not. Each comes
    /// with the number of runs and an example. Skips a scenario whose runs all failed, because the
    /// failures may have cut the runs short.
    fn missed(&self, is_error: bool) -> impl Iterator<Item = (u64, &FailedRun, &Gap)> {
        let tallies = self.tallies.values();
        let tallies = tallies.filter_map(|tally| Some((tally, tally.example.as_ref()?)));
        tallies.flat_map(move |(tally, example)| {
            let rule = Rule {
                is_strict: tally.subjects.is_strict,
                has_all_seeds: false,
            };
            let gaps = tally.missed.iter();
            gaps.filter_map(|at| tally.subjects.gaps.get(*at))
                .filter(move |gap| gap.is_error(rule, tally.runs) == is_error)
                .take(FAILURES_MAX)
                .map(move |gap| (tally.runs, example, gap))
        })
    }
}

impl Tally {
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
