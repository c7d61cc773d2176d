//! The released [`TimelineEntry`], which stores its event as a suffix of its text.

use crate::Time;
use crate::engine::released::{Released, all_to_engine};
use crate::report as engine;
use crate::report::stored::{StoredEntry, frozen_text, is_output};
use crate::report::timeline::TimelineEvent;
use serde::{Deserialize, Serialize};

/// Separates an entry's text from its event. The text may contain this character, but the event's
/// JSON escapes it, so the last occurrence is always the separator.
const SEPARATOR: char = '\u{1f}';

/// A line of the timeline.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "StoredEntry", into = "StoredEntry")]
pub struct TimelineEntry {
    /// The virtual time of the event.
    pub at: Time,
    /// The process, such as `s1` or `c2`, or empty for the simulator.
    pub who: String,
    /// The event's category.
    pub topic: Topic,
    /// The text, followed by the encoded event. Read it with [`TimelineEntry::text`] and
    /// [`TimelineEntry::event`].
    pub what: String,
}

impl TimelineEntry {
    /// Creates an entry for an event.
    pub fn new(at: Time, who: String, topic: Topic, event: &TimelineEvent) -> TimelineEntry {
        Self::from_engine(&engine::TimelineEntry::new(
            at,
            who,
            topic.to_engine(),
            event,
        ))
    }

    /// Creates a display-only entry. Its event is [`TimelineEvent::Other`].
    pub fn note(at: Time, who: String, topic: Topic, text: String) -> TimelineEntry {
        Self::from_engine(&engine::TimelineEntry::note(
            at,
            who,
            topic.to_engine(),
            text,
        ))
    }

    /// The event that the entry reports. For a run stored before events had types, the event is
    /// parsed from the text.
    pub fn event(&self) -> TimelineEvent {
        self.to_engine().event()
    }

    /// The entry in English, in the current wording.
    pub fn text(&self) -> String {
        self.to_engine().text()
    }

    /// Like [`TimelineEntry::text`], without session IDs and generated fault labels.
    pub fn short_text(&self) -> String {
        self.to_engine().short_text()
    }

    /// Whether the entry records a claim: the application under test reported that it holds a
    /// resource. Built-in recipes use the same topic for their locks.
    pub fn is_claim(&self) -> bool {
        self.to_engine().is_claim()
    }
}

/// Returns the [short text](TimelineEntry::short_text) of a fault's entry. If an older run recorded
/// the end of a fault without its action, the action is taken from `timeline`.
pub fn fault_description(line: &TimelineEntry, timeline: &[TimelineEntry]) -> String {
    engine::fault_description(&line.to_engine(), &all_to_engine(timeline))
}

impl Released for TimelineEntry {
    type Engine = engine::TimelineEntry;

    fn to_engine(&self) -> engine::TimelineEntry {
        StoredEntry::from(self.clone()).into()
    }

    fn from_engine(entry: &engine::TimelineEntry) -> TimelineEntry {
        StoredEntry::from(entry.clone()).into()
    }
}

impl From<TimelineEntry> for StoredEntry {
    fn from(entry: TimelineEntry) -> StoredEntry {
        let topic = entry.topic.to_engine();
        let parts = entry
            .what
            .rsplit_once(SEPARATOR)
            .filter(|_| !is_output(topic));
        let parts = parts.and_then(|(text, json)| Some((text, serde_json::from_str(json).ok()?)));
        let (text, event) = parts.unwrap_or((&entry.what, None));
        let frozen = || {
            Some(engine::timeline::stored::event(topic, text))
                .filter(|event| frozen_text(event).is_some())
        };
        StoredEntry {
            at_us: entry.at,
            topic,
            what: text.to_owned(),
            event: event.or_else(frozen),
            who: entry.who,
        }
    }
}

