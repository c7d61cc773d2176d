//! Finds the circumstances of an application's violation, and accepts it if the scenario says so.
//!
//! The result depends only on the run. A campaign then compares the circumstances of many runs, to
//! tell the causes of a failure apart (see `causes.rs` in `zabsim-driver`).

mod decisive;
mod events;

pub(crate) use events::RecordedRun;

use crate::record::activity::path_shape;
use events::{Event, Events, Kind};
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use zabsim_engine::internal::run::RunOutcome;
use zabsim_types::cause::{Cause, Diagnosis};
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::internal::circumstances::{
    ANY_FAULT, Circumstances, NO_FAULT, circumstance_hash,
};
use zabsim_types::internal::facts::facts_of;
use zabsim_types::internal::run::{RunReport, Violation};
use zabsim_types::{HistoryEvent, HistoryKind, Time};

/// The codes of the violations that begin as soon as a second holder appears.
const CONFLICTS: [&str; 4] = [
    "overlapping-claims",
    "too-many-holders",
    "shared-and-exclusive",
    "token-not-increasing",
];

/// The time before a conflict of holders in which an event is one of its circumstances, in
/// microseconds. A pause or a disconnection counts until its end.
const CONFLICT_LOOKBACK_US: u64 = 3_000_000;

/// The same for a failure that a program reports itself, usually after a timeout.
const REPORT_LOOKBACK_US: u64 = 30_000_000;

/// The time that a writer may take to print an acknowledgment that a server has sent before a
/// fault, in microseconds.
const ACKNOWLEDGMENT_US: u64 = 2_000_000;

/// The additional distance from a failure's onset at which a fault is less suspect than the nearest
/// one, in microseconds.
const NEARBY_US: u64 = 2_000_000;

/// The maximum number of circumstances of a violation.
const TEXTS_MAX: usize = 64;

/// The maximum number of circumstances of a whole run.
const HASHES_MAX: usize = 1_024;

/// The faults, requests and output of the programs in a run. Empty for a run without programs.
#[derive(Clone, Debug, Default)]
pub struct RunCircumstances {
    events: Events,
    /// The claims in the run's history.
    claims: Vec<HistoryEvent>,
}

impl RunCircumstances {
    /// Returns the circumstances that a run has stored in its outcome.
    pub fn of_outcome(outcome: &RunOutcome) -> Arc<RunCircumstances> {
        let stored = outcome.evaluation.clone();
        stored
            .and_then(|stored| stored.downcast().ok())
            .unwrap_or_default()
    }

    pub(crate) fn of(run: &RecordedRun<'_>) -> RunCircumstances {
        if run.lanes.is_empty() {
            return RunCircumstances::default();
        }
        let is_claim = |it: &&HistoryEvent| matches!(it.kind, HistoryKind::Claim(_));
        RunCircumstances {
            events: Events::of(run),
            claims: run.history.iter().filter(is_claim).cloned().collect(),
        }
    }

    /// Returns the hashes of everything that happened in the run.
    pub fn hashes(&self) -> BTreeSet<u32> {
        let all = self.events.all.iter();
        let texts = BTreeSet::from_iter(all.map(|((_, text), it)| (it.kind, text)));
        let texts = texts.into_iter().take(HASHES_MAX);
        texts.map(|(_, text)| circumstance_hash(text)).collect()
    }

    /// Sets the circumstances of the report's violation. Call this after the last check.
    pub fn add_to_report(&self, report: &mut RunReport) {
        if let Some((violation, cause)) = report.violation.as_ref().zip(report.cause()) {
            let at = Time::from_ms(violation.at_ms);
            report.circumstances = self.of_violation(&violation.check, at, &cause);
        }
    }

    /// Whether one of the report's `[[accept]]` entries covers this violation of `check`. If so, it
    /// is counted there.
    pub fn accept(&self, report: &mut RunReport, check: &str, at: Time, found: &Diagnosis) -> bool {
        let circumstances = LazyCell::new(|| self.of_violation(check, at, &found.cause));
        let entry = report.accepted.iter().position(|it| {
            it.entry.describes(check, &found.cause)
                && it.entry.applies_in(&circumstances)
                && self.explains_loss(&it.entry.explained_by, &found.cause)
        });
        if let Some(entry) = entry {
            let has_ended = check == "program" && found.cause.code != "restarted";
            let ended = found.cause.fields.get("program").filter(|_| has_ended);
            report.accepted[entry].ended.extend(ended.cloned());
            report.accepted[entry].add(Violation {
                check: check.into(),
                at_ms: at.as_ms(),
                message: found.message.clone(),
            });
        }
        entry.is_some()
    }

