//! A line of the short timeline. A line's *subjects* are the processes that it describes, and
//! several subjects share a line if they did the same thing.

use super::RankedEntry;
use std::fmt;
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{SessionId, Time};

/// One event, or several similar ones.
pub(super) struct Line {
    pub(super) at: Time,
    pub(super) topic: Topic,
    /// The names of the processes that the events concern. Never empty.
    pub(super) who: Vec<String>,
    /// The events, in order. Never empty.
    pub(super) events: Vec<TimelineEvent>,
    /// The text to display. `None` uses the event's default text.
    text: Option<String>,
    /// Whether the line is about several clients that replace their expired sessions together.
    is_mass_reopen: bool,
}

impl Line {
    pub(super) fn from_item(item: &RankedEntry<'_>) -> Line {
        let note = || (item.event == TimelineEvent::Other).then(|| item.entry.text());
        Line {
            at: item.entry.at,
            topic: item.entry.topic,
            who: vec![item.entry.who.clone()],
            events: vec![item.event.clone()],
            text: item.text.clone().or_else(note),
            is_mass_reopen: item.is_mass_reopen,
        }
    }

    /// Whether this type of event can share a line with others.
    pub(super) fn can_merge(&self) -> bool {
        use Topic::{Connection, Death, Expiry, RecipeLoss, Role, Session};
        let is_topic = matches!(
            self.topic,
            Role | Death | Expiry | Session | Connection | RecipeLoss
        );
        self.text.is_none() && (is_topic || self.events[0] == TimelineEvent::Restarted)
    }

    /// Whether `new`, which has one subject, can be merged into this line.
    pub(super) fn can_absorb(&self, new: &Line) -> bool {
        let is_same_subject = self.who.contains(&new.who[0]);
        match (
            session_expiry(&self.events[0]),
            session_expiry(&new.events[0]),
        ) {
            (Some(expiry), Some(new_expiry)) => {
                is_same_subject && expiry.is_superseded == new_expiry.is_superseded
            }
            _ if is_same_subject || !self.can_merge() => false,
            _ if self.is_mass_reopen || new.is_mass_reopen => {
                self.is_mass_reopen == new.is_mass_reopen
            }
            _ => common_part(&self.events[0]) == common_part(&new.events[0]),
        }
    }

    /// Adds the subject and the event of `new` to this line. The caller must first check
    /// `can_absorb`.
    pub(super) fn merge(&mut self, mut new: Line) {
        if !self.who.contains(&new.who[0]) {
            self.who.append(&mut new.who);
        }
        self.events.append(&mut new.events);
    }

    /// Returns the text of the event column, in the plural if the line has several events.
    pub(super) fn description(&self, report: &RunReport) -> String {
        let first = &self.events[0];
        if self.events.len() == 1 {
            return self.text.clone().unwrap_or_else(|| first.short_text());
        }
        let expiries = self.events.iter().filter_map(session_expiry);
        let owners: Vec<String> = expiries.map(|expiry| expiry.owner.to_string()).collect();
        if !owners.is_empty() {
            let owners = format_subjects(&owners, report);
            return first.expiry_of(&owners.column, true) + &in_parentheses(owners.overflow);
        }
        let description = match self.is_mass_reopen {
            true => "open new sessions".to_string(),
            false => first.headline(true) + &self.shared_details(),
        };
        description + &in_parentheses(format_subjects(&self.who, report).overflow)
    }

    /// Returns the details of a merged line, with the total of in-flight requests. Returns an empty
    /// string if the events differ in any other detail.
    fn shared_details(&self) -> String {
        let mut events = self.events.clone();
        let total = events
            .iter_mut()
            .filter_map(in_flight)
            .map(|count| *count)
            .fold(0, u32::saturating_add);
        events
            .iter_mut()
            .filter_map(in_flight)
            .for_each(|count| *count = total);
        let details = events[0].details();
        let is_shared = events.iter().all(|event| event.details() == details);
        if is_shared { details } else { String::new() }
    }

    /// Returns the text of the subject column.
    pub(super) fn subject(&self, report: &RunReport) -> String {
        match self.topic {
            Topic::Fault | Topic::FaultOver | Topic::Refused => "fault".to_string(),
            Topic::Mark => "script".to_string(),
            _ => format_subjects(&self.who, report).column,
        }
    }
}

/// The displayed form of a line's subjects.
struct Subjects {
    /// The text of the subject column, such as `c1 c2`, `c1 to c7` or `all but c5`. If the names do
    /// not fit, it is a count, such as `7 clients`.
    column: String,
    /// The names that did not fit, for display after the event. `None` if the column identifies the
    /// subjects, or if the names exceed [`NAMES_MAX`].
    overflow: Option<String>,
}

impl Subjects {
    fn in_column(column: String) -> Subjects {
        Subjects {
            column,
            overflow: None,
        }
    }
}

