//! Checks ZooKeeper client histories, recorded from real servers or saved by a simulated run.
//!
//! 1. `read` parses the file into events. The first line identifies the format.
//! 2. [`mod@fill`] reconstructs the committed log from the zxids in the replies, unless the history
//!    includes its log. That module also explains when failing to find a log proves a violation.
//! 3. All [`checks`](crate::checks) replay the log. If they accept it, the log's order proves that
//!    the history satisfies ZooKeeper's guarantees.
//!
//! | module | task |
//! | --- | --- |
//! | `read` | parses both formats |
//! | `constraints` | derives constraints on the log before the search |
//! | `search`, `fill` | search for a log |
//! | `subtree` | searches one subtree |
//! | `verdict` | produces the verdict |
//! | `responses` | finds violations that need no log |
//! | `conflict` | describes a violation |
//!
//! ```
//! use zabsim_model::znode::{Settings, check};
//!
//! let history = br#"{"type":"meta","nodes":1,"time_ns":1}
//! {"type":"session","event":"connected","process":0,"session":"0x7","server":"127.0.0.1:2181","conn":1,"time_ns":2}
//! {"type":"invoke","process":0,"session":"0x7","id":1,"op":"exists","path":"/a","time_ns":3}
//! {"type":"fail","process":0,"session":"0x7","id":1,"result":{"error":"NoNode"},"zxid":1,"xid":1,"conn":1,"time_ns":4}
//! {"type":"meta","event":"end","time_ns":5} "#; let checked = check(&history[..],
//! &Settings::default(), &mut |_| {})
//!     .expect("the history is valid");
//! assert!(checked.is_legal());
//! assert_eq!(checked.understood.sessions, 1);
//! ```

pub(crate) mod conflict;
mod constraints;
pub mod fill;
pub(crate) mod read;
#[cfg(test)]
mod reader_tests;
#[cfg(test)]
pub(crate) mod recorded;
mod responses;
mod search;
mod subtree;
#[cfg(test)]
mod tests;
pub(crate) mod verdict;

use conflict::ConflictContext;
pub use conflict::{Conflict, Operation};
use verdict::{Case, WRITE_ORDER};

pub use fill::{ReconstructedLog, SearchResult};
pub use read::{CLOCK_SLACK_MS, Format, Recording, begins, read, read_initial_tree};
pub use zabsim_guarantees::history_file::{Recorded, Writer, write, write_from};
pub use zabsim_guarantees::name_changes;

use crate::checks::{Options, Report};
use crate::intake::InputError;
use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::path::Path;
use zabsim_collections::LookupSet;
use zabsim_guarantees::allows_release_3_4;
use zabsim_guarantees::history::{History, Outcome};
use zabsim_types::release::Release;
use zabsim_types::run::{Verdict, Violation};
use zabsim_types::{HistoryEvent, HistoryKind, Id, SessionChange, SessionId, Time};

/// Options for checking a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The maximum number of transactions to replay in the search, including those undone.
    pub effort: u64,
    /// The options for the checks. `None` derives them from the history.
    pub options: Option<Options>,
    /// Whether to ignore a saved log and reconstruct one instead.
    pub without_log: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            effort: 2_000_000,
            options: None,
            without_log: false,
        }
    }
}

/// A summary of a history, shown before the verdict.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HistorySummary {
    /// The origin of the history: a recorder, with a description of the servers, or a simulated
    /// run.
    pub source: String,
    /// The number of lines read.
    pub lines: u64,
    /// The number of clients.
    pub processes: u64,
    /// The number of sessions.
    pub sessions: u64,
    /// The number of requests.
    pub operations: u64,
    /// The number of requests with a response, including errors.
    pub answered: u64,
    /// The number of updates with unknown outcome.
    pub unknown: u64,
    /// The number of unanswered reads and unsent requests.
    pub void: u64,
    /// The number of watch notifications.
    pub notifications: u64,
    /// The numbers of connections established and lost.
    pub connections: (u64, u64),
    /// The times of the first and last events.
    pub span: (Time, Time),
    /// The number of faults and other notes of each kind.
    pub notes: BTreeMap<String, u64>,
    /// Whether the history's format records faults. A simulated run records its faults in its
    /// report instead.
    pub notes_faults: bool,
}

