//! Pairs the invocations and completions of a history into calls.
//!
//! An entry is one record of the history file. A call is one operation, usually made from two
//! entries. Pass the entries to `Calls::push` in file order, and then call `Calls::finish`.

pub(super) mod etcd;
mod rounded_times;
#[doc(hidden)]
pub mod steps;

use super::entry::{Entry, Kind, Whole, brief, name};
use super::error::InputError;
use super::fields;
use super::object::Object;
use crate::linear::{NEVER, Position};
use serde_json::Value;
use std::sync::Arc;
use steps::is_transaction;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::error;

/// The outcome of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CallOutcome {
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect.
    Refused,
    /// The operation may or may not have taken effect.
    Unknown,
}

impl From<Kind> for CallOutcome {
    fn from(kind: Kind) -> CallOutcome {
        match kind {
            Kind::Ok => CallOutcome::Ok,
            Kind::Fail => CallOutcome::Refused,
            Kind::Info | Kind::Invoke => CallOutcome::Unknown,
        }
    }
}

/// One operation of a client process as it was recorded, before translation for a model.
#[derive(Clone, PartialEq, Debug)]
pub struct RawCall {
    /// The line of the invocation, counted from 1.
    pub line: u64,
    /// The client process that invoked the operation.
    pub process: i64,
    /// The operation's canonical name, such as `read`.
    pub f: String,
    /// The key that the operation accesses. `None` if the history has a single object, or if the
    /// key is still inside a `[key value]` pair in `argument`.
    pub key: Option<Value>,
    /// The value of the invocation.
    pub argument: Value,
    /// The outcome, as the entry type reports it.
    pub fate: CallOutcome,
    /// The value of the completion, or null if there is none.
    pub result: Value,
    /// Whether the completion reports an error.
    pub error: bool,
    /// The position of the invocation among all entries.
    pub call: Position,
    /// The position of the completion, or [`NEVER`] if the outcome is unknown.
    pub ret: Position,
    /// The file that contains the call. `None` if the history is a single file.
    pub file: Option<Arc<str>>,
}

/// The calls of a history, with statistics about its other entries.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Calls {
    /// The calls in invocation order.
    pub calls: Vec<RawCall>,
    /// The number of entries that are not client operations, such as those of the nemesis (Jepsen's
    /// fault injector).
    pub notes: u64,
    /// The line and process of the first entry whose process is neither a client nor Jepsen's
    /// nemesis. `None` if there is no such entry.
    pub first_stranger: Option<(u64, String)>,
    /// The number of client processes.
    pub processes: usize,
    /// The initial state that the user specified. `None` for the model's default.
    pub initial: Option<Value>,
    /// The earliest and latest timestamps. `None` if the entries have no times.
    pub span: Option<(i64, i64)>,
    /// Whether keys have already been extracted from `[key value]` pairs.
    pub(super) is_unpaired: bool,
    /// Whether each operation was recorded as a single entry.
    pub(super) has_single_entries: bool,
    /// For each process, the index of its in-flight call in `calls`, or `None` if the process is
    /// idle.
    open: Lookup<i64, Option<usize>>,
    /// The last positive `index` field in the current file, if any.
    last_index: Option<i64>,
    /// The number of client entries so far, which is also the position of the latest one.
    client_entry_count: Position,
    /// The start and end times of calls that were recorded as a single entry, in billionths of the
    /// history's time unit. The end time is `None` if the call never completed.
    single_entry_times: Vec<(i128, Option<i128>)>,
    /// The name of the file being read. `None` if the history is a single file.
    file: Option<Arc<str>>,
}

/// One end of a call's interval. `Start` sorts first, so two calls count as concurrent if one ends
/// exactly when the other starts.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Boundary {
    Start,
    End,
}

impl Calls {
    /// Wraps calls whose positions are assigned and whose keys are already extracted.
    #[doc(hidden)]
    pub fn of(calls: Vec<RawCall>) -> Calls {
        Calls {
            calls,
            is_unpaired: true,
            ..Calls::default()
        }
    }

    /// The number of calls that were still in flight at the last entry.
    pub fn open(&self) -> usize {
        let open = self.open.in_any_order();
        open.filter(|(_, call)| call.is_some()).count()
    }

    /// The number of calls with this outcome.
    pub fn count(&self, fate: CallOutcome) -> usize {
        self.counts()[fate as usize]
    }

    /// The number of calls with each outcome, in the order of [`CallOutcome`].
    pub fn counts(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        for call in &self.calls {
            counts[call.fate as usize] += 1;
        }
        counts
    }

    /// The index of the in-flight call of `process`.
    pub(super) fn in_flight_call(&self, process: i64) -> Option<usize> {
        *self.open.get(&process)?
    }

    /// Attributes the following entries to the file `name`.
    pub fn begin_file(&mut self, name: &str) {
        self.file = Some(name.into());
        self.last_index = None;
    }

    /// Adds the next entry.
    pub fn push(&mut self, mut entry: Entry) -> Result<(), InputError> {
        self.take(&mut entry)
    }

