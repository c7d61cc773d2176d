//! Merges the entries of all clients into one history, and describes its violations.
//!
//! Invocations and completions are ordered by the virtual time at which the client wrote them. An
//! operation that is recorded as a single entry is written only after it ends, so it is ordered by
//! its own start and end times.
//!
//! A client gets new process numbers each time it restarts. Its new entries therefore cannot
//! complete an operation that the crash interrupted, and that operation stays pending.

use super::parse::Record;
use crate::observed::{Line, Observed};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::intake::bind::Object;
use zabsim_model::intake::calls::{CallOutcome, Calls, RawCall};
use zabsim_model::intake::entries::Whole;
use zabsim_model::intake::verdict::Counterexample;
use zabsim_model::intake::{InputError, Pairs, part_keys};
use zabsim_types::Time;
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::presentation::ShownOperation;

/// Maximum number of operations in a message and its diagram.
const SHOWN_MAX: usize = 16;

const SECOND_NS: i128 = 1_000_000_000;

/// The start and end of an operation in nanoseconds of virtual time. The end is `None` if the
/// operation is pending.
type IntervalNs = (i128, Option<i128>);

/// The history of all clients. The `line` of a call is the position of its entry among all clients'
/// records, counted from 1.
#[derive(Default)]
pub(super) struct Merged {
    pub(super) calls: Calls,
    /// A name such as `worker-2/0` for each process of the merged history.
    clients: Vec<String>,
    /// The name of each process's host, such as `worker-2`.
    hosts: Vec<String>,
    /// The virtual time at which each entry was written.
    written_at: Vec<Time>,
    /// The start and end to show in a diagram for each single-entry operation, by line.
    single_entry_times: BTreeMap<u64, (Time, Time)>,
}

/// Converts an operation's Unix times to nanoseconds since the start of the run, by the writer's
/// clock. The unit may be seconds, milliseconds, microseconds or nanoseconds. Returns `None` if no
/// unit puts the times between the start of the run and `write`.
fn local_interval(run: &Observed<'_>, operation: &Whole, write: &Line) -> Option<IntervalNs> {
    let written_us = i128::from(write.at.0) + i128::from(run.author(write).clock_offset_us);
    // Allow one extra second, because a client may round a time up.
    let plausible_ns = 0..=written_us * 1_000 + SECOND_NS;
    let convert = |time: i128| {
        [1, 1_000, 1_000_000, SECOND_NS]
            .into_iter()
            .map(|units_per_second| {
                (time / units_per_second)
                    .saturating_sub(i128::from(run.wall_clock_start_us) * 1_000)
            })
            .find(|ns| plausible_ns.contains(ns))
    };
    let end = match operation.end {
        Some(end) => Some(convert(end)?),
        None => None,
    };
    Some((convert(operation.call)?, end))
}

