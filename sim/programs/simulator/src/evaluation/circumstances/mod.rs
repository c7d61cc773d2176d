//! Finds the circumstances of an application's violation.
//!
//! They name the trigger of a bug, and `when` in an `[[accept]]` entry matches them.

mod decisive;
mod events;

mod happening;
mod losses;

use super::index::Index;
use super::index::activity::path_shape;
use events::{Event, Events, Order};
use happening::{Happening, Kind};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use zabsim_engine::run::RunOutcome;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::circumstances::{Circumstances, NO_FAULT, circumstance_hash};
use zabsim_types::facts::facts_of;
use zabsim_types::run::{CheckId, CheckKind, RunReport};
use zabsim_types::{ErrorCode, HistoryEvent, HistoryKind, OpKind, Time};

/// The codes of the violations that begin as soon as a second holder appears.
const CONFLICTS: [Code; 4] = [
    Code::OverlappingClaims,
    Code::TooManyHolders,
    Code::SharedAndExclusive,
    Code::TokenNotIncreasing,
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

/// Orders the circumstances of a violation. The most telling one is the least.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank<'a> {
    precedes_item: bool,
    /// The time of a failed request about the violation's path, if the event is one.
    failed_request: Reverse<Option<Time>>,
    is_own_fault: Reverse<bool>,
    is_old: bool,
    kind: Kind,
    is_named: Reverse<bool>,
    last: Reverse<Time>,
    text: &'a str,
}

impl RunCircumstances {
    pub(crate) fn of(outcome: &RunOutcome, index: &Index, orders: &[Order]) -> RunCircumstances {
        if index.hosts.is_empty() {
            return RunCircumstances::default();
        }
        let is_claim = |event: &&HistoryEvent| matches!(event.kind, HistoryKind::Claim(_));
        RunCircumstances {
            events: Events::of(outcome, index, orders),
            claims: outcome.history.iter().filter(is_claim).cloned().collect(),
        }
    }

    /// Returns the hashes of everything that happened in the run.
    pub fn hashes(&self) -> BTreeSet<u32> {
        let texts = BTreeSet::from_iter(self.events.iter().map(|event| (event.kind, &event.text)));
        let texts = texts.into_iter().take(HASHES_MAX);
        texts.map(|(_, text)| circumstance_hash(text)).collect()
    }

    /// Sets the circumstances of the report's violation. Call this after the last check.
    pub(crate) fn add_to_report(&self, report: &mut RunReport) {
        if let Some((violation, cause)) = report.violation.as_ref().zip(report.cause()) {
            let at = Time::from_ms(violation.at_ms);
            report.circumstances = self.of_violation(&violation.check, at, &cause);
        }
    }

    /// Returns the most telling circumstance of a violation, apart from lines and successful requests.
    /// With a `host`, prefers one that has happened to it.
    pub(crate) fn trigger(
        &self,
        check: &CheckId,
        at: Time,
        cause: &Cause,
        host: Option<usize>,
    ) -> Option<String> {
        let is_routine = |text: &String| {
            text == NO_FAULT
                || (self.events.iter()).any(|event| event.text == *text && event.kind >= Kind::Line)
        };
        let is_own = |text: &&String| {
            let mut own = host.into_iter().flat_map(|host| self.events.of_host(host));
            own.any(|event| event.text == **text && event.first() <= at)
        };
        let all = self.of_violation(check, at, cause).texts;
        let mut texts = all.iter().filter(|text| !is_routine(text));
        (texts.clone().find(is_own).or_else(|| texts.next()))
            .cloned()
            .filter(|_| self.first_fault().is_some_and(|fault| fault <= at))
    }

    /// Iterates over the pauses of `host` that had begun by the time `at`.
    pub(crate) fn pauses(&self, host: usize, at: Time) -> impl Iterator<Item = (Time, Time)> {
        let events = self
            .events
            .of_host(host)
            .filter(|event| event.happening == Happening::Paused);
        events.flat_map(move |event| event.until(at))
    }

    /// Returns the circumstances of a violation of `check` at the time `at`.
    pub(crate) fn of_violation(&self, check: &CheckId, at: Time, cause: &Cause) -> Circumstances {
        if self.events.hosts.is_empty() || !cause.is_applications(check) {
            return Circumstances::default();
        }
        // A report keeps only the millisecond.
        let at = Time::from_ms(at.as_ms()).plus(999);
        let is_conflict = CONFLICTS.contains(&cause.code);
        let decisive = match is_conflict {
            true => decisive::late_release(&self.events, &self.claims, (at, cause)),
            false => decisive::hidden_exception(&self.events, (at, cause)),
        };
        if let Some(decisive) = decisive {
            return decisive;
        }
        let is_reported = [Code::ForbiddenLine, Code::ProcessedTwice].contains(&cause.code)
            || matches!(check.kind, CheckKind::Assertions | CheckKind::Sanitizers)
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
            .any(|rank| rank.kind < Kind::Fault && rank.kind != Kind::Restart)
        {
            let mut earlier = self.ranked(check, at, cause, None);
            earlier.retain(|rank| rank.kind <= Kind::Fault);
            ranked.splice(..0, earlier);
        }
        let first = (self.first_fault().is_none_or(|fault| fault > at)).then_some(NO_FAULT);
        let mut seen = BTreeSet::new();
        let texts = first.into_iter().chain(ranked.iter().map(|rank| rank.text));
        let texts = texts.filter(|text| seen.insert(*text)).take(TEXTS_MAX);
        Circumstances {
            texts: texts.map(String::from).collect(),
            ..Circumstances::default()
        }
    }