    /// Whether one of `texts` occurred after the submission of the item that `cause` reports as
    /// lost. Without `texts`, any violation is explained.
    fn explains_loss(&self, texts: &[String], cause: &Cause) -> bool {
        let follows = |period: &(Time, Time)| follows_submission(period.1, cause) == Some(true);
        let mut events = self.events.all.iter();
        texts.is_empty()
            || texts.iter().any(|it| it == ANY_FAULT)
            || events.any(|((_, text), it)| texts.contains(text) && it.periods.iter().any(follows))
    }

    /// Returns the circumstances of a violation of `check` at the time `at`.
    pub(crate) fn of_violation(&self, check: &str, at: Time, cause: &Cause) -> Circumstances {
        if self.events.hosts.is_empty() || !is_applications(check, cause) {
            return Circumstances::default();
        }
        // A report keeps only the millisecond.
        let at = Time::from_ms(at.as_ms()).plus(999);
        let is_conflict = CONFLICTS.contains(&&*cause.code);
        let decisive = match is_conflict {
            true => decisive::late_release(&self.events, &self.claims, (at, cause)),
            false => decisive::hidden_exception(&self.events, (at, cause)),
        };
        if let Some(decisive) = decisive {
            return decisive;
        }
        let is_reported = ["forbidden-line", "processed-twice"].contains(&&*cause.code)
            || ["assertions", "sanitizers"].contains(&check)
            || cause.fields.contains_key("error");
        let lookback_us = match (is_conflict, is_reported) {
            (true, _) => Some(CONFLICT_LOOKBACK_US),
            (_, true) => Some(REPORT_LOOKBACK_US),
            _ => None,
        };
        let mut ranked = self.ranked(check, at, cause, lookback_us);
        // The program may only have noticed earlier damage, as a check command or a crash loop does.
        if !ranked
            .iter()
            .any(|it| it.0 < Kind::Fault && it.0 != Kind::Restart)
        {
            let mut earlier = self.ranked(check, at, cause, None);
            earlier.retain(|it| it.0 <= Kind::Fault);
            ranked.splice(..0, earlier);
        }
        let first = (self.first_fault().is_none_or(|it| it > at)).then_some(NO_FAULT);
        let mut seen = BTreeSet::new();
        let texts = first.into_iter().chain(ranked.iter().map(|it| it.1));
        let texts = texts.filter(|it| seen.insert(*it)).take(TEXTS_MAX);
        Circumstances {
            texts: texts.map(String::from).collect(),
            ..Circumstances::default()
        }
    }

    fn first_fault(&self) -> Option<Time> {
        let faults = self.events.all.values().filter(|it| it.kind == Kind::Fault);
        faults.map(|it| it.periods[0].0).min()
    }

    /// Returns the last time up to `at` at which a host restarted or lost its session.
    fn last_renewal(&self, host: usize, at: Time) -> Option<Time> {
        let renewals = self.events.all.iter().filter(|((own, _), it)| {
            *own == Some(host) && matches!(it.kind, Kind::Restart | Kind::Expiry)
        });
        let times = renewals.flat_map(|it| &it.1.periods).map(|it| it.0);
        times.filter(|it| *it <= at).max()
    }

    /// Whether `text` reports a missing node, which the host has created since `last`.
    fn is_repaired(&self, host: usize, text: &str, last: Time) -> bool {
        let request = text.split_once(" got NoNode for ");
        let created = request.and_then(|(program, it)| {
            Some(format!("{program} sent create {}", it.split_once(' ')?.1))
        });
        let event = created.and_then(|it| self.events.all.get(&(Some(host), it)));
        event.is_some_and(|it| it.periods.iter().any(|it| it.0 >= last))
    }

