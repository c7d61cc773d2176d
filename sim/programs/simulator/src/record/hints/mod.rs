//! Detects well-known misuse of ZooKeeper in the requests of unmodified programs. Each kind of
//! misuse is a *hint*, and has its own detector.
//!
//! Hints are computed after the run from its history and committed log, so they cannot affect the
//! run. Requests do not reveal a program's intent. A detector therefore reports nothing if a common
//! correct recipe would produce the same requests.

mod bursts;
mod ephemerals;
mod growth;
mod herd;
mod leaks;
mod overload;
mod retried_create;
mod series;
mod usage;
mod watches;

use crate::record::activity::{Activity, Findings, path_shape};
use crate::record::circumstances::RunCircumstances;
use std::collections::BTreeSet;
use usage::Usage;
use zabsim_engine::internal::environment::external::RecordedInputs;
use zabsim_engine::internal::spec::reference;
use zabsim_engine::internal::spec::{HINTS, Hint, HintLevel, Signal, SuspectedLeak};
use zabsim_model::{CommittedLog, InitialTree};
use zabsim_types::internal::run::{CheckReport, RunReport, TimelineEntry, Topic, Verdict};
use zabsim_types::recording::ProgramLane;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, Time, diagnosis};

/// The limits of the servers.
#[derive(Clone, Copy)]
pub(crate) struct Capacity<'a> {
    pub(crate) frame_bytes_max: usize,
    /// The periods in which an overload was the only active fault, up to its end.
    pub(crate) overloads: &'a [(Time, Time)],
}

/// Adds a check for each hint to `report`, and at most one warning for each hint and copy of a
/// program. If the run has passed so far, the earliest hint at the level `Error` fails it. `lanes`
/// lists the copies of the programs, each with its clients. `tree` precedes `log`. Returns the
/// leaks that only a run with more reconnections can confirm.
pub(crate) fn add_to_report(
    report: &mut RunReport,
    history: &[HistoryEvent],
    (tree, log): (Option<&InitialTree>, &CommittedLog),
    inputs: &RecordedInputs,
    (lanes, circumstances): (&[ProgramLane], &RunCircumstances),
    capacity: Capacity<'_>,
) -> BTreeSet<SuspectedLeak> {
    if lanes.iter().all(|lane| lane.clients.is_empty()) {
        return BTreeSet::new();
    }
    let activity = Activity::new(history, (tree, log), (&inputs.inputs, inputs.end), lanes);
    let usages = usage::measure(&activity, inputs);
    let mut raised = Vec::new();
    for &hint in HINTS {
        let mut findings = detect(hint, &activity, &usages, capacity);
        // After faults, the recovery checks find these more precisely. The level `Error` also
        // requires a restoration within the hint's own deadline.
        if activity.infers && !report.faults.is_empty() && Signal::of(hint.name()).is_some() {
            let is_strict = |host: usize| activity.hosts[host].level(hint) == HintLevel::Error;
            findings.misuses.retain(|it| is_strict(it.host));
        }
        report.checks.push(CheckReport {
            name: hint.name().into(),
            ok: true,
            examined: findings.examined,
            detail: hint.unit().into(),
            cause: None,
        });
        raised.extend(findings.misuses.into_iter().map(|misuse| (hint, misuse)));
    }
    raised.sort_by_key(|(_, misuse)| misuse.at);
    let mut reported = BTreeSet::new();

    for (hint, misuse) in raised {
        let (host, name) = (&activity.hosts[misuse.host], hint.name());
        if host.level(hint) == HintLevel::Off || reported.contains(&(hint, misuse.host)) {
            continue;
        }
        let summary = format!("{} {}", misuse.message, reference(hint));
        let message = format!("{} {summary}", host.name);
        if host.level(hint) == HintLevel::Error && report.verdict == Verdict::Pass {
            let found = diagnosis!("misuse", "{message}")
                .about_host(&host.name)
                .about_path(misuse.path)
                .with("program", &host.program)
                .with("path", path_shape(misuse.path));
            if !circumstances.accept(report, name, misuse.at, &found) {
                report.record_violation_with(name, misuse.at, found, Verdict::Fail);
                report.as_expected = false;
                reported.insert((hint, misuse.host));
            }
            continue;
        }
        reported.insert((hint, misuse.host));
        let check = report
            .checks
            .iter_mut()
            .find(|check| check.name == name && check.ok);
        if let Some(check) = check.filter(|check| !report.noteworthy_checks.contains(&check.name)) {
            check.detail = message;
            report.noteworthy_checks.push(name.into());
        }
        let event = TimelineEvent::Warning { summary };
        let entry = TimelineEntry::new(misuse.at, host.name.clone(), Topic::Process, &event);
        let index = report.timeline.partition_point(|line| line.at <= misuse.at);
        report.timeline.insert(index, entry);
    }
    leaks::suspects(&activity, &usages)
}

fn detect<'a>(
    hint: Hint,
    activity: &Activity<'a>,
    usages: &[Usage<'a>],
    capacity: Capacity<'_>,
) -> Findings<'a> {
    match hint {
        Hint::RetriedCreate => retried_create::detect(activity),
        Hint::DeletedEphemeral => ephemerals::detect_deleted(activity),
        Hint::LostEphemeral => ephemerals::detect_lost(activity),
        Hint::LostWatch => watches::detect_lost(activity),
        Hint::Herd => herd::detect(activity),
        Hint::Leak => leaks::detect(activity, usages),
        Hint::Growth => growth::detect(activity, usages, capacity.frame_bytes_max),
        Hint::Burst => bursts::detect(usages),
        Hint::Overload => overload::detect(usages, capacity.overloads, activity.end),
        _ => unreachable!("every hint has a detector"),
    }
}
