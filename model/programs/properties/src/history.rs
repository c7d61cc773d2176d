//! Merges the histories that client programs wrote, and checks that they are linearizable.
//!
//! `parse.rs` reads the entries of each process, and `merge.rs` orders them in virtual time.

mod merge;
mod parse;
#[cfg(test)]
mod tests;

use crate::evaluation::{Evaluation, excerpt};
use crate::observed::Observed;
use crate::spec::HistorySpec;
use merge::Merged;
use parse::{Record, Unreadable, read_records};
use serde_json::Value;
use zabsim_model::intake::bind::{Object, bind};
use zabsim_model::intake::calls::{CallOutcome, Calls, RawCall};
use zabsim_model::intake::edn::Reader;
use zabsim_model::intake::leftovers::left_behind;
use zabsim_model::intake::locks::{CountingLock, bind_lock};
use zabsim_model::intake::source::Source;
use zabsim_model::intake::verdict::{self, Verdict};
use zabsim_model::intake::{InputError, brief};
use zabsim_model::linear::Effort;
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::diagnosis;

/// The step limit of the linearizability search. It is a tenth of the default of `zabsim check`,
/// because a campaign checks many histories.
const EFFORT: Effort = Effort(20_000_000);

/// The operations whose success reveals nothing about the state.
const BLIND_UPDATES: [&str; 8] = [
    "write", "put", "append", "add", "inc", "dec", "enqueue", "transfer",
];

/// The model that a history is checked against: a validated [`HistorySpec`].
#[derive(Debug)]
pub struct Model {
    object: Object,
    /// The model of a reentrant mutex or semaphore, which then replaces `object` in the search.
    lock: Option<CountingLock>,
    /// The initial state, or `None` for the model's default.
    initial: Option<Value>,
}

impl Model {
    /// Resolves the model's name and parses its initial state.
    ///
    /// # Errors
    /// The name is unknown, or a setting is invalid for that model.
    pub fn new(spec: &HistorySpec) -> Result<Model, InputError> {
        let invalid = |message: &str| Err(InputError::new(0, message));
        let locks = || CountingLock::all(spec.permits.unwrap_or(1));
        let objects = || Object::ALL.into_iter();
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
            bind(&Calls::default(), object, initial.as_ref()).map_err(|input_error| {
                InputError::new(
                    0,
                    input_error
                        .what
                        .to_string()
                        .replace("--initial", "`initial`"),
                )
            })?;
        }
        Ok(Model {
            object,
            lock,
            initial,
        })
    }

    /// Checks the merged history of all running copies of `programs`.
    pub fn check(&self, run: &Observed<'_>, programs: &[&str]) -> Evaluation {
        let checked = read_records(run, programs).and_then(|records| {
            self.check_records(run, programs, &records)
                .map_err(|input_error| {
                    let index = (input_error.line as usize).checked_sub(1);
                    let record = index.and_then(|index| records.get(index));
                    Unreadable {
                        write: record.map(|record| record.write),
                        reason: input_error.what.to_string(),
                    }
                })
        });
        checked
            .unwrap_or_else(|error| Evaluation::new(0, "operations").failing([error.describe(run)]))
    }

    /// Checks the entries of all clients. In an error, `line` is the position of the invalid entry
    /// in `records`, counted from 1.
    fn check_records(
        &self,
        run: &Observed<'_>,
        programs: &[&str],
        records: &[Record<'_>],
    ) -> Result<Evaluation, InputError> {
        // A history with a single entry per operation has two weaknesses. Its times come from the
        // clients' clocks, and a stopped client leaves no record of its pending operations.
        let is_single_entry = records.iter().any(|record| record.entry.whole.is_some());
        let mut single_entry_clients = (run.instances.iter())
            .filter(|copy| is_single_entry && programs.contains(&&*copy.program));
        if let Some(copy) = single_entry_clients
            .clone()
            .find(|copy| copy.has_clock_fault)
        {
            let found = diagnosis!(
                UnreliableTimes,
                "a fault changed the clock that {}'s start and end times come from; write `invoke` \
                 entries, or set `protected = true`",
                copy.name
            )
            .about_host(&copy.name);
            return Ok(Evaluation::new(0, "operations").undecided(run.end, found));
        }
        let mut merged = Merged::new(run, records, self.object)?;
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
        let evaluation = count_operations(calls);
        let violation = match verdict {
            Verdict::Legal { .. } => {
                find_lost_elements(calls, self.object)?.map(|found| (run.end, found))
            }
            Verdict::Illegal(example) => Some(merged.explain(&example)),
            Verdict::Unknown { reached, of, .. } => {
                let found = diagnosis!(
                    SearchLimit,
                    "the linearizability search reached its limit after {reached} of {of} events; \
                     use more keys or fewer concurrent clients"
                );
                return Ok(evaluation.undecided(run.end, found));
            }
        };
        let stopped = single_entry_clients
            .find(|copy| copy.running_since.is_some() || !copy.interrupted_starts.is_empty());
        Ok(match (violation, stopped) {
            (Some((at, mut found)), Some(copy)) => {
                found.cause.code = Code::IncompleteHistory;
                found.message += &format!(
                    "; but {} was stopped, so an operation may be missing: write `invoke` entries, \
                     or set `protected = true` and let the client exit",
                    copy.name
                );
                evaluation.undecided(at, found.about_host(&copy.name))
            }
            (violation, _) => evaluation.failing(violation),
        })
    }
}

/// Returns an evaluation that counts the successful operations. The count is zero if none of them
/// reveals the object's state, because the history then verifies nothing.
fn count_operations(calls: &Calls) -> Evaluation {
    let [ok, failed, unknown] = calls.counts();
    let reveals_state =
        |call: &RawCall| call.fate == CallOutcome::Ok && !BLIND_UPDATES.contains(&&*call.f);
    match calls.calls.iter().any(reveals_state) {
        true => Evaluation::new(
            ok,
            format!("successful operations; {failed} failed, {unknown} indeterminate"),
        ),
        false => Evaluation::new(0, "operations, because no read succeeded"),
    }
}

/// Describes the first queue that lost acknowledged elements.
fn find_lost_elements(calls: &Calls, object: Object) -> Result<Option<Diagnosis>, InputError> {
    Ok(left_behind(calls, object)?.into_iter().next().map(|left| {
        diagnosis!(
            LostElements,
            "a drain did not return the acknowledged elements {}; indeterminate dequeues can \
             explain {} of them",
            brief(&left.elements.into()),
            left.unknown
        )
    }))
}

/// Parses a model's initial state from JSON or EDN.
fn parse_initial(text: &str) -> Result<Value, InputError> {
    if let Ok(value) = serde_json::from_str(text) {
        return Ok(value);
    }
    let mut source = Source::new(text.as_bytes())?;
    let mut reader = Reader::new(&mut source, false);
    match (reader.value(), reader.value()) {
        (Ok(Some(value)), Ok(None)) => Ok(value),
        _ => Err(InputError::new(
            0,
            "`initial` must be one JSON or EDN value",
        )),
    }
}
