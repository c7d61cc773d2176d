//! Aggregates the runs of a campaign.
//!
//! The totals depend only on the set of runs, not on their order or sharding. The totals do not
//! grow with the number of runs: they keep seed ranges, counts, and a few runs of each failure.

use super::confirmations::Confirmations;
use super::failed_runs::{FailedRuns, ToSave};
use super::findings::FindingTotals;
use super::header::Header;
use super::header_index::HeaderIndex;
use super::insights::InsightTotals;
use super::properties::PropertyTotals;
use super::record::RunRecord;
use super::results::{Results, Warnings};
use super::run_metrics::Metrics;
use super::unexercised::Unexercised;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zabsim_format::corpus::Corpus;
use zabsim_simulator::account::{unmatched_entries, wide_entries};
use zabsim_simulator::seed_text;
use zabsim_types::campaign::{CAMPAIGN_SCHEMA, SLOWEST_KEPT, ScenarioSummary, SlowRun, Spread};
use zabsim_types::insights::Insights;
use zabsim_types::summary::Summary;
use zabsim_types::{Error, error};

/// Two coverage marks that one run reached, sorted by name. A single mark is paired with itself.
type MarkPair = (Arc<str>, Arc<str>);

/// The aggregate of a set of runs.
#[derive(Debug, Default)]
pub struct Totals {
    insights: InsightTotals,
    properties: PropertyTotals,
    commits: BTreeSet<String>,
    runs: u64,
    verdicts: BTreeMap<String, u64>,
    rechecked: u64,
    /// Keyed by the scenario's name and its injected bugs.
    scenarios: BTreeMap<(String, Vec<String>), ScenarioTotals>,
    pub(super) failed: FailedRuns,
    pub(super) confirmations: Confirmations,
    pub(super) findings: FindingTotals,
    /// The parts of each scenario that no run has exercised.
    pub(super) unexercised: Unexercised,
    /// How often each coverage mark was reached.
    marks: BTreeMap<Arc<str>, u64>,
    /// The pairs of distinct marks that some run reached together.
    pairs: BTreeSet<MarkPair>,
    /// The pairs of marks that the corpus already covered before the campaign.
    known_pairs: BTreeSet<MarkPair>,
    /// For each new pair, the run to add to the corpus. Empty without a corpus.
    corpus_runs: BTreeMap<MarkPair, Arc<CorpusRun>>,
    /// The campaign's directory, which contains the snapshot of its corpus.
    campaign_dir: PathBuf,
    events: u64,
    virtual_ms: u64,
    ops: u64,
    ops_per_second: Spread,
    election_ms: Spread,
    recovery_ms: BTreeMap<String, Spread>,
    /// The slowest runs by wall-clock time, slowest first.
    slowest: BTreeSet<Reverse<SlowRun>>,
}

/// The number of runs of one scenario, and their lowest and highest seeds.
#[derive(Clone, Copy, Debug)]
struct ScenarioTotals {
    runs: u64,
    lowest_seed: u64,
    highest_seed: u64,
}

/// A candidate for the corpus. Candidates are ordered by their number of events, and the smallest
/// is kept.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CorpusRun {
    events: u64,
    /// The name of the fully generated scenario.
    pub scenario: String,
    /// The seed of the run.
    pub seed: u64,
    /// The coverage marks that the run reached.
    pub reached: Vec<Arc<str>>,
}

impl Totals {
    /// Returns empty totals for the campaign in `campaign_dir`.
    pub fn at(campaign_dir: &Path) -> Totals {
        Totals {
            campaign_dir: campaign_dir.to_path_buf(),
            ..Totals::default()
        }
    }

    /// Sets the campaign directory for the runs added from now on.
    pub fn move_to(&mut self, campaign_dir: &Path) {
        self.campaign_dir = campaign_dir.to_path_buf();
    }

    /// Excludes the coverage of `corpus` from the discoveries. The result is the same whether the
    /// caller does this before or after adding runs.
    pub fn exclude_known(&mut self, corpus: &Corpus) {
        for reached in corpus.reached() {
            let reached: Vec<Arc<str>> = reached.iter().map(|mark| mark.as_str().into()).collect();
            for pair in pairs(&reached) {
                self.corpus_runs.remove(&pair);
                self.known_pairs.insert(pair);
            }
        }
    }

    /// Returns the runs to add to the corpus. For each new pair of marks, that is the passing run
    /// with the fewest events.
    pub fn discoveries(&self) -> BTreeSet<Arc<CorpusRun>> {
        self.corpus_runs.values().cloned().collect()
    }

