//! Selects the period that the *host view* shows first. The host view is the part of the HTML
//! report that has one row per host. The period extends from the likely cause of the violation to
//! the violation itself, or covers the whole run if the run passed.
//!
//! A heuristic finds the cause by going back in time from the violation, in three steps:
//!
//! 1. To the claims, operations or process that the violation concerns.
//! 2. To the session expiry or lost connection that disrupted the affected host.
//! 3. To the preceding fault.

use super::lanes::{Claim, Host, Period};
use crate::violation::cause;
use serde::Serialize;
use zabsim_types::Time;
use zabsim_types::cause::Cause;
use zabsim_types::facts::facts_of;
use zabsim_types::recording::Recording;
use zabsim_types::run::{RunReport, Verdict};

/// How long after its end a fault or a disruption can still count as a cause, in microseconds.
pub(crate) const AFTERMATH_US: u64 = 10_000_000;

/// The minimum margin on each side of the period, in microseconds.
const MARGIN_MIN_US: u64 = 500_000;

/// The period, claims and hosts that a violation concerns. The host view shows them first.
#[derive(Debug, Serialize)]
pub(crate) struct Focus {
    /// The period that the host view shows first.
    pub(crate) window: Period,
    /// The resource that the violation concerns, if it concerns one.
    pub(crate) object: Option<String>,
    /// The claims on `object` at the violation, each as the indexes of its host and of the claim.
    pub(crate) claims: Vec<(usize, usize)>,
    /// The claims that best explain the violation: `claims` or, if no host holds `object`, the last
    /// claim on it.
    #[serde(skip)]
    pub(crate) leads: Vec<(usize, usize)>,
    /// The period in which all of `claims` were held. `None` if there are fewer than two, or if the
    /// end of one is unknown.
    pub(crate) overlap: Option<Period>,
    /// The indexes of the hosts that the violation concerns.
    pub(crate) hosts: Vec<usize>,
}

impl Focus {
    pub(crate) fn of(report: &RunReport, recording: &Recording, hosts: &[Host]) -> Focus {
        let mut focus = Focus {
            window: Period {
                since: Time::ZERO,
                until: recording.end,
            },
            object: None,
            claims: Vec::new(),
            leads: Vec::new(),
            overlap: None,
            hosts: Vec::new(),
        };
        let Some(violation) = &report.violation else {
            return focus;
        };
        // The violation's time is rounded down to a millisecond.
        let from = Time::from_ms(violation.at_ms).min(recording.end);
        let at = from.plus(999).min(recording.end);
        let cause = cause(report);
        focus.object = cause.fields.get("claim").cloned();
        let mut start = first_observation(&cause, recording).map_or(at, |first| first.min(at));

        if let Some(object) = &focus.object {
            let claim = |&(host, claim): &(usize, usize)| &hosts[host].claims[claim];
            focus.claims = held_claims(hosts, object, from, at);
            focus.overlap = overlap(&focus.claims.iter().map(claim).collect::<Vec<_>>());
            focus.leads = match focus.claims.is_empty() {
                true => Vec::from_iter(last_claim(hosts, object, at)),
                false => focus.claims.clone(),
            };
            for lead in &focus.leads {
                let Claim { since, until, .. } = *claim(lead);
                let disruption = last_disruption(&hosts[lead.0], since, until.min(at));
                start = start.min(disruption.unwrap_or(since));
                focus.hosts.push(lead.0);
            }
        }
        let process = cause.process.as_ref();
        if let Some(host) = hosts.iter().position(|host| Some(&host.name) == process) {
            let since = Time(at.0.saturating_sub(AFTERMATH_US));
            start = start.min(last_disruption(&hosts[host], since, at).unwrap_or(at));
            focus.hosts.push(host);
        }

        // The checks of liveness and of final states notice the damage much later.
        if focus.hosts.is_empty() {
            // The facts also cover the run's other violations.
            let own = Some(cause.presentation().hosts).filter(|it| !it.is_empty());
            let named = own.unwrap_or_else(|| facts_of(&cause).hosts.clone());
            focus
                .hosts
                .extend((0..hosts.len()).filter(|it| named.contains(&hosts[*it].name)));
            let disruptions = focus
                .hosts
                .iter()
                .filter_map(|it| last_disruption(&hosts[*it], Time::ZERO, at));
            start = disruptions.fold(start, Time::min);
        }

        // A stuck run times out long after its cause, so any earlier fault qualifies.
        let is_unexplained_wait = report.verdict == Verdict::Stuck && start == at;
        let fault = recording.faults.iter().rev().find(|fault| {
            fault.since <= start
                && (is_unexplained_wait || start.since(fault.until) <= AFTERMATH_US)
        });
        let start = match fault {
            Some(fault) => fault.since,
            // No earlier event or fault was found, so the cause can be anywhere before the
            // violation.
            None if start == at => Time::ZERO,
            None => start,
        };
        // Extend the window toward the end of the overlap, but keep at least half of the window
        // before the violation.
        let end_max = at.plus(at.since(start));
        let end = (focus.overlap).map_or(at, |overlap| overlap.until.clamp(at, end_max));
        let margin_us = (end.since(start) / 10).max(MARGIN_MIN_US);
        focus.window = Period {
            since: Time(start.0.saturating_sub(margin_us)),
            until: end.plus(margin_us).min(recording.end),
        };
        focus
    }
}

