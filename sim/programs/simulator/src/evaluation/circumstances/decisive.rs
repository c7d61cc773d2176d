//! Recognizes the circumstances that are a cause in themselves.

use super::events::Events;
use super::happening::Happening;
use zabsim_model::holders::terms;
use zabsim_types::cause::Cause;
use zabsim_types::circumstances::Circumstances;
use zabsim_types::facts::facts_of;
use zabsim_types::stack_traces::{exception_name, mentions_exception};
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
    let mut pauses = events
        .iter()
        .filter(|event| event.happening == Happening::Paused);
    pauses.find_map(|pause| {
        let host = Some(&events.hosts[pause.host?]).filter(|host| involved.contains(&host.name))?;
        let mut own = held.iter().filter(|it| it.who == host.name);
        let term = own.rfind(|it| it.from <= at)?;
        let released = term.until.filter(|until| until.as_ms() >= at.as_ms())?;
        let (paused, resumed) = pause.until(at).rfind(|(_, end)| term.from <= *end)?;
        // A pause that began after the other claim did not cause the overlap.
        let mut rivals = held
            .iter()
            .filter(|it| it.who != host.name && involved.contains(&it.who));
        let is_cause = rivals.any(|it| (paused..=resumed).contains(&it.from));
        let delay_us = released.since(resumed);
        (is_cause && delay_us <= RELEASE_US_MAX).then(|| Circumstances {
            texts: vec![format!(
                "{} was paused, and released its claim soon after resuming",
                host.program
            )],
            is_decisive: true,
        })
    })
}

/// Recognizes the last exception before an exit whose own `error` names none, for example because
/// the program logged an orderly shutdown afterward.
pub(super) fn hidden_exception(
    events: &Events,
    (at, cause): (Time, &Cause),
) -> Option<Circumstances> {
    let (process, error) = (cause.process.as_ref()?, cause.fields.get("error")?);
    if mentions_exception(error) {
        return None;
    }
    let host = events.hosts.iter().position(|it| it.name == *process)?;
    let exceptions = events.of_host(host).filter_map(|event| {
        let Happening::Printed(line) = &event.happening else {
            return None;
        };
        let ((printed, _), name) = (event.until(at).next_back()?, exception_name(line)?);
        (at.since(printed) <= SHUTDOWN_US).then_some((printed, name))
    });
    let (_, name) = exceptions.max()?;
    Some(Circumstances {
        texts: vec![format!(
            "{} exited after {name}",
            events.hosts[host].program
        )],
        is_decisive: true,
    })
}
