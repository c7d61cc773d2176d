//! Selects the faults that reached the programs that a violation concerns.

use super::run::{Run, program_lane};
use super::subjects::Subject;
use crate::hosts::focus::AFTERMATH_US;
use std::collections::BTreeSet;
use zabsim_types::recording::{FaultSpan, Lane, Liveness};
use zabsim_types::{Time, first_part};

/// The time after a server's fault in which a lost connection is attributed to it, in microseconds.
const FAILOVER_US: u64 = 1_000_000;

/// The kind of a fault that ends another one.
const END: &str = "end";

/// Returns the faults before the violation that reached any of `subjects`, with their other parts
/// and the faults that ended them. Omits those that began long after a lost item's last change, or
/// ended long before its submission.
pub(super) fn relevant(run: &Run<'_>, subjects: &[Subject<'_>]) -> Vec<FaultSpan> {
    let end = run
        .last_change
        .map_or(run.at, |at| at.plus(AFTERMATH_US).min(run.at));
    let earlier = run
        .recording
        .faults
        .iter()
        .filter(|fault| fault.since <= end);
    let spans = earlier.map(|fault| FaultSpan {
        until: end_of_effect(run, fault),
        ..fault.clone()
    });
    let is_in_time =
        |fault: &FaultSpan| run.cause.submission() <= Some(fault.until.plus(AFTERMATH_US));
    let mut spans = Vec::from_iter(spans.filter(is_in_time));
    let has_reached = |fault: &&FaultSpan| {
        fault.kind != END && subjects.iter().any(|subject| reached(run, fault, subject))
    };
    let wanted = Vec::from_iter(spans.iter().filter(has_reached).cloned());
    let labels = BTreeSet::from_iter(wanted.iter().map(|fault| first_part(&fault.label)));
    let ends = BTreeSet::from_iter(wanted.iter().map(|fault| fault.until));
    spans.retain(|fault| {
        labels.contains(first_part(&fault.label))
            || fault.kind == END && ends.contains(&fault.since)
    });
    spans
}

/// Returns when a fault ended. A crash lasts until its servers have restarted.
fn end_of_effect(run: &Run<'_>, fault: &FaultSpan) -> Time {
    let servers = fault
        .lanes
        .iter()
        .filter(|it| matches!(it, Lane::Server(_)));
    let restarts = servers.filter_map(|lane| {
        let lives = run.recording.lives.iter();
        let mut changes = lives.filter(|it| it.lane == *lane && it.at >= fault.since);
        changes
            .next()
            .filter(|it| (it.at, it.state) == (fault.since, Liveness::Down))?;
        Some(changes.next().map_or(run.at.plus(FAILOVER_US), |it| it.at))
    });
    restarts.fold(fault.until, Time::max)
}

/// Whether `fault` reached the subject. A server's fault spares only the clients that stay
/// connected to another server throughout.
fn reached(run: &Run<'_>, fault: &FaultSpan, subject: &Subject<'_>) -> bool {
    // A partition between another program and the servers does not affect the subject.
    let is_among_servers = fault.lanes.iter().all(|it| matches!(it, Lane::Server(_)));
    let sessions = &run.hosts[subject.host].sessions;
    let end_ms = fault.until.plus(FAILOVER_US).min(run.at).as_ms();
    let is_spared = sessions.iter().flat_map(|it| &it.connections).any(|open| {
        open.since <= fault.since
            && end_ms <= open.until.as_ms()
            && !fault.lanes.contains(&Lane::Server(open.server))
    });
    run.targets(fault, program_lane(subject.host))
        || is_among_servers && !sessions.is_empty() && !is_spared
}
