//! Merges the histories that client programs wrote, and checks that they are linearizable.
//!
//! Entries are ordered by the virtual time of their write, never by a host's own clock. Each start
//! of a copy has its own process numbers, so an operation that a crash interrupted stays pending.

use crate::evaluation::{Evaluation, excerpt};
use crate::observed::{Line, Observed};
use crate::spec::HistorySpec;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::intake::bind::{Object, bind};
use zabsim_model::intake::calls::{Calls, Fate, RawCall};
use zabsim_model::intake::edn::Reader;
use zabsim_model::intake::entries::{Entries, Entry};
use zabsim_model::intake::leftovers::left_behind;
use zabsim_model::intake::locks::{CountingLock, bind_lock};
use zabsim_model::intake::source::Source;
use zabsim_model::intake::verdict::{self, Counterexample, Verdict};
use zabsim_model::intake::{Fault, Pairs, brief, name, part_keys};
use zabsim_model::linear::Effort;
use zabsim_types::cause::Diagnosis;
use zabsim_types::presentation::ShownOperation;
use zabsim_types::text::short;
use zabsim_types::{Time, diagnosis, run};

/// A tenth of the default of `zabsim check`, because a campaign checks many histories.
const EFFORT: Effort = Effort(20_000_000);

/// Maximum number of operations in a message and its diagram.
const SHOWN_MAX: usize = 16;

/// The operations whose success reveals nothing about the state.
const BLIND_UPDATES: [&str; 8] = [
    "write", "put", "append", "add", "inc", "dec", "enqueue", "transfer",
];

/// A validated [`HistorySpec`].
#[derive(Debug)]
pub struct Model {
    object: Object,
    lock: Option<CountingLock>,
    initial: Option<Value>,
}

impl Model {
    /// Resolves the model's name and parses its initial state.
    ///
    /// # Errors
    /// The name is unknown, or a setting is invalid for that model.
    pub fn new(spec: &HistorySpec) -> Result<Model, Fault> {
        let invalid = |message: &str| Err(Fault::new(0, message));
        let locks = || CountingLock::all(spec.permits.unwrap_or(1));
        // etcd's format has one entry per operation, which virtual time cannot stamp.
        let objects = || {
            Object::ALL
                .into_iter()
                .filter(|object| *object != Object::Etcd)
        };
        let lock = locks().find(|lock| lock.name() == spec.model);
        let object = objects().find(|object| object.name() == spec.model);
        let Some(object) = object.or(lock.map(|_| Object::Mutex)) else {
            let known: Vec<_> = objects()
                .map(Object::name)
                .chain(locks().map(CountingLock::name))
                .collect();
            return invalid(&format!(
                "unknown model {}\nhint: use one of {}",
                excerpt(&spec.model),
                known.join(", ")
            ));
        };
        if lock.and_then(CountingLock::permits) != spec.permits {
            return invalid("a semaphore requires `permits`, and no other model accepts it");
        }
        let initial = spec.initial.as_deref().map(parse_initial).transpose()?;
        if initial.is_some() {
            bind(&Calls::default(), object, initial.as_ref())
                .map_err(|fault| Fault::new(0, fault.what.replace("--initial", "`initial`")))?;
        }
        Ok(Model {
            object,
            lock,
            initial,
        })
    }

    /// Checks the merged history of all copies of `programs`.
    pub fn check(&self, run: &Observed<'_>, programs: &[&str]) -> Evaluation {
        let is_included = |line: &&Line| programs.contains(&run.author(line).program.as_str());
        let lines: Vec<&Line> = run.operations.iter().filter(is_included).collect();
        self.decide(run, &lines).unwrap_or_else(|fault| {
            let line = (fault.line as usize)
                .checked_sub(1)
                .and_then(|index| lines.get(index));
            let place = line.map_or(String::new(), |line| {
                format!(
                    " where {} wrote {}",
                    run.author(line).name,
                    excerpt(&line.text)
                )
            });
            let reason = short(fault.what.replace('\n', "; "), 500);
            let found = diagnosis!("unreadable", "the history is invalid{place}: {reason}");
            Evaluation::new(0, "operations")
                .failing([(line.map_or(run.end, |line| line.at), found)])
        })
    }