    /// Returns the events up to `at`, the most telling first. With `lookback_us`, returns only the
    /// recent ones of the hosts that the violation names.
    fn ranked(
        &self,
        check: &str,
        at: Time,
        cause: &Cause,
        lookback_us: Option<u64>,
    ) -> Vec<(Kind, &str)> {
        // The facts also cover the run's other violations, which an entry must not depend on.
        let own = cause.presentation();
        let program = (cause.fields.get("program").map(|it| &**it)).or(check.split(':').nth(1));
        let holders =
            Some(&facts_of(cause).hosts).filter(|_| own.hosts.is_empty() && program.is_none());
        let named = own.hosts.iter().chain(holders.into_iter().flatten());
        let named = Vec::from_iter(named.chain(cause.context.get("process")));
        let is_named = |host: usize| {
            let host = &self.events.hosts[host];
            match named.is_empty() {
                true => program.is_none_or(|it| it == host.program),
                false => named.contains(&&host.name),
            }
        };
        let is_other_copy = |host: usize| {
            let hosts = &self.events.hosts;
            let mut copies = hosts.iter().filter(|it| it.program == hosts[host].program);
            !is_named(host) && copies.any(|it| named.contains(&&it.name))
        };
        let paths = Vec::from_iter(own.paths.iter().map(|it| path_shape(it)));
        // A new process or session repeats its requests, so their earlier results no longer matter.
        let is_about_path = |host: usize, event: &Event, last: Time| {
            let mut rests = paths.iter().filter_map(|it| event.subject.strip_prefix(it));
            matches!(event.kind, Kind::NoReply | Kind::ErrorReply)
                && is_named(host)
                && self.last_renewal(host, at) <= Some(last)
                && rests.any(|it| it.is_empty() || it.starts_with('/'))
        };
        // A failure that has an onset is rarely due to a fault that the host had long survived.
        let onset = cause.last_progress().or(lookback_us.map(|_| at));
        let onset = onset.filter(|_| cause.submission().is_none());
        let own_faults = self.events.all.iter().filter(|((host, _), it)| {
            host.is_some_and(is_named) && it.kind < Kind::Fault && it.periods[0].0 <= at
        });
        let nearest_us = own_faults
            .filter_map(|it| Some(it.1.distance_us(onset?)))
            .min();
        // The damage of a power loss can show much later.
        let is_distant = |event: &Event| {
            event.kind > Kind::PowerLoss
                && (onset.zip(nearest_us))
                    .is_some_and(|(at, us)| event.distance_us(at) > us + NEARBY_US)
        };
        let routine = self.routine(at);
        let mut ranked = Vec::new();
        for ((host, text), event) in &self.events.all {
            let Some(last) = event
                .periods
                .iter()
                .filter(|it| it.0 <= at)
                .map(|it| it.1)
                .max()
            else {
                continue;
            };
            let is_named = host.is_none_or(is_named);
            let is_recent = lookback_us.is_none_or(|us| is_named && at.since(last) <= us);
            // The violation's own report is common to all of its causes.
            let is_symptom = event.kind == Kind::Line
                && lookback_us.is_some()
                && is_symptom(&event.subject, last, at, cause);
            // The text would suggest that the named copy has printed the line.
            let is_misleading = event.kind == Kind::Line && host.is_some_and(is_other_copy);
            if is_recent && !is_symptom && !is_misleading && !routine.contains(&**text) {
                let first = host
                    .filter(|it| {
                        is_about_path(*it, event, last) && !self.is_repaired(*it, text, last)
                    })
                    .map(|_| Reverse(last));
                let is_own_fault = is_named && event.kind < Kind::Fault;
                let precedes_item = follows_submission(last, cause) == Some(false);
                let is_old = is_own_fault && is_distant(event);
                let order = (precedes_item, first.is_none(), first, !is_own_fault, is_old);
                let rank = (order, event.kind, !is_named, Reverse(last));
                ranked.push((rank, &**text));
            }
        }
        ranked.sort();
        Vec::from_iter(ranked.into_iter().map(|(rank, text)| (rank.1, text)))
    }

    /// Returns the requests and lines that preceded all faults, unless the time `at` does too.
    fn routine(&self, at: Time) -> BTreeSet<&str> {
        let first_fault = self.first_fault().filter(|it| *it <= at);
        let all = self.events.all.iter();
        let routine = all.filter(|(_, it)| {
            it.kind > Kind::Fault && first_fault.is_some_and(|fault| it.periods[0].0 < fault)
        });
        routine.map(|((_, text), _)| &**text).collect()
    }
}

/// Whether an event that ended at `end` can have affected the item that `cause` reports as lost.
/// Returns `None` for any other violation.
fn follows_submission(end: Time, cause: &Cause) -> Option<bool> {
    Some(cause.submission()? <= end.plus(ACKNOWLEDGMENT_US))
}

/// Whether a line that was last printed at `printed` reports the violation at `at` itself.
fn is_symptom(line: &str, printed: Time, at: Time, cause: &Cause) -> bool {
    let is_quoted = |field: &String| field.contains(line.trim_end_matches('…'));
    at.as_ms() - printed.as_ms() <= 1 || cause.fields.values().any(is_quoted)
}

/// Whether `check` verifies an application, and not ZooKeeper or the scenario.
fn is_applications(check: &str, cause: &Cause) -> bool {
    Fingerprint::of_cause(check, cause, EnsemblePhase::Unknown).ignores_phase()
}
