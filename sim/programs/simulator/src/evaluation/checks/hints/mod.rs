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
mod misuse;
mod overload;
mod retried_create;
mod series;
mod usage;
mod watches;

use crate::evaluation::check::{Check, Results, Run, Warning};
use crate::evaluation::index::activity::{Activity, path_shape};
use misuse::Detected;
use std::collections::BTreeSet;
use usage::Usage;
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::{HINTS, Hint, HintLevel, Signal, reference};
use zabsim_types::diagnosis;
use zabsim_types::run::{CheckReport, Class, Finding, Role};

/// Gives at most one warning for each hint and copy of a program. If the run has passed so far, a
/// hint at the level `Error` is a finding instead.
pub(super) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let mut results = Results::default();
    let has_clients = !run.index.clients.is_empty();
    let activity = has_clients.then(|| run.activity()).flatten();
    let Some((activity, inputs)) = activity.zip(run.outcome.inputs.as_ref()) else {
        return results;
    };
    let level = |hint: Hint, host: usize| hint.level(&activity.hosts[host].levels);
    let is_compared = inputs.infers() && !run.outcome.report.faults.is_empty();
    let usages = usage::measure(&activity, inputs);
    let mut raised = Vec::new();
    for &hint in HINTS {
        let Detected { examined, misuses } = detect(hint, run, &activity, &usages);
        (results.entries).push(CheckReport::passed(hint.name(), examined, hint.unit()));
        // After faults, the recovery checks find these more precisely. The level `Error` also
        // requires a restoration within the hint's own deadline.
        let is_inferred = is_compared && Signal::of(hint.name()).is_some();
        let misuses = misuses
            .into_iter()
            .filter(|misuse| match level(hint, misuse.host) {
                HintLevel::Off => false,
                level => level == HintLevel::Error || !is_inferred,
            });
        raised.extend(misuses.map(|misuse| (hint, misuse)));
    }
    raised.sort_by_key(|(_, misuse)| misuse.at);
    let mut seen = BTreeSet::new();
    for (hint, misuse) in raised {
        let host = &activity.hosts[misuse.host];
        let summary = format!("{} {}", misuse.message, reference(hint));
        let is_first = seen.insert((hint, misuse.host));
        if level(hint, misuse.host) == HintLevel::Error && run.has_passed() {
            let found = diagnosis!(Misuse, "{} {summary}", host.name)
                .about_host(&host.name)
                .about_path(misuse.path)
                .with("program", &host.program)
                .with("path", path_shape(misuse.path));
            results.findings.push(Finding {
                role: if is_first { Role::Alone } else { Role::Repeat },
                ..Finding::new(hint.name(), Class::Misuse, misuse.at, found)
            });
        } else if is_first {
            results.warnings.push(Warning {
                check: Some(hint.name().into()),
                ..Warning::new(WarningKind::Hint, misuse.at, &host.name, summary)
            });
        }
    }
    results.suspected_leaks = leaks::suspects(&activity, &usages);
    results
}

fn detect<'a>(
    hint: Hint,
    run: &Run<'_>,
    activity: &Activity<'a>,
    usages: &[Usage<'a>],
) -> Detected<'a> {
    match hint {
        Hint::RetriedCreate => retried_create::detect(activity),
        Hint::DeletedEphemeral => ephemerals::detect_deleted(activity),
        Hint::LostEphemeral => ephemerals::detect_lost(activity),
        Hint::LostWatch => watches::detect_lost(activity),
        Hint::Herd => herd::detect(activity),
        Hint::Leak => leaks::detect(activity, usages),
        Hint::Growth => growth::detect(activity, usages, run.index.frame_bytes_max),
        Hint::Burst => bursts::detect(usages),
        Hint::Overload => overload::detect(usages, &run.index.overloads, activity.end),
        _ => unreachable!("every hint has a detector"),
    }
}
