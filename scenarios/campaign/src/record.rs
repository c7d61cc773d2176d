//! Everything that a campaign keeps of one run. A record is one line of the journal.

use super::findings::{Findings, is_default};
use super::run_metrics::Metrics;
use super::seeds::hex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use zabsim_driver::{Symptoms, outputs};
use zabsim_simulator::account::CoveredBugs;
use zabsim_simulator::guide::Strategy;
use zabsim_simulator::seed_text;
use zabsim_types::Error;
use zabsim_types::behavior::Behavior;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::circumstances::Circumstances;
use zabsim_types::downtime::Downtime;
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::insights::PropertyStatus;
use zabsim_types::run::{CheckId, RunReport, Verdict};
use zabsim_types::symptom::symptom;

/// The subdirectory with the scenarios of derived runs that failed or had a new warning.
pub(super) const DERIVED: &str = "derived";

/// The verdict of a run that exceeded its wall-clock limit.
pub(super) const HUNG: &str = "hung";

/// The verdict of a run in which a host skipped the test.
pub(super) const SKIPPED: &str = "skipped";

/// Stands for the verdict of a run that has none, because its failure was not confirmed.
pub(super) const SUSPECTED: &str = "suspected";

/// The maximum length of a message in the journal. Only long lists of paths or servers exceed it.
const MESSAGE_CHARS_MAX: usize = 2_000;

/// The journal entry of a finished run.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunRecord {
    /// The index of the scenario in the header.
    pub scenario: usize,
    /// The seed of the run.
    #[serde(with = "hex")]
    pub seed: u64,
    /// The name of the verdict, `hung`, `skipped` or `suspected`.
    pub verdict: String,
    /// The trace hash. Empty if the run hung or aborted its process.
    pub hash: String,
    /// The number of simulator events.
    pub events: u64,
    /// The duration in virtual time, in milliseconds.
    pub virtual_ms: u64,
    /// The duration in wall-clock time, in milliseconds.
    pub wall_ms: u64,
    /// When the run finished, in milliseconds of campaign time. Includes the time before a resume.
    pub at_ms: u64,
    /// Whether the run was executed twice to verify determinism.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rechecked: bool,
    /// The coverage marks reached, as pairs of an index in the header and a count.
    #[serde(rename = "probes", default, skip_serializing_if = "Vec::is_empty")]
    pub marks: Vec<(u16, u64)>,
    /// Throughput and recovery times.
    #[serde(default, skip_serializing_if = "is_default")]
    pub measures: Metrics,
    /// The failure, or `None` if the run passed, was skipped or is only suspected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureRecord>,
    /// The behavior of a confirmed bug that the run seems to have too.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) suspected: Option<String>,
    /// The reason why a host skipped the test, if one did.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) skip: Option<String>,
    /// The entries of the scenario's checklist that the run did not exercise, in ascending order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) missed: Vec<usize>,
    /// The origin of a derived run. `None` if the seed alone determines the run.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) derived: Option<Derived>,
    /// The time in which the ensemble, the claims and the services were unavailable.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) downtime: Downtime,
    /// The result of each property of the programs, by name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) properties: BTreeMap<String, PropertyStatus>,
    /// For each `[[accept]]` entry, by its label: 1 if the run has used it, and otherwise 0.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) accepted: BTreeMap<String, u64>,
    /// The behaviors that the entries with only a circumstance have covered.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) covered_bugs: CoveredBugs,
    /// The hashes of the circumstances of a passing run with programs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) circumstances: BTreeSet<u32>,
    /// The findings that no earlier line of the journal has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) new: Findings,
}

impl RunRecord {
    /// Whether the run has not failed, was not skipped and is not suspected.
    pub(super) fn has_passed(&self) -> bool {
        self.failure.is_none() && self.skip.is_none() && self.suspected.is_none()
    }

    /// Replaces the result, because another execution of the run had a different trace hash.
    pub(super) fn set_diverged(&mut self, message: String) {
        let cause = Cause::new(Code::TraceHashDiffers);
        let fingerprint = Fingerprint::of_cause("determinism", &cause, EnsemblePhase::Unknown);
        (self.verdict, self.suspected) = (Verdict::Diverged.word().into(), None);
        (self.failure, self.skip) = (Some(FailureRecord::new(fingerprint, message)), None);
    }
}

