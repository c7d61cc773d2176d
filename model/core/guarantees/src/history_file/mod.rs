//! Defines the lines of zabsim's own history format, and writes them.
//!
//! A file contains the settings, the initial tree if there is one, the events, the committed log if
//! it is known, and an end marker. The marker counts the events and transactions.
//!
//! `zabsim record` uses the same format, and sets `recorded` in the settings line. If a file has no
//! settings line, defaults apply. A file without the end marker is rejected as truncated.

pub mod tree_lines;

use crate::checks::{Options, Staleness};
use crate::committed_log::{CommittedLog, CommittedTxn};
use crate::reference::start::Start;
use crate::reference::{InitialTree, Settings};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use zabsim_types::access::AccessControl;
use zabsim_types::{HistoryEvent, ProcessId, Time, Unaware};

/// The `type` of the settings line.
pub const SETTINGS: &str = "settings";

/// The first line of a zabsim history.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SettingsLine {
    time_us: u64,
    r#type: String,
    /// See [`Options::settings`].
    pub settings: Settings,
    /// See [`Options::quiet_end`].
    #[serde(default)]
    pub quiet_end: bool,
    /// See [`Options::staleness`].
    #[serde(default)]
    pub staleness: Option<Staleness>,
    /// See [`Options::unaware`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unaware: Vec<Unaware>,
    /// See [`Options::leader_may_lag`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leader_may_lag: bool,
    /// The real servers that the history was recorded from, or `None` for a simulated run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<Recorded>,
    /// The clients that have their own IP address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<(ProcessId, Ipv4Addr)>,
    /// The servers' access control settings, or `None` for the defaults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<AccessControl>,
}

/// The real servers that a history was recorded from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Recorded {
    /// The number of servers.
    pub servers: u32,
    /// Whether all servers are on the recorder's machine, so that they see clients at 127.0.0.1.
    pub loopback: bool,
}

/// The `type` of a log line.
pub const TXN: &str = "txn";

/// A line that holds one committed transaction.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TxnLine<'a> {
    time_us: u64,
    r#type: Cow<'a, str>,
    /// The transaction.
    pub committed: Cow<'a, CommittedTxn>,
}

/// The `type` of the end marker.
pub const END: &str = "end";

/// The last line of a zabsim history.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndLine {
    time_us: u64,
    r#type: String,
    /// The number of events in the file.
    pub events: u64,
    /// The number of log lines. `None` if the log is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<u64>,
}

/// Writes a history in the format of saved runs: settings, events, committed log and end marker.
pub fn write(
    out: impl Write,
    options: &Options,
    events: &[HistoryEvent],
    log: Option<&CommittedLog>,
) -> io::Result<()> {
    write_from(None, out, options, events, log)
}

/// Like [`write()`], for servers that started from `tree`. `None` is an empty database.
pub fn write_from(
    tree: Option<&InitialTree>,
    out: impl Write,
    options: &Options,
    events: &[HistoryEvent],
    log: Option<&CommittedLog>,
) -> io::Result<()> {
    write_history(Start::from_tree(tree), out, options, events, log)
}

/// Like [`write()`], for servers that started as `start` describes.
pub fn write_history(
    start: Start<'_>,
    out: impl Write,
    options: &Options,
    events: &[HistoryEvent],
    log: Option<&CommittedLog>,
) -> io::Result<()> {
    let mut writer = Writer::with_access(out, options, None, start.access)?;
    if let Some(tree) = start.tree {
        writer.initial_tree(tree)?;
    }
    for event in events {
        writer.event(event)?;
    }
    writer.end(log)
}

/// Writes a history incrementally. The file is incomplete until [`end`](Self::end) is called.
pub struct Writer<W> {
    out: W,
    /// The number of events written.
    events: u64,
    /// The time of the last event.
    last: Time,
}

impl<W: Write> Writer<W> {
    /// Writes the settings line. `recorded` describes the real servers, and is `None` for a
    /// simulated run.
    pub fn begin(out: W, options: &Options, recorded: Option<Recorded>) -> io::Result<Writer<W>> {
        Writer::with_access(out, options, recorded, AccessControl::default())
    }