    /// Like `push`, but moves the fields out of `entry`, which avoids copying the whole struct.
    pub(super) fn take(&mut self, entry: &mut Entry) -> Result<(), InputError> {
        let line = entry.line;
        let input_error = |what: String| Err(InputError::new(line, what));
        // Recorders that do not assign indexes write -1 or 0 in every entry.
        if let Some(index) = entry.index.filter(|index| *index > 0) {
            if self.last_index.is_some_and(|last| index <= last) {
                return input_error(format!(
                    "index {index} follows index {}: an entry is duplicated or out of order",
                    self.last_index.expect("an earlier entry had an index")
                ));
            }
            self.last_index = Some(index);
        }
        // Timestamps may decrease, because a thread can be delayed between reading the clock and
        // writing its entry. The order of the lines therefore defines the order of events.
        if let Some(time) = entry.time {
            let (first, last) = self.span.unwrap_or((time, time));
            self.span = Some((first.min(time), last.max(time)));
        }
        let Some(process) = entry.client() else {
            // Entries of the nemesis and other non-client processes are only counted.
            self.notes += 1;
            let name = entry.process.as_str().unwrap_or_default();
            if name.trim_matches(':').eq_ignore_ascii_case("nemesis") {
                return Ok(());
            }
            let process = brief(&entry.process);
            if Object::ALL.iter().any(|object| object.supports(&entry.f))
                || is_transaction(&entry.value)
            {
                let problem = error!("the process {process} of an operation is not a client")
                    .hint("identify each client by a non-negative integer, and the fault injector as `nemesis`");
                return Err(InputError::new(line, problem));
            }
            self.first_stranger.get_or_insert((line, process));
            return Ok(());
        };
        let open = self.open.entry(process).or_insert_with(|| {
            self.processes += 1;
            None
        });
        self.client_entry_count += 1;
        if self.client_entry_count == NEVER {
            return input_error(
                "the history exceeds the limit of 4,294,967,294 entries".to_owned(),
            );
        }
        if let Some(whole) = entry.whole.take() {
            self.push_single_entry_call(process, entry, whole);
            return Ok(());
        }
        match entry.kind {
            Kind::Invoke => {
                if let Some(open) = open.replace(self.calls.len()) {
                    let open = &self.calls[open];
                    return input_error(format!(
                        "process {process} invokes `{}` while its `{}` from line {} is still in flight",
                        entry.f, open.f, open.line
                    ));
                }
                self.calls.push(RawCall {
                    line,
                    process,
                    f: std::mem::take(&mut entry.f),
                    key: entry.key.take(),
                    argument: entry.value.take(),
                    fate: CallOutcome::Unknown,
                    result: Value::Null,
                    error: false,
                    call: self.client_entry_count,
                    ret: NEVER,
                    file: self.file.clone(),
                });
            }
            kind => {
                let Some(open) = open.take() else {
                    if kind == Kind::Info {
                        self.notes += 1;
                        return Ok(());
                    }
                    return input_error(format!(
                        "process {process} completes an operation that it did not invoke"
                    ));
                };
                let call = &mut self.calls[open];
                if call.f != entry.f && !entry.f.is_empty() {
                    return input_error(format!(
                        "process {process} completes `{}`, but it invoked `{}` on line {}",
                        entry.f, call.f, call.line
                    ));
                }
                call.fate = kind.into();
                if call.fate != CallOutcome::Unknown {
                    call.ret = self.client_entry_count;
                }
                call.error = entry.error.is_some()
                    || entry.value.as_str().is_some_and(|text| text == "timed-out");
                call.result = entry.value.take();
            }
        }
        Ok(())
    }

    /// Renames all operations to `txn` if they are lists of micro-operations. Many tests name a
    /// transaction after its content, such as `read` for one that only reads.
    pub fn name_transactions(&mut self) {
        let has_steps =
            |call: &RawCall| is_transaction(&call.argument) || is_transaction(&call.result);
        let is_unanswered =
            |call: &RawCall| call.argument.is_null() && call.fate != CallOutcome::Ok;
        if self
            .calls
            .iter()
            .all(|call| has_steps(call) || is_unanswered(call))
            && self.calls.iter().any(has_steps)
        {
            for call in &mut self.calls {
                call.f = "txn".into();
                if call.argument.is_null() {
                    call.argument = Value::Array(Vec::new());
                }
            }
        }
    }

    /// Adds a call that was recorded as a single entry. `finish` assigns its positions later.
    fn push_single_entry_call(&mut self, process: i64, entry: &mut Entry, whole: Whole) {
        self.has_single_entries = true;
        self.single_entry_times.push((whole.call, whole.end));
        self.calls.push(RawCall {
            line: entry.line,
            process,
            f: std::mem::take(&mut entry.f),
            key: entry.key.take(),
            argument: entry.value.take(),
            fate: entry.kind.into(),
            result: whole.result,
            error: entry.error.is_some(),
            call: 0,
            ret: NEVER,
            file: self.file.clone(),
        });
    }