impl From<StoredEntry> for TimelineEntry {
    fn from(stored: StoredEntry) -> TimelineEntry {
        let what = match stored.event.filter(|_| !is_output(stored.topic)) {
            None => stored.what,
            // A suffix would break the comparison of a frozen text with its constant.
            Some(event) => frozen_text(&event).unwrap_or_else(|| {
                let json = serde_json::to_string(&event).expect("an event has only string keys");
                format!("{}{SEPARATOR}{json}", stored.what)
            }),
        };
        TimelineEntry {
            at: stored.at_us,
            who: stored.who,
            topic: Topic::from_engine(&stored.topic),
            what,
        }
    }
}

/// The category of a timeline entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// The run enters a new phase, as when all faults end.
    Phase,
    /// A check is violated.
    Violation,
    /// A fault is injected, or cannot be injected.
    Fault,
    /// The script reaches a named point.
    Mark,
    /// A disk fault is skipped.
    Refused,
    /// A lasting fault ends.
    FaultOver,
    /// A leader is established.
    Leader,
    /// A server begins or ends a role.
    Role,
    /// A server stops itself, gets a new disk or restarts.
    Process,
    /// A process crashes, possibly losing unsynced data.
    Death,
    /// A client learns that its session has expired.
    Expiry,
    /// A server recovers from its disk or is synchronized.
    Recovery,
    /// A session starts or ends.
    Session,
    /// A client disconnects or reconnects.
    Connection,
    /// A scripted operation completes.
    Operation,
    /// A recipe notices that it has lost a lock or a leadership term, or acts after losing it.
    RecipeLoss,
    /// A client or program starts to hold a lock, a leadership term or a claim.
    Turn,
    /// A program prints a line to standard output.
    Output,
    /// A program prints a line to standard error, where many programs log.
    ErrorOutput,
}

/// Pairs each released topic with the engine's.
macro_rules! topics {
    ($($released:ident $engine:ident),+) => {
        impl Released for Topic {
            type Engine = engine::Topic;

            fn to_engine(&self) -> engine::Topic {
                match self {
                    $(Topic::$released => engine::Topic::$engine,)+
                }
            }

            fn from_engine(topic: &engine::Topic) -> Topic {
                match topic {
                    $(engine::Topic::$engine => Topic::$released,)+
                }
            }
        }
    };
}
topics! {
    Phase Phase, Violation Violation, Fault Fault, Mark Mark, Refused Refused,
    FaultOver FaultOver, Leader Leader, Role Role, Process Process, Death Crash, Expiry Expiry,
    Recovery Recovery, Session Session, Connection Connection, Operation Operation,
    RecipeLoss RecipeLoss, Turn Hold, Output Output, ErrorOutput ErrorOutput
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::timeline::LAST_READS;
    use crate::report::{ELECTED, STARTS_AGAIN};

    #[test]
    fn user_text_cannot_pose_as_an_event() {
        let text = format!("a: b{SEPARATOR}{{\"type\":\"elected\"}}");
        for topic in [Topic::Output, Topic::Mark] {
            let entry = TimelineEntry::note(Time::ZERO, "app".into(), topic, text.clone());
            assert_eq!(
                (entry.event(), entry.text()),
                (TimelineEvent::Other, text.clone())
            );
            let json = serde_json::to_string(&entry).expect("JSON conversion succeeds");
            assert_eq!(
                serde_json::from_str::<TimelineEntry>(&json).ok(),
                Some(entry)
            );
        }
    }

    #[test]
    fn released_constants_still_match_their_entries() {
        let entry = |topic, event: TimelineEvent| {
            let entry = TimelineEntry::new(Time::ZERO, "s1".into(), topic, &event);
            assert_eq!(entry.event(), event);
            entry.what
        };
        assert_eq!(entry(Topic::Role, TimelineEvent::Elected), ELECTED);
        assert_eq!(
            entry(Topic::Process, TimelineEvent::Restarted),
            STARTS_AGAIN
        );
        let reads = TimelineEvent::FinalReads {
            client: "c4".into(),
        };
        assert!(entry(Topic::Phase, reads).ends_with(LAST_READS));
    }
}
