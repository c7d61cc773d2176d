//! Recognizes the circumstances that are a cause in themselves.

use super::events::{Events, Kind};
use zabsim_model::holders::terms;
use zabsim_types::cause::Cause;
use zabsim_types::internal::circumstances::Circumstances;
use zabsim_types::internal::facts::facts_of;
use zabsim_types::internal::stack_traces::{exception_name, mentions_exception};
use zabsim_types::text::{quoted, rounded_duration};
use zabsim_types::{HistoryEvent, Time};

/// The longest time after a pause in which a holder counts as releasing promptly, in microseconds.
const RELEASE_US_MAX: u64 = 5_000_000;

/// The time before an exit in which an exception may be its reason, in microseconds.
const SHUTDOWN_US: u64 = 10_000_000;

/// Recognizes an overlap of claims that lasts only until a paused holder notices its loss.
pub(super) fn late_release(
    events: &Events,
    claims: &[HistoryEvent],
    (at, cause): (Time, &Cause),
) -> Option<Circumstances> {
    let facts = facts_of(cause);
    let claim = facts.claims.first().or(cause.fields.get("claim"))?;
    let (held, involved) = (terms(claims, claim), cause.presentation().hosts);
    let mut pauses = events.all.iter().filter(|it| it.1.kind == Kind::Pause);
    pauses.find_map(|((host, _), pause)| {
        let host = Some(&events.hosts[(*host)?]).filter(|it| involved.contains(&it.name))?;
        let mut own = held.iter().filter(|it| it.who == host.name);
        let term = own.rfind(|it| it.from <= at)?;
        let released = term.until.filter(|until| until.as_ms() >= at.as_ms())?;
        let mut periods = pause.periods.iter();
        let (paused, resumed) = periods.rfind(|it| it.0 <= at && term.from <= it.1)?;
        // A pause that began after the other claim did not cause the overlap.
        let mut rivals = held
            .iter()
            .filter(|it| it.who != host.name && involved.contains(&it.who));
        let is_cause = rivals.any(|it| (*paused..=*resumed).contains(&it.from));
        let delay_us = released.since(*resumed);
        (is_cause && delay_us <= RELEASE_US_MAX).then(|| Circumstances {
            texts: vec![format!(
                "{} was paused, and released its claim soon after resuming",
                host.program
            )],
            is_decisive: true,
            remedy: Some(format!(
                "{} was paused from {paused} to {resumed}, and released {} {} after it resumed. \
                 A paused process cannot notice that it has lost a claim. If that delay is \
                 harmless, raise the claim's `grace`. Otherwise, protect the resource with fencing \
                 tokens (docs/concepts/claims.md).",
                host.name,
                quoted(claim),
                rounded_duration(delay_us)
            )),
        })
    })
}

/// Recognizes the last exception before an exit whose own `error` names none, for example because
/// the program logged an orderly shutdown afterward.
pub(super) fn hidden_exception(
    events: &Events,
    (at, cause): (Time, &Cause),
) -> Option<Circumstances> {
    let (process, error) = (cause.context.get("process")?, cause.fields.get("error")?);
    if mentions_exception(error) {
        return None;
    }
    let host = events.hosts.iter().position(|it| it.name == *process)?;
    let lines = events
        .all
        .iter()
        .filter(|((own, _), it)| *own == Some(host) && it.kind == Kind::Line);
    let exceptions = lines.filter_map(|(_, line)| {
        let (printed, _) = line.periods.iter().rfind(|it| it.0 <= at)?;
        let name = exception_name(&line.subject)?;
        (at.since(*printed) <= SHUTDOWN_US).then_some((*printed, name))
    });
    let (_, name) = exceptions.max()?;
    Some(Circumstances {
        texts: vec![format!(
            "{} exited after {name}",
            events.hosts[host].program
        )],
        is_decisive: true,
        remedy: None,
    })
}