    /// Registers a header before its runs are added, so that its marks are reported even if no run
    /// reaches them.
    pub fn begin(&mut self, spec: &Header) -> HeaderIndex {
        self.commits.insert(spec.commit.clone());
        let header_index = HeaderIndex::of(spec);
        for (index, identity) in header_index.identities.iter().enumerate() {
            let (name, subjects) = (
                &header_index.scenarios[index],
                &header_index.subjects[index],
            );
            self.unexercised.begin(identity, name, subjects);
        }
        self.findings.add(&spec.inherited, |it| it.message.clone());
        for mark in &header_index.marks {
            self.marks.entry(mark.clone()).or_default();
        }
        header_index
    }

    /// Adds a run. Fails if it refers to a scenario or mark that the header lacks.
    pub fn add(&mut self, header_index: &HeaderIndex, line: &RunRecord) -> Result<(), Error> {
        let scenario = header_index
            .scenarios
            .get(line.scenario)
            .ok_or_else(|| error!("scenario {} is not in the journal's header", line.scenario))?;
        // Only a plain run can be reproduced if it passes.
        let is_plain = line.derived.is_none();
        self.add_marks(header_index, line, is_plain)?;
        self.insights.add(line);
        self.runs += 1;
        self.confirmations.add(line);
        if line.suspected.is_none() {
            *self.verdicts.entry(line.verdict.clone()).or_default() += 1;
        }
        self.rechecked += u64::from(line.rechecked);
        self.events += line.events;
        self.virtual_ms += line.virtual_ms;
        let injected = &header_index.injected_bugs[line.scenario];
        let scenario_key = (scenario.clone(), injected.clone());
        let seen = self
            .scenarios
            .entry(scenario_key)
            .or_insert(ScenarioTotals {
                runs: 0,
                lowest_seed: line.seed,
                highest_seed: line.seed,
            });
        seen.runs += 1;
        seen.lowest_seed = seen.lowest_seed.min(line.seed);
        seen.highest_seed = seen.highest_seed.max(line.seed);
        self.add_measures(line);
        let identity = &header_index.identities[line.scenario];
        let describe = || header_index.describe(line, &self.campaign_dir);
        self.unexercised.add(identity, line, describe);
        self.failed.add(scenario, line, describe);
        self.properties.add(scenario, line);
        self.findings
            .add(&line.new, |it| header_index.describe_warning(line, it));
        let is_slower = |last: &Reverse<SlowRun>| line.wall_ms >= last.0.wall_ms;
        let is_slow =
            self.slowest.len() < SLOWEST_KEPT || self.slowest.last().is_some_and(is_slower);
        if !(is_slow && is_plain && line.suspected.is_none()) {
            return Ok(());
        }
        let seed = seed_text(line.seed);
        let reproduce = header_index
            .reproduce(line, &self.campaign_dir)
            .unwrap_or_default();
        self.slowest.insert(Reverse(SlowRun {
            wall_ms: line.wall_ms,
            events: line.events,
            verdict: line.verdict.clone(),
            scenario: scenario.clone(),
            seed,
            reproduce,
        }));
        if self.slowest.len() > SLOWEST_KEPT {
            self.slowest.pop_last();
        }
        Ok(())
    }

    /// Returns the results of a campaign that took `wall_ms`. `cut_short` is the reason if it is
    /// incomplete.
    pub(super) fn results(
        &self,
        wall_ms: u64,
        cut_short: Option<String>,
        campaign_dir: &Path,
    ) -> Results {
        let untested = self.unexercised.conclude();
        let mut results = Results {
            summary: Summary {
                cut_short,
                ..self.summary(wall_ms, campaign_dir)
            },
            insights: Insights {
                failures: self.failed.details(campaign_dir),
                properties: self.properties.counts(),
                accepted: self.properties.accepted.clone(),
                coverage: self.findings.coverage.clone(),
                ..self.insights.finish()
            },
            warnings: Warnings {
                untested: [
                    untested.warnings,
                    unmatched_entries(&self.properties.accepted, &BTreeMap::new()),
                    wide_entries(&self.properties.covered_bugs),
                ]
                .concat(),
                untested_scenarios: Vec::from_iter(untested.scenarios),
                runs: self.findings.warnings.clone(),
            },
        };
        results.summary.add_insights(&results.insights);
        results
    }

    /// Adds a run's throughput, election times, recovery times and assertion counts.
    fn add_measures(&mut self, line: &RunRecord) {
        let Metrics {
            ops,
            election_ms,
            recovery_ms,
            assertions,
        } = &line.measures;
        for (mark, hits) in assertions {
            let total = self.marks.entry(mark.as_str().into()).or_default();
            *total = total.saturating_add(*hits);
        }
        self.ops += ops;
        // A run shorter than a second gives no meaningful throughput.
        let seconds = line.virtual_ms / 1_000;
        if *ops > 0 && seconds > 0 {
            self.ops_per_second.add(ops / seconds);
        }
        election_ms.iter().for_each(|ms| self.election_ms.add(*ms));
        for (kind, times) in recovery_ms {
            let spread = self.recovery_ms.entry(kind.clone()).or_default();
            times.iter().for_each(|ms| spread.add(*ms));
        }
    }