/// Formats the subjects `who`, and abbreviates them if they do not fit the subject column.
fn format_subjects(who: &[String], report: &RunReport) -> Subjects {
    let mut names: Vec<Name<'_>> = who.iter().map(|name| Name::parse(name)).collect();
    names.sort_unstable();
    let all = names.iter().map(Name::to_string).collect::<Vec<_>>();
    let all = all.join(" ");
    let fits = |text: &String| text.chars().count() <= SUBJECT_MAX;
    if names.len() <= ALWAYS_NAMED_MAX || fits(&all) {
        return Subjects::in_column(all);
    }
    let all_have_prefix =
        |prefix| (names.iter()).all(|name| name.prefix == prefix && name.number.is_some());
    let (what, prefix, total) = match (all_have_prefix("s"), all_have_prefix("c")) {
        (true, _) => ("servers", "s", report.servers),
        (_, true) => ("clients", "c", report.clients),
        _ => ("programs", "", 0),
    };
    let count = format!("{} {what}", names.len());
    let numbers = (1..=total).map(Some);
    let others = numbers.map(|number| Name { prefix, number });
    let others: Vec<Name<'_>> = others.filter(|other| !names.contains(other)).collect();
    let mut candidates = vec![join_as_ranges(&names)];
    if total > 0 {
        match others.is_empty() {
            true => return Subjects::in_column(format!("all {count}")),
            false => candidates.push(format!("all but {}", join_as_ranges(&others))),
        }
    }
    candidates.sort_by_key(String::len);
    let shortest = candidates.swap_remove(0);
    match fits(&shortest) {
        true => Subjects::in_column(shortest),
        false => Subjects {
            column: count,
            overflow: Some(shortest).filter(|names| names.len() <= NAMES_MAX),
        },
    }
}

/// A process name split into prefix and number, such as `c` and 12.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Name<'a> {
    /// The part before `number`. It is the whole name if `number` is `None`.
    prefix: &'a str,
    /// The trailing number, or `None` if there is none or it starts with a zero.
    number: Option<u32>,
}

impl Name<'_> {
    fn parse(name: &str) -> Name<'_> {
        let prefix = name.trim_end_matches(|c: char| c.is_ascii_digit());
        let number = Some(&name[prefix.len()..]).filter(|number| !number.starts_with('0'));
        match number.and_then(|number| number.parse().ok()) {
            None => Name {
                prefix: name,
                number: None,
            },
            number => Name { prefix, number },
        }
    }

    fn directly_precedes(&self, next: &Name<'_>) -> bool {
        let number = self.number.map(|number| number + 1);
        self.prefix == next.prefix && number.is_some() && number == next.number
    }
}

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.prefix)?;
        self.number.map_or(Ok(()), |number| write!(f, "{number}"))
    }
}

/// Joins sorted names, with a range for three or more consecutive ones: `c1 to c4, c7`.
fn join_as_ranges(names: &[Name<'_>]) -> String {
    let ranges = names.chunk_by(Name::directly_precedes);
    let ranges: Vec<String> = ranges
        .flat_map(|consecutive| match consecutive {
            [first, _, .., last] => vec![format!("{first} to {last}")],
            few => few.iter().map(Name::to_string).collect(),
        })
        .collect();
    let has_range = ranges.iter().any(|range| range.contains(" to "));
    ranges.join(if has_range { ", " } else { " " })
}

fn in_parentheses(names: Option<String>) -> String {
    names.map_or(String::new(), |names| format!(" ({names})"))
}

/// The maximum width of the subject column, which fits five short names.
pub(super) const SUBJECT_MAX: usize = 14;

/// A line with at most this number of subjects names all of them, regardless of width.
const ALWAYS_NAMED_MAX: usize = 3;

/// The maximum length of the names that follow an event.
const NAMES_MAX: usize = 60;

/// A client's session that a leader expired.
struct SessionExpiry<'a> {
    /// The name of the client.
    owner: &'a str,
    /// Whether the client already had a newer session.
    is_superseded: bool,
}

/// Returns the expiry that `event` reports. Returns `None` for other events, and if the session's
/// client is unknown.
fn session_expiry(event: &TimelineEvent) -> Option<SessionExpiry<'_>> {
    match event {
        TimelineEvent::LeaderExpiredSession {
            owner, superseded, ..
        } => Some(SessionExpiry {
            owner: owner.as_deref()?,
            is_superseded: *superseded,
        }),
        _ => None,
    }
}

/// Returns the event's count of in-flight requests, if it has one.
fn in_flight(event: &mut TimelineEvent) -> Option<&mut u32> {
    match event {
        TimelineEvent::Crashed { in_flight, .. }
        | TimelineEvent::ConnectionLost { in_flight, .. } => Some(in_flight),
        _ => None,
    }
}

/// Returns a copy of `event` without the details that may differ between the subjects of one line.
fn common_part(event: &TimelineEvent) -> TimelineEvent {
    let mut event = event.clone();
    match &mut event {
        TimelineEvent::Crashed { disk, in_flight } => (*disk, *in_flight) = (None, 0),
        TimelineEvent::ConnectionLost { in_flight, .. } => *in_flight = 0,
        TimelineEvent::Reconnected { after_us, .. } => *after_us = None,
        TimelineEvent::SessionOpened { client, .. } => *client = None,
        TimelineEvent::SessionExpired { session } => *session = SessionId::NONE,
        _ => {}
    }
    event
}
