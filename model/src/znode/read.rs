//! Parses ZooKeeper histories in two JSON Lines formats.
//!
//! - *Recorded*: written by a recorder alongside real clients. It starts and ends with a `meta`
//!   line, has times in `time_ns`, and numbers each client's incoming messages (`rseq`).
//! - *Own*: the `history.jsonl` that zabsim writes, with one [`HistoryEvent`] per line and times in
//!   `time_us`.
//!
//! Both formats end with a marker line. A file without the marker is rejected, because the missing
//! part might contain a violation. Lines that describe injected faults are called *notes*, and are
//! only counted. A note has the type `nemesis`, or a process that is a name or a negative number.
//!
//! A client may have several requests in flight. Responses are matched by `id`, and `xid` gives the
//! order on a connection.
//!
//! Memory grows with the number of operations. Line order defines the order of events. A recorder's
//! threads read the clock before they write a line, so timestamps may decrease between lines, by at
//! most [`CLOCK_SLACK_MS`].

mod fields;
mod native_format;
mod operations;
mod recorded_format;
mod reorder;
mod tree_lines;

use crate::intake::json_lines::is_surrounding_text;
use crate::intake::source::Source;
use crate::intake::{InputError, json, json_error_message};
use crate::reference::{InitialTree, Settings};
use fields::Fields;
use native_format::{CheckOptions, Metadata};
use reorder::restore_receive_order;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;
use tree_lines::PartialTree;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_guarantees::CommittedLog;
use zabsim_guarantees::history_file::tree_lines::TREE;
use zabsim_guarantees::history_file::{END, SETTINGS, TXN};
use zabsim_types::{
    CallId, Error, HistoryEvent, HistoryKind, Op, ProcessId, Reply, SessionId, error,
};

/// The maximum decrease of timestamps between lines, in milliseconds. A recorder's thread may be
/// overtaken between reading the clock and writing its line, which explains small decreases. A
/// larger decrease indicates a clock reset or a second machine.
pub const CLOCK_SLACK_MS: u64 = 2_000;

/// The file format of a ZooKeeper history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// Written by a third-party recorder.
    Recorded,
    /// Written by a zabsim run or `zabsim record`.
    Own,
}

/// A parsed history.
#[derive(Clone, PartialEq, Debug)]
pub struct Recording {
    /// The file format.
    pub format: Format,
    /// Whether the history comes from a simulated run.
    pub is_of_run: bool,
    /// Whether clients may have connected without appearing in the history, for example if a
    /// connect reply was lost.
    pub has_strangers: bool,
    /// The events. Each client's events are in the order in which the client received them.
    pub events: Vec<HistoryEvent>,
    /// The number of notes of each kind. A note is a line that describes no client event, such as
    /// an injected fault.
    pub notes: BTreeMap<String, u64>,
    /// The number of lines read.
    pub lines: u64,
    /// The recorder's description of the servers: their number and version.
    pub server: Option<String>,
    /// Whether there was a single server.
    pub alone: bool,
    /// Whether all clients connected over loopback, so that their address is known.
    pub loopback: bool,
    /// The servers' configuration, if the history includes it.
    pub settings: Option<Settings>,
    /// The committed log, if the history includes it.
    pub log: Option<CommittedLog>,
    /// The line numbers of each call's request and response, by call ID. The response's line is 0
    /// if there is no response.
    pub(super) lines_of: Lookup<u64, (u64, u64)>,
    /// The line of each event.
    pub(super) line_of_event: Vec<u64>,
    /// The metadata about the end of a simulated run.
    pub(super) options: CheckOptions,
    initial_tree: Option<InitialTree>,
}

impl Recording {
    /// The nodes and sessions that existed before the history, or `None` if the servers were empty.
    pub fn initial_tree(&self) -> Option<&InitialTree> {
        self.initial_tree.as_ref()
    }
}

/// Reads only the initial tree of a history. Returns `None` if the servers were empty.
pub fn read_initial_tree(input: impl Read) -> Result<Option<InitialTree>, InputError> {
    let (mut source, mut reader) = (Source::of_json_lines(input)?, Reader::default());
    // The tree starts on the second line, after the settings.
    while reader.lines < 2 || reader.partial_tree.is_some() {
        source.skip_while(|byte| byte.is_ascii_whitespace())?;
        reader.line = source.line();
        let Some(text) = source.take_line()? else {
            return reader.fail("the file is truncated");
        };
        reader.parse_line(&text)?;
    }
    Ok(reader.initial_tree)
}

