//! The released form of a journal's header, which lists subjects as the marks `not-exercised-N`.

use crate::findings::Findings;
use crate::header::Header;
use crate::seeds::{Items, Seeds, Shard};
use crate::spec::{CampaignScenario, CorpusSnapshot, parse_scenario};
use serde::{Deserialize, Deserializer, Serialize};
use zabsim_simulator::internal::{NOT_EXERCISED, marks};
use zabsim_types::campaign::CAMPAIGN_SCHEMA;

/// The maximum number of subject marks, whose indices have 16 bits. Any further subjects share the
/// last mark.
pub(super) const SUBJECT_MARKS_MAX: usize = 60_000;

/// The released schema of a campaign that is guided or has programs.
const EXTENDED_SCHEMA: u32 = 4;

/// The first schema whose lines the released types cannot describe without a conversion.
const FIRST_CONVERTED_SCHEMA: u32 = 6;

/// The definition of a campaign, and the header of its journal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
pub struct CampaignSpec {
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
}

impl CampaignSpec {
    /// Defines a campaign for this build. `recheck` is the number of runs per 1,000 to execute
    /// twice.
    pub fn new(
        scenarios: Vec<CampaignScenario>,
        seeds: Seeds,
        shard: Shard,
        recheck: u32,
    ) -> CampaignSpec {
        CampaignSpec::of(Header {
            schema: CAMPAIGN_SCHEMA,
            ..Header::new(scenarios, seeds, shard, recheck)
        })
    }

    /// Enumerates the runs of this campaign.
    pub fn items(&self) -> Items {
        self.to_header().items()
    }

    /// Hashes the build, the scenario at this index and the corpus. Together with a seed, they
    /// determine a run. Returns `None` if the index is out of range.
    pub fn identity(&self, scenario: usize) -> Option<u64> {
        self.to_header().identity(scenario)
    }

    /// Describes the first difference from `requested` that prevents resuming, or returns `None`.
    pub fn difference(&self, requested: &CampaignSpec) -> Option<String> {
        self.to_header().difference(&requested.to_header())
    }

    pub(super) fn of(mut header: Header) -> CampaignSpec {
        let subjects = 0..header.subjects.min(SUBJECT_MARKS_MAX);
        header
            .probes
            .extend(subjects.map(|index| format!("{NOT_EXERCISED}-{index}")));
        if header.schema >= FIRST_CONVERTED_SCHEMA {
            let mut parsed = header.scenarios.iter().flat_map(parse_scenario);
            header.schema = match header.is_guided || parsed.any(|it| !it.programs.is_empty()) {
                true => EXTENDED_SCHEMA,
                false => CAMPAIGN_SCHEMA,
            };
        }
        CampaignSpec {
            schema: header.schema,
            version: header.version,
            commit: header.commit,
            scenarios: header.scenarios,
            seeds: header.seeds,
            shard: header.shard,
            recheck_per_mille: header.recheck_per_mille,
            for_ms: header.for_ms,
            corpus: header.corpus,
            probes: header.probes,
        }
    }

    /// Converts a header whose runs are converted without it. Their subject marks follow this
    /// build's marks, so the header of an older build gets the marks that it lacks.
    pub(super) fn of_single_line(mut header: Header) -> CampaignSpec {
        for (name, _) in marks() {
            if header.subjects > 0 && !header.probes.iter().any(|it| it == name) {
                header.probes.push(name.into());
            }
        }
        CampaignSpec::of(header)
    }

    pub(super) fn to_header(&self) -> Header {
        let spec = self.clone();
        Header {
            schema: spec.schema,
            version: spec.version,
            commit: spec.commit,
            scenarios: spec.scenarios,
            seeds: spec.seeds,
            shard: spec.shard,
            recheck_per_mille: spec.recheck_per_mille,
            for_ms: spec.for_ms,
            corpus: spec.corpus,
            probes: spec.probes,
            subjects: 0,
            is_guided: false,
            hosts_report_progress: false,
            inherited: Findings::default(),
        }
    }
}

impl<'de> Deserialize<'de> for CampaignSpec {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<CampaignSpec, D::Error> {
        Header::deserialize(from).map(CampaignSpec::of_single_line)
    }
}