    /// Orders single-entry calls by their start and end times. Call this after the last entry.
    ///
    /// # Errors
    /// The history mixes single-entry and two-entry calls, or a spreadsheet has rounded the times.
    pub fn finish(&mut self) -> Result<(), InputError> {
        let single_entry_times = std::mem::take(&mut self.single_entry_times);
        if single_entry_times.is_empty() {
            return Ok(());
        }
        if single_entry_times.len() != self.calls.len() {
            let what = error!("the history mixes entries that have start and end times with invoke and completion entries").hint("use one form throughout");
            return Err(InputError::new(0, what));
        }
        let callers = self.calls.iter().map(|call| (call.process, call.line));
        rounded_times::check(callers, &single_entry_times)?;
        let mut events: Vec<(i128, Boundary, usize)> =
            Vec::with_capacity(2 * single_entry_times.len());
        for (at, (call, end)) in single_entry_times.iter().enumerate() {
            events.push((*call, Boundary::Start, at));
            let end = end.filter(|_| self.calls[at].fate != CallOutcome::Unknown);
            events.extend(end.map(|end| (end, Boundary::End, at)));
        }
        events.sort_unstable();
        for (position, (_, boundary, at)) in (1..).zip(events) {
            match boundary {
                Boundary::Start => self.calls[at].call = position,
                Boundary::End => self.calls[at].ret = position,
            }
        }
        self.calls.compact_sort_by_key(|call| call.call);
        /// One unit of the history's time, in the billionths that `single_entry_times` uses.
        const UNIT: i128 = 1_000_000_000;
        let times = || {
            single_entry_times
                .iter()
                .flat_map(|(call, end)| [Some(*call), *end])
                .flatten()
        };
        let span = times().min().zip(times().max());
        self.span = span.map(|(first, last)| ((first / UNIT) as i64, (last / UNIT) as i64));
        Ok(())
    }
}

impl RawCall {
    /// Describes the operation and its result, as in `read → 5` or `key 7: read → 5`.
    pub fn words(&self) -> String {
        let mut text = self.f.clone();
        let mut result_text = (self.result != self.argument).then(|| brief(&self.result));
        // In a key-value store, the key is shown as an argument. In other models, the key names the
        // object and is shown as a prefix.
        let is_store_operation = matches!(self.f.as_str(), "get" | "put" | "append");
        if self.f == fields::ETCD {
            let (request, response) = etcd::describe(&self.argument, &self.result);
            (text, result_text) = (request, Some(response));
        } else if let Some(steps) = steps::describe(
            &self.argument,
            (self.fate == CallOutcome::Ok).then_some(&self.result),
        ) {
            (text, result_text) = (format!("{} {steps}", self.f), None);
        } else if let Some(transfer) = self.describe_transfer() {
            text = transfer;
        } else {
            let key = self.key.iter().filter(|_| is_store_operation);
            for value in key.chain(Some(&self.argument).filter(|value| !value.is_null())) {
                text.push(' ');
                text.push_str(&brief(value));
            }
            if self.result.is_null() {
                let returns_value = matches!(self.f.as_str(), "read" | "get" | "dequeue");
                result_text = returns_value.then(|| "nil".to_owned());
            }
        }
        let result_text = match self.fate {
            CallOutcome::Ok => result_text,
            CallOutcome::Refused => Some("failed".to_owned()),
            CallOutcome::Unknown => Some("outcome unknown".to_owned()),
        };
        if let Some(result_text) = result_text {
            text.push_str(" → ");
            text.push_str(&result_text);
        }
        match &self.key {
            Some(key) if !is_store_operation => {
                let key = key.as_str().map_or_else(|| brief(key), str::to_owned);
                format!("key {key}: {text}")
            }
            _ => text,
        }
    }

    /// Describes a bank transfer, as in `transfer 5 from 0 to 1`. `None` for other operations.
    fn describe_transfer(&self) -> Option<String> {
        let [amount, from, to] = ["amount", "from", "to"].map(|field| self.argument.get(field));
        let (amount, from, to) = (amount?, name(from?), name(to?));
        (self.f == "transfer").then(|| format!("transfer {amount} from {from} to {to}"))
    }

    /// The location of the invocation, as in `line 12`.
    pub fn place(&self) -> String {
        match &self.file {
            None => format!("line {}", self.line),
            Some(file) => format!("{file}, line {}", self.line),
        }
    }
}

impl std::fmt::Display for RawCall {
    /// Formats the call as in `process 3: read → 5 (line 12)`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "process {}: {} ({})",
            self.process,
            self.words(),
            self.place()
        )
    }
}

/// Returns an error about `call`. `what` states the requirement that the value `found` violates.
pub(super) fn invalid_call<T>(call: &RawCall, what: &str, found: &Value) -> Result<T, InputError> {
    let found = brief(found);
    Err(InputError::new(
        call.line,
        format!(
            "the `{}` of process {} {what}; found `{found}`",
            call.f, call.process
        ),
    ))
}
