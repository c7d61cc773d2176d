//! Recognizes common causes of a violation in the timeline, and describes them in a few sentences.

use crate::violation::{cause, facts};
use zabsim_types::Time;
use zabsim_types::facts::Facts;
use zabsim_types::run::{RunReport, TimelineEntry, Topic, Verdict, Violation};
use zabsim_types::timeline::{HoldEnd, HoldKind, TimelineEvent};

/// The timeline entries up to a violation, each with its decoded event.
type Events<'a> = [(&'a TimelineEntry, TimelineEvent)];

/// Describes the likely cause of a violation. Returns `None` if the timeline matches no known
/// pattern.
pub(crate) fn likely_cause(report: &RunReport, violation: &Violation) -> Option<String> {
    // A violation's time is rounded down to a millisecond, so include every event in that
    // millisecond.
    let until = Time::from_ms(violation.at_ms + 1);
    let before = report.timeline.iter().filter(|entry| entry.at < until);
    let events: Vec<_> = before.map(|entry| (entry, entry.event())).collect();
    let is_stuck = report.verdict == Verdict::Stuck;
    let has_two_holders = violation.check.limits_holders();
    let facts = facts(report);
    deleted_other_clients_lock(&events)
        .or_else(|| crashed_while_holding(&events, &facts).filter(|_| is_stuck))
        .or_else(|| noticed_expiry_late(&events, &facts).filter(|_| has_two_holders))
}

/// Returns the reason that a failed program's output gave, if an earlier start printed the same line
/// and kept running until a fault stopped it.
pub(crate) fn routine_reason(report: &RunReport) -> Option<String> {
    let cause = cause(report);
    let (process, reason) = (cause.process?, cause.reason?);
    let own = Vec::from_iter(report.timeline.iter().filter(|it| it.who == process));
    let lives = own.split(|it| it.event() == TimelineEvent::ProgramStarted);
    let is_fault = |at: Time| report.faults.iter().any(|it| it.at_ms == at.as_ms());
    let mut lives = lives.rev().skip(1);
    let is_routine = lives.any(|life| {
        let end = life
            .iter()
            .find(|it| matches!(it.event(), TimelineEvent::ProgramFailed { .. }));
        let is_output = |it: &TimelineEntry| matches!(it.topic, Topic::Output | Topic::ErrorOutput);
        end.is_some_and(|it| is_fault(it.at))
            && life
                .iter()
                .any(|it| is_output(it) && it.text().ends_with(&reason))
    });
    (is_routine && !reason.is_empty()).then_some(reason)
}

/// If `event` acquires a lock, returns the lock's path and how that hold ends.
fn held_lock(event: &TimelineEvent) -> Option<(&str, HoldEnd)> {
    match event {
        TimelineEvent::Held {
            kind: HoldKind::Lock,
            object,
            end,
        } => Some((object, *end)),
        _ => None,
    }
}

/// Whether a leader expires the current session of `client` in `event`.
fn expires_session_of(event: &TimelineEvent, client: &str) -> bool {
    matches!(event, TimelineEvent::LeaderExpiredSession { owner: Some(owner), superseded: false, .. } if owner == client)
}

/// Detects and describes a client that released a lock by deleting the next holder's znode.
fn deleted_other_clients_lock(events: &Events<'_>) -> Option<String> {
    let (deletion, path, owner) = events.iter().rev().find_map(|(entry, event)| match event {
        TimelineEvent::DeletedHoldersNode { path, owner } => Some((entry, path, owner)),
        _ => None,
    })?;
    let mut holds = events.iter().rev().filter_map(|(entry, event)| {
        let (_, end) = held_lock(event).filter(|(object, _)| object == path)?;
        Some((entry, end))
    });
    let (next, _) = holds
        .clone()
        .next()
        .filter(|(entry, _)| entry.at >= deletion.at)?;
    let client = &deletion.who;
    let expiry = match holds.find(|(entry, _)| entry.who == *client)? {
        (_, HoldEnd::SessionExpired { at_us }) => format!(
            "{client}'s session expired at {at_us} while it held {path}. It did not notice, and \
             {owner} acquired the lock. "
        ),
        _ => String::new(),
    };
    Some(format!(
        "{expiry}At {} {client} released the lock by deleting its znode, which {owner} owned by \
         then. That let {} acquire the lock too.",
        deletion.at, next.who
    ))
}

/// Detects and describes a lock that was not released when its crashed holder's session expired.
fn crashed_while_holding(events: &Events<'_>, facts: &Facts) -> Option<String> {
    let (index, object) = events
        .iter()
        .enumerate()
        .rev()
        .find_map(|(index, (_, event))| {
            let (object, end) = held_lock(event)?;
            (end == HoldEnd::HolderCrashed && facts.concerns(object)).then_some((index, object))
        })?;
    let (holder, later) = (&events[index].0.who, &events[index + 1..]);
    let mut holds = later.iter().filter_map(|(_, event)| held_lock(event));
    if holds.any(|(other, _)| other == object) {
        return None;
    }
    let mut later = later.iter();
    let (crash, _) =
        later.find(|(entry, _)| entry.topic == Topic::Death && entry.who == *holder)?;
    let (expiry, _) = later.find(|(_, event)| expires_session_of(event, holder))?;
    Some(format!(
        "{holder} crashed at {} while holding {object}. Its session expired at {}, but that did \
         not release the lock.",
        crash.at, expiry.at
    ))
}