/// Returns the intervals of the single-entry operations in virtual time, by line. The result is
/// empty if a single process wrote all operations and did not use Unix time, because times from one
/// clock can be compared without conversion.
fn virtual_intervals(
    run: &Observed<'_>,
    records: &[Record<'_>],
) -> Result<BTreeMap<u64, IntervalNs>, InputError> {
    let writers: BTreeSet<_> = records
        .iter()
        .map(|record| (record.write.instance, record.write.start))
        .collect();
    let (mut intervals, mut resolutions_ns) = (Vec::new(), BTreeMap::new());
    for (line, Record { entry, write }) in (1..).zip(records) {
        let Some(operation) = &entry.whole else {
            continue;
        };
        let Some((start, end)) = local_interval(run, operation, write) else {
            let problem = "start and end times must be Unix times if several processes write them";
            return match writers.len() {
                1 => Ok(BTreeMap::new()),
                _ => Err(InputError::new(line, problem)),
            };
        };
        let author = run.author(write);
        let resolution_ns = resolutions_ns.entry(&author.program).or_insert(SECOND_NS);
        while start % *resolution_ns != 0 || end.unwrap_or(0) % *resolution_ns != 0 {
            *resolution_ns /= 10;
        }
        intervals.push((line, author, start, end));
    }
    // A clock rounds down to its resolution, so an operation may have ended later than recorded.
    // Move each end time to just before the clock's next tick.
    let widened = intervals.into_iter().map(|(line, author, start, end)| {
        let end = end.map(|end| end.max(start) + resolutions_ns[&author.program] - 1);
        let to_virtual = |ns: i128| (ns - i128::from(author.clock_offset_us) * 1_000).max(0);
        (line, (to_virtual(start), end.map(to_virtual)))
    });
    Ok(widened.collect())
}

impl Merged {
    /// Merges `records`, which must be in the order of their writes, into a history of `object`.
    pub(super) fn new(
        run: &Observed<'_>,
        records: &[Record<'_>],
        object: Object,
    ) -> Result<Merged, InputError> {
        let intervals = virtual_intervals(run, records)?;
        let (mut merged, mut pairs) = (Merged::default(), Pairs::new(Some(object)));
        let mut process_numbers = BTreeMap::new();
        for (line, Record { entry, write }) in (1..).zip(records) {
            // Reject non-client processes, because the history reader would skip their entries
            // without validating them.
            let Some(process @ 0..) = entry.process.as_i64() else {
                return Err(InputError::new(
                    line,
                    "`process` must be a non-negative integer",
                ));
            };
            let number = process_numbers
                .entry((write.instance, write.start, process))
                .or_insert_with(|| {
                    let host = &run.author(write).name;
                    merged.clients.push(format!("{host}/{process}"));
                    merged.hosts.push(host.clone());
                    merged.clients.len() - 1
                });
            let mut entry = entry.clone();
            (entry.line, entry.index, entry.process) = (line, None, (*number).into());
            if let Some(operation) = &mut entry.whole {
                let mut shown = (write.at, write.at);
                if let Some(&(start, end)) = intervals.get(&line) {
                    (operation.call, operation.end) = (start, end);
                    let time = |ns: i128| write.at.min(Time((ns / 1_000) as u64));
                    shown = (time(start), end.map_or(write.at, time));
                }
                merged.single_entry_times.insert(line, shown);
            }
            merged.written_at.push(write.at);
            pairs.push(&mut merged.calls, entry)?;
        }
        pairs.finish(&mut merged.calls)?;
        if object == Object::MultiRegister {
            merged.calls.name_transactions();
        }
        part_keys(&mut merged.calls, object)?;
        Ok(merged)
    }

    /// Returns the virtual start and end of a call. An indeterminate call has no end.
    fn times_of(&self, call: &RawCall) -> (Time, Option<Time>) {
        match self.single_entry_times.get(&call.line) {
            Some(&(start, end)) => (start, (call.fate != CallOutcome::Unknown).then_some(end)),
            None => (
                self.written_at[call.call as usize - 1],
                self.written_at.get(call.ret as usize - 1).copied(),
            ),
        }
    }

    /// Returns the time at which the counterexample's last operation ended, and its description.
    pub(super) fn explain(&self, example: &Counterexample) -> (Time, Diagnosis) {
        let indices: BTreeSet<&u32> = example
            .shown
            .iter()
            .chain(&example.named)
            .take(SHOWN_MAX)
            .collect();
        let mut message = format!("not linearizable: {}", example.reason);
        for step in example.steps.iter().take(SHOWN_MAX) {
            message += &format!("; {step}");
        }
        let (mut at, mut operations, mut is_buffered) = (Time::ZERO, Vec::new(), false);
        for index in indices {
            let call = &self.calls.calls[*index as usize];
            let (from, until) = self.times_of(call);
            let mut shown = ShownOperation::default();
            shown
                .client
                .clone_from(&self.clients[call.process as usize]);
            shown.host.clone_from(&self.hosts[call.process as usize]);
            (shown.text, shown.from, shown.until) = (call.words(), from, until);
            shown.place = format!("process {}, line {}", call.process, call.line);
            shown.conflicts = example.shown.contains(index);
            message += &format!(
                "; line {} is {} by process {} ({}) at {from}",
                call.line, shown.text, call.process, shown.client
            );
            at = at.max(until.unwrap_or(from));
            is_buffered |= until == Some(from);
            operations.push(shown);
        }
        if is_buffered && self.single_entry_times.is_empty() {
            message += "; an operation took no time, so check that the client flushes each line";
        }
        let found = Diagnosis::new(Code::NotLinearizable, message);
        (
            at,
            found.with_presentation(|shown| shown.operations = operations),
        )
    }
}
