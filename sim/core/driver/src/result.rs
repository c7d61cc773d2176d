//! Decides whether one run passed, failed or was skipped.

use crate::host_lines::{self, HostOutput, Process, Remarks, SKIP_STATUS, Skip};
use crate::symptoms::{Symptoms, fingerprint_of, other_failures, unmet};
use std::collections::BTreeMap;
use zabsim_engine::account::{Account, Warning};
use zabsim_engine::environment::external::{ProgramEnd, RecordedInputs};
use zabsim_types::behavior::Behavior;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::run::{RunReport, Verdict};

/// Everything that one run contributes to its set.
#[derive(Clone, Default, Debug)]
pub struct RunResult {
    /// The seed of the run.
    pub seed: u64,
    /// Whether the run passed.
    pub outcome: Outcome,
    /// The warnings, which a set reports once each.
    pub warnings: Vec<Warning>,
    /// The parts of the test that the run exercised and missed.
    pub account: Account,
    /// Whether the run continued from a checkpoint.
    pub has_used_checkpoint: bool,
    /// The reason why the run could not take a checkpoint, if it tried in vain.
    pub checkpoint_refusal: Option<String>,
    /// The reports of the hosts that count only for the set.
    pub remarks: Remarks,
}

/// The meaning of a run for its test.
#[derive(Clone, Default, Debug)]
pub enum Outcome {
    /// The run met its expectations.
    #[default]
    Passed,
    /// A host skipped the test, and nothing else went wrong.
    Skipped(Skip),
    /// The run fails the test.
    Failed(Failure),
    /// This problem of the real machine left the run without a verdict.
    Disturbed(String),
}

/// The way in which a run failed.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The kind of failure.
    pub reason: Reason,
    /// Equal for runs that fail in the same way.
    pub fingerprint: Fingerprint,
    /// The failed check and its message.
    pub summary: String,
    /// The messages of the run's other failures, by symptom.
    pub others: BTreeMap<String, String>,
    /// The behavior that led to the failure, if it is an application's.
    pub behavior: Option<Box<Behavior>>,
    /// The behaviors of the other failures, by symptom.
    pub other_behaviors: BTreeMap<String, Behavior>,
    /// Each traceback, or else the last output of the first process that failed.
    pub hosts: Vec<HostOutput>,
}

impl Failure {
    /// Returns the symptoms, by which runs are grouped.
    pub fn symptoms(&self) -> Symptoms<'_> {
        let behaviors = (self.behavior.as_deref(), &self.other_behaviors);
        Symptoms::new(
            &self.fingerprint,
            &self.fingerprint.id(),
            &self.others,
            behaviors,
        )
    }
}

/// The kinds of [`Failure`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// The run's report has a violation or an unmet expectation.
    Violation,
    /// A host reported a failed test, but no check failed.
    HostFailed,
    /// A host exited with code 0 before its test had finished.
    ExitedEarly,
    /// No host began its test.
    NeverStarted,
    /// The run had another result when it was executed again.
    NotReproduced,
}

impl Reason {
    /// Returns the stable name in events and fingerprints.
    pub fn code(self) -> Code {
        match self {
            Reason::Violation => Code::Violation,
            Reason::HostFailed => Code::HostFailed,
            Reason::ExitedEarly => Code::ExitedEarly,
            Reason::NeverStarted => Code::NeverStarted,
            Reason::NotReproduced => Code::NotReproduced,
        }
    }
}

impl RunResult {
    /// Evaluates a run. The caller adds the `warnings` and the `account`, which depend on its kind
    /// of test. If `hosts_report_progress` is set, some host must report that its test started.
    ///
    /// The report's `as_expected` decides, so a test without expectations must set it from the
    /// final verdict.
    pub fn of(
        seed: u64,
        report: &RunReport,
        inputs: Option<&RecordedInputs>,
        hosts_report_progress: bool,
    ) -> RunResult {
        let (processes, remarks) = host_lines::read(inputs.map_or(&[], |it| &it.inputs));
        RunResult {
            seed,
            outcome: decide(report, &processes, hosts_report_progress),
            account: Account::of_run(report, None, Vec::new()),
            remarks,
            ..RunResult::default()
        }
    }

    /// Returns the failure, if the run failed.
    pub fn failure(&self) -> Option<&Failure> {
        match &self.outcome {
            Outcome::Failed(failure) => Some(failure),
            _ => None,
        }
    }
}

fn decide(report: &RunReport, processes: &[Process<'_>], expects_progress: bool) -> Outcome {
    if let Some(problem) = report.machine_problem() {
        return Outcome::Disturbed(problem.into());
    }
    // A scenario that expects a failure also expects the hosts' reports of it.
    if report.as_expected() && report.verdict != Verdict::Pass {
        return Outcome::Passed;
    }
    let tracebacks = Vec::from_iter(processes.iter().filter(|it| it.traceback.is_some()));
    let skip = processes.iter().find_map(|it| it.skip.as_ref());
    let skip = skip.filter(|_| tracebacks.is_empty() && has_failed_only_by_skips(report));
    let has_violation = !report.as_expected() && skip.is_none();
    let mut others = processes.iter().filter(|it| it.skip.is_none());
    let culprit = others.find(|it| match it.end {
        _ if it.has_failed => true,
        Some(ProgramEnd::Exited(0)) => (expects_progress || it.has_started) && !it.has_returned,
        Some(_) => !report.as_expected(),
        None => false,
    });
    let (reason, summary) = match culprit {
        _ if has_violation => (Reason::Violation, describe(report)),
        _ if expects_progress && !processes.iter().any(|it| it.has_started) => {
            (Reason::NeverStarted, "no host reached the test".into())
        }
        Some(it) if !it.has_failed && it.end == Some(&ProgramEnd::Exited(0)) => (
            Reason::ExitedEarly,
            format!("{} exited before its function returned", it.host),
        ),
        Some(it) => (
            Reason::HostFailed,
            format!("the test failed on {}", it.host),
        ),
        None => return skip.cloned().map_or(Outcome::Passed, Outcome::Skipped),
    };
    let quoted = match tracebacks.is_empty() {
        true => Vec::from_iter(culprit),
        false => tracebacks,
    };
    Outcome::Failed(Failure {
        reason,
        fingerprint: match report.as_expected() {
            true => unmet(reason.code()),
            false => fingerprint_of(report),
        },
        summary,
        others: other_failures(report),
        behavior: report
            .behavior
            .clone()
            .filter(|_| !report.as_expected())
            .map(Box::new),
        other_behaviors: report.other_behaviors.clone(),
        hosts: quoted.into_iter().map(Process::quote).collect(),
    })
}

/// Whether the run has no violation other than the exit of a host that skipped the test.
fn has_failed_only_by_skips(report: &RunReport) -> bool {
    let is_skip = |it: &Cause| it.fields.get("status").is_some_and(|it| it == SKIP_STATUS);
    matches!(report.verdict, Verdict::Pass | Verdict::Crashed)
        && (report.checks.iter()).all(|it| it.ok || it.cause.as_ref().is_some_and(is_skip))
}

fn describe(report: &RunReport) -> String {
    match &report.violation {
        Some(violation) => format!("{}: {}", violation.check, violation.message),
        None => format!("{}: {}", report.verdict.word(), report.unmet.join("; ")),
    }
}