/// Detects and describes a holder that learned of its session's expiry only after a delay.
fn noticed_expiry_late(events: &Events<'_>, facts: &Facts) -> Option<String> {
    events.iter().enumerate().rev().find_map(|(index, (noticed, event))| {
        let TimelineEvent::SessionExpired { .. } = event else {
            return None;
        };
        let client = &noticed.who;
        let mut earlier = events[..index].iter().rev();
        let (expiry, _) = earlier.find(|(entry, event)| entry.at < noticed.at && expires_session_of(event, client))?;
        let (hold, end) = events.iter().rev().find_map(|(entry, event)| match event {
            TimelineEvent::Held { object, end, .. } if entry.who == *client && facts.concerns(object) => Some((entry, end)),
            _ => None,
        })?;
        let was_released = matches!(end, HoldEnd::Released { after_us } if hold.at.plus(*after_us) < expiry.at);
        // The expiry says nothing about a hold that began later, or about the holds of other clients.
        let is_involved = hold.at < noticed.at && (facts.hosts.is_empty() || facts.hosts.contains(client));
        (!was_released && is_involved).then(|| {
            format!(
                "{client}'s session expired at {}, but {client} did not find out until {}.",
                expiry.at, noticed.at
            )
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::SessionId;
    use zabsim_types::cause::Cause;

    fn entry(ms: u64, who: &str, topic: Topic, event: TimelineEvent) -> TimelineEntry {
        TimelineEntry::new(Time::from_ms(ms), who.into(), topic, &event)
    }

    fn hold_entry(ms: u64, who: &str, end: HoldEnd) -> TimelineEntry {
        let (kind, object) = (HoldKind::Lock, "/l".into());
        entry(
            ms,
            who,
            Topic::Turn,
            TimelineEvent::Held { kind, object, end },
        )
    }

    fn expiry_entry(ms: u64, who: &str) -> TimelineEntry {
        let event = TimelineEvent::LeaderExpiredSession {
            session: SessionId(7),
            owner: Some(who.into()),
            superseded: false,
        };
        entry(ms, "s3", Topic::Session, event)
    }

    /// Returns the likely cause of a violation of `check` that concerns `/l` and occurs at 50 ms.
    fn cause(verdict: Verdict, check: &str, timeline: &[TimelineEntry]) -> Option<String> {
        let violation = Violation {
            check: check.into(),
            at_ms: 50,
            message: String::new(),
        };
        let mut report = crate::text::tests::report();
        crate::text::tests::load_with_verdict(&mut report, verdict, false);
        (report.timeline, report.violation) = (timeline.to_vec(), Some(violation.clone()));
        report.set_cause(Cause::new("any".into()).about("/l"));
        likely_cause(&report, &violation)
    }

    #[test]
    fn a_client_deletes_the_lock_of_the_next_holder() {
        let deleted = TimelineEvent::DeletedHoldersNode {
            path: "/l".into(),
            owner: "c5".into(),
        };
        let timeline = [
            hold_entry(
                10,
                "c2",
                HoldEnd::SessionExpired {
                    at_us: Time::from_ms(20),
                },
            ),
            hold_entry(30, "c5", HoldEnd::Released { after_us: 30_000 }),
            entry(40, "c2", Topic::RecipeLoss, deleted),
            hold_entry(50, "c1", HoldEnd::EndOfRun),
        ];
        assert_eq!(
            cause(Verdict::Fail, "k-exclusion", &timeline).as_deref(),
            Some(
                "c2's session expired at 0.020s while it held /l. It did not notice, and c5 \
                 acquired the lock. At 0.040s c2 released the lock by deleting its znode, which \
                 c5 owned by then. That let c1 acquire the lock too."
            )
        );
        assert_eq!(cause(Verdict::Fail, "k-exclusion", &timeline[..3]), None);
    }

    #[test]
    fn a_holder_crashes_and_the_lock_outlives_its_session() {
        let timeline = [
            hold_entry(10, "c1", HoldEnd::HolderCrashed),
            entry(
                20,
                "c1",
                Topic::Death,
                TimelineEvent::Crashed {
                    disk: None,
                    in_flight: 0,
                },
            ),
            expiry_entry(30, "c1"),
            hold_entry(40, "c2", HoldEnd::EndOfRun),
        ];
        assert_eq!(
            cause(Verdict::Stuck, "liveness", &timeline[..3]).as_deref(),
            Some(
                "c1 crashed at 0.020s while holding /l. Its session expired at 0.030s, but that \
                 did not release the lock."
            )
        );
        assert_eq!(cause(Verdict::Stuck, "liveness", &timeline), None);

        let events = Vec::from_iter(timeline[..3].iter().map(|entry| (entry, entry.event())));
        let other_lock = Facts::of("/l2");
        assert_eq!(crashed_while_holding(&events, &other_lock), None);
    }

    #[test]
    fn a_holder_notices_its_expiry_late() {
        let noticed = TimelineEvent::SessionExpired {
            session: SessionId(7),
        };
        let mut timeline = [
            hold_entry(10, "c1", HoldEnd::EndOfRun),
            expiry_entry(20, "c1"),
            entry(40, "c1", Topic::Expiry, noticed),
        ];
        assert_eq!(
            cause(Verdict::Fail, "one-holder", &timeline).as_deref(),
            Some("c1's session expired at 0.020s, but c1 did not find out until 0.040s.")
        );
        let again = [&timeline[..], &[hold_entry(45, "c1", HoldEnd::EndOfRun)]].concat();
        assert_eq!(cause(Verdict::Fail, "one-holder", &again), None);
        timeline[0] = hold_entry(10, "c1", HoldEnd::Released { after_us: 1_000 });
        assert_eq!(cause(Verdict::Fail, "one-holder", &timeline), None);
    }
}
