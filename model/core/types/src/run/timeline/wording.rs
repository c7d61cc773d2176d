//! The English text of timeline events. Nothing parses it.

use super::{ConnectionEnd, HoldEnd, HoldKind, Preemption, TimelineEvent};
use crate::fault_labels::implies_generated;
use crate::run::LONE_CHECK;
use crate::text::{quoted, rounded_duration};
use std::fmt;

impl fmt::Display for Preemption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let site = &self.site;
        let place = match self.location.as_str() {
            // The site of a system call starts with "before" or "after".
            "" if site.ends_with("()") => site.clone(),
            "" => format!("at {site}"),
            location if location == site => format!("at {location}"),
            location => format!("at {location} ({site})"),
        };
        // The program chooses these names, so they may contain line breaks.
        let names = format!("{}, {place}", self.thread).replace(char::is_control, " ");
        write!(
            f,
            "for {} in thread {names}",
            rounded_duration(self.duration_us)
        )
    }
}

impl TimelineEvent {
    /// Describes the event without per-subject details, so that reports can merge the entries of
    /// several subjects. `is_plural` selects the form for several subjects.
    pub fn headline(&self, is_plural: bool) -> String {
        use TimelineEvent::*;
        // The verb endings and words that agree with the subject, each named after its singular
        // form.
        let (s, es, is, its, it) = match is_plural {
            true => ("", "", "are", "their", "they"),
            false => ("s", "es", "is", "its", "it"),
        };
        let plural_suffix = if is_plural { "s" } else { "" };
        let mode = |read_only: &bool| if *read_only { " (read-only)" } else { "" };
        match self {
            FaultsEnded => "fault injection ends; all clients must now finish".into(),
            FinalReads { client } => format!("serves the final reads of {client}"),
            Violated { check } => format!("{check} is violated"),
            FaultInjected { label, action, .. } => format!("{label}: {action}"),
            FaultEnded { label, .. } => format!("fault ended: {label}"),
            Looking { reason: None } => format!("start{s} an election"),
            Looking {
                reason: Some(reason),
            } => format!("start{s} an election: {reason}"),
            Elected => format!("{is} elected"),
            LeaderEstablished { epoch } => format!("lead{s} epoch {epoch}"),
            SteppedDown { reason } => format!("step{s} down: {reason}"),
            Following { leader } => format!("follow{s} {leader}"),
            Observing { leader } => format!("observe{s} {leader}"),
            Crashed { .. } => format!("crash{es}"),
            Restarted => format!("restart{s}"),
            Preempted(preemption) => format!("{is} preempted {preemption}"),
            Instrumented { method } => format!("get{s} preemption sites ({method})"),
            ProgramStarted => format!("start{s}"),
            PeerConnections {
                peer,
                port,
                end: ConnectionEnd::Refused,
                ..
            } => format!("{is} refused by {peer}:{port}"),
            PeerConnections { peer, port, .. } => format!("{is} connected to {peer}:{port}"),
            Warning { summary } => format!("warning: {summary}"),
            ProgramFailed { summary } | Operation { summary, .. } => summary.clone(),
            LeaderExpiredSession { session, owner, .. } => match owner {
                Some(owner) => self.expiry_of(owner, false),
                None => format!("expires session {session}"),
            },
            SessionOpened {
                server,
                read_only,
                first,
                ..
            } => {
                let (a, new) = (
                    if is_plural { "" } else { "a " },
                    if *first { "" } else { "new " },
                );
                format!(
                    "open{s} {a}{new}session{plural_suffix} on {server}{}",
                    mode(read_only)
                )
            }
            SessionExpired { .. } => format!("learn{s} that {its} session{plural_suffix} expired"),
            ConnectionLost {
                server, lone_check, ..
            } => {
                let to = server.map_or(String::new(), |server| format!(" to {server}"));
                let why = if *lone_check { LONE_CHECK } else { "" };
                format!("lose{s} {its} connection{plural_suffix}{to}{why}")
            }
            Reconnected {
                server, read_only, ..
            } => {
                format!("reconnect{s} to {server}{}", mode(read_only))
            }
            Held { kind, object, .. } => describe_hold(*kind, object, is_plural),
            HoldLost { kind, object } => {
                let holding = describe_hold(*kind, object, is_plural);
                format!("stop{s} because {it} can no longer be sure that {it} {holding}")
            }
            WriteFenced { object } => {
                format!("write{s} with a stale fencing token for {object} and {is} rejected")
            }
            DeletedHoldersNode { path, owner } => format!("delete{s} {path}, which {owner} owns"),
            Other => String::new(),
        }
    }