    fn with_access(
        mut out: W,
        options: &Options,
        recorded: Option<Recorded>,
        access: AccessControl,
    ) -> io::Result<Writer<W>> {
        let line = SettingsLine {
            time_us: 0,
            r#type: SETTINGS.to_owned(),
            settings: options.settings.clone(),
            quiet_end: options.quiet_end,
            staleness: options.staleness.clone(),
            unaware: options.unaware.clone(),
            leader_may_lag: options.leader_may_lag,
            addresses: options.client_addresses().collect(),
            access: (access != AccessControl::default()).then_some(access),
            recorded,
        };
        out.write_all(&line_of(&line)?)?;
        Ok(Writer {
            out,
            events: 0,
            last: Time::ZERO,
        })
    }

    /// Writes the nodes and sessions that exist before the history. Call this at most once,
    /// directly after `begin`.
    pub fn initial_tree(&mut self, tree: &InitialTree) -> io::Result<()> {
        tree_lines::write(&mut self.out, tree)
    }

    /// Writes the next event.
    pub fn event(&mut self, event: &HistoryEvent) -> io::Result<()> {
        self.events += 1;
        self.last = event.time;
        self.out.write_all(&event_line(event)?)
    }

    /// Writes a `nemesis` line, which records that the fault `what` was injected.
    pub fn note(&mut self, time: Time, what: &str) -> io::Result<()> {
        let line = serde_json::json!({ "time_us": time, "type": "nemesis", "op": what });
        self.out.write_all(&line_of(&line)?)
    }

    /// Writes the log, if it is known, and the last line.
    pub fn end(mut self, log: Option<&CommittedLog>) -> io::Result<()> {
        // Log lines carry the time of the last event. The leader's own timestamp is inside each
        // transaction.
        let time_us = self.last.0;
        for txn in log.iter().flat_map(|log| &log.txns) {
            self.out.write_all(&txn_line(time_us, txn)?)?;
        }
        let line = EndLine {
            time_us,
            r#type: END.to_owned(),
            events: self.events,
            transactions: log.map(|log| log.txns.len() as u64),
        };
        self.out.write_all(&line_of(&line)?)?;
        self.out.flush()
    }
}

// `event_line` and `txn_line` produce nearly all lines. They are not generic, so they are compiled
// only once.
fn event_line(event: &HistoryEvent) -> io::Result<Vec<u8>> {
    line_of(event)
}

fn txn_line(time_us: u64, txn: &CommittedTxn) -> io::Result<Vec<u8>> {
    line_of(&TxnLine {
        time_us,
        r#type: TXN.into(),
        committed: Cow::Borrowed(txn),
    })
}

/// Serializes `value` as one JSON line, including the newline.
fn line_of(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    Ok(line)
}

/// Reads the events of a file that [`write()`] wrote, and ignores its settings and log. Fails if
/// the file is truncated. `zabsim-model` has the reader that validates any other file.
pub fn read_events(text: &str) -> io::Result<Vec<HistoryEvent>> {
    let mut lines = text.lines();
    let end: EndLine = serde_json::from_str(lines.next_back().unwrap_or_default())?;
    let events = lines.skip(1).take(end.events as usize);
    let events: Vec<HistoryEvent> = events.map(serde_json::from_str).collect::<Result<_, _>>()?;
    match events.len() as u64 == end.events {
        true => Ok(events),
        false => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "the end marker counts {} events, but the file has {}",
                end.events,
                events.len()
            ),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{CallId, HistoryKind, Op, SessionId};

    #[test]
    fn events_are_read_back_unless_lines_are_missing() {
        let event = |id: u64| HistoryEvent {
            time: Time(id),
            process: ProcessId(1),
            session: SessionId(7),
            kind: HistoryKind::Invoke {
                id: CallId(id),
                request: Op::CloseSession,
            },
        };
        let events = [event(1), event(2)];
        let mut file = Vec::new();
        write(&mut file, &Options::default(), &events, None).expect("writing to memory succeeds");
        let text = String::from_utf8(file).expect("the text is valid UTF-8");
        assert_eq!(read_events(&text).expect("the file is complete"), events);
        for missing in 0..text.lines().count() {
            let mut lines: Vec<&str> = text.lines().collect();
            lines.remove(missing);
            assert!(read_events(&lines.join("\n")).is_err(), "line {missing}");
        }
    }
}
