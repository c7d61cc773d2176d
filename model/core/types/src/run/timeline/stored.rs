//! Reads events from the timelines of runs that were stored before events had types.
//!
//! This is the only code that parses timeline text. Its strings describe stored data, so they must
//! not change with the current wording. Text that does not match is displayed as it was stored.

use super::{HoldEnd, HoldKind, LAST_READS, TimelineEvent};
use crate::run::{ELECTED, STARTS_AGAIN, Topic};
use crate::{ProcessId, ServerId, SessionId, Time};

/// Parses a stored entry's text. Unrecognized text yields [`TimelineEvent::Other`].
pub(crate) fn event(topic: Topic, text: &str) -> TimelineEvent {
    parse(topic, text).unwrap_or(TimelineEvent::Other)
}

fn parse(topic: Topic, text: &str) -> Option<TimelineEvent> {
    use TimelineEvent::*;
    Some(match topic {
        Topic::Phase if text == "the world heals" => FaultsEnded,
        Topic::Phase => FinalReads {
            client: text
                .strip_prefix("is asked by ")?
                .strip_suffix(LAST_READS)?
                .trim_end()
                .into(),
        },
        Topic::Violation => Violated {
            check: text.strip_suffix(" is violated")?.into(),
        },
        Topic::Fault => parse_fault(text)?,
        Topic::FaultOver => FaultEnded {
            label: text.strip_suffix(" is over")?.into(),
            action: None,
        },
        Topic::Leader => LeaderEstablished {
            epoch: text.strip_prefix("leads epoch ")?.parse().ok()?,
        },
        Topic::Role => parse_role_change(text)?,
        Topic::Process if text == STARTS_AGAIN => Restarted,
        Topic::Process => {
            let failures = ["has failed", "was ended", "cannot", "computes", "waits"];
            failures.iter().find(|start| text.starts_with(**start))?;
            ProgramFailed {
                summary: text.into(),
            }
        }
        Topic::Death => {
            let (text, in_flight) = split_in_flight(text);
            let disk = text
                .strip_prefix("dies")?
                .strip_prefix("; ")
                .map(String::from);
            Crashed { disk, in_flight }
        }
        Topic::Expiry => SessionExpired {
            session: parse_session_id(text.strip_prefix("loses its session to expiry; ")?)?,
        },
        Topic::Session => parse_session_opened(text).or_else(|| parse_session_expiry(text))?,
        Topic::Connection => parse_connection_change(text)?,
        Topic::Turn => parse_hold(text)?,
        Topic::RecipeLoss => parse_recipe_loss(text)?,
        Topic::Operation => {
            let paths = text
                .split([' ', ';', ','])
                .filter(|word| word.starts_with('/'));
            let paths = paths.map(|path| path.trim_end_matches([':', ')']).into());
            Operation {
                paths: paths.collect(),
                summary: text.into(),
            }
        }
        _ => return None,
    })
}

fn parse_fault(text: &str) -> Option<TimelineEvent> {
    if text.contains(" never found a target: ") || text.contains(" did not come about: ") {
        return None;
    }
    let (label, action) = text.split_once(": ")?;
    let (action, due_us) = match action.split_once(" (it had waited for a target since ") {
        Some((action, due)) => (action, Some(parse_time(due.strip_suffix(')')?)?)),
        None => (action, None),
    };
    Some(TimelineEvent::FaultInjected {
        label: label.into(),
        action: action.into(),
        due_us,
    })
}

fn parse_role_change(text: &str) -> Option<TimelineEvent> {
    use TimelineEvent::*;
    Some(match text.split_once(": ").or(text.split_once(' '))? {
        _ if text == ELECTED => Elected,
        ("looks", "for a leader") => Looking { reason: None },
        ("looks for a leader again", reason) => Looking {
            reason: Some(reason.into()),
        },
        ("steps down", reason) => SteppedDown {
            reason: reason.into(),
        },
        ("follows", leader) => Following {
            leader: parse_server(leader)?.0,
        },
        ("observes", leader) => Observing {
            leader: parse_server(leader)?.0,
        },
        _ => return None,
    })
}

fn parse_session_opened(text: &str) -> Option<TimelineEvent> {
    let (qualifier, rest) = text.strip_prefix("opens ")?.split_once(" session, at ")?;
    let (rest, client) = match rest.split_once("; as c") {
        Some((rest, client)) => (rest, Some(ProcessId(client.parse().ok()?))),
        None => (rest, None),
    };
    let (server, read_only) = parse_server(rest)?;
    Some(TimelineEvent::SessionOpened {
        server,
        read_only,
        first: qualifier == "its",
        client,
    })
}

fn parse_session_expiry(text: &str) -> Option<TimelineEvent> {
    let (qualifier, rest) = text.strip_prefix("expires the ")?.split_once(" of ")?;
    let (owner, id) = rest.split_once("; ")?;
    Some(TimelineEvent::LeaderExpiredSession {
        session: parse_session_id(id)?,
        owner: Some(owner.into()),
        superseded: qualifier == "former session",
    })
}