    fn decide(&self, run: &Observed<'_>, lines: &[&Line]) -> Result<Evaluation, Fault> {
        let mut merged = Merged::new(run, lines, self.object)?;
        merged.calls.initial.clone_from(&self.initial);
        let calls = &merged.calls;
        let verdict = match self.lock {
            Some(lock) => verdict::decide_lock(calls, bind_lock(calls, lock)?, EFFORT),
            None => verdict::decide(
                calls,
                bind(calls, self.object, self.initial.as_ref())?,
                EFFORT,
            ),
        };
        let [ok, failed, unknown] = calls.counts();
        let observes = |call: &RawCall| call.fate == Fate::Ok && !BLIND_UPDATES.contains(&&*call.f);
        let mut evaluation = match calls.calls.iter().any(observes) {
            true => Evaluation::new(
                ok,
                format!("successful operations; {failed} failed, {unknown} indeterminate"),
            ),
            false => Evaluation::new(0, "operations, because no read succeeded"),
        };
        match verdict {
            Verdict::Legal { .. } => {
                // An indeterminate dequeue or drain may have removed the missing elements.
                let lost = left_behind(calls, self.object)?
                    .into_iter()
                    .find(|left| left.unknown == 0);
                evaluation = evaluation.failing(lost.map(|left| {
                    let elements = brief(&left.elements.into());
                    (
                        run.end,
                        diagnosis!(
                            "lost-elements",
                            "a drain did not return the acknowledged elements {elements}"
                        ),
                    )
                }));
            }
            Verdict::Illegal(example) => {
                evaluation = evaluation.failing([merged.explain(&example)])
            }
            Verdict::Unknown { reached, of, .. } => {
                let found = diagnosis!(
                    "search-limit",
                    "the linearizability search reached its limit after {reached} of {of} events; \
                     use more keys or fewer concurrent clients"
                );
                evaluation = evaluation.failing([(run.end, found)]);
                evaluation.failures[0].verdict = run::Verdict::Undecided;
            }
        }
        Ok(evaluation)
    }
}

fn parse_initial(text: &str) -> Result<Value, Fault> {
    if let Ok(value) = serde_json::from_str(text) {
        return Ok(value);
    }
    let mut source = Source::new(text.as_bytes())?;
    let mut reader = Reader::new(&mut source, false);
    match (reader.value(), reader.value()) {
        (Ok(Some(value)), Ok(None)) => Ok(value),
        _ => Err(Fault::new(0, "`initial` must be one JSON or EDN value")),
    }
}

/// Parses the output of one process start. `own` has its indices in `lines`. The line numbers of
/// the entries and of an error refer to `lines`.
fn parse(lines: &[&Line], own: &[usize]) -> Result<Vec<Entry>, Fault> {
    let text: String = own
        .iter()
        .flat_map(|index| [&*lines[*index].text, "\n"])
        .collect();
    let merged_line = |line: u64| own[(line as usize).clamp(1, own.len()) - 1] as u64 + 1;
    let read = || {
        let mut source = Source::new(text.as_bytes())?;
        let (mut reader, mut entries) = (Entries::new(&mut source)?, Vec::new());
        while let Some(mut entry) = reader.read_next()? {
            if entry.whole.is_some() {
                let message = "an operation needs one entry before it starts and one after it ends";
                return Err(Fault::new(entry.line, message));
            }
            (entry.line, entry.index) = (merged_line(entry.line), None);
            entries.push(entry);
        }
        // A single line can be the CSV header of a client that crashed early.
        match entries.is_empty() && own.len() > 1 {
            true => Err(Fault::new(1, "expected JSON, EDN, CSV or a Jepsen log")),
            false => Ok(entries),
        }
    };
    read().map_err(|fault| Fault::new(merged_line(fault.line), fault.what))
}

#[derive(Default)]
struct Merged {
    calls: Calls,
    /// The copy and its own process number, for each process of the merged history.
    clients: Vec<String>,
    /// The virtual time of each position, starting with position 1.
    times: Vec<Time>,
}

impl Merged {
    fn new(run: &Observed<'_>, lines: &[&Line], object: Object) -> Result<Merged, Fault> {
        let mut by_start: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (index, line) in lines
            .iter()
            .enumerate()
            .filter(|(_, line)| !line.text.trim().is_empty())
        {
            by_start
                .entry((line.instance, line.start))
                .or_default()
                .push(index);
        }
        let mut entries = Vec::new();
        for own in by_start.values() {
            entries.extend(parse(lines, own)?);
        }
        entries.sort_by_key(|entry| entry.line);
        let (mut merged, mut pairs) = (Merged::default(), Pairs::new(Some(object)));
        let mut numbers = BTreeMap::new();
        for mut entry in entries {
            let (line, process) = (lines[entry.line as usize - 1], name(&entry.process));
            if process.trim_matches(':') == "nemesis" {
                continue;
            }
            let number = numbers
                .entry((line.instance, line.start, process.clone()))
                .or_insert_with(|| {
                    merged.clients.push(format!(
                        "{}/{}",
                        run.author(line).name,
                        short(process, 20)
                    ));
                    merged.clients.len() - 1
                });
            entry.process = (*number).into();
            merged.times.push(line.at);
            pairs.push(&mut merged.calls, entry)?;
        }
        pairs.finish(&mut merged.calls)?;
        part_keys(&mut merged.calls, object)?;
        Ok(merged)
    }

    fn explain(&self, example: &Counterexample) -> (Time, Diagnosis) {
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
            let (from, until) = (
                self.times[call.call as usize - 1],
                self.times.get(call.ret as usize - 1).copied(),
            );
            let mut shown = ShownOperation::default();
            shown
                .client
                .clone_from(&self.clients[call.process as usize]);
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
        if is_buffered {
            message += "; an operation took no time, so check that the client flushes each line";
        }
        let found = Diagnosis::new("not-linearizable", message);
        (
            at,
            found.with_presentation(|shown| shown.operations = operations),
        )
    }
}
