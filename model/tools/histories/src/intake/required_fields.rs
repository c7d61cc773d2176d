//! Rejects histories that lack a required field.
//!
//! Unknown fields are ignored, because test tools add many of their own. If the values or end times
//! were under an unknown name, the history would contain nothing to check and would pass. A file is
//! therefore rejected if its operations require a field that no entry has.

use super::entry::{Entry, Kind};
use super::error::InputError;
use super::fields::{
    CALL, END, ERROR, INPUT, KIND, OPERATION, OUTPUT, PROCESS, RETURNED, SUCCESS, VALUE,
};
use zabsim_types::error;

/// Operations that require an argument.
const OPERATIONS_WITH_ARGUMENT: [&str; 9] = [
    "add", "append", "cas", "enqueue", "put", "remove", "transfer", "txn", "write",
];
/// Operations that return a value.
const OPERATIONS_WITH_RESULT: [&str; 6] = ["contains", "dequeue", "drain", "get", "read", "txn"];

/// Whether operation `f` requires an argument.
pub(super) fn needs_argument(f: &str) -> bool {
    OPERATIONS_WITH_ARGUMENT.contains(&f)
}

/// Whether operation `f` returns a value.
pub(super) fn returns_value(f: &str) -> bool {
    OPERATIONS_WITH_RESULT.contains(&f)
}

/// The required fields that an entry has.
#[derive(Clone, Default, Debug)]
pub(super) struct PresentFields {
    /// Whether there is a field for the argument.
    pub argument: bool,
    /// Whether there is a field for the result.
    pub result: bool,
    /// Whether there is a field for the end time, or none is needed.
    pub end: bool,
    /// The names of all fields. Filled only if a required field is missing.
    pub names: Vec<String>,
}

impl PresentFields {
    /// All required fields are present.
    pub const ALL: PresentFields = PresentFields {
        argument: true,
        result: true,
        end: true,
        names: Vec::new(),
    };

    /// Whether an unrecognized field could hold the missing value.
    fn has_unknown_field(&self) -> bool {
        let known = [PROCESS, OPERATION, ERROR, CALL, END, KIND, SUCCESS];
        let is_known = |name: &str| {
            known.iter().any(|names| names.contains(&name))
                || ["", "key", "index", "time"].contains(&name)
        };
        self.names.iter().any(|name| !is_known(name))
    }
}

/// Whether a required field has been seen.
#[derive(Default)]
enum Requirement {
    /// No entry has required the field yet.
    #[default]
    Unseen,
    /// The field was missing from every entry that required it.
    Missing {
        /// The line of the first such entry.
        line: u64,
        /// The names of the fields that the first such entry had.
        names: Vec<String>,
    },
    /// At least one entry had the field.
    Met,
}

impl Requirement {
    /// Records an entry that requires the field. `is_present` is whether the entry has the field.
    #[inline]
    fn record(&mut self, is_present: bool, entry: &Entry, present: &PresentFields) {
        match self {
            Requirement::Met => {}
            _ if is_present => *self = Requirement::Met,
            Requirement::Unseen => {
                *self = Requirement::Missing {
                    line: entry.line,
                    names: present.names.clone(),
                }
            }
            Requirement::Missing { .. } => {}
        }
    }

    /// Fails with `message` if the field is missing. `known` lists its accepted names.
    fn check(&self, message: &str, known: &[&[&str]]) -> Result<(), InputError> {
        let Requirement::Missing { line, names } = self else {
            return Ok(());
        };
        let message = error!("{message}; the fields are {}", names.join(", ")).hint(format!(
            "rename the field or column to one of {}",
            known.concat().join(", ")
        ));
        Err(InputError::new(*line, message))
    }
}

/// Tracks the required fields of each operation across a file.
#[derive(Default)]
pub(super) struct RequiredFields {
    /// The state of the end time field, which only operations recorded as a single entry need.
    end: Requirement,
    /// The state of the argument field for each operation in `OPERATIONS_WITH_ARGUMENT`.
    arguments: [Requirement; OPERATIONS_WITH_ARGUMENT.len()],
    /// The state of the result field for each operation in `OPERATIONS_WITH_RESULT`.
    results: [Requirement; OPERATIONS_WITH_RESULT.len()],
}

impl RequiredFields {
    /// Records the fields of the next entry.
    #[inline]
    pub fn push(&mut self, entry: &Entry, present: &PresentFields) {
        if entry.client().is_none() {
            return;
        }
        let is_single_entry = entry.whole.is_some();
        if is_single_entry {
            self.end.record(present.end, entry, present);
        }
        let is_entry_operation = |f: &&str| *f == entry.f;
        if (is_single_entry || entry.kind == Kind::Invoke)
            && let Some(at) = OPERATIONS_WITH_ARGUMENT.iter().position(is_entry_operation)
        {
            self.arguments[at].record(present.argument, entry, present);
        }
        if entry.kind == Kind::Ok
            && let Some(at) = OPERATIONS_WITH_RESULT.iter().position(is_entry_operation)
        {
            self.results[at].record(
                present.result || !present.has_unknown_field(),
                entry,
                present,
            );
        }
    }

    /// Fails if a required field never appeared. Call this after the last entry.
    pub fn check(&self) -> Result<(), InputError> {
        (self.end).check("no operation has an end time", &[END])?;
        for (f, requirement) in OPERATIONS_WITH_ARGUMENT.iter().zip(&self.arguments) {
            requirement.check(&format!("no `{f}` has a value"), &[VALUE, INPUT])?;
        }
        for (f, requirement) in OPERATIONS_WITH_RESULT.iter().zip(&self.results) {
            let message = format!("no `{f}` has a result");
            requirement.check(&message, &[VALUE, OUTPUT, RETURNED])?;
        }
        Ok(())
    }
}