    /// The headline of a [`TimelineEvent::LeaderExpiredSession`]. `owners` names the clients whose
    /// sessions expire, and `is_plural` specifies whether there are several.
    pub fn expiry_of(&self, owners: &str, is_plural: bool) -> String {
        let previous = match self {
            TimelineEvent::LeaderExpiredSession {
                superseded: true, ..
            } => "previous ",
            _ => "",
        };
        let plural_suffix = if is_plural { "s" } else { "" };
        format!("expires the {previous}session{plural_suffix} of {owners}")
    }

    /// The details that follow the headline, including their leading punctuation.
    pub fn details(&self) -> String {
        use TimelineEvent::*;
        match self {
            FaultInjected {
                due_us: Some(due), ..
            } => {
                format!(" (due at {due}, but had no target then)")
            }
            Crashed {
                disk: Some(disk), ..
            } => format!("; {disk}"),
            Crashed { in_flight, .. } | ConnectionLost { in_flight, .. } => match in_flight {
                0 => String::new(),
                1 => "; 1 request in flight".into(),
                count => format!("; {count} requests in flight"),
            },
            SessionOpened {
                client: Some(client),
                ..
            } => format!(" as c{}", client.0),
            Reconnected {
                after_us: Some(us), ..
            } => format!(" after {}", rounded_duration(*us)),
            PeerConnections {
                count,
                duration_us,
                end,
                ..
            } => describe_connections(*count, *duration_us, *end),
            Held { end, .. } => match end {
                HoldEnd::Released { after_us } => format!(" for {}", rounded_duration(*after_us)),
                HoldEnd::Lost => " until its connection is lost".into(),
                HoldEnd::HolderCrashed => " until it crashes".into(),
                HoldEnd::SessionExpired { at_us } => {
                    format!(", unaware that its session expires at {at_us}")
                }
                HoldEnd::Lease => " as a lease".into(),
                HoldEnd::EndOfRun => " until the end of the run".into(),
            },
            _ => String::new(),
        }
    }

    /// The text without session IDs and generated fault labels.
    pub fn short_text(&self) -> String {
        match self {
            TimelineEvent::FaultInjected { label, action, .. } if is_generated(label) => {
                format!("{action}{}", self.details())
            }
            TimelineEvent::FaultEnded {
                label,
                action: Some(action),
            } if is_generated(label) => {
                format!("end of the fault that {action}")
            }
            _ => self.headline(false) + &self.details(),
        }
    }
}

impl fmt::Display for TimelineEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.headline(false), self.details())?;
        match self {
            TimelineEvent::SessionExpired { session }
            | TimelineEvent::LeaderExpiredSession {
                session,
                owner: Some(_),
                ..
            } => {
                write!(f, " ({session})")
            }
            _ => Ok(()),
        }
    }
}

/// Describes holding `object`, as in `holds /lock`. `is_plural` selects the form for several
/// holders.
fn describe_hold(kind: HoldKind, object: &str, is_plural: bool) -> String {
    let (s, is) = if is_plural { ("", "are") } else { ("s", "is") };
    match kind {
        HoldKind::Lock => format!("hold{s} {object}"),
        HoldKind::Leadership => format!("lead{s} {object}"),
        HoldKind::Barrier => format!("{is} inside the barrier {object}"),
        HoldKind::Claim => format!("claim{s} {}", quoted(object)),
    }
}

/// The details of a [`TimelineEvent::PeerConnections`].
fn describe_connections(count: u32, duration_us: u64, end: ConnectionEnd) -> String {
    let duration = rounded_duration(duration_us);
    let period = match end {
        ConnectionEnd::Refused if count == 1 => return String::new(),
        ConnectionEnd::Refused => return format!(" {count} times in {duration}"),
        ConnectionEnd::Closed => format!(" for {duration}"),
        ConnectionEnd::ClosedByPeer => format!(" for {duration}, until the peer closes"),
        ConnectionEnd::Reset => format!(" for {duration}, until a reset"),
        ConnectionEnd::TimedOut => format!(" for {duration}, until a TCP timeout"),
        ConnectionEnd::ProgramEnded => format!(" for {duration}, until its process ends"),
        ConnectionEnd::EndOfRun => " until the end of the run".into(),
    };
    match count {
        1 => period,
        _ => format!("{period} ({count} connections)"),
    }
}

/// Whether zabsim generated the label, as it does for random faults and unlabeled scripted faults.
fn is_generated(label: &str) -> bool {
    let is_number = |rest: &str| rest.bytes().all(|byte| byte.is_ascii_digit());
    let numbered = label.strip_prefix("fault-").or(label.strip_prefix("test-"));
    numbered.is_some_and(is_number) || implies_generated(label) && !label.contains(' ')
}