/// Returns the time of the first operation or observation that the violation cites.
fn first_observation(cause: &Cause, recording: &Recording) -> Option<Time> {
    let operations = cause.presentation().operations.into_iter();
    let conflicts = operations.filter(|operation| operation.conflicts);
    let evidence = recording.evidence.iter().map(|evidence| evidence.at);
    conflicts
        .map(|operation| operation.from)
        .chain(evidence)
        .min()
}

/// Returns each claim on `object`, with the indexes of its host and of the claim.
fn claims_on<'a>(
    hosts: &'a [Host],
    object: &'a str,
) -> impl Iterator<Item = ((usize, usize), &'a Claim)> {
    let all = hosts.iter().enumerate().flat_map(|(host, lane)| {
        let claims = lane.claims.iter().enumerate();
        claims.map(move |(index, claim)| ((host, index), claim))
    });
    all.filter(move |(_, claim)| claim.object == object)
}

/// Returns the claims on `object` that were held at some time from `from` to `to`.
fn held_claims(hosts: &[Host], object: &str, from: Time, to: Time) -> Vec<(usize, usize)> {
    let claims = claims_on(hosts, object);
    let mut held: Vec<_> = claims
        .filter(|(_, claim)| claim.since <= to && claim.until >= from)
        .collect();
    // An unreleased lease may have expired. A conflict needs two claims, so keep such a lease only
    // if exactly two claims remain.
    if held.len() != 2 {
        held.retain(|(_, claim)| !claim.is_open_lease);
    }
    held.into_iter().map(|(indexes, _)| indexes).collect()
}

/// Returns the last claim on `object` that began by the time `at`.
fn last_claim(hosts: &[Host], object: &str, at: Time) -> Option<(usize, usize)> {
    let earlier = claims_on(hosts, object).filter(|(_, claim)| claim.since <= at);
    let (indexes, _) = earlier.max_by_key(|(_, claim)| claim.since)?;
    Some(indexes)
}

/// Returns the period in which all `claims` were held. Returns `None` if there are fewer than two,
/// or if the end of one is unknown.
fn overlap(claims: &[&Claim]) -> Option<Period> {
    let since = claims.iter().map(|claim| claim.since).max()?;
    let until = claims.iter().map(|claim| claim.until).min()?;
    let is_known = claims.iter().all(|claim| !claim.is_open_lease);
    (claims.len() > 1 && is_known && since <= until).then_some(Period { since, until })
}

/// Returns the start of the last disruption of `host` between `from` and `to`. A session's expiry
/// takes precedence over a lost connection. The disruption starts with the loss of the session's
/// connection or with the cut that caused that loss, which can be before `from`.
fn last_disruption(host: &Host, from: Time, to: Time) -> Option<Time> {
    let is_between = |at: &Time| from <= *at && *at < to;
    let expiries = host.sessions.iter().filter_map(|session| {
        let expired = session.expired.filter(is_between)?;
        let lost = session.connections.last()?.until;
        Some((expired, lost.min(expired)))
    });
    let connections = host.sessions.iter().flat_map(|item| &item.connections);
    let losses = connections.map(|open| open.until).filter(is_between);
    let lost = (expiries.max().map(|(_, lost)| lost)).or_else(|| losses.max())?;
    let mut cuts = host.cuts.iter();
    let cut = cuts.find(|cut| cut.since <= lost && lost <= cut.until);
    Some(cut.map_or(lost, |cut| cut.since))
}
