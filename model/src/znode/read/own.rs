//! The lines that a history of ours has besides its events: the first, which says what the servers were told and how the run
//! ended; behind the events the log that the servers committed, one transaction a line, where it is known; and the last, which
//! counts both.
//!
//! `zabsim record` writes the same of real servers, and says so on the first line.
//!
//! Without the first, the servers were told nothing, and of the end nothing is known. Without the last, the file was cut off: it
//! is written when everything else is, and nothing follows it.

use crate::checks::{Options, Staleness};
use crate::committed_log::{CommittedLog, CommittedTxn};
use crate::intake::said_of_json;
use crate::reference::Settings;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io::{self, Write};
use zabsim_types::{HistoryEvent, Time, Unaware};

/// What a run of ours says of its end. A recorded history says nothing of it.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct End {
    /// Whether it was quiet: [`Options::quiet_end`].
    pub quiet: bool,
    /// How old the state of an answer may be: [`Options::staleness`].
    pub staleness: Option<Staleness>,
    /// When holders of claims could not know what happened: [`Options::unaware`].
    pub unaware: Vec<Unaware>,
    /// Whether its servers were real ones: [`Options::leader_may_lag`].
    pub leader_may_lag: bool,
}

/// The type of the line that says what the servers were told.
pub(crate) const SETTINGS: &str = "settings";

/// The first line of a history of ours.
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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<Recorded>,
}

/// The real servers that a history was recorded in front of, where it is of no run of ours.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Recorded {
    /// How many there are.
    pub servers: u32,
    /// Whether all of them are on the recorder's machine, so that they see its clients at 127.0.0.1.
    pub loopback: bool,
}

/// The type of the lines of the log.
pub(crate) const TXN: &str = "txn";

/// One transaction of the log of a history of ours.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TxnLine<'a> {
    time_us: u64,
    r#type: Cow<'a, str>,
    pub committed: Cow<'a, CommittedTxn>,
}

/// The type of the line that says that nothing follows.
pub(crate) const END: &str = "end";

/// The last line of a history of ours.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EndLine {
    time_us: u64,
    r#type: String,
    /// How many events come before it.
    pub events: u64,
    /// And how many lines of the log; none where the log is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<u64>,
}

/// What a history of ours says besides its events, as far as it was read.
#[derive(Default)]
pub(crate) struct Beside {
    /// What the servers were told.
    pub settings: Option<Settings>,
    /// How the run ended.
    pub end: End,
    /// Where it is of no run.
    pub recorded: Option<Recorded>,
    /// The log, as far as it was read; whole when the end was.
    pub log: Option<CommittedLog>,
}

impl Beside {
    /// Whether the log has begun. No events follow.
    pub fn is_behind_events(&self) -> bool {
        self.log.is_some()
    }

    /// A line that says what the servers were told.
    pub fn told(&mut self, text: &str, is_first: bool) -> Result<(), String> {
        if self.settings.is_some() {
            return Err("a second line of type `settings`; only the first line of a history says what the servers were told".into());
        }
        if !is_first {
            return Err("a line of type `settings` behind other lines; what the servers were told stands on the first line".into());
        }
        let line: SettingsLine = parsed(text, "this is not what servers can be told")?;
        self.settings = Some(line.settings);
        self.recorded = line.recorded;
        self.end = End {
            quiet: line.quiet_end,
            staleness: line.staleness,
            unaware: line.unaware,
            leader_may_lag: line.leader_may_lag,
        };
        Ok(())
    }

    /// A transaction of the log.
    pub fn committed(&mut self, text: &str) -> Result<(), String> {
        let line: TxnLine<'_> = parsed(text, "this is no transaction of a log")?;
        let txn = line.committed.into_owned();
        let log = self.log.get_or_insert_default();
        if let Some(before) = log.txns.last().filter(|before| before.zxid >= txn.zxid) {
            return Err(format!(
                "transaction {} stands behind {}: a log is in the order of the zxids",
                txn.zxid, before.zxid
            ));
        }
        log.txns.push(txn);
        Ok(())
    }