/// Whether `line` can be the first line of a ZooKeeper history, based on its timestamp field.
pub fn begins(line: &str) -> bool {
    let value = json::parse(line.as_bytes()).ok();
    value.is_some_and(|value| {
        // A Jepsen history also has `type`, but names its operations in `f`.
        let is_recorded = value["type"].is_string() && value["f"].is_null();
        !value["time_us"].is_null() || !value["time_ns"].is_null() && is_recorded
    })
}

/// Reads a history. `progress` periodically receives the number of decompressed bytes read.
pub fn read(input: impl Read, progress: &mut dyn FnMut(u64)) -> Result<Recording, InputError> {
    read_from(Source::of_json_lines(input)?, progress)
}

fn read_from(
    mut source: Source<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<Recording, InputError> {
    let mut reader = Reader::default();
    let mut reported = 0;
    while let Some(text) = {
        source.skip_while(|byte| byte.is_ascii_whitespace())?;
        reader.line = source.line();
        source.take_line()?
    } {
        if is_surrounding_text(text.as_bytes()) {
            continue;
        }
        reader.parse_line(&text)?;
        // Report progress every 16 MiB.
        if source.read() - reported >= 16 << 20 {
            reported = source.read();
            progress(reported);
        }
    }
    reader.finish()
}

/// A request that has been read.
struct Invocation {
    /// The line of the request.
    line: u64,
    /// The index of its invocation event.
    at: u32,
    process: ProcessId,
    /// The index of its operation name in `Reader::op_names`.
    op_name: u32,
    /// The line of its completion, or 0 while it is in flight.
    ended: u64,
    /// Whether an ACL in the request is null or has a null field.
    has_null_acl: bool,
}

/// The state of parsing one history.
#[derive(Default)]
struct Reader {
    /// The number of the current line, for error messages.
    line: u64,
    /// The file's format, or `None` before the first line with a timestamp.
    format: Option<Format>,
    events: Vec<HistoryEvent>,
    /// The `rseq` of each event, or 0 if it has none.
    rseqs: Vec<u64>,
    /// The number of notes of each kind.
    notes: BTreeMap<String, u64>,
    /// The number of lines parsed, excluding blank lines and comments.
    lines: u64,
    /// The recorder's description of the servers, if any.
    server: Option<String>,
    /// Whether there was a single server.
    alone: bool,
    /// Whether any client connected to a non-loopback address.
    remote: bool,
    /// Whether any client connected to a loopback address.
    local: bool,
    /// The settings and log of a zabsim history.
    metadata: Metadata,
    /// The line of each event.
    line_of_event: Vec<u64>,
    /// All requests so far, by call ID.
    calls: Lookup<u64, Invocation>,
    /// The distinct operation names so far.
    op_names: Vec<String>,
    /// Every session that each process has had.
    sessions: LookupSet<(ProcessId, SessionId)>,
    /// The current session and connection of each process.
    conns: Lookup<ProcessId, (SessionId, u32)>,
    /// The last value of the optional line index `i`, which must increase.
    index: Option<u64>,
    /// The first and latest timestamps, in the format's unit.
    clock: Option<(u64, u64)>,
    /// Whether the end marker has been read.
    ended: bool,
    /// The initial tree while its nodes are being read.
    partial_tree: Option<PartialTree>,
    initial_tree: Option<InitialTree>,
}

impl Reader {
    /// Returns an error at the current line.
    fn fail<T>(&self, what: impl Into<Error>) -> Result<T, InputError> {
        Err(InputError::new(self.line, what))
    }

    fn parse_line(&mut self, text: &str) -> Result<(), InputError> {
        self.lines += 1;
        if let Some(mut tree) = self.partial_tree.take() {
            let done = tree.add(text).and_then(|()| self.continue_tree(tree));
            return done.map_err(|what| InputError::new(self.line, what));
        }
        // Fast path: nearly every line of a zabsim history is an event.
        let expects_native_event =
            self.format == Some(Format::Own) && !self.metadata.is_after_events() && !self.ended;
        if expects_native_event
            && !text.contains("\"time_ns\"")
            && let Ok(event) = serde_json::from_str(text)
        {
            return self.add_event(event);
        }
        let value = match json::parse(text.as_bytes()) {
            Ok(value) => value,
            Err(error) if self.lines == 1 => {
                return self.fail(format!(
                    "invalid history: expected one JSON object per line ({})",
                    json_error_message(&error)
                ));
            }
            Err(error) => {
                let what = json_error_message(&error);
                return self.fail(format!("incomplete JSON object: {what}"));
            }
        };
        // `json::parse` tolerates input that serde rejects, such as 3.0 for an integer or curly
        // quotes. Serialize such a line again, so that serde can parse the repaired text.
        let repaired = (text.contains(".0") || !text.is_ascii()).then(|| value.to_string());
        let text = repaired.as_deref().unwrap_or(text);
        let fields = Fields::new(&value, self.line)?;
        // Nemesis lines may use another clock or none, but must precede the end marker.
        if self.lines > 1 && !self.ended && self.count_if_note(&fields) {
            return Ok(());
        }
        let format = match (fields.get("time_ns"), fields.get("time_us")) {
            (Some(_), None) => Format::Recorded,
            (None, Some(_)) => Format::Own,
            (Some(_), Some(_)) => {
                return self.fail(error!("the line has both `time_ns` and `time_us`").hint(
                    "use `time_ns` in a recorded \
                     history, and `time_us` in a zabsim run",
                ));
            }
            (None, None) => {
                return self.fail(error!("the line has no timestamp").hint(
                    "use `time_ns` in a recorded history, and \
                     `time_us` in a zabsim run",
                ));
            }
        };
        match self.format {
            Some(before) if before != format => {
                return self.fail("mixed clocks: some lines have `time_ns`, others `time_us`");
            }
            _ => self.format = Some(format),
        }
        match format {
            Format::Recorded => self.parse_recorded_line(&fields),
            Format::Own => self.parse_native_line(text, &fields),
        }
    }

    /// Finishes `tree` if it is complete, and otherwise expects another node line.
    fn continue_tree(&mut self, tree: PartialTree) -> Result<(), Error> {
        match tree.is_complete() {
            true => self.initial_tree = Some(tree.finish()?),
            false => self.partial_tree = Some(tree),
        }
        Ok(())
    }

    /// Advances the clock to the timestamp `at`, and returns the time since the first line. Both
    /// values are in the format's unit, of which a millisecond has `per_ms`. Fails if the clock
    /// goes back by more than `tolerance_ms`.
    fn advance_clock(
        &mut self,
        at: u64,
        per_ms: u64,
        tolerance_ms: u64,
    ) -> Result<u64, InputError> {
        let (first, latest) = *self.clock.get_or_insert((at, at));
        if at.saturating_add(tolerance_ms * per_ms) < latest {
            let allowed = match tolerance_ms {
                0 => "virtual time must not decrease".to_owned(),
                _ => format!("the tolerance for recorded histories is {tolerance_ms} ms"),
            };
            return self.fail(format!(
                "the clock goes back by {} ms: from {latest} to {at}; {allowed}",
                (latest - at) / per_ms
            ));
        }
        let latest = latest.max(at);
        self.clock = Some((first, latest));
        Ok(latest - first)
    }

    /// Parses a line of zabsim's own format.
    fn parse_native_line(&mut self, text: &str, fields: &Fields<'_>) -> Result<(), InputError> {
        if self.ended {
            return self.fail("unexpected line after the end marker (type `end`)");
        }
        if self.count_if_note(fields) {
            return Ok(());
        }
        let _ = fields.u64("time_us")?;
        let done = match fields.get("type").and_then(Value::as_str) {
            Some(SETTINGS) => self.metadata.read_settings(text, self.lines == 1),
            Some(TREE) if self.lines == 2 && self.events.is_empty() => {
                PartialTree::begin(text).and_then(|tree| self.continue_tree(tree))
            }
            Some(TREE) => Err(error!("misplaced `tree` line")
                .hint("put the initial tree directly after the settings")),
            Some(TXN) => self.metadata.read_txn(text),
            Some(END) => {
                self.ended = true;
                self.metadata
                    .read_end_marker(text, self.events.len() as u64)
            }
            _ if self.metadata.is_after_events() => {
                Err("unexpected event after the log; all events must precede it".into())
            }
            _ => return self.parse_native_event(text),
        };
        done.map_err(|what| InputError::new(self.line, what))
    }

    fn parse_native_event(&mut self, text: &str) -> Result<(), InputError> {
        match serde_json::from_str(text) {
            Ok(event) => self.add_event(event),
            Err(error) => self.fail(format!(
                "invalid history event: {}",
                json_error_message(&error)
            )),
        }
    }

    /// Validates and appends an event of zabsim's own format.
    fn add_event(&mut self, event: HistoryEvent) -> Result<(), InputError> {
        // Ignore the returned offset from the first line, because virtual time already starts at
        // zero. This call only validates the timestamp.
        let _ = self.advance_clock(event.time.0, 1_000, 0)?;
        match &event.kind {
            HistoryKind::Invoke { id, .. } => {
                self.record_invocation(*id, event.process, 0, false)?
            }
            HistoryKind::Ok { id, result, .. } => {
                let at = self.record_completion(*id, event.process)?;
                if self.metadata.recorded.is_some()
                    && let Reply::Multi { results } = result
                    && let HistoryKind::Invoke { request, .. } = &mut self.events[at as usize].kind
                    && let Op::Multi { ops } = request
                {
                    operations::omit_stats_missing_in_replies(ops, results);
                }
            }
            HistoryKind::Fail { id, .. } | HistoryKind::Info { id, .. } => {
                self.record_completion(*id, event.process)?;
            }
            _ => {}
        }
        self.push(event, 0);
        Ok(())
    }

    /// If the line is a note, counts it and returns true.
    fn count_if_note(&mut self, fields: &Fields<'_>) -> bool {
        let is_not_a_client = match fields.get("process") {
            Some(Value::String(name)) => name.parse::<u64>().is_err(),
            Some(number) => number.as_i64().is_some_and(|number| number < 0),
            None => false,
        };
        // Only a client's line has an ID. Its invalid process must be an error.
        let is_request = fields.get("id").is_some();
        let is_note = is_not_a_client && !is_request
            || fields.get("type").and_then(Value::as_str) == Some("nemesis");
        if is_note {
            let index = fields.get("i").and_then(Value::as_u64);
            self.index = self.index.max(index);
            let mut op_names = ["op", "f", "kind"]
                .iter()
                .filter_map(|name| fields.get(name));
            let op_name = op_names.find_map(Value::as_str).unwrap_or("note");
            *self.notes.entry(op_name.to_owned()).or_default() += 1;
        }
        is_note
    }

    /// Appends an event from the current line. `number` is its `rseq`, or 0 if it has none.
    fn push(&mut self, event: HistoryEvent, number: u64) {
        self.events.push(event);
        self.rseqs.push(number);
        self.line_of_event.push(self.line);
    }

    /// Registers a call whose invocation is the next event to be appended. Fails if the ID is in
    /// use. `op_name` and `has_null_acl` are stored in the `Invocation`. Only the recorded format
    /// uses those two fields.
    fn record_invocation(
        &mut self,
        id: CallId,
        process: ProcessId,
        op_name: u32,
        has_null_acl: bool,
    ) -> Result<(), InputError> {
        let invocation = Invocation {
            line: self.line,
            at: self.events.len() as u32,
            process,
            op_name,
            ended: 0,
            has_null_acl,
        };
        match self.calls.insert(id.0, invocation) {
            None => Ok(()),
            Some(other) => self.fail(format!(
                "call {} is invoked a second time; the first invocation is on line {}",
                id.0, other.line
            )),
        }
    }

    /// Marks a call as completed, and returns the index of its invocation event.
    fn record_completion(&mut self, id: CallId, process: ProcessId) -> Result<u32, InputError> {
        let line = self.line;
        let input_error = |what: String| Err(InputError::new(line, what));
        match self.calls.get_mut(&id.0) {
            None => input_error(format!("call {} completes, but was never invoked", id.0)),
            Some(invocation) if invocation.ended > 0 => input_error(format!(
                "call {} (line {}) completes a second time",
                id.0, invocation.line
            )),
            Some(invocation) if invocation.process != process => input_error(format!(
                "call {} of process {} (line {}) is completed by process {}",
                id.0, invocation.process.0, invocation.line, process.0
            )),
            Some(invocation) => {
                invocation.ended = line;
                Ok(invocation.at)
            }
        }
    }

    /// Checks that the file was complete, and builds the recording.
    fn finish(self) -> Result<Recording, InputError> {
        let Some(format) = self.format else {
            return Err(InputError::new(0, "the file is empty"));
        };
        if !self.ended {
            let last = match format {
                Format::Recorded => "`meta` with `event: end`",
                Format::Own => "type `end`, with the number of events",
            };
            return self.fail(format!(
                "the file is truncated: it has no end marker ({last})"
            ));
        }
        let (events, line_of_event) =
            restore_receive_order(self.events, self.line_of_event, &self.rseqs)?;
        let recorded = self.metadata.recorded;
        let server = recorded.map(|real_servers| match real_servers.servers {
            1 => "one server".to_owned(),
            servers => format!("{servers} servers"),
        });
        Ok(Recording {
            format,
            is_of_run: format == Format::Own && recorded.is_none(),
            has_strangers: recorded.is_some(),
            events,
            line_of_event,
            options: self.metadata.options,
            initial_tree: self.initial_tree,
            notes: self.notes,
            lines: self.lines,
            server: self.server.or(server),
            alone: self.alone || recorded.is_some_and(|real_servers| real_servers.servers == 1),
            loopback: self.local && !self.remote
                || recorded.is_some_and(|real_servers| real_servers.loopback),
            settings: self.metadata.settings,
            log: self.metadata.log,
            lines_of: self
                .calls
                .into_any_order()
                .map(|(id, invocation)| (id, (invocation.line, invocation.ended)))
                .collect(),
        })
    }
}