    /// Counts a run's marks and their pairs, and considers a plain run for the corpus.
    fn add_marks(
        &mut self,
        header_index: &HeaderIndex,
        line: &RunRecord,
        is_plain: bool,
    ) -> Result<(), Error> {
        let mut reached = Vec::with_capacity(line.marks.len());
        for (index, count) in &line.marks {
            let mark = header_index.marks.get(usize::from(*index));
            let mark = mark.ok_or_else(|| error!("mark {index} is not in the journal's header"))?;
            reached.push((mark, *count));
        }
        for (mark, count) in &reached {
            *self.marks.entry((*mark).clone()).or_default() += count;
        }
        let reached: Vec<Arc<str>> = reached.into_iter().map(|(mark, _)| mark.clone()).collect();
        let is_single = |pair: &MarkPair| pair.0 == pair.1;
        for pair in pairs(&reached).filter(|pair| !is_single(pair)) {
            self.pairs.insert(pair);
        }
        if header_index.corpus.is_some()
            && is_plain
            && line.has_passed()
            && header_index.is_fully_generated[line.scenario]
        {
            let candidate = Arc::new(CorpusRun {
                events: line.events,
                scenario: header_index.scenarios[line.scenario].clone(),
                seed: line.seed,
                reached,
            });
            for pair in pairs(&candidate.reached).filter(|pair| !self.known_pairs.contains(pair)) {
                let kept = self
                    .corpus_runs
                    .entry(pair)
                    .or_insert_with(|| candidate.clone());
                if candidate < *kept {
                    *kept = candidate.clone();
                }
            }
        }
        Ok(())
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.runs
    }

    /// Returns the number of distinct failures.
    pub fn failures(&self) -> usize {
        self.failed.count()
    }

    /// Formats the verdict counts, as in `12 pass, 1 stuck`.
    pub fn verdicts(&self) -> String {
        let details: Vec<String> = self
            .verdicts
            .iter()
            .map(|(w, n)| format!("{n} {w}"))
            .collect();
        details.join(", ")
    }

    /// Returns the run with the fewest events for each failure and each cause.
    pub fn to_save(&self) -> Vec<ToSave> {
        self.failed.to_save()
    }

    /// Builds the summary. It refers to the saved runs and minimal scenarios that exist in
    /// `campaign_dir`.
    fn summary(&self, wall_ms: u64, campaign_dir: &Path) -> Summary {
        let scenarios = self.scenarios.iter();
        let scenarios = scenarios.map(|((name, injected), seen)| ScenarioSummary {
            name: name.clone(),
            planted: injected.clone(),
            runs: seen.runs,
            first: seed_text(seen.lowest_seed),
            last: seed_text(seen.highest_seed),
        });
        let mut failures = self.failed.summarize(campaign_dir);
        failures.extend(self.unexercised.conclude().failures);
        failures.sort_by(|a, b| (b.runs, &a.fingerprint).cmp(&(a.runs, &b.fingerprint)));
        let marks = self.marks.iter();
        let unreached = marks.clone().filter(|(_, count)| **count == 0);
        let commits: Vec<&str> = self.commits.iter().map(String::as_str).collect();
        Summary {
            schema: CAMPAIGN_SCHEMA,
            version: env!("CARGO_PKG_VERSION").to_string(),
            commit: commits.join(", "),
            runs: self.runs,
            verdicts: self.verdicts.clone(),
            rechecked: self.rechecked,
            scenarios: scenarios.collect(),
            failures,
            never_reached: unreached.map(|(mark, _)| mark.to_string()).collect(),
            probes: marks.map(|(mark, n)| (mark.to_string(), *n)).collect(),
            pairs: self.pairs.len() as u64,
            discovered: self.discoveries().len() as u64,
            events: self.events,
            virtual_ms: self.virtual_ms,
            wall_ms,
            ops: self.ops,
            ops_per_second: self.ops_per_second.clone(),
            election_ms: self.election_ms.clone(),
            recovery_ms: self.recovery_ms.clone(),
            slowest: self
                .slowest
                .iter()
                .map(|Reverse(run)| run.clone())
                .collect(),
            ..Summary::default()
        }
    }
}

