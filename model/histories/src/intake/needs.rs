//! Fields that a history says nothing without.
//!
//! A field whose name is not known is passed over: recorders add many. But a history whose values or ends are passed over so is left
//! with nothing that could be wrong, and would pass. So the names are looked at of what must be there, and a file in which no entry has
//! it is refused.

use super::Fault;
use super::entry::{Entry, Kind};
use super::fields::{CALL, END, ERROR, INPUT, KIND, OPERATION, OUTPUT, PROCESS, RETURNED, VALUE};
use std::collections::BTreeMap;

/// Operations that change something to a value.
const WRITES: &[&str] = &[
    "write", "cas", "put", "append", "add", "remove", "enqueue", "transfer", "txn",
];
/// Operations that are told a value.
const READS: &[&str] = &["read", "get", "contains", "dequeue", "drain", "txn"];

pub(super) fn writes(f: &str) -> bool {
    WRITES.contains(&f)
}

pub(super) fn reads(f: &str) -> bool {
    READS.contains(&f)
}

/// Which fields an entry has.
#[derive(Clone, Default, Debug)]
pub(super) struct Has {
    /// One for what was asked for.
    pub argument: bool,
    /// One for what was told.
    pub result: bool,
    /// One for the end of a whole operation.
    pub end: bool,
    /// The names of all, where one of these is missing.
    pub names: Vec<String>,
}

impl Has {
    /// Nothing is missing.
    pub const ALL: Has = Has {
        argument: true,
        result: true,
        end: true,
        names: Vec::new(),
    };

    /// Whether a field may hold what is missing.
    fn has_other(&self) -> bool {
        let known = [PROCESS, OPERATION, ERROR, CALL, END, KIND];
        let is_known = |name: &str| {
            known.iter().any(|names| names.contains(&name))
                || ["", "key", "index", "time"].contains(&name)
        };
        self.names.iter().any(|name| !is_known(name))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Need {
    End,
    Argument,
    Result,
}

/// The line of an entry without what it needs, and the names of its fields.
type Lacking = (u64, Vec<String>);

/// What the entries of a file need, by operation: the first one without it, as long as none has it.
#[derive(Default)]
pub(super) struct Needs(BTreeMap<Need, BTreeMap<String, Option<Lacking>>>);

impl Needs {
    /// Looks at the next entry.
    pub fn push(&mut self, entry: &Entry, has: Has) {
        if entry.client().is_none() {
            return;
        }
        let is_whole = entry.whole.is_some();
        let is_call = is_whole || entry.kind == Kind::Invoke;
        let needs = [
            (Need::End, is_whole, has.end),
            (Need::Argument, is_call && writes(&entry.f), has.argument),
            (
                Need::Result,
                entry.kind == Kind::Ok && reads(&entry.f),
                has.result || !has.has_other(),
            ),
        ];
        for (need, _, is_there) in needs.into_iter().filter(|(_, is_needed, _)| *is_needed) {
            let f = match need {
                Need::End => "",
                _ => &entry.f,
            };
            let of_need = self.0.entry(need).or_default();
            match of_need.get_mut(f) {
                Some(first) if is_there => *first = None,
                Some(_) => {}
                None => {
                    let first = (!is_there).then(|| (entry.line, has.names.clone()));
                    of_need.insert(f.to_owned(), first);
                }
            }
        }
    }

    /// To be called behind the last entry: an error if no entry had what all need.
    pub fn check(&self) -> Result<(), Fault> {
        let all = self.0.iter().flat_map(|(need, of_need)| {
            let lacking = of_need
                .iter()
                .filter_map(|(f, first)| Some((f, first.as_ref()?)));
            lacking.map(move |(f, first)| (need, f, first))
        });
        let Some((need, f, (line, names))) = all.into_iter().next() else {
            return Ok(());
        };
        let (what, known) = match need {
            Need::End => (
                "operations have a start, and none has an end".to_owned(),
                vec![END],
            ),
            Need::Argument => (format!("no `{f}` has a value"), vec![VALUE, INPUT]),
            Need::Result => (
                format!("no `{f}` has what it returned"),
                vec![VALUE, OUTPUT, RETURNED],
            ),
        };
        let what = format!(
            "{what}. The fields here are {}; it is looked for in {}: give the field or column one of these names",
            names.join(", "),
            known.concat().join(", ")
        );
        Err(Fault::new(*line, what))
    }
}
