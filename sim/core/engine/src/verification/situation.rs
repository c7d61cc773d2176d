//! Describes what the faults of a run did, in terms that also apply to another version of the code.

use crate::spec::{
    Action, Aim, EventPattern, Fault, Plan, ProgramOutline, TEST_FAULT_PREFIX, Trigger,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use zabsim_guarantees::holders::terms;
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::RunReport;
use zabsim_types::text::quoted;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, SessionChange, SessionId, Time};

/// The number of faults before a violation that belong to its situation. An unshrunk run has many
/// more, and no variation would repeat them all.
const FAULTS_MAX: usize = 3;

/// The program in a [`Condition::Expiry`] of a built-in client.
const BUILT_IN: &str = "a client";

/// A finished run.
pub struct ObservedRun<'a> {
    /// Its plan.
    pub plan: &'a Plan,
    /// The faults that it aimed, unless the plan lists them.
    pub aims: Vec<&'a Aim>,
    /// Its programs.
    pub programs: Vec<ProgramOutline>,
    /// Its verdict and timeline.
    pub report: &'a RunReport,
    /// The history of its clients.
    pub history: &'a [HistoryEvent],
}

impl ObservedRun<'_> {
    /// Returns the label of a planned fault that fired, but that the plan no longer has.
    pub fn missing_fault(&self) -> Option<String> {
        let mut labels = self
            .report
            .timeline
            .iter()
            .filter_map(|it| match it.event() {
                TimelineEvent::FaultInjected { label, .. } => Some(label),
                _ => None,
            });
        labels.find(|label| {
            !label.starts_with(TEST_FAULT_PREFIX)
                && self.plan.faults.iter().all(|it| it.label != *label)
        })
    }
}

/// One thing that happened in a run. Shrunk scenarios store it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// A fault of this kind fired.
    Fault(String),
    /// A fault of this kind fired at this site of a program.
    FaultAt(String, String),
    /// A thread was preempted in this function.
    Preemption(String),
    /// A session of this program expired.
    Expiry(String),
    /// A session expired whose owner held this resource when it lost contact.
    HolderExpiry(String),
    /// A host held this resource.
    Held(String),
}

/// The conditions that a run must meet before its pass says anything about a failure.
pub type Situation = BTreeSet<Condition>;

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Condition::Fault(kind) => write!(f, "the fault {kind} fires"),
            Condition::FaultAt(kind, site) => {
                write!(f, "the fault {kind} fires at {}", quoted(site))
            }
            Condition::Preemption(function) => write!(f, "a thread is preempted in {function}"),
            Condition::Expiry(program) => write!(f, "a session of {program} expires"),
            Condition::HolderExpiry(what) => {
                write!(f, "the holder of {} loses its session", quoted(what))
            }
            Condition::Held(what) => write!(f, "{} has a holder", quoted(what)),
        }
    }
}

impl Condition {
    /// Returns the condition that `fault` takes effect.
    pub fn of_fault(fault: &Fault) -> Condition {
        let kind = fault.action.kind().to_string();
        match (&fault.action, &fault.trigger) {
            (
                Action::Preempt {
                    site: Some(site), ..
                },
                _,
            ) if site.contains('+') => Condition::of_preemption(site),
            (
                _,
                Trigger::On {
                    event: EventPattern::Site { site, .. },
                    ..
                },
            ) => Condition::FaultAt(kind, site.clone()),
            _ => Condition::Fault(kind),
        }
    }

    /// Returns the condition without its site.
    pub(super) fn at_any_site(&self) -> Condition {
        match self {
            Condition::FaultAt(kind, _) => Condition::Fault(kind.clone()),
            other => other.clone(),
        }
    }

    fn of_preemption(site: &str) -> Condition {
        Condition::Preemption(
            site.rsplit_once('+')
                .map_or(site, |(function, _)| function)
                .into(),
        )
    }
}