/// Every pair of these marks, and each mark with itself.
fn pairs(reached: &[Arc<str>]) -> impl Iterator<Item = MarkPair> {
    reached.iter().enumerate().flat_map(|(at, one)| {
        reached[at..].iter().map(move |other| match one < other {
            true => (one.clone(), other.clone()),
            false => (other.clone(), one.clone()),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::super::journal::tests::{passed, spec};
    use super::super::seeds::Shard;
    use super::*;
    use crate::record::FailureRecord;

    fn failed_run(seed: u64, events: u64, fingerprint: &str) -> RunRecord {
        let failure = FailureRecord {
            fingerprint: fingerprint.to_string(),
            check: "agreement".into(),
            shape: "s differs".to_string(),
            phase: "broadcast".to_string(),
            message: format!("of seed {seed}"),
            ..FailureRecord::default()
        };
        RunRecord {
            verdict: "fail".to_string(),
            events,
            failure: Some(failure),
            ..passed(seed)
        }
    }

    /// Returns 20 passing runs, ten runs with the fingerprint `a` and one with the fingerprint `b`.
    fn runs() -> Vec<RunRecord> {
        let mut runs: Vec<RunRecord> = (1..=20).map(passed).collect();
        runs.extend((21..=30).map(|seed| failed_run(seed, 1_000 - seed, "a")));
        runs.push(failed_run(31, 5, "b"));
        runs[3].marks = vec![(7, 2), (1, 1)];
        runs
    }

    fn summary_of(runs: &[RunRecord]) -> Summary {
        let mut totals = Totals::default();
        let header_index = totals.begin(&spec((1, 40), Shard::WHOLE));
        for run in runs {
            totals
                .add(&header_index, run)
                .expect("a run of this campaign");
        }
        totals.summary(7, Path::new("nowhere"))
    }

    #[test]
    fn totals_are_independent_of_run_order() {
        let mut runs = runs();
        let summary = summary_of(&runs);
        runs.reverse();
        assert_eq!(summary_of(&runs), summary);
        runs.rotate_left(11);
        assert_eq!(summary_of(&runs), summary);
    }

    #[test]
    fn failures_are_grouped_by_fingerprint_with_the_fastest_seeds() {
        let summary = summary_of(&runs());
        assert_eq!(summary.runs, 31);
        assert_eq!(summary.verdicts["pass"], 20);
        assert_eq!(summary.verdicts["fail"], 11);
        let [often, once] = &summary.failures[..] else {
            panic!("expected two failures: {:?}", summary.failures);
        };
        assert_eq!((often.fingerprint.as_str(), often.runs), ("a", 10));
        let seeds: Vec<&str> = often.seeds.iter().map(|run| run.seed.as_str()).collect();
        let fastest = [30, 29, 28, 27].map(seed_text);
        assert_eq!(seeds, fastest);
        assert_eq!(
            often.message, "of seed 30",
            "the fastest run represents the failure"
        );
        assert_eq!(often.saved, None, "no run was saved");
        assert_eq!((once.fingerprint.as_str(), once.runs), ("b", 1));
    }

    #[test]
    fn a_shared_failure_keeps_a_run_of_every_scenario_in_any_order() {
        let small = spec((1, 40), Shard::WHOLE);
        let mut large = spec((1, 40), Shard::WHOLE);
        large.scenarios[0].name = "large".to_string();
        let mut seeds: Vec<u64> = (1..=9).collect();
        for _ in 0..seeds.len() {
            seeds.rotate_left(1);
            let mut totals = Totals::default();
            for &seed in &seeds {
                let header_index = totals.begin(if seed < 7 { &small } else { &large });
                totals
                    .add(&header_index, &failed_run(seed, 100 + seed, "a"))
                    .expect("a run of this campaign");
            }
            let summary = totals.summary(7, Path::new("nowhere"));
            let kept: Vec<u64> = summary.failures[0]
                .seeds
                .iter()
                .map(|run| run.events)
                .collect();
            assert_eq!(kept, [101, 102, 103, 104, 107], "{seeds:?}");
        }
    }

    #[test]
    fn marks_are_summed_and_unreached_marks_are_zero() {
        let spec = spec((1, 40), Shard::WHOLE);
        let summary = summary_of(&runs());
        let names = &spec.probes;
        assert_eq!(summary.probes.len(), names.len());
        let all: u64 = (1..=31).sum();
        assert_eq!(summary.probes[&names[0]], all - 4);
        assert_eq!(summary.probes[&names[7]], 2);
        assert_eq!(summary.never_reached.len(), names.len() - 4);
        assert_eq!(summary.pairs, 2);
    }

    #[test]
    fn a_line_of_another_campaign_is_refused() {
        let mut totals = Totals::default();
        let header_index = totals.begin(&spec((1, 40), Shard::WHOLE));
        let no_scenario = RunRecord {
            scenario: 1,
            ..passed(1)
        };
        totals
            .add(&header_index, &no_scenario)
            .expect_err("the scenario index is out of range");
        let no_mark = RunRecord {
            marks: vec![(9_999, 1)],
            ..passed(1)
        };
        totals
            .add(&header_index, &no_mark)
            .expect_err("the mark index is out of range");
        assert_eq!(totals.runs(), 0);
    }
}
