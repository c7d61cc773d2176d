//! The released lookup tables of a journal's header.

use super::journal::RunLine;
use super::spec::CampaignSpec;
use crate::header_index::HeaderIndex as Tables;
use crate::record::{Derived, FailureRecord, RunRecord};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::Arc;

/// Resolves the scenario and mark indices in run lines against one journal header.
#[derive(Clone, Debug)]
pub struct HeaderIndex {
    /// The names of the scenarios.
    pub scenarios: Vec<String>,
    /// The names of the marks.
    pub marks: Vec<Arc<str>>,
    /// The commit of the build that executed the runs.
    pub commit: String,
    tables: Tables,
}

/// The origin of a run, as in the `extras` of schema 4. The default is that of a plain run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Extras {
    derived: Option<Derived>,
}

impl HeaderIndex {
    /// Builds the lookup tables for a header.
    pub fn of(spec: &CampaignSpec) -> HeaderIndex {
        let tables = Tables::of(&spec.to_header());
        HeaderIndex {
            scenarios: tables.scenarios.clone(),
            marks: tables.marks.clone(),
            commit: tables.commit.clone(),
            tables,
        }
    }

    /// Like [`Self::reproduce`], for a run that may be derived. Returns `None` for a derived run
    /// that passed, because the campaign does not keep its scenario.
    #[doc(hidden)]
    pub fn command(&self, line: &RunLine, extras: &Extras, campaign_dir: &Path) -> Option<String> {
        let record = RunRecord {
            scenario: line.scenario,
            seed: line.seed,
            failure: line.failure.as_ref().map(|_| FailureRecord::default()),
            derived: extras.derived,
            ..RunRecord::default()
        };
        // The caller may have renamed a scenario.
        let mut tables = self.tables.clone();
        tables.scenarios.clone_from(&self.scenarios);
        tables.command(&record, campaign_dir)
    }

    /// Returns the command that reproduces a run of the campaign in `campaign_dir`, or `None` if
    /// the header lacks its scenario.
    pub fn reproduce(&self, line: &RunLine, campaign_dir: &Path) -> Option<String> {
        self.command(line, &Extras::default(), campaign_dir)
    }
}
