//! The released form of a journal's lines. A run lists its missed subjects as coverage marks.

use super::spec::{CampaignSpec, SUBJECT_MARKS_MAX};
use crate::journal::{Entry, Extent, read_stored};
use crate::record::{FailureRecord, RunRecord};
use crate::run_metrics::{Metrics, measure};
use crate::seeds::hex;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_runner::run::Finished;
use zabsim_simulator::internal::marks;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

/// A line of the journal.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Line {
    /// A header, which describes the campaign of the runs that follow it.
    Charter(CampaignSpec),
    /// A finished run.
    Run(RunLine),
}

/// The journal entry of a finished run.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct RunLine {
    /// The index of the scenario in the header.
    pub scenario: usize,
    /// The seed of the run.
    #[serde(with = "hex")]
    pub seed: u64,
    /// The name of the verdict, `hung` or `skipped`.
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
    #[serde(default, skip_serializing_if = "Measures::is_empty")]
    pub measures: Measures,
    /// The failure, or `None` if the run met the scenario's expectations or was skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureLine>,
}

/// The journal's description of a failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct FailureLine {
    /// The fingerprint ID, which is equal for failures of the same kind.
    pub fingerprint: String,
    /// The name of the check that failed.
    pub check: String,
    /// The code and fields of the violation. Before schema 3, the message without names and
    /// numbers.
    pub shape: String,
    /// The phase of the ensemble at the time of the failure.
    pub phase: String,
    /// The violation message.
    pub message: String,
}

/// The metrics of one run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Measures {
    /// The number of operations that received a response.
    pub ops: u64,
    /// The length of each period without a leader, in milliseconds. Excludes a period that lasts
    /// until the end of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub election_ms: Vec<u64>,
    /// For each fault, grouped by kind: the milliseconds until a write issued after the fault was
    /// first acknowledged.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub recovery_ms: BTreeMap<String, Vec<u64>>,
    /// How often each assertion in the programs was hit, by the name of its coverage mark. These
    /// marks are stored by name instead of by index in the journal's header, because the names are
    /// unknown until the programs run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub assertions: BTreeMap<String, u64>,
}

/// Reads a journal and passes each valid line to `take`. An error from `take` ends the read and is
/// reported with the line number.
pub fn read_journal(
    path: &Path,
    mut take: impl FnMut(Line) -> Result<(), String>,
) -> Result<Extent, String> {
    let mut first_subject = 0;
    read_stored(path, |entry| match entry {
        Entry::Header(header) => {
            first_subject = header.probes.len();
            take(Line::Charter(CampaignSpec::of(*header)))
        }
        Entry::Run(run) => take(Line::Run(run_line(*run, first_subject))),
    })
}

/// Describes the failure of a run that did not meet its scenario's expectations.
pub fn failure(report: &RunReport) -> FailureLine {
    failure_line(FailureRecord::of(&report.to_engine()))
}

impl Measures {
    /// Computes the metrics of a finished run.
    pub fn of(finished: &Finished) -> Measures {
        measures(measure(&finished.into()))
    }

    /// Whether nothing was measured, as for a run that hung or aborted.
    pub fn is_empty(&self) -> bool {
        *self == Measures::default()
    }
}

impl<'de> Deserialize<'de> for Line {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Line, D::Error> {
        let entry = Entry::from_json(Deserialize::deserialize(from)?);
        Ok(match entry.map_err(serde::de::Error::custom)? {
            Entry::Header(header) => Line::Charter(CampaignSpec::of_single_line(*header)),
            Entry::Run(run) => Line::Run(run_line(*run, marks().len())),
        })
    }
}

impl<'de> Deserialize<'de> for RunLine {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<RunLine, D::Error> {
        RunRecord::deserialize(from).map(|it| run_line(it, marks().len()))
    }
}

impl<'de> Deserialize<'de> for FailureLine {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<FailureLine, D::Error> {
        FailureRecord::deserialize(from).map(failure_line)
    }
}

/// Converts a run. `first_subject` is the index of the mark `not-exercised-0`.
fn run_line(mut run: RunRecord, first_subject: usize) -> RunLine {
    let mark = |index: usize| (first_subject + index.min(SUBJECT_MARKS_MAX - 1)) as u16;
    run.missed.dedup_by_key(|it| mark(*it));
    run.marks.extend(run.missed.iter().map(|it| (mark(*it), 1)));
    RunLine {
        scenario: run.scenario,
        seed: run.seed,
        verdict: run.verdict,
        hash: run.hash,
        events: run.events,
        virtual_ms: run.virtual_ms,
        wall_ms: run.wall_ms,
        at_ms: run.at_ms,
        rechecked: run.rechecked,
        marks: run.marks,
        measures: measures(run.measures),
        failure: run.failure.map(failure_line),
    }
}

fn failure_line(failure: FailureRecord) -> FailureLine {
    FailureLine {
        fingerprint: failure.fingerprint,
        check: failure.check.into(),
        shape: failure.shape,
        phase: failure.phase,
        message: failure.message,
    }
}

fn measures(metrics: Metrics) -> Measures {
    Measures {
        ops: metrics.ops,
        election_ms: metrics.election_ms,
        recovery_ms: metrics.recovery_ms,
        assertions: metrics.assertions,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::JOURNAL;
    use crate::merge::merge;

    fn lines(dir: &Path) -> Vec<Line> {
        let mut lines = Vec::new();
        let read = read_journal(&dir.join(JOURNAL), |line| {
            lines.push(line);
            Ok(())
        });
        assert_eq!(read.expect("a journal").damaged, [""; 0]);
        lines
    }

    /// Returns the names of the marks of all runs.
    fn reached(lines: &[Line]) -> Vec<&str> {
        let (mut names, mut reached) = (&[][..], Vec::new());
        for line in lines {
            match line {
                Line::Charter(spec) => names = &spec.probes[..],
                Line::Run(run) => {
                    reached.extend(run.marks.iter().map(|it| &*names[usize::from(it.0)]))
                }
            }
        }
        reached
    }

    #[test]
    fn an_upgraded_journal_has_the_same_released_lines() {
        for sample in [
            "4983420/night",
            "0efd9edc/campaign",
            "4fdc47ab/campaign",
            "4fdc47ab/programs",
            "e232a93b/campaign",
            "e232a93b/programs",
            "e232a93b/accepted",
        ] {
            let old = Path::new("../../tests/data").join(format!("released-{sample}"));
            let new = tempfile::tempdir().expect("a temporary directory");
            let expected = lines(&old);
            merge(&[old], Some(new.path())).expect("the merge succeeds");
            assert_eq!(lines(new.path()), expected, "{sample}");

            let text = std::fs::read_to_string(new.path().join(JOURNAL)).expect("a journal");
            assert!(!text.contains("not-exercised-") && !text.contains("\"extras\""));
            let has_missed_subjects = reached(&expected).into_iter().any(crate::is_subject_mark);
            assert_eq!(text.contains("\"missed\""), has_missed_subjects, "{sample}");
            let parsed = text
                .lines()
                .map(|it| serde_json::from_str(it).expect("a line"));
            assert_eq!(
                reached(&Vec::from_iter(parsed)),
                reached(&expected),
                "{sample}"
            );
        }
    }
}