    fn first_fault(&self) -> Option<Time> {
        let faults = self.events.iter().filter(|event| event.kind == Kind::Fault);
        faults.map(Event::first).min()
    }

    /// Whether `event` is a failed request of `host` for one of `paths` that still matters at `at`.
    /// It last occurred at `last`. A new process or session repeats its requests, and the host may
    /// have created a missing node since.
    fn is_failed_request(&self, event: &Event, paths: &[String], last: Time, at: Time) -> bool {
        let (path, is_missing) = match &event.happening {
            Happening::Unanswered((_, path)) => (path, false),
            Happening::Refused((_, path), error) => (path, *error == ErrorCode::NoNode),
            _ => return false,
        };
        let mut rests = paths.iter().filter_map(|parent| path.strip_prefix(parent));
        let supersedes = |other: &Event| match &other.happening {
            Happening::Restarted | Happening::SessionLost => {
                other.until(at).any(|(start, _)| start > last)
            }
            Happening::Sent((OpKind::Create, created)) if is_missing && created == path => {
                other.periods.iter().any(|(start, _)| *start >= last)
            }
            _ => false,
        };
        rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
            && (event.host).is_some_and(|host| !self.events.of_host(host).any(supersedes))
    }

    /// Returns the events up to `at`, the most telling first. With `lookback_us`, returns only the
    /// recent ones of the hosts that the violation names.
    fn ranked(
        &self,
        check: &CheckId,
        at: Time,
        cause: &Cause,
        lookback_us: Option<u64>,
    ) -> Vec<Rank<'_>> {
        // The facts also cover the run's other violations, which an entry must not depend on.
        let own = cause.presentation();
        let program = (cause.fields.get("program").map(String::as_str)).or(check.subject());
        let holders = (own.hosts.is_empty() && program.is_none()).then(|| &facts_of(cause).hosts);
        let named = own.hosts.iter().chain(holders.into_iter().flatten());
        let named = Vec::from_iter(named.chain(cause.process.as_ref()));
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
        // A failure that has an onset is rarely due to a fault that the host had long survived.
        let onset = cause.progress_at.or(lookback_us.map(|_| at));
        let onset = onset.filter(|_| cause.submission().is_none());
        let own_faults = self.events.iter().filter(|event| {
            event.host.is_some_and(is_named) && event.kind < Kind::Fault && event.first() <= at
        });
        let nearest_us = own_faults
            .filter_map(|event| Some(event.distance_us(onset?)))
            .min();
        // The damage of a power loss can show much later.
        let is_distant = |event: &Event| {
            event.kind > Kind::PowerLoss
                && (onset.zip(nearest_us))
                    .is_some_and(|(at, us)| event.distance_us(at) > us + NEARBY_US)
        };
        let routine = self.routine(at);
        let mut ranked = Vec::new();
        for event @ Event { host, text, .. } in self.events.iter() {
            let Some(last) = event.until(at).map(|(_, end)| end).max() else {
                continue;
            };
            let is_named = host.is_none_or(is_named);
            let is_recent = lookback_us.is_none_or(|us| is_named && at.since(last) <= us);
            // The violation's own report is common to all of its causes, and a line of another copy
            // would seem to come from the named one.
            let is_misleading = matches!(&event.happening, Happening::Printed(line)
                if lookback_us.is_some() && is_symptom(line, last, at, cause)
                    || host.is_some_and(is_other_copy));
            if is_recent && !is_misleading && !routine.contains(&**text) {
                let is_own_fault = is_named && event.kind < Kind::Fault;
                let has_failed = is_named && self.is_failed_request(event, &paths, last, at);
                ranked.push(Rank {
                    precedes_item: follows_submission(last, cause) == Some(false),
                    failed_request: Reverse(has_failed.then_some(last)),
                    is_own_fault: Reverse(is_own_fault),
                    is_old: is_own_fault && is_distant(event),
                    kind: event.kind,
                    is_named: Reverse(is_named),
                    last: Reverse(last),
                    text,
                });
            }
        }
        ranked.sort();
        ranked
    }

    /// Returns the requests and lines that preceded all faults, unless the time `at` does too.
    fn routine(&self, at: Time) -> BTreeSet<&str> {
        let first_fault = self.first_fault().filter(|fault| *fault <= at);
        let routine = self.events.iter().filter(|event| {
            event.kind > Kind::Fault && first_fault.is_some_and(|fault| event.first() < fault)
        });
        routine.map(|event| &*event.text).collect()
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