/// The journal's description of a failure.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailureRecord {
    /// The fingerprint ID, which is equal for failures of the same kind.
    pub fingerprint: String,
    /// The name of the check that failed.
    pub check: CheckId,
    /// The code and fields of the violation. Before schema 3, the message without names and
    /// numbers.
    pub shape: String,
    /// The phase of the ensemble at the time of the failure.
    pub phase: String,
    /// The violation message.
    pub message: String,
    /// The property that the failed program checks, if it is a check command.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) property: Option<String>,
    /// Whether the run failed before a program got past its startup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) at_startup: bool,
    /// The messages of the run's other failures, by symptom. Empty if the run has no programs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) others: BTreeMap<String, String>,
    /// The circumstances of the violation. Empty unless it is an application's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) circumstances: Circumstances,
    /// The behavior that led to the violation, without its site. `None` unless it is an application's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) behavior: Option<Behavior>,
    /// The behaviors of the other failures, by symptom.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) other_behaviors: BTreeMap<String, Behavior>,
    /// The circumstance under which an earlier release has listed the run, which has no behavior.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) released_cause: Option<String>,
}

impl FailureRecord {
    pub(super) fn new(fingerprint: Fingerprint, message: String) -> FailureRecord {
        FailureRecord {
            message,
            ..FailureRecord::default()
        }
        .with_fingerprint(fingerprint)
    }

    /// Describes the failure of a run that did not meet its scenario's expectations.
    pub fn of(report: &RunReport) -> FailureRecord {
        let violation = report.violation.as_ref();
        let message = violation.map_or_else(|| report.unmet.join("; "), |it| it.message.clone());
        FailureRecord::new(zabsim_driver::fingerprint_of(report), shortened(&message))
    }

    pub(super) fn with_fingerprint(self, fingerprint: Fingerprint) -> FailureRecord {
        FailureRecord {
            fingerprint: fingerprint.id(),
            phase: fingerprint.phase.word().into(),
            check: fingerprint.check.into(),
            shape: fingerprint.shape,
            ..self
        }
    }

    pub(super) fn symptoms(&self) -> Symptoms<'_> {
        let fingerprint = Fingerprint {
            check: self.check.to_string(),
            shape: self.shape.clone(),
            phase: EnsemblePhase::from_word(&self.phase),
        };
        let behaviors = (self.behavior.as_ref(), &self.other_behaviors);
        Symptoms::new(&fingerprint, &self.fingerprint, &self.others, behaviors)
    }

    /// Returns the circumstance under which an earlier release lists a run without a behavior.
    pub(super) fn circumstance(&self) -> Option<&str> {
        self.released_cause
            .as_deref()
            .or(self.circumstances.decisive())
    }

    /// Returns the symptom by which earlier releases group the run.
    pub(super) fn released_symptom(&self) -> String {
        symptom(&self.check, &self.shape, &self.phase).unwrap_or_default()
    }
}

/// Returns the part of `message` that the journal keeps.
pub(super) fn shortened(message: &str) -> String {
    message.chars().take(MESSAGE_CHARS_MAX).collect()
}

/// Identifies the scenario of a derived run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Derived {
    pub(super) strategy: Strategy,
    /// The hash of the scenario's text, or of the inputs that generate it.
    #[serde(with = "hex")]
    pub(super) id: u64,
}

impl Derived {
    /// Returns the path of the scenario, relative to the campaign's directory.
    pub(super) fn file(self) -> String {
        format!("{DERIVED}/{}.toml", seed_text(self.id))
    }

    /// Writes the scenario into the campaign's directory.
    pub(super) fn write(self, campaign_dir: &Path, toml: &str) -> Result<(), Error> {
        // The write reports a missing directory.
        let _ = std::fs::create_dir(campaign_dir.join(DERIVED));
        outputs::write_if_missing(&campaign_dir.join(self.file()), toml)
    }
}
