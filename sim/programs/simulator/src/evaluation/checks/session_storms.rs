//! Finds a program that abandons sessions as fast as it can open them after a fault.
//!
//! Each session costs the ensemble two writes, and stays until it expires. All clients meet the same
//! fault, so such a storm can keep a real ensemble from recovering.

use crate::evaluation::check::{Check, Results, Run};
use crate::spec::levels::is_required;
use std::collections::BTreeMap;
use zabsim_engine::environment::external::ExternalInput;
use zabsim_engine::spec::hints::Hint;
use zabsim_model::TxnKind;
use zabsim_types::HistoryKind;
use zabsim_types::run::{Class, Finding};
use zabsim_types::{Time, diagnosis, grouped};

/// The length of a storm, in microseconds.
const WINDOW_US: u64 = 5_000_000;

/// The smallest number of connections in that time, and of abandoned sessions in the run.
const CONNECTIONS_MIN: usize = 200;

/// The longest use of a session that counts as abandoned, in microseconds.
const USE_US_MAX: u64 = 1_000_000;

pub(super) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (mut results, outcome) = (Results::default(), run.outcome);
    let (Some(log), Some(inputs)) = (&outcome.log, &outcome.inputs) else {
        return results;
    };
    let created = log
        .txns
        .iter()
        .filter(|txn| matches!(txn.what, TxnKind::CreateSession { .. }));
    let applies = run.required.is_strict && run.has_passed() && !outcome.report.faults.is_empty();
    if !applies || created.clone().count() < CONNECTIONS_MIN {
        return results;
    }
    let Some(activity) = run.activity() else {
        return results;
    };
    let faults = run
        .program_events()
        .map(|events| events.faults)
        .unwrap_or_default();
    let first_fault = faults
        .iter()
        .map(|fault| fault.start)
        .min()
        .unwrap_or(inputs.end);
    // The first and the last change of each session's connection.
    let mut spans = BTreeMap::new();
    for event in activity.history {
        if let HistoryKind::Session { .. } = event.kind {
            spans
                .entry(event.session)
                .or_insert((event.time, event.time))
                .1 = event.time;
        }
    }
    // The client of a session without a span did not even wait for the handshake.
    let abandoned = created.filter(|txn| {
        spans.get(&txn.session).is_none_or(|(first, last)| {
            let session = activity.sessions.get(&txn.session);
            last.since(*first) < USE_US_MAX
                && session
                    .is_some_and(|session| !session.is_closed && !session.disconnects.is_empty())
        })
    });
    let abandoned = abandoned.count();
    let mut connections = vec![Vec::<Time>::new(); run.index.hosts.len()];
    for (at, input) in &inputs.inputs {
        if let ExternalInput::Connect(program, _) = input
            && *at >= first_fault
        {
            connections[program.0 as usize - 1].push(*at);
        }
    }
    for (host, times) in run.index.hosts.iter().zip(&connections) {
        let count_from = |(first, at): (usize, &Time)| {
            (
                times.partition_point(|other| *other < at.plus(WINDOW_US)) - first,
                *at,
            )
        };
        let (count, at) = times
            .iter()
            .enumerate()
            .map(count_from)
            .max()
            .unwrap_or_default();
        let mut programs = run.required.programs.iter();
        // Refused connections leave no session, so most of these must have created one.
        if count >= CONNECTIONS_MIN
            && abandoned >= CONNECTIONS_MIN.max(count / 2)
            && programs.any(|program| {
                program.name == host.program
                    && !program.host.has_former_rules
                    && is_required(Hint::Leak.name(), program)
            })
        {
            let found = diagnosis!(
                SessionStorm,
                "{} opened {} connections in {} s, and {} sessions were abandoned\n\
                 hint: wait for the handshake and back off, or set hints = {{ leak = \"off\" }} for {}",
                host.name,
                grouped(count as u64),
                WINDOW_US / 1_000_000,
                grouped(abandoned as u64),
                host.program
            );
            let found = found.with("program", &host.program).about_host(&host.name);
            (results.findings).push(Finding::new(Hint::Leak.name(), Class::Misuse, at, found));
        }
    }
    results
}