/// Returns the last faults before a run's violation, and the expiries that followed them.
pub fn situation_of_failure(run: &ObservedRun<'_>) -> Situation {
    let end_ms = run.report.violation.as_ref().map_or(0, |it| it.at_ms);
    let claim = run
        .report
        .cause()
        .and_then(|mut it| it.fields.remove("claim"));
    let (mut situation, mut faults) = (Situation::new(), 0);
    for (at, condition) in conditions(run, claim.as_deref(), false).into_iter().rev() {
        if at.as_ms() <= end_ms && (faults < FAULTS_MAX || matches!(condition, Condition::Held(_)))
        {
            faults += usize::from(matches!(
                condition,
                Condition::Fault(_) | Condition::FaultAt(..) | Condition::Preemption(_)
            ));
            situation.insert(condition);
        }
    }
    situation
}

/// Returns the name that `history` has for the claim `what`. Only one of them may be masked.
fn name_in<'a>(history: &'a [HistoryEvent], what: &'a str) -> &'a str {
    let names = history.iter().filter_map(|event| match &event.kind {
        HistoryKind::Claim(claim) => Some(&*claim.what),
        _ => None,
    });
    let same = names.filter(|name| is_same_text(name, what));
    same.min_by_key(|name| *name != what).unwrap_or(what)
}

/// Returns the conditions that a run met, in order of time. `claim` is the resource of interest.
pub(super) fn conditions(
    run: &ObservedRun<'_>,
    claim: Option<&str>,
    has_random_preemptions: bool,
) -> Vec<(Time, Condition)> {
    let aimed = Vec::from_iter(run.aims.iter().flat_map(|aim| aim.faults()));
    let faults = || run.plan.faults.iter().chain(&aimed);
    let terms = claim.map_or(Vec::new(), |what| {
        terms(run.history, name_in(run.history, what))
    });
    let held = terms
        .first()
        .zip(claim)
        .map(|(term, what)| (term.from, Condition::Held(what.into())));
    let mut met = Vec::from_iter(held);
    for entry in &run.report.timeline {
        let mut add = |condition: Option<Condition>| met.extend(condition.map(|it| (entry.at, it)));
        match entry.event() {
            TimelineEvent::FaultInjected { label, .. } => {
                let condition = faults()
                    .find(|it| it.label == label)
                    .map(Condition::of_fault);
                // No plan lists the faults that a test's code injects.
                let condition = condition.or_else(|| {
                    label
                        .starts_with(TEST_FAULT_PREFIX)
                        .then_some(Condition::Fault(label))
                });
                // A `preempt` fault only arms its site.
                add(condition.filter(|it| !matches!(it, Condition::Preemption(_))));
            }
            TimelineEvent::Preempted(it) if has_random_preemptions || it.random.is_none() => {
                add(Some(Condition::of_preemption(&it.site)));
            }
            TimelineEvent::LeaderExpiredSession {
                session,
                owner: Some(owner),
                ..
            } => {
                let mut programs = run.programs.iter();
                let program = programs.find(|program| program.copies.contains(&owner));
                add(Some(Condition::Expiry(
                    program.map_or(BUILT_IN, |it| &it.name).into(),
                )));
                // A correct holder steps down before the expiry.
                let silence_us = silence_us(run, session);
                let has_held = terms.iter().any(|it| {
                    it.who == owner
                        && it.from <= entry.at
                        && it.until.is_none_or(|end| entry.at.since(end) <= silence_us)
                });
                add(claim
                    .filter(|_| has_held)
                    .map(|what| Condition::HolderExpiry(what.into())));
            }
            _ => {}
        }
    }
    met.sort();
    met
}

/// Returns the longest time from a session's last contact to its expiry, in microseconds.
fn silence_us(run: &ObservedRun<'_>, session: SessionId) -> u64 {
    let timeout_ms = run.history.iter().find_map(|event| match event.kind {
        HistoryKind::Session {
            change: SessionChange::Connected { timeout_ms, .. },
        } if event.session == session => Some(timeout_ms),
        _ => None,
    });
    (u64::from(timeout_ms.unwrap_or(0)) + 2 * u64::from(run.plan.ensemble.tick_ms)) * 1_000
}
