//! Writes histories in zabsim's own format, and parses the lines of that format that are not
//! events.
//!
//! A file contains the settings, the initial tree if there is one, the events, the committed log if
//! it is known, and an end marker. The marker counts the events and transactions.
//!
//! `zabsim record` uses the same format, and sets `recorded` in the settings line. If a file has no
//! settings line, defaults apply. A file without the end marker is rejected as truncated.

use crate::checks::{Options, Staleness};
use crate::committed_log::{CommittedLog, CommittedTxn};
use crate::intake::json_error_message;
use crate::reference::start::Start;
use crate::reference::{InitialTree, Settings};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use zabsim_types::internal::access::AccessControl;
use zabsim_types::{HistoryEvent, ProcessId, Time, Unaware};

/// The check options from the settings line, other than the servers' configuration.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct CheckOptions {
    /// See [`Options::quiet_end`].
    pub quiet_end: bool,
    /// See [`Options::staleness`].
    pub staleness: Option<Staleness>,
    /// See [`Options::unaware`].
    pub unaware: Vec<Unaware>,
    /// See [`Options::leader_may_lag`].
    pub leader_may_lag: bool,
    /// Clients that have their own IP address: [`Options::client_addresses`].
    pub addresses: Vec<(ProcessId, Ipv4Addr)>,
    /// Whether the servers enforce ACLs, and which schemes they accept.
    pub access: AccessControl,
}

/// The `type` of the settings line.
pub(crate) const SETTINGS: &str = "settings";

/// The first line of a zabsim history. Fields that share a name with a field of `Options` have the
/// same meaning.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SettingsLine {
    time_us: u64,
    r#type: String,
    pub settings: Settings,
    #[serde(default)]
    pub quiet_end: bool,
    #[serde(default)]
    pub staleness: Option<Staleness>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unaware: Vec<Unaware>,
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
pub(crate) const TXN: &str = "txn";

/// A line that holds one committed transaction.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TxnLine<'a> {
    time_us: u64,
    r#type: Cow<'a, str>,
    pub committed: Cow<'a, CommittedTxn>,
}

/// The `type` of the end marker.
pub(crate) const END: &str = "end";

/// The last line of a zabsim history.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EndLine {
    time_us: u64,
    r#type: String,
    /// The number of events in the file.
    pub events: u64,
    /// The number of log lines. `None` if the log is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<u64>,
}

/// The settings and log that have been read so far.
#[derive(Default)]
pub(crate) struct Metadata {
    /// The servers' configuration.
    pub settings: Option<Settings>,
    /// The remaining check options.
    pub options: CheckOptions,
    /// The real servers. `None` for a simulated run.
    pub recorded: Option<Recorded>,
    /// The log, which is complete once the end marker has been read.
    pub log: Option<CommittedLog>,
}

impl Metadata {
    /// Whether the log has started, after which no events may follow.
    pub fn is_after_events(&self) -> bool {
        self.log.is_some()
    }

    /// Parses the settings line. `is_first` is whether it is the file's first line, as it must be.
    pub fn read_settings(&mut self, text: &str, is_first: bool) -> Result<(), String> {
        if self.settings.is_some() {
            return Err(
                "duplicate `settings` line\nhint: put all server settings on the first line".into(),
            );
        }
        if !is_first {
            return Err(
                "misplaced `settings` line\nhint: put the server settings on the first line".into(),
            );
        }
        let line: SettingsLine = parse_json(text, "invalid server settings")?;
        self.settings = Some(line.settings);
        self.recorded = line.recorded;
        self.options = CheckOptions {
            quiet_end: line.quiet_end,
            staleness: line.staleness,
            unaware: line.unaware,
            leader_may_lag: line.leader_may_lag,
            addresses: line.addresses,
            access: line.access.unwrap_or_default(),
        };
        Ok(())
    }

    /// Parses a log line.
    pub fn read_txn(&mut self, text: &str) -> Result<(), String> {
        let line: TxnLine<'_> = parse_json(text, "invalid log transaction")?;
        let txn = line.committed.into_owned();
        let log = self.log.get_or_insert_default();
        if let Some(before) = log.txns.last().filter(|before| before.zxid >= txn.zxid) {
            return Err(format!(
                "transaction {} follows {}; the log must be in zxid order",
                txn.zxid, before.zxid
            ));
        }
        log.txns.push(txn);
        Ok(())
    }

    /// Parses the end marker and verifies its counts. `events` is the number of events read.
    pub fn read_end_marker(&mut self, text: &str, events: u64) -> Result<(), String> {
        let line: EndLine = parse_json(text, "invalid end marker")?;
        let transactions = self.log.as_ref().map_or(0, |log| log.txns.len() as u64);
        let counted = line.transactions.unwrap_or(0);
        for (what, counted, found) in [
            ("events", line.events, events),
            ("transactions", counted, transactions),
        ] {
            if counted != found {
                return Err(format!(
                    "the end marker counts {counted} {what}, but the file has {found}: lines were \
                     removed or added"
                ));
            }
        }
        if line.transactions.is_some() {
            // A count of 0 means that the log is known and empty.
            self.log.get_or_insert_default();
        }
        Ok(())
    }
}

/// Parses a line. `context` is the prefix of the error message.
fn parse_json<'t, T: Deserialize<'t>>(text: &'t str, context: &str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| format!("{context}: {}", json_error_message(&error)))
}

/// Writes a history in the format of saved runs: settings, events, committed log and end marker.
///
/// ```
/// use zabsim_model::znode::{read, write};
/// use zabsim_model::{Options, Settings, CommittedLog};
///
/// let settings = Settings { local_sessions: true, ..Settings::default() };
/// let options = Options { settings: settings.clone(), ..Options::default() };
/// let mut file = Vec::new();
/// write(&mut file, &options, &[], Some(&CommittedLog::default())).expect("writing succeeds");
/// let recording = read(&file[..], &mut |_| {})
///     .expect("the history is valid");
/// assert_eq!(recording.settings, Some(settings));
/// assert_eq!(recording.log, Some(CommittedLog::default()));
/// ```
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
        super::tree_lines::write(&mut self.out, tree)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::znode::{options_for, read};

    #[test]
    fn leader_may_lag_round_trips_through_a_saved_run() {
        for leader_may_lag in [false, true] {
            let options = Options {
                leader_may_lag,
                ..Options::default()
            };
            let mut file = Vec::new();
            write(&mut file, &options, &[], None).expect("writing to memory succeeds");
            let recording = read(&file[..], &mut |_| {}).expect("the history is valid");
            assert_eq!(options_for(&recording).leader_may_lag, leader_may_lag);
        }
    }
}