impl fmt::Display for HistorySummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, to) = self.span;
        writeln!(
            f,
            "{}\n{} operations of {} clients in {} sessions over {}: {} completed, {} updates of \
             unknown outcome, {} without effect",
            self.source,
            self.operations,
            self.processes,
            self.sessions,
            Time(to.since(from)),
            self.answered,
            self.unknown,
            self.void
        )?;
        let (opened, lost) = self.connections;
        write!(
            f,
            "{} notifications; {opened} connections opened, {lost} lost; ",
            self.notifications
        )?;
        if self.notes.is_empty() {
            return f.write_str(match self.notes_faults {
                true => "no faults recorded",
                false => "see run.json for the faults",
            });
        }
        write!(f, "faults:")?;
        for (at, (kind, count)) in self.notes.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            write!(f, "{comma} {count} × {kind}")?;
        }
        Ok(())
    }
}

/// The result of checking a history.
#[derive(Clone, PartialEq, Debug)]
pub struct CheckedHistory {
    /// The summary of the history.
    pub understood: HistorySummary,
    /// The saved or reconstructed log.
    pub filled: ReconstructedLog,
    /// The report of each check. The first, `write-order`, is about the log itself.
    pub reports: Vec<Report>,
    /// The violation, if the history is proven illegal.
    pub conflict: Option<Conflict>,
    /// If the verdict is undecided, the violation in the best log found. Another log may be legal.
    pub doubt: Option<Violation>,
    /// The number of responses that the log explains.
    pub explained: u64,
}

impl CheckedHistory {
    /// Whether the verdict is a pass.
    pub fn is_legal(&self) -> bool {
        self.verdict() == Verdict::Pass
    }

    /// The overall verdict. It is a failure only if no log can make the history legal.
    pub fn verdict(&self) -> Verdict {
        match (&self.conflict, &self.doubt) {
            (Some(_), _) => Verdict::Fail,
            (None, Some(_)) => Verdict::Undecided,
            (None, None) => Verdict::Pass,
        }
    }

    /// The verdict of one check. It is undecided if the check's violation depends on a
    /// reconstructed log that may be wrong, or if the log does not explain the whole history.
    pub fn verdict_of(&self, report: &Report) -> Verdict {
        let is_named = |conflict: &Conflict| conflict.check == report.name;
        if self.conflict.as_ref().is_some_and(is_named) {
            return Verdict::Fail;
        }
        match (&self.filled.fill, report.ok()) {
            (SearchResult::Whole, true) => Verdict::Pass,
            (SearchResult::Torn { .. }, _)
                if report.name == WRITE_ORDER && self.conflict.is_some() =>
            {
                Verdict::Fail
            }
            _ => Verdict::Undecided,
        }
    }
}

/// Reads and checks a history, which may be gzip-compressed. `progress` periodically receives the
/// number of bytes read.
pub fn check(
    input: impl Read,
    settings: &Settings,
    progress: &mut dyn FnMut(u64),
) -> Result<CheckedHistory, InputError> {
    let recording = read(input, progress)?;
    check_recording(&recording, settings)
}

/// Like [`check`], for a file.
pub fn check_file(
    path: &Path,
    settings: &Settings,
    progress: &mut dyn FnMut(u64),
) -> Result<CheckedHistory, InputError> {
    match std::fs::File::open(path) {
        Ok(file) => check(file, settings, progress),
        Err(error) => Err(InputError::new(0, format!("cannot open the file: {error}"))),
    }
}

/// Checks a parsed history.
pub fn check_recording(
    recording: &Recording,
    settings: &Settings,
) -> Result<CheckedHistory, InputError> {
    check_with_summary(recording, settings, &mut |_| {})
}

