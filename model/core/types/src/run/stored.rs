//! The JSON forms of a report's parts. Reading one also upgrades the data of earlier releases.

use super::timeline::{self, LAST_READS, TimelineEvent};
use super::{ELECTED, RefusalRecord, STARTS_AGAIN, TimelineEntry, Topic};
use crate::Time;
use crate::fault_labels::implies_generated;
use serde::{Deserialize, Serialize};

/// The JSON form of a [`TimelineEntry`].
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredEntry {
    pub(crate) at_us: Time,
    pub(crate) who: String,
    pub(crate) topic: Topic,
    pub(crate) what: String,
    /// `None` for a program's output, and in runs that were stored before events had types.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) event: Option<TimelineEvent>,
}

/// Whether entries with this topic hold a program's output. Output never has an event, so a program
/// cannot forge one.
pub(crate) fn is_output(topic: Topic) -> bool {
    matches!(topic, Topic::Output | Topic::ErrorOutput)
}

/// Returns the stored text of an event that scripts recognize by comparing it with a released
/// constant, or `None` for any other event.
pub(crate) fn frozen_text(event: &TimelineEvent) -> Option<String> {
    match event {
        TimelineEvent::Elected => Some(ELECTED.into()),
        TimelineEvent::Restarted => Some(STARTS_AGAIN.into()),
        TimelineEvent::FinalReads { client } => Some(format!("is asked by {client} {LAST_READS}")),
        _ => None,
    }
}

impl From<TimelineEntry> for StoredEntry {
    fn from(entry: TimelineEntry) -> StoredEntry {
        let text = frozen_text(&entry.event).or(entry.text);
        StoredEntry {
            at_us: entry.at,
            who: entry.who,
            topic: entry.topic,
            what: text.unwrap_or_else(|| entry.event.to_string()),
            event: (!is_output(entry.topic)).then_some(entry.event),
        }
    }
}

impl From<StoredEntry> for TimelineEntry {
    fn from(stored: StoredEntry) -> TimelineEntry {
        let event = match stored.event {
            _ if is_output(stored.topic) => TimelineEvent::Other,
            Some(event) => event,
            None => timeline::stored::event(stored.topic, &stored.what),
        };
        let is_current = event != TimelineEvent::Other
            && stored.what == frozen_text(&event).unwrap_or_else(|| event.to_string());
        TimelineEntry {
            at: stored.at_us,
            who: stored.who,
            topic: stored.topic,
            event,
            text: (!is_current).then_some(stored.what),
        }
    }
}

/// The JSON form of a [`RefusalRecord`].
#[derive(Serialize, Deserialize)]
pub(super) struct StoredRefusal {
    at_ms: u64,
    fault: String,
    kind: String,
    reason: String,
    /// `None` means the origin that the fault's label implies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generated: Option<bool>,
}

impl From<RefusalRecord> for StoredRefusal {
    fn from(record: RefusalRecord) -> StoredRefusal {
        StoredRefusal {
            generated: Some(record.generated).filter(|it| *it != implies_generated(&record.fault)),
            at_ms: record.at_ms,
            fault: record.fault,
            kind: record.kind,
            reason: record.reason,
        }
    }
}

impl From<StoredRefusal> for RefusalRecord {
    fn from(stored: StoredRefusal) -> RefusalRecord {
        RefusalRecord {
            generated: stored
                .generated
                .unwrap_or_else(|| implies_generated(&stored.fault)),
            at_ms: stored.at_ms,
            fault: stored.fault,
            kind: stored.kind,
            reason: stored.reason,
        }
    }
}
