//! Parses the lines of zabsim's own format that are not events: the settings, the committed log and
//! the end marker. If a file has no settings line, defaults apply.

use crate::checks::Staleness;
use crate::intake::json_error_message;
use crate::reference::Settings;
use serde::Deserialize;
use std::net::Ipv4Addr;
use zabsim_guarantees::CommittedLog;
use zabsim_guarantees::history_file::{EndLine, Recorded, SettingsLine, TxnLine};
use zabsim_types::access::AccessControl;
use zabsim_types::{Error, ProcessId, Unaware, error};

/// The check options from the settings line, other than the servers' configuration.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct CheckOptions {
    /// See `Options::quiet_end`.
    pub quiet_end: bool,
    /// See `Options::staleness`.
    pub staleness: Option<Staleness>,
    /// See `Options::unaware`.
    pub unaware: Vec<Unaware>,
    /// See `Options::leader_may_lag`.
    pub leader_may_lag: bool,
    /// Clients that have their own IP address: `Options::client_addresses`.
    pub addresses: Vec<(ProcessId, Ipv4Addr)>,
    /// Whether the servers enforce ACLs, and which schemes they accept.
    pub access: AccessControl,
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
    pub fn read_settings(&mut self, text: &str, is_first: bool) -> Result<(), Error> {
        if self.settings.is_some() {
            return Err(error!("duplicate `settings` line")
                .hint("put all server settings on the first line"));
        }
        if !is_first {
            return Err(error!("misplaced `settings` line")
                .hint("put the server settings on the first line"));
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
    pub fn read_txn(&mut self, text: &str) -> Result<(), Error> {
        let line: TxnLine<'_> = parse_json(text, "invalid log transaction")?;
        let txn = line.committed.into_owned();
        let log = self.log.get_or_insert_default();
        if let Some(before) = log.txns.last().filter(|before| before.zxid >= txn.zxid) {
            return Err(error!(
                "transaction {} follows {}; the log must be in zxid order",
                txn.zxid, before.zxid
            ));
        }
        log.txns.push(txn);
        Ok(())
    }

    /// Parses the end marker and verifies its counts. `events` is the number of events read.
    pub fn read_end_marker(&mut self, text: &str, events: u64) -> Result<(), Error> {
        let line: EndLine = parse_json(text, "invalid end marker")?;
        let transactions = self.log.as_ref().map_or(0, |log| log.txns.len() as u64);
        let counted = line.transactions.unwrap_or(0);
        for (what, counted, found) in [
            ("events", line.events, events),
            ("transactions", counted, transactions),
        ] {
            if counted != found {
                return Err(error!(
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
fn parse_json<'t, T: Deserialize<'t>>(text: &'t str, context: &str) -> Result<T, Error> {
    serde_json::from_str(text).map_err(|error| error!("{context}: {}", json_error_message(&error)))
}

#[cfg(test)]
mod tests {
    use crate::znode::{options_for, read, write};
    use crate::{CommittedLog, Options, Settings};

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

    #[test]
    fn settings_and_an_empty_log_round_trip() {
        let settings = Settings {
            local_sessions: true,
            ..Settings::default()
        };
        let options = Options {
            settings: settings.clone(),
            ..Options::default()
        };
        let mut file = Vec::new();
        write(&mut file, &options, &[], Some(&CommittedLog::default()))
            .expect("writing to memory succeeds");
        let recording = read(&file[..], &mut |_| {}).expect("the history is valid");
        assert_eq!(recording.settings, Some(settings));
        assert_eq!(recording.log, Some(CommittedLog::default()));
    }
}