/// Like [`check_recording`], and passes the summary to `on_summary` before the search, which may
/// be slow.
pub fn check_with_summary(
    recording: &Recording,
    settings: &Settings,
    on_summary: &mut dyn FnMut(&HistorySummary),
) -> Result<CheckedHistory, InputError> {
    let events = &recording.events;
    let options = match &settings.options {
        Some(options) => options.clone(),
        None => options_for(recording),
    };
    let super_digest = options.settings.super_digest.as_deref();
    let mut history = History::new(events, &options.identities, super_digest)
        .map_err(|(_, what)| InputError::new(0, what.message))?;
    history.initial = recording.initial_tree();
    history.access = recording.options.access;
    history.may_lack_config = allows_release_3_4(&options);
    if options.settings.local_sessions {
        constraints::local_sessions::mark_closes(&mut history);
    }
    let understood = summarize(recording, &history);
    on_summary(&understood);
    let case = Case {
        context: ConflictContext {
            recording,
            history: &history,
        },
        options: &options,
        understood: &understood,
        effort: settings.effort,
    };
    Ok(match &recording.log {
        Some(log) if !settings.without_log => case.check_with_saved_log(log),
        _ => case.check_with_search(),
    })
}

/// The check options that the history's format and metadata imply.
pub fn options_for(recording: &Recording) -> Options {
    let is_known = recording.loopback || recording.is_of_run;
    let address = is_known.then(|| Id::new("ip", "127.0.0.1"));
    let default_settings = || match recording.format {
        Format::Recorded => crate::reference::Settings::of_releases(Release::candidates([None])),
        Format::Own => crate::reference::Settings::default(),
    };
    let mut options = Options {
        watches_survive_reconnect: recording.format == Format::Own,
        events_name_changes: name_changes(&recording.events),
        identities: address.into_iter().collect(),
        // A real ensemble's leader serves its own clients' syncs locally, so it may lag its
        // followers (see `sync_barrier`). A standalone server has no followers to lag. A saved run
        // sets the flag only if it used real servers, because the built-in leader must never lag.
        leader_may_lag: recording.options.leader_may_lag
            || !recording.is_of_run && !recording.alone,
        own_writes_first: false,
        applications: crate::applications::CHECKS,
        quiet_end: recording.options.quiet_end,
        staleness: recording.options.staleness.clone(),
        unaware: recording.options.unaware.clone(),
        settings: recording.settings.clone().unwrap_or_else(default_settings),
    };
    for (client, address) in &recording.options.addresses {
        options.set_client_address(*client, *address);
    }
    options
}

fn summarize(recording: &Recording, history: &History<'_>) -> HistorySummary {
    let events = &recording.events;
    let source = match (recording.is_of_run, &recording.server) {
        (true, _) => "a run of zabsim".to_owned(),
        (false, Some(server)) => format!("recorded from {server}"),
        (false, None) => "recorded".to_owned(),
    };
    let mut understood = HistorySummary {
        source,
        lines: recording.lines,
        operations: history.calls.len() as u64,
        answered: history.answered.len() as u64,
        span: (
            events.first().map_or(Time::ZERO, |event| event.time),
            events.last().map_or(Time::ZERO, |event| event.time),
        ),
        notes: recording.notes.clone(),
        notes_faults: !recording.is_of_run,
        ..HistorySummary::default()
    };
    for call in &history.calls {
        match call.outcome() {
            Outcome::Ok(_) | Outcome::Fail(_) => {}
            Outcome::Unknown if call.is_update() => understood.unknown += 1,
            _ => understood.void += 1,
        }
    }
    let mut processes = LookupSet::new();
    let mut sessions = LookupSet::new();
    let is_claim = |event: &&HistoryEvent| matches!(event.kind, HistoryKind::Claim(_));
    for event in events.iter().filter(|event| !is_claim(event)) {
        processes.insert(event.process);
        if event.session != SessionId::NONE {
            sessions.insert(event.session);
        }
        match &event.kind {
            HistoryKind::Watch { .. } => understood.notifications += 1,
            HistoryKind::Session {
                change: SessionChange::Connected { .. },
            } => understood.connections.0 += 1,
            HistoryKind::Session {
                change: SessionChange::Disconnected,
            } => understood.connections.1 += 1,
            _ => {}
        }
    }
    understood.processes = processes.len() as u64;
    understood.sessions = sessions.len() as u64;
    understood
}