fn parse_connection_change(text: &str) -> Option<TimelineEvent> {
    if let Some(rest) = text.strip_prefix("loses its connection") {
        let (rest, in_flight) = split_in_flight(rest);
        let without_lone_check =
            rest.strip_suffix(", as does whoever sends a check outside of a multi");
        let server = without_lone_check
            .unwrap_or(rest)
            .strip_prefix(" to ")
            .and_then(parse_server);
        return Some(TimelineEvent::ConnectionLost {
            server: server.map(|(server, _)| server),
            in_flight,
            lone_check: without_lone_check.is_some(),
        });
    }
    let (to, after_us) = match text.strip_prefix("is connected again, to ") {
        Some(rest) => {
            let (to, after) = rest.split_once("; after ")?;
            (to, Some(parse_duration_us(after)?))
        }
        None => (text.strip_prefix("goes on at ")?, None),
    };
    let (server, read_only) = parse_server(to)?;
    Some(TimelineEvent::Reconnected {
        server,
        read_only,
        after_us,
    })
}

/// Splits `holds /lock` into the kind and the rest.
fn split_hold_kind(text: &str) -> Option<(HoldKind, &str)> {
    let kinds = [
        (HoldKind::Lock, "holds "),
        (HoldKind::Leadership, "leads at "),
        (HoldKind::Barrier, "is behind the barrier "),
        (HoldKind::Claim, "claims "),
    ];
    kinds
        .into_iter()
        .find_map(|(kind, verb)| Some((kind, text.strip_prefix(verb)?)))
}

fn parse_hold(text: &str) -> Option<TimelineEvent> {
    let (kind, rest) = split_hold_kind(text)?;
    let ends = [
        (" to the end", HoldEnd::EndOfRun),
        (" as a lease", HoldEnd::Lease),
        (", and dies with it", HoldEnd::HolderCrashed),
        (", and will lose it", HoldEnd::Lost),
    ];
    let plain = ends
        .into_iter()
        .find_map(|(suffix, end)| Some((rest.strip_suffix(suffix)?, end)));
    let (object, end) = plain.or_else(|| {
        let (object, ending) = rest.rsplit_once("; ")?;
        let end = match ending.strip_suffix(", and it does not know") {
            Some(expiry) => HoldEnd::SessionExpired {
                at_us: parse_time(expiry.rsplit_once(' ')?.1)?,
            },
            None => HoldEnd::Released {
                after_us: parse_duration_us(ending.strip_prefix("for ")?)?,
            },
        };
        Some((object, end))
    })?;
    let object = match kind {
        HoldKind::Claim => serde_json::from_str(object).ok()?,
        _ => object.into(),
    };
    Some(TimelineEvent::Held { kind, object, end })
}

fn parse_recipe_loss(text: &str) -> Option<TimelineEvent> {
    if let Some(rest) = text.strip_prefix("can no longer be sure that it ") {
        let (kind, object) = split_hold_kind(rest.strip_suffix(", and stops")?)?;
        return Some(TimelineEvent::HoldLost {
            kind,
            object: object.into(),
        });
    }
    if let Some(rest) = text.strip_prefix("writes too late to what ") {
        let object = rest.strip_suffix(" guards: refused, by its token")?.into();
        return Some(TimelineEvent::WriteFenced { object });
    }
    let (path, owner) = text
        .strip_prefix("deletes ")?
        .rsplit_once(", the node of ")?;
    Some(TimelineEvent::DeletedHoldersNode {
        path: path.into(),
        owner: owner.into(),
    })
}

/// Splits off a trailing `; 3 requests unanswered`.
fn split_in_flight(text: &str) -> (&str, u32) {
    let split = text.strip_suffix(" unanswered").and_then(|rest| {
        let (before, count) = rest.rsplit_once("; ")?;
        Some((before, count.split_once(' ')?.0.parse().ok()?))
    });
    split.unwrap_or((text, 0))
}

/// Parses a server's name, and returns its ID and whether it is in read-only mode.
fn parse_server(text: &str) -> Option<(ServerId, bool)> {
    let read_only = text.strip_suffix(", which only reads");
    let id = read_only.unwrap_or(text).strip_prefix('s')?.parse().ok()?;
    Some((ServerId(id), read_only.is_some()))
}

fn parse_session_id(text: &str) -> Option<SessionId> {
    let id = u64::from_str_radix(text.strip_prefix("0x")?, 16).ok()?;
    Some(SessionId(id.cast_signed()))
}

fn parse_time(text: &str) -> Option<Time> {
    parse_duration_us(text).map(Time)
}

/// Reads `7 µs`, `3 ms`, `1.5 s` or `1.500s`.
fn parse_duration_us(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let whole: u64 = whole.parse().ok()?;
    match unit.trim_start() {
        "µs" => Some(whole),
        "ms" => whole.checked_mul(1_000),
        "s" => whole
            .checked_mul(1_000_000)?
            .checked_add(format!("{fraction:0<6}").parse().ok()?),
        _ => None,
    }
}
