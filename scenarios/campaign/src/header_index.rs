//! Lookup tables for one journal header. A run's line in the journal refers to its scenario and its
//! coverage marks by their indices in the header.

use super::corpus_snapshot;
use super::header::Header;
use super::record::RunRecord;
use super::unexercised::Subjects;
use std::path::Path;
use std::sync::Arc;
use zabsim_format::format::Scenario;
use zabsim_runner::run::{added_to, reproduce};
use zabsim_simulator::account::Warning;
use zabsim_simulator::seed_text;
use zabsim_simulator::spec::Plan;
use zabsim_types::campaign::FailedRun;

/// Resolves the scenario and mark indices in run lines against one journal header.
#[derive(Clone, Debug)]
pub struct HeaderIndex {
    /// The names of the scenarios.
    pub scenarios: Vec<String>,
    /// The names of the marks.
    pub marks: Vec<Arc<str>>,
    /// The hash of the corpus, if the campaign has one. A corpus stores scenarios that reached rare
    /// coverage.
    pub(super) corpus: Option<String>,
    /// Whether each scenario is fully generated, as `swarm` is. The seed of such a scenario also
    /// determines its ensemble and workloads. Only these scenarios use the corpus.
    pub(super) is_fully_generated: Vec<bool>,
    /// The bugs that are injected in each scenario.
    pub(super) injected_bugs: Vec<Vec<String>>,
    /// The `--bug` and `--zookeeper` options of each scenario.
    run_options: Vec<String>,
    /// The commit of the build that executed the runs.
    pub commit: String,
    /// The [`Header::identity`] of each scenario, in hexadecimal.
    pub(super) identities: Vec<String>,
    /// The parts of each scenario that its runs are expected to exercise.
    pub(super) subjects: Vec<Arc<Subjects>>,
}

impl HeaderIndex {
    /// Builds the lookup tables for a header.
    pub fn of(spec: &Header) -> HeaderIndex {
        let names = spec.scenarios.iter().map(|subject| subject.name.clone());
        let parsed = spec.scenarios.iter().map(crate::spec::parse_scenario);
        let parsed: Vec<Option<Scenario>> = parsed.map(Result::ok).collect();
        let plans = || parsed.iter().map(|one| Some(&one.as_ref()?.plan));
        let bugs = |plan: &Plan| plan.bugs.members().map(|bug| bug.to_string()).collect();
        HeaderIndex {
            scenarios: names.collect(),
            marks: spec.probes.iter().map(|n| n.as_str().into()).collect(),
            corpus: spec.corpus.as_ref().map(|corpus| corpus.hash.clone()),
            is_fully_generated: parsed
                .iter()
                .map(|one| one.as_ref().is_some_and(|one| one.generate_all))
                .collect(),
            injected_bugs: plans()
                .map(|plan| plan.map(bugs).unwrap_or_default())
                .collect(),
            run_options: plans()
                .map(|plan| plan.map(added_to).unwrap_or_default())
                .collect(),
            subjects: parsed
                .iter()
                .map(|it| it.as_ref().map(Subjects::of).unwrap_or_default().into())
                .collect(),
            commit: spec.commit.clone(),
            identities: (0..spec.scenarios.len())
                .filter_map(|index| Some(format!("{:016x}", spec.identity(index)?)))
                .collect(),
        }
    }

    /// Describes a run for the summary of the campaign in `campaign_dir`.
    pub(super) fn describe(&self, line: &RunRecord, campaign_dir: &Path) -> FailedRun {
        FailedRun {
            events: line.events,
            scenario: self.scenarios[line.scenario].clone(),
            reproduce: self.command(line, campaign_dir).unwrap_or_default(),
            seed: seed_text(line.seed),
            commit: self.commit.clone(),
            of: match line.derived {
                Some(derived) => format!("{:016x}", derived.id),
                None => self.identities[line.scenario].clone(),
            },
        }
    }

    /// Returns the text of a warning, with the run that had it.
    pub(super) fn describe_warning(&self, line: &RunRecord, warning: &Warning) -> String {
        let (name, seed) = (&self.scenarios[line.scenario], line.seed);
        let file = line
            .derived
            .map(|it| format!(" (in the run of {})", it.file()));
        format!(
            "{name}, seed {seed}: {}{}",
            warning.message,
            file.unwrap_or_default()
        )
    }

    /// Like [`Self::reproduce`], for a run that may be derived. Returns `None` for a derived run
    /// that passed, because the campaign does not keep its scenario.
    pub fn command(&self, line: &RunRecord, campaign_dir: &Path) -> Option<String> {
        let is_kept = line.derived.is_none() || line.failure.is_some();
        is_kept.then(|| self.command_of_kept(line, campaign_dir))?
    }

    /// Like [`Self::command`], if the caller has written the scenario of a derived run.
    pub(super) fn command_of_kept(&self, line: &RunRecord, campaign_dir: &Path) -> Option<String> {
        let Some(derived) = line.derived else {
            return self.reproduce(line, campaign_dir);
        };
        let (file, seed) = (campaign_dir.join(derived.file()), seed_text(line.seed));
        Some(reproduce(&file.to_string_lossy(), &seed, None, ""))
    }

    /// Returns the command that reproduces a run of the campaign in `campaign_dir`, or `None` if
    /// the header lacks its scenario.
    pub fn reproduce(&self, line: &RunRecord, campaign_dir: &Path) -> Option<String> {
        let scenario = self.scenarios.get(line.scenario)?;
        let is_fully_generated = self.is_fully_generated[line.scenario];
        let corpus = self.corpus.as_ref().filter(|_| is_fully_generated);
        let corpus = corpus.map(|hash| corpus_snapshot(campaign_dir, hash));
        Some(reproduce(
            scenario,
            &seed_text(line.seed),
            corpus.as_deref(),
            &self.run_options[line.scenario],
        ))
    }
}
