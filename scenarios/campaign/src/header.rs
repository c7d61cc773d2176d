//! The definition of a campaign, stored as the header of its journal.
//!
//! The header has everything that determines the runs. A campaign can be resumed only with the same
//! definition and by a build of the same sources (see `scenarios/runner/build.rs`).

use super::findings::{Findings, is_default};
use super::seeds::{Items, Seeds, Shard};
use super::spec::{CampaignScenario, CorpusSnapshot, parse_pinned, parse_scenario};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_runner::run::checklist::Checklist;
use zabsim_runner::version::COMMIT;
use zabsim_simulator::ProgramSpec;
use zabsim_types::Error;

/// The format version of new journals.
pub(super) const JOURNAL_SCHEMA: u32 = 7;

/// The definition of a campaign, and the header of its journal.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Header {
    /// The format version of the journal.
    pub schema: u32,
    /// The crate version of the build that wrote the header.
    pub version: String,
    /// The `COMMIT` of the build that wrote the header.
    pub commit: String,
    /// The scenarios, each of which runs with every seed.
    pub scenarios: Vec<CampaignScenario>,
    /// The range of seeds before sharding.
    pub seeds: Seeds,
    /// The shard of the seeds that this campaign runs.
    pub shard: Shard,
    /// The number of runs per 1,000 that are executed twice.
    pub recheck_per_mille: u32,
    /// The time limit in milliseconds, or `None` to run every seed. It may change on resume.
    pub for_ms: Option<u64>,
    /// The corpus for fully generated scenarios, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub corpus: Option<CorpusSnapshot>,
    /// The names of the coverage marks. Run lines refer to them by index.
    pub probes: Vec<String>,
    /// The length of the scenarios' longest checklist.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) subjects: usize,
    /// Whether the campaign derives runs from earlier ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) is_guided: bool,
    /// Whether a run fails unless a host reports that its test started.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) hosts_report_progress: bool,
    /// The findings that an earlier release stored outside the journal, without their runs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) inherited: Findings,
}

impl Header {
    /// Verifies that the scenarios' programs exist. Otherwise every seed would be recorded as
    /// crashed. Also verifies that their variables are unchanged.
    pub(super) fn check_programs(&self) -> Result<(), Error> {
        let mut scenarios = self.scenarios.iter().flat_map(parse_pinned);
        scenarios.try_for_each(|mut scenario| {
            let (resolved, mask) = scenario.pin_variables()?;
            ProgramSpec::check_all(&resolved.programs)
                .map_err(|error| mask.apply(&error.to_string()).into_owned().into())
        })
    }

    /// Defines a campaign for this build. `recheck` is the number of runs per 1,000 to execute
    /// twice.
    pub fn new(
        scenarios: Vec<CampaignScenario>,
        seeds: Seeds,
        shard: Shard,
        recheck: u32,
    ) -> Header {
        let marks = zabsim_simulator::marks().into_iter();
        let parsed = scenarios.iter().flat_map(parse_scenario);
        let subjects = parsed.map(|it| Checklist::of(&it).gaps().len()).max();
        Header {
            schema: JOURNAL_SCHEMA,
            version: env!("CARGO_PKG_VERSION").to_string(),
            commit: COMMIT.to_string(),
            scenarios,
            seeds,
            shard,
            recheck_per_mille: recheck,
            for_ms: None,
            corpus: None,
            probes: marks.map(|(name, _)| name.to_string()).collect(),
            subjects: subjects.unwrap_or(0),
            is_guided: false,
            hosts_report_progress: false,
            inherited: Findings::default(),
        }
    }

    /// Enumerates the runs of this campaign.
    pub fn items(&self) -> Items {
        Items::new(self.seeds, self.shard, self.scenarios.len())
    }

    /// Hashes the build, the scenario at this index and the corpus. Together with a seed, they
    /// determine a run. Returns `None` if the index is out of range.
    pub fn identity(&self, scenario: usize) -> Option<u64> {
        let subject = self.scenarios.get(scenario)?;
        let mut hashed_text = format!("{}\n{}\n{}", self.commit, subject.name, subject.toml);
        if let Some(corpus) = &self.corpus {
            hashed_text.push_str(&corpus.hash);
        }
        Some(xxh3_64(hashed_text.as_bytes()))
    }