    /// The last line, behind so many events.
    pub fn ends(&mut self, text: &str, events: u64) -> Result<(), String> {
        let line: EndLine = parsed(text, "this is no end of a history")?;
        let transactions = self.log.as_ref().map_or(0, |log| log.txns.len() as u64);
        let counted = line.transactions.unwrap_or(0);
        for (what, counted, found) in [
            ("events", line.events, events),
            ("transactions", counted, transactions),
        ] {
            if counted != found {
                return Err(format!(
                    "the last line counts {counted} {what}, and {found} come before it: lines are missing, or were added"
                ));
            }
        }
        if line.transactions.is_some() {
            // One in which nothing was committed is a log too.
            self.log.get_or_insert_default();
        }
        Ok(())
    }
}

fn parsed<'t, T: Deserialize<'t>>(text: &'t str, otherwise: &str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| format!("{otherwise}: {}", said_of_json(&error)))
}

/// Writes a history as runs of ours are saved: what the servers were told, the events, the log that they committed, and the end.
///
/// ```
/// use zabsim_model::znode::{read, write};
/// use zabsim_model::{Options, Settings, CommittedLog};
///
/// let told = Settings { local_sessions: true, ..Settings::default() };
/// let options = Options { settings: told.clone(), ..Options::default() };
/// let mut file = Vec::new();
/// write(&mut file, &options, &[], Some(&CommittedLog::default())).expect("there is room");
/// let recording = read(&file[..], &mut |_| {}).expect("a history");
/// assert_eq!(recording.settings, Some(told));
/// assert_eq!(recording.log, Some(CommittedLog::default()));
/// ```
pub fn write(
    out: impl Write,
    options: &Options,
    events: &[HistoryEvent],
    log: Option<&CommittedLog>,
) -> io::Result<()> {
    let mut writer = Writer::begin(out, options, None)?;
    for event in events {
        writer.event(event)?;
    }
    writer.end(log)
}

/// Writes a history while it happens. Until [`end`](Self::end) the file is one that was cut off.
pub struct Writer<W> {
    out: W,
    events: u64,
    last: Time,
}

impl<W: Write> Writer<W> {
    /// Writes the first line.
    pub fn begin(
        mut out: W,
        options: &Options,
        recorded: Option<Recorded>,
    ) -> io::Result<Writer<W>> {
        let line = SettingsLine {
            time_us: 0,
            r#type: SETTINGS.to_owned(),
            settings: options.settings.clone(),
            quiet_end: options.quiet_end,
            staleness: options.staleness.clone(),
            unaware: options.unaware.clone(),
            leader_may_lag: options.leader_may_lag,
            recorded,
        };
        out.write_all(&line_of(&line)?)?;
        Ok(Writer {
            out,
            events: 0,
            last: Time::ZERO,
        })
    }

    /// Writes what happened next.
    pub fn event(&mut self, event: &HistoryEvent) -> io::Result<()> {
        self.events += 1;
        self.last = event.time;
        self.out.write_all(&event_line(event)?)
    }

    /// Writes that something was done to the servers, in a word. It is a note, and no event.
    pub fn note(&mut self, time: Time, what: &str) -> io::Result<()> {
        let line = serde_json::json!({ "time_us": time, "type": "nemesis", "op": what });
        self.out.write_all(&line_of(&line)?)
    }

    /// Writes the log, if it is known, and the last line.
    pub fn end(mut self, log: Option<&CommittedLog>) -> io::Result<()> {
        // The leader's clock stands in the transaction; the line has the time at which all was over.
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

// These two are nearly all lines. They are not generic, so that they are compiled once, and here, where they are optimized.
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
    fn a_saved_run_excuses_a_leader_as_the_run_did() {
        for leader_may_lag in [false, true] {
            let options = Options {
                leader_may_lag,
                ..Options::default()
            };
            let mut file = Vec::new();
            write(&mut file, &options, &[], None).expect("there is room");
            let recording = read(&file[..], &mut |_| {}).expect("a history");
            assert_eq!(options_for(&recording).leader_may_lag, leader_may_lag);
        }
    }
}