    /// Describes the first difference from `requested` that prevents resuming, or returns `None`.
    pub fn difference(&self, requested: &Header) -> Option<String> {
        let other = |what: &str,
                     stored_value: &dyn std::fmt::Display,
                     requested_value: &dyn std::fmt::Display| {
            Some(format!(
                "its {what} is {stored_value}, not {requested_value}"
            ))
        };
        if self.commit != requested.commit {
            return other("commit", &self.commit, &requested.commit);
        }
        if let Some(difference) = self.scenario_difference(&requested.scenarios) {
            return Some(difference);
        }
        if self.seeds != requested.seeds {
            return other("seed range", &self.seeds, &requested.seeds);
        }
        if self.shard != requested.shard {
            return other("shard", &self.shard, &requested.shard);
        }
        if self.recheck_per_mille != requested.recheck_per_mille {
            let share = |spec: &Header| format!("{} in 1,000", spec.recheck_per_mille);
            return other("recheck rate", &share(self), &share(requested));
        }
        let comparable = Header {
            schema: self.schema,
            is_guided: self.is_guided,
            for_ms: self.for_ms,
            corpus: self.corpus.clone(),
            ..requested.clone()
        };
        (*self != comparable).then(|| "another build of this commit started it".to_string())
    }

    /// Describes how the requested scenarios differ from the stored ones, or returns `None`.
    fn scenario_difference(&self, requested_scenarios: &[CampaignScenario]) -> Option<String> {
        let names = |subjects: &[CampaignScenario]| {
            let names: Vec<&str> = subjects.iter().map(|s| s.name.as_str()).collect();
            names.join(", ")
        };
        let (stored, requested) = (names(&self.scenarios), names(requested_scenarios));
        if stored != requested {
            return Some(format!("it runs {stored}, not {requested}"));
        }
        let pairs = self.scenarios.iter().zip(requested_scenarios);
        let (old, new) = pairs.into_iter().find(|(old, new)| old.toml != new.toml)?;
        let mut lines = old.toml.lines().zip(new.toml.lines()).enumerate();
        let differing = lines.find(|(_, (old, new))| old != new);
        let location = match differing {
            Some((at, (old, new))) => format!("line {} was `{old}` and is now `{new}`", at + 1),
            None => "lines were added or removed at the end".to_string(),
        };
        Some(format!("its scenario {} has changed: {location}", old.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec() -> Header {
        let subject = |name: &str| {
            CampaignScenario::new(
                name.to_string(),
                format!("name = \"{name}\"\nservers = 3\n"),
            )
        };
        let seeds = Seeds { first: 1, last: 9 };
        Header::new(vec![subject("a"), subject("b")], seeds, Shard::WHOLE, 50)
    }

    #[test]
    fn each_difference_is_named() {
        type Change = fn(&mut Header);
        let changes: [(Change, &str); 7] = [
            (|c| c.commit = "f00".to_string(), "its commit is"),
            (|c| drop(c.scenarios.pop()), "it runs a, b, not a"),
            (
                |c| c.scenarios[1].toml = c.scenarios[1].toml.replace('3', "5"),
                "its scenario b has changed: line 2 was `servers = 3` and is now `servers = 5`",
            ),
            (|c| c.seeds.last = 10, "its seed range is 1..9, not 1..10"),
            (
                |c| c.shard = Shard { index: 2, of: 4 },
                "its shard is 1/1, not 2/4",
            ),
            (|c| c.recheck_per_mille = 0, "50 in 1,000, not 0 in 1,000"),
            (|c| drop(c.probes.pop()), "another build"),
        ];
        let longer = Header {
            for_ms: Some(1),
            ..spec()
        };
        assert_eq!(
            spec().difference(&longer),
            None,
            "only the time limit differs"
        );
        for (change, named) in changes {
            let mut other = spec();
            change(&mut other);
            let difference = spec().difference(&other).expect(named);
            assert!(difference.contains(named), "{difference}");
        }
    }
}
